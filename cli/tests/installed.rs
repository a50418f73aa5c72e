//! `synod` away from the repository: what is built in, its version, completions and manual pages.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use testkit::Installation;

/// Returns the program alone in a folder, and that folder.
fn installed() -> (Installation, PathBuf) {
    let synod = Installation::new(crate::PROGRAM, "synod");
    let folder = synod.command(&[]).get_current_dir().expect("It has a folder.").into();
    (synod, folder)
}

#[test]
fn a_story_is_found_by_each_of_its_names() {
    let (synod, _) = installed();
    let story = include_str!("../../lab/stories/paxos/duelling-proposers.story");
    for name in [
        "paxos/duelling-proposers",
        "duelling-proposers",
        "lab/stories/paxos/duelling-proposers.story",
    ] {
        assert_eq!(synod.run(&["stories", name]), (Some(0), story.into()));
        let (code, replay) = synod.run(&["story", name]);
        assert!(code == Some(0) && replay.starts_with(story), "{replay}");
    }
    let (code, trace) = synod.run(&["trace", "paxos", "--story", "duelling-proposers"]);
    assert!(code == Some(0) && trace.contains("Prepare"), "{trace}");
    let (_, list) = synod.run(&["stories", "paxos"]);
    assert!(list.lines().count() > 1 && list.lines().all(|it| it.starts_with("paxos/")), "{list}");
}

#[test]
fn a_file_comes_before_a_built_in_story_and_only_a_file_is_written() {
    let (synod, folder) = installed();
    let (code, error) = synod.run(&["story", "duelling-proposers", "--write"]);
    assert!(code == Some(2) && error.contains("synod stories duelling-proposers >"), "{error}");
    fs::write(folder.join("duelling-proposers"), "nodes raft 3\n").unwrap();
    let (code, replay) = synod.run(&["story", "duelling-proposers"]);
    assert!(code == Some(0) && replay.starts_with("nodes raft 3"), "{replay}");
}

#[test]
fn a_wrong_name_gets_near_ones() {
    let (synod, _) = installed();
    for (arguments, hint) in [
        (&["story", "dueling-proposer"][..], "did you mean paxos/duelling-proposers"),
        (&["story", "duelling-proposers.story"], "did you mean paxos/duelling-proposers"),
        (&["story", "paxos"], "paxos/one-vote"),
        (&["story", "two-at-once"], "sequencer-broadcast/two-at-once, timestamped-broadcast/"),
        (&["stories", "zzz"], "`synod stories` lists all"),
        (&["verify", "sample/stale", "--model=register"], "did you mean sample/stale-read"),
        (&["verify", "stale-read", "--model=register"], "the built-in sample/stale-read?"),
        (&["verify", "absent", "--model=register"], "cannot be read: No such file"),
    ] {
        let (code, error) = synod.run(arguments);
        assert!(code == Some(2) && error.contains(hint), "{arguments:?}: {error}");
    }
}

#[test]
fn every_sample_has_the_verdict_that_the_list_gives() {
    let (synod, _) = installed();
    let mut codes = Vec::new();
    for line in synod.run(&["samples"]).1.lines() {
        let words = Vec::from_iter(line.split(':').next().unwrap().split_whitespace());
        let [name, verdict, "with", "--model", model] = words[..] else { panic!("{line}") };
        let (code, report) = synod.run(&["verify", name, "--model", model]);
        assert_eq!(code, Some(i32::from(verdict == "Violated")), "{line}: {report}");
        codes.extend(code);
    }
    assert!(codes.contains(&0) && codes.contains(&1), "{codes:?}");
}

#[test]
fn the_long_version_adds_the_commit_and_the_formats() {
    let (synod, _) = installed();
    let short = format!("synod {}\n", env!("CARGO_PKG_VERSION"));
    assert_eq!(synod.run(&["-V"]).1, short);
    let formats = "log format: 2\ncheckpoint format: 2\npeer protocol: 1\nbackup format: 2\n";
    let (_, long) = synod.run(&["--version"]);
    let commit =
        long.strip_prefix(&format!("{short}commit: ")).and_then(|it| it.strip_suffix(formats));
    let commit = commit.unwrap_or_else(|| panic!("{long}")).trim();
    let has_git = fs::exists(concat!(env!("CARGO_MANIFEST_DIR"), "/../.git")).unwrap();
    assert!(if has_git { commit.len() >= 40 } else { commit == "unknown" }, "{long}");
    assert_eq!(synod.run(&["etcd", "--version"]).1, long.replacen("synod", "synod-etcd", 1));
}

#[test]
fn completions_and_manual_pages_have_the_flags_of_both_programs() {
    let (synod, folder) = installed();
    for shell in ["bash", "zsh", "fish"] {
        for (program, has_lessons) in [("synod", true), ("synod-etcd", false)] {
            let (code, script) = synod.run(&["completions", shell, "--program", program]);
            assert!(code == Some(0) && script.contains("initial-cluster"), "{shell}: {script}");
            assert_eq!(script.contains("impossible"), has_lessons, "{shell}, {program}");
        }
    }
    // The second run replaces the pages of the first.
    for _ in 0..2 {
        assert_eq!(synod.run(&["manual", "man"]).0, Some(0));
    }
    for (page, text) in [
        ("synod", "synod\\-check(1)"),
        ("synod-verify", "\n.nf\n"),
        ("synod-etcd", "synod\\-etcd\\-up(1)"),
        ("synod-etcd-serve", "initial\\-cluster"),
    ] {
        let roff = fs::read_to_string(folder.join(format!("man/{page}.1"))).expect(page);
        assert!(roff.contains(text), "{page}: {roff}");
    }
}

#[test]
fn bash_completes_a_flag_of_a_command() {
    let (synod, folder) = installed();
    let press_tab = r#"source ./script; read -ra spec < <(complete -p "$0")
        COMP_WORDS=("$0" up --nod); COMP_CWORD=2
        "${spec[${#spec[@]}-2]}" "$0" --nod up; echo "${COMPREPLY[@]}""#;
    for program in ["synod", "synod-etcd"] {
        let (_, script) = synod.run(&["completions", "bash", "--program", program]);
        fs::write(folder.join("script"), script).unwrap();
        let mut bash = Command::new("bash");
        let output = bash.args(["-c", press_tab, program]).current_dir(&folder).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), "--nodes\n", "{program}: {output:?}");
    }
}

#[test]
fn a_missing_system_gets_the_command_that_installs_it() {
    let (code, error) = installed().0.run(&["counter", "up"]);
    let hint = "cargo install --locked --git URL synod-counter";
    assert!(code == Some(2) && error.contains(hint), "{error}");
}

#[test]
fn a_file_whose_name_the_command_chooses_is_not_replaced_if_it_is_foreign() {
    let (synod, folder) = installed();
    let sim = "sim paxos --mutant fewer-votes --save lab/own.json";
    for (command, file, content) in [
        ("manual man", "man/synod-verify.1", ".TH NOTES 1\n"),
        ("learn --write site", "site/index.html", "<!doctype html>\n<title>Home</title>\n"),
        (sim, "lab/own.story", "# An exercise.\nnodes paxos 3\n"),
    ] {
        let file = folder.join(file);
        let parent = file.parent().unwrap();
        fs::create_dir(parent).unwrap();
        fs::write(&file, content).unwrap();
        let (code, error) = synod.run(&Vec::from_iter(command.split(' ')));
        assert!(code == Some(2) && error.contains("no earlier output"), "{command}: {error}");
        assert_eq!(fs::read_to_string(&file).unwrap(), content);
        assert_eq!(parent.read_dir().unwrap().count(), 1, "{command} writes nothing.");
    }
    fs::remove_file(folder.join("lab/own.story")).unwrap();
    for _ in 0..2 {
        assert_eq!(synod.run(&Vec::from_iter(sim.split(' '))).0, Some(1));
        assert!(folder.join("lab/own.story").exists());
    }
}
