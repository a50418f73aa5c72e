//! etcd's Cluster service, which lists and changes the members.

use std::time::{Duration, Instant};

use api::etcd::Error;
use api::etcd::etcdserverpb::cluster_server::Cluster;
use api::etcd::etcdserverpb::{
    Member, MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse,
    MemberPromoteRequest, MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse,
    MemberUpdateRequest, MemberUpdateResponse, ResponseHeader, StatusRequest,
};
use model::NodeId;
use node::Address;
use store::etcd::{Command, Reply};
use store::{MemberChange, MemberError};
use tonic::{Request, Response, Status};

use super::service::EtcdService;
use crate::join::LEARNER_HEADER;
use crate::roster::Roster;

/// The time that a request waits for a new voter or a connection, and the interval at which it
/// checks. A member that has caught up votes after two commits.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(1);
const SETTLE_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// etcd's text for a learner beyond `--max-learners`.
const TOO_MANY_LEARNERS: &str = "etcdserver: too many learner members in cluster";

#[tonic::async_trait]
impl Cluster for EtcdService {
    async fn member_add(
        &self,
        request: Request<MemberAddRequest>,
    ) -> Result<Response<MemberAddResponse>, Status> {
        let peers = sorted_urls(&request.get_ref().peer_ur_ls)?;
        self.check_current_root(&request).await?;
        let is_learner = request.get_ref().is_learner;
        if let Some(most) = self.options.max_learners.filter(|_| is_learner) {
            self.revision().await?;
            if self.status.directory().learners().len() >= most {
                return Err(Status::failed_precondition(TOO_MANY_LEARNERS));
            }
        }
        let member = store::Member { peers, is_learner, ..store::Member::default() };
        let node = self.change_members(MemberChange::Add(member)).await?;
        let (header, members) = self.members().await?;
        let id = self.config.member_id(node);
        let member = members.iter().find(|member| member.id == id).cloned();
        Ok(Response::new(MemberAddResponse { header, member, members }))
    }

    async fn member_remove(
        &self,
        request: Request<MemberRemoveRequest>,
    ) -> Result<Response<MemberRemoveResponse>, Status> {
        self.check_current_root(&request).await?;
        let node = self.node(request.into_inner().id)?;
        if self.status.other_started_voters(node).is_empty() {
            return Err(Error::Refused(store::etcd::Error::Member(MemberError::LastVoter)).into());
        }
        if !self.settles(|| !self.status.is_needed_for_quorum(node)).await {
            return Err(Error::Unhealthy.into());
        }
        self.change_members(MemberChange::Remove(node)).await?;
        // The operator may stop the node next, and the change of the voters may need it. A removed
        // follower only sees that its leader falls silent.
        let is_left_alone = || node == self.config.me && self.status.leader().is_none();
        self.settles(|| !self.status.is_voter(node) || is_left_alone()).await;
        let (header, members) = self.members().await?;
        Ok(Response::new(MemberRemoveResponse { header, members }))
    }

    async fn member_update(
        &self,
        request: Request<MemberUpdateRequest>,
    ) -> Result<Response<MemberUpdateResponse>, Status> {
        self.check_current_root(&request).await?;
        let MemberUpdateRequest { id, peer_ur_ls } = request.into_inner();
        let peers = sorted_urls(&peer_ur_ls)?;
        self.change_members(MemberChange::Move(self.node(id)?, peers)).await?;
        let (header, members) = self.members().await?;
        Ok(Response::new(MemberUpdateResponse { header, members }))
    }

    async fn member_promote(
        &self,
        request: Request<MemberPromoteRequest>,
    ) -> Result<Response<MemberPromoteResponse>, Status> {
        self.check_current_root(&request).await?;
        let node = self.node(request.into_inner().id)?;
        self.check_progress(node).await?;
        self.change_members(MemberChange::Promote(node)).await?;
        let (header, members) = self.members().await?;
        Ok(Response::new(MemberPromoteResponse { header, members }))
    }

    async fn member_list(
        &self,
        request: Request<MemberListRequest>,
    ) -> Result<Response<MemberListResponse>, Status> {
        if request.get_ref().linearizable {
            self.revision().await?;
        }
        self.check_user(&request)?;
        let (header, members) = self.members().await?;
        let mut response = Response::new(MemberListResponse { header, members });
        for node in self.status.directory().learners().iter() {
            response.metadata_mut().append(LEARNER_HEADER, self.config.member_id(node).into());
        }
        Ok(response)
    }
}

impl EtcdService {
    /// Refuses to promote a learner that has less than nine tenths of the log, as etcd does: the
    /// cluster could wait for it.
    async fn check_progress(&self, node: NodeId) -> Result<(), Status> {
        let directory = self.status.directory();
        let Some(member) = directory.get(node).filter(|member| member.is_learner) else {
            return Ok(()); // The change is refused for another reason.
        };
        let not_ready = Error::Refused(store::etcd::Error::Member(MemberError::NotReady));
        if member.name.is_empty() {
            return Err(not_ready.into());
        }
        let applied = match self.applied_slot_of(node).await {
            Some(applied) => applied,
            // An earlier version answers only on its port for clients.
            None => {
                let mut maintenance = self.maintenance_of(member).map_err(|_| not_ready)?;
                let status = maintenance.status(self.as_root(StatusRequest {})?).await;
                let status = status.map_err(|_| not_ready)?.into_inner();
                let id = status.header.map(|header| header.member_id);
                if id != Some(self.config.member_id(node)) {
                    return Err(not_ready.into()); // A URL such as localhost leads elsewhere.
                }
                status.raft_applied_index
            }
        };
        match applied >= self.status.applied_slot() / 10 * 9 {
            true => Ok(()),
            false => Err(not_ready.into()),
        }
    }

    /// Asks a member, on its port for peers, for the last slot that it has applied.
    pub(super) async fn applied_slot_of(&self, node: NodeId) -> Option<u64> {
        let (member, config) = (self.status.directory().get(node)?.clone(), self.config.clone());
        let ask = move || Roster::of_member(node, &member, &config);
        Some(tokio::task::spawn_blocking(ask).await.ok()??.applied)
    }

    /// Executes a change of the members, and returns the number of the member. If the members are
    /// fixed, only their addresses can change.
    async fn change_members(&self, change: MemberChange) -> Result<NodeId, Status> {
        if !self.config.order.changes_members() && !matches!(change, MemberChange::Move(..)) {
            return Err(Error::FixedMembers.into());
        }
        match self.update(Command::Member(change)).await? {
            Reply::Member(node) => Ok(node),
            Reply::Refused(error) => Err(Error::Refused(error).into()),
            _ => Err(Error::UnexpectedReply.into()),
        }
    }

    /// Returns a header and the members that this node knows. A member counts as a learner until
    /// it really votes, because operators decide by this list whether they can stop another one.
    async fn members(&self) -> Result<(Option<ResponseHeader>, Vec<Member>), Status> {
        self.settles(|| self.status.future_voters().is_empty()).await;
        let (directory, future_voters) = (self.status.directory(), self.status.future_voters());
        let members = directory.members().map(|(node, member)| Member {
            id: self.config.member_id(node),
            name: member.name.clone(),
            peer_ur_ls: member.peers.clone(),
            client_ur_ls: member.clients.clone(),
            is_learner: member.is_learner || future_voters.contains(node),
        });
        // As in etcd, the members have no revision.
        Ok((Some(self.header().at(0)), members.collect()))
    }

    /// Waits a short time for a condition, and returns whether it holds.
    async fn settles(&self, holds: impl Fn() -> bool) -> bool {
        let deadline = Instant::now() + SETTLE_TIMEOUT.max(2 * self.options.election_timeout().end);
        while !holds() && Instant::now() < deadline {
            tokio::time::sleep(SETTLE_CHECK_INTERVAL).await;
        }
        holds()
    }

    fn node(&self, member_id: u64) -> Result<NodeId, Status> {
        let not_found = store::etcd::Error::Member(MemberError::NotFound);
        self.config.node(member_id).ok_or_else(|| Error::Refused(not_found).into())
    }
}

/// Returns the URLs of a member in the form in which etcd keeps them. Fails unless each has a
/// scheme, a host and a port, and nothing else.
fn sorted_urls(urls: &[String]) -> Result<Vec<String>, Status> {
    let is_valid = |url: &String| {
        let address = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"));
        address.is_some_and(|address| address.parse::<Address>().is_ok())
    };
    let mut urls: Vec<String> = urls.iter().map(|url| url.trim().into()).collect();
    urls.sort();
    match !urls.is_empty() && urls.iter().all(is_valid) {
        true => Ok(urls),
        false => Err(Error::InvalidMemberUrls.into()),
    }
}
