//! Restores a file, and leaves a hole for each whole MiB of zeros.
//!
//! The bytes before the first hole are one stream. The others are writes at an offset.

use std::io::{self, Cursor, Read};

use gfs::PIECE;
use gfs_client::{Client, CreateOptions};

use crate::cli::progress::Progress;
use crate::cli::staging::upload;

/// The chunks that one write skips at most. The master allows twice as many.
const MAX_SKIPPED_CHUNKS: u64 = 512;

/// The bytes that it may skip with any size of chunks.
const MIN_SKIPPED: u64 = 32 << 20;

static ZEROS: [u8; PIECE] = [0; PIECE];

/// A reader that ends before the first hole.
struct UntilHole<'a> {
    content: &'a mut dyn Read,
    piece: Cursor<Vec<u8>>,
    /// The bytes that it has taken from the content, with that hole.
    taken: u64,
    has_hole: bool,
}

/// Creates a file whose parent exists.
pub fn upload_sparse(
    client: &Client,
    content: &mut dyn Read,
    path: &str,
    options: CreateOptions,
    progress: &Progress,
) -> io::Result<()> {
    let mut start = UntilHole { content, piece: Cursor::default(), taken: 0, has_hole: false };
    upload(client, &mut start, path, options, progress)?;
    if !start.has_hole {
        return Ok(());
    }
    progress.advance(PIECE as u64)?;
    let max_skipped = (MAX_SKIPPED_CHUNKS * options.chunk_size.unwrap_or(0)).max(MIN_SKIPPED);
    let mut offset = start.taken;
    let mut written = offset - PIECE as u64;
    loop {
        let piece = next_piece(start.content)?;
        let is_hole = piece == ZEROS;
        if written < offset && (piece.is_empty() || (is_hole && offset - written >= max_skipped)) {
            client.write_at(path, offset - 1, &[0])?;
            written = offset;
        }
        if piece.is_empty() {
            return Ok(());
        }
        if !is_hole {
            client.write_at(path, offset, &piece)?;
            written = offset + piece.len() as u64;
        }
        offset += piece.len() as u64;
        progress.advance(piece.len() as u64)?;
    }
}

impl Read for UntilHole<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let is_used_up = self.piece.position() == self.piece.get_ref().len() as u64;
        if is_used_up && !self.has_hole {
            let piece = next_piece(self.content)?;
            self.taken += piece.len() as u64;
            self.has_hole = piece == ZEROS;
            if !self.has_hole {
                self.piece = Cursor::new(piece);
            }
        }
        self.piece.read(buffer)
    }
}

fn next_piece(content: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut piece = Vec::new();
    content.take(PIECE as u64).read_to_end(&mut piece)?;
    Ok(piece)
}
