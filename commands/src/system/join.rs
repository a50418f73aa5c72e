//! Answers nodes that join, and operators, at the peer port.
//!
//! [`Admission`] makes the decisions. `security.rs` says who may ask.

use std::marker::PhantomData;
use std::thread;
use std::time::{Duration, Instant};

use model::NodeId;
use node::{Config, Handle, Url};
use replica::joiner::{Admission, Denial, Inquiry, Listing, MemberCall, Response, Roster};
use replica::{
    Directory, JoinerMutant, Machine, Operation, ReplicatedCommand, ReplicatedQuery,
    ReplicatedReply,
};
use served::Served;
use startup::{CALL_TIMEOUT, PeerClient};

/// The time for which a change waits for the node's state or for a connection, and the interval at
/// which it checks.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(2);
const SETTLE_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The time for which a committed change waits for the new voters. With [`SETTLE_TIMEOUT`], it
/// leaves 2 s of [`CALL_TIMEOUT`] for the commit.
const VOTERS_TIMEOUT: Duration = Duration::from_secs(6);

/// The error of a change that is committed, and that the voters have not followed in time.
const INCOMPLETE: &str = "the change has begun, but the voters have not changed yet. Keep all \
                          members running, and start those that are down. The change then \
                          completes, and a removed member stops by itself";

/// Removes a member through the node with this URL for peers, in a system with a leader. Succeeds
/// once no quorum needs the member, or while it is listed and hands its data over.
pub(super) fn remove_member(
    client: &PeerClient,
    contact: &str,
    member: NodeId,
) -> Result<Listing, String> {
    let listing = client.call(contact, &MemberCall::Remove(member))?;
    if listing.members.contains_key(&member) {
        return Ok(listing);
    }
    // A node stops when its own removal is complete, so it answers before that.
    let deadline = Instant::now() + CALL_TIMEOUT;
    loop {
        let answer = client.ask(contact, &Inquiry::Identity, CALL_TIMEOUT);
        if Instant::now() >= deadline {
            return Err(INCOMPLETE.into());
        }
        if !matches!(answer, Ok(Response::Identity { node, .. }) if node == member) {
            return Ok(listing);
        }
        thread::park_timeout(SETTLE_CHECK_INTERVAL);
    }
}

/// An operation of the machine `M` or of its members.
pub(super) type OperationOf<M> =
    Operation<ReplicatedCommand<<M as Machine>::Command>, ReplicatedQuery<<M as Machine>::Query>>;

/// Answers a question at the port for peers of a node that replicates the machine `M`, for
/// [`Replication::answer`](super::Replication::answer). A change waits for its commit.
pub async fn answer_member_question<M, P>(
    question: &[u8],
    config: &Config,
    node: &Handle<P>,
) -> Vec<u8>
where
    M: Machine,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    let client = PeerClient::of(config);
    let (cluster, me) = (config.cluster, config.me);
    let has_spares = config.max_voters.is_some();
    let contact = Contact { cluster, me, node, client, has_spares, machine: PhantomData::<M> };
    let response = contact.respond(question).await.unwrap_or_else(Response::Failed);
    serde_json::to_vec(&response).expect("A response is valid JSON.")
}

/// Changes the members through this node, with the checks that a call of an operator gets.
///
/// # Errors
/// Returns why the change was refused or has no answer. In the second case it may take effect.
pub async fn change_members<M, P>(
    call: &MemberCall,
    config: &Config,
    node: &Handle<P>,
) -> Result<(), String>
where
    M: Machine,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    let inquiry = Inquiry::Call { cluster: None, call: call.clone() };
    let question = serde_json::to_vec(&inquiry).expect("An inquiry is valid JSON.");
    match serde_json::from_slice(&answer_member_question::<M, P>(&question, config, node).await) {
        Ok(Response::Failed(why)) => Err(why),
        answer => answer.map(drop).map_err(|error| error.to_string()),
    }
}

/// A running member that answers the questions at its port for peers.
struct Contact<'a, M, P: Served> {
    cluster: u64,
    me: NodeId,
    node: &'a Handle<P>,
    /// The way to a learner, whose progress decides its promotion.
    client: PeerClient,
    /// Whether a promoted learner may become a spare, and get no vote.
    has_spares: bool,
    machine: PhantomData<M>,
}

impl<M, P> Contact<'_, M, P>
where
    M: Machine,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    async fn execute(
        &self,
        operation: OperationOf<M>,
        bytes: usize,
    ) -> Result<ReplicatedReply<M::Reply>, String> {
        let reply = self.node.call(operation.into(), bytes).await.map_err(|it| it.to_string())?;
        reply.try_into().map_err(|_| "its reply is not about the members".into())
    }

    async fn respond(&self, question: &[u8]) -> Result<Response, String> {
        let (cluster, node, status) = (self.cluster, self.me, self.node.status());
        let invalid = |error| format!("it does not understand the question: {error}");
        match serde_json::from_slice(question).map_err(invalid)? {
            Inquiry::Identity => {
                Ok(Response::Identity { cluster, node, applied: status.committed() })
            }
            Inquiry::Roster if !status.is_ready() => Err(Denial::NotReady.to_string()),
            Inquiry::Roster => {
                let directory = self.directory().await?;
                let (leads, applied) = (status.leader() == Some(node), status.committed());
                Ok(Response::Roster(Roster { cluster, node, leads, applied, directory }))
            }
            Inquiry::Call { cluster: Some(meant), .. } if meant != cluster => {
                Err("it belongs to another cluster".into())
            }
            Inquiry::Call { call, cluster: meant } => {
                check_form(&call)?;
                self.admit(&call).await?;
                let reply = self.execute(call.operation(), question.len()).await?;
                let response = Response::of_reply(cluster, reply);
                // A node that joins names its cluster. It removes only a member that has stopped.
                if let (Response::Members(listing), None) = (&response, meant) {
                    self.wait_for_voters(&call, listing).await?;
                }
                Ok(response)
            }
        }
    }

    /// Waits until the voters reflect a committed change, because an operator may stop a node next.
    async fn wait_for_voters(&self, call: &MemberCall, listing: &Listing) -> Result<(), String> {
        let deadline = Instant::now() + VOTERS_TIMEOUT;
        while self.awaits_voters(call, listing).await {
            if Instant::now() >= deadline {
                return Err(INCOMPLETE.into());
            }
            tokio::time::sleep(SETTLE_CHECK_INTERVAL).await;
        }
        Ok(())
    }

    async fn awaits_voters(&self, call: &MemberCall, listing: &Listing) -> bool {
        match *call {
            MemberCall::List | MemberCall::Add(_) => false,
            // See `remove_member`.
            MemberCall::Remove(node) if node == self.me || listing.members.contains_key(&node) => {
                false
            }
            MemberCall::Remove(node) => !self.node.status().has_departed(node),
            MemberCall::Promote(_) if self.has_spares => false,
            MemberCall::Promote(node) => self.node.report().await.is_none_or(|report| {
                report.members.iter().any(|it| it.number == node && it.role == "learner")
            }),
        }
    }

    /// Checks that this node may execute a call. It waits a short time for a reason to end.
    async fn admit(&self, call: &MemberCall) -> Result<(), String> {
        let (status, deadline) = (self.node.status(), Instant::now() + SETTLE_TIMEOUT);
        loop {
            let (is_ready, mut connected) = (status.is_ready(), status.connected());
            connected.push(self.me);
            let admission = Admission {
                directory: &self.directory().await?,
                is_ready,
                connected: &connected,
                applied: status.committed(),
                max_learners: None,
                mutant: JoinerMutant::None,
            };
            let learner_applied = match admission.learner_to_ask(call) {
                Some((node, member)) => {
                    let (client, member) = (self.client.clone(), member.clone());
                    let cluster = self.cluster;
                    let ask = move || client.progress_of(cluster, node, &member);
                    tokio::task::spawn_blocking(ask).await.ok().flatten()
                }
                None => None,
            };
            match admission.check(call, learner_applied) {
                Err(denial) if denial.is_transient() && Instant::now() < deadline => {}
                verdict => return verdict.map_err(|denial| denial.to_string()),
            }
            tokio::time::sleep(SETTLE_CHECK_INTERVAL).await;
        }
    }

    /// Returns the members in this node's state. It has none until it is ready.
    async fn directory(&self) -> Result<Directory, String> {
        if !self.node.status().is_ready() {
            return Ok(Directory::default());
        }
        match self.execute(Operation::LocalRead(ReplicatedQuery::Members), 0).await? {
            ReplicatedReply::Members(directory) => Ok(directory),
            _ => unreachable!("A query for the members returns them."),
        }
    }
}

/// Refuses a new member that no node could start as.
fn check_form(call: &MemberCall) -> Result<(), String> {
    let MemberCall::Add(member) = call else { return Ok(()) };
    let is_port = |url: &String| url.parse::<Url>().is_ok_and(|url| url.address().is_some());
    match member.name.is_empty() && !member.peers.is_empty() && member.peers.iter().all(is_port) {
        true => Ok(()),
        false => Err("a new member needs URLs like http://host:2380, and no name".into()),
    }
}
