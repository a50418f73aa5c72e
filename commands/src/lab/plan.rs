//! The values of a plan that a run would ignore, or could not obey.

use std::collections::HashSet;

use model::NodeSet;
use simulator::Plan;
use simulator::timed::{Conditions, Fault};

/// The highest rate: always.
const ALWAYS_PPM: u32 = 1_000_000;

/// The longest time in a plan, in nanoseconds: about 36 years. Sums of a few fit in 64 bits.
const MAX_TIME: u64 = 1 << 60;

/// Returns an error if a plan contradicts itself, or has a value that would have no effect.
pub fn check(plan: &Plan) -> Result<(), String> {
    plan.check()?;
    check_conditions(&plan.conditions)?;
    let Plan { nodes, byzantine, heal, settle, .. } = *plan;
    if byzantine.intersection(NodeSet::first(nodes)) != byzantine {
        return Err(format!("byzantine is {byzantine}, but the plan has only {nodes} nodes"));
    }
    if heal.max(settle) > MAX_TIME {
        return Err(format!("heal and settle are at most {MAX_TIME} nanoseconds"));
    }
    let mut names = HashSet::new();
    if let Some((name, _)) = plan.parameters.iter().find(|(name, _)| !names.insert(name)) {
        return Err(format!("parameters has {name:?} twice: remove one"));
    }
    for (index, scheduled) in plan.faults.iter().enumerate() {
        let at = scheduled.at;
        if at > heal {
            return Err(format!(
                "faults[{index}] is at {at}, after all faults heal at {heal}, so it would never \
                 occur: raise heal, or remove the fault"
            ));
        }
        check_fault(&format!("faults[{index}]"), &scheduled.fault)?;
    }
    // Clients continue for one settling span at least, unless the plan is quiet.
    let end = if plan.quiet { heal } else { heal + settle };
    match plan.operations.iter().position(|operation| operation.at > end) {
        Some(index) => Err(format!(
            "operations[{index}] is after {end}, when clients stop, so it would never occur: raise \
             heal, or remove the operation"
        )),
        None => Ok(()),
    }
}

fn check_fault(name: &str, fault: &Fault) -> Result<(), String> {
    let time = match *fault {
        Fault::Crash { down, .. }
        | Fault::DamageLog { down, .. }
        | Fault::RepairableDamage { down, .. }
        | Fault::LoseFrames { down, .. } => down,
        Fault::Pause { span, .. }
        | Fault::Partition { span, .. }
        | Fault::Block { span, .. }
        | Fault::Hold { span, .. }
        | Fault::StallDisk { span, .. }
        | Fault::Omission { span, .. }
        | Fault::PacketFaults { span, .. } => span,
        Fault::ClockForward { by, .. } | Fault::ClockBack { by, .. } => by,
        Fault::ClockRate { .. } => 0,
    };
    if time > MAX_TIME {
        return Err(format!(
            "{name} has a time of {time}, but the longest is {MAX_TIME} nanoseconds"
        ));
    }
    let rates = match *fault {
        Fault::Partition { from, to, .. } if from == to && from.len() == 1 => {
            return Err(format!(
                "{name} has {from} on both sides. The sides are sets of bits: n0 is 1, n1 is 2, n2 \
                 is 4"
            ));
        }
        Fault::ClockRate { ppm, .. } if ppm < 0 => [ppm.unsigned_abs(), 0],
        Fault::Omission { sent_ppm, received_ppm, .. } => [sent_ppm, received_ppm],
        Fault::PacketFaults { loss_ppm, duplicate_ppm, .. } => [loss_ppm, duplicate_ppm],
        _ => return Ok(()),
    };
    rates.into_iter().try_for_each(|ppm| check_rate(&format!("a rate of {name}"), ppm))
}

fn check_conditions(conditions: &Conditions) -> Result<(), String> {
    let Conditions { delay, late, wake, sync, slow_sync, .. } = *conditions;
    let spreads = [
        ("delay", delay),
        ("late", late),
        ("wake", wake),
        ("sync", sync),
        ("slow_sync", slow_sync),
    ];
    if let Some((name, _)) = spreads.iter().find(|(_, spread)| spread.least > spread.most) {
        return Err(format!("in conditions.{name}, least is greater than most: exchange them"));
    }
    [
        ("late_ppm", conditions.late_ppm),
        ("loss_ppm", conditions.loss_ppm),
        ("duplicate_ppm", conditions.duplicate_ppm),
        ("corrupt_ppm", conditions.corrupt_ppm),
        ("slow_sync_ppm", conditions.slow_sync_ppm),
        ("drift_ppm", conditions.drift_ppm),
    ]
    .into_iter()
    .try_for_each(|(name, ppm)| check_rate(&format!("conditions.{name}"), ppm))
}

fn check_rate(name: &str, ppm: u32) -> Result<(), String> {
    match ppm {
        0..=ALWAYS_PPM => Ok(()),
        _ => Err(format!("{name} is {ppm}, but parts per million are at most {ALWAYS_PPM}")),
    }
}

#[cfg(test)]
mod tests {
    use model::{NodeId, NodeSet};
    use simulator::timed::Fault;

    #[test]
    fn a_fault_that_cannot_be_obeyed_is_refused() {
        let (node, one) = (NodeId(0), NodeSet::first(1));
        for (fault, reason) in [
            (Fault::Pause { node, span: u64::MAX }, "the longest is"),
            (Fault::ClockForward { node, by: u64::MAX }, "the longest is"),
            (Fault::ClockRate { node, ppm: -2_000_000 }, "at most 1000000"),
            (Fault::Partition { from: one, to: one, both: true, span: 1 }, "on both sides"),
        ] {
            let error = super::check_fault("faults[0]", &fault).unwrap_err();
            assert!(error.contains(reason), "{error}");
        }
    }
}
