//! Writes files: as a stream to one node, in one request, or at an offset.

use std::io::{self, Cursor, Read, Write};
use std::mem;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use crate::client::Client;
use crate::error::Error;
use crate::request::{Method, Request};

/// The bytes that a writer collects before it passes them on. With one piece in the queue and one
/// being sent, a writer holds 3 MiB.
const PIECE_BYTES: usize = 1 << 20;

/// The settings of a new file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CreateOptions {
    /// Whether a file with the same path is replaced. Otherwise it is an error.
    pub overwrite: bool,
    /// Whether a missing parent is an error. Otherwise it is created.
    pub needs_parent: bool,
    /// The number of replicas, instead of the cluster's default.
    pub replication: Option<u8>,
    /// The size of a full chunk in bytes, instead of the cluster's default.
    pub chunk_size: Option<u64>,
}

impl Client {
    /// Creates an empty file and its parents, and returns a stream to it. Others see the file at
    /// once. To publish only a whole file, write it under another name and rename it.
    pub fn create(&self, path: &str, options: CreateOptions) -> Result<Writer, Error> {
        let id = self.fetch(&self.creation(path, options).with("returnid", true), "/long")?;
        Ok(Writer::new(self, path, id))
    }

    /// Returns a stream to the end of a file. A file has one stream at a time.
    pub fn append(&self, path: &str) -> Result<Writer, Error> {
        self.open(path, ..).map(|reader| Writer::new(self, path, reader.status().file_id))
    }

    /// Creates a file with these bytes, and its parents, in one request.
    pub fn write(&self, path: &str, bytes: &[u8], options: CreateOptions) -> Result<(), Error> {
        self.upload(&self.creation(path, options), bytes).map(drop)
    }

    /// Writes bytes at any offset of a file. A gap before them reads as zeros. The bytes of
    /// concurrent writes may mingle. After an error the range is inconsistent: replicas may differ.
    pub fn write_at(&self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), Error> {
        // It is not repeated, because the first attempt could arrive after a later write.
        let request = Request::new(Method::POST, path, "WRITE").with("data", true);
        self.upload(&request.with("offset", offset), bytes).map(drop)
    }

    fn creation(&self, path: &str, options: CreateOptions) -> Request {
        let request = Request::new(Method::PUT, path, "CREATE")
            .with("data", true)
            .with("overwrite", options.overwrite)
            .with_some("createparent", options.needs_parent.then_some(false))
            .with_some("replication", options.replication)
            .with_some("blocksize", options.chunk_size);
        self.add_mode(request, 0o666)
    }
}

/// A stream to the end of a file. Its bytes are durable only when [`Writer::close`] returns `Ok`;
/// `flush` merely passes them on. After an error or a drop, the file may end with any prefix of
/// them. An error of `write` contains an [`Error`]. The stream fails if the file is renamed or
/// replaced before its first bytes are sent.
#[must_use = "the bytes are durable only after `close`"]
pub struct Writer {
    client: Client,
    request: Request,
    piece: Vec<u8>,
    state: State,
}

enum State {
    /// Nothing is sent yet. A short stream stays here, and becomes one request.
    Collecting,
    /// A thread sends the pieces. An empty piece ends the stream.
    Streaming(SyncSender<Vec<u8>>, JoinHandle<Result<(), Error>>),
    Failed(Error),
}

impl Writer {
    /// Ends the stream, and returns when all its bytes are durable.
    pub fn close(mut self) -> Result<(), Error> {
        match self.state {
            State::Collecting if self.piece.is_empty() => Ok(()),
            State::Collecting => self.client.upload(&self.request, &self.piece).map(drop),
            _ => {
                self.pass_on()?;
                self.finish()
            }
        }
    }

    fn new(client: &Client, path: &str, id: u64) -> Writer {
        let request =
            Request::new(Method::POST, path, "APPEND").with("data", true).with("fileid", id);
        Writer { client: client.clone(), request, piece: Vec::new(), state: State::Collecting }
    }

    fn pass_on(&mut self) -> Result<(), Error> {
        match &self.state {
            State::Failed(error) => Err(error.clone()),
            _ if self.piece.is_empty() => Ok(()),
            State::Collecting => {
                let (sender, pieces) = sync_channel(1);
                let (client, request) = (self.client.clone(), self.request.clone());
                let (context, run) = (spans::current(), move || send(&client, &request, pieces));
                let thread = std::thread::spawn(move || spans::inside(context, run));
                self.state = State::Streaming(sender, thread);
                self.pass_on()
            }
            State::Streaming(sender, _) => {
                let piece = mem::replace(&mut self.piece, Vec::with_capacity(PIECE_BYTES));
                sender.send(piece).map_err(|_| {
                    let early = || Error::Unknown("the node has ended the stream early".into());
                    let error = self.finish().err().unwrap_or_else(early);
                    self.state = State::Failed(error.clone());
                    error
                })
            }
        }
    }

    fn finish(&mut self) -> Result<(), Error> {
        let State::Streaming(sender, thread) = mem::replace(&mut self.state, State::Collecting)
        else {
            return Ok(());
        };
        // If the thread has ended, its result says why.
        _ = sender.send(Vec::new());
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.piece.len() == PIECE_BYTES || matches!(self.state, State::Failed(_)) {
            self.pass_on()?;
        }
        let count = bytes.len().min(PIECE_BYTES - self.piece.len());
        self.piece.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(self.pass_on()?)
    }
}

/// Sends the pieces to the first node that takes the stream.
fn send(client: &Client, request: &Request, pieces: Receiver<Vec<u8>>) -> Result<(), Error> {
    let mut body = Pieces { pieces, current: Cursor::default(), has_begun: false };
    client.retry(false, |node| match client.stream(node, request, &mut body) {
        // The pieces that were sent are gone, so no other node can take over.
        Err(Error::Unavailable(why)) if body.has_begun => Err(Error::Unknown(why)),
        // Without a byte of the body, nothing can have been appended.
        Err(Error::Unknown(why)) if !body.has_begun => Err(Error::Unavailable(why)),
        outcome => outcome,
    })
}

struct Pieces {
    pieces: Receiver<Vec<u8>>,
    current: Cursor<Vec<u8>>,
    has_begun: bool,
}

impl Read for Pieces {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.has_begun = true;
        if self.current.position() == self.current.get_ref().len() as u64 {
            // An error breaks the connection, so the node cannot take a drop for the end.
            let piece =
                self.pieces.recv().map_err(|_| io::Error::other("the writer is dropped"))?;
            self.current = Cursor::new(piece);
        }
        self.current.read(buffer)
    }
}
