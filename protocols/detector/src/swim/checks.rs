//! The invariants, rules and coverage marks of [`Swim`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, NodeId, Protocol, Rule};

use super::{Kind, Message, Mutant, RUMORS, Rumor, Swim, Timer};
use crate::Status;

impl Protocol for Swim {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[Invariant {
        name: "each node alone increases its incarnation",
        holds: incarnations_are_own,
    }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "helpers relay a probe, and only its own Ack ends it",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let Some((from, Message { kind, probe, .. })) = step.received() else {
                    return !step.sends(|sent| sent.kind == Kind::Ping)
                        || (step.sets(&Timer::Ack) && after.period > before.period);
                };
                let next = match kind {
                    Kind::Ping => from,
                    Kind::PingReq => probe.target,
                    Kind::Ack if probe.origin != before.me => probe.origin,
                    Kind::Ack => {
                        return probe.period == before.period || after.target == before.target;
                    }
                };
                step.sent().map(|(to, _)| to).eq([next])
            },
        },
        Rule {
            name: "a node asks k live members for help",
            holds: |step| {
                let before = step.before;
                if step.event != Event::Timer(Timer::Ack) || before.target.is_none() {
                    return true;
                }
                let can_help = |node: &NodeId| {
                    Some(*node) != before.target && before.members[node].status == Status::Alive
                };
                let possible = before.members.iter().filter(|(node, _)| can_help(node)).count();
                step.sent().all(|(to, _)| can_help(&to))
                    && step.sent().count() == possible.min(before.settings.helpers)
            },
        },
        Rule {
            name: "a round probes every other member once",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let is_next = step.event == Event::Timer(Timer::Period) && !before.round.is_empty();
                after.target != Some(after.me)
                    && (!is_next || after.round.len() + 1 == before.round.len())
            },
        },
        Rule {
            name: "the latest rumor about a node is sent λ log n times",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let limit = after.settings.lambda * (after.members.len() + 1).ilog2().max(1);
                let times = |rumor| step.sent().filter(|(_, it)| it.rumors.contains(rumor)).count();
                let is_current = |rumor: &Rumor| {
                    after.members.get(&rumor.node).is_none_or(|known| *known == rumor.belief)
                };
                let is_counted = before.rumors.iter().all(|(rumor, count)| {
                    let count = count + times(rumor) as u32;
                    let is_done = rumor.node == after.me || !is_current(rumor) || count >= limit;
                    is_done
                        || after.members.len() >= RUMORS
                        || after.rumors.contains(&(*rumor, count))
                });
                is_counted
                    && after.rumors.iter().all(|(it, count)| is_current(it) && *count < limit)
            },
        },
        Rule {
            name: "news is passed on, and a suspect hears what is said about it",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                after.members.iter().all(|(&node, &belief)| {
                    let rumor = Rumor { node, belief };
                    let is_spread = after.rumors.iter().any(|(it, _)| *it == rumor)
                        || step.sends(|sent| sent.rumors.contains(&rumor));
                    let is_told =
                        step.sent().all(|(to, sent)| to != node || sent.rumors.contains(&rumor));
                    (is_spread || before.members[&node] == belief)
                        && (is_told || belief.status == Status::Alive)
                })
            },
        },
        Rule {
            name: "only a suspicion causes a defence, and only a new status is reported",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let Some((_, Message { rumors, .. })) = step.received() else { return true };
                let accuses =
                    |it: &Rumor| it.node == before.me && it.belief.status != Status::Alive;
                (after.incarnation == before.incarnation || rumors.iter().any(accuses))
                    && step.indications().all(|it| before.members[&it.node].status != it.status)
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a helper reaches the target",
            seen: |event, node| {
                let Event::Message(from, Message { kind: Kind::Ack, probe, .. }) = event else {
                    return false;
                };
                probe.origin == node.me && *from != probe.target
            },
        },
        Mark { name: "a node defends itself", seen: |_, node| node.incarnation > 0 },
        Mark {
            name: "a node is declared failed",
            seen: |_, node| node.members.values().any(|belief| belief.status == Status::Failed),
        },
    ];

    fn is_periodic(_: &Message) -> bool {
        true
    }
}

/// No belief about a node has a later incarnation than the node itself.
fn incarnations_are_own(nodes: &[&Swim]) -> Result<(), String> {
    // A node that is down is represented by a new process, which has forgotten its incarnation.
    for member in nodes.iter().filter(|node| node.period > 0) {
        let is_ahead = |node: &&&Swim| {
            let belief = node.members.get(&member.me);
            belief.is_some_and(|belief| belief.incarnation > member.incarnation)
        };
        if let Some(node) = nodes.iter().find(is_ahead) {
            return Err(format!("{} knows a future incarnation of {}.", node.me, member.me));
        }
    }
    Ok(())
}
