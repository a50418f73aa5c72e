//! Observers: the index of duplicates, and programs.

use crate::support::{Bigtable, finish};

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
fn workers_share_the_changes_and_commit_one_run_of_a_program_for_each() {
    let bigtable = Bigtable::start();
    let documents = (0..12).map(|row| format!(r#"|set documents "$(row) {row}" contents "a b c""#));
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
    assert_eq!(bigtable.run("get|documents|total|words"), "36");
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
