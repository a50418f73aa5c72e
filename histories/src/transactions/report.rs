//! The result of a verification of transactions, for people and for programs.

use std::fmt;

use serde::Serialize;

use super::check::{Checked, Verdict};
use super::expected::ExpectedIsolation;
use super::history::Transactions;
use super::level::IsolationModel;
use crate::budget::Stop;
use crate::independent::Judgement;
use crate::read::TextSummary;
use crate::wording::count;

/// The result for one recorded history. Its JSON is one line with stable field names.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    /// Whether the history satisfies all expected isolation levels.
    pub verdict: Verdict,
    /// What the transactions read and write.
    pub workload: &'static str,
    /// The expected isolation levels.
    pub expected: String,
    /// If there are several: the verdict of each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub levels: Vec<LevelVerdict>,
    /// The strongest models that no anomaly excludes. Empty if all are excluded. They hold, unless
    /// the check reached a limit.
    pub strongest: Vec<String>,
    /// The weakest models that an anomaly excludes. Models that imply one of them are excluded too.
    pub excluded: Vec<String>,
    /// The anomalies of the history. Those that weaker models forbid come first.
    pub anomalies: Vec<AnomalySummary>,
    /// How many transactions were invoked.
    pub transactions: usize,
    /// The time from the first byte read to the verdict, in seconds.
    pub seconds: f64,
    /// The most memory the check held, in bytes, besides the history.
    pub bytes: usize,
    /// If no transaction committed, so that the history is trivially valid: a note that says so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trivial_note: Option<String>,
    /// Whether line numbers count events instead, because several events share a line.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub events_counted: bool,
    /// The limit that the check reached before every model was decided, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<Stop>,
    /// Why the verdict is unknown, if that is the definition of an expected level.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub between: Option<String>,
    /// How many keys have several possible version orders, if that is why a verdict is unknown.
    #[serde(skip_serializing_if = "is_zero")]
    pub undecided_keys: usize,
}

/// Whether a history satisfies one of several levels.
#[derive(Clone, Debug, Serialize)]
pub struct LevelVerdict {
    /// The name of the level.
    pub level: String,
    /// Whether the history satisfies it.
    pub verdict: Verdict,
}

/// An anomaly in a report.
#[derive(Clone, Debug, Serialize)]
pub struct AnomalySummary {
    /// Its name, for example `G-single-realtime`.
    pub name: String,
    /// How often it occurs. For cycles: in how many strongly connected components.
    pub count: u64,
    /// The weakest models that forbid it.
    pub excludes: Vec<String>,
    /// A proof, one step per line.
    pub explanation: Vec<String>,
}

fn is_zero(number: &usize) -> bool {
    *number == 0
}

impl Report {
    pub(super) fn new(
        history: &Transactions,
        summary: TextSummary,
        expected: &[ExpectedIsolation],
        seconds: f64,
        checked: Checked,
    ) -> Report {
        let committed = ("committed", history.committed.len());
        let trivial_note = summary.note_if_trivial("transaction", history.len(), committed);
        let are_empty = history.ops.is_empty();
        let trivial_note = trivial_note.or_else(|| {
            are_empty.then(|| "Nothing was checked: all transactions are empty.".to_owned())
        });
        let names = |models: Vec<IsolationModel>| models.iter().map(ToString::to_string).collect();
        let anomalies = checked.anomalies.iter().map(|found| AnomalySummary {
            name: found.anomaly.to_string(),
            count: found.count,
            excludes: found
                .anomaly
                .phenomenon
                .forbidden_by()
                .iter()
                .map(|&level| {
                    IsolationModel { level, strength: found.anomaly.strength }.to_string()
                })
                .collect(),
            explanation: found.explanation.clone(),
        });
        let levels = expected.iter().map(|expected| LevelVerdict {
            level: expected.to_string(),
            verdict: expected.verdict(&checked),
        });
        let levels: Vec<LevelVerdict> = levels.collect();
        let has = |verdict| levels.iter().any(|level| level.verdict == verdict);
        let between = expected.iter().find_map(|expected| {
            let [weaker, stronger] = expected.between()?;
            let is_unknown = expected.verdict(&checked) == Verdict::Unknown;
            (is_unknown && checked.stopped.is_none()).then(|| {
                format!(
                    "{expected} lies between {weaker}, which holds, and {stronger}, which does not"
                )
            })
        });
        Report {
            verdict: match (has(Verdict::Violated), has(Verdict::Unknown)) {
                (true, _) => Verdict::Violated,
                (false, true) => Verdict::Unknown,
                (false, false) => Verdict::Holds,
            },
            workload: history.workload().name(),
            expected: levels.iter().map(|level| &*level.level).collect::<Vec<_>>().join(", "),
            levels: if levels.len() > 1 { levels } else { Vec::new() },
            between,
            strongest: names(checked.strongest()),
            excluded: names(checked.weakest_excluded()),
            anomalies: anomalies.collect(),
            transactions: history.len(),
            seconds,
            bytes: checked.bytes,
            trivial_note,
            events_counted: summary.events_counted,
            limit: checked.stopped,
            undecided_keys: checked.undecided_keys,
        }
    }

    /// Returns the exit code: 0 if the expected model holds, 1 if it is violated, 2 if it is
    /// unknown.
    pub fn exit_code(&self) -> u8 {
        match self.verdict {
            Verdict::Holds => 0,
            Verdict::Violated => 1,
            Verdict::Unknown => 2,
        }
    }

    /// Returns why the verdict is unknown.
    fn limit_reached(&self) -> String {
        if self.trivial_note.is_some() {
            return "nothing was checked".to_owned();
        }
        if let Some(between) = &self.between {
            return between.clone();
        }
        match self.limit {
            Some(Stop::Memory) => "the check reached its memory limit".to_owned(),
            Some(Stop::Work) => "the check reached its work limit".to_owned(),
            Some(Stop::Deadline) => "the check reached its time limit".to_owned(),
            _ => match self.undecided_keys {
                0 => "the search for an execution took too many steps".to_owned(),
                1 => "1 key has too many possible version orders to try them all".to_owned(),
                keys => {
                    format!("{keys} keys have too many possible version orders to try them all")
                }
            },
        }
    }
}

impl Report {
    /// Returns the expected levels that are violated.
    fn violated(&self) -> String {
        let is_violated = |level: &&LevelVerdict| level.verdict == Verdict::Violated;
        let levels = self.levels.iter().filter(is_violated).map(|level| level.level.to_string());
        let violated: Vec<String> = levels.collect();
        if violated.is_empty() { self.expected.clone() } else { violated.join(", ") }
    }
}

impl Judgement for Report {
    fn exit_code(&self) -> u8 {
        Report::exit_code(self)
    }

    fn verdict(&self) -> String {
        let expected = &self.expected;
        match self.verdict {
            Verdict::Holds => expected.clone(),
            Verdict::Violated => format!("not {}", self.violated()),
            Verdict::Unknown => "unknown".to_owned(),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let expected = &self.expected;
        match self.verdict {
            Verdict::Holds => write!(f, "{expected} holds")?,
            Verdict::Violated => write!(f, "not {}", self.violated())?,
            Verdict::Unknown => {
                write!(f, "unknown whether {expected}, because {}", self.limit_reached())?;
            }
        }
        let mebibytes = self.bytes as f64 / f64::from(1 << 20);
        write!(
            f,
            ": {}, {}, {:.3} s, {mebibytes:.1} MiB",
            count(self.transactions as u64, "transaction"),
            self.workload,
            self.seconds
        )?;
        for LevelVerdict { level, verdict } in &self.levels {
            let verdict = match verdict {
                Verdict::Holds => "holds",
                Verdict::Violated => "is violated",
                Verdict::Unknown => "is unknown",
            };
            write!(f, "\n{level} {verdict}")?;
        }
        if let Some(why) = &self.trivial_note {
            write!(f, "\n{why}")?;
        }
        if self.events_counted {
            write!(f, "\nEvents share lines, so line numbers count events.")?;
        }
        for found in &self.anomalies {
            let excludes = found.excludes.join(" and ");
            write!(f, "\n{} (found {}, excludes {excludes})", found.name, found.count)?;
            found.explanation.iter().try_for_each(|line| write!(f, "\n  {line}"))?;
        }
        if self.anomalies.is_empty() {
            return Ok(());
        }
        match (&self.strongest[..], self.limit) {
            ([], _) => write!(f, "\nno isolation model holds"),
            ([model], None) => write!(f, "\nstrongest that holds: {model}"),
            (models, None) => {
                let models = models.join(" and ");
                write!(f, "\nstrongest that hold: {models} (neither implies the other)")
            }
            (models, Some(_)) => write!(f, "\nat most: {}", models.join(", ")),
        }
    }
}
