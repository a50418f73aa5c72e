//! The actions of a plan in the order of time.

use simulator::timed::Fault;
use simulator::{Operation, Plan};

/// Something that happens in a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Action {
    /// A fault begins.
    Begin(Fault),
    /// A fault that lasts for a while ends.
    End(Fault),
    /// A client sends a request.
    Request(Operation),
    /// All faults end.
    Heal,
}

/// Returns the actions of a plan before `heal`, then [`Action::Heal`] at that time. Times are in
/// nanoseconds.
pub(crate) fn schedule(plan: &Plan, heal: u64) -> Vec<(u64, Action)> {
    let mut actions = all_actions(plan);
    actions.retain(|(at, _)| *at < heal);
    actions.push((heal, Action::Heal));
    actions.sort_by_key(|(at, _)| *at);
    actions
}

/// Returns when the last action of a plan is over, or when its faults heal if that is earlier, in
/// nanoseconds.
pub(crate) fn last_action(plan: &Plan) -> u64 {
    let last = all_actions(plan).iter().map(|(at, _)| *at).max().unwrap_or(0);
    plan.heal.min(last + 1)
}

fn all_actions(plan: &Plan) -> Vec<(u64, Action)> {
    let mut actions: Vec<(u64, Action)> = Vec::new();
    for scheduled in &plan.faults {
        actions.push((scheduled.at, Action::Begin(scheduled.fault.clone())));
        if let Some(span) = duration(&scheduled.fault) {
            let end = scheduled.at.saturating_add(span);
            actions.push((end, Action::End(scheduled.fault.clone())));
        }
    }
    let request = |operation: &Operation| (operation.at, Action::Request(*operation));
    actions.extend(plan.operations.iter().map(request));
    actions
}

/// Returns how long a fault lasts, if it ends by itself.
fn duration(fault: &Fault) -> Option<u64> {
    match *fault {
        // A real process is killed at once, whatever the planned point of the crash: its steps
        // cannot be counted from outside.
        Fault::Crash { down, .. } | Fault::RepairableDamage { down, .. } => Some(down),
        Fault::DamageLog { down, .. } | Fault::LoseFrames { down, .. } => Some(down),
        Fault::Pause { span, .. }
        | Fault::Partition { span, .. }
        | Fault::Block { span, .. }
        | Fault::Omission { span, .. }
        | Fault::PacketFaults { span, .. }
        | Fault::StallDisk { span, .. } => Some(span),
        Fault::Hold { .. }
        | Fault::ClockRate { .. }
        | Fault::ClockForward { .. }
        | Fault::ClockBack { .. } => None,
    }
}
