//! Sends the requests of one connection to the cluster, and turns failures into errors.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use dynamo::connection::Execution;
use dynamo::connection::errors::{explain, too_large};
use dynamo::key::{Key, Layout};
use dynamo::node::{self as interface, Overview};
use dynamo::request::{Action, Answer, Consistency, Quorum, Request};
use dynamo::session::Session;
use dynamo_types::Reply;
use dynamo_types::commands::{Call, Command, Plan, Step, grows};
use futures_util::{StreamExt, stream};
use node::Handle;
use node::health::NoRoom;
use node::request_queue::{MAX_PENDING_REQUESTS, RequestError};
use tokio::sync::oneshot;

use super::acl::scripts::Permit;
use super::cluster::Cluster;
use super::decoder::Words;
use super::departures::Turn;
use super::errors::{explain_refusal, unexpected};
use super::following::Following;
use super::front::Front;
use super::mailbox::lock;
use super::patience::Patience;
use super::registry::Profile;
use super::table::Known;
use super::waiting::Waiter;
use crate::disk::RingNode;

/// The longest name of a key in bytes. Every message about the key carries it.
pub const MAX_NAME_BYTES: usize = 64 << 10;

/// The requests that one command has in flight. A node queues 16,384, so 512 such commands fit.
pub const CONCURRENCY: usize = 32;

const OVERTAKEN: &str = "TRYAGAIN This connection has ended before its writes have run, and \
    another one has written one of their keys since. This write has not run: send it again.";

/// The response to a request in flight.
type Response = oneshot::Receiver<Result<interface::Reply, RequestError>>;

/// The session of a connection. Its requests may run concurrently.
pub struct Caller<'a> {
    pub front: &'a Front,
    pub session: RefCell<Session>,
    pub database: u8,
    pub patience: Rc<Patience>,
    pub turn: &'a Turn,
    profile: Arc<Profile>,
    /// The lowest W of its writes so far.
    pub least_write: Cell<Option<u8>>,
    /// In the consistent mode, the number of all writes at its last reply.
    pub writes: Cell<u64>,
    /// Its guard, after `DYNAMO.FOLLOW`.
    pub following: RefCell<Option<Following>>,
    /// Its place among the blocked clients, while it has one.
    pub waiter: RefCell<Weak<Waiter>>,
    /// These end when the blocked clients have looked at its last writes.
    pushes: RefCell<Vec<oneshot::Receiver<()>>>,
}

impl<'a> Caller<'a> {
    pub fn new(
        front: &'a Front,
        patience: Rc<Patience>,
        turn: &'a Turn,
        profile: Arc<Profile>,
    ) -> Caller<'a> {
        let session = RefCell::new(Session::new(Layout::SERVED, front.consistency));
        Caller {
            front,
            session,
            database: 0,
            patience,
            turn,
            profile,
            least_write: Cell::new(None),
            writes: Cell::new(0),
            following: RefCell::default(),
            waiter: RefCell::default(),
            pushes: RefCell::default(),
        }
    }

    /// Returns the key with this name in the selected database.
    pub fn key(&self, name: &Bytes) -> Key {
        Key::new(self.database, name.clone())
    }

    /// Returns the rights of its user, for a script.
    pub fn rights(&self) -> Bytes {
        Permit::encode(&self.profile.details().user.rights)
    }

    /// Sends one request.
    pub async fn request(&self, key: Key, action: Action) -> Result<Answer, Reply> {
        if key.name.len() > MAX_NAME_BYTES {
            return Err(name_too_long());
        }
        if let Err(why) = self.front.cluster.status().health().check_room()
            && adds_data(&action)
        {
            return Err(no_room(why));
        }
        let writes = action.writes();
        let request = Box::new(self.session.borrow().request(key, action));
        let observed = self.session.borrow().has_guarantee().then(|| request.clone());
        let response = if writes {
            let _turn = self.turn.wait().await;
            self.submit_write(request)?
        } else {
            self.submit(request)
        };
        let answer = match response.await.unwrap_or(Err(RequestError::Stopping)) {
            Ok(interface::Reply::Outcome(outcome)) => outcome.map_err(explain)?,
            Ok(_) => return Err(unexpected()),
            Err(why) => return Err(explain_refusal(why, writes)),
        };
        observed.inspect(|request| self.session.borrow_mut().observe(request, &answer));
        Ok(answer)
    }

    /// Executes commands on one key atomically, and returns a reply for each.
    pub async fn execute(&self, key: Key, commands: Vec<Words>) -> Result<Vec<Reply>, Reply> {
        let count = commands.len();
        match self.request(key, Action::Commands(commands)).await? {
            Answer::Replies(replies, _) if replies.len() == count => Ok(replies),
            _ => Err(unexpected()),
        }
    }

    /// Offers plain `SET`s of different keys as one bundle. Returns the replies to the first ones,
    /// perhaps none. The others have not run.
    pub async fn offer_bundle(&self, sets: impl Iterator<Item = (Key, Words)>) -> Vec<Reply> {
        let has_room = self.front.cluster.status().health().check_room().is_ok();
        if !has_room || self.session.borrow().has_guarantee() {
            return Vec::new();
        }
        let request =
            |(key, words)| self.session.borrow().request(key, Action::Commands(vec![words]));
        // A write that runs alone gets its own error.
        let is_usual = |(key, _): &(Key, Words)| key.name.len() <= MAX_NAME_BYTES;
        let requests = Vec::from_iter(sets.take_while(is_usual).map(request));
        let count = requests.len();
        let turn = self.turn.wait().await;
        let Some(response) = self.submit_bundle(requests) else { return Vec::new() };
        drop(turn);
        match response.await.unwrap_or(Err(RequestError::Stopping)) {
            Ok(interface::Reply::Bundle(outcome)) => outcome.replies(),
            Ok(interface::Reply::Outcome(Err(failure))) => vec![explain(failure); count],
            Ok(_) => vec![unexpected(); count],
            Err(RequestError::Overloaded) => Vec::new(),
            Err(why) => vec![explain_refusal(why, true); count],
        }
    }

    /// Waits until the blocked clients of this node have looked at its writes.
    pub async fn settle(&self) {
        for push in self.pushes.take() {
            _ = push.await;
        }
    }

    /// Executes a command on any keys. A command that would block replies at once.
    pub async fn run(&self, command: &'static Command, words: Words) -> Reply {
        if self.front.cluster.is_consistent() {
            return self.run_replicated(Known::Keys(command), words).await;
        }
        let replies = match command.only_key(&words) {
            Some(name) => self.execute(self.key(name), vec![words]).await,
            None => {
                Ok(vec![Box::pin(self.follow(Plan::new(command, &words, self.database))).await])
            }
        };
        replies.map_or_else(|error| error, |mut replies| replies.swap_remove(0))
    }

    /// Returns whether a leaderless node has filled a quarter of its queue. Optional requests
    /// would then soon make it refuse others.
    pub fn is_node_busy(&self) -> bool {
        self.ring().queue().pending() >= MAX_PENDING_REQUESTS as u64 / 4
    }

    /// Returns what the node knows of its cluster.
    pub async fn inspect(&self) -> Result<Box<Overview>, Reply> {
        match self.ring().call(interface::Call::Inspect, 0).await {
            Ok(interface::Reply::Overview(overview)) => Ok(overview),
            Ok(_) => Err(unexpected()),
            Err(why) => Err(explain_refusal(why, false)),
        }
    }

    /// Wakes the first clients that wait for a key. A blocked client that moves an element passes
    /// its own pushes on.
    pub fn wake(&self, key: &Key) {
        let own = self.waiter.borrow().upgrade();
        let earlier = own.map(|own| lock(&own.pushes).clone()).unwrap_or_default();
        self.pushes.borrow_mut().extend(self.front.waiting.wake(key, &earlier));
    }

    /// Submits a write, unless another connection has overtaken this one.
    fn submit_write(&self, request: Box<Request>) -> Result<Response, Reply> {
        // The lock is held to the end, so the writes of all threads are queued as they are noted.
        let mut last_writes = lock(&self.front.last_writes);
        if !self.patience.admit(&request.key, &mut last_writes) {
            return Err(Reply::Error(OVERTAKEN.into()));
        }
        self.note_quorum(request.consistency);
        Ok(self.submit(request))
    }

    /// Submits a bundle, unless the client has given up. Its writes are then checked one by one.
    fn submit_bundle(&self, requests: Vec<Request>) -> Option<Response> {
        let mut last_writes = lock(&self.front.last_writes);
        if !self.patience.is_waiting() {
            return None;
        }
        self.note_quorum(requests.first()?.consistency);
        for request in &requests {
            let is_admitted = self.patience.admit(&request.key, &mut last_writes);
            assert!(is_admitted, "No write overtakes a client that waits.");
        }
        let bytes = requests.iter().map(|request| request.action.bytes()).sum();
        Some(self.submit_call(interface::Call::Bundle(requests), bytes))
    }

    fn note_quorum(&self, Consistency { write, quorum, .. }: Consistency) {
        // A majority is at least two nodes, if there are two.
        let write = if quorum == Quorum::Linearizable { 2 } else { write };
        self.least_write.update(|least| Some(least.unwrap_or(write).min(write)));
    }

    fn submit(&self, request: Box<Request>) -> Response {
        let bytes = request.action.bytes();
        self.submit_call(interface::Call::Execute(request), bytes)
    }

    fn submit_call(&self, call: interface::Call, bytes: usize) -> Response {
        let (sender, response) = oneshot::channel();
        // The connection may have ended; ignore the error.
        let respond = |result| _ = sender.send(result);
        self.ring().queue().submit(call, bytes, respond);
        response
    }

    fn ring(&self) -> &Handle<RingNode> {
        let Cluster::Leaderless(node) = &self.front.cluster else {
            unreachable!("Only a leaderless cluster gets requests about single keys.");
        };
        node
    }

    async fn follow(&self, plan: Plan<'_>) -> Reply {
        let mut execution = Execution::new(plan);
        loop {
            let calls = match execution.step() {
                Step::Ask(calls) => calls,
                Step::Done(reply) => return reply,
            };
            let results = calls.into_iter().map(|Call { database, key, commands }| {
                self.execute(Key::new(database, key), commands)
            });
            let mut results = stream::iter(results).buffered(CONCURRENCY);
            while let Some(result) = results.next().await {
                if let Err(reply) = execution.record(result) {
                    return reply;
                }
            }
        }
    }
}

pub fn name_too_long() -> Reply {
    too_large(format!("The name of a key has at most {MAX_NAME_BYTES} bytes."))
}

fn adds_data(action: &Action) -> bool {
    match action {
        Action::Commands(all) => all.iter().any(|command| grows(command)),
        _ => action.writes(),
    }
}

pub fn no_room(why: NoRoom) -> Reply {
    Reply::Error(format!("OOM Nothing has changed, because {why}."))
}
