//! Continuous backups of a system with one replicated log. [`replica::journal`] has the design and
//! the formats. A system provides only the connection to its nodes.

use std::fs::File;
use std::io::{self, ErrorKind, Seek};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use archive::{Change, Format, Mark, Moment, Reader, Writer};
use replica::Machine;
use replica::journal::{self, Answer, Question, Replay, changes_in};

use crate::backup::{Feed, FeedError, Recording, Summary};

/// The error for a feed with `--data`.
pub const NEEDS_CLUSTER: &str =
    "--continuous follows a running cluster, so it cannot be used with --data. Give --endpoints";

/// The pause between two reads. It takes a small part of a node's journal at the highest rates.
const INTERVAL: Duration = Duration::from_millis(250);

/// The time for a connection, and for each piece of changes. The next endpoint is tried after it.
const CHANGES_TIMEOUT: Duration = Duration::from_secs(2);

/// The time for each piece of a base. It is longer, because another endpoint would begin again.
const BASE_TIMEOUT: Duration = Duration::from_secs(30);

/// The time for which a silent endpoint may still turn out to have what the others have discarded.
const GAP_PATIENCE: Duration = Duration::from_secs(10);

/// How far the clock may go back, or differ between the machines of two backups.
const CLOCK_STEP: Duration = Duration::from_secs(10);

/// The size of the largest record of a base. A part has fitted a message between nodes.
const MAX_RECORD_BYTES: usize = 1 << 30;

/// A connection to a node, which has logged in.
pub trait Link: Send {
    /// Sends a question, and returns the first piece of its response.
    ///
    /// # Errors
    /// Fails if the node refuses, or with [`ErrorKind::TimedOut`].
    fn ask(&mut self, question: &[u8], timeout: Duration) -> io::Result<Vec<u8>>;

    /// Returns the next piece. The last one is empty.
    ///
    /// # Errors
    /// Fails if there is none, or with [`ErrorKind::TimedOut`].
    fn next_piece(&mut self, timeout: Duration) -> io::Result<Vec<u8>>;
}

/// Opens a connection to an endpoint within a time.
pub type Connect = Box<dyn Fn(&str, Duration) -> io::Result<Box<dyn Link>> + Send + Sync>;

/// The feed of a cluster of replicas.
pub struct LogFeed {
    format: Format,
    endpoints: Vec<String>,
    connect: Connect,
    reading: Mutex<Reading>,
}

/// The state that is kept between two reads of changes.
#[derive(Default)]
struct Reading {
    /// The endpoint that has last delivered changes, and the connection to it.
    endpoint: usize,
    link: Option<Box<dyn Link>>,
    /// The mark that an endpoint could not continue, and since when.
    missed: Option<(Mark, Instant)>,
}

/// The reason why one endpoint has not delivered all changes.
enum Setback {
    Gap(&'static str),
    Endpoint(io::Error),
    /// The caller could not take a change, so no other endpoint helps.
    Caller(io::Error),
}

/// Returns the format of a system's bases. Their name differs from that of its ordinary backups.
pub const fn base_format(name: &'static str) -> Format {
    Format::new(name, journal::FORMAT, MAX_RECORD_BYTES)
}

/// Returns the machine after a base and its changes.
///
/// # Errors
/// Fails if either is damaged, or if they do not belong together.
pub fn replay<M: Machine>(format: &Format, recording: Recording<'_>) -> io::Result<M> {
    let mut base = Reader::new(recording.base, format)?;
    let mut replay = Replay::new(&base.expect_record()?).map_err(io::Error::other)?;
    while let Some(record) = base.next_record()? {
        replay.add_part(&record).map_err(io::Error::other)?;
    }
    for change in recording.changes {
        let change = change?;
        replay.apply(change.position, &change.bytes).map_err(io::Error::other)?;
    }
    Ok(replay.into_machine())
}

impl LogFeed {
    /// Returns the feed of these endpoints. There is at least one.
    pub fn new(format: Format, endpoints: Vec<String>, connect: Connect) -> LogFeed {
        assert!(!endpoints.is_empty(), "The flag has a default.");
        LogFeed { format, endpoints, connect, reading: Mutex::default() }
    }

    /// Iterates over the numbers of all endpoints, from this one on.
    fn in_turn(&self, first: usize) -> impl Iterator<Item = usize> {
        (first..self.endpoints.len()).chain(0..first)
    }

    /// Returns the result of the first endpoint at which some work succeeds.
    fn at_any<T>(&self, mut work: impl FnMut(&str) -> io::Result<T>) -> io::Result<T> {
        let first = self.reading.lock().unwrap_or_else(PoisonError::into_inner).endpoint;
        let mut reasons = Vec::new();
        for endpoint in self.in_turn(first).map(|number| &self.endpoints[number]) {
            match work(endpoint) {
                Ok(result) => return Ok(result),
                Err(why) => reasons.push(format!("{endpoint}: {why}")),
            }
        }
        Err(io::Error::other(reasons.join("; ")))
    }

    /// Returns the connection on which the pieces of a base follow, and its mark.
    fn begin_base(&self, endpoint: &str) -> io::Result<(Box<dyn Link>, Mark)> {
        let mut link = (self.connect)(endpoint, CHANGES_TIMEOUT)?;
        let Answer::Base { name, position } = ask(&mut *link, Question::Base, BASE_TIMEOUT)? else {
            return Err(io::Error::other("the leader has changed meanwhile. Try again"));
        };
        // No command of the state was sent after this time.
        Ok((link, Mark::new(name, position, Moment::now())))
    }

    fn fetch_base(
        &self,
        endpoint: &str,
        mut file: &File,
        began: &mut dyn FnMut(Mark),
    ) -> io::Result<Summary> {
        let (mut link, mark) = self.begin_base(endpoint)?;
        began(mark);
        file.set_len(0)?;
        file.rewind()?;
        let mut base = Writer::new(file, &self.format)?;
        while let Some(piece) = next_piece(&mut *link, BASE_TIMEOUT)? {
            base.append(&piece)?;
        }
        let bytes = base.finish(&[])?.stream_position()?;
        Ok(Summary::new(format!("{bytes} bytes")).with("bytes", bytes))
    }

    /// Reads from one endpoint, and returns the connection. `mark` covers what `take` has got.
    fn fetch_changes(
        &self,
        endpoint: &str,
        kept: Option<Box<dyn Link>>,
        mark: &mut Mark,
        take: &mut dyn FnMut(Change) -> io::Result<()>,
    ) -> Result<Box<dyn Link>, Setback> {
        if let Some(mut link) = kept {
            match follow(&mut *link, mark, take) {
                // The node may have restarted, or the login may have expired.
                Err(Setback::Endpoint(why)) if why.kind() != ErrorKind::TimedOut => {}
                result => return result.map(|()| link),
            }
        }
        let mut link = (self.connect)(endpoint, CHANGES_TIMEOUT)?;
        follow(&mut *link, mark, take).map(|()| link)
    }
}

impl Feed for LogFeed {
    fn history(&self) -> io::Result<u64> {
        self.at_any(|endpoint| Ok(self.begin_base(endpoint)?.1.history))
    }

    fn save_base(&self, file: &File, began: &mut dyn FnMut(Mark)) -> io::Result<Summary> {
        self.at_any(|endpoint| self.fetch_base(endpoint, file, began))
    }

    fn read_changes(
        &self,
        after: Mark,
        take: &mut dyn FnMut(Change) -> io::Result<()>,
    ) -> Result<Mark, FeedError> {
        // All later changes would get that time, and so be missing from their true moments.
        if after.time.since(Moment::now()) > CLOCK_STEP {
            return Err(FeedError::Gap("the clock of the backup was ahead".into()));
        }
        let reading = &mut *self.reading.lock().unwrap_or_else(PoisonError::into_inner);
        let mut mark = after;
        let mut reasons = Vec::new();
        let mut gaps = 0;
        for number in self.in_turn(reading.endpoint) {
            let endpoint = &self.endpoints[number];
            match self.fetch_changes(endpoint, reading.link.take(), &mut mark, take) {
                Ok(link) => {
                    *reading = Reading { endpoint: number, link: Some(link), missed: None };
                    return Ok(mark);
                }
                Err(Setback::Caller(why)) => return Err(why.into()),
                Err(Setback::Endpoint(why)) => reasons.push(format!("{endpoint}: {why}")),
                Err(Setback::Gap(why)) => {
                    gaps += 1;
                    reasons.push(format!("{endpoint}: {why}"));
                }
            }
        }
        let why = reasons.join("; ");
        if gaps == self.endpoints.len() || gaps > 0 && reading.has_waited_for(after) {
            return Err(FeedError::Gap(why));
        }
        Err(io::Error::other(why).into())
    }

    fn interval(&self) -> Duration {
        INTERVAL
    }
}

impl Reading {
    /// Notes that an endpoint cannot continue a mark. Returns whether the others have had time.
    fn has_waited_for(&mut self, mark: Mark) -> bool {
        self.missed.take_if(|(missed, _)| *missed != mark);
        let (_, since) = self.missed.get_or_insert_with(|| (mark, Instant::now()));
        since.elapsed() >= GAP_PATIENCE
    }
}

impl From<io::Error> for Setback {
    fn from(why: io::Error) -> Setback {
        Setback::Endpoint(why)
    }
}

/// Passes the changes after a mark to `take`, and advances the mark with each.
fn follow(
    link: &mut dyn Link,
    mark: &mut Mark,
    take: &mut dyn FnMut(Change) -> io::Result<()>,
) -> Result<(), Setback> {
    let asked = Moment::now();
    let question = Question::Changes { name: mark.history, after: mark.position };
    match ask(link, question, CHANGES_TIMEOUT)? {
        Answer::Changes => {}
        Answer::Discarded => return Err(Setback::Gap("it no longer has those changes")),
        Answer::OtherLog => return Err(Setback::Gap("its cluster has another history")),
        other => return Err(io::Error::other(format!("it has answered {other:?}")).into()),
    }
    let answered = Moment::now();
    while let Some(piece) = next_piece(link, CHANGES_TIMEOUT)? {
        let changes = changes_in(&piece, mark.position, mark.time.micros()..=answered.micros());
        for journal::Change { position, time, bytes, .. } in changes.map_err(io::Error::other)? {
            *mark = Mark::new(mark.history, position, Moment::from_micros(time));
            take(Change::new(position, mark.time, bytes)).map_err(Setback::Caller)?;
        }
    }
    // After its linearizable read, the node had everything that was committed before the question.
    mark.time = mark.time.max(asked);
    Ok(())
}

fn ask(link: &mut dyn Link, question: Question, timeout: Duration) -> io::Result<Answer> {
    let answer = link.ask(&postcard::to_vec(&question).expect("A vector has room."), timeout)?;
    postcard::from_bytes_exact(&answer)
        .map_err(|_| io::Error::other("its answer needs a later release of this program"))
}

fn next_piece(link: &mut dyn Link, timeout: Duration) -> io::Result<Option<Vec<u8>>> {
    let piece = link.next_piece(timeout)?;
    Ok(if piece.is_empty() { None } else { Some(piece) })
}
