//! Every program is operated in the same way: docs/operations/settings.md is the contract.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::{DEADLINE, PORTS_PER_NODE, Running, free_ports};

/// The servers other than `up`, each with the least that its file must have.
const SERVERS: &[(&str, &str, &str)] = &[
    ("bayou", "serve", "data: d"),
    ("bigtable", "serve", "data: d\ngfs: 127.0.0.1:1\nlocks: 127.0.0.1:1"),
    ("coda", "serve", "data: d\ngfs: 127.0.0.1:1\ntoken-file: secret"),
    ("coda", "mount", "dir: d\ntoken-file: secret"),
    ("dynamo", "serve", "data: d"),
    ("etcd", "serve", "data: d"),
    ("gfs", "serve", "data: d\ntrust-user-name: true"),
    ("kerberos", "serve", "data: d\nmaster-key-file: secret"),
    ("mapreduce", "serve", "data: d\ntoken-file: secret"),
    ("mesh", "serve", "store: 127.0.0.1:1"),
    ("mesh", "proxy", "listen: 127.0.0.1:2\nto: 127.0.0.1:1"),
    ("nfs", "serve", "data: d\ngfs: 127.0.0.1:1"),
    ("percolator", "worker", "name: a\ntable: b\ncolumn: c\nrun: cat"),
    ("percolator", "collect", "repeat: true"),
    ("rpc", "serve", "data: d"),
    ("spanner", "serve", "data: d"),
    ("tracing", "serve", "data: d"),
    ("zookeeper", "serve", "data: d"),
];

/// The commands without `--json`. Most print nothing or a file, or start another program.
const WITHOUT_JSON: &[&str] = &[
    "etcd migrate",
    "etcd quorum",
    "gfs mkdir",
    "gfs mv",
    "gfs rm",
    "gfs undelete",
    "mapreduce hadoop",
    "mesh example",
    "rpc example",
    "rpc generate",
    "zookeeper start",
];

/// The flags that name a cluster, and may only be aliases of `--endpoints`.
const ALIASES: &[&str] = &["bigtable", "binder"];

/// A directory in which the program of a system runs.
struct Machine {
    system: &'static str,
    directory: TempDir,
}

#[test]
fn every_system_is_under_the_contract() {
    let entries = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../systems")).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    assert_eq!(BTreeSet::from_iter(names), systems().map(String::from).collect());
}

#[test]
fn an_empty_variable_does_not_switch_a_login_off_silently() {
    for name in ["REQUIREPASS", "SERVE_REQUIREPASS_FILE", "PEER_TOKEN_FILE"] {
        let report =
            Machine::new("dynamo").run(&format!("@{name}="), "config check -- --data d", 0);
        assert!(report.contains(&format!("{name} is ignored: it is empty")), "{report}");
    }
}

#[test]
fn every_server_reads_a_file_and_variables_and_can_be_checked() {
    let clusters = systems().map(|system| (system, "up", "data: d"));
    for (system, server, least) in SERVERS.iter().copied().chain(clusters) {
        let machine = Machine::new(system);
        let file = format!("\u{feff}log-level: warn\r\nlog-outputs: stderr\r\n{least}");
        machine.write("file", &file);
        let variables = "@CONFIG_FILE=file @LOG_LEVEL=debug @LOG_FORMAT=json @PORT=tcp://a:1";
        let check = format!("config check --json --command {server} -- --log-outputs log");
        let report: Value = serde_json::from_str(&machine.run(variables, &check, 0)).unwrap();
        let settings = &report["settings"];
        let level = json!({ "value": "warn", "origin": "log-level (file, line 1)" });
        assert_eq!(settings["log-level"], level, "{system} {server}");
        assert_eq!(settings["log-format"]["value"], "json", "{system} {server}");
        assert_eq!(settings["log-outputs"]["value"], "log", "{system} {server}");
        assert!(!report["warnings"].to_string().contains("_PORT"), "{report}");

        machine.write("file", &file.replace("log-level", "log-levle"));
        let error = machine.run("", &format!("{server} --config-file file"), 2);
        assert!(error.contains("line 1") && error.contains("mean log-level?"), "{error}");
        let files = fs::read_dir(&machine.directory).unwrap().count();
        assert_eq!(files, 2, "{system} {server} has written something");
    }
}

#[test]
fn up_moves_no_password_to_a_command_line() {
    let machine = Machine::new("dynamo");
    machine.write("file", "requirepass: sesame");
    for source in ["@CONFIG_FILE=file", "@REQUIREPASS=sesame"] {
        let error = machine.run(source, "config check --command up", 2);
        assert!(error.contains("--requirepass-file") && !error.contains("sesame"), "{error}");
        machine.run(source, "config check -- --data d", 0);
    }
    machine.run("", "config check --command up -- --requirepass sesame", 0);
}

/// Returns the commands that a help text lists, if it has any.
fn subcommands(help: &str) -> Option<impl Iterator<Item = &str>> {
    let (_, rows) = help.split_once("\nCommands:\n")?;
    let names = rows.lines().map_while(|row| row.split_whitespace().next());
    Some(names.filter(|name| *name != "help"))
}

#[test]
fn every_command_has_the_common_flags() {
    let mut missing = Vec::new();
    for system in systems() {
        let machine = Machine::new(system);
        let overview = machine.run("", "-h", 0);
        for name in subcommands(&overview).expect(&overview) {
            let help = machine.run("", &format!("{name} -h"), 0);
            let has = |flag: &str| help.contains(&format!(" --{flag} "));
            let command = format!("{system} {name}");
            let inner_has_json =
                |inner| machine.run("", &format!("{name} {inner} -h"), 0).contains("--json");
            if !help.contains("--json")
                && !WITHOUT_JSON.contains(&&*command)
                && !subcommands(&help).is_some_and(|mut all| all.all(inner_has_json))
            {
                missing.push(format!("{command} --json"));
            }
            let is_client = ["top", "members"].contains(&name) || ALIASES.iter().any(|it| has(it));
            if is_client && !has("endpoints") && command != "rpc example" {
                missing.push(format!("{command} --endpoints"));
            }
        }
    }
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn a_node_of_gfs_warns_if_nobody_can_log_in() {
    const WARNING: &str = "no way to log in";
    let machine = Machine::new("gfs");
    assert!(machine.run("", "config check -- --data d", 0).contains(WARNING));
    assert!(!machine.run("", "config check --command up", 0).contains(WARNING));
    let port = free_ports(1);
    let addresses = format!("127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let serve = format!("serve --with-parent --data d --listen {addresses}");
    Running::spawn("sh", &machine.shell_arguments("", &serve)).wait_for(WARNING);
}

#[test]
fn the_default_limit_of_clients_follows_the_hard_limit_of_files() {
    // The store has no fixed limit.
    for (system, _, least) in SERVERS.iter().filter(|it| it.1 == "serve" && it.0 != "etcd") {
        let machine = Machine::new(system);
        machine.write("file", least);
        let clients = |files: u32, flags: &str| {
            let limits = format!("ulimit -Sn 256; ulimit -Hn {files};");
            let summary = machine.run(&limits, &format!("config check file -- {flags}"), 0);
            number_after(&summary, "up to ").expect(system)
        };
        assert!(clients(4096, "") > 2 * clients(1024, ""), "{system}");
        assert_eq!(clients(4096, "--max-clients 7"), 7, "{system}");
    }
}

#[test]
fn bayou_takes_a_long_token() {
    let machine = Machine::new("bayou");
    machine.write("secret", &"a".repeat(8192));
    let report = machine.run("", "config check -- --data d --token-file secret", 0);
    assert!(report.contains("is valid"), "{report}");
}

#[test]
fn clusters_whose_default_ports_overlap_have_spare_ones() {
    /// The ports from the first node to the third port of the sixth.
    const SPAN: u16 = 5 * PORTS_PER_NODE + 3;
    let mut claims = Vec::new();
    for system in systems() {
        let help = Machine::new(system).run("", "up -h", 0);
        let flag = &help[help.find("--base-port <").unwrap()..];
        let spare = number_after(flag, "default is taken, ");
        claims.push((system, number_after(flag, "[default: ").unwrap(), spare.is_some()));
        claims.extend(spare.map(|port| (system, port, false)));
    }
    for (index, (system, port, can_yield)) in claims.iter().enumerate() {
        for (other, other_port, other_can_yield) in &claims[..index] {
            let is_apart = port.abs_diff(*other_port) >= SPAN;
            assert!(is_apart || (*can_yield && *other_can_yield), "{system} and {other}");
        }
    }
}

#[test]
fn nodes_whose_default_ports_overlap_have_spare_ones() {
    let mut claims = BTreeMap::<u16, Vec<_>>::new();
    for (system, _, least) in SERVERS.iter().filter(|it| it.1 == "serve") {
        let machine = Machine::new(system);
        machine.write("file", least);
        let help = machine.run("", "up -h", 0);
        let first = number_after(&help[help.find("--base-port <").unwrap()..], "[default: ");
        let summary = machine.run("", "config check file", 0);
        let count = if *system == "mesh" { 4 } else { 3 };
        for port in (first.unwrap()..).take(count) {
            let spare = number_after(&summary, &format!("If {port} is taken, "));
            claims.entry(port).or_default().push((system, spare.is_some()));
            if let Some(spare) = spare {
                claims.entry(spare).or_default().push((system, false));
            }
        }
    }
    claims.retain(|_, users| users.len() > 1 && users.iter().any(|(_, can_yield)| !can_yield));
    assert!(claims.is_empty(), "{claims:?}");
}

/// There is one system for each way in which `up` runs its nodes. Percolator's has a Bigtable, a
/// GFS and a store beneath it.
#[test]
fn a_cluster_starts_from_its_settings_logs_reports_to_systemd_and_stops() {
    for system in ["bayou", "etcd", "percolator", "rpc", "tracing"] {
        let machine = Machine::new(system);
        machine.write("file", &format!("base-port = {}\nlog-format = 'json'", free_ports(4)));
        let systemd = UnixDatagram::bind(machine.path("socket")).unwrap();
        systemd.set_read_timeout(Some(DEADLINE)).unwrap();
        // A child that obeyed these variables would fail.
        let variables = "@CONFIG_FILE=file @NODES=1 @UP_DATA=d @LOG_OUTPUTS=log \
            SYNOD_GFS_CONFIG_FILE=absent NOTIFY_SOCKET=socket";
        let up = Running::spawn("sh", &machine.shell_arguments(variables, "up"));
        let mut message = [0; 7];
        _ = systemd.recv(&mut message);
        let exit = up.stop();
        assert_eq!((&message, exit.code), (b"READY=1", Some(0)), "{system}: {exit}");
        assert!(machine.path("d/n0").exists() && !machine.path("d/n1").exists(), "{system}");
        let log = fs::read_to_string(machine.path("log")).unwrap();
        let events = Vec::from_iter(log.lines().map(|line| line.parse::<Value>().unwrap()));
        assert!(events.iter().all(|it| it["time"].is_string() && it["level"].is_string()), "{log}");
        assert!(events.iter().any(|it| it["event"] == "ready"), "{log}");
    }
}

impl Machine {
    fn new(system: &'static str) -> Machine {
        let machine = Machine { system, directory: tempfile::tempdir().unwrap() };
        machine.write("secret", &"0123456789abcdef".repeat(4));
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    /// Runs the program, which must exit with this code. Returns its output, or its error.
    fn run(&self, before: &str, words: &str, code: i32) -> String {
        let output = Command::new("sh").args(self.shell_arguments(before, words)).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{} {words}: {output:?}", self.system);
        String::from_utf8(if code == 0 { output.stdout } else { output.stderr }).unwrap()
    }

    /// Returns the arguments of `sh`. In `before`, `@` is the prefix of the system's variables.
    fn shell_arguments(&self, before: &str, words: &str) -> Vec<String> {
        let before = before.replace('@', &format!("SYNOD_{}_", self.system.to_uppercase()));
        let script = format!("set -ae; cd \"$1\"; {before}\nexec \"$0\" {words}");
        let name = format!("synod-{}", self.system);
        let beside = Path::new(crate::PROGRAM).with_file_name(&name);
        let program = if beside.exists() { beside.display().to_string() } else { name };
        vec!["-c".into(), script, program, self.directory.path().display().to_string()]
    }
}

fn systems() -> impl Iterator<Item = &'static str> {
    BTreeSet::from_iter(SERVERS.iter().map(|(system, ..)| *system)).into_iter()
}

fn number_after(text: &str, marker: &str) -> Option<u16> {
    text.split_once(marker)?.1.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok()
}
