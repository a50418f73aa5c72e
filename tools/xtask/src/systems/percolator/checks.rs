//! The same commands against Google's emulator and against our Bigtable.

use anyhow::{Result, ensure};

use super::servers::Servers;
use crate::process::Run;
use crate::system::Check;

pub const CHECKS: &[Check] = &[
    Check {
        name: "emulator",
        about: "killed clients, an observer and a collection on Google's emulator",
        run: |program| exercise(&Servers::of_google(program)?),
    },
    Check {
        name: "bigtable",
        about: "the same on the Bigtable that `up` starts",
        run: |program| exercise(&Servers::of_synod(program)?),
    },
];

fn exercise(servers: &Servers) -> Result<()> {
    let index = "worker index documents contents --duplicates duplicates --until-idle";
    let changes = [
        (["set documents a contents x", "set documents b contents x"], "a"),
        (["delete documents a contents", "set documents c contents x"], "b"),
        (["delete documents b contents", "delete documents c contents"], ""),
    ];
    for (statements, expected) in changes {
        servers.client("transaction").args(statements).read()?;
        servers.client("collect --grace 0").read()?;
        servers.client(index).read()?;
        let cells = servers.client("scan duplicates --column canonical").read()?;
        let urls = String::from_iter(cells.lines().filter_map(|line| line.rsplit(' ').next()));
        ensure!(urls == expected, "after {statements:?}, the index has: {cells}");
    }
    servers.client("observers --remove index").read()?;
    servers.client("chaos --transactions 100").run()
}
