//! Redis' replication protocol: `PSYNC`, a snapshot, and then commands.
//!
//! A thread reads them, so that Redis neither buffers them nor misses its acknowledgements while
//! the cluster loads the snapshot.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use commands::print::print_notice;
use commands::program::runtime;
use dynamo_types::commands::{database, is, keyword};
use tokio::io::AsyncBufReadExt;
use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout};

use super::end::End;
use super::position::Position;
use super::source::Source;
use crate::backup::cluster::strings;
use crate::backup::login::{Link, receive};

/// The time between two acknowledgements, as in Redis.
const ACKNOWLEDGEMENT_INTERVAL: Duration = Duration::from_secs(1);

/// The time between two looks at the cluster's position, while a `WAIT` at Redis depends on it.
const WAIT_INTERVAL: Duration = Duration::from_millis(2);

/// The silence after which Redis counts as lost: its own `repl-timeout`.
const MAX_SILENCE: Duration = Duration::from_secs(60);

/// The latest version of Valkey whose snapshots the program reads.
const LATEST_VALKEY: &str = "9.1.0";

/// The bytes of changes that may wait in memory. Further ones wait in Redis.
const MAX_WAITING_BYTES: u64 = 256 << 20;

const NO_SNAPSHOT: &str = "it has closed the connection instead of a snapshot. Its log says why";

/// The way to the thread that reads from Redis.
pub struct Replica {
    /// The position before the first changes.
    pub start: Position,
    pub changes: Receiver<Changes>,
    shared: Arc<Shared>,
}

/// Commands that must run together. The first one selects their database.
pub struct Changes {
    pub words: Vec<Vec<Bytes>>,
    pub end: Position,
    pub arrival: Instant,
}

#[derive(Default)]
struct Shared {
    /// The offsets up to which changes have arrived, and are in the cluster.
    received: AtomicU64,
    written: AtomicU64,
    failure: Mutex<Option<End>>,
}

/// The response to `PSYNC`: where the changes begin, and the snapshot of that position if the
/// cluster needs one.
type Beginning = (Position, Option<File>);

impl Replica {
    /// Asks for the changes after a position, and gets a snapshot too if Redis no longer has them.
    /// It calls `prepare` between the login and the question.
    pub fn start(
        source: &Source,
        known: Option<&Position>,
        prepare: impl FnOnce() -> Result<(), End>,
    ) -> Result<(Replica, Option<File>), End> {
        let runtime = runtime().map_err(io::Error::from)?;
        let mut link = runtime.block_on(source.connect())?;
        // This shows that the user may replicate, before the cluster changes.
        // Without `eof`, even a Redis that stores nothing would write its snapshot to a file.
        link.send(&[b"REPLCONF", b"capa", b"eof", b"capa", b"psync2"]);
        runtime.block_on(receive(&mut link)).map_err(|why| source.blame(&why))?;
        // Redis refuses this. Valkey would otherwise use a format without fields that expire.
        link.send(&[b"REPLCONF", b"version", LATEST_VALKEY.as_bytes()]);
        _ = runtime.block_on(receive(&mut link));
        prepare()?;
        let beginning = runtime.block_on(synchronize(&mut link, known));
        let (start, snapshot) = beginning.map_err(|why| source.blame(&why))?;
        let shared = Arc::new(Shared::default());
        shared.received.store(start.offset, Relaxed);
        shared.written.store(start.offset, Relaxed);
        let (sender, changes) = mpsc::channel();
        let position = start.clone();
        let reader =
            Reader { link, position, asked: VecDeque::new(), sender, shared: shared.clone() };
        let source = source.clone();
        thread::Builder::new()
            .name("replica".into())
            .spawn(move || reader.run(&runtime, &source))?;
        Ok((Replica { start, changes, shared }, snapshot))
    }

    /// Notes that the cluster has a position. Returns the bytes that have arrived after it.
    pub fn acknowledge(&self, position: &Position) -> u64 {
        self.shared.written.store(position.offset, Relaxed);
        self.shared.received.load(Relaxed) - position.offset
    }

    /// Returns why no further changes arrive.
    pub fn failure(&self) -> End {
        let failure = self.shared.failure.lock().ok().and_then(|mut it| it.take());
        failure.unwrap_or_else(|| End::Lasting("the thread of the replica has ended".into()))
    }
}

/// The state of the thread.
struct Reader {
    link: Link,
    position: Position,
    /// The offsets at which Redis has asked for an acknowledgement that it has not got.
    asked: VecDeque<u64>,
    sender: Sender<Changes>,
    shared: Arc<Shared>,
}

impl Reader {
    fn run(mut self, runtime: &Runtime, source: &Source) {
        let failure = match runtime.block_on(self.read_all()) {
            Ok(()) => return,
            Err(End::Passing(why)) if why.kind() == io::ErrorKind::InvalidData => {
                End::Lasting(format!("the Redis sends a value above 64 MiB. {}", End::WAY_OUT))
            }
            Err(End::Passing(why)) => End::Passing(source.blame(&why)),
            Err(lasting) => lasting,
        };
        if let Ok(mut slot) = self.shared.failure.lock() {
            *slot = Some(failure);
        }
    }

    /// Passes changes on until nobody takes them.
    async fn read_all(&mut self) -> Result<(), End> {
        let mut acknowledged = None::<Instant>;
        let mut heard = Instant::now();
        while Arc::strong_count(&self.shared) > 1 {
            let written = self.shared.written.load(Relaxed);
            let answered = self.asked.partition_point(|offset| *offset <= written);
            self.asked.drain(..answered);
            let patience =
                if self.asked.is_empty() { ACKNOWLEDGEMENT_INTERVAL } else { WAIT_INTERVAL };
            if answered > 0
                || acknowledged.is_none_or(|time| time.elapsed() >= ACKNOWLEDGEMENT_INTERVAL)
            {
                acknowledged = Some(Instant::now());
                self.link.send(&[b"REPLCONF", b"ACK", written.to_string().as_bytes()]);
                self.link.flush().await?;
            }
            if self.position.offset - written > MAX_WAITING_BYTES {
                sleep(ACKNOWLEDGEMENT_INTERVAL / 10).await;
                heard = Instant::now();
            } else if timeout(patience, self.link.stream().fill_buf()).await.is_ok() {
                let words =
                    timeout(MAX_SILENCE, self.read_atom()).await.map_err(io::Error::from)??;
                heard = Instant::now();
                self.shared.received.store(self.position.offset, Relaxed);
                _ = self.sender.send(Changes { words, end: self.position.clone(), arrival: heard });
            } else if heard.elapsed() > MAX_SILENCE {
                return Err(io::Error::other("it is silent").into());
            }
        }
        Ok(())
    }

    /// Reads one command or one transaction, and returns what the cluster must run for it.
    async fn read_atom(&mut self) -> Result<Vec<Vec<Bytes>>, End> {
        const OWN: [&str; 6] = ["multi", "exec", "select", "ping", "replconf", "function"];
        let mut commands = Vec::new();
        let mut is_in_transaction = false;
        let mut selected = None;
        loop {
            let words = strings(&self.link.receive().await?)?;
            let name =
                words.first().ok_or_else(|| io::Error::other("it sends an empty command"))?;
            self.position.offset += encoded_length(&words);
            match keyword(name, &OWN) {
                "multi" => is_in_transaction = true,
                "exec" => is_in_transaction = false,
                "select" => {
                    let number = words.get(1).and_then(|number| database(number).ok());
                    let why = "the Redis writes to a database above 15, which the cluster lacks";
                    self.position.database = number.ok_or_else(|| End::Lasting(why.into()))?;
                }
                "function" => print_notice("skipping a change of Redis' functions"),
                "replconf" => self.asked.push_back(self.position.offset),
                "ping" => {}
                _ => {
                    let number = self.position.database;
                    if selected.replace(number) != Some(number) {
                        commands.push(vec!["select".into(), number.to_string().into()]);
                    }
                    commands.push(for_clients(words));
                }
            }
            if !is_in_transaction {
                return Ok(commands);
            }
        }
    }
}

/// Returns what a client of Redis 7.0 would send for a command.
fn for_clients(words: Vec<Bytes>) -> Vec<Bytes> {
    if is(&words[0], "xadd") || is(&words[0], "xtrim") { without_limit(words) } else { words }
}

/// Removes the `LIMIT` after an exact threshold, which only a replica may get.
fn without_limit(mut words: Vec<Bytes>) -> Vec<Bytes> {
    const OPTIONS: [&str; 4] = ["maxlen", "minid", "limit", "nomkstream"];
    let mut place = 2;
    while let [option, value, ..] = &words[place.min(words.len())..] {
        match keyword(option, &OPTIONS) {
            "maxlen" | "minid" if value == "=" => place += 3,
            "maxlen" | "minid" => place += 2,
            "limit" => _ = words.drain(place..place + 2),
            "nomkstream" => place += 1,
            _ => break,
        }
    }
    words
}

async fn synchronize(link: &mut Link, known: Option<&Position>) -> io::Result<Beginning> {
    match known {
        Some(it) => {
            link.send(&[b"PSYNC", it.history.as_bytes(), (it.offset + 1).to_string().as_bytes()])
        }
        None => link.send(&[b"PSYNC", b"?", b"-1"]),
    }
    link.flush().await?;
    let line = read_line(link).await?;
    match (&Vec::from_iter(line.split(' '))[..], known) {
        (["+CONTINUE"], Some(known)) => Ok((known.clone(), None)),
        (["+CONTINUE", history], Some(known)) => {
            Ok((Position { history: (*history).into(), ..known.clone() }, None))
        }
        (["+FULLRESYNC", history, offset], _) if let Ok(offset) = offset.parse() => {
            let start = Position { history: (*history).into(), offset, database: 0, time: 0 };
            Ok((start, Some(download(link).await?)))
        }
        _ => {
            Err(io::Error::other(format!("it answers PSYNC with {}", line.trim_start_matches('-'))))
        }
    }
}

/// Copies the snapshot to a temporary file. It has a length, or ends with a mark.
async fn download(link: &mut Link) -> io::Result<File> {
    let line = read_line(link).await?;
    let mark = line.strip_prefix("$EOF:").map(str::as_bytes);
    let length = match mark {
        Some(_) => Some(usize::MAX),
        None => line.strip_prefix('$').and_then(|length| length.parse().ok()),
    };
    let length = length.ok_or_else(|| io::Error::other(format!("it sends {line} for a file")))?;
    let local = |why| io::Error::other(format!("its snapshot, in a temporary file: {why}"));
    let mut file = tempfile::tempfile()?;
    let mut copied = 0;
    let mut tail = Vec::new();
    while copied < length {
        let arrived = timeout(MAX_SILENCE, link.stream().fill_buf()).await??;
        let count = arrived.len().min(length - copied);
        if count == 0 {
            return Err(io::Error::other(NO_SNAPSHOT));
        }
        file.write_all(&arrived[..count]).map_err(local)?;
        copied += count;
        if let Some(mark) = mark {
            tail.extend_from_slice(&arrived[..count]);
            tail.drain(..tail.len().saturating_sub(mark.len()));
        }
        link.stream().consume(count);
        // Nothing follows the mark until the first acknowledgement.
        if mark == Some(&tail) {
            file.set_len((copied - tail.len()) as u64).map_err(local)?;
            break;
        }
    }
    Ok(file)
}

/// Reads a line that is not empty. Redis sends empty ones while it prepares a snapshot.
async fn read_line(link: &mut Link) -> io::Result<String> {
    let mut line = String::new();
    while line.trim().is_empty() {
        if timeout(MAX_SILENCE, link.stream().read_line(&mut line)).await?? == 0 {
            return Err(io::Error::other(NO_SNAPSHOT));
        }
    }
    Ok(line.trim().into())
}

/// Returns the bytes that a command takes in the protocol.
fn encoded_length(words: &[Bytes]) -> u64 {
    let header =
        |count: usize| u64::from(count.checked_ilog10().unwrap_or(0)) + "*0\r\n".len() as u64;
    let word = |word: &Bytes| header(word.len()) + (word.len() + "\r\n".len()) as u64;
    header(words.len()) + words.iter().map(word).sum::<u64>()
}
