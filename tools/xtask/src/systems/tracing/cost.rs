//! The CPU time that a traced system spends on exporting its spans.

use anyhow::{Context, Result, ensure};

use super::collector::{ACCEPTED_SPANS, Collector, count};
use crate::measure::{Benchmark, Contender, Round, Samples};
use crate::systems::etcd::cluster::Cluster;
use crate::systems::etcd::load;
use crate::workspace::find_or_build;

pub const COST: Benchmark = Benchmark {
    name: "cost",
    about: "the CPU time of synod-etcd without a collector, and at two sampling rates",
    has_peer: false,
    round: |round, samples| round.contenders.iter().try_for_each(|it| measure(round, it, samples)),
};

/// The name of each point, and its `--trace-one-in` if it has a collector.
const POINTS: [(&str, Option<u32>); 3] =
    [("no collector", None), ("1 request in 1,024", Some(1024)), ("every request", Some(1))];

/// The operations and their rates. A fixed rate keeps the sizes of batches equal at all points.
const LOADS: [(&str, u32); 2] = [("put", 1_000), ("get", 4_000)];

fn measure(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let etcd = find_or_build(&contender.program, "synod-etcd")?;
    for (point, one_in) in POINTS {
        if !round.size.includes(point) {
            continue;
        }
        let collector = Collector::start(&contender.program)?;
        let mut cluster = Cluster::new(&etcd, false, 3)?;
        if let Some(one_in) = one_in {
            let endpoint = format!("http://127.0.0.1:{}", collector.port);
            cluster.flags = format!("--otlp-endpoint={endpoint} --trace-one-in={one_in}");
        }
        cluster.start_all()?;
        for (operation, rate) in LOADS {
            let seconds = round.size.seconds;
            let words = format!("{operation} --clients=64 --rate={rate} --seconds={seconds}");
            let (report, cores) = load::measure(&etcd, &mut cluster, &words)?;
            ensure!(report["errors"] == 0, "requests have failed: {report}");
            let served = report["requests_per_second"].as_f64().context("no rate is reported")?;
            let figure = format!("CPU us/{operation}");
            samples.add_relative(contender.name, point, &figure, cores / served * 1e6);
        }
        let spans = count(collector.port, ACCEPTED_SPANS)?;
        ensure!(spans > 0.0 || one_in.is_none(), "no span has reached the collector");
        samples.add_detail(contender.name, point, "collected spans", spans);
    }
    Ok(())
}
