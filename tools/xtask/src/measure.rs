//! Benchmarks, their contenders, and the table of their results.

use std::fmt::{self, Display};
use std::path::PathBuf;

use anyhow::Result;
use clap::{Args, value_parser};
use regex_lite::Regex;

/// A figure from fewer rounds is rough.
pub const RELIABLE_ROUNDS: u32 = 3;

const USUAL_SECONDS: u64 = 2;
const USUAL_WRITES: u64 = 1_000_000;

/// A table with more figures for each point is too wide to have them side by side.
const MAX_FIGURES_IN_ROW: usize = 3;

/// A benchmark of a system.
pub struct Benchmark {
    pub name: &'static str,
    /// One line for the help text.
    pub about: &'static str,
    /// Whether the peer takes part. Some benchmarks use what only Synod has.
    pub has_peer: bool,
    /// Measures every contender once.
    pub round: fn(&Round, &mut Samples) -> Result<()>,
}

/// What one round measures.
pub struct Round<'a> {
    /// The servers, in the order in which they take their turns.
    pub contenders: Vec<&'a Contender>,
    /// The program that generates the load for all of them.
    pub generator: &'a PathBuf,
    pub size: &'a Size,
    /// Whether the user wants no other product. It concerns a benchmark that starts its own.
    pub no_peer: bool,
}

/// A server that is measured.
pub struct Contender {
    /// The title of its column.
    pub name: &'static str,
    pub program: PathBuf,
    /// Whether it is the other product, and no build of Synod.
    pub is_peer: bool,
}

/// How much a round measures.
#[derive(Args)]
pub struct Size {
    /// How long each rate is measured, after one second that does not count
    #[arg(long, default_value_t = USUAL_SECONDS, value_parser = value_parser!(u64).range(1..))]
    pub seconds: u64,
    /// Measure only the rates whose names match this regular expression
    #[arg(long, value_name = "REGEX", value_parser = Regex::new)]
    pub points: Option<Regex>,
    /// The number of writes in the benchmarks that fill a store
    #[arg(long, default_value_t = USUAL_WRITES, value_parser = value_parser!(u64).range(1..))]
    pub writes: u64,
    /// The MiB of data in the benchmarks that write much: 4096 for GFS, 1024 for MapReduce, and
    /// 3072 for Spanner and Dynamo
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    pub mib: Option<u64>,
}

impl Size {
    /// Returns whether a rate is to be measured.
    pub fn includes(&self, point: &str) -> bool {
        self.points.as_ref().is_none_or(|points| points.is_match(point))
    }

    /// Returns the flags that differ from their defaults, each after a space.
    pub fn flags(&self) -> String {
        let mut flags = String::new();
        if self.seconds != USUAL_SECONDS {
            flags += &format!(" --seconds {}", self.seconds);
        }
        if self.writes != USUAL_WRITES {
            flags += &format!(" --writes {}", self.writes);
        }
        if let Some(mib) = self.mib {
            flags += &format!(" --mib {mib}");
        }
        if let Some(points) = &self.points {
            flags += &format!(" --points '{points}'");
        }
        flags
    }
}

/// The measured values of all rounds. It prints as a Markdown table of medians and ratios.
pub struct Samples {
    contenders: Vec<&'static str>,
    /// The point, the figure, and the values of each contender.
    rows: Vec<(String, String, Vec<Vec<f64>>)>,
}

impl Samples {
    /// Returns an empty table. Its ratios compare the first contender with each other one.
    pub fn new(contenders: Vec<&'static str>) -> Self {
        Samples { contenders, rows: Vec::new() }
    }

    /// Adds a value, and shows it on standard error. A new contender gets a further column.
    pub fn add(&mut self, contender: &'static str, point: &str, figure: &str, value: f64) {
        eprintln!("{contender:10}{point}: {figure} {}", number(value));
        if !self.contenders.contains(&contender) {
            self.contenders.push(contender);
            self.rows.iter_mut().for_each(|row| row.2.push(Vec::new()));
        }
        let row = self.rows.iter().position(|row| row.0 == point && row.1 == figure);
        let row = row.unwrap_or_else(|| {
            self.rows.push((point.into(), figure.into(), vec![Vec::new(); self.contenders.len()]));
            self.rows.len() - 1
        });
        let column = self.contenders.iter().position(|name| *name == contender);
        self.rows[row].2[column.expect("The table has all contenders.")].push(value);
    }

    /// Returns whether nothing was measured.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Returns a table for the manual, with a row for each point if its figures fit side by side.
    /// The first figure then has its range and the ratios, and the others only their medians.
    pub fn compact(&self) -> String {
        let points = distinct(self.rows.iter().map(|row| row.0.as_str()));
        let figures = distinct(self.rows.iter().map(|row| row.1.as_str()));
        let has_first = |point: &&str| self.values(point, figures[0]).is_some();
        let is_wide = figures.len() <= MAX_FIGURES_IN_ROW && points.iter().all(has_first);
        let mut rows = Vec::new();
        if is_wide {
            for point in points {
                rows.push((point.to_string(), self.cells(point, &figures)));
            }
        } else {
            for (point, figure, _) in &self.rows {
                rows.push((format!("{point}: {figure}"), self.cells(point, &[figure])));
            }
        }

        let mut titles = Vec::new();
        for contender in &self.contenders {
            if is_wide {
                titles.push(format!("{contender}: {}", figures[0]));
                titles.extend(figures[1..].iter().map(ToString::to_string));
            } else {
                titles.push(contender.to_string());
            }
        }
        let ours = self.contenders[0];
        titles.extend(self.contenders[1..].iter().map(|other| format!("{ours} / {other}")));
        let mut table =
            format!("| point | {} |\n|---|{}\n", titles.join(" | "), "---:|".repeat(titles.len()));
        for (name, cells) in rows {
            table += &format!("| {name} | {} |\n", cells.join(" | "));
        }
        table
    }

    /// Returns the figures of each contender at a point, and then the ratios of the first figure.
    fn cells(&self, point: &str, figures: &[&str]) -> Vec<String> {
        let summary = |figure, contender: usize| summarise(&self.values(point, figure)?[contender]);
        let mut cells = Vec::new();
        for contender in 0..self.contenders.len() {
            for (index, figure) in figures.iter().enumerate() {
                cells.push(match summary(figure, contender).map(|it| it.map(number)) {
                    Some([min, median, max]) if index == 0 && min != max => {
                        format!("{median} ({min}..{max})")
                    }
                    Some([_, median, _]) => median,
                    None => String::new(),
                });
            }
        }
        for other in 1..self.contenders.len() {
            cells.push(match (summary(figures[0], 0), summary(figures[0], other)) {
                (Some([_, ours, _]), Some([_, theirs, _])) if theirs > 0.0 => {
                    format!("{:.2}", ours / theirs)
                }
                _ => String::new(),
            });
        }
        cells
    }

    /// Returns the values of each contender.
    fn values(&self, point: &str, figure: &str) -> Option<&[Vec<f64>]> {
        let row = self.rows.iter().find(|row| row.0 == point && row.1 == figure)?;
        Some(&row.2)
    }
}

impl Display for Samples {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut titles: Vec<_> =
            self.contenders.iter().map(|it| format!("{it} | min..max")).collect();
        titles
            .extend(self.contenders[1..].iter().map(|it| format!("{} : {it}", self.contenders[0])));
        writeln!(f, "| point | figure | {} |", titles.join(" | "))?;
        writeln!(f, "|---|---|{}", "---:|".repeat(3 * self.contenders.len() - 1))?;
        for (point, figure, columns) in &self.rows {
            let summaries: Vec<_> = columns.iter().map(|values| summarise(values)).collect();
            write!(f, "| {point} | {figure} |")?;
            for summary in &summaries {
                match summary.map(|numbers| numbers.map(number)) {
                    Some([min, median, max]) => write!(f, " {median} | {min}..{max} |")?,
                    None => write!(f, " | |")?,
                }
            }
            for other in &summaries[1..] {
                match summaries[0].zip(*other).filter(|(_, other)| other[1] > 0.0) {
                    Some((first, other)) => write!(f, " {:.2} |", first[1] / other[1])?,
                    None => write!(f, " |")?,
                }
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

/// Returns the line above a table, which says how far its figures can be trusted.
pub fn caption(rounds: u16) -> String {
    let basis = match rounds {
        1 => "A single round".to_string(),
        _ => format!("Medians of {rounds} rounds"),
    };
    let is_rough = u32::from(rounds) < RELIABLE_ROUNDS;
    let warning = if is_rough { ", so the figures are rough" } else { "" };
    format!("*{basis}{warning}.*")
}

/// Returns each name once, in the order of their first appearance.
fn distinct<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut found = Vec::new();
    for name in names {
        if !found.contains(&name) {
            found.push(name);
        }
    }
    found
}

/// Returns the minimum, the median and the maximum.
fn summarise(values: &[f64]) -> Option<[f64; 3]> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let last = sorted.len().checked_sub(1)?;
    Some([sorted[0], sorted[last / 2].midpoint(sorted[last.div_ceil(2)]), sorted[last]])
}

/// Returns a number with at least three digits, and commas between thousands.
fn number(value: f64) -> String {
    match value {
        _ if value.fract() == 0.0 || value >= 100.0 => grouped(value.round() as u64, ','),
        10.0.. => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}

/// Returns a number with a separator between thousands.
pub fn grouped(number: u64, separator: char) -> String {
    match number {
        0..1000 => number.to_string(),
        _ => format!("{}{separator}{:03}", grouped(number / 1000, separator), number % 1000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fewer_than_three_rounds_are_called_rough() {
        assert_eq!(caption(1), "*A single round, so the figures are rough.*");
        assert_eq!(caption(2), "*Medians of 2 rounds, so the figures are rough.*");
        assert_eq!(caption(3), "*Medians of 3 rounds.*");
    }

    #[test]
    fn the_table_has_medians_spreads_and_ratios() {
        let mut samples = Samples::new(vec!["synod"]);
        for (contender, value) in
            [("etcd", 500.0), ("synod", 9000.0), ("synod", 1005.0), ("synod", 3e3), ("etcd", 1e3)]
        {
            samples.add(contender, "put", "requests/s", value);
        }
        samples.add("synod", "stall", "ms", 2.5);
        let expected = "\
| point | figure | synod | min..max | etcd | min..max | synod : etcd |
|---|---|---:|---:|---:|---:|---:|
| put | requests/s | 3,000 | 1,005..9,000 | 750 | 500..1,000 | 4.00 |
| stall | ms | 2.50 | 2.50..2.50 | | | |
";
        assert_eq!(samples.to_string(), expected);
    }

    #[test]
    fn the_manual_has_a_row_for_each_point_if_all_share_their_first_figure() {
        let mut samples = Samples::new(vec!["synod", "etcd"]);
        for (contender, rate) in [("synod", 30.0), ("synod", 10.0), ("etcd", 5.0)] {
            samples.add(contender, "put", "requests/s", rate);
            samples.add(contender, "put", "MiB", rate + 1.0);
        }
        let wide = "\
| point | synod: requests/s | MiB | etcd: requests/s | MiB | synod / etcd |
|---|---:|---:|---:|---:|---:|
| put | 20 (10..30) | 21 | 5 | 6 | 4.00 |
";
        assert_eq!(samples.compact(), wide);

        samples.add("synod", "stall", "ms", 2.5);
        let long = "\
| point | synod | etcd | synod / etcd |
|---|---:|---:|---:|
| put: requests/s | 20 (10..30) | 5 | 4.00 |
| put: MiB | 21 (11..31) | 6 | 3.50 |
| stall: ms | 2.50 |  |  |
";
        assert_eq!(samples.compact(), long);
    }
}
