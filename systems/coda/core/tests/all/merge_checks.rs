//! The simulator's checks of a merge: they accept rare correct results, and refuse wrong ones.

use bytes::Bytes;
use coda::interface::{Command, Reply};
use coda::lab::check_merge;
use coda::object::Blob;
use coda::venus::{Keep, OpenMode};
use coda::version::Id;
use coda::volume::Policy;
use coda::{Mutant, Volume};
use replica::Machine;

use crate::support::{Client, READER, Servers, id, read, run, two_clients};

/// Merges the log of a client, and returns the verdict of the checks.
fn merge(servers: &mut Servers, client: &mut Client) -> Result<(), String> {
    let (id, comparisons) = servers.stage(client);
    let before = servers.volume.clone();
    assert_eq!(servers.volume.apply(Command::Merge { id, comparisons }, 0), Reply::Committed);
    let bytes = |blob: Blob| servers.gfs.get(&blob.pieces().next()?).cloned().map(Bytes::from);
    check_merge(&before, id, servers.volume.names(), &bytes)
}

/// Gives the volume a deliberate bug from now on.
fn mutate(servers: &mut Servers, mutant: Mutant) {
    let (part, rest) = servers.volume.part(&Bytes::new());
    assert_eq!(rest, None);
    servers.volume = Volume::new(Policy { mutant: Some(mutant), ..Policy::default() });
    servers.volume.add_part(part);
}

fn open_for_writing(servers: &Servers, client: &mut Client) -> Id {
    let file = id(client, "f");
    servers.download(client, "f").and(client.open(file, OpenMode::Write, 0)).unwrap();
    file
}

/// Returns a client whose handle has a write that it never sent: it has removed f, and another
/// client's script has kept the file. Nobody has a flag for that any more.
fn after_an_unsent_write(is_author: bool, script: &str) -> (Servers, Client, Id) {
    let (mut servers, author, reader) = two_clients();
    let (mut client, mut other) = if is_author { (author, reader) } else { (reader, author) };
    let file = open_for_writing(&servers, &mut client);
    run(&mut client, "append f 1; rm f").and(run(&mut other, script)).unwrap();
    servers.sync(&mut other).and(servers.sync(&mut client)).unwrap();
    let (id, conflict) = client.conflicts_at(b"h").remove(0);
    client.repair(id, &conflict, Keep::Both, 0).and(servers.sync(&mut client)).unwrap();
    (servers, client, file)
}

#[test]
fn a_handle_may_overwrite_the_version_from_which_its_unsent_write_was_made() {
    for is_author in [false, true] {
        let (mut servers, mut client, file) = after_an_unsent_write(is_author, "mv f h");
        client.write(file, None, b"2", 0).and(client.close(file, OpenMode::Write)).unwrap();
        assert_eq!(merge(&mut servers, &mut client), Ok(()));
        assert_eq!(servers.describe(), "d/ d/g=g e/ h=f12");
    }
}

#[test]
fn a_handle_with_an_unsent_write_must_keep_a_newer_version() {
    for is_author in [false, true] {
        for mutant in [None, Some(Mutant::LastWriterWins), Some(Mutant::SilentConflict)] {
            let script = "write f new; mv f h";
            let (mut servers, mut client, file) = after_an_unsent_write(is_author, script);
            client.write(file, None, b"2", 0).and(client.close(file, OpenMode::Write)).unwrap();
            if let Some(mutant) = mutant {
                mutate(&mut servers, mutant);
            }
            assert_eq!(merge(&mut servers, &mut client).is_ok(), mutant.is_none(), "{mutant:?}");
        }
    }
}

/// Returns a client whose handle has brought f back, after a third client's script has done so.
fn after_two_returns(script: &str) -> (Servers, Client) {
    let (mut servers, mut remover, mut client) = two_clients();
    let mut third = servers.client();
    let file = open_for_writing(&servers, &mut client);
    run(&mut remover, "rm f").and(servers.sync(&mut remover)).unwrap();
    servers.sync(&mut client).unwrap();
    run(&mut third, script).and(servers.sync(&mut third)).unwrap();
    client.write(file, None, b"2", 0).and(client.close(file, OpenMode::Write)).unwrap();
    (servers, client)
}

#[test]
fn a_handle_that_brings_a_file_back_may_overwrite_only_its_own_version() {
    let (mut servers, mut client) = after_two_returns("chmod f 600");
    assert_eq!(merge(&mut servers, &mut client), Ok(()));
    assert_eq!(servers.describe(), "d/ d/g=g e/ f=f2!!");

    let (mut servers, mut client) = after_two_returns("write f new");
    mutate(&mut servers, Mutant::LastWriterWins);
    let verdict = merge(&mut servers, &mut client).unwrap_err();
    assert!(verdict.contains("loses a version that its client has not seen"), "{verdict}");
}

#[test]
fn a_version_that_its_client_has_seen_must_get_no_copy() {
    let (mut servers, mut other, mut client) = two_clients();
    servers.download(&mut client, "f").and(read(&mut client, "f")).unwrap();
    run(&mut other, "write f new").and(servers.sync(&mut other)).unwrap();
    servers.sync(&mut client).unwrap();
    run(&mut other, "chmod f 600").and(servers.sync(&mut other)).unwrap();

    // A save by the old reader makes a copy. Another program's write must not have that result.
    let mut wrong =
        Servers { volume: servers.volume.clone(), gfs: servers.gfs.clone(), ..Servers::default() };
    let mut editor = client.clone();
    editor.note_saver(id(&editor, "f"), &READER, 0).and(run(&mut editor, "write f 2")).unwrap();
    assert_eq!(merge(&mut wrong, &mut editor), Ok(()));

    run(&mut client, "write f 2").unwrap();
    let (id, _) = servers.stage(&mut client);
    let verdict = check_merge(&servers.volume, id, wrong.volume.names(), &|_| None).unwrap_err();
    assert!(verdict.contains("copies a version that its client has seen"), "{verdict}");
}

/// Returns the servers after the first of two concurrent scripts, and the client of the second.
fn before_second(first: &str, second: &str) -> (Servers, Client) {
    let (mut servers, mut earlier, mut later) = two_clients();
    run(&mut earlier, first).and(run(&mut later, second)).unwrap();
    servers.sync(&mut earlier).unwrap();
    (servers, later)
}

#[test]
fn a_file_in_a_directory_that_was_made_again_replaces_none() {
    let remake = "rm d/g; rmdir d; mkdir d; write d/g 1";
    // The new file x makes the two directories join. That must not change what happens to g.
    for (remove, expected) in
        [("rm d/g", "d/ d/g=1 e/ f=f"), ("rm d/g; write d/x 2", "d/ d/g=1 d/x=2 e/ f=f")]
    {
        for [first, second] in [[remake, remove], [remove, remake]] {
            let (mut servers, mut later) = before_second(first, second);
            assert_eq!(merge(&mut servers, &mut later), Ok(()), "{first}, and later {second}");
            assert_eq!(servers.describe(), expected);
        }
    }
}

#[test]
fn a_save_that_meets_a_removal_needs_a_flag_although_its_directory_joins_another() {
    let (remove, save) = ("rm d/g; rmdir d; mkdir d", "write t 2; mv t d/g");
    for [first, second] in [[remove, save], [save, remove]] {
        let (mut servers, mut later) = before_second(first, second);
        assert_eq!(merge(&mut servers, &mut later), Ok(()));
        assert_eq!(servers.describe(), "d/ d/g=2! e/ f=f");

        let (mut servers, mut later) = before_second(first, second);
        mutate(&mut servers, Mutant::SilentConflict);
        let verdict = merge(&mut servers, &mut later).unwrap_err();
        assert!(verdict.contains("replaces the removed"), "{verdict}");
    }
}

#[test]
fn an_old_flag_is_not_new_when_the_directory_that_it_mentions_joins_another() {
    // The join restates the flag of an entry that has moved, but not that of a returning object.
    for (has_pulled, first, second, expected) in [
        (false, "", "mv d e/y", "e/ e/y/!! e/y/g=g f=f"),
        (true, "rm x/g; rmdir x", "chmod x 700; write e/n 1", "e/ e/n=1 f=f x/!!"),
    ] {
        let (mut servers, mut earlier, mut other) = two_clients();
        let mut later = servers.client();
        run(&mut earlier, "mv d e/d").and(run(&mut other, "mv d x")).unwrap();
        servers.sync(&mut earlier).and(servers.sync(&mut other)).unwrap();
        servers.sync(&mut earlier).unwrap();
        if has_pulled {
            servers.sync(&mut later).unwrap();
        }
        run(&mut earlier, "rmdir e; mkdir e").and(run(&mut earlier, first)).unwrap();
        servers.sync(&mut earlier).and(run(&mut later, second)).unwrap();
        assert_eq!(merge(&mut servers, &mut later), Ok(()), "{second}");
        assert_eq!(servers.describe(), expected);
    }
}

#[test]
fn a_directory_that_is_made_again_where_a_forgotten_join_has_moved_it_needs_no_flag() {
    let (mut servers, mut later) = before_second("mkdir n", "mkdir n; mkdir n/s");
    assert_eq!(merge(&mut servers, &mut later), Ok(()));
    // The client hears of its commit, but not of the join, which the volume then forgets.
    servers.step(&mut later).unwrap();
    servers.volume.apply(Command::Expire, Policy::default().retention);
    run(&mut later, "rmdir n/s; rmdir n; mkdir n; mkdir n/s").unwrap();
    assert_eq!(merge(&mut servers, &mut later), Ok(()));
    assert_eq!(servers.describe(), "d/ d/g=g e/ f=f n/ n/s/");
}
