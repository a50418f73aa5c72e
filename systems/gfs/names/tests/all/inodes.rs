//! Files by number, and links in snapshots and deletions.

use std::collections::BTreeMap;

use bytes::Bytes;
use gfs_names::inodes::{self, Creation, Error, Outcome, RequestId, Scope, Settings, Type};
use gfs_names::limits::{MAX_LINKS, RESULT_RETENTION, RETENTION};
use gfs_names::{Change, Difference, FileId, Read, Reply, Special};
use model::Random;

use crate::example::{DELETE, Example, LAYOUT, ROOT, VOLUME, caller, create, mkdirs};
use crate::properties::{change, clear, copy_in_parts, path};

const TOP: FileId = 16385;

fn upgraded() -> Example {
    let mut example = Example::new();
    example.ok(ROOT, "/", Change::Upgrade);
    example
}

fn scope(user: &str) -> Scope {
    Scope { caller: caller(user), top: "/".into(), volume: VOLUME }
}

impl Example {
    fn ask(&self, file: FileId, read: inodes::Read) -> inodes::Reply {
        self.names.read_inode(&inodes::Query { scope: scope(ROOT), file, read }, &self.texts)
    }

    fn run(&mut self, number: u32, file: FileId, change: inodes::Change) -> Result<Outcome, Error> {
        let (id, now) = (RequestId { number, ..RequestId::default() }, self.time);
        let command = inodes::Command { scope: scope(ROOT), file, id, now, layout: LAYOUT, change };
        self.names.change_inode(&command, now, &mut self.texts).result
    }

    fn entries(&self, directory: FileId) -> Vec<inodes::Entry> {
        match self.ask(directory, inodes::Read::List { after: 2, count: 1000 }).result {
            Ok(Outcome::Listing(entries, true)) => entries,
            other => panic!("{other:?}"),
        }
    }

    /// Checks that both interfaces show the same tree, and counts the names of its files.
    fn compare(&self, path: &str, names: &mut BTreeMap<FileId, u32>) {
        let Reply::Listing(by_path, 0) = self.read(ROOT, path, Read::List(String::new())) else {
            panic!("{path}")
        };
        let directory = self.status(path).unwrap().file;
        let mut by_number = self.entries(directory);
        by_number.sort_by(|a, b| a.name.cmp(&b.name));
        let pairs = Vec::from_iter(by_number.iter().map(|it| (&it.name, it.attributes.file)));
        assert_eq!(pairs, Vec::from_iter(by_path.iter().map(|it| (&it.name, it.file))));
        let mut subdirectories = 0;
        for inodes::Entry { name, attributes, .. } in by_number {
            let count = names.entry(attributes.file).or_default();
            *count += 1;
            assert!(*count <= attributes.links, "{path} {name}");
            assert!(self.ask(attributes.file, inodes::Read::Attributes).result.is_ok());
            if attributes.kind == Type::Directory {
                subdirectories += 1;
                self.compare(&gfs_names::path::child(path, &name), names);
            }
        }
        let own = self.ask(directory, inodes::Read::Attributes).own.after.unwrap();
        assert_eq!(own.links, 2 + subdirectories, "{path}");
    }
}

fn by_number(example: &Example, random: &mut Random) -> (FileId, inodes::Change) {
    let mut any = || example.status(&path(random)).map_or(TOP, |status| status.file);
    let (file, directory) = (any(), any());
    let [name, to] = [(); 2].map(|()| ["a", "b", "c"][random.below(3) as usize].to_string());
    let (keeps, is_directory) = (random.chance(1, 2), random.chance(1, 3));
    let length = Settings { length: Some(random.below(3)), ..Settings::default() };
    let change = match random.below(9) {
        0 => inodes::Change::Create(name, Creation::AnyFile, Settings::default()),
        1 => inodes::Change::Create(name, Creation::Directory, Settings::default()),
        2 => inodes::Change::Remove { name, is_directory, keeps },
        3 | 4 => inodes::Change::Rename { from: name, directory, to, keeps },
        5 => inodes::Change::Set(length, None),
        _ => inodes::Change::Link { directory, name },
    };
    (file, change)
}

#[test]
fn random_requests_by_path_and_by_number_leave_nothing_behind() {
    let mut shared = 0;
    for seed in 0..40 {
        let (mut example, mut random) = (Example::new(), Random::new(seed));
        for step in 0..300 {
            match random.below(5) {
                _ if step == 20 => _ = example.ok(ROOT, "/", Change::Upgrade),
                0 | 1 => _ = example.change(ROOT, &path(&mut random), change(&mut random)),
                2 => {
                    _ = example.change(ROOT, &path(&mut random), Change::LinkTo(path(&mut random)))
                }
                _ => {
                    let (file, change) = by_number(&example, &mut random);
                    if let Ok(Outcome::Created(new)) = example.run(step, file, change) {
                        assert!(example.entries(file).iter().any(|it| it.attributes.file == new));
                    }
                }
            }
            example.time += random.below(RETENTION / 20);
            example.sweep();
            if step % 20 == 19 && step > 20 {
                let mut names = BTreeMap::new();
                example.compare("/", &mut names);
                shared += names.values().filter(|count| **count > 1).count();
            }
        }
        assert_eq!(copy_in_parts(&example.names).0, example.names, "seed {seed}");
        clear(&mut example);
        assert_eq!((example.names.counts(), example.texts.0.len()), ((0, 1), 0), "seed {seed}");
        for number in 1000..1100 {
            example.time += RESULT_RETENTION;
            example.run(number, TOP, inodes::Change::Wrote).unwrap();
        }
        // The format, the root, and three rows for the last result.
        assert_eq!(example.names.part(&Bytes::new()).0.to_string(), "5 entries", "seed {seed}");
    }
    assert!(shared > 50, "{shared}");
}

#[test]
fn a_result_is_repeated_until_it_expires_even_if_it_is_an_error() {
    let mut example = upgraded();
    let remove = || inodes::Change::Remove { name: "f".into(), is_directory: false, keeps: false };
    assert_eq!(example.run(1, TOP, remove()), Err(Error::NotFound));
    example.put(ROOT, "/f", "");
    assert_eq!(example.run(1, TOP, remove()), Err(Error::NotFound));
    assert_eq!(example.run(2, TOP, remove()), Ok(Outcome::Done));
    example.put(ROOT, "/f", "");
    example.time += RESULT_RETENTION - 1;
    example.run(3, TOP, inodes::Change::Wrote).unwrap();
    assert_eq!(example.run(2, TOP, remove()), Ok(Outcome::Done));
    assert!(example.status("/f").is_some());
    example.time += 1;
    example.run(4, TOP, inodes::Change::Wrote).unwrap();
    example.run(2, TOP, remove()).unwrap();
    assert!(example.status("/f").is_none());
}

#[test]
fn a_shared_file_outlives_a_deleted_tree_and_each_name_can_be_restored() {
    let mut example = upgraded();
    let file = example.put(ROOT, "/a/f", "text");
    example.ok(ROOT, "/a/f", Change::LinkTo("/g".into()));
    example.ok(ROOT, "/a", DELETE);
    assert_eq!(example.names.layout(file), Some(LAYOUT));
    example.ok(ROOT, "/g", DELETE);
    assert_eq!(example.ask(file, inodes::Read::Attributes).result, Err(Error::Stale));
    example.ok(ROOT, "/g", Change::Undelete { id: None, destination: None });
    example.time += RETENTION;
    example.sweep();
    assert_eq!((example.text("/g"), example.status("/g").unwrap().other_names), (Some("text"), 0));
    assert_eq!(example.ask(file, inodes::Read::Attributes).result, Ok(Outcome::Done));
}

#[test]
fn a_snapshot_keeps_names_shared_and_is_read_only_by_number() {
    let mut example = upgraded();
    example.put(ROOT, "/a/f", "old");
    example.ok(ROOT, "/a/l", Change::MakeSpecial(Special::Symlink("f".into())));
    example.ok(ROOT, "/a", Change::AllowSnapshots);
    example.ok(ROOT, "/a", Change::CreateSnapshot("first".into()));
    for name in ["/a/g", "/outside"] {
        example.ok(ROOT, "/a/f", Change::LinkTo(name.into()));
    }
    example.ok(ROOT, "/a", Change::CreateSnapshot("s".into()));
    let differences = example.read(ROOT, "/a", Read::Difference("first".into(), "s".into()));
    let expected = vec![Difference::Modified(String::new()), Difference::Created("g".into())];
    assert_eq!(differences, Reply::Differences(expected));
    example.ok(ROOT, "/outside", Change::Truncate(1));

    let mut copy = TOP;
    for name in ["a", ".snapshot", "s", "..", "s", "g"] {
        let found = example.ask(copy, inodes::Read::Lookup(name.into())).result;
        let Ok(Outcome::Found(file)) = found else { panic!("{name}: {found:?}") };
        copy = file;
    }
    let other = example.status("/a/.snapshot/s/f").unwrap();
    assert_eq!((other.file, other.other_names, &*example.texts.0[&copy]), (copy, 1, "old"));
    assert_eq!(example.status("/a/.snapshot/s/l").unwrap().special.unwrap().target(), Some("f"));
    let link = inodes::Change::Link { directory: TOP, name: "h".into() };
    assert_eq!(example.run(1, copy, link), Err(Error::ReadOnly));
    example.ok(ROOT, "/a", Change::DeleteSnapshot("s".into()));
    assert_eq!(example.ask(copy, inodes::Read::Attributes).result, Err(Error::Stale));
}

#[test]
fn every_change_moves_the_time_of_change_while_the_clock_stands_still() {
    let mut example = upgraded();
    let (file, mut last) = (example.put(ROOT, "/f", "text"), 0);
    let changes = [
        Change::SetPermission(0o600),
        Change::SetOwner(Some("ann".into()), None),
        Change::SetTimes(Some(0), None),
        Change::Truncate(1),
        Change::LinkTo("/g".into()),
        Change::Rename("/h".into(), None),
    ];
    for change in changes {
        example.ok(ROOT, "/f", change.clone());
        let changed = example.ask(file, inodes::Read::Attributes).own.after.unwrap().changed;
        assert!(changed > std::mem::replace(&mut last, changed), "{change:?}");
    }
}

/// Otherwise a node that replays an old log would differ from one that loads an old checkpoint.
#[test]
fn nothing_of_format_2_is_stored_before_the_upgrade() {
    let [mut once, mut twice] = [Example::new(), Example::new()];
    for example in [&mut once, &mut twice] {
        example.ok(ROOT, "/d/e", mkdirs());
        example.ok(ROOT, "/d/f", create());
    }
    twice.ok(ROOT, "/d/f", Change::SetPermission(0o644));
    twice.names.touch(twice.status("/d/f").unwrap().file, 0);
    assert_eq!(once.names, twice.names);
    assert_eq!(once.names.part(&Bytes::new()).0.to_string(), "7 entries");
}

#[test]
fn a_file_has_a_limited_number_of_names() {
    let mut example = upgraded();
    let file = example.put(ROOT, "/f", "");
    let link = |number: u32| inodes::Change::Link { directory: TOP, name: number.to_string() };
    (1..MAX_LINKS).for_each(|number| _ = example.run(number, file, link(number)).unwrap());
    assert_eq!(example.run(0, file, link(0)), Err(Error::TooManyLinks));
    assert!(example.change(ROOT, "/f", Change::LinkTo("/g".into())).is_refusal());
}
