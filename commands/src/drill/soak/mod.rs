//! The procedure `soak`: the live data stays constant, so the nodes must not grow.
//!
//! A restart would hide a leak of memory or of descriptors, so the first node never has one.

mod chart;
mod load;
mod samples;

use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use model::NodeId;
use node::request_queue::lock;

use super::cluster::{Cluster, FOUNDERS, Step, at_gate};
use super::impairments::SYNC_DELAY;
use super::links::Condition;
use super::records::block_on;
use crate::failure::Failure;
use crate::file;
use crate::print::print_notice;
use load::{Client, Tally};
use samples::{Quantity, Sample};

const DEFAULT_SECONDS: u64 = 3600;

/// The time between two samples.
const INTERVAL: Duration = Duration::from_secs(5);

/// The samples of a round. Its fault lasts for the last three.
const ROUND: u64 = 12;
const FAULTY: u64 = 3;

/// The faults, which take turns.
const FAULTS: [Fault; 6] = [
    Fault::Kill(FOUNDERS[1]),
    Fault::Cut([FOUNDERS[0], FOUNDERS[1]]),
    Fault::Stop(FOUNDERS[2]),
    Fault::SlowDisk(FOUNDERS[0]),
    Fault::Cut([FOUNDERS[1], FOUNDERS[2]]),
    Fault::Pause(FOUNDERS[0]),
];

/// The flags of the procedure.
#[derive(Args)]
pub struct SoakFlags {
    /// The duration of the procedure soak. A node may still warm up in the first quarter
    /// [default: 3600]
    #[arg(long, value_name = "SECONDS", value_parser = value_parser!(u64).range(20..=31_536_000))]
    soak_seconds: Option<u64>,
    /// Write the soak's memory, disk, descriptors and latency as charts to this HTML file
    #[arg(long, value_name = "FILE")]
    soak_chart: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill(NodeId),
    Stop(NodeId),
    Pause(NodeId),
    SlowDisk(NodeId),
    Cut([NodeId; 2]),
}

impl SoakFlags {
    /// Refuses flags that would have no effect, or would fail only at the end.
    pub fn check(&self, is_chosen: bool) -> Result<(), Failure> {
        if !is_chosen && (self.soak_seconds.is_some() || self.soak_chart.is_some()) {
            return Err(Failure::new("--soak-seconds and --soak-chart need the procedure soak"));
        }
        if self.soak_chart.is_some() {
            chart::page("", &[]).map_err(Failure::new)?;
        }
        file::can_write_all([self.soak_chart.as_deref()])
    }
}

pub fn perform(cluster: &mut Cluster<'_>, flags: &SoakFlags) -> Step {
    FOUNDERS.iter().for_each(|node| cluster.stop_writing(*node));
    let connector = cluster.slots();
    let tally = &Mutex::new(Tally::default());
    let is_over = &AtomicBool::new(false);
    let mut samples = Vec::new();
    let seconds = flags.soak_seconds.unwrap_or(DEFAULT_SECONDS);
    let result = thread::scope(|scope| {
        for node in FOUNDERS {
            let address = cluster.machine(node).clients();
            let run = move || Client::new(node, address, connector).run(tally, is_over);
            scope.spawn(move || block_on(run()));
        }
        let result = observe(cluster, seconds, tally, &mut samples);
        is_over.store(true, Ordering::Relaxed);
        result
    });
    // The chart of a soak that has failed shows why.
    if let Some(path) = &flags.soak_chart {
        let page = chart::page(cluster.runbook.name(), &samples)?;
        file::write(path, page).map_err(|failure| failure.to_string())?;
    }
    result?;
    let tally = lock(tally);
    tally.check()?;
    print_notice(format_args!("soak: {tally}"));
    let levels = samples::levels(&samples);
    levels.iter().for_each(|level| print_notice(format_args!("soak: {level}")));
    let is_measured = |quantity| levels.iter().any(|level| level.quantity == quantity);
    if let Some(quantity) = Quantity::ALL.into_iter().find(|it| !is_measured(*it)) {
        return Err(format!("there are too few samples of {}", quantity.name()));
    }
    match levels.iter().find(|level| level.has_grown()) {
        Some(level) => Err(format!("it does not stay level: {level}")),
        None => Ok(()),
    }
}

/// Injects the faults, and takes the samples.
fn observe(
    cluster: &mut Cluster<'_>,
    seconds: u64,
    tally: &Mutex<Tally>,
    samples: &mut Vec<Sample>,
) -> Step {
    let began = Instant::now();
    let mut faults = FAULTS.into_iter().cycle();
    let mut fault = None;
    let mut count = 0;
    while began.elapsed().as_secs() < seconds {
        cluster.idle(INTERVAL)?;
        lock(tally).check()?;
        let latencies = lock(tally).take_latencies();
        let absent = fault.and_then(Fault::absent_node);
        samples.push(Sample::take(cluster, began.elapsed(), latencies, absent));
        count += 1;
        if count % ROUND == ROUND - FAULTY {
            if !lock(tally).take_progress() {
                return Err("a node has answered no request for a whole round".into());
            }
            let next = faults.next().expect("The faults repeat.");
            next.begin(cluster)?;
            fault = Some(next);
        } else if count % ROUND == 0 {
            fault.take().expect("Each round has a fault.").end(cluster)?;
            let done = began.elapsed().as_secs();
            print_notice(format_args!("soak: {done} of {seconds} s, {}", lock(tally)));
        }
    }
    fault.map_or(Ok(()), |fault| fault.end(cluster))
}

impl Fault {
    /// Returns the node that cannot answer meanwhile.
    fn absent_node(self) -> Option<NodeId> {
        match self {
            Fault::Kill(node) | Fault::Stop(node) | Fault::Pause(node) => Some(node),
            Fault::SlowDisk(_) | Fault::Cut(_) => None,
        }
    }

    fn begin(self, cluster: &mut Cluster<'_>) -> Step {
        cluster.shell.note(format_args!("the fault {self:?} begins"));
        match self {
            Fault::Kill(node) => cluster.kill(node)?,
            Fault::Stop(node) => cluster.stop(node)?,
            Fault::Pause(node) => cluster.job(node).pause(true),
            Fault::SlowDisk(node) => {
                cluster.gate(node)?.set_sync_delay(SYNC_DELAY).map_err(at_gate)?;
            }
            Fault::Cut(ends) => cluster.set_link(ends, &Condition::Closed),
        }
        Ok(())
    }

    fn end(self, cluster: &mut Cluster<'_>) -> Step {
        cluster.shell.note("the fault ends");
        match self {
            Fault::Kill(node) | Fault::Stop(node) => {
                cluster.launch(node, &[])?;
                cluster.stop_writing(node);
            }
            Fault::Pause(node) => cluster.job(node).pause(false),
            Fault::SlowDisk(node) => {
                cluster.gate(node)?.set_sync_delay(Duration::ZERO).map_err(at_gate)?;
            }
            Fault::Cut(ends) => cluster.set_link(ends, &Condition::Sound),
        }
        cluster.await_ready()
    }
}
