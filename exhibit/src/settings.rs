//! The options of commands, and the variant of a protocol that they work on.

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use checker::{Network, Timing};
use simulator::{Campaign, Plan, Variant};

/// The progress callback of a long command, and the flag that interrupts it.
pub struct Watch<'a, P> {
    /// Set this to stop the command soon.
    pub stop: &'a AtomicBool,
    /// Called from time to time.
    pub progress: &'a mut dyn FnMut(P),
}

/// The variant of a protocol.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The number of nodes, or the size of an abstract specification. `None` stands for the default
    /// of the protocol.
    pub nodes: Option<usize>,
    /// The mutant that replaces the sound protocol.
    pub mutant: Option<String>,
    /// Names and values of parameters.
    pub parameters: Vec<(String, String)>,
    /// An assumption of the system model that the runs drop.
    pub without: Option<String>,
}

impl Settings {
    /// Returns the variant in which a run failed.
    pub fn of(failure: &simulator::Failure) -> Settings {
        let Variant { mutant, parameters, without } = failure.variant.clone();
        Settings { nodes: Some(failure.plan.nodes), mutant, parameters, without }
    }

    /// Returns the variant in which a plan runs: with its number of nodes and its parameters.
    pub fn for_plan(&self, plan: &Plan) -> Settings {
        let mut settings = Settings { nodes: Some(plan.nodes), ..self.clone() };
        settings.parameters.extend(plan.parameters.iter().cloned());
        settings
    }
}

/// The options of an exhaustive exploration. Each bound that is `None` is the protocol's own.
#[derive(Clone, Debug)]
pub struct CheckOptions {
    /// The variant to explore.
    pub settings: Settings,
    /// Whether to use smaller bounds, which take seconds.
    pub quick: bool,
    /// The maximum number of crashes in a run.
    pub crashes: Option<u16>,
    /// The maximum number of timers that fire in a run.
    pub timeouts: Option<u16>,
    /// Whether nodes flush at any time, not only right after each event.
    pub free_flush: bool,
    /// What the network may do to messages.
    pub network: Option<Network>,
    /// When timers may fire.
    pub timing: Option<Timing>,
    /// Whether crashed nodes never recover.
    pub no_recovery: bool,
    /// Whether a crash may damage a log that its node can repair.
    pub repairs: bool,
    /// The maximum number of forged messages that arrive in a run.
    pub forgeries: Option<u16>,
    /// The file in which an exploration is saved if it ends early.
    pub checkpoint: Option<PathBuf>,
    /// The file of a saved exploration to continue.
    pub resume: Option<PathBuf>,
    /// Whether to check liveness too, under weak fairness.
    pub liveness: bool,
    /// Whether states that differ only by a renaming of interchangeable nodes count as one.
    pub symmetry: bool,
    /// Whether to explore steps that commute in one order only (partial-order reduction). This
    /// excludes symmetry reduction.
    pub reduction: bool,
    /// The memory limit, in bytes.
    pub memory: usize,
    /// The time limit.
    pub time: Option<Duration>,
    /// The number of threads.
    pub threads: usize,
}

impl Default for CheckOptions {
    /// The sound protocol with its default size and its own bounds, on one thread with 4 GiB.
    fn default() -> CheckOptions {
        CheckOptions {
            settings: Settings::default(),
            quick: false,
            crashes: None,
            timeouts: None,
            free_flush: false,
            network: None,
            timing: None,
            no_recovery: false,
            repairs: false,
            forgeries: None,
            checkpoint: None,
            resume: None,
            liveness: false,
            symmetry: true,
            reduction: false,
            memory: 4 << 30,
            time: None,
            threads: 1,
        }
    }
}

/// The options of a simulation.
#[derive(Clone, Debug)]
pub struct SimOptions {
    /// The variant to simulate.
    pub settings: Settings,
    /// The runs to make.
    pub campaign: Campaign,
}

/// The run to record.
#[derive(Clone, Debug)]
pub enum RunSource {
    /// The run of this seed, with its random faults. The number limits how many events are
    /// recorded, counted from the end.
    Seed(u64, usize),
    /// The run of this seed on a perfect network without faults, for this many virtual seconds.
    WithoutFaults(u64, u64),
    /// A story.
    Story(String),
    /// The run of a plan. The first number is how many steps nodes take between two checks of the
    /// invariants. The second limits how many events are recorded, counted from the end.
    Plan(Box<Plan>, u32, usize),
}
