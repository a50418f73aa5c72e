//! etcd's Cluster service, which lists and changes the members.

use std::time::{Duration, Instant};

use api::etcd::Error;
use api::etcd::etcdserverpb::cluster_server::Cluster;
use api::etcd::etcdserverpb::{
    Member, MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse,
    MemberPromoteRequest, MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse,
    MemberUpdateRequest, MemberUpdateResponse, ResponseHeader,
};
use model::NodeId;
use node::Address;
use replica::joiner::{Admission, Denial, MemberCall};
use replica::{JoinerMutant, MemberChange, MemberError, seat};
use store::etcd::{Command, Reply, client_urls};
use tonic::{Request, Response, Status};

use crate::clients::shared::EtcdService;
use crate::member_calls::LEARNER_HEADER;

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
        self.check_members_can_change()?;
        let is_learner = request.get_ref().is_learner;
        if is_learner && self.config.max_learners.is_some() {
            self.revision().await?; // The count must include the learners added through others.
        }
        let member = replica::Member { peers, is_learner, ..replica::Member::default() };
        self.admit(&MemberCall::Add(member.clone())).await?;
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
        self.check_members_can_change()?;
        let node = self.node(request.into_inner().id)?;
        self.admit(&MemberCall::Remove(node)).await?;
        self.change_members(MemberChange::Remove(node)).await?;
        // The operator may stop the node next, and the change of the voters may need it.
        let status = &self.status.node;
        let may_stop =
            || status.has_departed(node) || (node == self.config.me() && status.is_dismissed());
        if !holds_within(self.config.request_timeout(), may_stop).await {
            return Err(Error::TimedOut.into());
        }
        let (header, members) = self.members().await?;
        Ok(Response::new(MemberRemoveResponse { header, members }))
    }

    async fn member_update(
        &self,
        request: Request<MemberUpdateRequest>,
    ) -> Result<Response<MemberUpdateResponse>, Status> {
        self.check_current_root(&request).await?;
        // A liar could move the others away, so they keep the addresses of their flags.
        if self.order().is_byzantine() {
            self.check_members_can_change()?;
        }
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
        self.check_members_can_change()?;
        let node = self.node(request.into_inner().id)?;
        self.admit(&MemberCall::Promote(node)).await?;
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
        for (node, _) in self.status.directory().members().filter(|(_, it)| it.is_learner) {
            response.metadata_mut().append(LEARNER_HEADER, self.config.member_id(node).into());
        }
        Ok(response)
    }
}

impl EtcdService {
    /// Checks that this node may propose a change. It waits a short time for a reason to end.
    async fn admit(&self, call: &MemberCall) -> Result<(), Status> {
        let learner = self.with_admission(|it| it.learner_to_ask(call).map(|(node, _)| node));
        let applied = match learner {
            Some(node) => self.applied_slot_of(node).await,
            None => None,
        };
        let check = || self.with_admission(|admission| admission.check(call, applied));
        self.settles(|| !check().is_err_and(Denial::is_transient)).await;
        check().map_err(|denial| match denial {
            Denial::NotReady | Denial::NeededForQuorum => Error::Unhealthy.into(),
            Denial::TooManyLearners => Status::failed_precondition(TOO_MANY_LEARNERS),
            Denial::Member(error) => Error::Refused(store::etcd::Error::Member(error)).into(),
        })
    }

    fn with_admission<T>(&self, decide: impl FnOnce(Admission<'_>) -> T) -> T {
        let (status, directory) = (&self.status, self.status.directory());
        decide(Admission {
            directory: &directory,
            is_ready: status.is_ready(),
            connected: &status.connected(),
            applied: status.applied_slot(),
            max_learners: self.config.max_learners,
            mutant: JoinerMutant::None,
        })
    }

    fn check_members_can_change(&self) -> Result<(), Status> {
        let Some(why) = self.order().why_fixed() else { return Ok(()) };
        Err(Status::failed_precondition(format!(
            "etcdserver: {why}; they can change only with raft or zab"
        )))
    }

    /// Executes a change of the members, and returns the number of the member.
    async fn change_members(&self, change: MemberChange) -> Result<NodeId, Status> {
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
            client_ur_ls: client_urls(member).to_vec(),
            is_learner: member.is_learner || future_voters.contains(seat(node)),
        });
        // As in etcd, the members have no revision.
        Ok((Some(self.header().at(0)), members.collect()))
    }

    /// Waits a short time for a condition, and returns whether it holds.
    async fn settles(&self, holds: impl Fn() -> bool) -> bool {
        holds_within(SETTLE_TIMEOUT.max(2 * self.config.election_timeout().end), holds).await
    }

    fn node(&self, member_id: u64) -> Result<NodeId, Status> {
        let not_found = store::etcd::Error::Member(MemberError::NotFound);
        self.config.node(member_id).ok_or_else(|| Error::Refused(not_found).into())
    }
}

/// Waits for a condition, and returns whether it holds in time.
async fn holds_within(timeout: Duration, holds: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + timeout;
    while !holds() && Instant::now() < deadline {
        tokio::time::sleep(SETTLE_CHECK_INTERVAL).await;
    }
    holds()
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
