//! The invariants, rules and coverage marks of [`AccrualDetector`].

use alloc::string::String;
use core::time::Duration;

use model::{Effect, Event, Invariant, Mark, NodeId, Protocol, Rule};

use super::{AccrualDetector, Heartbeat, Mutant, PHI, STEP, Settings, Timer, distribution};
use crate::Status;

impl Protocol for AccrualDetector {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "heartbeats were sent", holds: heartbeats_were_sent }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "the window holds the intervals of the latest heartbeats",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let Some((from, &Heartbeat(number))) = step.received() else { return true };
                let (old, new) = (&before.peers[&from], &after.peers[&from]);
                if number <= old.heard {
                    return step.is_ignored();
                }
                let latest = (step.now - old.last).as_nanos() as u64;
                let all = old.intervals.iter().chain([&latest]).rev();
                (new.heard, new.last) == (number, step.now)
                    && all.take(before.settings.window).eq(new.intervals.iter().rev())
            },
        },
        Rule {
            name: "a timer fires when φ reaches its threshold",
            holds: |step| {
                let Settings { suspect, fail, .. } = step.after.settings;
                step.effects.iter().all(|effect| {
                    let Effect::Set(Timer::Threshold(node, status), delay) = effect else {
                        return true;
                    };
                    let threshold = if *status == Status::Failed { fail } else { suspect };
                    let threshold = threshold.clamp(PHI[0], PHI[PHI.len() - 1]);
                    // Rounding changes φ by a few thousandths.
                    phi_after(&step.after, *node, delay.start)
                        .is_none_or(|phi| phi.abs_diff(threshold) <= 10)
                })
            },
        },
        Rule {
            name: "a suspicion is reported once",
            holds: |step| {
                !matches!(step.event, Event::Timer(Timer::Threshold(..))) || step.is_idempotent()
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node is declared failed",
            seen: |_, node| node.peers.values().any(|peer| peer.status == Status::Failed),
        },
        Mark {
            name: "irregular heartbeats raise the thresholds",
            seen: |event, node| {
                let Event::Message(from, _) = event else { return false };
                let deviation =
                    node.peers.get(from).map_or(0, |peer| distribution(&peer.intervals).1);
                deviation > node.settings.least_deviation.as_nanos() as u64
            },
        },
    ];

    fn is_periodic(_: &Heartbeat) -> bool {
        true
    }
}

/// Returns φ after a silence of a peer, in thousandths, as HDYK define it. Returns `None` if the
/// deviation is below 10 µs, where rounding matters.
fn phi_after(node: &AccrualDetector, peer: NodeId, silence: Duration) -> Option<u32> {
    let intervals = node.peers[&peer].intervals.iter().map(|&interval| u128::from(interval));
    let (count, sum) = (intervals.len() as u128, intervals.clone().sum::<u128>());
    let squares: u128 = intervals.map(|interval| interval * interval).sum();
    let deviation = (count * squares - sum * sum).isqrt().checked_div(count)?;
    let deviation = deviation.max(node.settings.least_deviation.as_nanos());
    if deviation < 10_000 {
        return None;
    }
    let beyond = (silence.as_nanos().saturating_sub(sum / count) * 1_000 / deviation) as u32;
    let entry = |index: u32| PHI[(index as usize).min(PHI.len() - 1)];
    let (low, high) = (entry(beyond / STEP), entry(beyond / STEP + 1));
    Some(low + (high - low) * (beyond % STEP) / STEP)
}

fn heartbeats_were_sent(nodes: &[&AccrualDetector]) -> Result<(), String> {
    let heard = |node: &AccrualDetector, other| node.peers.get(&other).map_or(0, |peer| peer.heard);
    crate::heartbeats_were_sent(nodes, |node| (node.me, node.sent), heard)
}
