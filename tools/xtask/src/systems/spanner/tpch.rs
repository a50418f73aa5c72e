//! The time of TPC-H's queries. The script that takes it also compares their results.

use anyhow::{Result, bail, ensure};

use super::bench::Servers;
use super::clients::figure;
use super::suite::tpch_script;
use crate::measure::{Benchmark, Round, Samples};
use crate::process::Run;

/// The 22 queries.
pub const TPCH: Benchmark = Benchmark {
    name: "tpch",
    about: "TPC-H's 22 queries at scale 0.1; it fails if a result differs from PostgreSQL's",
    has_peer: true,
    round: measure,
};

const SCALE: &str = "0.1";
const QUERIES: usize = 22;

fn measure(round: &Round, samples: &mut Samples) -> Result<()> {
    let (own, peer) = match round.contenders[..] {
        [own, peer] | [peer, own] if peer.is_peer && !own.is_peer => (own, peer),
        _ => bail!("tpch compares one build with PostgreSQL: leave out --against and --no-peer"),
    };
    let servers = [Servers::start(own)?, Servers::start(peer)?];
    let report = tpch_script(servers.each_ref().map(Servers::port))?.arg(SCALE).read()?;
    let lines = Vec::from_iter(report.lines().filter(|line| line.contains(": same result")));
    ensure!(lines.len() == QUERIES, "the script has not timed every query:\n{report}");
    let mut totals = [0.0; 2];
    for (number, line) in (1..).zip(lines) {
        let [_result, _work, own_time, peer_time] = Vec::from_iter(line.split(", "))[..] else {
            bail!("`{line}` does not have two times");
        };
        let times = [figure(own_time, "")?, figure(peer_time, "PostgreSQL")?];
        for (side, contender) in [own, peer].into_iter().enumerate() {
            samples.add_detail(contender.name, &format!("query {number}"), "seconds", times[side]);
            totals[side] += times[side];
        }
    }
    for (contender, total) in [own, peer].into_iter().zip(totals) {
        samples.add(contender.name, "all queries", "seconds", total);
    }
    Ok(())
}
