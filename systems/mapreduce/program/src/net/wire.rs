//! The messages on a connection. Each is a frame: its length in four bytes, and its encoding.
//!
//! The client sends [`MAGIC`] and a challenge. Both sides then prove that they know the token, by
//! a keyed hash of both challenges. Requests follow, each after the last response.

use std::io::{self, ErrorKind, Read};
use std::sync::Arc;

pub use gfs_beside::GfsAccount;
use mapreduce::interface::{Command, Query, Reply, Submission};
use mapreduce::names::{AttemptId, JobId};
use replica::Operation;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::token::Tag;

/// The first bytes of a connection. The last one is the version of the protocol.
pub const MAGIC: [u8; 8] = *b"synodmr1";

/// The maximum size of a frame: twice that of a submission.
const MAX_FRAME: u32 = 2 * mapreduce::master::MAX_SUBMISSION_BYTES as u32;

/// Executes an operation of the master. After an error, an update may still take effect.
pub type MasterCall = Arc<dyn Fn(Operation<Command, Query>) -> Result<Reply, String> + Send + Sync>;

/// What a node sends before the first request.
#[derive(Serialize, Deserialize)]
pub enum Greeting {
    Refused(String),
    Challenge(Tag),
    /// The node's proof, and the GFS that its worker uses.
    Welcome(Tag, GfsAccount),
}

/// A request. The response to all but the last is a `Result<Reply, String>`.
#[derive(Clone, Serialize, Deserialize)]
pub enum Request {
    Submit(Submission),
    Kill(JobId),
    Read(Query),
    /// Asks for one partition of the output of some maps.
    Fetch {
        maps: Vec<AttemptId>,
        partition: u32,
    },
}

impl Request {
    /// Returns it as an operation of the master, if it is one. Each may be repeated.
    pub fn into_operation(self) -> Option<Operation<Command, Query>> {
        match self {
            Request::Submit(submission) => Some(Operation::Update(Command::Submit(submission))),
            Request::Kill(job) => Some(Operation::Update(Command::Kill(job))),
            Request::Read(query) => Some(Operation::Read(query)),
            Request::Fetch { .. } => None,
        }
    }
}

pub fn encode(message: &impl Serialize) -> Vec<u8> {
    let mut frame = postcard::to_extend(message, vec![0; 4]).expect("A message has an encoding.");
    let length = frame.len() as u32 - 4;
    frame[..4].copy_from_slice(&length.to_be_bytes());
    frame
}

pub fn decode<T: DeserializeOwned>(stream: &mut dyn Read) -> io::Result<T> {
    let invalid = || io::Error::new(ErrorKind::InvalidData, "it speaks another protocol");
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = Some(u32::from_be_bytes(length)).filter(|it| *it <= MAX_FRAME);
    let mut frame = vec![0; length.ok_or_else(invalid)? as usize];
    stream.read_exact(&mut frame)?;
    postcard::from_bytes(&frame).map_err(|_| invalid())
}
