//! Observers: the index of duplicates, and programs.

use std::io::{BufRead, BufReader};
use std::ops::ControlFlow;

use bigtable_rows::{ByteRange, Mutation, Read, Request, Response, Row, RowMutation};
use percolator_client::{Error, Observer, Outcome, Settings};
use rustix::process::{Pid, Signal, kill_process};

use crate::support::{Bigtable, finish};

const DOCUMENTS: &str = "projects/synod/instances/local/tables/documents";
const INDEX: &str = "worker|index|documents|contents|--duplicates=duplicates|--until-idle";

#[test]
fn the_index_of_duplicates_follows_changes_and_deletions() {
    let bigtable = Bigtable::start();
    let canonical = || {
        bigtable.run(INDEX);
        let cells = bigtable.run("scan|duplicates|--column=canonical");
        let mut urls = Vec::from_iter(cells.lines().map(|line| line.rsplit(' ').next().unwrap()));
        urls.sort();
        urls.concat()
    };
    bigtable.run("transaction|set documents a contents x|set documents b contents x");
    assert_eq!(canonical(), "a");
    bigtable.run("transaction|set documents a contents y|set documents c contents y");
    assert_eq!(canonical(), "ab");
    bigtable.run("transaction|delete documents a contents|delete documents b contents");
    assert_eq!(canonical(), "c");
    assert_eq!(bigtable.run("scan|duplicates").lines().count(), 2);
    assert_eq!(bigtable.run("observers"), "index observes documents contents\n");
}

#[test]
fn an_index_of_the_first_format_follows_changes() {
    let bigtable = Bigtable::start();
    bigtable.run("transaction|set documents a contents x");
    bigtable.run(INDEX);
    let hash = bigtable.run("get|documents|a|hash:index");
    bigtable.run(&format!("transaction|delete documents a hash:index|set documents a hash {hash}"));
    bigtable.run("transaction|delete documents a contents");
    bigtable.run(INDEX);
    assert_eq!(bigtable.run("scan|duplicates"), "");
}

#[test]
fn a_second_index_and_a_rebuilt_one_have_all_documents() {
    let bigtable = Bigtable::start();
    bigtable.run("create|second|third");
    bigtable.run("transaction|set documents b contents x|set documents c contents x");
    bigtable.run(INDEX);
    bigtable.run("worker|other|documents|contents|--duplicates=second|--until-idle");
    bigtable.run("transaction|set documents a contents x|set documents c contents y");
    bigtable.run(INDEX);
    bigtable.run("worker|other|documents|contents|--duplicates=second|--until-idle");
    bigtable.run("observers|--remove=index");
    bigtable.run(&INDEX.replace("=duplicates", "=third"));
    let first = bigtable.run("scan|duplicates");
    assert!(first.lines().count() == 5 && first.contains("canonical a"), "{first}");
    assert_eq!([bigtable.run("scan|second"), bigtable.run("scan|third")], [&*first; 2]);
}

#[test]
fn a_worker_that_is_stopped_kills_its_programs() {
    let bigtable = Bigtable::start();
    bigtable.run("transaction|set documents a contents x");
    let mut worker = bigtable
        .spawn("worker|w|documents|contents|--run=echo runs >&2; sleep 60; echo survived >&2");
    BufReader::new(worker.stderr.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
    kill_process(Pid::from_child(&worker), Signal::TERM).unwrap();
    assert_eq!(finish(worker, ""), (0, "".into()));
}

#[test]
fn workers_share_the_changes_and_commit_one_run_of_a_program_for_each() {
    let bigtable = Bigtable::start();
    let documents =
        (0..12).map(|row| format!(r#"|set documents "$(row) {row}" contents " a\nb c""#));
    bigtable.run(&format!("transaction{}", String::from_iter(documents)));
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/words.sh");
    let worker =
        format!("worker|words|documents|contents|--until-idle|--concurrency=1|--run={program}");
    let outputs = [(); 2].map(|()| bigtable.spawn(&worker)).map(|child| finish(child, ""));
    assert_eq!(
        outputs.iter().map(|(_, text)| text.lines().count()).sum::<usize>(),
        12,
        "{outputs:?}"
    );
    assert_eq!(bigtable.run("get|documents|total|all-words"), "36");
}

#[test]
fn a_program_that_fails_or_hangs_commits_nothing_and_its_change_stays() {
    let bigtable = Bigtable::start();
    bigtable.run("transaction|set documents a contents x");
    let worker =
        "worker|w|documents|contents|--until-idle|--lease=1|--run=echo add accounts runs n 1";
    let (code, text) = finish(bigtable.spawn(&format!("{worker}; exit 3")), "");
    assert!(code == 2 && text.contains("a: The observer's program has failed"), "{text}");
    // The child of the shell has the output of the worker, so this ends only if it is killed too.
    let (code, text) = finish(bigtable.spawn(&format!("{worker}; sleep 600; true")), "");
    assert!(code == 2 && text.contains("Raise --lease"), "{text}");
    bigtable.run(&worker.replace("--lease=1", "--lease=60"));
    assert_eq!(bigtable.run("get|accounts|runs|n"), "1");
}

#[test]
fn a_worker_refuses_a_replaced_table_until_its_observer_is_removed() {
    let bigtable = Bigtable::start();
    bigtable.run("transaction|set documents a contents x");
    bigtable.run(INDEX);
    bigtable.run("delete-table|documents");
    bigtable.run("create|documents");
    let (code, text) = finish(bigtable.spawn(INDEX), "");
    assert!(code == 2 && text.contains("documents was replaced"), "{text}");
    bigtable.run("observers|--remove=index");
    bigtable.run(INDEX);
}

#[tokio::test]
async fn a_backup_from_before_the_only_run_of_a_dead_worker_is_refused() {
    let bigtable = tokio::task::spawn_blocking(Bigtable::start).await.unwrap();
    let client = bigtable.client(Settings::default());
    let observer = Observer::new("w", "documents", "contents").unwrap();
    let worker = client.observe(observer.clone()).await.unwrap();
    let backup = copy(&bigtable).await;

    bigtable.run("transaction|set documents a contents x");
    let die = |_: &_, outcome| match outcome {
        Outcome::Committed(_) => ControlFlow::Break(()),
        other => panic!("{other:?}"),
    };
    worker.run(async |_, _| Ok(()), die).await;

    copy_back(&bigtable, backup, 0).await;
    assert!(matches!(client.observe(observer).await, Err(Error::Corrupt(_))));
}

#[tokio::test]
async fn a_copy_from_between_two_runs_of_a_killed_worker_is_refused() {
    let bigtable = tokio::task::spawn_blocking(Bigtable::start).await.unwrap();
    let mut worker = bigtable.spawn(&INDEX.replace("|--until-idle", ""));
    let mut runs = BufReader::new(worker.stdout.take().unwrap()).lines();
    bigtable.run("transaction|set documents a contents x");
    runs.next().unwrap().unwrap();
    let backup = copy(&bigtable).await;
    bigtable.run("transaction|set documents a contents y");
    runs.next().unwrap().unwrap();
    worker.kill().unwrap();
    worker.wait().unwrap();
    let current = copy(&bigtable).await;

    for (rows, delay) in [(backup, 0), (current.clone(), 1_000_000)] {
        copy_back(&bigtable, rows, delay).await;
        let (code, text) = finish(bigtable.spawn(INDEX), "");
        assert!(code == 2 && text.contains("documents was replaced"), "{delay}: {text}");
    }
    assert_eq!(finish(bigtable.spawn("get|documents|a|contents"), "").0, 2);
    copy_back(&bigtable, current, 0).await;
    assert_eq!(bigtable.run(INDEX), "");
}

async fn copy(bigtable: &Bigtable) -> Vec<Row> {
    let all = Request::ReadRows(Read::new(DOCUMENTS, ByteRange::default()));
    let Ok(Response::Page(page)) = bigtable.connection().execute(all).await else { panic!() };
    page.rows
}

/// Replaces the documents by these rows, with timestamps that are so many microseconds later.
async fn copy_back(bigtable: &Bigtable, rows: Vec<Row>, delay: i64) {
    bigtable.run("delete-table|documents");
    bigtable.run("create|documents");
    for row in rows {
        let cells = row.cells.into_iter();
        let sets =
            cells.map(|it| Mutation::set(&it.family, it.qualifier, it.timestamp + delay, it.value));
        let entries = vec![RowMutation { key: row.key, mutations: sets.collect() }];
        let request = Request::MutateRows { table: DOCUMENTS.into(), entries };
        bigtable.connection().execute(request).await.unwrap();
    }
}
