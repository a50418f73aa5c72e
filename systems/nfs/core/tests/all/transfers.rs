//! Unstable writes, and reading ahead.

use std::time::Duration;

use gfs_names::inodes::{Error, Operation};
use nfs::exports::Exports;
use nfs::lab::Loopback;
use nfs::lab::compound::{compound, sequence};
use nfs::wire::*;
use nfs::{Gateway, Rejection, Response, Settings, User};

use crate::support::{call, create, encode, look_up, mount, place, read, span, unstable};
use crate::v4::{SIZE, bitmap, open};

/// Returns a gateway, the root, and a file in it.
fn with_file(settings: Settings) -> (Loopback, FileHandle, FileHandle) {
    let mut it = Loopback::new(settings);
    let root = mount(&mut it, "/").unwrap();
    let file = create(&mut it, place(&root, "f")).unwrap();
    (it, root, file)
}

/// Lets GFS accept a write, and returns its request, which is not executed yet.
fn accept(
    it: &mut Loopback,
    write: &WriteArguments,
) -> (u64, gfs_names::inodes::Request, bytes::Bytes) {
    it.begin(NFS_PROGRAM, NFSPROC3_WRITE, encode(write));
    let (ticket, request, data) = it.requests.pop_front().unwrap();
    let (accepted, _) = it.volume.check(&request);
    it.respond(ticket, Response::Reply(accepted.into(), bytes::Bytes::new()));
    (ticket, request, data)
}

fn written(it: &mut Loopback) -> Written {
    let Ok(WriteResult::Ok(written)) = xdr::decode(it.answers.pop_front().unwrap().unwrap()) else {
        panic!("The write has failed.")
    };
    written
}

#[test]
fn later_calls_see_an_unstable_write_and_a_truncating_create_follows_it() {
    let (mut it, root, file) = with_file(Settings::default());
    let held = accept(&mut it, &unstable(&file, 0, "abc"));
    assert_eq!(written(&mut it).stability, Stability::Unstable);
    assert_eq!(look_up(&mut it, place(&root, "f")).unwrap().1.size, 3);
    let how = How::Unchecked(NewAttributes { size: Some(0.into()), ..NewAttributes::default() });
    it.begin(NFS_PROGRAM, NFSPROC3_WRITE, encode(&unstable(&file, 2, "x")));
    it.begin(NFS_PROGRAM, NFSPROC3_COMMIT, encode(&span(&file, 0, 0)));
    it.begin(
        NFS_PROGRAM,
        NFSPROC3_CREATE,
        encode(&CreateArguments { place: place(&root, "f"), how }),
    );
    it.settle();
    assert!(it.answers.is_empty());
    it.requests.push_back(held);
    it.settle();
    assert_eq!(std::mem::take(&mut it.answers).len(), 3);
    assert_eq!(read(&mut it, span(&file, 0, 9)).unwrap(), "");
}

/// Returns the answer of another gateway to a call, while the home of a file holds a write of three
/// bytes. Only a request that goes to that home waits for the write.
fn answer_during_write(begin: impl Fn(&mut Loopback, &FileHandle)) -> bytes::Bytes {
    let (mut it, root, file) = with_file(Settings::default());
    let (_, write, data) = accept(&mut it, &unstable(&file, 0, "abc"));
    written(&mut it);
    it.gateway = Gateway::new(Settings { gfs_nodes: 2, ..Settings::default() }.into(), 1, None);
    begin(&mut it, &root);
    while let Some((ticket, request, bytes)) = it.requests.pop_front() {
        if request.file == write.file {
            it.volume.execute(&write, &data);
        }
        let (reply, bytes) = it.volume.execute(&request, &bytes);
        it.respond(ticket, Response::Reply(reply.into(), bytes));
    }
    it.answers.pop_front().unwrap().unwrap()
}

#[test]
fn every_call_that_finds_a_file_shows_the_unstable_write_of_another_gateway() {
    let found = answer_during_write(|it, root| {
        it.begin(NFS_PROGRAM, NFSPROC3_LOOKUP, encode(&place(root, "f")));
    });
    let Ok(LookupResult::Ok(found)) = xdr::decode(found) else { panic!() };

    let created = answer_during_write(|it, root| {
        let how = How::Unchecked(NewAttributes::default());
        let create = CreateArguments { place: place(root, "f"), how };
        it.begin(NFS_PROGRAM, NFSPROC3_CREATE, encode(&create));
    });
    let Ok(CreateResult::Ok(created)) = xdr::decode(created) else { panic!() };

    let listing = answer_during_write(|it, root| {
        let position = Position { directory: root.clone(), cookie: 2, verifier: [0; 8] };
        let list = ReaddirplusArguments { position, max_name_bytes: 999, max_bytes: 999 };
        it.begin(NFS_PROGRAM, NFSPROC3_READDIRPLUS, encode(&list));
    });
    let Ok(ReaddirplusResult::Ok(mut listing)) = xdr::decode(listing) else { panic!() };
    let all = [found.attributes, created.attributes, listing.entries.remove(0).attributes];
    assert_eq!(all.map(|attributes| attributes.unwrap().size), [3; 3]);
}

#[test]
fn version_4_shows_the_unstable_write_of_another_gateway_too() {
    use nfs::wire::v4::Operation::{Getattr, Lookup, Putrootfh, Readdir};
    let (verifier, wanted) = ([0; 8], bitmap(SIZE));
    let page =
        v4::ReaddirArguments { cookie: 0, verifier, max_name_bytes: 0, max_bytes: 999, wanted };
    // The size is the last value of each result. Two flags end a listing.
    for (operations, rest) in [
        (vec![Lookup("f".into()), Getattr(bitmap(SIZE))], 0),
        (vec![open("a", [1, 0], None), Getattr(bitmap(SIZE))], 0),
        (vec![Readdir(page)], 8),
    ] {
        let answer = answer_during_write(|it, _| {
            let session = it.create_session("host", 1).unwrap();
            let head = [sequence(session, 1), Putrootfh];
            it.begin_compound(compound(&[&head[..], &operations].concat()));
        });
        let end = answer.len() - rest;
        assert_eq!(answer[end - 8..end], 3u64.to_be_bytes(), "{operations:?}");
    }
}

/// Executes all requests, and returns the file of each.
fn requested_files(it: &mut Loopback) -> Vec<u64> {
    let mut files = Vec::new();
    while let Some((ticket, request, data)) = it.requests.pop_front() {
        files.push(request.file);
        let (reply, bytes) = it.volume.execute(&request, &data);
        it.respond(ticket, Response::Reply(reply.into(), bytes));
    }
    files
}

#[test]
fn lookups_and_listings_ask_only_the_other_homes_whatever_the_writes_of_their_own_gateway() {
    let counts = [(1, 32), (3, 32), (3, 0)].map(|(gfs_nodes, max_unstable)| {
        let (mut it, root, _) =
            with_file(Settings { gfs_nodes, max_unstable, ..Settings::default() });
        for name in ["g", "h"] {
            create(&mut it, place(&root, name)).unwrap();
        }
        for name in ["f", "g", "h"] {
            it.begin(NFS_PROGRAM, NFSPROC3_LOOKUP, encode(&place(&root, name)));
        }
        let of_lookups = requested_files(&mut it).len();
        let position = Position { directory: root, cookie: 2, verifier: [0; 8] };
        let list = ReaddirplusArguments { position, max_name_bytes: 999, max_bytes: 9999 };
        it.begin(NFS_PROGRAM, NFSPROC3_READDIRPLUS, encode(&list));
        (of_lookups, requested_files(&mut it).len())
    });
    assert_eq!(counts, [(3, 1), (5, 3), (5, 3)]);
}

#[test]
fn a_subtree_check_goes_to_the_home_of_its_file() {
    let exports = Exports::parse("/ *(rw,no_root_squash,subtree_check)").unwrap();
    let (mut it, _, file) = with_file(Settings { exports, ..Settings::default() });
    it.begin(NFS_PROGRAM, NFSPROC3_COMMIT, encode(&span(&file, 0, 0)));
    let files = requested_files(&mut it);
    assert_eq!(files, [files[1]; 2]);
}

#[test]
fn a_lookup_whose_file_is_removed_between_its_requests_shows_no_old_length() {
    let (mut it, root, _) = with_file(Settings { gfs_nodes: 2, ..Settings::default() });
    it.begin(NFS_PROGRAM, NFSPROC3_LOOKUP, encode(&place(&root, "f")));
    let (ticket, request, data) = it.requests.pop_front().unwrap();
    let (reply, bytes) = it.volume.execute(&request, &data);
    assert!(!it.volume.apply(gfs_names::Command::purge("/f")).is_refusal());
    it.respond(ticket, Response::Reply(reply.into(), bytes));
    assert_eq!(xdr::decode::<Status>(it.wait().unwrap()).unwrap(), Status::NotFound);
}

#[test]
fn a_mount_needs_no_note_in_gfs_and_a_lookup_needs_its_checks() {
    let unsupported = Response::Reply(Box::new(Error::Unsupported.into()), bytes::Bytes::new());
    for (option, response, expected) in [
        ("subtree_check", unsupported, [Status::Ok, Status::NotSupported]),
        ("subtree_check", Response::Failed, [Status::Ok, Status::TryLater]),
        ("no_subtree_check", Response::Failed, [Status::Ok, Status::TryLater]),
    ] {
        let exports = Exports::parse(&format!("/ *(rw,no_root_squash,{option})")).unwrap();
        let settings = Settings { exports, gfs_nodes: 2, ..Settings::default() };
        let (mut it, root, _) = with_file(settings);
        it.begin(MOUNT_PROGRAM, MOUNTPROC3_MNT, b"\0\0\0\x01/\0\0\0"[..].into());
        it.begin(NFS_PROGRAM, NFSPROC3_LOOKUP, encode(&place(&root, "f")));
        while let Some((ticket, request, data)) = it.requests.pop_front() {
            use gfs_names::inodes::{Change, Operation, Read};
            if let Operation::Query(Read::MayReach(_) | Read::AttributesOf(_))
            | Operation::Change(_, Change::Share(_)) = request.operation
            {
                it.respond(ticket, response.clone());
            } else {
                let (reply, bytes) = it.volume.execute(&request, &data);
                it.respond(ticket, Response::Reply(reply.into(), bytes));
            }
        }
        let answers = it.answers.drain(..).map(Result::unwrap);
        let mut statuses = Vec::from_iter(answers.map(|it| xdr::decode::<Status>(it).unwrap()));
        statuses.sort_by_key(|status| *status as i32);
        assert_eq!(statuses, expected, "{option}");
    }
}

#[test]
fn the_write_of_a_restarted_client_is_not_taken_for_its_unstable_one_before() {
    let (mut it, root, file) = with_file(Settings::default());
    let write = unstable(&file, 0, "abc");
    let first_start = accept(&mut it, &write);
    written(&mut it);
    it.xid = 0;
    it.client.set_port(710);
    it.begin(MOUNT_PROGRAM, MOUNTPROC3_MNT, b"\0\0\0\x01/\0\0\0"[..].into());
    it.settle();
    it.requests.push_back(first_start);
    it.wait().unwrap();
    let how = How::Unchecked(NewAttributes { size: Some(0.into()), ..NewAttributes::default() });
    let truncate = CreateArguments { place: place(&root, "f"), how };
    call::<CreateResult>(&mut it, NFSPROC3_CREATE, &truncate);
    call::<WriteResult>(&mut it, NFSPROC3_WRITE, &write);
    assert_eq!(read(&mut it, span(&file, 0, 9)).unwrap(), "abc");
}

#[test]
fn a_write_waits_for_its_answer_while_too_many_are_unstable() {
    let (mut it, _, file) = with_file(Settings { max_unstable: 1, ..Settings::default() });
    let first = accept(&mut it, &unstable(&file, 0, "a"));
    accept(&mut it, &unstable(&file, 1, "b"));
    assert_eq!(it.answers.len(), 1);
    it.requests.push_back(first);
    it.settle();
    assert_eq!((it.answers.len(), it.gateway.counts().unstable_writes), (2, 1));
}

#[test]
fn a_lost_write_fails_the_next_commit_and_changes_the_verifier() {
    let (mut it, _, file) = with_file(Settings::default());
    let (ticket, ..) = accept(&mut it, &unstable(&file, 0, "abc"));
    let old = written(&mut it).verifier;
    it.respond(ticket, Response::Reply(Box::new(Error::NoSpace.into()), bytes::Bytes::new()));
    let mut commit = || call::<CommitResult>(&mut it, NFSPROC3_COMMIT, &span(&file, 0, 0));
    assert!(matches!(commit(), CommitResult::Default(Status::NoSpace, _)));
    assert!(matches!(commit(), CommitResult::Ok(committed) if committed.verifier != old));
}

#[test]
fn the_writer_learns_of_a_lost_write_despite_another_commit_and_a_lost_reply() {
    let (mut it, _, file) = with_file(Settings::default());
    let (ticket, ..) = accept(&mut it, &unstable(&file, 0, "abc"));
    written(&mut it);
    it.respond(ticket, Response::Reply(Box::new(Error::NoSpace.into()), bytes::Bytes::new()));
    let (writer, other) = (it.client, "127.0.0.2:700".parse().unwrap());
    let failures = [(other, 10), (writer, 10), (writer, 10), (writer, 11)].map(|(client, xid)| {
        (it.client, it.xid) = (client, xid);
        let result = call(&mut it, NFSPROC3_COMMIT, &span(&file, 0, 0));
        matches!(result, CommitResult::Default(Status::NoSpace, _))
    });
    assert_eq!(failures, [false, true, true, false]);
}

#[test]
fn clients_that_share_an_address_and_an_xid_do_not_share_a_result() {
    let mut it = Loopback::new(Settings::default());
    let (root, first) = (mount(&mut it, "/").unwrap(), User::default);
    let users = [
        first(),
        User { machine: b"other".into(), ..first() },
        User { uid: 1 << 24, ..first() },
        User { gids: [7].into(), ..first() },
        first(),
    ];
    let has_lock = users.map(|user| {
        (it.user, it.xid) = (Some(user), 10);
        create(&mut it, place(&root, "lock")).is_ok()
    });
    assert_eq!(has_lock, [true, false, false, false, true]);
}

#[test]
fn a_change_without_a_reply_gets_no_status_but_a_read_may_be_tried_later() {
    let (mut it, root, _) = with_file(Settings::default());
    for procedure in [NFSPROC3_REMOVE, NFSPROC3_LOOKUP] {
        it.begin(NFS_PROGRAM, procedure, encode(&place(&root, "f")));
        let (ticket, ..) = it.requests.pop_front().unwrap();
        it.respond(ticket, Response::Failed);
    }
    let statuses = it.answers.iter().map(|it| it.clone().map(|bytes| xdr::decode(bytes).unwrap()));
    assert_eq!(Vec::from_iter(statuses), [Err(Rejection::Unknown), Ok(Status::TryLater)]);
}

#[test]
fn a_sequential_reader_gets_blocks_that_were_read_ahead_until_the_file_changes() {
    let (mut it, _, file) = with_file(Settings { block: 4, ..Settings::default() });
    call::<WriteResult>(&mut it, NFSPROC3_WRITE, &unstable(&file, 0, "aabbccddeeffgghhi"));
    [0, 2].into_iter().for_each(|offset| _ = read(&mut it, span(&file, offset, 2)).unwrap());
    assert!(it.gateway.counts().read_ahead_bytes > 0);
    it.begin(NFS_PROGRAM, NFSPROC3_READ, encode(&span(&file, 4, 2)));
    assert!(matches!(it.requests[0].1.operation, Operation::Query(_)));
    it.settle();
    let content = xdr::decode(it.answers.pop_front().unwrap().unwrap());
    assert!(matches!(content, Ok(ReadResult::Ok(content)) if content.data == "cc"));
    call::<WriteResult>(&mut it, NFSPROC3_WRITE, &unstable(&file, 6, "DD"));
    let rest = (6..20).step_by(2).map(|offset| read(&mut it, span(&file, offset, 2)).unwrap());
    assert_eq!(Vec::from_iter(rest).concat(), b"DDeeffgghhi");
}

#[test]
fn gfs_reads_each_byte_once_although_the_calls_of_a_reader_overtake_each_other() {
    let data = "abcdefghijklmnopqrstuvwxyz012345".repeat(4).leak();
    for step in [1, 2, 4] {
        let (mut it, _, file) = with_file(Settings { block: 4, ..Settings::default() });
        call::<WriteResult>(&mut it, NFSPROC3_WRITE, &unstable(&file, 0, data));
        let mut counts = Vec::new();
        for number in 0..data.len() / step {
            // After the first eight, each four calls arrive backwards.
            let offset = step * if number < 8 { number } else { number ^ 3 };
            it.begin(NFS_PROGRAM, NFSPROC3_READ, encode(&span(&file, offset as u64, step as u32)));
            while let Some((ticket, request, _)) = it.requests.pop_front() {
                let (reply, bytes) = it.volume.execute(&request, &bytes::Bytes::new());
                counts.push(bytes.len());
                it.respond(ticket, Response::Reply(reply.into(), bytes));
            }
            let content = xdr::decode(it.answers.pop_front().unwrap().unwrap());
            assert!(matches!(content, Ok(ReadResult::Ok(it)) if it.data == data[offset..][..step]));
        }
        assert_eq!(counts.iter().sum::<usize>(), data.len(), "in steps of {step}");
        assert_eq!(it.gateway.counts().read_ahead_bytes, 0);
    }
}

#[test]
fn a_late_copy_of_a_write_that_has_failed_replaces_no_later_write() {
    let (mut it, _, file) = with_file(Settings::default());
    let stranger = Some(User { uid: 1234, gid: 1234, ..User::default() });
    let status = |answer| match answer {
        WriteResult::Ok(_) => None,
        WriteResult::Default(status, _) => Some(status),
    };
    let refused = unstable(&file, 0, "old");
    let repeat = |it: &mut Loopback| {
        (it.user, it.xid) = (stranger.clone(), 100);
        status(call(it, NFSPROC3_WRITE, &refused))
    };
    assert_eq!([repeat(&mut it), repeat(&mut it)], [Some(Status::Denied); 2]);

    it.user = Some(User::default());
    it.volume.apply(gfs_names::Command::new("/f", gfs_names::Change::SetPermission(0o666)));
    assert_eq!(status(call(&mut it, NFSPROC3_WRITE, &unstable(&file, 0, "new"))), None);
    assert_eq!(repeat(&mut it), Some(Status::NoSpace));
    assert_eq!(read(&mut it, span(&file, 0, 3)).unwrap(), "new");
}

/// Makes an unstable write that GFS accepts and then fails. Returns the status of its answer.
fn lose_write(it: &mut Loopback, file: &FileHandle) -> Status {
    let (ticket, ..) = accept(it, &unstable(file, 0, "abc"));
    it.respond(ticket, Response::Reply(Box::new(Error::NoSpace.into()), bytes::Bytes::new()));
    xdr::decode(it.wait().unwrap()).unwrap()
}

fn commit_status(it: &mut Loopback, file: &FileHandle) -> Status {
    call(it, NFSPROC3_COMMIT, &span(file, 0, 0))
}

#[test]
fn a_gateway_without_room_for_an_error_answers_a_write_only_with_its_result() {
    let (mut it, root, first) = with_file(Settings { max_entries: 1, ..Settings::default() });
    let second = create(&mut it, place(&root, "g")).unwrap();
    assert_eq!(lose_write(&mut it, &first), Status::Ok);
    let status = lose_write(&mut it, &second);
    assert_eq!(commit_status(&mut it, &first), Status::NoSpace);
    assert_eq!(status, Status::NoSpace);

    assert_eq!(commit_status(&mut it, &first), Status::Ok);
    assert_eq!(lose_write(&mut it, &second), Status::Ok);
}

#[test]
fn a_reported_error_gives_up_its_room_only_when_its_commit_is_old() {
    let (mut it, root, first) = with_file(Settings { max_entries: 1, ..Settings::default() });
    let second = create(&mut it, place(&root, "g")).unwrap();
    lose_write(&mut it, &first);
    it.set_time(Duration::from_secs(3600));
    assert_eq!(lose_write(&mut it, &second), Status::NoSpace);
    let before_commit = it.xid;
    assert_eq!(commit_status(&mut it, &first), Status::NoSpace);
    assert_eq!(lose_write(&mut it, &second), Status::NoSpace);

    // The client has missed the reply.
    let latest = std::mem::replace(&mut it.xid, before_commit);
    assert_eq!(commit_status(&mut it, &first), Status::NoSpace);
    it.xid = latest;
    it.set_time(Duration::from_secs(7200));
    assert_eq!(lose_write(&mut it, &second), Status::Ok);
}

#[test]
fn the_reply_to_an_unstable_write_has_no_attributes_from_before_it() {
    let (mut it, _, file) = with_file(Settings::default());
    accept(&mut it, &unstable(&file, 0, "abc"));
    assert_eq!(written(&mut it).transition.after, None);
}
