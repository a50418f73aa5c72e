//! The cost of discovery, as the catalogue grows.

use std::collections::BTreeMap;

use anyhow::Result;

use super::Mesh;
use crate::measure::{Benchmark, Round, Samples};
use crate::process::{Run, command};

pub const DISCOVERY: Benchmark = Benchmark {
    name: "discovery",
    about: "registrations, the delay of a change, and DNS, with 1,000 and 10,000 instances",
    has_peer: false,
    round: measure,
};

fn measure(round: &Round, samples: &mut Samples) -> Result<()> {
    for contender in &round.contenders {
        let folder = tempfile::tempdir()?;
        let mesh = Mesh::start(command(&contender.program, "up --no-example"), folder.path())?;
        let agents = [0, 10, 20].map(|it| format!("127.0.0.1:{}", mesh.port + it)).join(",");
        let points = [1000, 10_000].map(|count| (count, format!("{count} instances")));
        for (count, point) in points.iter().filter(|it| round.size.includes(&it.1)) {
            let size = format!("--instances {count} --seconds {}", round.size.seconds);
            let words = format!("bench --json --endpoints {agents} {size}");
            let figures: BTreeMap<String, f64> =
                serde_json::from_str(&command(&contender.program, &words).read()?)?;
            figures
                .iter()
                .for_each(|(name, value)| samples.add(contender.name, point, name, *value));
        }
    }
    Ok(())
}
