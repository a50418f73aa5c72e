//! Gives a worker its number through the peer ports, and answers the questions about workers there.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use model::NodeId;
use node::{Config, Handle, data_folder, log};
use replica::joiner::{Denial, Inquiry, Listing, MemberCall, Place, Response};
use replica::workers::{
    HasWorkers, MAX_WORKERS, Registration, WorkerChange, WorkerReply, is_worker,
};
use replica::{Operation, ReplicatedCommand, ReplicatedQuery, ReplicatedReply};
use serde::{Deserialize, Serialize};
use served::Served;
use startup::{CALL_TIMEOUT, PeerClient};

use super::join::{OperationOf, answer_member_question};
use crate::failure::Failure;
use crate::file;

/// The file in the data directory of a worker that has its [`Stored`] place as JSON.
const FILE: &str = "worker.json";

/// The version of that file.
const FORMAT: u64 = 1;

/// The beginning of the question for a page of workers. A number follows.
const PAGE: &str = "workers from ";

/// The question for a new number.
const NUMBER: &[u8] = b"workers add";

/// The question whether a node knows workers, and its answer if it does.
const PROBE: &[u8] = b"workers?";

/// The time for which a new worker asks its contacts again. It often starts together with them.
const PATIENCE: Duration = Duration::from_secs(30);

const RETRY_PAUSE: Duration = Duration::from_millis(200);

#[derive(Serialize, Deserialize)]
struct Stored {
    format: u64,
    place: Place,
}

/// The answer to a question about workers. It has the form of a [`Response`] if it fails, as
/// the answer of a system without workers does.
#[derive(Serialize, Deserialize)]
enum Answer {
    Numbered(Place),
    Page(Vec<(NodeId, Registration)>, Option<NodeId>),
    Failed(String),
}

/// Answers a question at the peer port of a system that has workers, for
/// [`Replication::answer`](super::Replication::answer). It includes [`answer_member_question`].
pub async fn answer_with_workers<M, P>(
    question: &[u8],
    config: &Config,
    node: &Handle<P>,
) -> Vec<u8>
where
    M: HasWorkers,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    let call = match serde_json::from_slice(question) {
        Ok(Inquiry::Call { call, .. }) if call != MemberCall::List => Some(call),
        _ => None,
    };
    let answer = match call {
        _ if question == PROBE => return PROBE.into(),
        _ if is_worker(config.me) && (call.is_some() || question == NUMBER) => {
            Err("it is a worker, which cannot change the members. Name a full member".into())
        }
        _ if question == NUMBER => give_number::<M, P>(config, node).await,
        Some(MemberCall::Remove(worker)) if is_worker(worker) => {
            match remove::<M, P>(worker, config, node).await {
                Ok(listing) => return encode(&Response::Members(listing)),
                Err(why) => Err(why),
            }
        }
        _ => match first_of_page(question) {
            Some(first) => page::<M, P>(first, node).await,
            None => return answer_member_question::<M, P>(question, config, node).await,
        },
    };
    encode(&answer.unwrap_or_else(Answer::Failed))
}

/// Returns whether a question asks only who the workers are.
pub(super) fn only_reads_workers(question: &[u8]) -> bool {
    question == PROBE || first_of_page(question).is_some()
}

/// Returns whether a question is that of a new worker.
pub(super) fn asks_for_number(question: &[u8]) -> bool {
    question == NUMBER
}

/// Refuses the directory of a worker for a node with a seat.
pub(super) fn check_has_no_worker(data: &Path) -> Result<(), Failure> {
    if data.join(FILE).exists() {
        let why = "it belongs to a worker. Add its --role, or start with an empty directory";
        return Err(file::fail(data, why));
    }
    Ok(())
}

/// Returns the place of the worker with this data directory, which then remembers it. A worker
/// that has its number needs no answer of its contacts.
pub(super) fn find_worker_place(
    client: &PeerClient,
    data: &Path,
    contacts: &[String],
) -> Result<Place, Failure> {
    let _lock = log::lock(data).map_err(|error| Failure::new(error.to_string()))?;
    let Some(mut place) = read_place(data)? else {
        if log::has_log(data) {
            let why = "it belongs to a full member. Remove that member, and start the \
                       worker with an empty directory";
            return Err(file::fail(data, why));
        }
        let place = ask_for_number(client, contacts)?;
        return save_place(data, &place).map(|()| place).map_err(|it| file::fail(data, it));
    };
    // All members that it knows may have been replaced since.
    let members = contacts.iter().find_map(|url| client.members_at(place.cluster, url));
    if let Some(members) = members.filter(|it| !it.is_empty() && *it != place.members) {
        place.members = members;
        _ = save_place(data, &place); // A worker must start on a full disk too.
    }
    Ok(place)
}

/// Returns all workers, as the node with this peer URL lists them.
pub(super) fn list_workers(
    client: &PeerClient,
    url: &str,
) -> Result<Vec<(NodeId, Registration)>, String> {
    // A system without workers answers something else.
    let knows_workers = client.exchange(url, PROBE, CALL_TIMEOUT).is_ok_and(|it| it == PROBE);
    let mut workers = Vec::new();
    let mut next = knows_workers.then_some(NodeId(0));
    while let Some(first) = next {
        let question = format!("{PAGE}{}", first.0);
        let Answer::Page(page, after) = ask_about_workers(client, url, question.as_bytes())? else {
            return Err("its answer has no workers".into());
        };
        workers.extend(page);
        next = after.filter(|after| *after > first);
    }
    Ok(workers)
}

fn ask_for_number(client: &PeerClient, contacts: &[String]) -> Result<Place, Failure> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let mut failures = Vec::new();
        for url in contacts {
            match ask_about_workers(client, url, NUMBER) {
                Ok(Answer::Numbered(place)) if is_worker(place.node) => return Ok(place),
                Ok(_) => failures.push(format!("{url}: its answer has no number")),
                Err(why) => failures.push(format!("{url}: {why}")),
            }
        }
        if Instant::now() >= deadline {
            return Err(Failure::new(format!(
                "cannot join the cluster: {}. Check that these are the peer addresses of \
                 full members",
                failures.join("; ")
            )));
        }
        thread::park_timeout(RETRY_PAUSE);
    }
}

fn ask_about_workers(client: &PeerClient, url: &str, question: &[u8]) -> Result<Answer, String> {
    match serde_json::from_slice(&client.exchange(url, question, CALL_TIMEOUT)?) {
        Ok(Answer::Failed(why)) => Err(why),
        answer => answer.map_err(|error| format!("its answer is invalid: {error}")),
    }
}

async fn give_number<M, P>(config: &Config, node: &Handle<P>) -> Result<Answer, String>
where
    M: HasWorkers,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    if !node.status().is_ready() {
        return Err(Denial::NotReady.to_string());
    }
    let members = listing::<M, P>(None, config, node).await?.members;
    let refusal =
        |_| format!("a cluster has at most {MAX_WORKERS} workers at a time, and 32767 in its life");
    let number = change::<M, P>(WorkerChange::Allocate, node).await?.map_err(refusal)?;
    Ok(Answer::Numbered(Place { cluster: config.cluster, node: number, members, has_joined: true }))
}

async fn remove<M, P>(worker: NodeId, config: &Config, node: &Handle<P>) -> Result<Listing, String>
where
    M: HasWorkers,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    let is_listed = |(first, _): &(NodeId, Registration)| *first == worker;
    if !matches!(page::<M, P>(worker, node).await?, Answer::Page(it, _) if it.iter().any(is_listed))
    {
        return Err(replica::MemberError::NotFound.to_string());
    }
    change::<M, P>(WorkerChange::Remove(worker), node).await?.map_err(|it| it.to_string())?;
    listing::<M, P>(Some(worker), config, node).await
}

async fn change<M, P>(
    change: WorkerChange,
    node: &Handle<P>,
) -> Result<Result<NodeId, replica::MemberError>, String>
where
    M: HasWorkers,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    let update = Operation::Update(ReplicatedCommand::Machine(M::worker_command(change)));
    match execute::<M, P>(update, node).await? {
        WorkerReply::Changed(result) => Ok(result),
        other => unreachable!("A change of the workers has the reply {other}."),
    }
}

async fn page<M, P>(first: NodeId, node: &Handle<P>) -> Result<Answer, String>
where
    M: HasWorkers,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    let query = Operation::Read(ReplicatedQuery::Machine(M::worker_query(first)));
    match execute::<M, P>(query, node).await? {
        WorkerReply::Page(workers, next) => Ok(Answer::Page(workers, next)),
        _ => Err("its reply has no workers".into()),
    }
}

pub(super) async fn execute<M, P>(
    operation: OperationOf<M>,
    node: &Handle<P>,
) -> Result<WorkerReply, String>
where
    M: HasWorkers,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    let reply = node.call(operation.into(), 0).await.map_err(|error| error.to_string())?;
    let Ok(ReplicatedReply::Machine(reply)) = reply.try_into() else {
        return Err("its reply is not that of the machine".into());
    };
    M::worker_reply(reply).ok_or_else(|| "its reply is not about the workers".into())
}

async fn listing<M, P>(
    changed: Option<NodeId>,
    config: &Config,
    node: &Handle<P>,
) -> Result<Listing, String>
where
    M: HasWorkers,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    let query: OperationOf<M> = Operation::Read(ReplicatedQuery::Members);
    match node.call(query.into(), 0).await.map_err(|error| error.to_string())?.try_into() {
        Ok(ReplicatedReply::Members(it)) => Ok(Listing::of(config.cluster, &it, changed)),
        _ => Err("its reply is not about the members".into()),
    }
}

fn first_of_page(question: &[u8]) -> Option<NodeId> {
    str::from_utf8(question).ok()?.strip_prefix(PAGE)?.parse().ok().map(NodeId)
}

fn encode(answer: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(answer).expect("An answer is valid JSON.")
}

fn read_place(data: &Path) -> Result<Option<Place>, Failure> {
    let path = data.join(FILE);
    let text = match fs::read(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(file::fail(&path, error)),
    };
    match serde_json::from_slice(&text) {
        Ok(Stored { format: FORMAT, place }) if is_worker(place.node) => Ok(Some(place)),
        _ => Err(Failure::damaged(format!(
            "{} is damaged, or of a later version. Restore it, or start with an empty directory",
            path.display()
        ))),
    }
}

fn save_place(data: &Path, place: &Place) -> io::Result<()> {
    data_folder::replace(data, FILE, &encode(&Stored { format: FORMAT, place: place.clone() }))
}
