//! Tests of the write-ahead log: regular use, crashes and damaged disks.

mod basics;
mod crash;
mod damage;

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use node::Engine;
use node::log::{Identity, Log, LogError, Opened};

/// The size of a sector in bytes.
const SECTOR: usize = 512;

/// A small segment size, so that tests with several segments are fast.
const SEGMENT: u64 = 4096;

const ME: Identity =
    Identity { cluster: 0xc0ffee, node: 1, engine: Engine::new(0, node::Protocol::Raft) };

/// Returns a directory in memory, if the system has one. Each recovery syncs, so a test that makes
/// thousands of damaged logs would spend its time waiting for the disk.
fn memory_dir() -> tempfile::TempDir {
    let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
    dir.expect("A temporary directory can be created.")
}

/// Opens the log in `dir` and returns it with its payloads.
fn open(dir: &Path) -> Result<(Log, Opened, Vec<Vec<u8>>), LogError> {
    let mut frames = Vec::new();
    let each = |payload: &[u8]| {
        frames.push(payload.to_vec());
        Ok(())
    };
    let (log, opened) = Log::open_with(dir, ME, SEGMENT, each)?;
    Ok((log, opened, frames))
}

fn append(log: &mut Log, payload: &[u8]) {
    log.append(|buffer| buffer.extend_from_slice(payload)).expect("The frame is small.");
}

fn write_and_sync(log: &mut Log) {
    log.write().expect("The disk works.");
    log.sync().expect("The disk works.");
}

/// Writes a checkpoint that includes all frames before `next`.
fn checkpoint(dir: &Path, next: u64, payloads: &[&[u8]]) {
    let mut payloads = payloads.iter();
    let encode = |buffer: &mut Vec<u8>| {
        payloads.next().inspect(|payload| buffer.extend_from_slice(payload)).is_some()
    };
    node::log::write_checkpoint(dir, ME, next, encode).expect("The disk works.");
}

fn segment(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:016}.log"))
}

/// Returns the paths and contents of the segments in `dir`, in order.
fn segments(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    (1..)
        .map(|number| segment(dir, number))
        .take_while(|path| path.exists())
        .map(|path| (path.clone(), fs::read(&path).expect("The segment is readable.")))
        .collect()
}

/// Overwrites a segment in place, which is faster than truncating and rewriting it.
fn overwrite(path: &Path, bytes: &[u8]) {
    let mut file = fs::File::options().write(true).open(path).expect("The segment exists.");
    file.set_len(bytes.len() as u64).expect("The disk works.");
    file.write_all(bytes).expect("The disk works.");
}

/// A pseudorandom number generator: xorshift64 (Marsaglia 2003). Each test has fixed seeds.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % bound
    }

    /// Returns a payload of random length: random bytes, zeros, or zeros with one bit set. The last
    /// two are the hardest to distinguish from sectors that were never written.
    fn payload(&mut self, max_length: u64) -> Vec<u8> {
        let length = self.below(max_length + 1) as usize;
        let mut payload = vec![0; length];
        match self.below(3) {
            0 => payload.iter_mut().for_each(|byte| *byte = self.below(256) as u8),
            1 if length > 0 => payload[length - 1] = 1,
            _ => {}
        }
        payload
    }
}
