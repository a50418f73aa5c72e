//! Stories of the scan of changes.

use bytes::Bytes;
use spanner::Settings;
use spanner_keys::changes::{Change, Cursor, Edit, HISTORY_KEY};
use spanner_keys::{Read, Refusal, Request, Response, Span, Timestamp, View, Write};

use crate::cluster::{Cluster, bytes, put, span};
use crate::storage::{gauge, settings, with_files};

/// The result of a whole scan.
#[derive(Debug)]
struct Poll {
    changes: Vec<Change>,
    pages: usize,
}

fn poll(cluster: &mut Cluster, since: Timestamp) -> Result<Poll, Refusal> {
    let mut poll = Poll { changes: Vec::new(), pages: 0 };
    let mut view = View::Strong;
    let mut rest = Some(Cursor::new(Span::default(), since));
    while let Some(cursor) = rest {
        let request =
            Request::Read { view, known: Timestamp(u64::MAX), reads: vec![cursor.read()] };
        let Response::Read { at, mut pages } = cluster.call(0, request)? else { panic!() };
        view = View::At(at.unwrap());
        poll.pages += 1;
        rest = cursor.advance(pages.remove(0), &mut poll.changes).unwrap();
    }
    poll.changes.sort_by_key(|change| change.at);
    Ok(poll)
}

fn set(at: Timestamp, key: &str, value: &str) -> Change {
    Change { at, edit: Edit::Put(bytes(key), bytes(value)) }
}

#[test]
fn the_versions_of_one_key_continue_on_the_next_page_and_a_clear_comes_once() {
    let mut cluster = Cluster::new(None);
    let long = "x".repeat(Settings::default().groups.part_bytes);
    let since = cluster.write(0, vec![put("a", "old")]);
    let mut expected = Vec::new();
    for _ in 0..3 {
        expected.push(set(cluster.write(0, vec![put("a", &long)]), "a", &long));
    }
    let at = cluster.write(0, vec![Write::Delete(bytes("a"))]);
    expected.push(Change { at, edit: Edit::Delete(bytes("a")) });
    let at = cluster.write(0, vec![Write::Clear(span("a", "a\0"))]);
    expected.push(Change { at, edit: Edit::Clear(span("a", "a\0")) });
    let poll = poll(&mut cluster, since).unwrap();
    assert!(poll.changes == expected && poll.pages > 3, "{} pages", poll.pages);
}

#[test]
fn a_poll_reads_no_old_file_and_nothing_of_an_unchanged_range() {
    let mut cluster = with_files(1, Settings { scan_versions: 2, ..settings() });
    let since = cluster.write(0, (0..40).map(|row| put(&format!("a{row}"), "")).collect());
    let at = cluster.write(0, vec![put("m30", "new")]);
    cluster.crash(0);
    cluster.start(0);
    cluster.until("the node serves", |it| it.call(0, Request::Now).is_ok());
    let fetched = gauge(&cluster, 0, "fetched_blocks");
    let poll = poll(&mut cluster, since).unwrap();
    assert_eq!(poll.changes, [set(at, "m30", "new")]);
    assert_eq!(poll.pages, 2, "Each range needs one page.");
    assert_eq!(gauge(&cluster, 0, "fetched_blocks"), fetched);
}

#[test]
fn a_follower_that_never_advances_holds_the_collection_only_for_a_while() {
    let mut cluster = Cluster::with(3, Settings::tiny(), None, 1);
    let since = cluster.write(0, vec![put("a", "1")]);
    let at = cluster.write(0, vec![Write::Delete(bytes("a"))]);
    for _ in 0..20 {
        cluster.run_for(500);
        assert_eq!(poll(&mut cluster, since).unwrap().changes.len(), 1);
    }
    cluster.until("the removal is collected", |it| {
        it.run_for(500);
        matches!(poll(it, since), Err(Refusal::TooOld(_)))
    });
    assert_eq!(poll(&mut cluster, at).unwrap().changes, [], "Nothing after it is lost.");
}

#[test]
fn a_takeover_ends_the_history() {
    let mut cluster = Cluster::new(None);
    cluster.write(0, vec![Write::Put(HISTORY_KEY.into(), bytes("first"))]);
    cluster.run_for(2_000);
    (0..3).for_each(|node| cluster.crash(node));
    cluster.take_over(0).unwrap();
    let reads = vec![Read::Get(HISTORY_KEY.into())];
    let request = Request::Read { view: View::Strong, known: Timestamp(u64::MAX), reads };
    let Ok(Response::Read { pages, .. }) = cluster.call(0, request) else { panic!() };
    assert_eq!(pages[0].rows, [(Bytes::from(HISTORY_KEY), Bytes::new())]);
}

#[test]
fn polls_return_exactly_the_commits_of_simulated_runs_with_faults() {
    let runs = spanner::lab::entries()[0].runs().unwrap();
    let parameters = vec![("polls".into(), "true".into())];
    let settings = exhibit::Settings { parameters, ..Default::default() };
    for seed in 1..=budget::quick_or_long(4, 100) {
        let plan = runs.plan(&settings, seed).unwrap();
        let outcome = runs.replay(&settings, &plan, 1_000, 0).unwrap();
        assert_eq!(outcome.violation, None, "seed {seed}");
    }
}
