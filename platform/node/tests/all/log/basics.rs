//! Tests of regular use: appending, reopening, segments, checkpoints and common errors.

use std::fs;
use std::time::UNIX_EPOCH;

use node::log::{Identity, Log, LogError, MAX_FRAME};

use super::{ME, Random, SEGMENT, append, checkpoint, open, segment, write_and_sync};

#[test]
fn frames_are_recovered_in_order_across_segments() {
    let dir = tempfile::tempdir().unwrap();
    let mut random = Random(7);
    let mut all = Vec::new();
    for round in 0..4 {
        let (mut log, opened, frames) = open(dir.path()).unwrap();
        assert_eq!(frames, all);
        assert_eq!(opened.created, round == 0);
        assert_eq!((opened.frames, opened.discarded), (all.len() as u64, None));
        for _ in 0..20 {
            for _ in 0..random.below(5) {
                all.push(random.payload(900));
                append(&mut log, all.last().unwrap());
            }
            write_and_sync(&mut log);
            assert_eq!(log.durable(), all.len() as u64 + 1);
        }
    }
    assert!(segment(dir.path(), 5).exists(), "The test fills several segments.");
}

#[test]
fn a_batch_can_span_segments_and_a_frame_can_exceed_one() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, ..) = open(dir.path()).unwrap();
    let all: Vec<Vec<u8>> = [100, 3000, 3000, 20 * SEGMENT as usize, 0, 10]
        .map(|length| vec![length as u8; length])
        .into();
    all.iter().for_each(|payload| append(&mut log, payload));
    assert!(log.buffered() > 20 * SEGMENT as usize);
    write_and_sync(&mut log);
    assert_eq!(log.buffered(), 0);
    drop(log);
    assert_eq!(open(dir.path()).unwrap().2, all);
}

#[test]
fn a_frame_can_have_the_maximum_size_but_not_more() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, ..) = open(dir.path()).unwrap();
    let error = log.append(|buffer| buffer.resize(buffer.len() + MAX_FRAME + 1, 7)).unwrap_err();
    assert!(matches!(error, LogError::TooLarge { bytes } if bytes == MAX_FRAME + 1), "{error}");
    assert_eq!(log.buffered(), 0);
    log.append(|buffer| buffer.resize(buffer.len() + MAX_FRAME, 7)).unwrap();
    write_and_sync(&mut log);
    append(&mut log, b"after");
    write_and_sync(&mut log);
    drop(log);
    let (_, opened, frames) = open(dir.path()).unwrap();
    assert_eq!(opened.frames, 2);
    assert!(frames[0].len() == MAX_FRAME && frames[0].iter().all(|byte| *byte == 7));
    assert_eq!(frames[1], b"after");
}

#[test]
fn an_unwritten_frame_is_lost_and_its_number_is_reused() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, ..) = open(dir.path()).unwrap();
    append(&mut log, b"kept");
    write_and_sync(&mut log);
    append(&mut log, b"lost");
    assert_eq!((log.durable(), log.next()), (2, 3));
    drop(log);
    let (log, opened, frames) = open(dir.path()).unwrap();
    assert_eq!(frames, [b"kept"]);
    assert_eq!((log.next(), opened.discarded), (2, None));
}

#[test]
fn a_folder_belongs_to_one_process_and_one_node() {
    let dir = tempfile::tempdir().unwrap();
    let (log, ..) = open(dir.path()).unwrap();
    let error = open(dir.path()).unwrap_err();
    assert!(matches!(error, LogError::Locked { .. }), "{error}");
    drop(log);
    let others = [
        Identity { cluster: 0xdecaf, ..ME },
        Identity { node: 2, ..ME },
        Identity { engine: node::Engine::new(0, node::Protocol::MultiPaxos), ..ME },
    ];
    for other in others {
        let error = Log::open(dir.path(), other, |_| Ok(())).unwrap_err();
        let text = error.to_string();
        assert!(matches!(error, LogError::WrongOwner { .. }), "{text}");
        assert!(text.contains(&ME.to_string()) && text.contains(&other.to_string()), "{text}");
    }
    open(dir.path()).unwrap();
}

#[test]
fn the_error_names_a_frame_that_the_caller_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, ..) = open(dir.path()).unwrap();
    append(&mut log, b"one");
    append(&mut log, b"two");
    write_and_sync(&mut log);
    drop(log);
    let reject =
        |payload: &[u8]| if payload == b"two" { Err("unknown record".into()) } else { Ok(()) };
    let error = Log::open(dir.path(), ME, reject).unwrap_err();
    assert!(matches!(error, LogError::Rejected { sequence: 2, offset: 576, .. }), "{error}");
    assert!(error.to_string().contains("unknown record"), "{error}");
}

#[test]
fn segments_before_a_checkpoint_can_be_removed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, ..) = open(dir.path()).unwrap();
    for number in 0..35_u8 {
        append(&mut log, &[number; 400]);
        write_and_sync(&mut log);
    }
    let (begin, pending) = (log.next(), log.begin_checkpoint());
    append(&mut log, b"first");
    write_and_sync(&mut log);
    let mut payloads = [&b"state"[..], b"more"].into_iter();
    pending.write(|buffer| payloads.next().map(|bytes| buffer.extend(bytes)).is_some()).unwrap();
    append(&mut log, b"after");
    write_and_sync(&mut log);
    drop(log);
    let (log, opened, frames) = open(dir.path()).unwrap();
    assert_eq!(frames, [&b"state"[..], b"more", b"first", b"after"]);
    assert_eq!((opened.segments, log.next()), (1, begin + 2));

    // New frames would get numbers that the checkpoint covers, and the next start would skip them.
    drop(log);
    node::log::damage::remove_last_frames(dir.path(), 3).unwrap();
    assert!(matches!(open(dir.path()), Err(LogError::Damaged { .. })));
}

#[test]
fn an_interrupted_removal_is_completed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, ..) = open(dir.path()).unwrap();
    for number in 0..35_u8 {
        append(&mut log, &[number; 400]);
        write_and_sync(&mut log);
    }
    drop(log);
    checkpoint(dir.path(), 25, &[b"state"]);
    // The marker file is durable, and only some of the segments before it were removed.
    fs::write(dir.path().join("0000000000000004.first"), "").unwrap();
    fs::remove_file(segment(dir.path(), 2)).unwrap();
    let (_, opened, frames) = open(dir.path()).unwrap();
    assert_eq!(opened.segments, 2);
    assert_eq!((&frames[0][..], &frames[1][..]), (&b"state"[..], &[24; 400][..]));
    assert!(!segment(dir.path(), 1).exists() && !segment(dir.path(), 3).exists());
}

#[test]
fn the_log_is_unusable_after_a_failed_write() {
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("log");
    let (mut log, ..) = open(&dir).unwrap();
    append(&mut log, b"one");
    write_and_sync(&mut log);
    // Without the folder, the next segment cannot be created. A removal would race with the thread
    // that prepares it, but a rename is atomic.
    fs::rename(&dir, parent.path().join("gone")).unwrap();
    append(&mut log, &[0; 2 * SEGMENT as usize]);
    let error = log.write().unwrap_err();
    assert!(matches!(error, LogError::Io { .. }), "{error}");
    assert!(matches!(log.write(), Err(LogError::Poisoned)));
    assert!(matches!(log.sync(), Err(LogError::Poisoned)));
}

/// After a failed sync, the system may hold frames in memory that it will never write.
#[test]
fn recovery_writes_the_frames_of_the_last_segment_again() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, ..) = open(dir.path()).unwrap();
    append(&mut log, b"not synced");
    log.write().unwrap();
    drop(log);
    let file = fs::File::open(segment(dir.path(), 1)).unwrap();
    file.set_modified(UNIX_EPOCH).unwrap();
    assert_eq!(open(dir.path()).unwrap().2, [b"not synced"]);
    assert_ne!(file.metadata().unwrap().modified().unwrap(), UNIX_EPOCH);
}
