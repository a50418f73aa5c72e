//! Jobs that are refused, fail or are killed on this machine.

use std::os::unix::fs::MetadataExt;
use std::process::Stdio;

use gfs_client::{Client, Config, CreateOptions};
use rustix::process::{Pid, Signal, kill_process};

use crate::support::{Folder, start_gfs, wait_for_end};

/// A mapper whose child never ends.
const HANGS: &str = "sh -c 'sleep 1000 & echo $! > $HERE/in/_pid; wait'";

fn folder() -> Folder {
    let folder = Folder::new();
    folder.write("in/text", "a\nb\n");
    folder
}

#[test]
fn what_is_not_obeyed_is_refused() {
    let folder = folder();
    folder.write("old.xz", "");
    for (words, reason) in [
        ("-archives|a.zip", "cannot be shipped"),
        ("-inputformat|com.example.TextInputFormat", "is not supported"),
        ("-outputformat|org.apache.hadoop.mapred.MapFileOutputFormat", "is not supported"),
        ("-io|typedbytes", "text or keyonlytext"),
        ("-D|mapreduce.job.reduce=2", "mapreduce.job.reduce is not supported"),
        ("-D|mapred.max.map.failures.percent=5", "maxpercent is not supported"),
        ("-D|mapreduce.shuffle.ssl.enabled=true", "is not supported"),
        ("-D|mapreduce.job.acl-view-job=ann", "is not supported"),
        ("-D|fs.permissions.umask-mode=1022", "write it as 027"),
        ("-D|fs.permissions.umask-mode=g=rx", "the owner needs all permissions"),
        ("-D|mapred.output.key.comparator.class=Mine", "needs -D"),
        ("-D|mapred.output.compress=true|-D|mapred.output.compression.codec=Lzo", "GzipCodec"),
        ("-conf|in/text", "in/text: "),
        ("-D|io.sort.mb=0", "from 1 to 2047"),
        ("-numReduceTasks|4000000000", "at most 2000 reduces"),
        ("-reducer|org.apache.hadoop.mapred.lib.LongSumReducer", "Java class"),
        ("-input|missing*", "does not exist"),
        ("-input|old.xz", "convert this file"),
        ("-input|/dev/null", "regular file"),
        ("-input|s3://bucket/key", "neither a local path nor"),
        ("-file|missing", "cannot be shipped"),
        ("-files|in/text,old.xz#text", "name of its own"),
    ] {
        let error = folder.fail(2, &format!("-input|in|-output|out|-mapper|cat|{words}"));
        assert!(error.contains(reason), "{words}: {error}");
    }
    assert!(folder.fail(2, "-input|in|-output|in|-mapper|cat").contains("exists"));
}

#[test]
fn a_failure_shows_its_split_and_its_last_lines() {
    let folder = folder();
    let fail = |words: &str| folder.fail(1, &format!("-input|in|-output|out|{words}"));
    let error = fail("-mapper|sh -c 'seq 100 >&2; exit 3'");
    for part in ["map0 failed 4 times", "exit status: 3", "in/text, bytes 0 to 4", " 99\n    100\n"]
    {
        assert!(error.contains(part) && !error.contains(" 50\n"), "{error}");
    }
    assert!(fail("-mapper|cat|-reducer|./missing.py").contains("Ship it with --files"));
    folder.write("in/cut.gz", b"\x1f\x8b\x08\0\0\0\0\0\0\x03\x4b");
    assert!(fail("-mapper|cat").contains("cut.gz: "));
}

#[test]
fn only_the_attempt_that_commits_is_counted() {
    let folder = folder();
    let job = folder.run(
        "-input|in|-output|out|-mapper|cat|-reducer|sh -c 'cat; echo reporter:counter:g,n,5 >&2; \
         echo ${mapred_task_id##*_}; test ${mapred_task_id##*_} = 2'",
    );
    assert_eq!(folder.read("out"), "a\t\nb\t\n2\t\n");
    assert_eq!(job["counters"]["g"]["n"], 5);
    assert_eq!(job["counters"]["Scheduling"]["Failed attempts"], 2);
}

#[test]
fn an_output_that_appears_meanwhile_is_left_alone() {
    let folder = folder();
    let error = folder.fail(1, "-input|in|-output|in/_out|-mapper|sh -c 'mkdir $HERE/in/_out'");
    assert!(error.contains("something else has created the output"), "{error}");
    assert_eq!(folder.list("in"), ["_out", "text"]);
    assert!(folder.list("in/_out").is_empty());
}

#[test]
fn a_silent_program_is_killed_with_its_children() {
    let folder = folder();
    let limits = "-D|mapred.task.timeout=1000|-D|mapred.map.max.attempts=1";
    let error = folder.fail(1, &format!("-input|in|-output|out|-mapper|{HANGS}|{limits}"));
    assert!(error.contains("nothing for 1s"), "{error}");
    wait_for_end(folder.pid("in/_pid"));
}

#[test]
fn programs_end_with_their_worker() {
    for (signal, code) in [(Signal::INT, Some(1)), (Signal::TERM, Some(1)), (Signal::KILL, None)] {
        let folder = folder();
        let words = format!("run|-input|in|-output|out|-mapper|{HANGS}");
        let mut run = folder.command(&words).spawn().unwrap();
        let pid = folder.pid("in/_pid");
        let scratch = folder.path("tmp").join(&folder.list("tmp")[0]);
        assert_eq!(scratch.metadata().unwrap().mode() & 0o777, 0o700);
        kill_process(Pid::from_child(&run), signal).unwrap();
        assert_eq!(run.wait().unwrap().code(), code);
        wait_for_end(pid);
        assert!(!folder.path("out").exists());
        assert!(
            code.is_none() || (folder.list("") == ["in", "tmp"] && folder.list("tmp").is_empty())
        );
    }
}

#[test]
fn a_child_that_keeps_the_output_open_fails_the_attempt() {
    for (code, reason) in [(3, "exit status: 3"), (0, "still has its output open")] {
        let mapper = format!("sh -c 'sleep 1000 & cat; exit {code}'");
        let words = format!("-input|in|-output|out|-mapper|{mapper}|-D|mapred.map.max.attempts=1");
        let error = folder().fail(1, &words);
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn the_output_of_another_job_is_no_success() {
    let mapper = "sh -c 'cd $HERE/in; rm -r _staging*/output; mkdir _out; touch _out/_SUCCESS'";
    let error = folder().fail(1, &format!("-input|in|-output|in/_out|-mapper|{mapper}"));
    assert!(error.contains("were removed from its staging directory"), "{error}");
}

#[test]
fn an_input_may_only_grow_during_its_job() {
    // The first map changes the file before the second one starts.
    let words = |change: &str| {
        format!(
            "-input|in|-output|out|-slots|1|-D|mapred.map.tasks=2|-mapper|sh -c 'cat; cd $HERE/in; \
             test $mapred_task_partition = 1 && exit; {change}'"
        )
    };
    for (change, reason) in [
        ("seq 5 > _new; mv _new text", "was replaced"),
        ("seq 2 > text; touch -t 200101010000 text", "was modified"),
        ("seq 1 > text", "was modified"),
        ("seq 10 19 > text", "was modified"),
        ("rm text", "was removed"),
    ] {
        let error = folder().fail(1, &words(change));
        assert!(error.contains(&format!("in/text {reason}")), "{change}: {error}");
    }
    let folder = folder();
    folder.run(&words("echo c >> text"));
    assert_eq!(folder.read("out"), "a\t\nb\t\n");
}

#[test]
fn an_input_that_grows_must_not_change_in_its_middle() {
    let folder = Folder::new();
    folder.write("in/text", "a\n".repeat(10_000));
    let change = "printf b | dd of=text bs=1 seek=12000 conv=notrunc; echo c >> text";
    let words = String::from(
        "-input|in|-output|out|-slots|1|-D|mapred.map.tasks=2|-mapper|sh -c 'cat; cd $HERE/in; \
         test $mapred_task_partition = 1 && exit; sh _change'",
    );
    folder.write("in/_change", change);
    let error = folder.fail(1, &words);
    assert!(error.contains("in/text was modified"), "{error}");
}

/// Runs a job of `ann` over `/in`, and writes to that file between its two maps. Returns the
/// permissions of the job's snapshot directories at that time, and the error.
fn change_in_gfs(
    root: &Client,
    folder: &Folder,
    output: &str,
    (offset, bytes): (u64, &str),
) -> (Vec<u16>, String) {
    root.purge("/in", false).unwrap();
    root.write("/in", b"a\nb\nc\nd\n", CreateOptions::default()).unwrap();
    let words = format!(
        "run|--gfs={}|--gfs-user=ann|-input|gfs:///in|-output|{output}|-slots|1|\
         -D|mapred.map.tasks=2|-D|mapred.map.max.attempts=1|-mapper|sh -c 'cat; cd $HERE; \
         echo $map_input_file > name; echo $$ > pid; until test -e changed; do sleep 0.05; done'",
        root.config().nodes[0]
    );
    let job = folder.command(&words).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    folder.pid("pid");
    let snapshots =
        || {
            let entries = root.list("/tmp").unwrap();
            let staged = entries.into_iter().filter(|it| it.name.starts_with("_staging"));
            Vec::from_iter(staged.map(|it| {
                root.status(&format!("/tmp/{}/inputs", it.name)).unwrap_or(it).permission
            }))
        };
    let permissions = snapshots();
    root.write_at("/in", offset, bytes.as_bytes()).unwrap();
    folder.write("changed", "");
    let error = String::from_utf8(job.wait_with_output().unwrap().stderr).unwrap();
    assert!(snapshots().is_empty());
    assert_eq!(std::fs::read(folder.path("name")).unwrap(), b"gfs:///in\n");
    (permissions, error)
}

#[test]
fn an_input_in_gfs_is_read_as_it_was_submitted_or_fails_its_job() {
    const LINES: &str = "a\t\nb\t\nc\t\nd\t\n";
    let appended = (8, "e\n");
    let overwritten = (6, "x\n");
    let both = (6, "x\ne\n");
    let gfs = start_gfs(&[]);
    let config = Config { user: Some("root".into()), ..Config::new([gfs.endpoint(0)]) };
    let root = Client::new(config).unwrap();
    root.mkdirs("/tmp").unwrap();

    // The user can keep no snapshot anywhere.
    for change in [appended, overwritten, both] {
        let folder = Folder::new();
        let (_, error) = change_in_gfs(&root, &folder, "out", change);
        assert_eq!(error.contains("was modified"), change != appended, "{change:?}: {error}");
        assert!(change != appended || folder.read("out") == LINES);
    }

    root.set_permission("/tmp", 0o1777).unwrap();
    let folder = Folder::new();
    assert_eq!(change_in_gfs(&root, &folder, "out", both).0, [0o700]);
    assert_eq!(folder.read("out"), LINES);
    assert_eq!(change_in_gfs(&root, &Folder::new(), "gfs:///tmp/out", both).0, [0o700]);
    assert_eq!(root.read("/tmp/out/part-00000").unwrap(), LINES.as_bytes());
    assert!(root.list_deleted("/").unwrap().is_empty());
}

#[test]
fn the_job_of_a_story_ends_without_maps_too() {
    let folder = Folder::new();
    let story = "nodes mapreduce 2 auto-flush\nrequest n0 submit maps=0 reduces=1\nsettle\n";
    folder.write("job.story", story);
    let output = folder.command("story|job.story").output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("job 1 succeeded []"), "{output:?}");
}

#[test]
fn a_missing_interpreter_or_script_is_named() {
    let folder = folder();
    let fail = |words: &str| folder.fail(1, &format!("-input|in|-output|out|{words}"));
    for (script, reason) in [
        ("#!/bin/sh\r\ncat\r\n", r#""/bin/sh\r" ends with a carriage return"#),
        ("#! /usr/bin/python9 -u\n", r#""/usr/bin/python9" does not exist"#),
    ] {
        folder.write("script", script);
        let error = fail("-files|script|-mapper|script");
        assert!(error.contains(reason) && !error.contains("--files"), "{error}");
    }
    folder.write("m.sh", "echo m.sh >&2; exit 1");
    assert!(fail("-mapper|sh m.sh").contains("ship it with --files m.sh"));
    assert!(!fail("-mapper|sh m.sh|-files|m.sh").contains("--files"));
}

#[test]
fn malformed_counter_lines_are_counted() {
    let job = folder().run(
        "-input|in|-output|out|-mapper|sh -c 'for it in G,a,b,3 G,y,1.5 G,z,2; \
         do echo reporter:counter:$it >&2; done'",
    );
    assert_eq!(job["counters"]["Map-Reduce Framework"]["Malformed counter lines"], 2);
    assert_eq!(job["counters"]["G"], serde_json::json!({ "z": 2 }));
}

#[test]
fn other_compressed_files_are_refused() {
    let folder = folder();
    for ending in ["xz", "lzma", "zip", "lzo", "7z"] {
        folder.write(&format!("a.{ending}"), "a\n");
        let error = folder.fail(2, &format!("-input|a.{ending}|-output|out|-mapper|cat"));
        assert!(error.contains("convert this file"), "{error}");
    }
}
