//! Snapshots that are read from the history. Those that copy their tree are the reference.

use bytes::Bytes;
use gfs_names::inodes::{self, Outcome, Scope};
use gfs_names::limits::{BATCH, RETENTION};
use gfs_names::{Change, FileId, Read, RenameOptions, Reply, Status, path};
use model::Random;

use crate::example::{DELETE, Example, ROOT, VOLUME, caller, create, mkdirs};
use crate::properties::copy_in_parts;

const PURGE: Change = Change::Delete { is_recursive: true, purges: true };
const SNAPSHOTS: [&str; 3] = ["s", "t", "u"];

/// The directories that allow snapshots, and one that does not.
const TOPS: [&str; 3] = ["/x", "/y", "/z"];

fn example(has_history: bool) -> Example {
    let mut example = Example::new();
    if has_history {
        example.names.begin_history();
    }
    TOPS.iter().for_each(|top| _ = example.ok(ROOT, top, mkdirs()));
    TOPS[..2].iter().for_each(|top| _ = example.ok(ROOT, top, Change::AllowSnapshots));
    example
}

fn pick<T: Clone>(all: &[T], random: &mut Random) -> T {
    all[random.below(all.len() as u64) as usize].clone()
}

fn draw(random: &mut Random) -> (String, Change) {
    let [path, other] = [(); 2].map(|()| {
        let top = pick(&["/x", "/x", "/y", "/z"], random).to_string();
        (0..=random.below(3)).fold(top, |path, _| path + pick(&["/a", "/a", "/ab"], random))
    });
    let (top, snapshot) = (pick(&TOPS[..2], random), pick(&SNAPSHOTS, random).to_string());
    let options = Some(RenameOptions { overwrites: true, is_to_trash: false });
    let (name, value) = ("user.a".to_string(), Bytes::from(random.below(9).to_string()));
    let change = match random.below(32) {
        0..4 => return (top.into(), Change::CreateSnapshot(snapshot)),
        4..6 => return (top.into(), Change::DeleteSnapshot(snapshot)),
        6 => return (format!("{top}/.snapshot/{snapshot}/a"), Change::CloneTo(other)),
        7..11 => create(),
        11..13 => mkdirs(),
        13..19 => Change::Rename(other, options),
        19 => DELETE,
        20 | 21 => PURGE,
        22 => Change::Undelete { id: None, destination: Some(other) },
        23 => Change::Concat(vec![format!("{path}b")]),
        24 => Change::Truncate(random.below(3)),
        25 | 26 => Change::SetXattr { name, value, may_create: true, may_replace: true },
        27 => Change::RemoveXattr(name),
        28 => Change::SetPermission(pick(&[0o777, 0o755], random)),
        _ => Change::LinkTo(other),
    };
    (path, change)
}

fn by_number(example: &Example, file: FileId, read: inodes::Read) -> inodes::Reply {
    let scope = Scope { caller: caller(ROOT), top: "/".into(), volume: VOLUME };
    example.names.read_inode(&inodes::Query { scope, file, read }, &example.texts)
}

/// Describes all that clients see of a tree in a snapshot, but for its numbers.
fn describe(example: &Example, path: &str, lines: &mut Vec<String>) {
    let status = example.status(path).unwrap();
    let text = example.texts.0.get(&example.names.bytes_of(status.file));
    let xattrs = example.read(ROOT, path, Read::Xattrs(Vec::new()));
    let links =
        by_number(example, status.file, inodes::Read::Attributes).own.after.map(|it| it.links);
    let shown = Status { file: 0, origin: 0, ..status.clone() };
    lines.push(format!("{path} {shown:?} {text:?} {xattrs:?} {links:?}"));
    if !status.is_directory() {
        return;
    }
    let Reply::Listing(entries, 0) = example.read(ROOT, path, Read::List(String::new())) else {
        panic!("{path} cannot be listed");
    };
    let mut after = 2;
    while let Ok(Outcome::Listing(page, _)) =
        by_number(example, status.file, inodes::Read::List { after, count: 1 }).result
        && let [entry] = &page[..]
    {
        assert!(
            entries.iter().any(|it| (&it.name, it.file) == (&entry.name, entry.attributes.file))
        );
        lines.push(format!("{} {}", entry.cookie, entry.name));
        after = entry.cookie;
    }
    entries.iter().for_each(|it| describe(example, &path::child(path, &it.name), lines));
}

fn describe_snapshots(example: &Example) -> Vec<String> {
    let mut lines = Vec::new();
    for (top, name) in TOPS.iter().flat_map(|top| SNAPSHOTS.map(|name| (top, name))) {
        let path = format!("{top}/.snapshot/{name}");
        if example.status(&path).is_some() {
            describe(example, &path, &mut lines);
            let differences = example.read(ROOT, top, Read::Difference(name.into(), String::new()));
            lines.push(format!("{differences:?}"));
        }
    }
    lines
}

#[test]
fn snapshots_equal_copies_and_leave_nothing_behind() {
    for seed in 0..6 {
        let (mut both, mut random) = ([false, true].map(example), Random::new(seed));
        for step in 0..300 {
            let ((path, change), sweeps) = (draw(&mut random), random.chance(1, 2));
            let [copied, marked] = both.each_mut().map(|example| {
                example.time += RETENTION / 50;
                let reply = example.change(ROOT, &path, change.clone());
                if change == create()
                    && let Some(file) = reply.file()
                {
                    example.texts.0.insert(file, step.to_string());
                }
                if sweeps {
                    example.sweep();
                }
                reply.is_refusal()
            });
            assert_eq!(copied, marked, "seed {seed}, step {step}");
            if step % 10 == 9 {
                let [copied, marked] = both.each_ref().map(describe_snapshots);
                assert_eq!(copied, marked, "seed {seed}, step {step}");
            }
        }
        let [_, mut example] = both;
        assert_eq!(copy_in_parts(&example.names).0, example.names, "seed {seed}");
        for top in TOPS {
            for name in SNAPSHOTS {
                example.change(ROOT, top, Change::DeleteSnapshot(name.into()));
            }
            example.ok(ROOT, top, PURGE);
        }
        example.ok(ROOT, "/", Change::Upgrade);
        example.time += RETENTION;
        example.sweep();
        // These are the format, the root and the next base.
        assert_eq!(example.names.part(&Bytes::new()).0.to_string(), "3 entries", "seed {seed}");
        assert_eq!(example.texts.0.len(), 0, "seed {seed}");
    }
}

#[test]
fn a_snapshot_costs_only_what_changes_in_it() {
    let mut example = example(true);
    let names = Vec::from_iter((0..BATCH + 500).map(|number| format!("{number:04}")));
    names.iter().for_each(|name| _ = example.put(ROOT, &format!("/x/d/{name}"), "text"));
    example.put(ROOT, "/z/outside", "text");
    example.put(ROOT, "/z/arrives", "text");
    let before = example.names.size();
    for name in SNAPSHOTS {
        example.ok(ROOT, "/x", Change::CreateSnapshot(name.into()));
    }
    example.ok(ROOT, "/z/arrives", Change::Rename("/x".into(), None));
    example.put(ROOT, "/x/d/new", "text");
    ["/z/outside", "/x/arrives", "/x/d/new"].iter().for_each(|it| _ = example.ok(ROOT, it, PURGE));
    assert!(example.names.size() < before + 2000, "{} after {before}", example.names.size());
    assert_eq!(example.texts.0.len(), names.len());

    example.ok(ROOT, "/x/d", PURGE);
    example.sweep();
    for snapshot in SNAPSHOTS.iter().rev() {
        assert_eq!(example.texts.0.len(), names.len());
        let list = |after: &str| {
            let reply =
                example.read(ROOT, &format!("/x/.snapshot/{snapshot}/d"), Read::List(after.into()));
            let Reply::Listing(page, remaining) = reply else { panic!("{reply}") };
            (Vec::from_iter(page.into_iter().map(|it| it.name)), remaining)
        };
        assert_eq!(list(""), (names[..BATCH].to_vec(), 500));
        assert_eq!(list(&names[BATCH - 1]), (names[BATCH..].to_vec(), 0));
        example.ok(ROOT, "/x", Change::DeleteSnapshot(snapshot.to_string()));
        example.sweep();
    }
    assert_eq!(example.texts.0.len(), 0);
}

#[test]
fn a_page_of_a_snapshot_examines_a_limited_number_of_hard_links() {
    let mut example = example(true);
    for file in 0..12 {
        let path = format!("/x/{file:02}");
        example.put(ROOT, &path, "");
        for link in 1..BATCH {
            example.ok(ROOT, &path, Change::LinkTo(format!("/z/{file}-{link}")));
        }
        example.ok(ROOT, &path, Change::LinkTo(format!("{path}-twin")));
    }
    example.ok(ROOT, "/x", Change::CreateSnapshot("s".into()));
    let list = |after: &str| {
        let reply = example.read(ROOT, "/x/.snapshot/s", Read::List(after.into()));
        let Reply::Listing(page, remaining) = reply else { panic!("{reply}") };
        assert!(page.iter().all(|it| it.other_names == 1));
        (page.len(), remaining)
    };
    // The second name of a file costs nothing.
    assert_eq!(list(""), (17, 7));
    assert_eq!(list("08"), (7, 0));
    let top = example.status("/x/.snapshot/s").unwrap().file;
    let reply = by_number(&example, top, inodes::Read::List { after: 2, count: 100 });
    assert!(matches!(reply.result, Ok(Outcome::Listing(page, false)) if page.len() < 24));
}
