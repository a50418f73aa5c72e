//! The costs of synchronising and of redoing. The program measures plain SQLite itself, so that
//! both use the same library.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;

use crate::measure::{Benchmark, Round, Samples, counted};
use crate::process::{Run, command};

/// The time of a synchronisation with a small and a large database.
pub const SYNC: Benchmark = Benchmark {
    name: "sync",
    about: "a synchronisation of 10 writes, with 1,000 rows and with --writes rows",
    has_peer: false,
    round: |round, samples| {
        let measure =
            |rows| measure(round, samples, &counted(rows, "row"), &format!("sync --rows {rows}"));
        [1_000, round.size.writes].into_iter().try_for_each(measure)
    },
};

/// The rate at which tentative writes are redone.
pub const REDO: Benchmark = Benchmark {
    name: "redo",
    about: "10,000 tentative writes that are undone and redone, beside plain SQLite",
    has_peer: false,
    round: |round, samples| measure(round, samples, "10,000 writes", "redo --writes 10000"),
};

/// Runs both benchmarks, for profile-guided optimisation.
pub fn train(program: &Path, profiles: &Path) -> Result<()> {
    ["bench sync", "bench redo"].into_iter().try_for_each(|arguments| {
        command(program, arguments).env("LLVM_PROFILE_FILE", profiles).run()
    })
}

fn measure(round: &Round, samples: &mut Samples, point: &str, arguments: &str) -> Result<()> {
    for contender in round.contenders.iter().filter(|_| round.size.includes(point)) {
        let mut bench = command(&contender.program, &format!("bench {arguments} --json --folder"));
        let figures: BTreeMap<String, f64> =
            serde_json::from_str(&bench.arg(std::env::temp_dir()).read()?)?;
        for (figure, value) in figures {
            samples.add(contender.name, point, &figure, value);
        }
    }
    Ok(())
}
