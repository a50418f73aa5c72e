//! Biases of a plan: they make meetings common that are rare if all faults occur at random times
//! and nodes. Each run has only some of them, and each draws from a random stream of its own.

use model::{NodeId, NodeSet, Random};

use crate::Failures;
use crate::timed::{Conditions, CrashPoint, Fault, MILLIS, SECONDS};

use crate::schedule::{Operation, Scale, ScheduledFault, log_uniform};

/// One run in this many has a given bias.
const RARITY: u64 = 4;

/// The maximum number of times that all nodes crash at the beginning of a run.
const MAX_POWER_FAILURES: u64 = 4;

/// The maximum number of periods in which messages are held back.
const MAX_HOLDS: u64 = 16;

/// The maximum number of failed syncs that a power cut follows.
const MAX_FAILED_SYNCS: u64 = 8;

/// Adds the biases of a seed to the faults of a plan.
pub(crate) fn add(
    seed: u64,
    nodes: usize,
    failures: &Failures,
    conditions: &Conditions,
    scale: &Scale,
    faults: &mut Vec<ScheduledFault>,
) {
    let draw = |name| {
        let mut random = Random::child(seed, name);
        random.chance(1, RARITY).then_some(random)
    };
    if let Some(random) = draw("crashes after outputs") {
        crash_after_outputs(random, faults);
    }
    if let Some(random) = draw("faults of leaders") {
        aim_at_leaders(random, nodes, failures, faults);
    }
    if let Some(random) = draw("held messages").filter(|_| nodes > 1) {
        hold_messages(random, nodes, failures, conditions, scale, faults);
    }
    let may_all_crash = failures.recovery && failures.crashes >= nodes;
    if let Some(random) = draw("power failures").filter(|_| may_all_crash) {
        fail_power(random, nodes, scale, faults);
    }
    faults.sort_by_key(|scheduled| scheduled.at);
}

/// Moves some crashes to the moment right after a node has sent a message or output an indication:
/// others then know what the node may have forgotten.
fn crash_after_outputs(mut random: Random, faults: &mut [ScheduledFault]) {
    for scheduled in faults {
        let dice = random.bits();
        if let Fault::Crash { point: point @ CrashPoint::Events(_), .. } = &mut scheduled.fault {
            let count = 1 + (dice >> 8 & 3) as u32;
            match dice & 3 {
                0 | 1 => *point = CrashPoint::Sends(count),
                2 => *point = CrashPoint::Indications(count),
                _ => {}
            }
        }
    }
}

/// Aims some faults at the node that leads when they occur. Where only some nodes may crash,
/// crashes stay as they are.
fn aim_at_leaders(
    mut random: Random,
    nodes: usize,
    failures: &Failures,
    faults: &mut [ScheduledFault],
) {
    for scheduled in faults {
        let is_chosen = random.chance(2, 3);
        let may_aim = match scheduled.fault {
            Fault::Crash { .. } => failures.recovery && failures.crashes >= nodes,
            Fault::Pause { .. }
            | Fault::Partition { .. }
            | Fault::Block { .. }
            | Fault::StallDisk { .. }
            | Fault::ClockRate { .. } => true,
            _ => false,
        };
        scheduled.at_leader = is_chosen && may_aim;
    }
}

/// Adds periods in which messages are held back until nodes have restarted or leaders were elected.
fn hold_messages(
    mut random: Random,
    nodes: usize,
    failures: &Failures,
    conditions: &Conditions,
    scale: &Scale,
    faults: &mut Vec<ScheduledFault>,
) {
    // On an ordered link, only the second copy of a message may overtake others.
    let may_delay = failures.asynchrony && !conditions.ordered;
    let may_copy = failures.asynchrony && failures.duplication;
    if !may_delay && !may_copy {
        return;
    }
    for _ in 0..log_uniform(&mut random, 1, MAX_HOLDS) {
        let at = random.below(scale.faults);
        let all = NodeSet::first(nodes);
        let node = NodeId(random.below(nodes as u64) as u16);
        let one = NodeSet::from_iter([node]);
        let others = all.iter().filter(|&other| other != node).collect();
        let (from, to) = if random.chance(1, 2) { (one, others) } else { (others, one) };
        let span = log_uniform(&mut random, MILLIS, SECONDS);
        let changes = 1 + random.below(3) as u32;
        let copies = may_copy && (!may_delay || random.chance(1, 2));
        faults.push(ScheduledFault {
            at,
            fault: Fault::Hold { from, to, span, changes, copies },
            at_leader: random.chance(1, 2),
        });
    }
}

/// Crashes all nodes together several times in the first half of the run, so that the other half
/// meets old nodes: they have had several lives, and a log from each.
fn fail_power(mut random: Random, nodes: usize, scale: &Scale, faults: &mut Vec<ScheduledFault>) {
    for _ in 0..1 + random.below(MAX_POWER_FAILURES) {
        let at = random.below(scale.faults / 2);
        for node in NodeId::first(nodes) {
            let dice = random.bits();
            faults.push(ScheduledFault {
                at,
                fault: Fault::Crash {
                    node,
                    down: log_uniform(&mut random, MILLIS, 100 * MILLIS),
                    point: CrashPoint::Now,
                    keep: dice as u8,
                    compacted: dice >> 8 & 3 == 0,
                },
                at_leader: false,
            });
        }
    }
}

/// Lets syncs fail when clients make requests, and cuts the power of the same node soon after its
/// restart. Only a recovery that trusts the page cache needs this sequence to do harm.
pub(crate) fn fail_syncs(
    seed: u64,
    failures: &Failures,
    operations: &[Operation],
    faults: &mut Vec<ScheduledFault>,
) {
    let mut random = Random::child(seed, "failed syncs");
    for _ in 0..log_uniform(&mut random, 1, MAX_FAILED_SYNCS) {
        let node = NodeId(random.below(failures.crashes as u64) as u16);
        let at = operations[random.below(operations.len() as u64) as usize].at;
        let down = log_uniform(&mut random, MILLIS, 100 * MILLIS);
        let cut = at + down + log_uniform(&mut random, 10 * MILLIS, 2 * SECONDS);
        for (at, point) in [(at, CrashPoint::Sync), (cut, CrashPoint::Now)] {
            let fault = Fault::Crash { node, down, point, keep: u8::MAX, compacted: false };
            faults.push(ScheduledFault { at, fault, at_leader: false });
        }
    }
}
