//! The result of `synod sim NAME`: the report of that entry, and those of its companions.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize, Serializer};
use simulator::Report;

/// The reports of one command.
///
/// As JSON, it is the [decisive](Reports::decisive) report with the others in one more field. A
/// program that reads only `failures` or `first_failure` therefore agrees with the exit code.
pub struct Reports {
    pub first: Report,
    pub companions: Vec<Report>,
}

impl Reports {
    /// Returns these reports as one, if there are any.
    pub fn of(reports: Vec<Report>) -> Option<Reports> {
        let mut reports = reports.into_iter();
        Some(Reports { first: reports.next()?, companions: reports.collect() })
    }

    /// Parses a line of JSON. The entry that has companions comes first again, so that its shards
    /// are joined whichever of their reports was decisive.
    pub fn parse(line: &str) -> serde_json::Result<Reports> {
        #[derive(Deserialize)]
        struct Others {
            #[serde(default)]
            companions: Vec<Report>,
        }
        let mut all = vec![serde_json::from_str::<Report>(line)?];
        all.extend(serde_json::from_str::<Others>(line)?.companions);
        let is_companion =
            |name: &str| exhibit::find(name).is_ok_and(|it| it.companions().is_empty());
        all.sort_by_cached_key(|it| (is_companion(&it.subject), it.subject.clone()));
        Ok(Reports { first: all.remove(0), companions: all })
    }

    /// Returns the report that decides the exit code: the first with a failure, or else the first
    /// whose result is unknown.
    pub fn decisive(&self) -> &Report {
        let failed = self.all().find(|report| report.first_failure.is_some());
        failed.or_else(|| self.all().find(|report| is_unknown(report))).unwrap_or(&self.first)
    }

    fn all(&self) -> impl Iterator<Item = &Report> {
        [&self.first].into_iter().chain(&self.companions)
    }
}

impl Serialize for Reports {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Document<'a> {
            #[serde(flatten)]
            decisive: &'a Report,
            #[serde(skip_serializing_if = "Vec::is_empty")]
            companions: Vec<&'a Report>,
        }
        let decisive = self.decisive();
        let companions = self.all().filter(|report| report.subject != decisive.subject).collect();
        Document { decisive, companions }.serialize(serializer)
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
