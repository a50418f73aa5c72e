//! Spanner's transactions on two ranges, small enough to explore completely (Corbett et al. 2012,
//! sections 4.1 and 4.2).
//!
//! Range A has the key x, and range B the key y. A read-write transaction locks what it reads, and
//! then commits in two phases. Its coordinator chooses a timestamp that is at least `latest`, and
//! shows the commit to nobody until `earliest` has passed it: the *commit wait*. A read-only
//! transaction takes no lock. It reads the versions at its own `latest`.
//!
//! Why it is safe: a timestamp is at least the true time at the start of its transaction, and
//! before the true time at the end. So a transaction that begins after another has ended gets a
//! later timestamp. Locks order conflicting transactions by their timestamps too, and a range
//! answers a read only when no commit can still get an earlier timestamp. An older transaction
//! wounds a younger one that has its lock, and a younger one waits, so there is no deadlock.
//!
//! With `one_round`, a transaction in both ranges commits as the served Spanner does, like
//! CockroachDB's parallel commits (Taft et al. 2020). Each range sends its vote to the client. The
//! transaction has committed once both have voted, at the greater timestamp, and the client does
//! the commit wait. So a coordinator that has voted cannot abort a wounded transaction. It *polls*
//! the participant, which repeats its vote, or else promises never to vote. The served Spanner
//! recovers from a lost gateway in that way.
//!
//! Cost: two messages for each read. A commit takes two messages for one range and five for two,
//! or six in one round, and waits for 2ε.
//!
//! Model: perfect links, and no crashes, because a node stands for a replicated group. Each reading
//! of a clock is too early or too late by a given error, as a choice decides.
//!
//! Left out: replication, leases, splits, and the repetition of an aborted transaction.

mod client;
mod costs;
mod exhibit;
mod interface;
mod monitor;
mod range;

use model::{Event, Invariant, Mark, Never, NodeId, Out, Process, Protocol};

use client::Client;
use interface::{Message, Mutant, Response, Timer, Transaction};
use range::Range;

/// A range or a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct CommitNode {
    role: Role,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Role {
    Range(Range),
    Client(Client),
}

/// TrueTime in milliseconds. The lab's time of day is the true time.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Clock {
    /// The bound on the error that the clock claims.
    epsilon: u64,
    /// Its real error.
    error: u64,
}

impl Clock {
    /// Returns `earliest` and `latest`. The choice 0 makes the clock slow, and 1 fast.
    fn read(self, out: &mut Out<CommitNode>) -> (u64, u64) {
        let time = out.time_of_day().0 / 1_000_000;
        let shown = (time + 2 * self.error * u64::from(out.choose(2))).saturating_sub(self.error);
        (shown.saturating_sub(self.epsilon), shown + self.epsilon)
    }
}

impl Process for CommitNode {
    type Request = Transaction;
    type Indication = Response;
    type Message = Message;
    type Timer = Timer;
    type Record = Never;

    fn request(&mut self, transaction: Transaction, out: &mut Out<Self>) {
        if let Role::Client(client) = &mut self.role {
            client.begin(transaction, out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match &mut self.role {
            Role::Range(range) => range.message(message, out),
            Role::Client(client) => client.message(from, message, out),
        }
    }

    fn timer(&mut self, Timer::CommitWait(id): Timer, out: &mut Out<Self>) {
        match &mut self.role {
            Role::Range(range) => range.end_commit_wait(id, out),
            Role::Client(client) => client.end_commit_wait(id, out),
        }
    }
}

impl Protocol for CommitNode {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[Invariant {
        name: "no transaction waits for a younger one",
        holds: nobody_waits_in_vain,
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a transaction commits in two ranges",
            seen: |event, it| {
                let is_commit = matches!(event, Event::Message(_, Message::Outcome(_, Some(_))));
                is_commit && matches!(it.role, Role::Range(_))
            },
        },
        Mark {
            name: "a transaction is wounded",
            seen: |event, _| matches!(event, Event::Message(_, Message::Outcome(_, None))),
        },
        Mark {
            name: "a read waits for a commit",
            seen: |_, it| matches!(&it.role, Role::Range(range) if range.has_waiting_reads()),
        },
    ];
}

/// A transaction waits for a younger one only after it has wounded it. So no cycle of waits lasts.
fn nobody_waits_in_vain(nodes: &[&CommitNode]) -> Result<(), String> {
    nodes.iter().try_for_each(|node| match &node.role {
        Role::Range(range) => range.check_waits(),
        Role::Client(_) => Ok(()),
    })
}
