//! The invariant of the exhibit, and what holds once faults have ended.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::{Event, Invariant, Mark, Protocol};

use super::interface::{Message, Topic, instance_of};
use super::jobs::{self, SHORT};
use super::{Behaviour, Node, SERVICE};
use crate::gossip::State;
use crate::store::Answer;
use crate::{Agent, Health, Mutant};

impl Protocol for Node {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "a broken instance is never healthy", holds: none_is_broken }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "an agent reads an instance back",
            seen: |event, _| match event {
                Event::Message(_, Message::Response(_, Topic::Claim, Answer::Committed(_, it))) => {
                    it.len() > 1
                }
                _ => false,
            },
        },
        Mark {
            name: "the store ends a watch",
            seen: |event, _| {
                matches!(event, Event::Message(_, Message::Response(_, _, Answer::Failed(_))))
            },
        },
        Mark {
            name: "an operator removes an agent",
            seen: |event, _| {
                matches!(event, Event::Message(_, Message::Response(_, Topic::Remove, _)))
            },
        },
        Mark {
            name: "an agent declares another one failed",
            seen: |_, node| {
                agents(&[node]).any(|it| it.gossip().members().any(|it| it.1 == State::Failed))
            },
        },
    ];

    /// An agent also repeats its claim for as long as the store is down.
    fn is_periodic(_: &Message) -> bool {
        true
    }

    /// Every agent answers with exactly the working instances of the agents that are up.
    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        let Some(Node::Store(store)) = nodes.first() else { return Ok(()) };
        let mut expected = BTreeSet::new();
        for agent in agents(nodes) {
            let own = Vec::from_iter(agent.catalog().of_agent(agent.name()));
            let stored = store.current().filter(|it| it.agent == agent.name());
            let stored =
                stored.filter_map(|it| Some(instance_of(it)?.clone().settled(it.revision)));
            if !stored.eq(own.iter().copied().cloned()) {
                return Err(format!("The store differs from the instances of {}.", agent.name()));
            }
            check_copies_at_rest(agent, nodes)?;
            check_jobs_at_rest(agent, nodes)?;
            let probed = own.iter().filter(|it| it.service == SERVICE);
            let working = probed.filter(|it| Behaviour::of(it.port) != Behaviour::Broken);
            expected.extend(working.map(|it| format!("{}/{}:{}", agent.name(), it.id, it.port)));
        }
        for agent in agents(nodes) {
            if let Some(obstacle) = agent.obstacle() {
                return Err(format!("{} does not serve: {obstacle}.", agent.name()));
            }
            let found = healthy(agent);
            if found != expected {
                return Err(format!("{} answers {found:?} instead of {expected:?}.", agent.name()));
            }
        }
        Ok(())
    }
}

/// Returns the instances with which an agent answers.
pub(super) fn healthy(agent: &Agent) -> BTreeSet<String> {
    let healthy = agent.locate(SERVICE).filter(|it| it.health != Health::Critical);
    healthy.map(|it| format!("{}/{}:{}", it.agent, it.instance.id, it.instance.port)).collect()
}

/// Checks that all agents have the instances of one as it has them, with the same revisions.
fn check_copies_at_rest(owner: &Agent, nodes: &[&Node]) -> Result<(), String> {
    let name = owner.name();
    let is_equal = |it: &Agent| it.catalog().of_agent(name).eq(owner.catalog().of_agent(name));
    match agents(nodes).find(|other| !is_equal(other)) {
        Some(other) => Err(format!("{} has other instances of {name} than {name}.", other.name())),
        None => Ok(()),
    }
}

/// Checks that the short times to live of an agent's jobs have ended, and that all agents know.
fn check_jobs_at_rest(owner: &Agent, nodes: &[&Node]) -> Result<(), String> {
    let name = owner.name();
    let own = jobs::view(owner, name);
    for (check, status) in own.values().flatten() {
        if status.ttl == Some(SHORT) && status.health != Health::Critical {
            return Err(format!("The check {check} of {name} outlives its time to live."));
        }
    }
    match agents(nodes).find(|other| jobs::view(other, name) != own) {
        Some(other) => Err(format!("{} has other checks of {name} than {name}.", other.name())),
        None => Ok(()),
    }
}

fn agents<'a>(nodes: &[&'a Node]) -> impl Iterator<Item = &'a Agent> {
    nodes.iter().filter_map(|node| match node {
        Node::Agent(computer) => Some(&computer.agent),
        Node::Store(_) => None,
    })
}

fn none_is_broken(nodes: &[&Node]) -> Result<(), String> {
    for agent in agents(nodes) {
        let mut healthy = agent.locate(SERVICE).filter(|it| it.health != Health::Critical);
        if let Some(it) = healthy.find(|it| Behaviour::of(it.instance.port) == Behaviour::Broken) {
            let (name, id, port) = (agent.name(), &it.instance.id, it.instance.port);
            return Err(format!("{name} answers with {id}:{port}, which has never worked."));
        }
    }
    Ok(())
}
