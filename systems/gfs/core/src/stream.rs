//! The writer of a stream. It cuts bytes into pieces, keeps a window of them in flight, and logs
//! only a length up to which all replicas have every piece.

use alloc::collections::VecDeque;
use core::mem;

use bytes::{Bytes, BytesMut};
use gfs_names::FileId;

use crate::metadata::Command;
use crate::task::{Failure, StreamId, Target};

/// A buffer grows to a whole piece once it holds this fraction of one. Small files need less.
const SMALL_FRACTION: usize = 16;

/// The limits of a stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Window {
    /// The bytes of every piece but the last.
    pub piece: usize,
    /// The number of pieces in flight.
    pub pieces: usize,
}

/// An open stream. Its owner carries out each [`Step`] before it asks for the next.
///
/// Invariant: `logged <= stored <= sent`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Stream {
    file: FileId,
    id: StreamId,
    window: Window,
    /// The bytes that follow the buffer.
    input: Bytes,
    /// The bytes of the next piece.
    buffer: BytesMut,
    /// The offset of that piece.
    sent: u64,
    /// The end of each piece in flight.
    ends: VecDeque<u64>,
    /// The length up to which all replicas have the stream.
    stored: u64,
    /// The length that the log has.
    logged: u64,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Writing,
    Reporting,
    Closing,
    Closed,
    /// The stream may have a gap, so it logs no further length.
    Failed(Failure),
}

/// The next work of a stream.
#[derive(Debug)]
pub enum Step {
    /// Begin this mutation, and do not wait for it.
    Send(FileId, Target, Bytes),
    /// Wait for the oldest mutation, and call [`Stream::note_piece`].
    AwaitPiece,
    /// Log this command, and call [`Stream::note_logged`].
    Log(Command),
    /// The stream has taken all bytes, or is closed.
    Idle,
}

impl Stream {
    /// Returns the stream that the log has opened at this length of a file.
    pub fn new(file: FileId, id: StreamId, length: u64, window: Window) -> Stream {
        assert!(window.piece > 0 && window.pieces > 0, "A window holds at least one byte.");
        Stream {
            file,
            id,
            window,
            input: Bytes::new(),
            buffer: BytesMut::new(),
            sent: length,
            ends: VecDeque::new(),
            stored: length,
            logged: length,
            phase: Phase::Writing,
        }
    }

    /// Gives an idle stream more bytes.
    pub fn write(&mut self, data: Bytes) {
        self.input = data;
    }

    /// Lets an idle stream tell the master how far it has come, which also keeps it open.
    pub fn report(&mut self) {
        if self.phase == Phase::Writing {
            self.phase = Phase::Reporting;
        }
    }

    /// Lets an idle stream make all bytes durable and visible.
    pub fn close(&mut self) {
        if self.phase == Phase::Writing {
            self.phase = Phase::Closing;
        }
    }

    /// Returns the length of the file once the stream is closed.
    pub fn final_length(&self) -> Option<u64> {
        (self.phase == Phase::Closed).then_some(self.logged)
    }

    /// Returns the command that ends the file at its logged length, and lets others write it.
    pub fn abandon(&self) -> Command {
        Command::Abandon { file: self.file, stream: self.id }
    }

    /// Returns the next step, given the time of day in milliseconds.
    ///
    /// # Errors
    /// Fails from the first failure of a piece on, or if the master has ended the stream.
    pub fn step(&mut self, time_of_day: u64) -> Result<Step, Failure> {
        if let Phase::Failed(failure) = &self.phase {
            return Err(failure.clone());
        }
        assert!(self.logged <= self.stored && self.stored <= self.sent, "Bytes are logged last.");
        self.fill_buffer();
        let closes = self.phase == Phase::Closing;
        if self.buffer.len() == self.window.piece || (closes && !self.buffer.is_empty()) {
            return Ok(self.send());
        }
        let Stream { file, id: stream, stored: length, .. } = *self;
        let has_more = self.stored < self.sent || !self.buffer.is_empty();
        Ok(match self.phase {
            Phase::Closing if has_more => Step::AwaitPiece,
            // The time of modification moves only with the length, so that a reader can tell a
            // stream from an overwrite.
            Phase::Reporting if has_more && self.stored == self.logged => {
                let target = Target::Stream(stream, length);
                Step::Log(Command::Prepare { file, target, full: None })
            }
            Phase::Reporting | Phase::Closing => {
                Step::Log(Command::Extend { file, stream, length, closes, time_of_day })
            }
            _ => Step::Idle,
        })
    }

    /// Takes the result of the oldest piece in flight.
    pub fn note_piece(&mut self, result: Result<(), Failure>) {
        let end = self.ends.pop_front().expect("A piece is in flight.");
        match result {
            Ok(()) => self.stored = end,
            Err(failure) => self.phase = Phase::Failed(failure),
        }
    }

    /// Takes the result of the last command.
    pub fn note_logged(&mut self, result: Result<(), Failure>) {
        if result.is_ok() {
            self.logged = self.stored;
        }
        self.phase = match (&self.phase, result) {
            // The next report includes one that is lost.
            (Phase::Reporting, Ok(()) | Err(Failure::Unavailable(_) | Failure::Unknown(_))) => {
                Phase::Writing
            }
            (_, Ok(())) => Phase::Closed,
            (_, Err(failure)) => Phase::Failed(failure),
        };
    }

    fn fill_buffer(&mut self) {
        let room = self.window.piece - self.buffer.len();
        let part = self.input.split_to(self.input.len().min(room));
        if self.buffer.len() + part.len() > self.window.piece / SMALL_FRACTION {
            self.buffer.reserve(room);
        }
        self.buffer.extend_from_slice(&part);
    }

    fn send(&mut self) -> Step {
        if self.ends.len() >= self.window.pieces {
            return Step::AwaitPiece;
        }
        let target = Target::Stream(self.id, self.sent);
        let piece = mem::take(&mut self.buffer).freeze();
        self.sent += piece.len() as u64;
        self.ends.push_back(self.sent);
        Step::Send(self.file, target, piece)
    }
}
