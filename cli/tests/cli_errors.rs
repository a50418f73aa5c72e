//! Commands with invalid or contradictory input, or that are interrupted, never report success.

use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
    command.args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Returns standard output, standard error and the exit code.
fn synod(arguments: &[&str]) -> (String, String, i32) {
    result(command(arguments).output().expect("The program can be started."))
}

fn result(output: Output) -> (String, String, i32) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr), output.status.code().unwrap_or(-1))
}

fn path(folder: &Path, file: &str) -> String {
    folder.join(file).display().to_string()
}

/// A saved failure can be replayed without naming its variant again. Arguments that contradict the
/// file are errors, in every command that reads a plan.
#[test]
fn a_saved_failure_includes_its_variant() {
    let folder = tempfile::tempdir().expect("A folder can be made.");
    let saved = path(folder.path(), "saved.json");
    let (found, _, code) =
        synod(&["sim", "phase-king", "--mutant", "obey-always", "--save", &saved]);
    assert_eq!(code, 1, "{found}");
    let (again, why, code) = synod(&["sim", "phase-king", "--replay", &saved]);
    assert_eq!(code, 1, "{again}{why}");
    let violation = again.lines().last().expect("The report names the violation.");
    assert!(found.contains(violation), "{violation}: {found}");
    let traced = synod(&["trace", "phase-king", "--plan", &saved]);
    assert!(traced.0.contains("VIOLATION"), "{}", traced.0);
    for (name, flag) in [("sim", "--replay"), ("sim", "--plan"), ("trace", "--plan")] {
        let (_, why, code) = synod(&[name, "paxos", flag, &saved]);
        assert_eq!(code, 2, "{why}");
        assert!(why.contains("this is a failure of phase-king, not of paxos"), "{why}");
        let (_, why, code) = synod(&[name, "phase-king", flag, &saved, "--mutant", "fewer-phases"]);
        assert_eq!(code, 2, "{why}");
        assert!(why.contains("has --mutant obey-always"), "{why}");
    }
    let (_, why, code) = synod(&["run", "raft", "--plan", &saved]);
    assert_eq!((code, why.contains("not of raft")), (2, true), "{why}");
    // The sound protocol has no violation in this run, but a replay without one is not a success.
    let text = std::fs::read_to_string(&saved).expect("The file exists.");
    std::fs::write(&saved, text.replace("\"obey-always\"", "null"))
        .expect("The file can be written.");
    let (_, why, code) = synod(&["sim", "phase-king", "--replay", &saved]);
    assert_eq!((code, why.contains("this run no longer violates anything")), (2, true), "{why}");
}

/// How long a program may take to start: many times what it takes on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(20);

#[test]
fn an_interrupted_command_reports_an_unknown_result() {
    let commands: &[&[&str]] = &[
        &["sim", "raft", "--runs", "100000000"],
        &["sim", "--all", "--runs", "100000000"],
        &["run", "ricart-agrawala", "--requests", "1000000"],
        &["maelstrom", "test", "unique-ids", "--protocol", "standalone", "--seconds", "600"],
        &["maelstrom", "glomers", "2", "--seconds", "600"],
    ];
    let folder = tempfile::tempdir().expect("A folder can be made.");
    let mut running = Vec::new();
    for arguments in commands {
        let child = command(arguments).current_dir(folder.path()).spawn();
        running.push((arguments, child.expect("The program can be started.")));
    }
    for (_, child) in &running {
        let begins = Instant::now();
        while !handles_interrupts(child.id()) && begins.elapsed() < START_TIMEOUT {
            std::thread::park_timeout(Duration::from_millis(10));
        }
        kill_process(Pid::from_child(child), Signal::INT).expect("The process is running.");
    }
    let results: Vec<_> = running
        .into_iter()
        .map(|(arguments, child)| {
            (arguments, result(child.wait_with_output().expect("The program exits.")))
        })
        .collect();
    for (arguments, (out, why, code)) in results {
        assert_eq!(code, 2, "{arguments:?}: {out}{why}");
        assert!(format!("{out}{why}").contains("stopped"), "{arguments:?}: {out}{why}");
    }
}

/// Returns whether a process waits for Ctrl-C, which it does when its work begins.
fn handles_interrupts(process: u32) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten();
    let mut names = threads.flatten().flat_map(|it| std::fs::read(it.path().join("comm")));
    names.any(|name| name == b"interrupts\n")
}

/// The error is one sentence, or one line of JSON with `--json`.
#[test]
fn invalid_arguments_are_rejected_before_any_work() {
    let invalid: &[(&[&str], &str)] = &[
        (&["check", "nope"], "there is no protocol"),
        (&["check", "paxos", "--set", "a=b"], "has no parameter"),
        (&["check", "paxos", "--nodes", "0"], "takes 1 to 9 nodes"),
        (&["check", "paxos", "--diagram", "x.foo"], "a diagram needs the extension"),
        (&["check", "paxos", "--story", "/nope/w.story"], "there is no directory /nope"),
        (&["check", "paxos", "--checkpoint", "/nope/x"], "there is no directory /nope"),
        (&["check", "paxos", "--resume", "/nope/x"], "cannot be read"),
        (&["check", "raft", "--liveness", "--network", "lossy"], "--network reliable or fifo"),
        (&["check", "paxos", "--threads", "999999"], "999999"),
        (&["sim", "paxos", "--threads", "999999"], "999999"),
        (&["sim", "paxos", "--runs", "0"], "--runs"),
        (&["sim", "paxos", "--save", "/nope/x"], "there is no directory /nope"),
        (&["run", "paxos", "--diagram", "/nope/x.svg"], "there is no directory /nope"),
        (&["trace", "paxos", "--events", "0"], "--events"),
        (&["trace", "paxos", "--story", "x", "--seed", "3"], "cannot be used with"),
        (&["impossible", "cap", "--runs", "0"], "--runs"),
        (&["maelstrom", "test", "lin-kv", "--nodes", "999999"], "1 to 256 nodes"),
    ];
    for (arguments, why) in invalid {
        let (out, error, code) = synod(arguments);
        assert_eq!((code, out.as_str()), (2, ""), "{arguments:?}: {error}");
        assert!(error.contains(why), "{arguments:?}: {error}");
        let (out, error, code) = synod(&[*arguments, &["--json"]].concat());
        let value: Value = serde_json::from_str(&out).unwrap_or_default();
        assert_eq!((code, error.as_str()), (2, ""), "{arguments:?}: {out}");
        assert!(value["error"].as_str().is_some_and(|error| error.contains(why)), "{out}");
    }
}

/// These are the flags with which kubeadm starts etcd, apart from the files for TLS.
#[test]
fn the_flags_of_kubeadm_are_accepted() {
    let folder = tempfile::tempdir().expect("A folder can be created.");
    let file = path(folder.path(), "etcd.toml");
    let files =
        node::tls::TlsFiles::self_signed(&folder.path().join("pki"), vec!["127.0.0.1".into()]);
    let files = files.expect("A certificate can be made.");
    let (certificate, key) = (files.certificate.display(), files.key.display());
    let (data, clients) = (path(folder.path(), "etcd"), testkit::free_ports(1));
    let (peers, metrics) = (clients + 1, clients + 2);
    let text = format!(
        r#"
        advertise-client-urls = "https://127.0.0.1:{clients}"
        cert-file = "{certificate}"
        client-cert-auth = true
        data-dir = "{data}"
        experimental-initial-corrupt-check = true
        experimental-watch-progress-notify-interval = "5s"
        feature-gates = "InitialCorruptCheck=true"
        initial-advertise-peer-urls = "https://127.0.0.1:{peers}"
        key-file = "{key}"
        listen-client-urls = "https://127.0.0.1:{clients},https://127.0.0.2:{clients}"
        listen-metrics-urls = "http://127.0.0.1:{metrics}"
        listen-peer-urls = "https://127.0.0.1:{peers}"
        name = "one"
        peer-cert-file = "{certificate}"
        peer-client-cert-auth = true
        peer-key-file = "{key}"
        peer-trusted-ca-file = "{certificate}"
        snapshot-count = 10000
        trusted-ca-file = "{certificate}"
        "#
    );
    for (state, others, role) in [
        ("new", "", "starts a new cluster"),
        ("existing", ",two=https://127.0.0.1:1", "joins a cluster"),
    ] {
        let list = format!("initial-cluster = \"one=https://127.0.0.1:{peers}{others}\"");
        let text = format!("{text}\n{list}\ninitial-cluster-state = \"{state}\"");
        std::fs::write(&file, text).expect("A file can be written.");
        let (out, error, code) = synod(&["config", "check", &file]);
        assert!(code == 0 && out.contains(role), "{out}{error}");
        assert!(!Path::new(&data).exists());
    }
}

#[test]
fn a_verdict_is_printed_even_if_its_files_cannot_be_written() {
    let check = ["check", "paxos", "--quick", "--mutant", "fewer-promises"];
    let (out, why, code) = synod(&[&check[..], &["--story", "/dev/full"]].concat());
    assert_eq!(code, 1, "{out}{why}");
    assert!(out.contains("violated") && why.contains("/dev/full: cannot be written"), "{out}{why}");
}

#[test]
fn output_that_cannot_be_written_is_an_error_unless_the_reader_has_closed_the_pipe() {
    let full = std::fs::File::options().write(true).open("/dev/full").expect("The device exists.");
    let list = command(&["list"]).stdout(full).output().expect("The program can be started.");
    let (_, why, code) = result(list);
    assert_eq!((code, why.contains("cannot write to standard output")), (2, true), "{why}");
    let mut child = command(&["trace", "raft"]).spawn().expect("The program can be started.");
    drop(child.stdout.take());
    let (_, why, code) = result(child.wait_with_output().expect("The program exits."));
    assert_eq!((code, why.as_str()), (0, ""));
}

#[test]
fn the_store_runs_as_real_processes() {
    let (out, why, code) = synod(&["run", "store", "--requests", "20", "--json"]);
    let report: Value = serde_json::from_str(&out).unwrap_or_default();
    assert_eq!((code, &report["requests"]), (0, &Value::from(60)), "{out}{why}");
    assert!(report["indications"].as_u64() >= Some(55), "{out}");
}

#[test]
fn a_trace_keeps_the_last_events_and_counts_the_others() {
    let (out, _, code) = synod(&["trace", "paxos", "--events", "3", "--json"]);
    let trace: Value = serde_json::from_str(&out).unwrap_or_default();
    assert_eq!((code, trace["events"].as_array().map(Vec::len)), (0, Some(3)), "{out}");
    assert!(trace["omitted"].as_u64() > Some(100), "{out}");
}

/// What a newcomer tries first must say what is wrong, or show what it promises.
#[test]
fn stories_show_what_their_headers_name() {
    let folder = tempfile::tempdir().expect("A folder can be made.");
    let story = path(folder.path(), "found.story");
    let (found, why, code) =
        synod(&["sim", "chandy-lamport", "--without", "order", "--save", &story]);
    assert_eq!(code, 1, "{found}{why}");
    let (shown, ..) = synod(&["story", &story]);
    let header = shown.lines().next().and_then(|line| line.split_once("safety: "));
    let (_, violation) = header.unwrap_or_else(|| panic!("The header names a violation: {shown}"));
    assert!(shown.contains(&format!("\nviolation: {violation}\n")), "{shown}");

    let write = |text: &str| std::fs::write(&story, text).expect("The file can be written.");
    write("nodes raft 3\n\npartition n0 n7\n");
    let (_, why, code) = synod(&["story", &story]);
    assert_eq!((code, why.contains("There is no n7; the nodes are n0 to n2.")), (2, true), "{why}");
    write("nodes raft 3\n\nshow n0\n");
    let (shown, ..) = synod(&["story", &story]);
    assert!(shown.contains("n0 has term: 0") && !shown.contains("0x"), "{shown}");
}

#[test]
fn diagrams_of_mutants_are_drawn_or_refused() {
    let folder = tempfile::tempdir().expect("A folder can be made.");
    let page = path(folder.path(), "both.html");
    let story =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../lab/stories/causal-broadcast/skip-others.story");
    let (_, why, code) = synod(&[
        "trace",
        "causal-broadcast",
        "--story",
        story,
        "--beside-sound",
        "--diagram",
        &page,
    ]);
    assert_eq!(code, 0, "{why}");
    let drawn = std::fs::read_to_string(&page).expect("The diagram was written.");
    assert!(drawn.contains("skip-others") && drawn.contains("(sound)"), "Both runs are named.");
    let (_, why, code) =
        synod(&["check", "two-phase-spec", "--mutant", "commit-early", "--diagram", &page]);
    assert_eq!((code, why.contains("write it with --story")), (2, true), "{why}");
}

#[test]
fn several_histories_have_one_exit_code() {
    let folder = tempfile::tempdir().expect("A folder can be made.");
    let history = |file: &str, read: &str| {
        let text = format!(
            "{{:process 0, :type :invoke, :f :read, :value nil}}\n\
             {{:process 0, :type :ok, :f :read, :value {read}}}\n"
        );
        let file = path(folder.path(), file);
        std::fs::write(&file, text).expect("The file can be written.");
        file
    };
    let (good, bad) = (history("good.edn", "0"), history("bad.edn", "7"));
    let missing = path(folder.path(), "missing.edn");
    let verify = |files: &[&str], more: &[&str]| {
        let model = ["--model", "register", "--initial", "0"];
        synod(&[&["verify"], files, &model, more].concat())
    };
    assert_eq!(verify(&[&good], &["--level", "linearizable,sequential"]).2, 0);
    let (out, err, code) = verify(&[&missing, &bad, &good], &[]);
    assert_eq!(code, 1, "A violation is worse than a file that cannot be read: {out}{err}");
    assert!(err.contains("missing.edn: cannot be read"), "{err}");
    assert!(out.contains(&format!("{bad}: not linearizable")), "{out}");
    assert!(out.contains(&format!("{good}: linearizable")), "{out}");
    assert!(out.contains("3 histories: 1 valid, 1 violated, 1 unknown"), "{out}");
    let (out, _, code) = verify(&[&missing, &good], &["--json"]);
    assert_eq!(code, 2, "{out}");
    let lines: Vec<Value> =
        out.lines().map(|line| serde_json::from_str(line).expect("Lines are JSON.")).collect();
    assert_eq!(lines[1]["verdict"], "linearizable");
    assert_eq!((lines[0]["file"].as_str(), lines.len()), (Some(&*missing), 2));
}

#[test]
fn a_run_does_not_blame_a_protocol_for_its_own_impatience() {
    // Two requests take less time than an election. Dawn comes after the cluster has become idle.
    for arguments in [
        &["run", "multi-paxos", "--requests", "2"][..],
        &["run", "two-generals", "--requests", "1", "--slow-motion", "4"],
    ] {
        let (out, why, code) = synod(arguments);
        assert_eq!(code, 0, "{out}{why}");
    }
}
