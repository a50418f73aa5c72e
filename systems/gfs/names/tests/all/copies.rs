//! Snapshots and clones.

use gfs_names::{Change, Difference, Exception, Read, RenameOptions, Reply};

use crate::example::{DELETE, Example, LAYOUT, ROOT, create};

#[test]
fn a_snapshot_keeps_what_changes_later() {
    let mut example = Example::new();
    for name in ["cut", "gone", "same", "sub/moved"] {
        example.put(ROOT, &format!("/d/{name}"), "text");
    }
    example.ok(ROOT, "/d", Change::AllowSnapshots);
    example.ok(ROOT, "/d", Change::CreateSnapshot("s".into()));
    example.ok(ROOT, "/d/cut", Change::Truncate(1));
    example.ok(ROOT, "/d/gone", Change::Delete { is_recursive: false, purges: true });
    example.put(ROOT, "/d/new/file", "");
    example.ok(ROOT, "/d/sub/moved", Change::Rename("/d/new".into(), None));

    let frozen = example.status("/d/.snapshot/s/cut").unwrap();
    assert_eq!((frozen.length, example.names.layout(frozen.file)), (4, None));
    assert_eq!(example.text("/d/.snapshot/s/gone"), Some("text"));
    let overwritten = example.refusal(ROOT, "/d/.snapshot/s/cut", create());
    assert_eq!(overwritten, Exception::SnapshotAccessControl);
    assert_eq!(example.refusal(ROOT, "/d", DELETE), Exception::Snapshot);
    let mut expected = ["", "cut", "sub"].map(|path| Difference::Modified(path.into())).to_vec();
    expected.extend([Difference::Created("new".into()), Difference::Deleted("gone".into())]);
    expected.push(Difference::Renamed("sub/moved".into(), "new/moved".into()));
    let found = example.read(ROOT, "/d", Read::Difference("s".into(), String::new()));
    assert_eq!(found, Reply::Differences(expected));

    example.ok(ROOT, "/d/.snapshot/s/gone", Change::CloneTo("/d/back".into()));
    example.ok(ROOT, "/d", Change::DeleteSnapshot("s".into()));
    assert_eq!(example.names.layout(example.status("/d/back").unwrap().file), Some(LAYOUT));
    assert_eq!((example.text("/d/back"), example.texts.0.len()), (Some("text"), 5));
}

#[test]
fn a_clone_belongs_to_a_user_who_may_read_all_of_it() {
    let mut example = Example::new();
    example.put("ann", "/d/sub/f", "text");
    example.ok("ann", "/d/sub/f", Change::SetPermission(0o600));
    let clone = Change::CloneTo("/d/sub/copy".into());
    assert_eq!(example.refusal("bob", "/d", clone.clone()), Exception::AccessControl);
    example.ok("ann", "/d/sub/f", Change::SetPermission(0o644));
    example.ok("bob", "/d", clone);
    example.ok("bob", "/d/sub/copy/sub/f", Change::Truncate(2));
    assert_eq!(example.status("/d/sub/copy/sub/f").unwrap().owner, "bob");
    let texts =
        ["/d/sub/f", "/d/sub/copy/sub/f", "/d/sub/copy/sub/copy"].map(|it| example.text(it));
    assert_eq!(texts, [Some("text"), Some("te"), None]);
}

#[test]
fn a_sticky_directory_protects_a_file_from_a_rename_over_it() {
    let mut example = Example::new();
    example.ok(ROOT, "/", Change::SetPermission(0o1777));
    example.put("ann", "/ann", "hers");
    example.put("bob", "/bob", "his");
    let options = Some(RenameOptions { overwrites: true, is_to_trash: false });
    let refusal = example.refusal("bob", "/bob", Change::Rename("/ann".into(), options));
    assert_eq!(refusal, Exception::AccessControl);
}

#[test]
fn a_file_with_an_open_stream_is_neither_cut_nor_concatenated() {
    let mut example = Example::new();
    example.put(ROOT, "/open", "still...");
    example.put(ROOT, "/closed", "text");
    assert_eq!(example.refusal(ROOT, "/open", Change::Truncate(0)), Exception::AlreadyBeingCreated);
    for (target, source) in [("/open", "/closed"), ("/closed", "/open")] {
        let refusal = example.refusal(ROOT, target, Change::Concat(vec![source.into()]));
        assert_eq!(refusal, Exception::IllegalArgument);
    }
}

#[test]
fn a_difference_from_a_later_snapshot_has_the_paths_of_the_earlier_one() {
    let mut example = Example::new();
    for name in ["cut", "gone"] {
        example.put(ROOT, &format!("/d/old/{name}"), "text");
    }
    example.ok(ROOT, "/d", Change::AllowSnapshots);
    example.ok(ROOT, "/d", Change::CreateSnapshot("z".into()));
    example.ok(ROOT, "/d/old", Change::Rename("/d/new".into(), None));
    example.ok(ROOT, "/d/new/cut", Change::Truncate(1));
    example.ok(ROOT, "/d/new/gone", DELETE);
    example.put(ROOT, "/d/new/added", "");
    example.ok(ROOT, "/d", Change::CreateSnapshot("a".into()));

    let mut expected = ["", "old", "old/cut"].map(|it| Difference::Modified(it.into())).to_vec();
    expected.push(Difference::Created("old/gone".into()));
    expected.push(Difference::Deleted("old/added".into()));
    expected.push(Difference::Renamed("new".into(), "old".into()));
    for later in ["a", ""] {
        let found = example.read(ROOT, "/d", Read::Difference(later.into(), "z".into()));
        assert_eq!(found, Reply::Differences(expected.clone()), "{later}");
    }
}

#[test]
fn a_difference_shows_a_new_set_id_bit() {
    let mut example = Example::new();
    example.put(ROOT, "/d/program", "text");
    example.ok(ROOT, "/d", Change::AllowSnapshots);
    example.ok(ROOT, "/d", Change::CreateSnapshot("s".into()));
    example.ok(ROOT, "/d/program", Change::SetPermission(0o4644));
    let found = example.read(ROOT, "/d", Read::Difference("s".into(), String::new()));
    assert_eq!(found, Reply::Differences(vec![Difference::Modified("program".into())]));
}
