//! The chunks of files in the master's state.

use bytes::Bytes;
use gfs::message::Owner;
use gfs::metadata::{Applied, Command, Commit, Part, Query, Slot};
use gfs::task::{Place, Target};
use gfs::{Failure, Metadata, Version, Watermark};
use gfs_names::inodes::{self, Change, RequestId, Scope, Settings};
use gfs_names::{Caller, FileId, Layout};
use replica::Machine;

struct Master {
    state: Metadata,
    time: u64,
    offers: u32,
    epoch: u32,
}

impl Master {
    /// Returns a master with the file `/a`, whose chunks have 10 bytes.
    fn new() -> (Master, FileId) {
        let mut master = Master { state: Metadata::default(), time: 0, offers: 0, epoch: 1 };
        master.apply(Command::Elect(0));
        let layout = Layout { replication: 3, chunk_size: 10 };
        let file = master.names(gfs_names::Command::create("/a", layout)).0.unwrap();
        (master, file)
    }

    fn apply(&mut self, command: Command) -> Applied {
        self.state.apply(command, self.time)
    }

    fn names(&mut self, command: gfs_names::Command) -> (Option<FileId>, Vec<u64>) {
        match self.apply(Command::Names(command)) {
            Applied::Names(reply, revoked) if !reply.is_refusal() => (reply.file(), revoked),
            other => panic!("{other}"),
        }
    }

    /// Finds the chunk for a mutation, and logs a lease on it.
    fn lease(&mut self, file: FileId, target: Target) -> Slot {
        let prepared = self.apply(Command::Prepare { file, target, full: None });
        let Applied::Prepared(slot) = prepared else { panic!("{prepared}") };
        let owner = matches!(target, Target::At(_)).then_some(Owner { file, start: slot.start });
        self.offers += 1;
        let advance =
            Command::Advance(slot.chunk, Version { epoch: self.epoch, count: self.offers }, owner);
        assert_eq!(self.apply(advance), Applied::Advanced(true));
        slot
    }

    fn commit(&mut self, file: FileId, Slot { chunk, start, .. }: Slot, end: u64) -> Applied {
        self.apply(Command::Commit(Commit {
            owner: Owner { file, start },
            chunk,
            end,
            time_of_day: 0,
        }))
    }

    fn open(&mut self, file: FileId) -> u64 {
        match self.apply(Command::Open { file, idle: 100 }) {
            Applied::Opened(stream, _) => stream,
            other => panic!("{other}"),
        }
    }

    fn extend(&mut self, file: FileId, stream: u64, length: u64, closes: bool) -> Applied {
        self.apply(Command::Extend { file, stream, length, closes, time_of_day: 0 })
    }

    /// Changes a file as NFS does.
    fn change(&mut self, file: FileId, change: Change) -> Option<inodes::Error> {
        self.time += 1;
        let scope = Scope { caller: Caller::superuser(), top: "/".into(), volume: 0 };
        let id = RequestId { digest: self.time, ..RequestId::default() };
        let layout = Layout { replication: 3, chunk_size: 10 };
        let command = inodes::Command { scope, file, id, now: 0, layout, change };
        match self.apply(Command::Inodes(Box::new(command))) {
            Applied::Inodes(reply) => reply.result.err(),
            other => panic!("{other}"),
        }
    }

    /// Returns the chunk, the length and the written bytes of each extent.
    fn extents(&self, file: FileId) -> Vec<(u64, u64, u64)> {
        let reply = self.state.query(&Query::Places { file, start: 0, end: u64::MAX });
        let Applied::Places(places) = reply else { panic!("{reply}") };
        places
            .iter()
            .map(|&Place { chunk, length, written, .. }| (chunk, length, written))
            .collect()
    }

    fn chunks(&self) -> i64 {
        self.state.gauges().into_iter().find(|gauge| gauge.0 == "chunks").unwrap().2
    }
}

#[test]
fn streams_share_a_chunk_unless_one_is_abandoned() {
    let (mut master, file) = Master::new();
    for end in [3, 5] {
        let stream = master.open(file);
        assert_eq!(master.lease(file, Target::Stream(stream, end - 1)).chunk, 1);
        master.extend(file, stream, end, true);
    }
    let stream = master.open(file);
    master.lease(file, Target::Stream(stream, 25));
    assert_eq!(master.extents(file), [(1, 5, 5)]);
    master.apply(Command::Abandon { file, stream });
    assert_eq!(master.chunks(), 1);
    let stream = master.open(file);
    assert_eq!(master.lease(file, Target::Stream(stream, 5)).start, 5);
}

#[test]
fn only_an_idle_stream_is_taken_over() {
    let (mut master, file) = Master::new();
    let first = master.open(file);
    master.lease(file, Target::Stream(first, 0));
    master.extend(file, first, 4, false);
    master.time = 99;
    assert_eq!(master.apply(Command::Open { file, idle: 1 }), Applied::Failed(Failure::Busy));
    master.time = 100;
    master.open(file);
    assert_eq!(master.extend(file, first, 8, true), Applied::Failed(Failure::WriterExpired));
    assert_eq!(master.extents(file), [(1, 4, 4)]);
}

#[test]
fn a_write_after_the_end_leaves_a_hole_of_bounded_size() {
    let (mut master, file) = Master::new();
    let slot = master.lease(file, Target::At(23));
    master.commit(file, slot, 4);
    assert_eq!(master.extents(file), [(1, 10, 0), (2, 10, 0), (3, 4, 4)]);
    for offset in [40_000_000, u64::MAX] {
        let far = Command::Prepare { file, target: Target::At(offset), full: None };
        assert!(matches!(master.apply(far), Applied::Failed(Failure::TooLarge(_))));
    }
}

#[test]
fn a_file_counts_as_stored_only_the_mebibytes_that_writes_have_touched() {
    const MIB: u64 = 1 << 20;
    let (mut master, _) = Master::new();
    master.apply(Command::UpgradeTo9);
    let layout = Layout { replication: 3, chunk_size: 64 * MIB };
    let file = master.names(gfs_names::Command::create("/image", layout)).0.unwrap();
    for (end, stored) in [(61, 1), (251, 2), (10, 3), (10, 3), (11, 4), (62, 5)] {
        let slot = master.lease(file, Target::At((end - 1) * MIB));
        master.commit(file, slot, end * MIB - slot.start);
        assert_eq!(master.state.stored(file), stored * MIB, "after a write up to {end} MiB");
    }
    let copy = master.names(gfs_names::Command::clone_to("/image", "/copy")).0.unwrap();
    master.names(gfs_names::Command::truncate("/image", 30 * MIB));
    assert_eq!([file, copy].map(|it| master.state.stored(it)), [2 * MIB, 5 * MIB]);
    let (mut loaded, mut place) = (Metadata::default(), Some(Bytes::new()));
    while let Some(from) = place {
        let part;
        (part, place) = master.state.part(&from);
        loaded.add_part(part);
    }
    assert!(loaded == master.state);
}

#[test]
fn a_truncation_refuses_a_record_that_was_in_flight() {
    let (mut master, file) = Master::new();
    let slot = master.lease(file, Target::Record);
    master.commit(file, slot, 4);
    master.names(gfs_names::Command::truncate("/a", 2));
    assert_eq!(master.commit(file, slot, 6), Applied::Changed);
    assert_eq!(master.lease(file, Target::Record).start, 2);
}

#[test]
fn a_snapshot_shares_chunks_until_one_side_writes() {
    let (mut master, file) = Master::new();
    let slot = master.lease(file, Target::At(0));
    master.commit(file, slot, 4);
    let (copy, revoked) = master.names(gfs_names::Command::clone_to("/a", "/b"));
    assert_eq!((revoked, master.chunks()), (vec![1], 1));
    let late = Command::Advance(1, Version { epoch: 1, count: 9 }, Some(Owner { file, start: 0 }));
    assert_eq!(master.apply(late), Applied::Advanced(false));
    assert_eq!(master.lease(file, Target::At(0)).chunk, 2);
    assert_eq!(master.extents(copy.unwrap()), [(1, 4, 4)]);
    for path in ["/a", "/b"] {
        master.names(gfs_names::Command::purge(path));
    }
    while let Some((_, sweep)) = master.state.due() {
        master.apply(sweep);
    }
    assert_eq!(master.chunks(), 0);
}

#[test]
fn a_replaced_master_logs_no_version() {
    let (mut master, file) = Master::new();
    let chunk = master.lease(file, Target::Record).chunk;
    assert_eq!(master.apply(Command::Elect(0)), Applied::Elected(2));
    let late = Command::Advance(chunk, Version { epoch: 1, count: 9 }, None);
    assert_eq!(master.apply(late), Applied::Advanced(false));
}

#[test]
fn the_parts_of_a_large_state_rebuild_it() {
    let (mut master, file) = Master::new();
    (1..10).for_each(|step| _ = master.lease(file, Target::At(step * 10_000)));
    let (mut copy, mut place, mut parts) = (Master::new().0.state, Some(Bytes::new()), 0);
    while let Some(from) = place {
        let part;
        (part, place) = master.state.part(&from);
        copy.add_part(postcard::from_bytes(&postcard::to_vec(&part).unwrap()).unwrap());
        parts += 1;
    }
    assert!(parts > 3 && copy == master.state);
}

#[test]
fn a_snapshot_of_too_many_chunks_changes_nothing() {
    let (mut master, file) = Master::new();
    master.lease(file, Target::At(10 << 18 | 10));
    let before = master.state.clone();
    let refused = master.apply(Command::Names(gfs_names::Command::clone_to("/a", "/b")));
    assert!(matches!(refused, Applied::Failed(Failure::TooLarge(_))), "{refused}");
    assert!(master.state == before);
}

#[test]
fn only_the_first_master_chooses_where_chunks_begin() {
    let (mut master, file) = Master::new();
    for base in [500, 900] {
        master.apply(Command::Elect(base));
    }
    let prepared = master.apply(Command::Prepare { file, target: Target::Record, full: None });
    assert!(matches!(prepared, Applied::Prepared(Slot { chunk: 501, .. })), "{prepared}");
}

#[test]
fn a_survivor_uses_no_chunk_inode_or_epoch_of_lost_commands() {
    let (mut master, file) = Master::new();
    let stream = master.open(file);
    master.lease(file, Target::Stream(stream, 0));
    master.extend(file, stream, 3, true);
    let survivor = master.state.clone();
    let go_on = |master: &mut Master, offset| {
        let Applied::Elected(epoch) = master.apply(Command::Elect(0)) else { panic!() };
        master.epoch = epoch;
        let stream = master.open(file);
        let chunk = master.lease(file, Target::Stream(stream, offset)).chunk;
        let layout = Layout { replication: 3, chunk_size: 10 };
        let inode = master.names(gfs_names::Command::create("/b", layout)).0.unwrap();
        [chunk, inode, epoch.into()]
    };
    let lost = go_on(&mut master, 15);
    master.state = survivor;
    master.state.skip_lost_history(0);
    assert_eq!(master.extents(file), [(1, 3, 3)]);
    let new = go_on(&mut master, 3);
    assert!(new.iter().zip(&lost).all(|(new, lost)| new > lost), "{new:?} after {lost:?}");
}

#[test]
fn a_concat_raises_the_replication_of_its_sources_since_format_5() {
    for (upgrade, expected) in [(Command::UpgradeTo4, 1), (Command::UpgradeTo5, 3)] {
        let (mut master, file) = Master::new();
        master.apply(upgrade);
        let layout = Layout { replication: 1, chunk_size: 10 };
        let source = master.names(gfs_names::Command::create("/b", layout)).0.unwrap();
        for offset in [0, 10] {
            let slot = master.lease(source, Target::At(offset));
            master.commit(source, slot, 10);
        }
        // The bytes of the first chunk stay in its parent.
        master.names(gfs_names::Command::clone_to("/b", "/c"));
        master.apply(Command::Prepare { file: source, target: Target::At(0), full: None });
        master.names(gfs_names::Command::new("/a", gfs_names::Change::Concat(vec!["/b".into()])));
        let reply = master.state.query(&Query::Places { file, start: 0, end: u64::MAX });
        let Applied::Places(places) = reply else { panic!("{reply}") };
        assert_eq!(Vec::from_iter(places.iter().map(|it| it.replication)), [expected; 2]);
    }
}

#[test]
fn nothing_is_acknowledged_in_a_replaced_chunk_and_only_empty_ones_are_replaced() {
    let (mut master, file) = Master::new();
    let slot = master.lease(file, Target::Record);
    master.apply(Command::ReplaceEmpty([1].into()));
    assert_eq!(master.commit(file, slot, 4), Applied::Changed);
    let slot = master.lease(file, Target::Record);
    master.commit(file, slot, 4);
    let stream = master.open(file);
    master.lease(file, Target::Stream(stream, 4));
    master.apply(Command::ReplaceEmpty([1, 2, 3].into()));
    assert_eq!(master.extend(file, stream, 6, true), Applied::Failed(Failure::WriterExpired));
    assert_eq!((master.extents(file), master.chunks()), (vec![(2, 4, 4)], 1));
}

#[test]
fn a_hole_frees_a_remnant_with_its_parent_and_needs_no_remnant_itself() {
    let (mut master, file) = Master::new();
    master.apply(Command::UpgradeTo11);
    master.names(gfs_names::Command::new("/", gfs_names::Change::Upgrade));
    let slot = master.lease(file, Target::At(0));
    master.commit(file, slot, 10);
    let cut = |length| Change::Set(Settings { length: Some(length), ..Settings::default() }, None);
    master.change(file, cut(4));
    // The remnant is chunk 2, and reads go to its parent.
    assert_eq!(master.extents(file), [(1, 4, 4)]);
    assert_eq!(master.chunks(), 2);
    master.change(file, Change::Punch(0..4));
    master.change(file, cut(1));
    assert_eq!(master.extents(file), [(3, 1, 0)]);
    assert_eq!(master.chunks(), 1);
    // The copy and a write were in flight.
    let late = Command::Advance(2, Version { epoch: 1, count: 9 }, None);
    assert_eq!(master.apply(late), Applied::Advanced(false));
    assert_eq!(master.commit(file, slot, 1), Applied::Changed);
}

#[test]
fn a_seal_refuses_the_writes_and_the_stream_in_flight() {
    let sealed = Applied::Failed(Failure::Sealed);
    let (mut master, file) = Master::new();
    let slot = master.lease(file, Target::At(0));
    master.commit(file, slot, 2);
    master.apply(Command::Seal(file));
    assert_eq!(master.commit(file, slot, 5), sealed);
    master.change(file, Change::Punch(0..10));
    master.change(file, Change::Lengthen(20));
    assert_eq!(master.extents(file), [(1, 2, 2)]);

    let (mut master, file) = Master::new();
    let stream = master.open(file);
    master.lease(file, Target::Stream(stream, 25));
    master.extend(file, stream, 4, false);
    master.apply(Command::Seal(file));
    assert_eq!(master.extend(file, stream, 8, true), sealed);
    assert_eq!(master.extents(file), [(1, 4, 4)]);
    assert_eq!(master.chunks(), 1);
}

#[test]
fn nfs_finds_a_log_read_only_with_and_without_a_tail() {
    let (mut master, file) = Master::new();
    master.apply(Command::UpgradeTo11);
    master.names(gfs_names::Command::new("/", gfs_names::Change::Upgrade));
    let Slot { chunk, start, .. } = master.lease(file, Target::Record);
    let watermark = Watermark { version: Version { epoch: 1, count: 1 }, ..Watermark::default() };
    let commit = Commit { owner: Owner { file, start }, chunk, end: 2, time_of_day: 0 };
    master.apply(Command::OpenTail(0, watermark, commit));
    let version = Version { epoch: 1, count: 2 };
    let settle = |owner| Command::Settle { chunk, version, owner, length: 2 };
    // The master has offered the first version for a write, just before the tail opened.
    for (owner, is_logged) in [(Some(commit.owner), false), (None, true)] {
        assert_eq!(master.apply(settle(owner)), Applied::Advanced(is_logged));
        for change in [Change::Prepare(9), Change::Punch(0..10), Change::Lengthen(20)] {
            assert_eq!(master.change(file, change), Some(inodes::Error::ReadOnly));
            assert_eq!(master.extents(file), [(1, 2, 2)]);
        }
    }
}

/// The sample is a checkpoint, and the commands after it. In the checkpoint, `/a` is sealed and has
/// 2 bytes and a tail. The commands settle that at 5 bytes, and do the same to `/b` with 7 bytes.
#[test]
fn the_sample_of_logs_in_format_11_is_read() {
    let sample = include_bytes!("../samples/v11/logs");
    let (parts, commands): (Vec<Part>, Vec<Command>) = postcard::from_bytes(sample).unwrap();
    let mut master = Master { state: Metadata::default(), time: 0, offers: 0, epoch: 1 };
    parts.into_iter().for_each(|part| master.state.add_part(part));
    for command in commands {
        master.apply(command);
    }
    for (path, extent) in [("/a", (1, 5, 5)), ("/b", (2, 7, 7))] {
        let read = gfs_names::Read::Status;
        let query = gfs_names::Query { caller: Caller::superuser(), path: path.into(), read };
        let status = master.state.query(&Query::Names(query));
        let Applied::Names(gfs_names::Reply::Status(status), _) = status else { panic!("{path}") };
        assert_eq!(master.extents(status.file), [extent]);
        let open = Command::Open { file: status.file, idle: 0 };
        assert_eq!(master.apply(open), Applied::Failed(Failure::Sealed));
    }
}

#[test]
fn a_range_lacks_its_padding_its_gaps_and_what_follows_the_end() {
    const MIB: u64 = 1 << 20;
    let (mut master, _) = Master::new();
    master.apply(Command::UpgradeTo11);
    master.names(gfs_names::Command::new("/", gfs_names::Change::Upgrade));
    let layout = Layout { replication: 3, chunk_size: 8 * MIB };
    let file = master.names(gfs_names::Command::create("/b", layout)).0.unwrap();
    // The first chunk has a gap and padding, and the second one is full.
    for end in [1, 5, 9, 10, 11, 12, 13, 14, 15, 16].map(|end| end * MIB) {
        let slot = master.lease(file, Target::At(end - MIB));
        master.commit(file, slot, end - slot.start);
    }
    for (range, expected) in [(0..1, 0), (0..5, 3), (2..7, 4), (8..16, 0), (0..18, 8), (20..21, 1)]
    {
        let scope = Scope { caller: Caller::superuser(), top: "/".into(), volume: 0 };
        let read = inodes::Read::Unstored(range.start * MIB..range.end * MIB);
        let reply = master.state.query(&Query::Inodes(inodes::Query { scope, file, read }.into()));
        let Applied::Inodes(reply) = reply else { panic!("{reply}") };
        assert_eq!(reply.result, Ok(inodes::Outcome::Unstored(expected * MIB)), "{range:?}");
    }
}
