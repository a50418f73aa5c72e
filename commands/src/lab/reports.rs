//! The result of `synod sim NAME`: the report of that entry, and those of its companions.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};
use simulator::Report;

/// The reports of one command. As JSON, it is the first report with one more field.
#[derive(Serialize)]
pub struct Reports {
    #[serde(flatten)]
    pub first: Report,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub companions: Vec<Report>,
}

impl Reports {
    /// Returns these reports as one, if there are any.
    pub fn of(reports: Vec<Report>) -> Option<Reports> {
        let mut reports = reports.into_iter();
        Some(Reports { first: reports.next()?, companions: reports.collect() })
    }

    /// Parses a line of JSON.
    pub fn parse(line: &str) -> serde_json::Result<Reports> {
        #[derive(Deserialize)]
        struct Others {
            #[serde(default)]
            companions: Vec<Report>,
        }
        let first = serde_json::from_str(line)?;
        Ok(Reports { first, companions: serde_json::from_str::<Others>(line)?.companions })
    }

    /// Returns the report that decides the exit code: the first with a failure, or else the first
    /// whose result is unknown.
    pub fn decisive(&self) -> &Report {
        let all = || [&self.first].into_iter().chain(&self.companions);
        let failed = all().find(|report| report.first_failure.is_some());
        failed.or_else(|| all().find(|report| is_unknown(report))).unwrap_or(&self.first)
    }
}

/// Returns whether a campaign was stopped, or could decide none of its runs.
pub fn is_unknown(report: &Report) -> bool {
    report.interrupted || (report.runs > 0 && report.undecided == report.runs)
}

impl Display for Reports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.first.fmt(f)?;
        self.companions.iter().try_for_each(|report| write!(f, "\n\n{report}"))
    }
}
