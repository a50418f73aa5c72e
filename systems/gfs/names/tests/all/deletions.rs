//! Deleted files are kept, restored and freed.

use gfs_names::limits::{BATCH, RETENTION};
use gfs_names::{Change, Command, Deleted, Exception, Read, Reply};

use crate::example::{DELETE, Example, LAYOUT, ROOT};

const UNDELETE: Change = Change::Undelete { id: None, destination: None };

fn deleted(example: &Example, user: &str, path: &str, after: Option<u64>) -> Vec<Deleted> {
    match example.read(user, path, Read::Deleted(after)) {
        Reply::Deleted(all) => all,
        reply => panic!("{reply}"),
    }
}

#[test]
fn a_deleted_tree_is_read_only_for_three_days_and_then_gone() {
    let mut example = Example::new();
    let file = example.put("ann", "/a/b/f", "text");
    assert_eq!((example.names.layout(file), example.names.due()), (Some(LAYOUT), None));
    example.time = 5;
    example.ok("ann", "/a", DELETE);
    assert_eq!((example.names.layout(file), example.text("/a/b/f")), (None, None));

    example.time = RETENTION + 4;
    example.ok(ROOT, "/", Change::Sweep);
    assert!(example.names.is_readable(file));
    example.time += 1;
    assert_eq!(example.sweep(), 1);
    assert!(!example.names.is_readable(file) && example.texts.0.is_empty());
    assert_eq!(example.refusal("ann", "/a", UNDELETE), Exception::FileNotFound);
}

#[test]
fn every_overwritten_version_can_be_restored() {
    let mut example = Example::new();
    let [first, ..] = ["one", "two", "three"].map(|text| example.put("ann", "/d/f", text));
    assert_eq!(example.refusal("ann", "/d/f", UNDELETE), Exception::FileAlreadyExists);
    example.ok("ann", "/d/f", Change::Undelete { id: None, destination: Some("/new/g".into()) });
    assert_eq!(example.text("/new/g"), Some("two"));

    example.ok("ann", "/d", DELETE);
    let all = deleted(&example, "ann", "/d", None);
    assert_eq!(Vec::from_iter(all.iter().map(|it| it.path.as_str())), ["/d", "/d/f"]);
    example.ok("ann", "/", Change::Undelete { id: Some(all[1].id), destination: None });
    assert_eq!((example.text("/d/f"), example.names.layout(first)), (Some("one"), Some(LAYOUT)));
}

#[test]
fn a_deletion_belongs_to_its_user_and_to_its_path() {
    let mut example = Example::new();
    for path in ["/a", "/ab"] {
        example.put("ann", path, "secret");
        example.ok("ann", path, DELETE);
    }
    let id = Some(deleted(&example, ROOT, "/a", None)[0].id);
    assert_eq!(deleted(&example, "bob", "/", None), []);
    let steal = Change::Undelete { id, destination: Some("/mine".into()) };
    assert_eq!(example.refusal("bob", "/a", steal), Exception::FileNotFound);
    example.ok("bob", "/", Change::Purge);
    example.ok("ann", "/a", Change::Purge);
    example.sweep();
    assert_eq!(example.refusal("ann", "/a", UNDELETE), Exception::FileNotFound);
    example.ok("ann", "/ab", UNDELETE);
    assert_eq!(example.names.counts(), (1, 1));
}

#[test]
fn many_deletions_are_listed_and_freed_in_batches() {
    let mut example = Example::new();
    for number in 0..3 * BATCH {
        example.put(ROOT, &format!("/tree/{}/{number}", number % 7), "");
    }
    example.names.apply(Command::purge("/tree"), 0, &mut example.texts);
    assert!(example.texts.0.len() >= 2 * BATCH);
    assert!(example.sweep() >= 2 && example.texts.0.is_empty());

    (0..=BATCH + 5).for_each(|_| _ = example.put(ROOT, "/f", ""));
    let first = deleted(&example, ROOT, "/", None);
    let rest = deleted(&example, ROOT, "/", Some(first[BATCH - 1].id));
    assert_eq!((first.len(), rest.len()), (BATCH, 5));
    let replies = [(); 2].map(|()| example.ok(ROOT, "/", Change::Purge));
    assert_eq!(replies, [Reply::Boolean(true), Reply::Boolean(false)]);
    example.sweep();
    assert_eq!(example.names.counts(), (1, 1));
}

#[test]
fn the_purge_of_one_deletion_spares_later_ones_at_and_below_its_path() {
    let mut example = Example::new();
    for (text, path) in [("old", "/work"), ("thesis", "/work/f"), ("new", "/work")] {
        example.put("ann", "/work/f", text);
        example.ok("ann", path, DELETE);
    }
    let oldest = deleted(&example, ROOT, "/", None)[0].id;
    example.names.purge_deletion(oldest);
    example.sweep();
    assert_eq!(example.texts.0.len(), 2);
    let after_purged = example.read(ROOT, "/", Read::Deleted(Some(oldest)));
    assert!(matches!(after_purged, Reply::Refused(it) if it.exception == Exception::FileNotFound));
    example.ok("ann", "/work/f", UNDELETE);
    assert_eq!(example.text("/work/f"), Some("thesis"));
}
