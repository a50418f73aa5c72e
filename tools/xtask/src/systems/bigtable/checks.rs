//! Google's client for Go, its tests, `cbt`, and random requests beside Google's emulator.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use super::servers::{Servers, go, go_program};
use crate::process::{Run, command};
use crate::system::{Check, SuiteOptions};
use crate::workspace::{kept_folder, root};

/// The last version of `cbt` that is part of a tagged module. It brings a client of 2022.
const CBT: &str = "cloud.google.com/go/bigtable/cmd/cbt@v1.13.0";

/// The checks that CI runs.
pub const CHECKS: &[Check] = &[Check {
    name: "go-client",
    about: "Google's Go clients for data and administration, and 300 requests beside its emulator",
    run: |program| {
        let (client, servers) = (go_program()?, Servers::up(program, 3, "")?);
        command(&client, "client").arg(servers.address(0)).run()?;
        command(&client, "admin").arg(servers.address(2)).run()?;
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

/// The module of Google's client.
const CLIENT: &str = "cloud.google.com/go/bigtable";

/// The tests that are left out. The last gives a family a type that is no aggregate, which Synod
/// does not have. The others pass without a request to Synod.
const SKIPPED: &str =
    "Session|WithEmulatorHost|InstanceUpdate|InstanceAdminClient|UpdateFamilyValueType";

/// The changes that let two more tests run against `BIGTABLE_EMULATOR_HOST`: the client takes rows
/// above 4 MiB, as from Google's service, and the test of `PingAndWarm` does not skip itself.
const CHANGES: [(&str, &str, &str); 2] = [
    (
        "internal/option/option.go",
        "+schemeRemoved, ",
        "+schemeRemoved, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<28)), ",
    ),
    ("integration_test.go", r#"t.Skip("emulator doesn't support PingAndWarm")"#, "t.Log()"),
];

/// Builds the tests of a changed copy of the client.
fn build_tests() -> Result<PathBuf> {
    let folder = kept_folder("bigtable")?;
    let [copy, module, tests] = ["client", "client.mod", "integration"].map(|it| folder.join(it));
    go("mod download")?.arg(CLIENT).read()?;
    let original = go("list -m -f {{.Dir}}")?.arg(CLIENT).read()?;
    _ = fs::remove_dir_all(&copy);
    command("cp", "-R").arg(original.trim()).arg(&copy).read()?;
    command("chmod", "-R u+w").arg(&copy).read()?;
    for (file, old, new) in CHANGES {
        let text = fs::read_to_string(copy.join(file))?;
        ensure!(text.contains(old), "{file} of Google's client no longer has `{old}`");
        fs::write(copy.join(file), text.replace(old, new))?;
    }
    let own = root().join("systems/bigtable/conformance");
    let replacement = format!("\nreplace {CLIENT} => {copy:?}\n");
    fs::write(&module, fs::read_to_string(own.join("go.mod"))? + &replacement)?;
    fs::copy(own.join("go.sum"), module.with_extension("sum"))?;
    go("test -vet=off -c -modfile")?.arg(module).arg("-o").arg(&tests).arg(CLIENT).run()?;
    Ok(tests)
}

/// Runs the client's own integration tests. They skip what the emulator does not have.
fn integration(program: &Path, options: &SuiteOptions) -> Result<()> {
    let (tests, servers) = (build_tests()?, Servers::up(program, 3, "")?);
    // An empty environment names no project of Google's service. The tests run one at a time,
    // because one of them gives all its requests 2 s together.
    let words = format!("-test.v -test.parallel 1 -test.skip {SKIPPED} -test.run");
    let mut run = for_emulator(command(tests, &words), &servers);
    let output = run.arg(format!("^TestIntegration_.*(?:{})", options.run)).read()?;
    print!("{output}");
    ensure!(output.contains("--- PASS: "), "no test has run: check --run");
    Ok(())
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
