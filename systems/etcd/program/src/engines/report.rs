//! The figures of all engines as a table and as a chart.

use std::fmt::{self, Display};

use commands::failure::{Failure, LIVENESS_VIOLATION, UNKNOWN};
use draw::{Options, Series, Shape};
use serde::Serialize;
use table::{Column, Table};

use super::figures::{BUCKET, Figures};
use super::run::VALUE_SIZE;

/// The comparison of the store's engines.
#[derive(Debug, Serialize)]
pub struct EngineReport {
    pub(super) clients: usize,
    pub(super) rounds: u64,
    pub(super) rows: Vec<Row>,
}

/// One engine in one kind of run.
#[derive(Debug, Serialize)]
pub(super) struct Row {
    pub engine: &'static str,
    pub is_real: bool,
    pub nodes: usize,
    #[serde(flatten)]
    pub figures: Option<Figures>,
    /// Why the engine cannot run with this number of nodes.
    pub skipped: Option<String>,
    /// Why a run has failed.
    pub error: Option<String>,
}

impl EngineReport {
    /// Returns the exit code as an error if a run has failed, or has not recovered.
    ///
    /// # Errors
    /// The error has no text, because the report has the reason.
    pub fn outcome(&self) -> Result<(), Failure> {
        let is_stuck =
            |row: &Row| row.figures.as_ref().is_some_and(|it| it.recovery_seconds.is_none());
        if self.rows.iter().any(|row| row.error.is_some()) {
            return Err(Failure::verdict(UNKNOWN));
        }
        match self.rows.iter().any(is_stuck) {
            true => Err(Failure::verdict(LIVENESS_VIOLATION)),
            false => Ok(()),
        }
    }

    /// Returns a caption and the chart of the real rates over time, if there are any.
    pub fn chart(&self) -> Option<(String, String)> {
        let line = |(group, row): (usize, &Row)| {
            let points = row.figures.as_ref()?.timeline.clone();
            Some(Series { name: row.engine.into(), shape: Shape::Line, group, points })
        };
        let rows = self.rows.iter().filter(|row| row.is_real).enumerate();
        let series: Vec<Series> = rows.filter_map(line).collect();
        let title = "synod-etcd on each engine, before and after its leader is killed";
        let (x, y) = ("seconds since the kill", "puts per second");
        let caption = format!(
            "Real processes on one machine. Clients: {}. Each point counts the puts of {} ms.",
            self.clients,
            BUCKET.as_millis()
        );
        let chart = draw::chart(title, x, y, &series, &Options::default());
        (!series.is_empty()).then_some((caption, chart))
    }
}

impl Display for EngineReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (clients, s) = (self.clients, if self.clients == 1 { "" } else { "s" });
        writeln!(
            f,
            "synod-etcd on each engine: {clients} client{s}, puts of {VALUE_SIZE} bytes, \
             then the leader is killed.\n"
        )?;
        let mut table = Table::new([
            Column::left("engine", 0),
            Column::right("nodes", 5),
            Column::right("puts/s", 7),
            Column::right("share", 6),
            Column::right("median", 8),
            Column::right("99 %", 8),
            Column::right("messages", 8),
            Column::right("bytes", 6),
            Column::right("processor", 9),
            Column::right("recovery", 8),
            Column::right("then/s", 7),
        ]);
        let mut section = None;
        for row in &self.rows {
            if section.replace(row.is_real) != Some(row.is_real) {
                table.push_remark(if row.is_real { "real" } else { "simulated" }, "");
            }
            push(&mut table, row);
        }
        write!(
            f,
            "{table}\n\
             share: of Raft's rate. messages, bytes: between the nodes, per put.\n\
             processor: the time of all nodes per put.\n\
             recovery: from the kill until a later put is acknowledged. then/s: the rate then."
        )?;
        if self.rows.iter().any(|row| !row.is_real) {
            f.write_str("\nA simulated packet takes 0.1 to 0.3 ms, and a sync 0.2 to 1 ms.")?;
        }
        Ok(())
    }
}

fn push(table: &mut Table<11>, row: &Row) {
    let name = format!("  {}", row.engine);
    let Some(figures) = &row.figures else {
        return table
            .push_remark(&name, row.error.as_ref().or(row.skipped.as_ref()).map_or("", |it| it));
    };
    let show = |figure: Option<f64>, digits: usize, unit: &str| {
        figure.map_or("-".into(), |figure| format!("{figure:.digits$}{unit}"))
    };
    table.push([
        &name,
        &row.nodes,
        &show(Some(figures.puts_per_second), 0, ""),
        &show(figures.share_of_raft, 2, ""),
        &show(Some(figures.p50_us / 1e3), 1, " ms"),
        &show(Some(figures.p99_us / 1e3), 1, " ms"),
        &show(figures.messages_per_put, 2, ""),
        &show(figures.bytes_per_put, 0, ""),
        &show(figures.processor_us_per_put, 0, " µs"),
        &figures.recovery_seconds.map_or("none".into(), |time| format!("{time:.2} s")),
        &show(figures.puts_per_second_after, 0, ""),
    ]);
    if figures.errors > 0 {
        table.push_remark("", format_args!("{} puts failed before the kill", figures.errors));
    }
}
