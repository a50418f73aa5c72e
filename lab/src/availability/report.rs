//! The result of an experiment on availability, as data and as tables.

use std::fmt::{self, Display};

use serde::Serialize;
use table::{Column, Table};

const YEAR_SECONDS: f64 = 365.0 * 86_400.0;

/// The availability of each number of replicas.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Report {
    /// The mean time to failure of a replica.
    pub mttf_seconds: f64,
    /// Its mean time to repair.
    pub mttr_seconds: f64,
    /// The share of the time in which it is up, p.
    pub replica: f64,
    /// The service level objective.
    pub slo_percent: f64,
    /// The seed of the first run.
    pub seed: u64,
    /// The number of runs for each number of replicas.
    pub runs: u32,
    /// The mean number of failures of each replica in a run.
    pub failures: u32,
    /// A service that needs a majority of its replicas.
    pub majority: Vec<Row>,
    /// A service that needs one replica, because failures are detected reliably.
    pub fail_stop: Vec<Row>,
}

/// The availability of one number of replicas.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Row {
    /// The number of replicas, n.
    pub replicas: usize,
    /// How many of them may be down, f.
    pub tolerated: usize,
    /// The share of the time in which the service is up.
    pub uptime: Uptime,
    /// The downtime in a year, by the formula.
    pub downtime_seconds_per_year: f64,
    /// Whether the formula meets the objective.
    pub meets_slo: bool,
}

/// A share of the time, measured and by the formula.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub struct Uptime {
    /// The mean of the runs.
    pub measured: f64,
    /// The half-width of its 99 % confidence interval.
    pub interval: f64,
    /// The value of the formula.
    pub formula: f64,
}

impl Uptime {
    /// Returns whether the confidence interval includes the formula.
    pub fn agrees(&self) -> bool {
        (self.measured - self.formula).abs() <= self.interval
    }
}

impl Row {
    /// Returns the row of a service whose formula has it down for this share of the time.
    pub(super) fn new(replicas: usize, needed: usize, uptime: Uptime, down: f64, slo: f64) -> Row {
        // 99.9 has no exact binary form, and a service that has exactly that uptime meets it.
        let meets_slo = down <= (100.0 - slo) / 100.0 * (1.0 + 1e-9);
        let downtime_seconds_per_year = down * YEAR_SECONDS;
        Row { replicas, tolerated: replicas - needed, uptime, downtime_seconds_per_year, meets_slo }
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { slo_percent, seed, runs, failures, .. } = *self;
        let (mttf, mttr) = (span(self.mttf_seconds), span(self.mttr_seconds));
        writeln!(f, "A replica fails after {mttf} and is repaired in {mttr}, on average.")?;
        writeln!(
            f,
            "It is up for p = MTTF / (MTTF + MTTR) = {} of the time.",
            percent(self.replica)
        )?;
        let last = seed.wrapping_add(u64::from(runs) - 1);
        writeln!(f, "Seeds {seed} to {last}; each replica fails about {failures} times in a run.")?;
        writeln!(
            f,
            "\nmajority: Σ C(n,i) pⁱ (1-p)ⁿ⁻ⁱ over all i > n/2\n{}",
            table(&self.majority)
        )?;
        writeln!(f, "fail-stop with n = f+1 replicas: 1 - (1-p)ⁿ\n{}", table(&self.fail_stop))?;
        let budget = span((100.0 - slo_percent) / 100.0 * YEAR_SECONDS);
        write!(f, "An SLO of {slo_percent} % permits {budget} of downtime a year.")?;
        for (name, rows) in [("a majority", &self.majority), ("fail-stop", &self.fail_stop)] {
            match rows.iter().find(|row| row.meets_slo) {
                Some(row) => write!(f, "\nWith {name}, it takes n = {}.", row.replicas)?,
                None => write!(f, "\nWith {name}, no n up to {} meets it.", rows.len())?,
            }
        }
        Ok(())
    }
}

fn table(rows: &[Row]) -> Table<8> {
    let mut table = Table::indented([
        Column::right("n", 2),
        Column::right("f", 2),
        Column::right("measured", 11),
        Column::right("± 99 %", 9),
        Column::right("", 1),
        Column::right("formula", 11),
        Column::right("down a year", 11),
        Column::left("SLO", 0),
    ]);
    for row in rows {
        let Uptime { measured, interval, formula } = row.uptime;
        table.push([
            &row.replicas,
            &row.tolerated,
            &percent(measured),
            &percent(interval),
            &if row.uptime.agrees() { "~" } else { "≠" },
            &percent(formula),
            &span(row.downtime_seconds_per_year),
            &if row.meets_slo { "met" } else { "missed" },
        ]);
    }
    table
}

fn percent(share: f64) -> String {
    format!("{:.4} %", 100.0 * share)
}

/// Writes a number of seconds in the largest unit that fits.
fn span(seconds: f64) -> String {
    let units = [("d", 86_400.0), ("h", 3_600.0), ("min", 60.0), ("s", 1.0), ("ms", 1e-3)];
    match units.iter().find(|(_, length)| seconds >= *length) {
        Some((unit, length)) => format!("{:.1} {unit}", seconds / length),
        None => "< 1 ms".to_string(),
    }
}
