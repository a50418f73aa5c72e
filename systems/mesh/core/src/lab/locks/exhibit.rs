//! The requests, marks and pinned results of the exhibit, and the state after all faults.

use std::format;
use std::prelude::rust_2024::*;
use std::time::Duration;

use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Lab, Pinned, Standalone, parameters};
use model::{Event, Mark, Moment, NodeId, Protocol, Random};
use simulator::timed::SECONDS;
use simulator::{Scale, SystemModel};

use super::interface::{Action, Isolation, Message, Origin, Request, Verb};
use super::machine::Machine;
use super::monitor::Guarantees;
use super::{CHECK, Node, costs};
use crate::lab::STORE;
use crate::shared::{Answer, Key, LIVENESS, Mutant, Session, Value};

/// The keys. The first is also the prefix of the second.
const KEYS: [&str; 3] = ["a", "a/b", "c"];

/// The lock delays in milliseconds: none, one that a request waits out, and one that it does not.
const DELAYS: [u64; 3] = [0, 30, 200];

const TTL: Duration = Duration::from_millis(100);

impl Protocol for Node {
    type Mutant = Mutant;

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a commit meets a conflict",
            seen: |event, _| {
                matches!(event, Event::Message(_, Message::Answer(_, Answer::Conflict)))
            },
        },
        Mark {
            name: "an agent ends a session of a failed one",
            seen: |event, _| {
                matches!(event, Event::Message(_, Message::Call(_, Origin::Conviction, _)))
            },
        },
        Mark {
            name: "a key has a lock delay",
            seen: |_, node| match node {
                Node::Store(it) => it.rows.values().any(|it| matches!(it.0.value, Value::Delay(_))),
                Node::Agent(_) => false,
            },
        },
    ];

    /// An agent also repeats a chore for as long as the store is down.
    fn is_periodic(_: &Message) -> bool {
        true
    }

    /// Every session that must end has ended, and has left nothing behind.
    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        let [Node::Store(store), others @ ..] = nodes else { return Ok(()) };
        let machines = Vec::from_iter(others.iter().filter_map(|node| match node {
            Node::Agent(machine) => Some(&**machine),
            Node::Store(_) => None,
        }));
        if machines.is_empty() {
            return Ok(());
        }
        let alive = store.state().alive;
        for (row, _) in store.rows.values() {
            let is_left_over = match (Key::parse(&row.key), &row.value) {
                (Some(Key::Session(id)), Value::Session(session)) => {
                    !alive.contains(id) || must_end(id, session, &machines)
                }
                (Some(Key::Held { session, .. }), _) => !alive.contains(session),
                (_, Value::Entry(it)) => it.session.as_ref().is_some_and(|it| !alive.contains(it)),
                (_, value) => matches!(value, Value::Delay(_)),
            };
            if is_left_over {
                return Err(format!("The store keeps {} forever: {:?}.", row.key, row.value));
            }
        }
        Ok(())
    }
}

parameters! {
    /// The limits of the agents.
    pub struct Limits {
        /// A cap on the keys of an ended session that one commit releases.
        max_batch: usize = usize::MAX => [1, 2],
    }
}

impl Exhibit for Node {
    type Family = Standalone<Guarantees>;
    type Parameters = Limits;

    const CARD: Card = Card {
        name: "mesh-locks",
        what: "keys and locks in a store, whose sessions end with their checks, TTL and agents",
        file: "systems/mesh/core/src/shared/operation.rs",
        source: "HashiCorp's Consul; Burrows 2006",
        nodes: 4,
        sizes: (2, 9),
        ..Card::USUAL
    };
    const PINNED: Pinned =
        Pinned { runs: &[("*", 200)], sizes: &[4], sound: 20, marks_from: 4, ..Pinned::USUAL };
    const EXPLORED: bool = false;
    const THEORY_SIZES: &'static [usize] = &[3, 5, 9];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }

    fn process(lab: &Lab<Self>, node: NodeId) -> Node {
        match node {
            STORE => Node::Store(Box::default()),
            _ => {
                Node::Agent(Box::new(Machine::new(node, lab.nodes, lab.own.max_batch, lab.mutant)))
            }
        }
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.max_batch == 0 {
            return Err("max_batch takes a number above 0".into());
        }
        Ok(())
    }

    /// One node may stay down, so that one of the two seeds of each agent is up.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes - 1, ..SystemModel::consensus(lab.nodes) }
    }

    /// Jumps then spare the clock by which the monitor measures a lock delay.
    fn time_of_day(_: &Lab<Self>, _: NodeId) -> Option<Moment> {
        Some(Moment::ZERO)
    }

    fn request(_: &Lab<Self>, node: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        if node == STORE {
            return None;
        }
        if random.chance(1, 40) {
            let is_total = random.chance(2, 3);
            let isolation = if is_total { Isolation::FromAll } else { Isolation::FromAgents };
            return Some(Request::Isolate(isolation));
        }
        let action = match random.below(20) {
            0 => return Some(Request::Report { fails: random.chance(1, 2) }),
            1..4 => Action::Create(draw_session(random)),
            4 => Action::Renew(random.bits() as u8),
            5..7 => Action::Destroy(random.bits() as u8),
            7..17 => Action::Transact([draw_step(random)].into()),
            _ => Action::Transact([(); 3].map(|()| draw_step(random)).into()),
        };
        Some(Request::Call(u16::try_from(count + 1).ok()?, action))
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(if node == STORE { "store" } else { "agent" }.into())
    }

    /// A second has fifty periods.
    fn scale() -> Scale {
        Scale { faults: 2 * SECONDS, settle: 4 * SECONDS, operations: 300, max_faults: 12 }
    }
}

fn must_end(id: &str, session: &Session, machines: &[&Machine]) -> bool {
    match machines.iter().find(|machine| machine.agent.name() == session.node) {
        _ if session.ttl.is_some() => true,
        Some(own) => own.doomed.contains(id) || own.agent.admit(session.clone()).is_err(),
        None => session.checks().any(|check| check == LIVENESS),
    }
}

fn draw_session(random: &mut Random) -> Session {
    let mut node_checks = Vec::new();
    for check in [LIVENESS, CHECK] {
        if random.chance(2, 3) {
            node_checks.push(check.into());
        }
    }
    Session {
        node_checks,
        lock_delay: Duration::from_millis(DELAYS[random.below(DELAYS.len() as u64) as usize]),
        deletes: random.chance(1, 3),
        ttl: random.chance(1, 3).then(|| (TTL, String::new())),
        ..Session::default()
    }
}

fn draw_step(random: &mut Random) -> (Verb, String) {
    let verb = match random.below(14) {
        0 => Verb::Set,
        1..3 => Verb::Cas,
        3..9 => Verb::Lock(random.bits() as u8),
        9 => Verb::Unlock(random.bits() as u8),
        10..12 => Verb::GetTree,
        12 => Verb::Delete,
        _ => Verb::DeleteTree,
    };
    (verb, KEYS[random.below(KEYS.len() as u64) as usize].into())
}
