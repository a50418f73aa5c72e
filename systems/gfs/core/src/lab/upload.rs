//! A simulated client of the served writer of streams.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::metadata::Command;
use crate::stream::{Step, Stream};
use crate::task::{Failure, Target, Ticket};

/// The bytes that a client sends at once. They are no multiple of any piece.
const PART: usize = 13;

/// A stream with the bytes that it has not taken yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Upload {
    pub stream: Stream,
    /// The offset of its first byte.
    pub start: u64,
    pub rest: Bytes,
    /// Whether the stream reports after each part.
    pub reports: bool,
    /// Whether the client leaves instead of closing the stream.
    pub leaves: bool,
    /// The tasks of the pieces in flight, each with its result once it has one.
    pub pieces: VecDeque<(Ticket, Option<Result<(), Failure>>)>,
    pub is_logging: bool,
    /// The end of each piece that has not succeeded, and the offset up to which all have.
    pub ends: VecDeque<u64>,
    pub stored: u64,
}

impl Upload {
    /// Returns the next step that needs the node. The stream is idle only once it is closed.
    pub fn step(&mut self) -> Result<Step, Failure> {
        loop {
            match self.stream.step(0)? {
                Step::AwaitPiece => match self.pieces.pop_front_if(|(_, it)| it.is_some()) {
                    Some((_, Some(result))) => {
                        if result.is_ok() {
                            self.stored = self.ends.pop_front().expect("The piece was sent.");
                        }
                        self.stream.note_piece(result);
                    }
                    _ => return Ok(Step::AwaitPiece),
                },
                Step::Idle if !self.rest.is_empty() => {
                    self.stream.write(self.rest.split_to(PART.min(self.rest.len())));
                    if self.reports {
                        self.stream.report();
                    }
                }
                Step::Idle if self.leaves => {
                    return Err(Failure::Unknown("the client has left".into()));
                }
                Step::Idle if self.stream.final_length().is_none() => self.stream.close(),
                step => {
                    self.check(&step);
                    return Ok(step);
                }
            }
        }
    }

    fn check(&mut self, step: &Step) {
        match *step {
            Step::Send(_, Target::Stream(_, offset), ref piece) => {
                self.ends.push_back(offset + piece.len() as u64);
            }
            Step::Log(Command::Extend { length, closes, .. }) => {
                assert!(length <= self.stored, "A stream logs only bytes that all replicas have.");
                assert!(!closes || self.ends.is_empty(), "A stream closes after its last piece.");
            }
            _ => {}
        }
    }
}
