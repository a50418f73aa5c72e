//! DEALLOCATE and SEEK (RFC 7862 §15.4, §15.11).
//!
//! ALLOCATE is refused, because GFS cannot keep the promise of §15.1.3 that later writes find room:
//! a chunk is copied on its first write after a snapshot, and healing may fill any disk.
//!
//! DEALLOCATE frees whole chunks in one command, and GFS records the rest as its result. It then
//! reads that rest piece by piece, and writes zeros only where it finds data. So it fills no piece
//! that is a hole. GFS stops the zeros at the end of the file, so they undo no truncation. Each
//! piece takes one read and one recorded request, so a retry has the same ids, and zeroes no newer
//! bytes.

use core::ops;

use gfs_names::inodes::sharing::{MAY_READ, MAY_WRITE};
use gfs_names::inodes::{self, Change, Error, Outcome, Read};

use super::{Compound, Context, Stepped, ask, convert, done, outcome};
use crate::results::Results;
use crate::settings::MAX_TRANSFER;
use crate::wire::v4::*;

/// A change that changes nothing, but uses up the id under which a late copy would make its own.
const NO_CHANGE: Change = Change::Lengthen(0);

impl Compound {
    pub(super) fn deallocate(&mut self, it: &SpaceArguments, cx: &Context<'_>) -> Stepped {
        let admission = self.admit(Status::IsDirectory, cx)?;
        let range = it.range.offset..end_of(it.range)?;
        if let Some(first) = self.check_access(it.state, MAY_WRITE, cx)? {
            return Ok(first);
        }
        ask(admission.change(Change::Punch(range)))
    }

    pub(super) fn seek(&mut self, it: &SeekArguments, cx: &Context<'_>) -> Stepped {
        self.admit(Status::IsDirectory, cx)?;
        if it.what != SEEK_DATA && it.what != SEEK_HOLE {
            return Err(Status::UnionNotSupported);
        }
        if let Some(first) = self.check_access(it.state, MAY_READ, cx)? {
            return Ok(first);
        }
        self.query(Read::Seek { offset: it.offset, wants_hole: it.what == SEEK_HOLE }, cx)
    }

    pub(super) fn conclude_sparse(
        &mut self,
        operation: &Operation,
        results: &Results<'_>,
        cx: &Context<'_>,
    ) -> Stepped {
        if results.error == Some(Error::Invalid) {
            return Err(Status::WrongType);
        }
        if let Some(piece) = self.running.piece.take() {
            return self.write_zeros(piece, results, cx);
        }
        let outcome = outcome(results)?;
        let file = results.subject().map_err(convert)?;
        self.describe(Some(file), results);
        match (operation, outcome) {
            (Operation::Deallocate(_), Outcome::Ranges(ranges)) => {
                self.running.unzeroed.clone_from(ranges);
                self.read_piece(cx)
            }
            (Operation::Deallocate(_), _) => self.read_piece(cx),
            (Operation::Seek(it), &Outcome::Offset(offset)) => {
                // Every file ends with a hole. As in lseek(2), no search begins there.
                // A search for data that finds none fails too, as on Linux's server, although
                // §15.11.3 asks for success with the flag for the end.
                let is_end = offset >= file.length;
                if it.offset >= file.length || (is_end && it.what == SEEK_DATA) {
                    return Err(Status::NoAddress);
                }
                done(&Sought { is_end, offset })
            }
            _ => done(&()),
        }
    }

    /// Reads the next piece of a DEALLOCATE, or ends it.
    fn read_piece(&mut self, cx: &Context<'_>) -> Stepped {
        let Some(range) = self.running.unzeroed.pop() else { return done(&()) };
        let end = range.end.min(range.start + u64::from(MAX_TRANSFER));
        if end < range.end {
            self.running.unzeroed.push(end..range.end);
        }
        self.running.piece = Some(range.start..end);
        let read = inodes::Operation::Read(range.start, (end - range.start) as u32);
        ask(self.admit(Status::ServerFault, cx)?.plan(read))
    }

    /// Writes zeros from the first to the last byte of data in a piece that has been read.
    fn write_zeros(
        &self,
        piece: ops::Range<u64>,
        results: &Results<'_>,
        cx: &Context<'_>,
    ) -> Stepped {
        // A user who may only write gets no bytes. All that are unread count as data.
        if results.error != Some(Error::Denied) {
            outcome(results)?;
        }
        let end = results.own.after.as_ref().map_or(piece.end, |file| piece.end.min(file.length));
        let count = end.saturating_sub(piece.start) as usize;
        let is_data = |index: &usize| results.data.get(*index) != Some(&0);
        let admission = self.admit(Status::ServerFault, cx)?;
        let (Some(first), Some(last)) = ((0..count).find(is_data), (0..count).rfind(is_data))
        else {
            return ask(admission.change(NO_CHANGE));
        };
        ask(admission.change(Change::Zero(piece.start + first as u64, (last + 1 - first) as u32)))
    }
}

fn end_of(Range { offset, length }: Range) -> Result<u64, Status> {
    if length == 0 {
        return Err(Status::Invalid);
    }
    offset.checked_add(length).ok_or(Status::Invalid)
}
