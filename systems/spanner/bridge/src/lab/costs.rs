//! The reads and commits that a statement asks of its node. Each is a round trip to a leader.
//!
//! A session keeps the schema in a cache, and its writes until the commit. So a query reads once,
//! and an `INSERT` only commits: the range checks that the key is free. An `UPDATE` does both.

use std::collections::BTreeMap;
use std::future::{poll_fn, ready};
use std::mem;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use exhibit::Lab;
use exhibit::theory::Measure;
use model::NodeId;
use served::Output;
use simulator::timed::{Conditions, MICROS, MILLIS, SECONDS, Simulation};
use simulator::{AnySubject, AnyValue, InterfaceEvent};
use spanner::{Call, Reply};
use spanner_keys::{Refusal, Request, Response, Timestamp, TransactionNumber};
use spanner_sql::{Client, Database, Limits, Map, Message, Session, Task};

use super::host::{self, Host};
use super::link::BEGINNING;
use crate::calls::call_node;

/// The time within which a new cluster serves.
const FOUNDING: u64 = 3 * SECONDS;

/// The time by which all statements have ended.
const DEADLINE: u64 = 60 * SECONDS;

/// The measured quantity, its statement with `#` for a key, and its formula.
const CASES: [(&str, &str, (&str, f64)); 3] = [
    ("calls of INSERT", "insert into t values (#, 0)", ("1 commit", 1.0)),
    ("calls of SELECT", "select v from t where k = #", ("1 read", 1.0)),
    ("calls of UPDATE", "update t set v = v + 1 where k = #", ("1 read + 1 commit", 2.0)),
];

/// The map of a session at n0, whose calls wait in a mailbox.
#[derive(Default)]
struct Relay(Mutex<Mailbox>);

#[derive(Default)]
struct Mailbox {
    /// The simulated time, in nanoseconds.
    now: u64,
    last_id: u64,
    calls: Vec<host::Request>,
    replies: BTreeMap<u64, Reply>,
    /// The futures that wait for a reply or a time.
    wakers: Vec<Waker>,
    reads_and_commits: u32,
}

/// A client that ignores its answers.
struct SilentClient;

/// Returns the calls of each statement in a cluster of this size.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    let convention = "reads and commits of a statement on one row by its primary key, outside of \
                      a block; the fewest of three, which leaves out a reload of the schema";
    let subject: AnySubject = Lab::<Host>::new(nodes).into();
    let mut simulation = Simulation::new(&subject, 1, Conditions::calm(), u32::MAX, 0);
    simulation.run(FOUNDING);
    simulation.listen();
    let relay = Arc::new(Relay::default());
    relay.lock().now = FOUNDING;
    let database = Database::new(relay.clone(), Limits::default());
    let parameters = ["user", "database"].map(|name| (name.into(), "postgres".into()));
    let mut session = database.connect(&parameters).expect("The parameters are valid.");
    let mut run = |text: &str| relay.count_calls(&mut simulation, &mut session, text);
    run("create table t (k bigint primary key, v bigint)");
    let measure = |(what, text, formula): (_, &str, _)| {
        let [first, second, third] = ["1", "2", "3"].map(|key| run(&text.replace('#', key)));
        Measure::exact(nodes, what, convention, first.min(second).min(third).into(), formula)
    };
    CASES.map(measure).into()
}

impl Relay {
    /// Runs a statement to its end, and returns the number of its reads and commits.
    fn count_calls(
        &self,
        simulation: &mut Simulation<'_>,
        session: &mut Session,
        text: &str,
    ) -> u32 {
        let mut client = SilentClient;
        let mut statement = pin!(session.query(text, &mut client));
        loop {
            match statement.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(Ok(())) => return mem::take(&mut self.lock().reads_and_commits),
                Poll::Ready(Err(error)) => panic!("`{text}` fails: {}", error.message),
                Poll::Pending => self.advance(simulation),
            }
            assert!(simulation.now() < DEADLINE, "`{text}` does not end without faults.");
        }
    }

    /// Passes the calls to the node, and simulates at most a millisecond.
    fn advance(&self, simulation: &mut Simulation<'_>) {
        let mut mailbox = self.lock();
        for call in mailbox.calls.drain(..) {
            simulation.request(NodeId(0), AnyValue::new(call));
        }
        simulation.run(simulation.now() + MILLIS);
        assert_eq!(simulation.violation(), None);
        mailbox.now = simulation.now();
        for event in simulation.client_events() {
            if let InterfaceEvent::Indication(_, output) = event
                && let Output::Reply { id, reply } = output.take::<Output<Reply>>()
            {
                mailbox.replies.insert(id, reply);
            }
        }
        mailbox.wakers.drain(..).for_each(Waker::wake);
    }

    /// Puts a call into the mailbox, and returns its number.
    fn post(&self, call: Call) -> u64 {
        let mailbox = &mut *self.lock();
        mailbox.last_id += 1;
        mailbox.calls.push(host::Request::Call(mailbox.last_id, call.into()));
        mailbox.last_id
    }

    /// Waits until `take` finds something in the mailbox.
    fn wait_for<T>(&self, take: impl Fn(&mut Mailbox) -> Option<T>) -> impl Future<Output = T> {
        poll_fn(move |context| {
            let mailbox = &mut *self.lock();
            mailbox.wakers.push(context.waker().clone());
            take(mailbox).map_or(Poll::Pending, Poll::Ready)
        })
    }

    fn lock(&self) -> MutexGuard<'_, Mailbox> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Map for Relay {
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>> {
        if matches!(request, Request::Read { .. } | Request::Commit { .. }) {
            self.lock().reads_and_commits += 1;
        }
        Box::pin(call_node(self, request, move |call| {
            let id = self.post(call);
            self.wait_for(move |mailbox| mailbox.replies.remove(&id).map(Ok))
        }))
    }

    fn abort(&self, number: TransactionNumber) {
        self.post(Request::Abort(number).into());
    }

    fn now(&self) -> Timestamp {
        Timestamp((BEGINNING + self.lock().now) / MICROS)
    }

    /// Returns a number that no earlier call has returned.
    fn random(&self) -> u64 {
        let mut mailbox = self.lock();
        mailbox.last_id += 1;
        mailbox.last_id
    }

    fn sleep(&self, time: Duration) -> Task<'_, ()> {
        let end = self.lock().now.saturating_add(time.as_nanos() as u64);
        Box::pin(self.wait_for(move |mailbox| (mailbox.now >= end).then_some(())))
    }
}

impl Client for SilentClient {
    fn send(&mut self, _: Message<'_>) {}

    fn flush(&mut self) -> Task<'_, spanner_sql::Result<()>> {
        Box::pin(ready(Ok(())))
    }

    fn receive(&mut self) -> Task<'_, spanner_sql::Result<Option<Bytes>>> {
        Box::pin(ready(Ok(None)))
    }
}
