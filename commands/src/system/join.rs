//! Finds the place of a node through the ports for peers, and answers other nodes there.
//!
//! [`Joiner`] and [`Admission`] make the decisions. `security.rs` says who may ask.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use model::{Moment, NodeId};
use node::tls::Credentials;
use node::{Config, Engine, Handle, Protocol, Url, data_folder, log, peers};
use replica::joiner::{
    Admission, Answer, Denial, Folder, Inquiry, Listing, MemberCall, Place, Question, Record,
    Refusal, Response, Roster, Settings, Step,
};
use replica::{
    Directory, Joiner, JoinerMutant, Machine, Member, Operation, ReplicatedCommand,
    ReplicatedQuery, ReplicatedReply,
};
use served::Served;

use crate::failure::Failure;

/// The file in the data folder that has the node's [`Folder`] as JSON.
const FILE: &str = "place.json";

/// The time limit of a call: an election and the commit of a change.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The time limit of a question that a node answers alone.
pub const LOCAL_TIMEOUT: Duration = Duration::from_secs(2);

/// The time for which a change waits for the node's state or for a connection, and the interval at
/// which it checks.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(2);
const SETTLE_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The time for which a committed change waits for the new voters. With [`SETTLE_TIMEOUT`], it
/// leaves 2 s of [`CALL_TIMEOUT`] for the commit.
const VOTERS_TIMEOUT: Duration = Duration::from_secs(6);

/// The question that a node answers with the name of its [`Protocol`].
pub(super) const PROTOCOL_QUESTION: &[u8] = br#""protocol""#;

/// The error of a change that is committed, and that the voters have not followed in time.
const INCOMPLETE: &str = "the change has begun, but the voters have not changed yet. Keep all \
                          members running, and start those that are down. The change then \
                          completes, and a removed member stops by itself";

/// The way to the ports for peers of a system's nodes.
#[derive(Clone)]
pub struct PeerClient {
    /// The system.
    pub engine: Engine,
    /// This node's certificates for peers.
    pub tls: Option<Arc<Credentials>>,
    /// The secrets that it proves.
    pub access: peers::Access,
}

impl PeerClient {
    /// Returns the client with the credentials of a node.
    pub fn of(config: &Config) -> PeerClient {
        PeerClient {
            engine: config.engine,
            tls: config.tls.clone(),
            access: config.peer_access.clone(),
        }
    }

    /// Returns the place of the node with this data folder, which the folder then remembers. The
    /// contacts in the settings are URLs for peers. With `is_learner`, a new node joins without a
    /// vote. `own_files` are set aside with an old log.
    ///
    /// # Errors
    /// Fails if the node must not start, or if the folder cannot be used.
    pub fn find_place(
        &self,
        data: &Path,
        settings: Settings,
        is_learner: bool,
        own_files: &[&str],
    ) -> Result<Place, Failure> {
        let _lock = log::lock(data).map_err(|error| Failure::new(error.to_string()))?;
        let (began, mut folder, mut cluster) = (Instant::now(), read_folder(data)?, None);
        folder.is_learner |= is_learner && !folder.has_data;
        let mut joiner = Joiner::new(folder.clone(), settings, Moment::ZERO);
        loop {
            let answer = match joiner.step() {
                Step::Ask(Question::Call { contact, call }) => {
                    if matches!(call, MemberCall::Add(_)) {
                        self.check_protocol(contact)?;
                    }
                    let meant = cluster.filter(|_| *call != MemberCall::List);
                    let listing = self.call_cluster(contact, meant, call);
                    cluster = listing.as_ref().ok().map(|listing| listing.cluster);
                    listing.map_or_else(Answer::Failed, Answer::Members)
                }
                Step::Ask(Question::Probe { cluster, node, member }) => {
                    Answer::Running(self.progress_of(*cluster, *node, member).is_some())
                }
                Step::Ask(Question::Rosters(urls)) => Answer::Rosters(self.rosters(urls)),
                Step::Write(record) => {
                    write(data, &mut folder, record, own_files).map(|()| Answer::Done)?
                }
                Step::Wait(time) => {
                    thread::park_timeout(*time);
                    Answer::Done
                }
                Step::Start(place) => return Ok(place.clone()),
                Step::Refuse(refusal) => return Err(explain(refusal)),
            };
            joiner.advance(answer, Moment::ZERO + began.elapsed());
        }
    }

    /// Returns the protocol of the node with this URL for peers, if it answers.
    pub(super) fn protocol_at(&self, url: &str) -> Option<Protocol> {
        let answer = self.exchange(url, PROTOCOL_QUESTION, LOCAL_TIMEOUT).ok()?;
        Protocol::named(str::from_utf8(&answer).ok()?)
    }

    /// Refuses to add this node to a cluster whose messages it could not read.
    fn check_protocol(&self, contact: &str) -> Result<(), Failure> {
        if self.protocol_at(contact).is_none_or(|protocol| protocol == self.engine.protocol) {
            return Ok(());
        }
        Err(Failure::new(format!(
            "the cluster at {contact} runs in another mode than this node. Start this node again \
             with an empty directory, and with the flags of the other members"
        )))
    }

    /// Lists or changes the members through the node with this URL for peers. It blocks.
    ///
    /// # Errors
    /// Returns why the call was refused or has no answer. In the second case it may take effect.
    pub fn call(&self, contact: &str, call: &MemberCall) -> Result<Listing, String> {
        self.call_cluster(contact, None, call)
    }

    /// Removes a member through the node with this URL for peers, in a system with a leader.
    /// Succeeds once no quorum needs the member, or while it is listed and hands its data over.
    pub(super) fn remove(&self, contact: &str, member: NodeId) -> Result<Listing, String> {
        let listing = self.call(contact, &MemberCall::Remove(member))?;
        if listing.members.contains_key(&member) {
            return Ok(listing);
        }
        // A node stops when its own removal is complete, so it answers before that.
        let deadline = Instant::now() + CALL_TIMEOUT;
        loop {
            let answer = self.ask(contact, &Inquiry::Identity, CALL_TIMEOUT);
            if Instant::now() >= deadline {
                return Err(INCOMPLETE.into());
            }
            if !matches!(answer, Ok(Response::Identity { node, .. }) if node == member) {
                return Ok(listing);
            }
            thread::park_timeout(SETTLE_CHECK_INTERVAL);
        }
    }

    fn call_cluster(
        &self,
        contact: &str,
        cluster: Option<u64>,
        call: &MemberCall,
    ) -> Result<Listing, String> {
        match self.ask(contact, &Inquiry::Call { cluster, call: call.clone() }, CALL_TIMEOUT)? {
            Response::Members(listing) => Ok(listing),
            _ => Err("its answer has no members".into()),
        }
    }

    /// Returns a URL at which a node of another cluster than this one runs, if there is one.
    pub(super) fn find_stranger(&self, cluster: u64, urls: &[String]) -> Option<String> {
        let is_stranger = |url: &String| {
            let answer = self.ask(url, &Inquiry::Identity, LOCAL_TIMEOUT);
            matches!(answer, Ok(Response::Identity { cluster: other, .. }) if other != cluster)
        };
        thread::scope(|scope| {
            let ask = |url| scope.spawn(move || is_stranger(url).then(|| url.clone()));
            let threads = Vec::from_iter(urls.iter().map(ask));
            threads.into_iter().find_map(|it| it.join().expect("An inquiry does not panic."))
        })
    }

    /// Returns the last slot that a member has applied, if exactly this member answers.
    pub(super) fn progress_of(&self, cluster: u64, node: NodeId, member: &Member) -> Option<u64> {
        member.peers.iter().find_map(|url| match self.ask(url, &Inquiry::Identity, LOCAL_TIMEOUT) {
            Ok(Response::Identity { cluster: its_cluster, node: its_node, applied }) => {
                ((its_cluster, its_node) == (cluster, node)).then_some(applied)
            }
            _ => None,
        })
    }

    /// Returns the members that a node of this cluster knows. That needs no majority.
    pub(super) fn members_at(&self, cluster: u64, url: &str) -> Option<BTreeMap<NodeId, Member>> {
        let listing = match self.inquire(url, &Inquiry::Roster, LOCAL_TIMEOUT).ok()? {
            Response::Roster(roster) => Listing::of(roster.cluster, &roster.directory, None),
            Response::Failed(why) if why == Denial::NotReady.to_string() => return None,
            // A system without a log of members has no roster, and each node lists them alone.
            _ => self.call(url, &MemberCall::List).ok()?,
        };
        (listing.cluster == cluster).then_some(listing.members)
    }

    fn rosters(&self, urls: &[String]) -> Vec<Result<Roster, String>> {
        let roster = |url| match self.ask(url, &Inquiry::Roster, LOCAL_TIMEOUT)? {
            Response::Roster(roster) => Ok(roster),
            _ => Err("its answer has no roster".into()),
        };
        thread::scope(|scope| {
            let threads: Vec<_> = urls.iter().map(|url| scope.spawn(|| roster(url))).collect();
            threads.into_iter().map(|it| it.join().expect("An inquiry does not panic.")).collect()
        })
    }

    /// Sends a question to the node with this URL for peers, and returns its answer. It blocks.
    pub fn exchange(
        &self,
        url: &str,
        question: &[u8],
        timeout: Duration,
    ) -> Result<Vec<u8>, String> {
        let url: Url = url.parse()?;
        let address = url.address().ok_or("it is not the URL of a port")?;
        self.access
            .ask(address, self.tls.as_deref(), self.engine, question, timeout)
            .map_err(|error| error.to_string())
    }

    fn ask(&self, url: &str, inquiry: &Inquiry, timeout: Duration) -> Result<Response, String> {
        match self.inquire(url, inquiry, timeout)? {
            Response::Failed(reason) => Err(reason),
            response => Ok(response),
        }
    }

    fn inquire(&self, url: &str, inquiry: &Inquiry, timeout: Duration) -> Result<Response, String> {
        let question = serde_json::to_vec(inquiry).expect("An inquiry is valid JSON.");
        let answer = self.exchange(url, &question, timeout)?;
        serde_json::from_slice(&answer).map_err(|error| format!("its answer is invalid: {error}"))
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
            // See `PeerClient::remove`.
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

/// Makes a data directory, which the caller has locked, remember this place.
pub(super) fn save_place(data: &Path, place: &Place) -> Result<(), Failure> {
    write(data, &mut Folder::default(), &Record::Place(place.clone()), &[])
}

fn read_folder(data: &Path) -> Result<Folder, Failure> {
    let (file, has_data) = (data.join(FILE), log::has_log(data));
    let has_log = log::exists(data).map_err(|error| Failure::new(error.to_string()))?;
    let saved = match fs::read(&file) {
        Ok(text) => serde_json::from_slice(&text).map_err(|error| {
            Failure::damaged(format!("{} is damaged: {error}. Restore it", file.display()))
        })?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => Folder::default(),
        Err(error) => return Err(Failure::new(format!("cannot read {}: {error}", file.display()))),
    };
    Ok(Folder { has_log, has_data, ..saved })
}

fn write(
    data: &Path,
    folder: &mut Folder,
    record: &Record,
    own_files: &[&str],
) -> Result<(), Failure> {
    let fail = |error| Failure::new(format!("cannot write to {}: {error}", data.display()));
    if *record == Record::SetAside {
        log::set_segments_aside(data).map_err(|error| Failure::new(error.to_string()))?;
        data_folder::set_log_aside(data, own_files).map_err(fail)?;
    }
    folder.apply(record);
    let text = serde_json::to_vec(folder).expect("A folder is valid JSON.");
    data_folder::replace(data, FILE, &text).map_err(fail)
}

/// Adds to a refusal what the operator can do about it.
fn explain(refusal: &Refusal) -> Failure {
    let advice = match refusal {
        Refusal::NoContacts | Refusal::HasStarted { .. } => {
            return Failure::damaged(format!(
                "cannot join the cluster: {refusal}. Check --data, or name the peer URLs of \
                 some members with --rejoin"
            ));
        }
        Refusal::NotAccepted(_) | Refusal::NoQuorum(_) => {
            "Check that the members run, that these are their peer URLs, and that no running \
             member has this node's address"
        }
        Refusal::AlreadyAdded | Refusal::NotAdded(_) | Refusal::NoOthers => {
            "Start this node with --join and the peer URLs of some members"
        }
        Refusal::FixedMembers => "Restore the directory of this node",
    };
    Failure::new(format!("cannot join the cluster: {refusal}. {advice}"))
}
