//! Carries the calls of a node that joins to the members, as requests of etcd's API.

use std::time::Duration;

use api::etcd::etcdserverpb::{
    self, AuthenticateRequest, MemberAddRequest, MemberListRequest, MemberPromoteRequest,
    MemberRemoveRequest, ResponseHeader, StatusRequest,
};
use model::NodeId;
use node::tls::Tls;
use node::{Address, Error};
use replica::Member;
use replica::joiner::{Listing, MemberCall};
use startup::Contacts;
use tokio::runtime::{Builder, Runtime};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

use crate::channel::open_channel;
use crate::config::{self, member_id};
use crate::maps::map_of;

/// The time limit of each request: an election and the commit of a change.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The time that a member has to show that it runs, before a node with its address replaces it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The header with which a list of members names each one that is to remain a learner. The list
/// itself also shows a future voter as a learner, until it has caught up.
pub(crate) const LEARNER_HEADER: &str = "synod-learner";

/// The way in which a node joins.
#[derive(Clone, Default)]
pub struct JoinVia {
    /// The client addresses of the members through which it joins again if it has lost its data.
    pub rejoin: Vec<Address>,
    /// The name and the password of a user with the role root, if authentication is enabled.
    pub user: Option<(String, String)>,
}

/// The client of a node that joins. It connects at its first call.
pub(crate) struct MemberCalls<'a> {
    via: &'a JoinVia,
    tls: &'a Tls,
    /// The connection to the contact that has listed the members last.
    session: Option<Session>,
    runtime: Runtime,
}

struct Session {
    channel: Channel,
    /// The token of the user, if there is one and the cluster checks users.
    token: Option<AsciiMetadataValue>,
    cluster: u64,
}

impl<'a> MemberCalls<'a> {
    pub fn new(via: &'a JoinVia, tls: &'a Tls) -> Result<MemberCalls<'a>, Error> {
        let runtime = Builder::new_current_thread().enable_all().build().map_err(Error::System)?;
        Ok(MemberCalls { via, tls, session: None, runtime })
    }
}

impl Contacts for MemberCalls<'_> {
    fn call(&mut self, contact: &str, call: &MemberCall) -> Result<Listing, String> {
        let MemberCalls { via, tls, session: kept, runtime } = self;
        let listing = runtime.block_on(async {
            let session = match kept.take() {
                Some(session) if *call != MemberCall::List => session,
                _ => Session::open(contact, via, tls).await?,
            };
            kept.insert(session).call(call).await
        });
        listing.map_err(|status| status.message().into())
    }

    /// Asks the member at its URLs for clients.
    fn is_running(&self, cluster: u64, node: NodeId, member: &Member) -> bool {
        let session = self.session.as_ref().expect("A call has listed it.");
        let id_at = async |url: &String| {
            let channel = open_channel(self.tls, url, PROBE_TIMEOUT).ok()?;
            let status = calls::status(channel, session.request(StatusRequest {})).await.ok()?;
            Some(status.into_inner().header?.member_id)
        };
        // A proxy in front of several members may lead to another one.
        let id = Some(member_id(cluster, node));
        member.clients.iter().any(|url| self.runtime.block_on(id_at(url)) == id)
    }
}

impl Session {
    async fn open(contact: &str, via: &JoinVia, tls: &Tls) -> Result<Session, Status> {
        let contact = contact.parse().map_err(Status::internal)?;
        let channel = open_channel(tls, &tls.client_url(&contact), TIMEOUT);
        let channel = channel.map_err(|error| Status::internal(error.to_string()))?;
        let mut session = Session { channel, token: None, cluster: 0 };
        let Some((name, password)) = via.user.clone() else { return Ok(session) };
        let request = Request::new(AuthenticateRequest { name, password });
        match calls::authenticate(session.channel.clone(), request).await {
            Err(status) if status.code() == Code::FailedPrecondition => {}
            response => session.token = response?.into_inner().token.parse().ok(),
        }
        Ok(session)
    }

    async fn call(&mut self, call: &MemberCall) -> Result<Listing, Status> {
        let channel = self.channel.clone();
        let listing = match call {
            MemberCall::List => {
                let request = self.request(MemberListRequest { linearizable: true });
                let (headers, mut all, _) =
                    calls::member_list(channel, request).await?.into_parts();
                for member in &mut all.members {
                    let mut learners = headers.get_all(LEARNER_HEADER).iter();
                    member.is_learner = learners.any(|id| *id == member.id.to_string());
                }
                listing(all.header, all.members, None)
            }
            MemberCall::Add(Member { peers, is_learner, .. }) => {
                let add = MemberAddRequest { peer_ur_ls: peers.clone(), is_learner: *is_learner };
                let added = calls::member_add(channel, self.request(add)).await?.into_inner();
                listing(added.header, added.members, added.member.map(|member| member.id))
            }
            MemberCall::Remove(node) => {
                let id = member_id(self.cluster, *node);
                let left =
                    calls::member_remove(channel, self.request(MemberRemoveRequest { id })).await?;
                let left = left.into_inner();
                listing(left.header, left.members, Some(id))
            }
            MemberCall::Promote(node) => {
                let id = member_id(self.cluster, *node);
                let all = calls::member_promote(channel, self.request(MemberPromoteRequest { id }))
                    .await?;
                let all = all.into_inner();
                listing(all.header, all.members, Some(id))
            }
        };
        let listing =
            listing.ok_or_else(|| Status::internal("the list of members is incomplete"))?;
        self.cluster = listing.cluster;
        Ok(listing)
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(token) = &self.token {
            request.metadata_mut().insert("token", token.clone());
        }
        request
    }
}

/// Translates the members in a response, and the id of the one that has changed.
fn listing(
    header: Option<ResponseHeader>,
    members: Vec<etcdserverpb::Member>,
    changed: Option<u64>,
) -> Option<Listing> {
    let cluster = header?.cluster_id;
    let members = members.into_iter().map(|member| {
        let etcdserverpb::Member { id, name, peer_ur_ls, client_ur_ls, is_learner } = member;
        let member = Member { name, peers: peer_ur_ls, clients: client_ur_ls, is_learner };
        Some((config::node(cluster, id)?, member))
    });
    let changed = changed.and_then(|id| config::node(cluster, id));
    Some(Listing { cluster, members: map_of(members.collect::<Option<Vec<_>>>()?), changed })
}
