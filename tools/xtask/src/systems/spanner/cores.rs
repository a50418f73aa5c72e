//! The share of a transaction's processor time that stays on one thread, and the ceiling that
//! follows from it. Processor time shows that on a machine with few cores too.

use std::collections::BTreeMap;

use anyhow::Result;

use super::bench::{WORKLOADS, initialize};
use super::clients::{figure, pgbench};
use super::cluster::Cluster;
use crate::measure::{Benchmark, Contender, Round, Samples};
use crate::process::Run;

/// The benchmark.
pub const CORES: Benchmark = Benchmark {
    name: "cores",
    about: "the processor time of pgbench on a node's event loop, and on its other threads",
    has_peer: false,
    round: |round, samples| round.contenders.iter().try_for_each(|it| cores(round, it, samples)),
};

const EVENT_LOOP: &str = "event-loop";

/// The thread that passes calls to the event loop. It also serves some clients.
const FIRST_THREAD: &str = "clients";

const MICROS_PER_SECOND: f64 = 1e6;

fn cores(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let cluster = Cluster::start(&contender.program, |_| {})?;
    let (port, node) = (cluster.ports[0], &cluster.nodes[0]);
    initialize(round, port)?;
    for workload in WORKLOADS.into_iter().filter(|it| round.size.includes(it)) {
        let words = format!("-b {workload} -M prepared -c 16 -n --max-tries=0");
        let run = |seconds| pgbench(port, &format!("{words} -T {seconds}"))?.read();
        // The leaders move to this node meanwhile.
        run(2)?;
        let before = node.cpu_seconds_by_thread()?;
        let report = run(round.size.seconds)?;
        let after = node.cpu_seconds_by_thread()?;
        let count = figure(&report, "number of transactions actually processed:")?;
        let mut micros = BTreeMap::new();
        for (name, seconds) in &after {
            let used = seconds - before.get(name).unwrap_or(&0.0);
            micros.insert(name.as_str(), used * MICROS_PER_SECOND / count);
        }
        let (all, serial) = (micros.values().sum::<f64>(), micros[EVENT_LOOP]);
        let mut detail =
            |figure, value| samples.add_detail(contender.name, workload, figure, value);
        detail("transactions/s", figure(&report, "tps =")?);
        detail("µs on the first thread for clients", micros[FIRST_THREAD]);
        let mut add = |figure, value| samples.add(contender.name, workload, figure, value);
        add("µs on all threads", all);
        add("µs on the event loop", serial);
        add("event loop, % of all", 100.0 * serial / all);
        add("ceiling, transactions/s", MICROS_PER_SECOND / serial);
    }
    Ok(())
}
