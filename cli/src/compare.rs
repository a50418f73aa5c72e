//! `synod compare`: the protocols of a family, side by side.

use std::path::PathBuf;

use clap::Args;
use commands::failure::Failure;
use commands::file;
use commands::print::{print_json, print_line};
use draw::{Options, Series, Shape};
use serde_json::json;
use synod_etcd::{EngineFlags, Part};

const HELP: &str = "\
All protocols of the family are simulated with the same clients: without faults, with a crash, and
with a partition. For the family order, a second table follows: synod-etcd on each of its engines,
simulated and as real processes on this machine, under the same puts until its leader is killed.
That takes about a minute. The flags under Engines belong to it.

  synod compare mutex --chart mutex.html
  synod compare order --chart order.html
  synod compare order --only protocols              only the first table
  synod compare order --only real --rounds 3        only real processes, three times in turns";

/// The family to compare.
#[derive(Args)]
#[command(after_help = HELP)]
pub struct Compare {
    /// mutex, broadcast, commit, order, register or detector
    family: String,
    /// The number of nodes [default: 5; for an engine, the fewest that tolerate one fault]
    #[arg(long)]
    nodes: Option<usize>,
    /// Write a chart of the messages over the number of nodes to this file (.html), and one of the
    /// engines' rates over time
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten, next_help_heading = "Engines")]
    engines: EngineFlags,
}

/// The number of nodes of each protocol.
const USUAL_NODES: usize = 5;

/// The numbers of nodes in the chart.
const SIZES: [usize; 4] = [3, 5, 7, 9];

impl Compare {
    /// Measures and prints.
    pub fn run(self) -> Result<(), Failure> {
        file::Output::Drawing.check(self.chart.as_deref())?;
        let is_order = self.family.eq_ignore_ascii_case("order");
        if !is_order && self.engines.is_given() {
            return Err(Failure::new("only the family order has engines: leave out their flags"));
        }
        self.engines.check()?;
        let (mut line, mut charts) = (json!({ "family": "order" }), Vec::new());
        if self.engines.has(Part::Protocols) {
            let nodes = self.nodes.unwrap_or(USUAL_NODES);
            let comparison = lab::compare::compare(&self.family, nodes).map_err(Failure::new)?;
            line = json!(comparison);
            if !self.json {
                print_line(&comparison);
            }
            if self.chart.is_some() {
                charts.push(chart(&self.family, comparison.what)?);
            }
        } else {
            self.engines.check_chart(self.chart.is_some())?;
        }
        let mut outcome = Ok(());
        if is_order && (self.engines.has(Part::Simulated) || self.engines.has(Part::Real)) {
            let report = self.engines.measure(self.nodes)?;
            line["engines"] = json!(report);
            if !self.json {
                print_line(format_args!("\n{report}"));
            }
            charts.extend(report.chart());
            outcome = report.outcome();
        }
        if self.json {
            print_json(&line)?;
        }
        if let Some(file) = &self.chart {
            let title = format!("{}: the protocols side by side", self.family);
            file::write(file, draw::gallery(&title, &charts, &Options::default()))?;
        }
        outcome
    }
}

/// Returns a caption and a chart: a line for each protocol, with its measured points.
fn chart(family: &str, what: &str) -> Result<(String, String), Failure> {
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
    Ok((note, chart))
}
