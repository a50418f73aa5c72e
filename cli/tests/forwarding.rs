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
    let (code, json) = synod.run(&["list", "--json"]);
    assert_eq!((code, json.lines().count()), (Some(0), lab::REGISTRY.iter().count()));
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
