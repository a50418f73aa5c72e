//! The result of a run.

use std::fmt::{self, Display};
use std::path::PathBuf;

use serde::Serialize;

/// A violation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Violation {
    /// Its class.
    pub class: Class,
    /// What was violated, in sentences, one a line.
    pub text: Vec<String>,
}

/// Classes of violations, the most severe first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Class {
    /// Something happened that must never happen.
    Safety,
    /// A node exited by itself.
    Panic,
    /// Something that must happen did not happen in time.
    Liveness,
    /// The history was too hard to check.
    Unknown,
}

impl Class {
    /// Returns the program's exit code: 1, 5, 4 or 2, as after a simulation.
    pub fn exit_code(self) -> u8 {
        match self {
            Class::Safety => 1,
            Class::Unknown => 2,
            Class::Liveness => 4,
            Class::Panic => 5,
        }
    }
}

/// What happened in a run, and whether it violated anything. As JSON it is one line with stable
/// names.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    /// How many nodes there were, each a process.
    pub nodes: usize,
    /// How many clients there were.
    pub clients: u64,
    /// How long the run took.
    pub seconds: f64,
    /// How many faults were injected.
    pub faults: u64,
    /// How many connections between nodes were broken on purpose.
    pub broken_connections: u64,
    /// How many requests clients sent.
    pub requests: u64,
    /// How many requests had no valid response, and so may or may not have taken effect.
    pub indefinite: u64,
    /// How many writes were acknowledged.
    pub writes: u64,
    /// The longest time between two acknowledged writes, in seconds.
    pub longest_write_outage: f64,
    /// How long it took after the faults had healed until every node of the core had acknowledged a
    /// new write, in seconds; `None` if that did not happen.
    pub recovery: Option<f64>,
    /// What the nodes with damaged logs said when they refused to start.
    pub refusals: Vec<String>,
    /// The parts of the plan that were left out or replaced, and why.
    pub unsupported: Vec<String>,
    /// Whether the history is linearizable, and what it took to find out.
    pub history: String,
    /// The same for further histories, such as those of the store's lists and its set.
    pub collections: Vec<String>,
    /// The file with the history, for the command `verify`.
    pub file: Option<PathBuf>,
    /// The most severe violation.
    pub violation: Option<Violation>,
}

impl Report {
    /// Returns 0 without a violation, and the code of its class otherwise.
    pub fn exit_code(&self) -> u8 {
        self.violation.as_ref().map_or(0, |violation| violation.class.exit_code())
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { nodes, clients, seconds, faults, requests, indefinite, writes, .. } = self;
        writeln!(f, "{nodes} nodes, {clients} clients, {seconds:.1} s, {faults} faults")?;
        writeln!(f, "{requests} requests, {writes} acknowledged writes, {indefinite} indefinite")?;
        writeln!(f, "broken connections between nodes: {}", self.broken_connections)?;
        writeln!(f, "longest write outage: {:.2} s", self.longest_write_outage)?;
        match self.recovery {
            Some(seconds) => writeln!(f, "recovery after the last fault: {seconds:.2} s")?,
            None => writeln!(f, "recovery after the last fault: none")?,
        }
        self.refusals.iter().try_for_each(|refusal| writeln!(f, "refused to start: {refusal}"))?;
        self.unsupported.iter().try_for_each(|part| writeln!(f, "left out: {part}"))?;
        writeln!(f, "{}", self.history)?;
        self.collections.iter().try_for_each(|summary| writeln!(f, "{summary}"))?;
        match &self.violation {
            None => write!(f, "no violation"),
            Some(violation) => write!(f, "VIOLATED: {}", violation.text.join("\n")),
        }
    }
}
