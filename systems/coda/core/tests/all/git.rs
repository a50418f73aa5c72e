//! Git repositories that two clients change: packed references, and the repair of a whole tree.

use coda::Venus;
use coda::conflict::Side;
use coda::venus::{Keep, OpenMode, Settings};
use coda::version::Id;
use files::{Image, MemoryFiles};

use crate::support::{Client, Servers, id, read, run, two_clients};

fn pack(client: &mut Client, text: &str) {
    run(client, "create t; mv t packed-refs").unwrap();
    let file = id(client, "packed-refs");
    client.open(file, OpenMode::Write, 0).unwrap();
    client.write(file, None, text.as_bytes(), 0).and(client.close(file, OpenMode::Write)).unwrap();
}

#[test]
fn packed_references_of_both_sides_stay() {
    for (first, second, expected, conflicts) in [
        ("1 a\n3 m\n", "2 b\n^4\n3 m\n", "1 a\n2 b\n^4\n3 m\n", 0),
        ("1 m\n", "2 m\n", "2 m\n1 m.conflict-1\n", 1),
        ("# pack-refs with: x\n1 a\n", "# pack-refs with: x\n", "# pack-refs with: x\n1 a\n", 0),
        ("other format\n", "2 m\n", "2 m\n", 1),
    ] {
        let (mut servers, mut earlier, mut later) = two_clients();
        run(&mut earlier, "create HEAD; mkdir objects").unwrap();
        pack(&mut earlier, first);
        pack(&mut later, second);
        servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
        servers.download(&mut later, "packed-refs.conflict-1").unwrap();
        let conflict = later.refs_conflicts().remove(0);
        assert_eq!(later.merge_refs(&conflict, 0).is_ok(), !first.starts_with("other"));
        servers.sync(&mut later).unwrap();
        assert_eq!(read(&mut later, "packed-refs").unwrap(), expected);
        assert_eq!(servers.volume.names().totals().conflicts, conflicts);
    }
}

#[test]
fn the_repair_of_a_tree_removes_no_file_without_a_conflict() {
    for (side, expected, left) in [
        (Side::Earlier, "d/ e/ e/object=2 f=1 n/ n/a=1", 0),
        (Side::Later, "d/ d/g=2 e/ e/object=2 f=2 n.conflict-2/! n.conflict-2/a=1 n=2", 1),
    ] {
        let (mut servers, mut earlier, mut later) = two_clients();
        run(&mut earlier, "write f 1; rmdir e; rm d/g; mkdir n; write n/a 1").unwrap();
        run(&mut later, "write f 2; write e/object 2; write d/g 2; write n 2").unwrap();
        servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
        assert_eq!(later.repair_tree(Id::ROOT, |_| Some(Keep::Only(side)), 0).left, left);
        servers.sync(&mut later).unwrap();
        assert_eq!(servers.describe(), expected);
    }
}

#[test]
fn a_packed_reference_that_either_side_has_deleted_stays_deleted() {
    // The second restart reads the checkpoint of the first.
    for restarts in 0..3 {
        let restart = |client: &mut Client| {
            for _ in 0..restarts {
                *client = Venus::recover(client.files().clone(), Settings::new(1000)).unwrap();
            }
        };
        let (mut servers, mut earlier, mut later) = two_clients();
        run(&mut later, "create HEAD; mkdir objects").unwrap();
        pack(&mut later, "1 a\n2 b\n3 m\n");
        servers.sync(&mut later).and(servers.sync(&mut earlier)).unwrap();
        // The reference `m` has moved, which outweighs its deletion.
        pack(&mut earlier, "2 b\n4 m\n");
        restart(&mut later);
        pack(&mut later, "1 a\n2 b\n5 n\n");
        pack(&mut later, "1 a\n5 n\n");
        restart(&mut later);
        servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
        servers.download(&mut later, "packed-refs.conflict-1").unwrap();
        let conflict = later.refs_conflicts().remove(0);
        later.merge_refs(&conflict, 0).and(servers.sync(&mut later)).unwrap();
        assert_eq!(read(&mut later, "packed-refs").unwrap(), "4 m\n5 n\n");
        assert_eq!(servers.volume.names().totals().conflicts, 0);
        assert_eq!(later.refs_conflicts(), [], "A second merge would undo later deletions.");
    }
}

/// Returns the line of a branch in `packed-refs`. The name of its object repeats a digit.
fn line(digit: &str, branch: &str) -> String {
    format!("{} refs/{branch}\n", digit.repeat(40))
}

/// Returns two clients of a repository with the loose branches `d/x` and `y`.
fn with_loose_branches() -> (Servers, Client, Client) {
    let (mut servers, mut earlier, mut later) = two_clients();
    run(&mut earlier, "create HEAD; mkdir objects; mkdir refs; mkdir refs/d").unwrap();
    for (digit, path) in [("1", "refs/d/x"), ("2", "refs/y")] {
        run(&mut earlier, &format!("create {path}")).unwrap();
        let file = id(&earlier, path);
        earlier.open(file, OpenMode::Write, 0).unwrap();
        earlier.write(file, None, format!("{}\n", digit.repeat(40)).as_bytes(), 0).unwrap();
        earlier.close(file, OpenMode::Write).unwrap();
    }
    servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
    (servers, earlier, later)
}

/// Does what a mount does after a pull, and returns the resulting `packed-refs`.
fn resolve(servers: &mut Servers, client: &mut Client) -> String {
    servers.download(client, "packed-refs").unwrap();
    for conflict in client.refs_conflicts() {
        servers.download(client, "packed-refs.conflict-1").unwrap();
        client.merge_refs(&conflict, 0).unwrap();
    }
    for repository in client.repositories_with_deleted_refs().into_keys() {
        client.drop_deleted_refs(repository, 0).unwrap();
    }
    servers.sync(client).unwrap();
    assert!(client.repositories_with_deleted_refs().is_empty());
    read(client, "packed-refs").unwrap()
}

#[test]
fn a_loose_branch_stays_deleted_although_the_other_side_packs_it() {
    let [x, moved, y] = [line("1", "d/x"), line("3", "d/x"), line("2", "y")];
    let [both, both_moved] = [x + &y, moved + &y];
    // Each side removes the file of `d/x`. With `None`, it leaves `packed-refs` and `y` alone.
    for (first, second, expected) in [
        (None, Some(&both), &y),
        (Some(&both), None, &y),
        (Some(&y), Some(&both), &y),
        (Some(&both), Some(&y), &y),
        (Some(&both), Some(&both), &both),
        (None, Some(&both_moved), &both_moved),
        (Some(&both_moved), None, &both_moved),
        (Some(&both_moved), Some(&y), &both_moved),
    ] {
        for restarts in [0, 2] {
            let (mut servers, mut earlier, mut later) = with_loose_branches();
            for (client, packed) in [(&mut earlier, first), (&mut later, second)] {
                if let Some(text) = packed {
                    pack(client, text);
                    run(client, "rm refs/y").unwrap();
                }
                run(client, "rm refs/d/x; rmdir refs/d").unwrap();
            }
            servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
            for _ in 0..restarts {
                later = Venus::recover(later.files().clone(), Settings::new(1000)).unwrap();
            }
            assert_eq!(resolve(&mut servers, &mut later), *expected, "{first:?} {second:?}");
            assert_eq!(servers.volume.names().totals().conflicts, 0);
        }
    }
}

#[test]
fn a_loose_branch_stays_if_a_side_removes_its_file_long_after_packing_it() {
    let both = line("1", "d/x") + &line("2", "y");
    for is_slow_first in [false, true] {
        let (mut servers, mut slow, mut other) = with_loose_branches();
        pack(&mut slow, &both);
        servers.sync(&mut slow).and(servers.sync(&mut other)).unwrap();
        servers.download(&mut other, "packed-refs").unwrap();
        pack(&mut other, &(both.clone() + &line("4", "z")));
        run(&mut slow, "rm refs/d/x").and(run(&mut other, "rm refs/d/x")).unwrap();
        let [mut earlier, mut later] = if is_slow_first { [slow, other] } else { [other, slow] };
        servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
        assert!(resolve(&mut servers, &mut later).starts_with(&both));
    }
}

#[test]
fn the_removal_of_a_loose_branch_during_a_held_pull_does_not_stop_the_log() {
    let (mut servers, mut other, mut client) = with_loose_branches();
    client.set_hoard(["e".into()].into()).unwrap();
    run(&mut other, "write e/a 1; write f 1").and(servers.sync(&mut other)).unwrap();
    client.doubt();
    servers.step(&mut client).unwrap();
    assert!(client.holds_pull());
    run(&mut client, "rm refs/y; write f 2").unwrap();
    client.resume_pull().unwrap();
    servers.sync(&mut client).unwrap();
    assert!(client.is_clean());
}

#[test]
fn without_a_base_all_packed_references_stay_and_are_flagged() {
    let (mut servers, mut earlier, mut later) = two_clients();
    run(&mut earlier, "create HEAD; mkdir objects").unwrap();
    pack(&mut earlier, "1 a\n2 b\n");
    // The later client never downloads this version.
    servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
    pack(&mut earlier, "1 a\n");
    pack(&mut later, "2 b\n");
    servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
    let conflict = later.refs_conflicts().remove(0);
    let copy = later.names().get(conflict.files[1]).unwrap().links.pop_first().unwrap();
    servers.download(&mut later, str::from_utf8(&copy.name).unwrap()).unwrap();
    later.merge_refs(&conflict, 0).and(servers.sync(&mut later)).unwrap();
    assert_eq!(read(&mut later, "packed-refs").unwrap(), "1 a\n2 b\n");
    assert_eq!(servers.volume.names().totals().conflicts, 1);
    assert_eq!(later.refs_conflicts(), [], "A second merge would undo later deletions.");
}

#[test]
fn the_kept_journal_of_format_4_keeps_its_base() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/samples/v4.journal");
    let base = b"1 refs/heads/base\n";
    let image = Image::from([("journal".into(), std::fs::read(path).unwrap())]);
    let client = Venus::recover(MemoryFiles::new(512, &image), Settings::new(1000)).unwrap();
    let compacted = &client.files().durable()["journal"];
    assert_ne!(*compacted, image["journal"]);
    assert!(compacted.windows(base.len()).any(|bytes| bytes == base));
}
