//! The parts of a plan that cannot be injected into the real processes of a served system.

use simulator::Plan;
use simulator::timed::{Conditions, CrashPoint, Fault, Spread};

/// Returns a line for each part of the plan that is left out or replaced.
pub(super) fn unsupported(plan: &Plan) -> Vec<String> {
    let count = |is: fn(&Fault) -> bool| {
        plan.faults.iter().filter(|scheduled| is(&scheduled.fault)).count() as u64
    };
    let is_crash = |fault: &Fault| matches!(fault, Fault::Crash { .. });
    let is_timed =
        |fault: &Fault| matches!(fault, Fault::Crash { point, .. } if *point != CrashPoint::Now);
    let is_clock = |fault: &Fault| matches!(fault, Fault::ClockRate { .. });
    let is_hold = |fault: &Fault| matches!(fault, Fault::Hold { .. });
    let at_leaders = plan.faults.iter().filter(|scheduled| scheduled.at_leader).count() as u64;
    let loses = |fault: &Fault| match fault {
        Fault::PacketFaults { loss_ppm, .. } => *loss_ppm > 0,
        _ => matches!(fault, Fault::Omission { .. }),
    };
    let duplicates = |fault: &Fault| match fault {
        Fault::PacketFaults { duplicate_ppm, .. } => *duplicate_ppm > 0,
        _ => false,
    };
    let network = &plan.conditions;
    let lines = [
        ("requests", plan.operations.len() as u64, "clients send their own instead"),
        ("clock rates", count(is_clock), "all clocks run as fast as the machine's"),
        ("limits", plan.parameters.len() as u64, "every node has its usual ones"),
        ("faults of leaders", at_leaders, "they affect the nodes that they name"),
        ("held messages", count(is_hold), "elections cannot be observed from outside"),
        (
            "exact moments of crashes",
            count(is_timed),
            "events, saves and failing syncs cannot be counted from outside",
        ),
        (
            "losses of unsynced writes",
            count(is_crash),
            "after kill -9 the system still writes them to the disk",
        ),
        (
            "losses of single messages",
            count(loses) + u64::from(network.loss_ppm > 0),
            "TCP loses none, so connections break at the same rate instead",
        ),
        (
            "duplicated messages",
            count(duplicates) + u64::from(network.duplicate_ppm > 0),
            "TCP delivers each once",
        ),
        ("corrupted messages", u64::from(network.corrupt_ppm > 0), "frames have checksums"),
        ("Byzantine nodes", plan.byzantine.len() as u64, "every node runs the correct program"),
        (
            "timing of network, disks and clocks",
            u64::from(has_own_timing(network)),
            "it depends on this machine",
        ),
    ];
    let left_out = lines.into_iter().filter(|&(_, count, _)| count > 0);
    left_out.map(|(what, count, why)| format!("{what} ({count}): {why}")).collect()
}

/// Returns whether delays, syncs or clocks differ from those of a quiet data centre.
fn has_own_timing(network: &Conditions) -> bool {
    let times =
        |network: &Conditions| -> [Spread; 3] { [network.delay, network.wake, network.sync] };
    times(network) != times(&Conditions::calm())
        || network.late_ppm + network.slow_sync_ppm + network.drift_ppm > 0
}
