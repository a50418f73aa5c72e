//! Prints the results of several rounds, as a table and as a line of JSON.

use serde::Serialize;

use crate::measure::Cost;
use crate::point::Counts;

/// The results of both checkers for one system and one number of threads.
#[derive(Serialize)]
pub struct Row {
    point: &'static str,
    threads: usize,
    synod: Figures,
    stateright: Figures,
    /// Ratios of medians: synod divided by stateright.
    states_per_s: f64,
    states_per_cpu_s: Option<f64>,
    bytes_per_state: f64,
}

/// The results of one checker.
#[derive(Serialize)]
struct Figures {
    counts: Counts,
    states_per_s: Spread,
    /// `None` if a round was too short for the resolution of CPU time.
    states_per_cpu_s: Option<Spread>,
    bytes_per_state: Spread,
}

/// The median, the minimum and the maximum of all rounds.
#[derive(Serialize)]
struct Spread {
    median: f64,
    least: f64,
    greatest: f64,
}

impl Spread {
    fn of(costs: &[Cost], figure: impl Fn(&Cost) -> f64) -> Spread {
        let mut figures: Vec<f64> = costs.iter().map(figure).collect();
        figures.sort_by(f64::total_cmp);
        let (half, last) = (figures.len() / 2, figures.len() - 1);
        let median = match figures.len() % 2 {
            0 => (figures[half - 1] + figures[half]) / 2.0,
            _ => figures[half],
        };
        Spread { median, least: figures[0], greatest: figures[last] }
    }

    /// Formats the values with `digits` decimal places.
    fn format(&self, digits: usize, unit: f64) -> String {
        let [median, least, greatest] =
            [self.median, self.least, self.greatest].map(|figure| figure / unit);
        format!("{median:.digits$} | {least:.digits$}..{greatest:.digits$}")
    }
}

/// The shortest CPU time that is reported, in seconds. The clock counts hundredths of a second, so
/// shorter times may be wrong by more than a tenth.
const MIN_CPU_SECONDS: f64 = 0.1;

impl Figures {
    fn of(costs: &[Cost]) -> Figures {
        let is_long = costs.iter().all(|cost| cost.cpu_seconds >= MIN_CPU_SECONDS);
        Figures {
            counts: costs[0].counts,
            states_per_s: Spread::of(costs, Cost::rate),
            states_per_cpu_s: is_long.then(|| Spread::of(costs, Cost::cpu_rate)),
            bytes_per_state: Spread::of(costs, Cost::bytes_per_state),
        }
    }
}

impl Row {
    /// Compares the results of both checkers, with at least one round each.
    pub fn new(point: &'static str, threads: usize, ours: &[Cost], theirs: &[Cost]) -> Row {
        let (synod, stateright) = (Figures::of(ours), Figures::of(theirs));
        let ratio = |of: fn(&Figures) -> &Spread| of(&synod).median / of(&stateright).median;
        let of_cpu = |of: &Figures| of.states_per_cpu_s.as_ref().map(|spread| spread.median);
        Row {
            point,
            threads,
            states_per_s: ratio(|figures| &figures.states_per_s),
            states_per_cpu_s: of_cpu(&synod).zip(of_cpu(&stateright)).map(|(a, b)| a / b),
            bytes_per_state: ratio(|figures| &figures.bytes_per_state),
            synod,
            stateright,
        }
    }
}

/// The unit of rates in the table: a thousand states per second.
const THOUSAND: f64 = 1_000.0;

/// Prints the table in Markdown, and then one line of JSON.
pub fn print(rows: &[Row], rounds: usize, [before, after]: [&str; 2]) {
    println!("Medians of {rounds} rounds; load average {before} before and {after} after.\n");
    println!(
        "| point | threads | figure | synod | min..max | stateright | min..max | ratio |\n\
         | --- | ---: | --- | ---: | ---: | ---: | ---: | ---: |"
    );
    for row in rows {
        let line = |figure: &str, of: &dyn Fn(&Figures) -> String, ratio: f64| {
            let (ours, theirs) = (of(&row.synod), of(&row.stateright));
            let Row { point, threads, .. } = row;
            println!("| {point} | {threads} | {figure} | {ours} | {theirs} | {ratio:.2} |");
        };
        line("1,000 states/s", &|of| of.states_per_s.format(0, THOUSAND), row.states_per_s);
        if let Some(ratio) = row.states_per_cpu_s {
            let format = |spread: &Spread| spread.format(0, THOUSAND);
            let of_cpu =
                |of: &Figures| of.states_per_cpu_s.as_ref().map(format).unwrap_or_default();
            line("1,000 states/CPU s", &of_cpu, ratio);
        }
        line("bytes/state", &|of| of.bytes_per_state.format(1, 1.0), row.bytes_per_state);
    }
    let line = serde_json::json!({ "rounds": rounds, "load": [before, after], "rows": rows });
    println!("\n{line}");
}
