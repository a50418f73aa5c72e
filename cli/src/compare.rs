//! `synod compare`: the protocols of a family, side by side.

use std::path::{Path, PathBuf};

use clap::Args;
use commands::failure::Failure;
use commands::file;
use commands::print::print_report;
use draw::{Options, Series, Shape};

/// The family to compare.
#[derive(Args)]
pub struct Compare {
    /// mutex, broadcast, commit, order, register or detector
    family: String,
    /// The number of nodes
    #[arg(long, default_value_t = 5)]
    nodes: usize,
    /// Write a chart of the messages over the number of nodes to this file (.html)
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// The numbers of nodes in the chart.
const SIZES: [usize; 4] = [3, 5, 7, 9];

impl Compare {
    /// Measures and prints.
    pub fn run(self) -> Result<(), Failure> {
        file::can_write_all([self.chart.as_deref()])?;
        let comparison = lab::compare::compare(&self.family, self.nodes).map_err(Failure::new)?;
        print_report(&comparison, self.json)?;
        self.chart.as_ref().map_or(Ok(()), |file| write_chart(&self.family, comparison.what, file))
    }
}

/// Writes the chart: a line for each protocol, with its measured points.
fn write_chart(family: &str, what: &str, file: &Path) -> Result<(), Failure> {
    let mut series = Vec::new();
    let all = lab::compare::growth(family, &SIZES).map_err(Failure::new)?;
    for (group, (name, points)) in all.into_iter().enumerate() {
        let points: Vec<(f64, f64)> =
            points.into_iter().map(|(nodes, messages)| (nodes as f64, messages)).collect();
        let line = Series { name: String::new(), shape: Shape::Line, group, points };
        let marks = Series { name: name.to_string(), shape: Shape::Points, ..line.clone() };
        series.extend([line, marks]);
    }
    let (options, title) =
        (Options::default(), format!("{family}: messages for each of the {what}"));
    let chart = draw::chart(&title, "n", "messages", &series, &options);
    let note = "measured without faults, and without the messages of an idle protocol".to_string();
    file::write(file, draw::gallery(&title, &[(note, chart)], &options))
}
