//! The rules that every step of a Multi-Paxos node follows.

use model::order::{Indication, Order, Request};
use model::{Choices, Event, NodeSet, Out, Process, Random, Rule, Transition, Value};

use super::{MESSAGE_WEIGHT, Message, MultiPaxos, Record, Role, Timer};

type Step<'a, V> = Transition<'a, MultiPaxos<V>>;

impl<V: Value> MultiPaxos<V> {
    pub(super) const STEP_RULES: &'static [Rule<Self>] = &[
        Rule { name: "a scout adopts the command of the highest ballot", holds: adopts_highest },
        Rule { name: "an acceptor answers a scout that it can inform", holds: answers_scouts },
        Rule {
            name: "a node learns only commands of the leader's ballot",
            holds: learns_own_ballot,
        },
        Rule { name: "a read waits for a quorum of later replies", holds: reads_await_quorum },
        Rule { name: "commands leave in order and within the limits", holds: commands_are_limited },
        Rule { name: "a new ballot becomes known", holds: ballot_becomes_known },
        Rule { name: "only a leader hands over, and its successor acts", holds: hands_over },
        Rule { name: "a snapshot replaces exactly the slots up to it", holds: survives_snapshots },
        Rule {
            name: "promises wait for the disk",
            holds: |step| {
                step.waits_for_disk(|sent| {
                    matches!(sent, Message::P1b { .. } | Message::P2b { .. })
                })
            },
        },
    ];
}

fn adopts_highest<V: Value>(step: &Step<V>) -> bool {
    let (before, after) = (step.before, &step.after);
    let (Some((_, Message::P1b { ballot, accepted })), Role::Candidate(scout)) =
        (step.received(), &before.role)
    else {
        return true;
    };
    let mut open = accepted.iter().filter(|(slot, _)| *slot > before.decided);
    *ballot != before.ballot
        || open.all(|(slot, reported)| {
            let known = scout.accepted.get(slot).filter(|known| known.ballot >= reported.ballot);
            let adopted = match &after.role {
                Role::Candidate(scout) => scout.accepted.get(slot),
                _ => after.accepted.get(slot),
            };
            adopted.is_some_and(|adopted| adopted.command == known.unwrap_or(reported).command)
        })
}

/// The report must be complete, and fit into a message. The ballot counts even without a report.
fn answers_scouts<V: Value>(step: &Step<V>) -> bool {
    let node = step.before;
    let Some((_, &Message::P1a { ballot, decided })) = step.received() else { return true };
    let report = node.accepted.iter().filter(|(slot, _)| **slot > decided);
    let weight: usize = report.map(|(_, pvalue)| node.setup.weight(&pvalue.command)).sum();
    let can_inform = decided >= node.base && weight <= node.setup.report_weight;
    let reports = step.sends(|sent| matches!(sent, Message::P1b { .. }));
    step.after.ballot >= ballot && reports == (can_inform && ballot >= node.ballot)
}

/// It learns all of those that the leader has decided, up to the first gap.
fn learns_own_ballot<V: Value>(step: &Step<V>) -> bool {
    use Message::{Decision, Heartbeat, P2a};
    let (before, after) = (step.before, &step.after);
    let Some((_, message)) = step.received() else { return true };
    let (Decision { ballot, decided }
    | Heartbeat { ballot, decided, .. }
    | P2a { ballot, decided, .. }) = *message
    else {
        return true;
    };
    let is_known =
        |slot| slot <= decided && after.accepted.get(&slot).is_some_and(|it| it.ballot == ballot);
    ballot != after.ballot
        || ((before.decided + 1..=after.decided).all(is_known) && !is_known(after.decided + 1))
}

/// The read also covers all commands that the leader has adopted.
fn reads_await_quorum<V: Value>(step: &Step<V>) -> bool {
    let (Role::Leader(old), Role::Leader(new)) = (&step.before.role, &step.after.role) else {
        return true;
    };
    let is_confirmed = |round| {
        let replied = new.replies.iter().filter(|(_, last)| **last >= round);
        step.after.setup.members.has_majority(replied.map(|(node, _)| *node).collect())
    };
    let is_early = |output: &Indication<V>| match output {
        Indication::Readable { slot, .. } => *slot < new.adopted,
        _ => false,
    };
    new.reads.iter().all(|read| old.reads.contains(read) || read.round > old.round)
        && old.reads.iter().all(|read| new.reads.contains(read) || is_confirmed(read.round))
        && !step.indications().any(is_early)
        && !step
            .sends(|sent| matches!(sent, Message::ReadReply { slot, .. } if *slot < new.adopted))
}

fn commands_are_limited<V: Value>(step: &Step<V>) -> bool {
    let (node, setup) = (&step.after, &step.after.setup);
    let (Role::Leader(old), Role::Leader(new)) = (&step.before.role, &node.role) else {
        return node.accepted.first_key_value().is_none_or(|(slot, _)| *slot > node.base);
    };
    let is_too_heavy = |message: &Message<V>| {
        let Message::P2a { commands, .. } = message else { return false };
        let weights = commands.iter().rev().skip(1).map(|command| setup.weight(command));
        weights.sum::<usize>() >= setup.message_weight
    };
    let is_in_order = match &step.event {
        Event::Request(Request::Propose(command)) => {
            let has_room = old.commanders.len() + old.queue.len() < setup.max_undecided;
            old.queue.iter().chain(has_room.then_some(command)).eq(&new.queue)
        }
        Event::Flush if new.queue.len() < old.queue.len() => {
            let added = node.accepted.range(step.before.last_accepted() + 1..);
            let added = added.filter_map(|(_, pvalue)| pvalue.command.as_ref());
            let last = added.clone().next_back().map_or(0, setup.weight_of);
            let p2as = step.sent().filter(|(_, sent)| matches!(sent, Message::P2a { .. }));
            let receivers: NodeSet = p2as.map(|(to, _)| to).chain([node.me()]).collect();
            added.chain(&new.queue).eq(&old.queue)
                && new.weight - last < setup.window
                && receivers == setup.members
        }
        _ => true,
    };
    is_in_order && !step.sends(is_too_heavy)
}

/// The layer above and a stale leader learn of it, and a deposed leader can become a scout again.
fn ballot_becomes_known<V: Value>(step: &Step<V>) -> bool {
    let (before, ballot) = (step.before, step.after.ballot);
    if let Some((_, old @ Message::Heartbeat { .. })) = step.received()
        && old.ballot() < ballot
    {
        return step.sends(|reply| *reply == Message::Preempted { ballot });
    }
    ballot == before.ballot
        || (step.outputs(&Indication::Leader { term: ballot.0, leader: None })
            && (!matches!(before.role, Role::Leader(_)) || step.sets(&Timer::Scout)))
}

fn hands_over<V: Value>(step: &Step<V>) -> bool {
    let (node, ballot) = (step.before, step.before.ballot);
    match step.event {
        Event::Request(Request::Transfer(to)) => {
            let can_hand_over = matches!(node.role, Role::Leader(_)) && to != node.me();
            step.receivers(&Message::TakeOver { ballot }).contains(to) == can_hand_over
        }
        Event::Message(_, Message::TakeOver { ballot: asked }) => step.after.ballot > asked,
        _ => true,
    }
}

/// The layer above may take or install a snapshot at any time, but rarely does while slots are
/// undecided. So this rule tries both on copies of such a node. A copy must recover from its
/// records, and handle a scout and a duplicate from before the snapshot.
fn survives_snapshots<V: Value>(step: &Step<V>) -> bool {
    let node = &step.after;
    if node.last_accepted() <= node.decided + 1 || step.received().is_none() {
        return true;
    }
    let (mut taken, mut installed) = (node.clone(), node.clone());
    taken.discard_up_to(node.decided);
    installed.restore(node.decided + 1, &mut Out::new(Choices::Seeded(Random::new(0))));
    [(taken, node.decided), (installed, node.decided + 1)].iter().all(|(copy, slot)| {
        let mut recovered = MultiPaxos::new((*node.setup).clone());
        copy.records().into_iter().for_each(|record| recovered.recover(record));
        let has_commanders = match (&node.role, &copy.role) {
            (Role::Leader(old), Role::Leader(new)) => {
                let weight = |slot| node.setup.weight(&node.accepted[slot].command);
                new.weight == new.commanders.keys().map(weight).sum::<usize>()
                    && new.commanders.iter().eq(old.commanders.range(slot + 1..))
            }
            _ => true,
        };
        let scout = Message::P1a { ballot: copy.ballot, decided: node.decided };
        let again = Transition::new(copy, step.event.clone(), step.now).after;
        has_commanders
            && answers_scouts(&Transition::new(copy, Event::Message(node.me(), scout), step.now))
            && again.accepted.keys().all(|kept| kept > slot)
            && copy.records().iter().all(|record| is_small(node, record))
            && copy.accepted.iter().eq(node.accepted.range(slot + 1..))
            && (&recovered.accepted, recovered.decided) == (&copy.accepted, copy.decided)
    })
}

/// Returns whether a record fits into a frame of the log.
fn is_small<V: Value>(node: &MultiPaxos<V>, record: &Record<V>) -> bool {
    let Record::Accepted { commands, .. } = record else { return true };
    commands.iter().skip(1).flatten().map(node.setup.weight_of).sum::<usize>() <= MESSAGE_WEIGHT
}
