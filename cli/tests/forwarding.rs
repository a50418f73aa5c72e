//! `synod NAME` and `synod sim NAME` execute the program `synod-NAME`.

use std::io::{BufRead, BufReader};
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use testkit::Installation;

/// A program that shows each of its arguments.
const ECHO: &str = "printf '[%s]' \"$@\"; exit 42";

fn synod() -> Installation {
    Installation::new(crate::PROGRAM, "synod")
}

#[test]
fn a_system_gets_its_arguments_and_decides_the_exit_code() {
    let synod = synod();
    synod.add_script("path/synod-toy", ECHO);
    let shown = synod.run(&["toy", "up", "two words", "", "--help", "--", "-V"]);
    assert_eq!(shown, (Some(42), "[up][two words][][--help][--][-V]".into()));
    synod.add_script("bin/synod-toy", "printf beside");
    assert_eq!(synod.run(&["toy"]), (Some(0), "beside".into()));
}

#[test]
fn a_preset_runs_its_system_with_a_switch_and_a_directory_of_its_own() {
    let synod = synod();
    assert!(synod.run(&["postgres", "up"]).1.contains("`synod-spanner` is neither beside"));
    synod.add_script("bin/synod-spanner", "printf '[%s]' \"$@\" $SYNOD_SPANNER_UP_DATA");
    synod.add_script("bin/synod-dynamo", ECHO);
    for (line, expected) in [
        ("postgres up --nodes 1", "[up][--postgres][--nodes][1][synod-postgres-data]"),
        ("postgres up --postgres", "[up][--postgres][synod-postgres-data]"),
        ("postgres config check f", "[config][check][f][--][--postgres][synod-postgres-data]"),
        ("redis serve --data d", "[serve][--data][d]"),
        ("redis up --leaderless", "[up][--leaderless]"),
        ("redis members", "[members]"),
    ] {
        assert_eq!(synod.run(&Vec::from_iter(line.split(' '))).1, expected);
    }
    synod.add_script("path/synod-redis", "printf own");
    assert_eq!(synod.run(&["redis", "up"]).1, "own");
}

#[test]
fn a_signal_reaches_the_system() {
    let synod = synod();
    synod.add_script("bin/synod-toy", "echo $$; read line");
    let mut command = synod.command(&["toy"]);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let _input = child.stdin.take();
    let pid = BufReader::new(child.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    assert_eq!(pid, child.id().to_string());
    kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
    assert_eq!(child.wait().unwrap().signal(), Some(Signal::TERM.as_raw()));
}

#[test]
fn the_commands_of_the_lab_go_to_the_system_that_they_name() {
    let synod = synod();
    synod.add_script("bin/synod-toy", ECHO);
    for command in ["check", "sim", "trace", "explore", "run", "theory", "list"] {
        let expected = format!("[{command}][--json][toy]");
        assert_eq!(synod.run(&[command, "--json", "toy"]), (Some(42), expected));
    }
    let (code, error) = synod.run(&["sim", "toys"]);
    assert!(code == Some(2) && error.contains("there is no protocol \"toys\""), "{error}");
}

#[test]
fn no_program_replaces_what_is_built_in() {
    let synod = synod();
    for name in ["raft", "list", "etcd"] {
        synod.add_script(&format!("bin/synod-{name}"), ECHO);
    }
    assert!(synod.run(&["list", "raft"]).1.starts_with("raft: "));
    assert!(synod.run(&["etcd", "up", "--help"]).1.contains("Usage: synod etcd up"));
    assert!(synod.run(&["etcd", "serve", "--help"]).1.contains("--initial-cluster"));
    assert_eq!(synod.run(&["etcd", "config", "flags"]), synod.run(&["config", "flags"]));
    assert_eq!(synod.run(&["sim", "etcd"]).0, Some(2));
}

#[test]
fn the_help_and_the_list_show_installed_systems() {
    let synod = synod();
    assert!(!synod.run(&["--help"]).1.contains("Installed"));
    synod.add_script("path/synod-toy", ECHO);
    for arguments in [&["--help"][..], &["-h"], &["help"], &[], &["list"]] {
        let (_, text) = synod.run(arguments);
        assert!(text.contains("synod toy") && text.contains("path/synod-toy"), "{text}");
    }
    synod.add_script("bin/synod-nfs", r#"printf '{"name":"%s"}' "$2""#);
    let (code, json) = synod.run(&["list", "--json"]);
    assert_eq!((code, json.lines().count()), (Some(0), lab::REGISTRY.iter().count() + 2));
    assert_eq!(json.lines().last(), Some(r#"{"name":"nfs-locks","program":"synod-nfs"}"#));
    assert!(!json.contains("synod-toy"));
}

#[test]
fn an_unknown_command_gets_a_suggestion_and_no_build_command() {
    let (code, error) = synod().run(&["chek", "raft"]);
    assert!(code == Some(2) && error.contains("'check'") && !error.contains("cargo"), "{error}");
}

#[test]
fn a_name_with_a_slash_is_never_executed() {
    let synod = synod();
    synod.add_script("bin/synod-folder/toy", ECHO);
    for arguments in [&["folder/toy"][..], &["sim", "folder/toy"]] {
        let (code, error) = synod.run(arguments);
        assert_eq!(code, Some(2), "{error}");
    }
}

/// A program that shows its arguments, and the first command of the story on its standard input.
const SHOW_STORY: &str = r#"printf '[%s]' "$@"
    while read -r word name rest; do [ "$word" = nodes ] && printf %s "$name"; done; exit 42"#;

#[test]
fn a_protocol_of_a_system_is_found_in_any_spelling() {
    let synod = synod();
    let (code, error) = synod.run(&["sim", "TrueTime"]);
    assert!(code == Some(2) && error.contains("--git URL synod-spanner"), "{error}");
    synod.add_script("path/synod-spanner", ECHO);
    for name in ["TrueTime", "Spanner", "spanner commit"] {
        assert_eq!(synod.run(&["list", name]), (Some(42), format!("[list][{name}]")));
        assert!(synod.run(&["lessons", name]).1.contains("TrueTime"));
    }
}

#[test]
fn a_story_goes_to_the_program_of_its_protocol() {
    let synod = synod();
    synod.add_script("bin/synod-bigtable", SHOW_STORY);
    synod.add_script("./own.story", "nodes Bigtable 3");
    for (words, shown) in [
        ("story own.story --write", "[story][own.story][--write]"),
        ("story --mutant no-fence no-fence", "[story][--mutant][no-fence][-]bigtable-fence"),
        ("cut bigtable-fence/fence 1", "[cut][-][1]bigtable-fence"),
        (
            "trace bigtable-fence --story=recovery",
            "[trace][bigtable-fence][--story=-]bigtable-fence",
        ),
    ] {
        assert_eq!(synod.run(&Vec::from_iter(words.split(' '))), (Some(42), shown.into()));
    }
    assert!(synod.run(&["stories", "recovery"]).1.contains("nodes viewstamped"));
}

#[test]
fn the_list_has_the_protocols_of_installed_systems_and_the_canon_has_all() {
    let synod = synod();
    synod.add_script("bin/synod-spanner", ECHO);
    let (_, list) = synod.run(&["list"]);
    assert!(list.contains("\ntruetime ") && !list.contains("\ngfs "), "{list}");
    assert!(!synod.run(&["list", "--built-in"]).1.contains("spanner"));
    let (_, canon) = synod.run(&["list", "--markdown"]);
    assert_eq!(canon, include_str!("../../CANON.md"), "Update it: cargo xtask bless pages");
}

#[test]
fn a_campaign_includes_the_installed_systems() {
    let synod = synod();
    synod.add_script("bin/synod-gfs", "echo gfs \"$@\"; exit 4");
    synod.add_script("bin/synod-nfs", "echo nfs \"$@\"");
    synod.add_script("bin/synod-toy", ECHO);
    // The only run belongs to the other shard, so the built-in protocols take no time.
    let words = "sim --all --runs 1 --shard 1/2 --json";
    let mut arguments = Vec::from_iter(words.split(' '));
    let (code, reports) = synod.run(&arguments);
    assert!(reports.ends_with(&format!("}}\ngfs {words}\nnfs {words}\n")), "{reports}");
    assert_eq!(code, Some(4));
    arguments.push("--built-in");
    assert_eq!(synod.run(&arguments).0, Some(0));

    let mut report: serde_json::Value = reports.lines().next().unwrap().parse().unwrap();
    report["subject"] = "gfs-lease".into();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, report.to_string()).unwrap();
    let merged = synod.run(&["sim", "--merge", file.path().to_str().unwrap()]);
    assert_eq!(merged, (Some(4), "gfs sim --merge - --save synod-failure.json\n".into()));
}
