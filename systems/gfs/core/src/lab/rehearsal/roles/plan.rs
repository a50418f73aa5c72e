//! The settings and the faults of one rehearsal. Each has only some kinds of faults, so that they
//! meet each other often.

use model::{Named, Random};

use crate::lab::Tuning;
use crate::lab::actions::pick;
use crate::lab::links::KINDS;

model::named! {
    /// A fault at one node.
    pub enum Fault {
        /// It restarts within a tick.
        Restart,
        /// It stays down for a while, or for good.
        Crash,
        /// All nodes restart.
        PowerCut,
        /// It counts no ticks and takes no messages for a while.
        Pause,
        /// Its messages are lost for a while.
        Partition,
        /// It becomes the leader. The others learn of that one by one.
        Election,
        /// Its disk has any of the faults of a run.
        Disk,
        /// Its disk damages replicas, if it is one that may.
        Rot,
        /// Some kinds of its messages wait, or old ones return.
        Links,
        /// It applies no commands for a while.
        Lag,
        /// The operator changes the replication or the members.
        Operator,
    }
}

/// The faults that a rehearsal may have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Severity {
    /// Messages overtake each other, but all arrive within a tick. So no request needs a timeout.
    Calm,
    /// Those of a run: at most one disk loses data.
    Tolerated,
    /// Any disk loses data. Clients may then see anything, but each step still needs its evidence.
    Excessive,
}

/// The sizes and the places of mutations.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// Those of a run.
    Usual,
    /// Each has one byte, and writes begin a chunk.
    Tiny,
    /// Writes lie far apart, so files have more chunks than the master examines at once.
    Sparse,
}

pub struct Plan {
    pub shape: Shape,
    pub severity: Severity,
    pub nodes: usize,
    pub tuning: Tuning,
    /// The number of requests that clients wait for at a time.
    pub clients: usize,
    /// The mean number of steps between two ticks, unless no step is possible.
    pub steps_per_tick: u64,
    pub faults: Vec<Fault>,
    /// The kinds of messages at whose arrival faults occur, one bit each.
    pub aims: u32,
    /// The chances of a fault in a tick, and of a mishap of a packet or a result, in percent.
    pub fault_rate: u64,
    pub loss_rate: u64,
    pub delay_rate: u64,
    pub has_echoes: bool,
}

impl Plan {
    pub fn draw(random: &mut Random) -> Plan {
        let severity = match random.below(8) {
            0 => Severity::Calm,
            1..5 => Severity::Tolerated,
            _ => Severity::Excessive,
        };
        let mut plan = Plan {
            shape: pick(
                &[Shape::Usual, Shape::Usual, Shape::Usual, Shape::Tiny, Shape::Sparse],
                random,
            ),
            severity,
            nodes: pick(&[2, 3, 3, 3, 4, 4, 5], random),
            tuning: tuning(severity, random),
            clients: pick(&[1, 2, 4, 8], random),
            steps_per_tick: pick(&[50, 100, 200], random),
            faults: Vec::new(),
            aims: 0,
            fault_rate: 0,
            loss_rate: 0,
            delay_rate: 0,
            has_echoes: false,
        };
        if severity != Severity::Calm {
            plan.faults = (0..2 + random.below(4)).map(|_| pick(Fault::ALL, random)).collect();
            plan.aims = (0..3).fold(0, |all, _| all | 1 << random.below(KINDS.into()));
            plan.fault_rate = pick(&[3, 10, 25], random);
            plan.loss_rate = pick(&[0, 0, 1, 3], random);
            plan.delay_rate = pick(&[0, 1, 4], random);
            plan.has_echoes = random.chance(1, 2);
        }
        plan
    }
}

fn tuning(severity: Severity, random: &mut Random) -> Tuning {
    let rots = severity == Severity::Tolerated && random.chance(1, 2);
    let usual = Tuning {
        replication: if rots { pick(&[2, 3], random) } else { pick(&[1, 2, 3], random) },
        racks: pick(&[1, 2, 3], random),
        page: pick(&[1, 2, 16, 16], random),
        piece: pick(&[2, 8, 20, 20], random),
        buffer: pick(&[2, 1024, 1024], random),
        lease: pick(&[3, 30], random),
        repair_delay: pick(&[0, 8, 16], random),
        patience: pick(&[8, 20, 100], random),
        retry: pick(&[1, 2, 3], random),
        suspicion: pick(&[3, 6], random),
        step: pick(&[4, 12], random),
        scrub_pause: pick(&[4, 1000], random),
        joins: random.chance(1, 4),
        removes: random.chance(1, 2),
        rots,
        rehearses: false,
        ..Tuning::default()
    };
    // Before the upgrade, only other replicas show that a disk has lost an overwrite.
    let upgrade_delay = if rots { 0 } else { pick(&[0, 0, 20, 200], random) };
    match severity {
        Severity::Calm => Tuning {
            buffer: 1024,
            step: 400,
            patience: 800,
            removes: false,
            upgrade_delay,
            ..usual
        },
        Severity::Tolerated | Severity::Excessive => Tuning { upgrade_delay, ..usual },
    }
}
