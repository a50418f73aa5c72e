//! Checks that damage to a log is noticed: a frame is recovered as it was written, or not at all.

use std::fs;
use std::path::Path;

use super::format::{FRAME_HEADER, FrameCodec, PAGE, SegmentHeader, VERSION, frame_size};
use super::{Identity, checkpoint, recover, segment};
use crate::engine::{Engine, Protocol};

const IDENTITY: Identity = Identity { cluster: 7, node: 1, engine: Engine::new(0, Protocol::Raft) };

/// The payloads of the frames. They fill most of a page, and one has several sectors.
const PAYLOADS: [&[u8]; 5] = [b"first", &[0; 40], &[7; 1500], b"", &[1; 600]];

/// Damages a segment and a checkpoint as the input says, and reads both.
pub fn fuzz(folder: &Path, input: &[u8]) {
    let segment = segment::log_path(folder, 1);
    fs::write(&segment, damage(file(1, 1), input)).expect("The folder can be written.");
    let mut next = 0;
    let _ = recover::recover(folder, IDENTITY, VERSION, None, &mut |payload| {
        assert_eq!(Some(&payload), PAYLOADS.get(next), "Frame {next} has changed.");
        next += 1;
        Ok(())
    });
    let payloads = PAYLOADS.iter().filter(|payload| !payload.is_empty());
    let mut left = payloads.clone();
    let mut given = payloads.clone();
    let written = checkpoint::write_checkpoint(folder, IDENTITY, 9, |buffer| {
        given.next().inspect(|payload| buffer.extend_from_slice(payload)).is_some()
    });
    written.expect("The folder can be written.");
    let path = checkpoint::path(folder, 9);
    let bytes = fs::read(&path).expect("The checkpoint exists.");
    fs::write(&path, damage(bytes, input)).expect("The folder can be written.");
    let read = checkpoint::read(folder, IDENTITY, 9, &mut |payload| {
        assert_eq!(Some(&payload), left.next(), "A frame of the checkpoint has changed.");
        Ok(())
    });
    assert!(read.is_err() || left.next().is_none(), "The checkpoint has lost a frame.");
}

/// Returns a segment with all frames.
fn file(number: u64, first: u64) -> Vec<u8> {
    let size = PAGE as u64;
    let header =
        SegmentHeader { version: VERSION, identity: IDENTITY, number, first, size, salt: 3 };
    let codec = FrameCodec::new(&header);
    let mut bytes = header.encode().to_vec();
    for (sequence, payload) in (first..).zip(PAYLOADS) {
        let start = bytes.len();
        bytes.resize(start + frame_size(payload.len()), 0);
        bytes[start + FRAME_HEADER..][..payload.len()].copy_from_slice(payload);
        codec.encode(&mut bytes[start..], payload.len() as u32, sequence, sequence);
    }
    bytes.resize(PAGE, 0);
    bytes
}

/// Changes a file: four bytes of the input are a place, a length, and what is written there. The
/// place 0xffff shortens the file instead.
fn damage(mut file: Vec<u8>, input: &[u8]) -> Vec<u8> {
    for &[low, high, length, byte] in input.as_chunks().0 {
        let place = usize::from(u16::from_le_bytes([low, high]));
        let end = (place + usize::from(length)).min(file.len());
        match file.get_mut(place..end) {
            _ if place == 0xffff => file.truncate(file.len() - usize::from(length).min(file.len())),
            Some(bytes) => bytes.fill(byte),
            None => {}
        }
    }
    file
}
