//! Google's client for Go, its tests, `cbt`, and random requests beside Google's emulator.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use super::servers::{Servers, go, go_program};
use crate::process::{Run, command};
use crate::system::{Check, SuiteOptions};
use crate::workspace::kept_folder;

/// The last version of `cbt` that is part of a tagged module. It brings a client of 2022.
const CBT: &str = "cloud.google.com/go/bigtable/cmd/cbt@v1.13.0";

/// The checks that CI runs.
pub const CHECKS: &[Check] = &[Check {
    name: "go-client",
    about: "Google's client for Go, and 300 random requests beside its emulator",
    run: |program| {
        let (client, servers) = (go_program()?, Servers::up(program, 3, "")?);
        command(&client, "client").arg(servers.address(0)).run()?;
        command(&client, &format!("differential {} 300 1", servers.address(1))).run()
    },
}];

type Part = fn(&Path, &SuiteOptions) -> Result<()>;

const PARTS: [(&str, Part); 3] =
    [("integration", integration), ("cbt", cbt), ("differential", differential)];

/// Runs the parts that `--package` names, or all.
pub fn suite(program: &Path, options: &SuiteOptions) -> Result<()> {
    let names = PARTS.map(|part| part.0);
    for name in &options.packages {
        ensure!(names.contains(&name.as_str()), "--package takes one of {}", names.join(", "));
    }
    ensure!(!options.build_only, "this suite takes only --package and --run");
    for (name, run) in PARTS {
        if options.packages.is_empty() || options.packages.contains(&name.into()) {
            run(program, options)?;
        }
    }
    Ok(())
}

/// The tests that are left out. Those of sessions use a fake server of their own. The next reads a
/// row of 5 MB, and the client takes 4 MiB from `BIGTABLE_EMULATOR_HOST`. The last gives a family a
/// type that is no aggregate, which Synod does not have.
const SKIPPED: &str = "Session|LargeReadsWritesAndScans|UpdateFamilyValueType";

/// Runs the client's own integration tests. They skip what the emulator does not have.
fn integration(program: &Path, options: &SuiteOptions) -> Result<()> {
    let tests = kept_folder("bigtable")?.join("integration");
    go("test -vet=off -c cloud.google.com/go/bigtable -o")?.arg(&tests).run()?;
    let servers = Servers::up(program, 3, "")?;
    // An empty environment names no project of Google's service.
    let words = format!("-test.v -test.skip {SKIPPED} -test.run");
    let mut run = for_emulator(command(tests, &words), &servers);
    run.arg(format!("^TestIntegration_.*(?:{})", options.run)).run()
}

/// Commands of `cbt`, each with the words of its output.
const SESSION: &[(&str, &str)] = &[
    ("createtable pages families=contents:maxversions=2,anchor splits=m", ""),
    ("ls", "pages"),
    ("setgcpolicy pages anchor maxage=3d or maxversions=1", ""),
    ("ls pages", "anchor (age() > 3d || versions() > 1) contents versions() > 2"),
    ("set pages com.example contents:html=old@1000 contents:html=new@2000", ""),
    ("set pages org.example contents:html=other@1000", ""),
    ("count pages", "2"),
    ("lookup pages com.example cells-per-column=1", r#"00:00:00.002000 "new""#),
    ("read pages regex=org.* columns=contents:html", r#"00:00:00.001000 "other""#),
    ("deletecolumn pages org.example contents html", ""),
    ("count pages", "1"),
    ("deleterow pages com.example", ""),
    ("count pages", "0"),
    ("createfamily pages language", ""),
    ("deletefamily pages anchor", ""),
    ("deleteallrows pages", ""),
    ("waitforreplication pages", "to be replicated."),
    ("deletetable pages", ""),
    ("ls", ""),
];

fn cbt(program: &Path, _: &SuiteOptions) -> Result<()> {
    let folder = kept_folder("bigtable")?;
    go("install")?.arg(CBT).env("GOBIN", &folder).run()?;
    let servers = Servers::up(program, 3, "")?;
    for (words, ending) in SESSION {
        // With a project and a file of credentials, it does not run gcloud.
        let line = format!("-project synod -instance local -creds /dev/null {words}");
        let output = for_emulator(command(folder.join("cbt"), &line), &servers).read()?;
        let found = Vec::from_iter(output.split_whitespace()).join(" ");
        let is_right = found.ends_with(ending) && found.is_empty() == ending.is_empty();
        ensure!(is_right, "`cbt {words}` has printed {found:?}, which should end with {ending:?}");
    }
    println!("{} commands of cbt have the expected output.", SESSION.len());
    Ok(())
}

/// The second cluster has such small limits that its tablets are compacted and split meanwhile.
fn differential(program: &Path, _: &SuiteOptions) -> Result<()> {
    for (seed, flags) in [(2, ""), (3, "--tiny")] {
        let (client, servers) = (go_program()?, Servers::up(program, 3, flags)?);
        command(client, &format!("differential {} 10000 {seed}", servers.address(0))).run()?;
    }
    Ok(())
}

/// Points one of Google's programs at the servers, so that it looks for no credentials.
fn for_emulator(mut client: Command, servers: &Servers) -> Command {
    client.env_clear().env("TZ", "UTC").env("BIGTABLE_EMULATOR_HOST", servers.address(0));
    client
}
