//! Redis' clients, server and tests: the scripts in `systems/dynamo/conformance`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::install;
use crate::java::Project;
use crate::process::{Run, command};
use crate::system::{Check, SuiteOptions};
use crate::workspace::{in_root, kept_folder};

/// The version of redis-py.
const LIBRARY: &str = "8.2.1";

/// The release of Redis whose replies Synod gives.
const RELEASE: &str = "7.0.";

/// The program of Prometheus' exporter, and its package in Debian.
const EXPORTER: &str = "prometheus-redis-exporter";

/// The package of a Redis whose fields expire.
const CURRENT_SERVER: &str = "redis-server=8.8.0";

/// The package of a Valkey whose snapshots have a format of their own.
const CURRENT_VALKEY: &str = "valkey-server=9.1.0";

/// The parts of the suite.
const PARTS: [&str; 3] = ["differential", "tcl", "applications"];

/// The flags of the two modes.
const MODES: [&[&str]; 2] = [&["--leaderless"], &[]];

/// The applications that CI runs. They use scripts, blocking pops, locks and publishing.
const QUICK_APPLICATIONS: [&str; 4] = ["bullmq", "django-redis", "socket.io", "sentinel"];

/// The checks that CI runs.
pub const CHECKS: &[Check] = &[
    Check {
        name: "clients",
        about: "redis-cli and redis-py, with a password and TLS",
        run: |program| {
            install::debian("redis-cli", "redis-tools")?;
            install::debian("openssl", "openssl")?;
            script(install::python_with("redis", LIBRARY)?, "clients", program)?.run()
        },
    },
    Check {
        name: "differential",
        about: "3,000 random commands in each mode, beside a real Redis",
        run: |program| differential(program, ["3000", "1"]),
    },
    Check { name: "fields", about: "fields that expire, beside a current Redis", run: fields },
    Check {
        name: "follow",
        about: "a real Redis moves in under random writes",
        run: |program| script("python3".into(), "follow", program)?.arg(server()?).run(),
    },
    Check {
        name: "applications",
        about: "BullMQ, django-redis, socket.io and a failover on three consistent nodes",
        run: |program| applications(program, &QUICK_APPLICATIONS)?.run(),
    },
];

/// Runs more random commands, Redis' own tests, and all applications, also under faults.
pub fn suite(program: &Path, options: &SuiteOptions) -> Result<()> {
    let is_known = options.packages.iter().all(|part| PARTS.contains(&part.as_str()));
    ensure!(is_known, "--package takes one of {}", PARTS.join(", "));
    ensure!(options.run == "." && !options.build_only, "this suite takes only --package");
    let is_chosen =
        |part: &&str| options.packages.is_empty() || options.packages.iter().any(|it| it == part);
    PARTS.into_iter().filter(is_chosen).try_for_each(|part| match part {
        "differential" => differential(program, ["50000", "2"]),
        "applications" => {
            let exporter = install::unpacked(EXPORTER, EXPORTER)?;
            let mut script = applications(program, &[])?;
            script.arg("--redis").arg(server()?).arg("--exporter").arg(exporter);
            let classes = tempfile::tempdir()?;
            let java =
                Project::build(&[Project("systems/dynamo/conformance/lettuce")], classes.path())?;
            let class_path = java.get_args().last().context("java has a class path")?;
            script.arg("--lettuce").arg(class_path).arg("--leaderless").run()
        }
        _ => {
            install::debian("tclsh", "tcl")?;
            script("python3".into(), "suite", program)?.arg(source()?).run()
        }
    })
}

/// Returns Redis' server. Debian's package of that name starts a service, and has only a link to
/// this program, which acts by the name under which it is called.
pub fn server() -> Result<PathBuf> {
    let program = install::debian("redis-check-rdb", "redis-tools")?;
    let link = kept_folder("redis-server")?.join("redis-server");
    if !link.exists() {
        std::os::unix::fs::symlink(program, &link)?;
    }
    Ok(link)
}

fn differential(program: &Path, count_and_seed: [&str; 2]) -> Result<()> {
    let server = server()?;
    let version = command(&server, "--version").read()?;
    let is_same = version.contains(&format!("v={RELEASE}"));
    ensure!(is_same, "this check needs Redis {RELEASE}x, which Debian 12 has, and not {version}");
    MODES.into_iter().try_for_each(|mode| {
        let mut script = script("python3".into(), "differential", program)?;
        script.arg(&server).args(count_and_seed).args(mode).run()
    })
}

fn fields(program: &Path) -> Result<()> {
    let Some(server) = install::conda_or_skip("redis-server", CURRENT_SERVER)? else {
        return Ok(());
    };
    let mut comparison = script("python3".into(), "differential", program)?;
    comparison.arg(&server).args(["3000", "1", "--fields"]).run()?;
    let valkey = install::conda("valkey-server", CURRENT_VALKEY)?;
    for source in [server, valkey] {
        script("python3".into(), "follow", program)?.arg(source).run()?;
    }
    Ok(())
}

/// Installs the applications with these names, or else all, and returns the command that runs them.
fn applications(program: &Path, names: &[&str]) -> Result<Command> {
    install::require_node()?;
    in_root("python3", "-B systems/dynamo/conformance/applications.py --install")
        .args(names)
        .run()?;
    let mut script = script("python3".into(), "applications", program)?;
    script.args(names);
    Ok(script)
}

fn script(python: PathBuf, name: &str, program: &Path) -> Result<Command> {
    let mut script = in_root(python, &format!("-B systems/dynamo/conformance/{name}.py"));
    script.arg(program).arg(ports::reserve(40).to_string());
    Ok(script)
}

/// Returns the directory with the source of Redis, from Debian 12. The machine's own settings and
/// lists of packages stay as they are.
fn source() -> Result<PathBuf> {
    let folder = kept_folder("redis-source")?;
    let source = folder.join("source");
    if source.join("tests/test_helper.tcl").exists() {
        return Ok(source);
    }
    fs::create_dir_all(folder.join("lists/partial"))?;
    fs::create_dir_all(&source)?;
    let mut mirrors = command("apt-get", "indextargets --format $(REPO_URI)");
    let mirrors = mirrors.args(["Origin: Debian", "Codename: bookworm"]).read()?;
    let mirror = mirrors.lines().next().context("this needs Debian 12, after apt-get update")?;
    fs::write(folder.join("sources.list"), format!("deb-src {mirror} bookworm main\n"))?;
    for words in ["update", "source --download-only redis"] {
        let places =
            [("Etc::SourceList", "sources.list"), ("State::Lists", "lists"), ("Cache", "")];
        let option = |(name, place)| format!("-oDir::{name}={}", folder.join(place).display());
        let mut apt = command("apt-get", &format!("-qq -oDir::Etc::SourceParts=- {words}"));
        apt.args(places.map(option)).current_dir(&folder).run()?;
    }
    let mut files = fs::read_dir(&folder)?.flatten().map(|file| file.path());
    let archive = files.find(|path| path.to_string_lossy().ends_with(".orig.tar.gz"));
    let archive = archive.context("apt-get has fetched no source")?;
    command("tar", "--strip-components=1 -xf").arg(archive).current_dir(&source).run()?;
    Ok(source)
}
