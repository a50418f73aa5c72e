//! Reads each chunk of a file from a node that holds it.

use std::collections::VecDeque;
use std::io::{self, BufReader, Read};
use std::ops::{Bound, Range, RangeBounds};
use std::time::Instant;

use ureq::BodyReader;

use crate::client::{BACKOFF, Client, extract, json};
use crate::error::Error;
use crate::records::Records;
use crate::request::{Method, Request};
use crate::status::{Chunk, FileStatus, Server};

/// A range of at most this many bytes is read through any node. Passing them on takes that node
/// about as long as a request for their location.
const SHORT_RANGE_BYTES: u64 = 64 << 10;

/// The bytes that a reader of records takes at once.
const RECORDS_BUFFER_BYTES: usize = 128 << 10;

/// The memory that is reserved for a response before its bytes arrive: a chunk of the usual size.
const MAX_RESERVED_BYTES: u64 = 64 << 20;

impl Client {
    /// Opens a range of a file, or with `..` all of it. The range ends at the length that the file
    /// has now.
    pub fn open(&self, path: &str, range: impl RangeBounds<u64>) -> Result<Reader, Error> {
        let status = self.status(path)?;
        if status.is_directory() || status.special.is_some() {
            return Err(Error::not_found(format!("Path is not a file: {path}")));
        }
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(end) => end.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let (client, path, rest) = (self.clone(), path.into(), start..end.min(status.length));
        Ok(Reader { client, path, status, rest, chunks: VecDeque::new(), source: None })
    }

    /// Returns all bytes of a file.
    pub fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.open(path, ..)?.read_to_end(&mut bytes).map(|_| bytes)
    }

    /// Returns a range of a file, or the part of it that the file has, with one request to any
    /// node. That suits short ranges of files that never change: unlike [`Client::open`], it does
    /// not notice if another file takes the path meanwhile.
    pub fn read_at(&self, path: &str, range: Range<u64>) -> Result<Vec<u8>, Error> {
        let request = open(path, &range);
        let read = |node: &str| {
            let mut body = self.send(node, &request, ())?;
            let length = body.content_length().unwrap_or(0).min(MAX_RESERVED_BYTES);
            let mut bytes = Vec::with_capacity(length as usize);
            let read = body.as_reader().read_to_end(&mut bytes);
            read.map(|_| bytes).map_err(|why| Error::Unknown(format!("{node}: {why}")))
        };
        self.retry(true, read).map_err(Error::without_effect)
    }

    /// Returns the records of a file, without padding, fragments and duplicates.
    pub fn records(&self, path: &str) -> Result<Records<BufReader<Reader>>, Error> {
        Ok(Records::new(BufReader::with_capacity(RECORDS_BUFFER_BYTES, self.open(path, ..)?)))
    }

    /// Opens a range of one server's replica, and falls back on no other.
    pub fn open_replica(
        &self,
        path: &str,
        range: Range<u64>,
        server: &Server,
    ) -> Result<impl Read + use<>, Error> {
        let request = open(path, &range).with("replica", server.node);
        Ok(self.send(&server.address, &request, ())?.into_reader())
    }
}

/// A range of a file. If a node fails, the reader resumes at another replica. It fails if the file
/// is renamed, replaced or truncated meanwhile. An error contains an [`Error`].
///
/// Small reads are cheap, because the connection has a buffer.
pub struct Reader {
    client: Client,
    path: String,
    status: FileStatus,
    rest: Range<u64>,
    /// The next chunks, each with the servers that have not been tried yet.
    chunks: VecDeque<Chunk>,
    source: Option<Source>,
}

/// A response in progress.
struct Source {
    body: BodyReader<'static>,
    /// The offset in the file at which it ends.
    end: u64,
    /// The server whose replica it is, unless the node chooses one.
    server: Option<u64>,
}

impl Reader {
    /// Returns the attributes that the file had when it was opened.
    pub fn status(&self) -> &FileStatus {
        &self.status
    }

    /// Returns the number of bytes that are still to be read.
    pub fn remaining(&self) -> u64 {
        self.rest.end.saturating_sub(self.rest.start)
    }

    /// Requests the next bytes. A request names a path, so its bytes count only if the same file
    /// has that path afterwards.
    fn connect(&mut self) -> Result<Source, Error> {
        let Range { start, mut end } = self.rest;
        while self.chunks.pop_front_if(|chunk| chunk.start + chunk.length <= start).is_some() {}
        if self.chunks.is_empty() && self.remaining() > SHORT_RANGE_BYTES {
            self.chunks = self.client.first_chunks(&self.path, start..end)?.into();
        }
        if let Some(chunk) = self.chunks.front().filter(|it| it.start + it.length > start) {
            end = end.min(chunk.start + chunk.length);
            for server in self.client.holders(&chunk.servers)? {
                self.chunks[0].servers.retain(|other| *other != server.node);
                match self.ask_holder(&server, start..end) {
                    Ok(Some(source)) => return Ok(source),
                    Ok(None) | Err(Error::Refused { .. }) => {}
                    Err(_) => self.client.note_failure(server.node),
                }
            }
        }
        // The locations may be out of date, or out of the client's reach. Any node has access.
        let request = open(&self.path, &(start..end));
        let body = self.client.retry(true, |node| self.client.send(node, &request, ()));
        let body = body.map_err(Error::without_effect)?.into_reader();
        if !self.is_same_file(&self.client.status(&self.path)?) {
            let why = format!("{} was replaced or truncated while it was read", self.path);
            return Err(Error::not_found(why));
        }
        Ok(Source { body, end, server: None })
    }

    /// Requests a range of a server's replica. Through a tunnel, its address may lead to another
    /// cluster, whose file has the same number but not the same time of creation.
    fn ask_holder(&self, server: &Server, range: Range<u64>) -> Result<Option<Source>, Error> {
        let request = open(&self.path, &range).with("replica", server.node);
        let body = self.client.send(&server.address, &request, ())?.into_reader();
        let request = Request::new(Method::GET, &self.path, "GETFILESTATUS");
        let response = self.client.send(&server.address, &request, ())?;
        let now: FileStatus = extract(&mut json(&server.address, response)?, "/FileStatus")?;
        let is_ours = self.is_same_file(&now) && now.access_time == self.status.access_time;
        Ok(is_ours.then_some(Source { body, end: range.end, server: Some(server.node) }))
    }

    fn is_same_file(&self, now: &FileStatus) -> bool {
        now.file_id == self.status.file_id && now.length >= self.rest.end
    }
}

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut first_failure: Option<Instant> = None;
        let mut backoff = BACKOFF;
        while !buffer.is_empty() && !self.rest.is_empty() {
            let mut source = self.source.take().map_or_else(|| self.connect(), Ok)?;
            let wanted = (source.end - self.rest.start).min(buffer.len() as u64) as usize;
            let why = match source.body.read(&mut buffer[..wanted]) {
                Ok(0) => "the response ends early".to_string(),
                Ok(count) => {
                    self.rest.start += count as u64;
                    if self.rest.start < source.end {
                        self.source = Some(source);
                    } else {
                        // A connection returns to the pool once the end of its response is seen.
                        _ = source.body.read(&mut [0]);
                    }
                    return Ok(count);
                }
                Err(why) => why.to_string(),
            };
            let since = *first_failure.get_or_insert_with(Instant::now);
            match source.server {
                Some(server) => self.client.note_failure(server),
                None if since.elapsed() >= self.client.config().patience => {
                    let why = format!("byte {} of {}: {why}", self.rest.start, self.path);
                    return Err(Error::Unavailable(why).into());
                }
                None => std::thread::park_timeout(backoff.pause()),
            }
        }
        Ok(0)
    }
}

fn open(path: &str, range: &Range<u64>) -> Request {
    let request = Request::new(Method::GET, path, "OPEN").with("data", true);
    request.with("offset", range.start).with("length", range.end.saturating_sub(range.start))
}
