//! The decisions of a server beside its replica of the volume: it admits requests, keeps contents
//! in GFS, calls clients back, and deletes garbage.
//!
//! Each request is a [`Job`]. A driver carries out its [`Step`], and passes the result to
//! [`Server::resume`]. Jobs run concurrently, on one server and on several, and may end anywhere.

mod callbacks;
mod collection;
mod interface;
mod paths;
mod reading;
mod upload;

use alloc::format;
use alloc::string::String;
use core::ops::ControlFlow::{Break, Continue};

use bytes::Bytes;
use replica::{Machine, Operation};

use crate::Volume;
use crate::interface::{Command, Query, Reply};
use crate::layout::Layer;
use crate::transaction::PART_BYTES;
pub use callbacks::Callbacks;
use collection::Collection;
pub use interface::{Failure, FailureKind, FileCall, Outcome, Request, Response, Step};
pub use paths::Paths;
use reading::Reading;
use upload::Upload;

/// The size of a part beyond which it is refused: the usual one, and a change of 1,000 long names
/// before and after, twice over.
const MAX_PART_BYTES: usize = 6 * PART_BYTES;

/// The state that the jobs of a server share. A crash loses it, which only repeats some steps.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server {
    paths: Paths,
    /// Whether this server has made sure that the folder in GFS is private.
    is_protected: bool,
    /// A further cap on the pieces that one step deletes. Only simulations set one.
    pub(crate) max_batch: usize,
}

/// A request or a collection that waits for the result of a step.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Job(State);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[allow(clippy::large_enum_variant)] // A job is moved seldom, and each connection has one.
enum State {
    /// The volume's reply is the response.
    Calling,
    Watching,
    Uploading(Upload),
    Downloading(Reading),
    /// It reads a layer of the volume with this number.
    DownloadingLayer(u64, Layer),
    /// It reads the first of two pieces, and then the second.
    ReadingFirst(Reading, Reading),
    ReadingSecond(Option<Bytes>, Reading),
    Collecting(Collection),
}

impl Server {
    /// Creates a server that keeps contents at these paths.
    pub fn new(paths: Paths) -> Server {
        Server { paths, is_protected: false, max_batch: usize::MAX }
    }

    /// Begins a client's request. `nonce` must be random, because it may name a file.
    pub fn begin(&self, request: Request, nonce: u64) -> (Job, Step) {
        let refuse = |why: String| (State::Calling, Step::Respond(Err(why)));
        let (state, step) = match request {
            Request::Call(Operation::Update(Command::Expire | Command::Collected(_))) => {
                refuse("only servers collect garbage".into())
            }
            Request::Call(Operation::Update(Command::Upgrade | Command::UpgradeToFormat8)) => {
                refuse("only servers raise the format".into())
            }
            Request::Call(Operation::Update(command))
                if Volume::weight(&command) > MAX_PART_BYTES =>
            {
                refuse(format!("a part of a transaction has at most {MAX_PART_BYTES} bytes"))
            }
            Request::Call(Operation::Read(Query::RetiredChanges(..))) => {
                refuse("this client's release is too old for the servers: upgrade it".into())
            }
            Request::Call(operation) => (State::Calling, Step::Volume(operation)),
            Request::Watch(known) => (State::Watching, Step::AwaitVersion(known)),
            Request::Upload(id, piece, bytes) => (
                State::Uploading(Upload::new(id, piece, bytes, nonce)),
                Step::Volume(Operation::Read(Query::Progress(id))),
            ),
            Request::Download(volume, piece) => {
                let reading = Reading::new(volume, piece);
                (State::Downloading(reading.clone()), reading.begin(&self.paths))
            }
            Request::DownloadLayer(volume, layer) => {
                // The client may have its recipe from a replica that is ahead of this one.
                let step = reading::find(&self.paths, volume, layer, Operation::Read);
                (State::DownloadingLayer(volume, layer), step)
            }
            Request::Compare(volume, pieces) => {
                let [one, other] = pieces.map(|piece| Reading::new(volume, piece));
                let step = one.begin(&self.paths);
                (State::ReadingFirst(one, other), step)
            }
        };
        (Job(state), step)
    }

    /// Begins to delete the garbage whose grace has ended. Several servers may do the same work,
    /// which is harmless.
    pub fn collect(&self) -> (Job, Step) {
        let (collection, step) = Collection::begin();
        (Job(State::Collecting(collection)), step)
    }

    /// Continues a job with the result of its last step.
    pub fn resume(&mut self, job: &mut Job, result: Result<Outcome, Failure>) -> Step {
        let response = match (&mut job.0, result) {
            (State::Uploading(upload), result) => return upload.resume(self, result),
            (State::Collecting(collection), result) => {
                return collection.resume(self, result);
            }
            (_, Err(failure)) => return Step::Respond(Err(failure.why)),
            // A server that is cut off from the others fails here, and its client moves on.
            (State::Watching, Ok(_)) => {
                job.0 = State::Calling;
                return Step::Volume(Operation::Read(Query::Version));
            }
            (State::ReadingFirst(first, second), Ok(outcome)) => {
                return match first.resume(&self.paths, outcome) {
                    Continue(step) => step,
                    Break(bytes) => {
                        let step = second.begin(&self.paths);
                        job.0 = State::ReadingSecond(bytes, second.clone());
                        step
                    }
                };
            }
            (State::ReadingSecond(first, second), Ok(outcome)) => {
                match second.resume(&self.paths, outcome) {
                    Continue(step) => return step,
                    Break(bytes) => {
                        Response::Compared { is_equal: first.is_some() && *first == bytes }
                    }
                }
            }
            (State::Downloading(reading), Ok(outcome)) => {
                match reading.resume(&self.paths, outcome) {
                    Continue(step) => return step,
                    Break(bytes) => bytes.map_or(Response::Missing, Response::Piece),
                }
            }
            (
                State::DownloadingLayer(volume, layer),
                Ok(Outcome::Reply(Reply::Attachment(None))),
            ) => {
                return reading::read_file(&self.paths, *volume, *layer);
            }
            (
                State::DownloadingLayer(_, layer),
                Ok(Outcome::Bytes(bytes) | Outcome::Reply(Reply::Attachment(bytes))),
            ) => {
                let whole = bytes.filter(|it| it.len() == layer.size as usize);
                whole.map_or(Response::Missing, Response::Piece)
            }
            (State::Calling, Ok(Outcome::Reply(reply))) => Response::Reply(reply),
            (state, Ok(outcome)) => panic!("{outcome:?} is no result of a step of {state:?}."),
        };
        Step::Respond(Ok(response))
    }
}
