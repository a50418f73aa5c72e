//! A client of Percolator. It carries out the calls of sessions and oracles on tablet servers.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use bigtable_rows::{Code, Error};
use model::{NodeId, Out};
use percolator::oracle::{Oracle, Progress};
use percolator::{Answer, Call, Context, Operation, Reply, Step};

use crate::computer::Computer;
use crate::mutant::Mutant;
use crate::session::Session;
use crate::wire::{Indication, Message, Request, Timer};
use crate::{Tuning, layout};

/// The time after which a request goes to the next tablet server.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The number of times that a request is sent.
const ATTEMPTS: u8 = 3;

/// The most sessions at once. Further requests abort, so that an outage leaves no long queue.
const MAX_SESSIONS: usize = 4;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    context: Context,
    servers: Range<u16>,
    /// The server that gets the next request.
    server: NodeId,
    has_table: bool,
    starts: Oracle<Slot>,
    commits: Oracle<Slot>,
    /// Each session, with the replies to the calls of its last step.
    sessions: BTreeMap<u64, (Session, Vec<Option<Reply>>)>,
    flights: BTreeMap<u64, Flight>,
    last_flight: u64,
}

/// A session, and the index of one of its calls.
type Slot = (u64, usize);

/// Who waits for a reply.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Waiter {
    Session(Slot),
    Starts,
    Commits,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
enum Flight {
    Pause(Slot),
    Request { waiter: Waiter, operation: Operation, server: NodeId, attempts: u8 },
}

impl Client {
    pub fn new(nodes: usize, tuning: &Tuning, mutant: Option<Mutant>) -> Client {
        let mutant = if let Some(Mutant::Percolator(it)) = mutant { Some(it) } else { None };
        let servers = layout::tablet_servers(nodes);
        Client {
            context: Context {
                now: 0,
                lock_ttl: tuning.ttl,
                lease: 0,
                max_batch: usize::MAX,
                mutant,
            },
            server: NodeId(servers.start),
            servers,
            has_table: false,
            starts: Oracle::new(mutant),
            commits: Oracle::for_commits(mutant),
            sessions: BTreeMap::new(),
            flights: BTreeMap::new(),
            last_flight: 0,
        }
    }

    pub fn start(&mut self, out: &mut Out<Computer>) {
        // A reply to the client's last life must not match a request of this one.
        self.last_flight = u64::from(out.choose(u32::MAX)) << 24;
        self.server = NodeId(self.servers.start + out.choose(self.servers.len() as u32) as u16);
    }

    pub fn request(&mut self, request: Request, out: &mut Out<Computer>) {
        let number = request.number();
        if self.sessions.contains_key(&number) {
            return;
        }
        if self.sessions.len() >= MAX_SESSIONS {
            return out.indicate(match request {
                Request::Run(..) => Indication::Aborted(number),
                _ => Indication::Collected(number),
            });
        }
        self.sessions.insert(number, (Session::new(request, self.has_table), Vec::new()));
        self.resume(number, out);
    }

    pub fn message(&mut self, message: Message, out: &mut Out<Computer>) {
        let Message::Reply(number, result) = message else {
            unreachable!("A client takes no `{message}`.")
        };
        if matches!(result, Err(Error { code: Code::Unavailable | Code::DeadlineExceeded, .. })) {
            return; // The timer repeats the request.
        }
        if let Some(Flight::Request { waiter, .. }) = self.flights.remove(&number) {
            out.cancel(Timer::Call(number));
            self.deliver(waiter, result.map(Answer::Response).map_err(Into::into), out);
        }
    }

    /// Ends a pause, and repeats or gives up a request.
    pub fn time_out(&mut self, number: u64, out: &mut Out<Computer>) {
        match self.flights.remove(&number) {
            Some(Flight::Pause(slot)) => self.fill(slot, Ok(Answer::Resumed), out),
            Some(Flight::Request { waiter, operation, server, attempts }) => {
                if server == self.server {
                    self.server = layout::next(server, &self.servers);
                }
                if attempts < ATTEMPTS {
                    self.send(number, waiter, operation, attempts + 1, out);
                } else {
                    self.deliver(waiter, Err(Error::unknown_outcome("it is silent").into()), out);
                }
            }
            None => {}
        }
    }

    fn deliver(&mut self, waiter: Waiter, reply: Reply, out: &mut Out<Computer>) {
        match waiter {
            Waiter::Session(slot) => self.fill(slot, reply, out),
            oracle => self.advance_oracle(oracle, Some(reply), out),
        }
    }

    fn fill(&mut self, (number, index): Slot, reply: Reply, out: &mut Out<Computer>) {
        let (_, replies) = self.sessions.get_mut(&number).expect("A session waits for its calls.");
        replies[index] = Some(reply);
        if replies.iter().all(Option::is_some) {
            self.resume(number, out);
        }
    }

    fn resume(&mut self, number: u64, out: &mut Out<Computer>) {
        let context = Context { now: out.now().0 / 1_000_000, ..self.context };
        let (session, replies) = self.sessions.get_mut(&number).expect("The session exists.");
        let step = session.step(replies.drain(..).flatten().collect(), context);
        self.has_table |= session.has_table();
        match step {
            Step::Calls(calls) => {
                replies.resize(calls.len(), None);
                for (index, call) in calls.into_iter().enumerate() {
                    self.begin((number, index), call, out);
                }
            }
            Step::Done(indication) => {
                self.sessions.remove(&number);
                out.indicate(indication);
            }
        }
    }

    fn begin(&mut self, slot: Slot, call: Call, out: &mut Out<Computer>) {
        match call {
            Call::Bigtable(operation) => self.ask(Waiter::Session(slot), operation, out),
            Call::Timestamp => {
                self.starts.push(slot);
                self.advance_oracle(Waiter::Starts, None, out);
            }
            Call::CommitTime => {
                self.commits.push(slot);
                self.advance_oracle(Waiter::Commits, None, out);
            }
            Call::Pause(millis) => {
                let pause = Duration::from_millis(millis);
                self.last_flight += 1;
                self.flights.insert(self.last_flight, Flight::Pause(slot));
                out.set(Timer::Call(self.last_flight), pause..2 * pause);
            }
        }
    }

    fn advance_oracle(&mut self, waiter: Waiter, reply: Option<Reply>, out: &mut Out<Computer>) {
        let oracle = if waiter == Waiter::Starts { &mut self.starts } else { &mut self.commits };
        let Progress { granted, operation } = oracle.advance(reply);
        if let Some(operation) = operation {
            self.ask(waiter, operation, out);
        }
        for (slot, grant) in granted {
            self.fill(slot, grant.map(Answer::Grant), out);
        }
    }

    fn ask(&mut self, waiter: Waiter, operation: Operation, out: &mut Out<Computer>) {
        self.last_flight += 1;
        self.send(self.last_flight, waiter, operation, 1, out);
    }

    fn send(
        &mut self,
        number: u64,
        waiter: Waiter,
        operation: Operation,
        attempts: u8,
        out: &mut Out<Computer>,
    ) {
        let server = self.server;
        // Percolator lets a client die at any step, and any request take effect at any later time.
        out.send(server, Message::Call(number, operation.clone()));
        out.set(Timer::Call(number), TIMEOUT..TIMEOUT);
        self.flights.insert(number, Flight::Request { waiter, operation, server, attempts });
    }
}
