//! The figures of a comparison, and how they are printed.

use std::fmt::{self, Display};

use serde::Serialize;
use simulator::timed::MILLIS;
use table::{Column, Table};

use super::{DEADLINE, INTERVAL, SINGLE_RUNS};

/// The requests at some nodes, and how many were answered in time.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Served {
    /// The requests.
    pub requests: u64,
    /// Those that were answered within the deadline.
    pub answered: u64,
}

impl Served {
    /// Counts a request.
    pub(super) fn count(&mut self, is_answered: bool) {
        self.requests += 1;
        self.answered += u64::from(is_answered);
    }

    /// Returns the answered share in per cent, or `None` without requests.
    pub fn percent(&self) -> Option<f64> {
        (self.requests > 0).then(|| 100.0 * self.answered as f64 / self.requests as f64)
    }
}

/// The figures of one protocol.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Figures {
    /// The protocol's name.
    pub protocol: &'static str,
    /// The messages per answered request, without those that an idle protocol sends.
    pub messages: f64,
    /// The messages per second that the protocol sends without requests.
    pub idle: f64,
    /// The median time until the answer, in virtual microseconds.
    pub latency: u64,
    /// The messages that the busiest node sends and receives, as a multiple of the average.
    pub load: f64,
    /// The requests at the other nodes after a node has crashed: the leader, if there is one.
    pub crash: Served,
    /// The time from the crash until every other node suspects the crashed one, in milliseconds.
    pub detection: Option<u64>,
    /// The requests on the smaller side of a partition, and on the larger one. For failure
    /// detectors, the nodes of each side, and how many of them suspect the whole other side.
    pub partition: [Served; 2],
    /// The guarantees that the protocol has violated in these runs, each with its fault.
    pub violations: Vec<String>,
    /// The system model that it assumes.
    pub assumes: String,
    /// The assumptions without which simulations see it break, as `synod sim --without` names them.
    pub needs: &'static [&'static str],
}

/// The figures of all protocols of a family.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Comparison {
    /// The family.
    pub family: &'static str,
    /// What clients ask for, as a plural.
    pub what: &'static str,
    /// The number of nodes.
    pub nodes: usize,
    /// The figures.
    pub rows: Vec<Figures>,
}

impl Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_scenario(f)?;
        let is_detector = self.family == "detector";
        match is_detector {
            true => self.write_detectors(f)?,
            false => self.write_served(f)?,
        }
        writeln!(f, "\nassumptions")?;
        for row in &self.rows {
            write!(f, "  {:<22} {}", row.protocol, row.assumes)?;
            match row.needs {
                [] => writeln!(f)?,
                needs => writeln!(f, "; breaks without: {}", needs.join(", "))?,
            }
        }
        let violations = self.rows.iter().flat_map(|row| {
            row.violations
                .iter()
                .map(move |violation| format!("  {:<22} {violation}", row.protocol))
        });
        let violations: Vec<String> = violations.collect();
        if !violations.is_empty() {
            writeln!(f, "\nviolations outside these assumptions\n{}", violations.join("\n"))?;
        }
        f.write_str(match is_detector {
            true => {
                "\nload: messages at the busiest node, as a multiple of the average. crash: the \
                 time until all other nodes suspect the crashed one. partition: the nodes of the \
                 smaller and of the larger side that suspect the whole other side."
            }
            false => {
                "\nmessages: per answered request, without idle ones. µs: the median time until \
                 the answer. load: messages at the busiest node, as a multiple of the average. \
                 partition: answered on the smaller and on the larger side."
            }
        })
    }
}

impl Comparison {
    /// Writes what happens in the runs.
    fn write_scenario(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (nodes, smaller) = (self.nodes, (self.nodes - 1) / 2);
        let (deadline, interval) = (DEADLINE / MILLIS, INTERVAL / MILLIS);
        let separated = match smaller {
            0 => "there is no partition".to_string(),
            1 => "a partition separates one node from the rest".to_string(),
            more => format!("a partition separates {more} nodes from the rest"),
        };
        let nodes = if nodes == 1 { "1 node".to_string() } else { format!("{nodes} nodes") };
        match self.family {
            "detector" => writeln!(
                f,
                "{nodes} without clients, and heartbeats or pings every 10 ms. In one run, a node \
                 crashes; in another, {separated}."
            ),
            "commit" => writeln!(
                f,
                "{nodes}, one transaction in which all vote yes; {SINGLE_RUNS} runs with a fault, \
                 a little later in each. An answer counts if it takes at most {deadline} ms. In \
                 one half of the runs, a node crashes; in the other, {separated}."
            ),
            _ => writeln!(
                f,
                "{nodes}, a request every {interval} ms. An answer counts if it takes at most \
                 {deadline} ms. In one run, the leader or n0 crashes; in another, {separated}."
            ),
        }
    }

    fn write_served(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut table = Table::new([
            Column::left(self.what, 24),
            Column::right("messages", 9),
            Column::right("idle/s", 8),
            Column::right("µs", 8),
            Column::right("load", 6),
            Column::right("after crash", 12),
            Column::right("partition", 12),
            Column::right("violates", 9),
        ]);
        for row in &self.rows {
            table.push([
                &row.protocol,
                &format!("{:.1}", row.messages),
                &format!("{:.0}", row.idle),
                &row.latency,
                &format!("{:.1}", row.load),
                &percent(&row.crash),
                &row.both_sides(),
                &row.violates(),
            ]);
        }
        write!(f, "\n{table}")
    }

    fn write_detectors(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut table = Table::new([
            Column::left(self.what, 24),
            Column::right("messages/s", 10),
            Column::right("load", 6),
            Column::right("crash", 8),
            Column::right("partition", 12),
            Column::right("violates", 9),
        ]);
        for row in &self.rows {
            let crash = row.detection.map_or("-".to_string(), |time| format!("{time} ms"));
            let (idle, load) = (format!("{:.0}", row.idle), format!("{:.1}", row.load));
            table.push([&row.protocol, &idle, &load, &crash, &row.both_sides(), &row.violates()]);
        }
        write!(f, "\n{table}")
    }
}

impl Figures {
    fn both_sides(&self) -> String {
        let [smaller, larger] = &self.partition;
        format!("{} / {}", percent(smaller), percent(larger))
    }

    fn violates(&self) -> &'static str {
        if self.violations.is_empty() { "" } else { "yes" }
    }
}

fn percent(served: &Served) -> String {
    served.percent().map_or("-".to_string(), |percent| format!("{percent:.0}%"))
}
