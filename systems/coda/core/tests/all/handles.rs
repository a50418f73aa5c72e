//! Files that another client writes after a program has opened them.

use coda::venus::{Keep, OpenMode};
use coda::version::Id;

use crate::support::{Client, READER, Servers, id, read, run, two_clients};

/// Returns a client that has opened `f`, and then pulled the version `new` with the time 9.
fn outdated(mode: OpenMode) -> (Servers, Client, Id) {
    let (mut servers, mut other, mut client) = two_clients();
    let file = id(&client, "f");
    servers.download(&mut client, "f").and(client.open(file, mode, 0)).unwrap();
    run(&mut other, "write f new; touch f 9").and(servers.sync(&mut other)).unwrap();
    servers.sync(&mut client).and(servers.download(&mut client, "f")).unwrap();
    (servers, client, file)
}

#[test]
fn a_version_that_a_handle_has_hidden_survives_every_way_to_save() {
    for (script, expected) in [
        ("write t 2; mv t f", "f.conflict-1=new! f=2"),
        ("mv f old; write f 2; rm old", "f.conflict-1=new! f=2"),
        ("write f 2", "f.conflict-1=new! f=2"),
        ("rm f", "f=new!"),
    ] {
        for mode in [OpenMode::Write, OpenMode::Read] {
            for closes_first in [false, true] {
                let (mut servers, mut client, file) = outdated(mode);
                if closes_first {
                    client.close(file, mode).unwrap();
                }
                run(&mut client, script).and(servers.sync(&mut client)).unwrap();
                assert_eq!(servers.describe(), format!("d/ d/g=g e/ {expected}"), "{script}");
            }
        }
    }
}

#[test]
fn the_removal_of_a_version_that_this_client_has_written_is_no_conflict() {
    let (mut servers, mut client, file) = outdated(OpenMode::Write);
    client.note_reader(file, &READER);
    client.note_saver(file, &READER, 0).unwrap();
    run(&mut client, "mv f h").unwrap();
    client.write(file, None, b"2", 0).and(client.close(file, OpenMode::Write)).unwrap();
    servers.sync(&mut client).unwrap();
    run(&mut client, "rm h").and(servers.sync(&mut client)).unwrap();
    assert_eq!(servers.describe(), "d/ d/g=g e/ h.conflict-1=new!");
}

#[test]
fn a_file_that_has_replaced_an_open_one_survives_a_save() {
    for script in ["write t 2; mv t f", "write f 2"] {
        let (mut servers, mut client, mut other) = two_clients();
        client.open(id(&client, "f"), OpenMode::Write, 0).unwrap();
        run(&mut other, "write t 1; mv t f").and(servers.sync(&mut other)).unwrap();
        servers.sync(&mut client).unwrap();
        run(&mut client, script).and(servers.sync(&mut client)).unwrap();
        assert_eq!(servers.describe(), "d/ d/g=g e/ f.conflict-1=1! f=2", "{script}");
    }
}

#[test]
fn a_version_that_was_read_is_replaced_without_a_conflict() {
    let (mut servers, mut client, file) = outdated(OpenMode::Write);
    client.close(file, OpenMode::Write).unwrap();
    assert_eq!(read(&mut client, "f").unwrap(), "new");
    run(&mut client, "write t 2; mv t f").and(servers.sync(&mut client)).unwrap();
    assert_eq!(servers.describe(), "d/ d/g=g e/ f=2");
}

#[test]
fn another_open_leaves_a_reader_its_version() {
    let (_, mut client, file) = outdated(OpenMode::Read);
    read(&mut client, "f").unwrap();
    assert_eq!(client.read(file, 0, 10).unwrap(), b"f");
}

#[test]
fn each_version_has_its_own_time() {
    let (_, mut client, file) = outdated(OpenMode::Write);
    assert_eq!(client.attributes(file).unwrap().modified, 0);
    run(&mut client, "touch f 5").unwrap();
    assert_eq!(client.attributes(file).unwrap().modified, 5);
    client.close(file, OpenMode::Write).unwrap();
    assert_eq!(client.attributes(file).unwrap().modified, 9);
}

#[test]
fn a_merge_does_not_give_new_contents_the_time_of_old_ones() {
    let (mut servers, mut earlier, mut later) = two_clients();
    run(&mut earlier, "write f 1; touch f 9").and(run(&mut later, "touch f 5")).unwrap();
    servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
    assert_eq!(later.attributes(id(&later, "f")).unwrap().modified, 9);
}

#[test]
fn detached_readers_keep_their_version_while_others_use_the_newest() {
    let (_, mut client, file) = outdated(OpenMode::Write);
    let old = Id::spare(0);
    client.open(file, OpenMode::Read, 0).unwrap();
    assert!(!client.detach_readers(file, old));
    client.close(file, OpenMode::Write).unwrap();
    assert!(client.detach_readers(file, old));
    run(&mut client, "append f er").unwrap();
    assert_eq!(read(&mut client, "f").unwrap(), "newer");
    assert_eq!(client.read(old, 0, 10).unwrap(), b"f");
    client.close(old, OpenMode::Read).unwrap();
    assert_eq!(client.usage().bytes, 5);
}

#[test]
fn a_version_that_arrives_after_a_read_survives_a_save() {
    let both = " f.conflict-1=1! f=2";
    for (script, process, expected) in [
        ("write t 2; mv t f", 0, both),
        ("write f 2", READER, both),
        ("mv f old; write f 2; rm old", READER, both),
        ("write t 1; mv t f", 0, " f=1"),
        ("write f 2", 0, " f=2"),
        ("rm f", 0, ""),
    ] {
        for theirs in ["write f 1", "write t 1; mv t f"] {
            for first_save in ["", "write t 0; mv t f"] {
                let (mut servers, mut client, mut other) = two_clients();
                read(&mut client, "f").and(run(&mut client, first_save)).unwrap();
                servers.sync(&mut client).and(servers.sync(&mut other)).unwrap();
                run(&mut other, theirs).and(servers.sync(&mut other)).unwrap();
                servers.sync(&mut client).unwrap();
                client.note_saver(id(&client, "f"), &process, 0).unwrap();
                run(&mut client, script).and(servers.sync(&mut client)).unwrap();
                assert_eq!(servers.describe(), format!("d/ d/g=g e/{expected}"), "{script}");
            }
        }
    }
}

#[test]
fn a_write_in_place_is_a_conflict_unless_its_own_program_has_read_the_version() {
    for (reads_first, expected) in [(false, "f.conflict-1=1! f=2"), (true, "f=2")] {
        let (mut servers, mut client, mut other) = two_clients();
        let file = id(&client, "f");
        read(&mut client, "f").unwrap();
        servers.sync(&mut other).and(run(&mut other, "write f 1")).unwrap();
        servers.sync(&mut other).and(servers.sync(&mut client)).unwrap();
        servers.download(&mut client, "f").and(client.open(file, OpenMode::Write, 0)).unwrap();
        client.note_reader(file, &(READER + 1));
        client.note_writer(file, &READER);
        if reads_first {
            client.note_read_by_writer(file);
        }
        client.write(file, Some(0), b"2", 0).and(client.close(file, OpenMode::Write)).unwrap();
        servers.sync(&mut client).unwrap();
        assert_eq!(servers.describe(), format!("d/ d/g=g e/ {expected}"));
    }
}

#[test]
fn the_kernel_drops_the_pages_of_an_open_file_that_was_removed_and_has_returned_repaired() {
    let (mut servers, mut writer, mut client) = two_clients();
    let mut remover = servers.client();
    let file = id(&client, "f");
    servers.download(&mut client, "f").and(client.open(file, OpenMode::Write, 0)).unwrap();
    run(&mut remover, "rm f").and(servers.sync(&mut remover)).unwrap();
    servers.sync(&mut client).unwrap();
    run(&mut writer, "write f new").and(servers.sync(&mut writer)).unwrap();
    let (_, conflict) = writer.conflicts_at(b"f").remove(0);
    writer.repair(file, &conflict, Keep::Both, 0).and(servers.sync(&mut writer)).unwrap();
    servers.sync(&mut client).and(servers.download(&mut client, "f")).unwrap();

    assert_eq!(client.close(file, OpenMode::Write), Ok(true));
    assert_eq!(client.open(file, OpenMode::Read, 0), Ok(true));
}
