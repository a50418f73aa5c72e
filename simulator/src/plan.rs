//! Plans of simulated runs: drawn from a seed, stored in files, and reduced by shrinking.

use crate::Failures;
use crate::schedule::{Operation, Scale, ScheduledFault, log_uniform};
use crate::timed::{CRASH_TIMEOUT, Conditions, CrashPoint, Fault, MICROS, MILLIS, SECONDS, Spread};
use crate::{biases, omissions};
use model::{NodeId, NodeSet, Random};
use serde::{Deserialize, Serialize};

/// The plan of one run, as data. Together with the subject and the workload it determines
/// everything that happens. Each operation and fault has its own randomness, so removing one leaves
/// the others unchanged.
/// In its JSON, times are nanoseconds up to 2^60, rates are ppm, and sets of nodes are bit masks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// Seeds all choices that the plan leaves open: delays, losses, random choices of the
    /// processes.
    pub seed: u64,
    /// The number of nodes.
    pub nodes: usize,
    /// The limits and timeouts of the protocol that differ from their usual values in this run.
    #[serde(default)]
    pub parameters: Vec<(String, String)>,
    /// The conditions of the network, disks and clocks until faults heal.
    pub conditions: Conditions,
    /// The nodes that are Byzantine from the start.
    #[serde(default)]
    pub byzantine: NodeSet,
    /// The operations of the clients, by time.
    pub operations: Vec<Operation>,
    /// The faults, by time.
    pub faults: Vec<ScheduledFault>,
    /// The time at which all faults heal, in nanoseconds.
    pub heal: u64,
    /// The nodes that are up after healing; all others stay down for good.
    pub core: NodeSet,
    /// How long the core then has to make progress, in nanoseconds. Liveness counts as violated
    /// only after five times this span. With 0, the run ends instead of healing.
    pub settle: u64,
    /// Whether clients make no new requests after faults have healed. Otherwise they continue, and
    /// a later request can hide the loss of an earlier message.
    #[serde(default)]
    pub quiet: bool,
}

impl Plan {
    /// Draws a plan: first the swarm configuration (which kinds of faults occur at all, and how
    /// often), then everything else. A run with few kinds of faults explores each of them more
    /// deeply than a run in which all kinds interfere with each other (Groce and others, Swarm
    /// Testing, 2012).
    pub fn draw(seed: u64, nodes: usize, failures: &Failures, scale: &Scale) -> Plan {
        let mut swarm = Random::child(seed, "swarm");
        let conditions = Conditions {
            crash_loses_in_flight: draw_crash_losses(seed, failures),
            trusts_page_cache: failures.trusts_page_cache,
            ..draw_conditions(&mut swarm, failures)
        };
        let faults = FaultMix::draw(&mut swarm, nodes, failures, scale);
        let quiet = Random::child(seed, "quiet").chance(1, 2);
        let operations = draw_operations(seed, scale, quiet);
        let mut faults = faults.schedule(seed, scale, &operations);
        let mut core = draw_core(&mut swarm, nodes, failures, &faults);
        draw_disks(seed, failures, scale, &mut faults, &mut core);
        draw_clocks(seed, failures, &mut faults);
        if failures.trusts_page_cache {
            biases::fail_syncs(seed, failures, &operations, &mut faults);
        }
        biases::add(seed, nodes, failures, &conditions, scale, &mut faults);
        if failures.omission {
            core = omissions::add(seed, nodes, failures, scale, &mut faults);
        }
        let can_recover = draw_repairs(seed, failures, core, &mut faults);
        faults.retain(|scheduled| scheduled.at < scale.faults);
        let byzantine = draw_byzantine(seed, nodes, failures);
        for node in byzantine.iter() {
            core.remove(node);
        }
        Plan {
            seed,
            nodes,
            parameters: Vec::new(),
            conditions,
            byzantine,
            operations,
            faults,
            heal: scale.faults,
            core,
            settle: if can_recover { scale.settle } else { 0 },
            quiet,
        }
    }
}

/// Draws the Byzantine nodes: usually as many as the model allows, sometimes fewer. They stay up
/// and stay Byzantine after faults heal, but no guarantee covers them.
fn draw_byzantine(seed: u64, nodes: usize, failures: &Failures) -> NodeSet {
    let mut random = Random::child(seed, "byzantine nodes");
    let most = failures.byzantine as u64;
    let count = if random.chance(3, 4) { most } else { random.below(most + 1) };
    let mut byzantine = NodeSet::EMPTY;
    while byzantine.len() < (count as usize).min(nodes) {
        byzantine.insert(NodeId(random.below(nodes as u64) as u16));
    }
    byzantine
}

/// Draws whether a crash may lose the messages that the node has in flight. A network that may lose
/// any message already covers this case.
fn draw_crash_losses(seed: u64, failures: &Failures) -> bool {
    let is_possible = failures.crashes > 0 && !failures.loss;
    is_possible && Random::child(seed, "crash losses").chance(1, 2)
}

/// One run in this many has disks that fail, because most runs should make progress without disk
/// faults.
const BAD_DISKS: u64 = 8;

/// Draws disk faults: failed syncs, damaged frames, and disks that lose durable frames. They use a
/// random stream of their own, so that the other faults of a seed do not depend on them.
fn draw_disks(
    seed: u64,
    failures: &Failures,
    scale: &Scale,
    faults: &mut Vec<ScheduledFault>,
    core: &mut NodeSet,
) {
    let mut random = Random::child(seed, "disks");
    if failures.amnesia {
        for _ in 0..log_uniform(&mut random, 1, MAX_DISK_LOSSES) {
            let node = NodeId(random.below(failures.crashes as u64) as u16);
            let at = random.below(scale.faults);
            let down = log_uniform(&mut random, MILLIS, SECONDS);
            // Half of these faults lose all frames.
            let last_frames = log_uniform(&mut random, 1, 64);
            let frames = if random.chance(1, 2) { u64::MAX } else { last_frames };
            faults.push(ScheduledFault {
                at,
                fault: Fault::LoseFrames { node, down, frames },
                at_leader: false,
            });
        }
    }
    if failures.recovery && random.chance(1, BAD_DISKS) {
        for scheduled in &mut *faults {
            if let Fault::Crash { point: point @ CrashPoint::Saves(_), .. } = &mut scheduled.fault
                && random.chance(1, 2)
            {
                *point = CrashPoint::Sync;
            }
        }
        // A node with a damaged or lost log stays out for good, so the core must be able to spare
        // it.
        let node = NodeId(random.below(failures.crashes.max(1) as u64) as u16);
        let is_spare = !core.contains(node) || core.len() > failures.core;
        if failures.may_damage_log() && is_spare {
            core.remove(node);
            let (at, down) =
                (random.below(scale.faults), log_uniform(&mut random, MILLIS, SECONDS));
            let frame = random.below(1 << 16);
            let fault = match failures.wipes && random.chance(1, 2) {
                true => Fault::LoseFrames { node, down, frames: u64::MAX },
                false => Fault::DamageLog { node, down, frame },
            };
            faults.push(ScheduledFault { at, fault, at_leader: false });
        }
    }
    faults.sort_by_key(|scheduled| scheduled.at);
}

/// Turns some crashes into damage that nodes can repair, in a third of the runs with disks that can
/// be lost. Enough nodes of the core keep their logs, because the others need a leader.
///
/// A cluster whose members change can spare no node, so some of its runs damage any logs, and check
/// only safety. Returns whether the nodes must still make progress in the end.
fn draw_repairs(
    seed: u64,
    failures: &Failures,
    core: NodeSet,
    faults: &mut [ScheduledFault],
) -> bool {
    let mut random = Random::child(seed, "repairs");
    if !failures.wipes || !random.chance(1, 3) {
        return true;
    }
    let needs_all = failures.core > 2 && failures.core >= failures.crashes;
    let (mut intact, damages_any) = (core, needs_all && random.chance(1, 2));
    for scheduled in faults.iter_mut().filter(|scheduled| !scheduled.at_leader) {
        if let Fault::Crash { node, down, .. } = scheduled.fault
            && (damages_any || !intact.contains(node) || intact.len() > failures.core)
            && random.chance(1, 2)
        {
            intact.remove(node);
            scheduled.fault = Fault::RepairableDamage { node, down, frame: random.below(1 << 16) };
        }
    }
    !damages_any || intact == core
}

/// The maximum number of times that disks lose durable frames in one run.
const MAX_DISK_LOSSES: u64 = 32;

/// Turns some forward clock jumps into backward jumps or into strobes, which jump forward and back
/// repeatedly. If clocks may not jump, removes all jumps.
fn draw_clocks(seed: u64, failures: &Failures, faults: &mut Vec<ScheduledFault>) {
    if !failures.jumps {
        let is_jump = |fault: &Fault| matches!(fault, Fault::ClockForward { .. });
        return faults.retain(|scheduled| !is_jump(&scheduled.fault));
    }
    let mut random = Random::child(seed, "clocks");
    let mut strobes = Vec::new();
    for scheduled in &mut *faults {
        let Fault::ClockForward { node, by } = scheduled.fault else { continue };
        match random.below(3) {
            0 => scheduled.fault = Fault::ClockBack { node, by },
            1 => {
                for turn in 1..=2 * random.below(8) {
                    let at = scheduled.at + turn * log_uniform(&mut random, MILLIS, 100 * MILLIS);
                    let is_forward = turn.is_multiple_of(2);
                    let fault = if is_forward {
                        Fault::ClockForward { node, by }
                    } else {
                        Fault::ClockBack { node, by }
                    };
                    strobes.push(ScheduledFault { at, fault, at_leader: false });
                }
            }
            _ => {}
        }
    }
    faults.extend(strobes);
    faults.sort_by_key(|scheduled| scheduled.at);
}

fn draw_core(
    swarm: &mut Random,
    nodes: usize,
    failures: &Failures,
    faults: &[ScheduledFault],
) -> NodeSet {
    let mut core = NodeSet::first(nodes);
    if !failures.recovery {
        for scheduled in faults {
            if let Fault::Crash { node, .. } = scheduled.fault {
                core.remove(node);
            }
        }
    }
    // A node may stay down for good only if the model allows crashes.
    if failures.crashes == 0 || swarm.chance(1, 2) {
        return core;
    }
    let least = failures.core.max(nodes.saturating_sub(failures.crashes)).max(1);
    while core.len() > least {
        core.remove(NodeId(swarm.below(nodes as u64) as u16));
    }
    core
}

fn draw_operations(seed: u64, scale: &Scale, quiet: bool) -> Vec<Operation> {
    let mut random = Random::child(seed, "operations");
    let mut total = log_uniform(&mut random, 1, scale.operations.max(1));
    if quiet {
        // There are no further operations after the faults, so there are more during them.
        let mut more = Random::child(seed, "operations of a quiet run");
        for _ in 0..2 {
            total = total.max(log_uniform(&mut more, 1, scale.operations.max(1)));
        }
    }
    let clients = 1 + random.below(8);
    let in_bursts = random.chance(1, 2);
    let mut at = 0;
    let mut operations: Vec<Operation> = (0..total)
        .map(|count| {
            // In a burst, operations share one time, so that the protocol batches them.
            if !in_bursts || random.chance(1, 8) {
                at = random.below(scale.faults);
            }
            Operation { at, client: random.below(clients) as u16, count }
        })
        .collect();
    operations.sort_by_key(|operation| operation.at);
    operations
}

fn draw_conditions(swarm: &mut Random, failures: &Failures) -> Conditions {
    let mut conditions = Conditions::calm();
    let slowest = if failures.asynchrony { 100 * MILLIS } else { MILLIS };
    conditions.delay.most = conditions.delay.least + log_uniform(swarm, 10 * MICROS, slowest);
    conditions.ordered = !failures.reordering || swarm.chance(1, 2);
    conditions.blocking = swarm.chance(1, 2);
    conditions.sync.most = log_uniform(swarm, 300 * MICROS, 30 * MILLIS);
    let longest = if failures.asynchrony { MILLIS } else { 10 * MICROS };
    conditions.wake.most = log_uniform(swarm, 10 * MICROS, longest);
    if failures.asynchrony && swarm.chance(1, 2) {
        conditions.late_ppm = log_uniform(swarm, 100, 100_000) as u32;
        conditions.late = Spread { least: 0, most: log_uniform(swarm, MILLIS, 2 * SECONDS) };
    }
    if failures.asynchrony && swarm.chance(1, 3) {
        conditions.slow_sync_ppm = log_uniform(swarm, 1_000, 200_000) as u32;
        conditions.slow_sync = Spread { least: MILLIS, most: log_uniform(swarm, MILLIS, SECONDS) };
    }
    if failures.loss && swarm.chance(1, 2) {
        conditions.loss_ppm = log_uniform(swarm, 100, 300_000) as u32;
    }
    if failures.duplication && swarm.chance(1, 2) {
        conditions.duplicate_ppm = log_uniform(swarm, 100, 300_000) as u32;
    }
    if failures.corruption {
        conditions.corrupt_ppm = log_uniform(swarm, 1_000, 100_000) as u32;
    }
    if failures.drift && swarm.chance(1, 2) {
        conditions.drift_ppm = log_uniform(swarm, 10, 50_000) as u32;
    }
    conditions
}

/// The kinds of faults that a run can draw.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Crash,
    CrashDuringWake,
    CrashAtSave,
    Pause,
    Partition,
    Isolation,
    Block,
    StallDisk,
    Clock,
    PacketFaults,
}

/// The swarm configuration of the faults: their kinds, their number and their limits.
struct FaultMix {
    kinds: Vec<Kind>,
    nodes: usize,
    /// The maximum number of nodes that are down at the same time.
    crashes: usize,
    /// The number of faults.
    total: u64,
    /// The maximum duration of a fault, in nanoseconds.
    longest: u64,
    duplication: bool,
    loss: bool,
    recovery: bool,
}

impl FaultMix {
    fn draw(swarm: &mut Random, nodes: usize, failures: &Failures, scale: &Scale) -> FaultMix {
        let crash = failures.crashes > 0;
        let several = nodes > 1;
        let kinds = [
            (Kind::Crash, crash),
            (Kind::CrashDuringWake, crash),
            (Kind::CrashAtSave, crash),
            (Kind::Pause, failures.asynchrony),
            (Kind::Partition, failures.loss && several),
            (Kind::Isolation, failures.loss && several),
            (Kind::Block, failures.asynchrony && several),
            (Kind::StallDisk, failures.asynchrony),
            (Kind::Clock, failures.drift),
            (Kind::PacketFaults, failures.loss || failures.duplication),
        ];
        let drawn = kinds.into_iter().filter(|&(_, allowed)| swarm.chance(1, 2) && allowed);
        let kinds: Vec<Kind> = drawn.map(|(kind, _)| kind).collect();
        let minority = (nodes - 1) / 2;
        let few = if swarm.chance(1, 2) { minority.max(1) } else { nodes };
        FaultMix {
            kinds,
            nodes,
            crashes: few.min(failures.crashes),
            total: log_uniform(swarm, 1, scale.max_faults.max(1)),
            longest: log_uniform(swarm, 10 * MILLIS, 4 * SECONDS),
            duplication: failures.duplication,
            loss: failures.loss,
            recovery: failures.recovery,
        }
    }

    fn schedule(&self, seed: u64, scale: &Scale, operations: &[Operation]) -> Vec<ScheduledFault> {
        let mut random = Random::child(seed, "faults");
        if self.kinds.is_empty() {
            return Vec::new();
        }
        let mut times: Vec<u64> = Vec::new();
        for _ in 0..self.total {
            // A third of the faults come soon after an operation, and a third soon after another
            // fault: a fault is most likely to reveal a bug while the protocol is busy or
            // recovering.
            let pick = random.bits() as usize;
            let at = match random.below(3) {
                0 if !operations.is_empty() => operations[pick % operations.len()].at,
                1 if !times.is_empty() => times[pick % times.len()],
                _ => random.below(scale.faults),
            };
            let delay = log_uniform(&mut random, 10 * MICROS, SECONDS);
            times.push((at + delay).min(scale.faults - 1));
        }
        times.sort_unstable();
        let mut down_until = vec![0; self.nodes];
        let mut scheduled = Vec::new();
        for at in times {
            let mut fault = self.fault(&mut random, scale);
            if let Fault::Pause { span, .. } = &mut fault {
                // Otherwise nodes would still be paused when they must make progress.
                *span = (*span).min(scale.faults - at);
            }
            if let Fault::Crash { node, down, point, .. } = fault {
                let wait = if point == CrashPoint::Now { 0 } else { CRASH_TIMEOUT };
                let others_down = down_until.iter().filter(|&&until| until > at).count();
                if others_down >= self.crashes || down_until[node.index()] > at {
                    continue;
                }
                down_until[node.index()] = at.saturating_add(down).saturating_add(wait);
            }
            scheduled.push(ScheduledFault { at, fault, at_leader: false });
        }
        scheduled
    }

    fn fault(&self, random: &mut Random, scale: &Scale) -> Fault {
        let kind = self.kinds[random.below(self.kinds.len() as u64) as usize];
        let node = NodeId(random.below(self.nodes as u64) as u16);
        let span = log_uniform(random, MILLIS, self.longest.max(2 * MILLIS));
        let (from, to) = self.sides(random, kind == Kind::Isolation);
        let dice = random.bits();
        match kind {
            Kind::Crash | Kind::CrashDuringWake | Kind::CrashAtSave => Fault::Crash {
                node,
                // Without recovery, a node that crashes stays down.
                down: if self.recovery { span } else { scale.faults },
                point: match kind {
                    Kind::CrashDuringWake => CrashPoint::Events(1 + (dice & 15) as u32),
                    Kind::CrashAtSave => CrashPoint::Saves(1 + (dice & 3) as u32),
                    _ => CrashPoint::Now,
                },
                keep: (dice >> 8) as u8,
                compacted: (dice >> 16) & 3 == 0,
            },
            Kind::Pause => Fault::Pause { node, span },
            Kind::Partition | Kind::Isolation => {
                Fault::Partition { from, to, both: dice & 3 > 0, span }
            }
            Kind::Block => Fault::Block { from, to, span },
            Kind::StallDisk => Fault::StallDisk { node, span },
            Kind::Clock if dice & 7 == 0 => {
                Fault::ClockForward { node, by: log_uniform(random, MILLIS, 10 * SECONDS) }
            }
            Kind::Clock => {
                Fault::ClockRate { node, ppm: log_uniform(random, 10, 200_000) as i32 - 100_000 }
            }
            Kind::PacketFaults => {
                let rate = |bits: u64, allowed: bool| {
                    if allowed { ((bits & 0xffff) * 10) as u32 } else { 0 }
                };
                Fault::PacketFaults {
                    loss_ppm: rate(dice, self.loss),
                    duplicate_ppm: rate(dice >> 16, self.duplication),
                    span,
                }
            }
        }
    }

    /// Draws the two sides of a link fault, both non-empty: either one node and all others, or two
    /// random sets.
    fn sides(&self, random: &mut Random, isolates_one: bool) -> (NodeSet, NodeSet) {
        let all = NodeSet::first(self.nodes);
        let single = NodeId(random.below(self.nodes as u64) as u16);
        let bits = random.bits();
        let is_in_first =
            |node: &NodeId| *node == single || !isolates_one && bits >> node.0 & 1 == 1;
        let mut first: NodeSet = all.iter().filter(is_in_first).collect();
        if first == all {
            first = NodeSet::from_iter([single]);
        }
        let second = all.iter().filter(|&node| !first.contains(node)).collect();
        if bits >> 63 == 1 { (second, first) } else { (first, second) }
    }
}
