//! Measures the core of a chunkserver without a seat, and that of the master, in a cluster at rest:
//! `cargo bench -p gfs --bench gfs_roles [WORKERS]`, with 1,000 workers unless said otherwise.
//!
//! Each worker writes the same number of files first, so each holds about as many replicas in a
//! cluster of any size. Every line of the output has a figure, a colon, and its value.

mod cluster;

use std::time::Duration;

use gfs::Settings;
use model::NodeId;
use replica::workers::FIRST_WORKER;

use cluster::{Cluster, MASTER, PAUSE};

const FILES_PER_WORKER: u64 = 30;

/// The time in which all workers get their leases.
const START: Duration = Duration::from_secs(3);

const MEASURED: Duration = Duration::from_secs(10);

fn main() {
    let argument = std::env::args().skip(1).find(|argument| argument != "--bench");
    let count: u16 = argument.map_or(1000, |it| it.parse().expect("WORKERS is a number."));
    let workers = Vec::from_iter((0..count).map(|index| NodeId(FIRST_WORKER.0 + index)));
    let mut cluster = Cluster::start(count);
    cluster.run_for(START);
    let mut files = 0;
    for _ in 0..FILES_PER_WORKER {
        for worker in &workers {
            files += 1;
            cluster.create(*worker, files);
        }
        cluster.run_for(Settings::default().tick);
    }
    cluster.run_for(PAUSE);
    assert_eq!(cluster.closed, files, "Every file is written.");
    cluster.messages.clear();
    cluster.busy = Duration::ZERO;
    cluster.run_for(MEASURED);

    let (seconds, count) = (MEASURED.as_secs_f64(), f64::from(count));
    let messages: u64 = workers.iter().map(|worker| cluster.messages[worker]).sum();
    let mut kibibytes = |node: &NodeId| {
        let process = cluster.nodes.remove(node);
        -allocation_counter::measure(|| drop(process)).bytes_current as f64 / 1024.0
    };
    let of_workers: f64 = workers.iter().map(&mut kibibytes).sum();
    let of_master = kibibytes(&MASTER);
    println!("messages/s of a chunkserver: {:.1}", messages as f64 / seconds / count);
    println!("KiB of a chunkserver: {:.1}", of_workers / count);
    println!("messages/s of the master: {:.0}", cluster.messages[&MASTER] as f64 / seconds);
    println!("KiB of the master: {of_master:.0}");
    println!("% of a core for the master: {:.2}", 100.0 * cluster.busy.as_secs_f64() / seconds);
}
