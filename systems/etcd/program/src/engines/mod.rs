//! Compares the engines of the store under the same load and the same fault, in the simulator and
//! as real processes.

mod figures;
mod real;
mod report;
mod run;
mod simulated;

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;

use children::MAX_NODES;
use clap::{Args, ValueEnum, value_parser};
use commands::failure::Failure;
use commands::file;
use commands::print::print_report;
use commands::watch::{ProgressLine, interrupt};
use server::StoreOrder;

use figures::Figures;
pub use report::EngineReport;
use report::Row;
use run::Run;
pub use simulated::{crash, exhibit_of};

/// The arguments of `synod-etcd engines`.
#[derive(Args)]
#[command(after_help = "`synod compare order` prints the same table after that of the protocols.")]
pub struct Engines {
    /// The number of nodes [default: the fewest that tolerate one fault]
    #[arg(long)]
    nodes: Option<usize>,
    /// Write a chart of the real rates over time to this file (.html)
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    flags: EngineFlags,
}

/// The flags that choose the engines and their load.
#[derive(Args, Default, PartialEq)]
pub struct EngineFlags {
    /// Measure only these parts
    #[arg(long, value_name = "PARTS", value_delimiter = ',')]
    only: Vec<Part>,
    /// Measure only these engines
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = crate::serve::order())]
    engines: Vec<StoreOrder>,
    /// How many clients there are. Each waits for a response before its next put [default: 64]
    #[arg(long, value_parser = value_parser!(u16).range(1..=1024))]
    clients: Option<u16>,
    /// How many seconds real processes are measured before the kill [default: 3]
    #[arg(long, value_parser = value_parser!(u64).range(1..=60))]
    seconds: Option<u64>,
    /// How often all engines are measured, in turns [default: 1]
    #[arg(long, value_parser = value_parser!(u64).range(1..=20))]
    rounds: Option<u64>,
    /// The directory on whose disk the nodes keep their logs for a while [default: the temporary
    /// one]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

/// A part of `synod compare order`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Part {
    /// All protocols of the family, without synod-etcd
    Protocols,
    /// synod-etcd on each consensus engine, in the simulator
    Simulated,
    /// synod-etcd on each consensus engine, as real processes
    Real,
}

impl Engines {
    /// Measures and prints.
    pub fn run(self) -> Result<(), Failure> {
        if self.flags.only.contains(&Part::Protocols) {
            return Err(Failure::new("only `synod compare order` has the part protocols"));
        }
        self.flags.check()?;
        self.flags.check_chart(self.chart.is_some())?;
        file::Output::Drawing.check(self.chart.as_deref())?;
        let report = self.flags.measure(self.nodes)?;
        print_report(&report, self.json)?;
        if let Some((file, chart)) = self.chart.as_ref().zip(report.chart()) {
            file::write(
                file,
                draw::gallery("The engines of synod-etcd", &[chart], &<_>::default()),
            )?;
        }
        report.outcome()
    }
}

impl EngineFlags {
    /// Returns whether any of these flags is given.
    pub fn is_given(&self) -> bool {
        *self != EngineFlags::default()
    }

    /// Returns whether a part is measured.
    pub fn has(&self, part: Part) -> bool {
        self.only.is_empty() || self.only.contains(&part)
    }

    /// Checks that each flag belongs to a part that is measured.
    ///
    /// # Errors
    /// Names the part that `--only` lacks.
    pub fn check(&self) -> Result<(), Failure> {
        let has_load = !self.engines.is_empty() || self.clients.is_some() || self.rounds.is_some();
        if (self.seconds.is_some() || self.data.is_some()) && !self.has(Part::Real) {
            Err(Failure::new("--seconds and --data are for real processes: add real to --only"))
        } else if has_load && !self.has(Part::Real) && !self.has(Part::Simulated) {
            let text = "--engines, --clients and --rounds need simulated or real in --only";
            Err(Failure::new(text))
        } else {
            Ok(())
        }
    }

    /// Checks that there will be a chart of the engines, if one is wanted.
    ///
    /// # Errors
    /// Fails if no real processes are measured.
    pub fn check_chart(&self, is_wanted: bool) -> Result<(), Failure> {
        match is_wanted && !self.has(Part::Real) {
            true => Err(Failure::new("the chart shows real processes: add real to --only")),
            false => Ok(()),
        }
    }

    /// Measures the engines in turns, so that a change of the machine affects all of them. Without
    /// `nodes`, each engine has its usual number.
    ///
    /// # Errors
    /// Fails after Ctrl-C. The failure of a run is in the report.
    pub fn measure(&self, nodes: Option<usize>) -> Result<EngineReport, Failure> {
        let (clients, rounds) = (self.clients.unwrap_or(64).into(), self.rounds.unwrap_or(1));
        let is_chosen =
            |order: &&StoreOrder| self.engines.is_empty() || self.engines.contains(order);
        let mut all: Vec<(StoreOrder, Row, Vec<Run>)> = Vec::new();
        for part in [Part::Simulated, Part::Real].into_iter().filter(|part| self.has(*part)) {
            let orders = StoreOrder::ALL.iter().filter(is_chosen);
            all.extend(orders.map(|&order| (order, empty_row(order, part, nodes), Vec::new())));
        }
        let (mut line, stop, count) = (ProgressLine::new(), interrupt(), all.len());
        for round in 0..rounds {
            for (index, (order, row, runs)) in all.iter_mut().enumerate() {
                if row.skipped.is_some() || row.error.is_some() {
                    continue;
                }
                let (step, steps) = (round as usize * count + index + 1, rounds as usize * count);
                let kind = if row.is_real { "real processes" } else { "simulated" };
                line.show(format_args!("{step} of {steps}: {order}, {kind}"));
                match self.run(*order, row, clients, round) {
                    Ok(run) => runs.push(run),
                    Err(why) => row.error = Some(why),
                }
                if stop.load(Ordering::Relaxed) {
                    line.clear();
                    return Err(Failure::new("stopped by Ctrl-C"));
                }
            }
        }
        line.clear();
        Ok(EngineReport { clients, rounds, rows: with_figures(all) })
    }

    fn run(&self, order: StoreOrder, row: &Row, clients: usize, round: u64) -> Result<Run, String> {
        let (nodes, time) = (row.nodes as u16, Duration::from_secs(self.seconds.unwrap_or(3)));
        let folder = self.data.clone().unwrap_or_else(std::env::temp_dir);
        match row.is_real {
            true => real::run(order, nodes, clients, time, &folder),
            false => simulated::run(order, nodes, clients, round + 1),
        }
    }
}

/// Returns a row without figures. It is skipped if the engine cannot have this number of nodes.
fn empty_row(order: StoreOrder, part: Part, nodes: Option<usize>) -> Row {
    let nodes = nodes.unwrap_or(order.usual_nodes().into());
    let skipped = match (3..=MAX_NODES).contains(&nodes) {
        true => order.check_nodes(nodes).err().map(|error| error.to_string()),
        false => Some(format!("the comparison needs 3 to {MAX_NODES} nodes")),
    };
    let is_real = part == Part::Real;
    Row { engine: order.name(), is_real, nodes, figures: None, skipped, error: None }
}

/// Returns the rows with the figures of their runs. Raft comes first in each part.
fn with_figures(all: Vec<(StoreOrder, Row, Vec<Run>)>) -> Vec<Row> {
    let (mut rows, mut raft) = (Vec::new(), [None; 2]);
    for (order, mut row, runs) in all {
        if row.error.is_none() && !runs.is_empty() {
            let (mut figures, raft) = (Figures::of(&runs), &mut raft[usize::from(row.is_real)]);
            if order == StoreOrder::Raft && figures.puts > 0 {
                *raft = Some(figures.puts_per_second);
            }
            figures.share_of_raft = raft.map(|raft: f64| figures.puts_per_second / raft);
            row.figures = Some(figures);
        }
        rows.push(row);
    }
    rows
}
