//! The properties of nodes that the simulator verifies.

use model::{Epoch, Event, Invariant, Mark, Protocol};
use protocols_order::raft::Raft;
use replica::{Machine, Message};

use super::inspection::Core;
use super::node::{Mutant, Node};
use crate::server::time_in;
use crate::{Member, Ordered};

type Replica = Member<Raft<Ordered>>;

/// The milliseconds for which a key may outlast its time at rest: several ticks.
const SWEEP_DELAY: u64 = 1_000;

impl Protocol for Node {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "nodes at one slot have the same store", holds: stores_agree },
        Invariant { name: "an expired key never returns", holds: none_is_revived },
        Invariant { name: "each step is as specified", holds: steps_are_as_specified },
        Invariant { name: "the invariants of every replica hold", holds: replicas_are_sound },
        Invariant { name: "a checkpoint loses nothing", holds: checkpoints_lose_nothing },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node receives a state whose queue has entries",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::State(_)))
                    && node.server.store().needs_rehearsal()
            },
        },
        Mark {
            name: "a node starts with entries in its queue",
            seen: |event, node| *event == Event::Start && node.server.store().needs_rehearsal(),
        },
        Mark {
            name: "a learner has a key",
            seen: |_, node| node.is_learner() && node.server.store().size() > 0,
        },
        Mark {
            name: "a hash has a field that expires",
            seen: |_, node| node.server.store().keyspace().database(0).field_expiries.len() > 0,
        },
        Mark {
            name: "a key is evicted",
            seen: |_, node| node.server.store().keyspace().clock.evicted > 0,
        },
        Mark {
            name: "a leader rehearses its queue",
            seen: |_, node| node.leads() && node.server.store().needs_rehearsal(),
        },
    ];

    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        Replica::check_step(before.server.member(), after.server.member())
    }

    fn is_periodic(message: &Self::Message) -> bool {
        match message {
            Message::Forward(commands) => commands.first().is_none_or(|it| time_in(it).is_some()),
            _ => Replica::is_periodic(message),
        }
    }

    /// Without requests, all scripts run, and the leader deletes what has expired or does not fit.
    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        for node in nodes {
            let id = node.server.member().id();
            let store = node.server.store();
            if store.needs_rehearsal() {
                return Err(format!("{id} still has entries in its queue."));
            }
            if !node.server.is_idle() {
                return Err(format!("{id} still has work for a call."));
            }
            if store.data_bytes() >= node.max_bytes && !node.is_full() {
                return Err(format!("{id} stays above its limit."));
            }
            if node.leads() && store.needs_sweep(node.now.saturating_sub(SWEEP_DELAY)) {
                return Err(format!("{id} leads, and keeps a key or a field that has expired."));
            }
        }
        Replica::check_at_rest(&Vec::from_iter(nodes.iter().map(|node| node.server.member())))
    }

    fn is_joining(&self) -> bool {
        self.server.member().is_joining()
    }

    fn epoch(&self) -> Option<Epoch> {
        self.server.member().epoch()
    }
}

fn stores_agree(nodes: &[&Node]) -> Result<(), String> {
    for pair in nodes.windows(2) {
        let [one, other] = [&pair[0].server, &pair[1].server];
        let slot = one.member().replica().applied();
        if slot == other.member().replica().applied() && one.store() != other.store() {
            let [one, other] = [one.member().id(), other.member().id()];
            return Err(format!("{one} and {other} have different stores at slot {slot}."));
        }
    }
    Ok(())
}

fn checkpoints_lose_nothing(nodes: &[&Node]) -> Result<(), String> {
    for node in nodes {
        if let Some(loss) = &node.log.loss {
            let id = node.server.member().id();
            return Err(format!("After a checkpoint, the log of {id} would recover {loss}."));
        }
    }
    Ok(())
}

fn none_is_revived(nodes: &[&Node]) -> Result<(), String> {
    for node in nodes {
        if let Some(name) = &node.revived {
            let id = node.server.member().id();
            return Err(format!("{} is back at {id}.", name.bytes.escape_ascii()));
        }
    }
    Ok(())
}

fn steps_are_as_specified(nodes: &[&Node]) -> Result<(), String> {
    for node in nodes {
        if let Some(why) = &node.violation {
            return Err(format!("At {}, {why}.", node.server.member().id()));
        }
    }
    Ok(())
}

/// Checks the replica's own invariants. They follow those of Raft, which has its own simulation.
fn replicas_are_sound(nodes: &[&Node]) -> Result<(), String> {
    let replicas = Vec::from_iter(nodes.iter().map(|node| node.server.member().replica()));
    let own = &Core::INVARIANTS[Raft::<Ordered>::INVARIANTS.len()..];
    own.iter().try_for_each(|invariant| (invariant.holds)(&replicas))
}
