//! The contents in a backup: the pieces of all blobs in order, with the holes left out.

use std::io;
use std::ops::Range;
use std::sync::OnceLock;

use bytes::Bytes;
use coda::interface::{Command, Query, Reply};
use coda::layout::{Derivation, Sum};
use coda::object::{Blob, Object, Piece};
use coda::transaction::TransactionId;
use commands::backup::{Input, Output};
use replica::Operation;

use super::records::{self, Record};
use crate::remote::{Remote, TRANSFERS, in_parallel, summaries, unexpected};

/// The number of pieces in memory.
const BATCH: usize = 4 * TRANSFERS;

/// The size of the smallest hole that a restore makes. A piece then has at most 32 ranges.
const HOLE_BYTES: usize = 64 << 10;

/// The size up to which a blob is one file in GFS, even if it has holes.
const PLAIN_BYTES: u64 = 1 << 20;

/// A part of a blob.
pub enum Part {
    Piece(Piece, OnceLock<Bytes>),
    /// So many pieces, from this one on, are holes.
    Holes(Piece, u32),
}

/// Compares the parts of one blob after another with their checksums.
#[derive(Default)]
struct Verifier(Sum);

impl Part {
    fn first(&self) -> Piece {
        let (Part::Piece(piece, _) | Part::Holes(piece, _)) = self;
        *piece
    }

    /// Returns the index after it.
    fn end(&self) -> u32 {
        match self {
            Part::Piece(piece, _) => piece.index + 1,
            Part::Holes(first, count) => first.index.saturating_add(*count),
        }
    }
}

impl Verifier {
    /// Returns whether a part can be the next one.
    fn add(&mut self, part: &Part) -> bool {
        let blob = part.first().blob;
        if let Part::Piece(piece, slot) = part {
            let Some(bytes) = slot.get().filter(|it| it.len() == piece.size()) else {
                return false;
            };
            self.0 = self.0 ^ Sum::of(piece.range().start, bytes);
        }
        if part.end() < blob.piece_count() {
            return part.end() > part.first().index;
        }
        part.end() == blob.piece_count()
            && std::mem::take(&mut self.0).checksum(blob.size) == blob.checksum
    }
}

/// Writes the contents of all objects. `ask` queries the volume, and `read` returns a piece.
pub fn save(
    objects: &[Object],
    ask: impl Fn(Query) -> Result<Reply, String>,
    read: impl Fn(Piece) -> Result<Bytes, String> + Sync,
    output: &mut Output,
) -> io::Result<()> {
    let mut verifier = Verifier::default();
    let mut write = |parts: Vec<Part>| {
        let download = |part: &Part| match part {
            Part::Piece(piece, slot) => read(*piece).map(|bytes| _ = slot.set(bytes)),
            Part::Holes(..) => Ok(()),
        };
        in_parallel(&parts, download).map_err(io::Error::other)?;
        parts.into_iter().try_for_each(|part| match part {
            _ if !verifier.add(&part) => {
                Err(io::Error::other("the servers have other bytes than were written"))
            }
            Part::Piece(_, slot) => {
                records::write(output, &Record::Piece(slot.into_inner().unwrap_or_default()))
            }
            Part::Holes(_, count) => records::write(output, &Record::Holes(count)),
        })
    };
    let mut batch = Vec::new();
    for blob in objects.iter().filter_map(|it| it.contents.blob()) {
        for part in divide(blob, &ask).map_err(io::Error::other)? {
            batch.push(part);
            if batch.len() == BATCH {
                write(std::mem::take(&mut batch))?;
            }
        }
    }
    write(batch)?;
    records::write(output, &Record::End)
}

/// Reads and checks the contents of all objects, and passes them on in batches.
pub fn read(
    input: &mut Input,
    objects: &[Object],
    take: impl Fn(&[Part]) -> io::Result<()>,
) -> io::Result<()> {
    let (mut verifier, mut batch) = (Verifier::default(), Vec::new());
    for blob in objects.iter().filter_map(|it| it.contents.blob()) {
        let mut index = 0;
        while index < blob.piece_count() {
            let part = match records::read(input)? {
                Record::Piece(bytes) => Part::Piece(Piece { blob, index }, bytes.into()),
                Record::Holes(count) => Part::Holes(Piece { blob, index }, count),
                _ => return Err(archive::damaged()),
            };
            if !verifier.add(&part) {
                return Err(archive::damaged());
            }
            index = part.end();
            batch.push(part);
            if batch.len() == BATCH {
                take(&std::mem::take(&mut batch))?;
            }
        }
    }
    take(&batch)?;
    match records::read(input)? {
        Record::End => Ok(()),
        _ => Err(archive::damaged()),
    }
}

/// Uploads a part of a staged blob, with its holes.
pub fn upload(remote: &Remote, id: TransactionId, part: &Part) -> Result<(), String> {
    let (first, blob) = (part.first(), part.first().blob);
    let send = |piece, bytes: Bytes| {
        remote.upload(id, piece, bytes.len(), || Ok(bytes))?.map_or(Ok(()), |_| Err(unexpected()))
    };
    let bytes = if let Part::Piece(_, slot) = part { slot.get() } else { None };
    if blob.size <= PLAIN_BYTES {
        return (first.index..part.end()).map(|index| Piece { blob, index }).try_for_each(
            |piece| send(piece, bytes.cloned().unwrap_or_else(|| vec![0; piece.size()].into())),
        );
    }
    let (bytes, mut derivation) = (bytes.cloned().unwrap_or_default(), Derivation::new(blob));
    let ranges = find_runs(&bytes);
    derivation.add(first.index, Sum::of(first.range().start, &bytes), ranges.clone());
    let Reply::Derived(_) = remote.call(Operation::Update(Command::Derive(id, derivation)))? else {
        return Err(unexpected());
    };
    let layer = Vec::from_iter(ranges.iter().map(|it| &bytes[it.start as usize..it.end as usize]));
    if layer.is_empty() { Ok(()) } else { send(first, layer.concat().into()) }
}

fn divide(blob: Blob, ask: &impl Fn(Query) -> Result<Reply, String>) -> Result<Vec<Part>, String> {
    let indexes = match blob.piece_count() {
        1 => vec![0],
        _ => summaries(blob, ask)?.iter().map(|it| it.index).collect(),
    };
    let (mut parts, mut next) = (Vec::new(), 0);
    for index in indexes.into_iter().chain([blob.piece_count()]) {
        if index > next {
            parts.push(Part::Holes(Piece { blob, index: next }, index - next));
        }
        if index < blob.piece_count() {
            parts.push(Part::Piece(Piece { blob, index }, OnceLock::new()));
        }
        next = index + 1;
    }
    Ok(parts)
}

/// Returns the ranges of a piece between its holes.
fn find_runs(bytes: &[u8]) -> Vec<Range<u32>> {
    static ZEROS: [u8; HOLE_BYTES] = [0; HOLE_BYTES];
    let mut runs = Vec::<Range<u32>>::new();
    for (block, start) in bytes.chunks(HOLE_BYTES).zip((0..).step_by(HOLE_BYTES)) {
        let end = start + block.len() as u32;
        match runs.last_mut() {
            _ if *block == ZEROS[..block.len()] => {}
            Some(last) if last.end == start => last.end = end,
            _ => runs.push(start..end),
        }
    }
    runs
}
