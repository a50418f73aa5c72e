//! The measured values of a benchmark, and their tables.

use std::fmt::{self, Display};

use super::grouped;

/// A table with more columns of figures is too wide to have those of a point side by side.
const MAX_FIGURE_COLUMNS: usize = 6;

/// The measured values of all rounds. It prints as a Markdown table of medians and ratios.
pub struct Samples {
    contenders: Vec<&'static str>,
    rows: Vec<Row>,
}

/// The values of one figure at one point.
struct Row {
    point: String,
    figure: String,
    style: Style,
    /// The values of each contender.
    columns: Vec<Vec<f64>>,
}

/// How the manual shows a figure.
#[derive(Clone, Copy, PartialEq)]
enum Style {
    Absolute,
    /// Divided by its median at the first point, so that a measured case stands only once.
    Relative,
    Omitted,
}

impl Samples {
    /// Returns an empty table. Its ratios compare the first contender with each other one.
    pub fn new(contenders: Vec<&'static str>) -> Self {
        Samples { contenders, rows: Vec::new() }
    }

    /// Adds a value, and shows it on standard error. A new contender gets a further column.
    pub fn add(&mut self, contender: &'static str, point: &str, figure: &str, value: f64) {
        self.insert(Style::Absolute, contender, point, figure, value);
    }

    /// Adds a value that the manual divides by this figure's median at the first point.
    pub fn add_relative(&mut self, contender: &'static str, point: &str, figure: &str, value: f64) {
        self.insert(Style::Relative, contender, point, figure, value);
    }

    /// Adds a value that the manual leaves out.
    pub fn add_detail(&mut self, contender: &'static str, point: &str, figure: &str, value: f64) {
        self.insert(Style::Omitted, contender, point, figure, value);
    }

    /// Returns whether nothing but details was measured.
    pub fn is_empty(&self) -> bool {
        self.shown().next().is_none()
    }

    /// Returns a table for the manual, with a row for each point if its figures fit side by side.
    /// Only the first figure of a row has ratios. Beside another contender, only it has a range.
    pub fn compact(&self) -> String {
        let points = distinct(self.shown().map(|row| row.point.as_str()));
        let figures = distinct(self.shown().map(|row| row.figure.as_str()));
        let has_first = |point: &&str| self.row(point, figures[0]).is_some();
        let fits = figures.len() * self.contenders.len() <= MAX_FIGURE_COLUMNS;
        let is_wide = points.len() > 1 && fits && points.iter().all(has_first);
        let mut rows = Vec::new();
        if is_wide {
            for point in points {
                rows.push((point.to_string(), self.cells(point, &figures)));
            }
        } else {
            for Row { point, figure, .. } in self.shown() {
                let name = format!("{point}: {}", self.title(figure));
                rows.push((name, self.cells(point, &[figure])));
            }
        }

        let mut titles = Vec::new();
        for contender in &self.contenders {
            if is_wide {
                titles.push(format!("{contender}: {}", self.title(figures[0])));
                titles.extend(figures[1..].iter().map(|figure| self.title(figure)));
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

    fn insert(&mut self, style: Style, name: &'static str, point: &str, figure: &str, value: f64) {
        eprintln!("{name:10}{point}: {figure} {}", number(value));
        if !self.contenders.contains(&name) {
            self.contenders.push(name);
            self.rows.iter_mut().for_each(|row| row.columns.push(Vec::new()));
        }
        let row = self.rows.iter().position(|row| row.point == point && row.figure == figure);
        let row = row.unwrap_or_else(|| {
            let columns = vec![Vec::new(); self.contenders.len()];
            self.rows.push(Row { point: point.into(), figure: figure.into(), style, columns });
            self.rows.len() - 1
        });
        let column = self.contenders.iter().position(|contender| *contender == name);
        self.rows[row].columns[column.expect("The table has all contenders.")].push(value);
    }

    /// Returns the rows that the manual shows.
    fn shown(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(|row| row.style != Style::Omitted)
    }

    fn row(&self, point: &str, figure: &str) -> Option<&Row> {
        self.shown().find(|row| row.point == point && row.figure == figure)
    }

    /// Returns the row to which a figure is relative, unless it is absolute.
    fn base(&self, figure: &str) -> Option<&Row> {
        self.shown().find(|row| row.figure == figure && row.style == Style::Relative)
    }

    fn title(&self, figure: &str) -> String {
        match self.base(figure) {
            Some(_) => format!("relative {figure}"),
            None => figure.into(),
        }
    }

    /// Returns the figures of each contender at a point, and then the ratios of the first figure.
    fn cells(&self, point: &str, figures: &[&str]) -> Vec<String> {
        let is_alone = self.contenders.len() == 1;
        let mut cells = Vec::new();
        for contender in 0..self.contenders.len() {
            for (index, figure) in figures.iter().enumerate() {
                cells.push(match self.texts(point, figure, contender) {
                    Some([min, median, max]) if (index == 0 || is_alone) && min != max => {
                        format!("{median} ({min}..{max})")
                    }
                    Some([_, median, _]) => median,
                    None => String::new(),
                });
            }
        }
        let first = |contender: usize| summarise(&self.row(point, figures[0])?.columns[contender]);
        for other in 1..self.contenders.len() {
            cells.push(match (first(0), first(other)) {
                (Some([_, ours, _]), Some([_, theirs, _])) if theirs > 0.0 => {
                    format!("{:.2}", ours / theirs)
                }
                _ => String::new(),
            });
        }
        cells
    }

    /// Returns the minimum, the median and the maximum of a figure, as the manual shows them.
    fn texts(&self, point: &str, figure: &str, contender: usize) -> Option<[String; 3]> {
        let summary = summarise(&self.row(point, figure)?.columns[contender])?;
        let Some(base) = self.base(figure) else {
            return Some(summary.map(number));
        };
        let [_, unit, _] = summarise(&base.columns[contender])?;
        (unit > 0.0).then(|| summary.map(|value| format!("{:.2}", value / unit)))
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
        for Row { point, figure, columns, .. } in &self.rows {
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

#[cfg(test)]
mod tests {
    use super::*;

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
        samples.add("synod", "get", "requests/s", 7.0);
        let wide = "\
| point | synod: requests/s | MiB | etcd: requests/s | MiB | synod / etcd |
|---|---:|---:|---:|---:|---:|
| put | 20 (10..30) | 21 | 5 | 6 | 4.00 |
| get | 7 |  |  |  |  |
";
        assert_eq!(samples.compact(), wide);

        samples.add("synod", "stall", "ms", 2.5);
        let long = "\
| point | synod | etcd | synod / etcd |
|---|---:|---:|---:|
| put: requests/s | 20 (10..30) | 5 | 4.00 |
| put: MiB | 21 (11..31) | 6 | 3.50 |
| get: requests/s | 7 |  |  |
| stall: ms | 2.50 |  |  |
";
        assert_eq!(samples.compact(), long);
    }

    #[test]
    fn the_manual_divides_by_the_first_row_and_leaves_details_out() {
        let mut samples = Samples::new(vec!["synod"]);
        for (three, five) in [(80.0, 50.0), (100.0, 40.0), (130.0, 70.0)] {
            for (point, rate) in [("3 nodes", three), ("5 nodes", five)] {
                samples.add_detail("synod", point, "p99 us", 9.0);
                samples.add_relative("synod", point, "puts/s", rate);
                samples.add("synod", point, "MiB", rate / 10.0);
            }
        }
        let expected = "\
| point | synod: relative puts/s | MiB |
|---|---:|---:|
| 3 nodes | 1.00 (0.80..1.30) | 10 (8..13) |
| 5 nodes | 0.50 (0.40..0.70) | 5 (4..7) |
";
        assert_eq!(samples.compact(), expected);
        let all = samples.to_string();
        assert!(all.contains("| 5 nodes | puts/s | 50 | 40..70 |") && all.contains("p99 us"));
    }

    #[test]
    fn nothing_is_relative_to_zero() {
        let mut samples = Samples::new(vec!["synod"]);
        samples.add_relative("synod", "3 nodes", "rate", 0.0);
        samples.add_relative("synod", "5 nodes", "rate", 2.0);
        assert!(samples.compact().ends_with("| 3 nodes |  |\n| 5 nodes |  |\n"));
    }
}
