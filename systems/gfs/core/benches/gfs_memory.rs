//! Counts the bytes that each node of three holds for files with one chunk: `cargo bench -p gfs
//! --bench gfs_memory [FILES]`, with 100,000 files unless said otherwise.
//!
//! The nodes run in this process, on a simulated clock, and their disks store nothing. Each has the
//! names, the chunks and a replica of each. The master also has the locations of all replicas.

mod cluster;

use gfs::Settings;
use served::Served;

use cluster::{Cluster, MASTER, PAUSE};

/// The number of files that are written at once.
const CLIENTS: u64 = 200;

fn main() {
    let argument = std::env::args().skip(1).find(|argument| argument != "--bench");
    let files: u64 = argument.map_or(100_000, |it| it.parse().expect("FILES is a number."));
    let mut cluster = Cluster::start(0);
    cluster.run_for(PAUSE);
    for first in (0..files).step_by(CLIENTS as usize) {
        (first..files.min(first + CLIENTS)).for_each(|number| cluster.create(MASTER, number + 1));
        cluster.run_for(Settings::default().tick);
    }
    cluster.run_for(PAUSE);
    assert_eq!(cluster.closed, files, "Every file is written.");
    println!("{files} files with names of 20 bytes, and one chunk each");
    // Nodes may share bytes here. The master comes last, so it is charged for them.
    for (id, node) in cluster.nodes.into_iter().rev() {
        assert_eq!(node.leader(), Some(MASTER));
        let role = if id == MASTER { "master" } else { "follower" };
        let bytes = -allocation_counter::measure(|| drop(node)).bytes_current as f64;
        let (mib, each) = (bytes / f64::from(1 << 20), bytes / files as f64);
        println!("{role:8} {mib:7.1} MiB {each:5.0} bytes for each file");
    }
}
