//! Continuous backups of a consistent cluster.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use archive::{Format, Writer};
use bytes::Bytes;
use commands::backup::{Feed, Recording};
use commands::failure::Failure;
use commands::log_feed::{self, LogFeed, base_format};
use dynamo_consistent::Store;
use dynamo_types::Reply;
use replica::Replicated;
use tokio::runtime::Runtime;

use super::Cluster;
use super::cluster::{is_consistent, strings};
use super::contents::Contents;
use super::directory::save_store;
use super::file::{Archive, FORMAT};
use super::login::{Link, Login, receive};

const BASES: Format = base_format("dynamobase");

const COMMAND: &[u8] = b"DYNAMO.LOG";

/// The time that a node has to say which mode it has.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

const NO_MOMENTS: &str = "a leaderless cluster has no state as of one moment, so it has no \
    continuous backups. Save ordinary backups, or use a consistent cluster";

/// A connection to the journal of a node.
struct Node {
    link: Link,
    /// The rest of the last page.
    pieces: VecDeque<Bytes>,
    runtime: Runtime,
}

/// Returns the feed of a cluster, unless a node says that it has no leader.
pub fn open(Cluster { endpoints, login }: Cluster) -> Result<Box<dyn Feed>, Failure> {
    let endpoints = Vec::from_iter(endpoints.iter().map(ToString::to_string));
    let probe = |endpoint: &String| {
        let Node { link, runtime, .. } =
            &mut Node::connect(&login, endpoint, PROBE_TIMEOUT).ok()?;
        wait(runtime, PROBE_TIMEOUT, is_consistent(link)).ok()
    };
    if endpoints.iter().find_map(probe) == Some(false) {
        return Err(Failure::new(NO_MOMENTS));
    }
    let connect = move |endpoint: &str, timeout| -> io::Result<Box<dyn log_feed::Link>> {
        Ok(Box::new(Node::connect(&login, endpoint, timeout)?))
    };
    Ok(Box::new(LogFeed::new(BASES, endpoints, Box::new(connect))))
}

/// Writes the keys and users of a recording as an ordinary backup.
pub fn replay(recording: Recording<'_>, path: &Path) -> io::Result<()> {
    let machine: Replicated<Store> = log_feed::replay(&BASES, recording)?;
    let store = machine.inner();
    if store.check_loaded().is_err() {
        let why = "at that time, the cluster had only a part of the Redis that it followed";
        return Err(io::Error::other(format!("{why}. Choose a later time")));
    }
    let file = node::private::options().write(true).create(true).truncate(true).open(path)?;
    let mut output = Writer::new(file, &FORMAT)?;
    let archive = &mut Archive { output: &mut output };
    let Contents { warnings, .. } = save_store(store, store.time(), archive)?;
    output.finish(&warnings).map(drop)
}

impl Node {
    fn connect(login: &Login, endpoint: &str, timeout: Duration) -> io::Result<Node> {
        let address = endpoint.parse().map_err(io::Error::other)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let link = wait(&runtime, timeout, login.connect(&address))?;
        Ok(Node { link, pieces: VecDeque::new(), runtime })
    }

    fn fetch_page(&mut self, words: &[&[u8]], timeout: Duration) -> io::Result<()> {
        let page = wait(&self.runtime, timeout, request(&mut self.link, words))?;
        self.pieces = strings(&page)?.into();
        Ok(())
    }
}

impl log_feed::Link for Node {
    fn ask(&mut self, question: &[u8], timeout: Duration) -> io::Result<Vec<u8>> {
        self.fetch_page(&[COMMAND, question], timeout)?;
        self.next_piece(timeout)
    }

    fn next_piece(&mut self, timeout: Duration) -> io::Result<Vec<u8>> {
        if self.pieces.is_empty() {
            self.fetch_page(&[COMMAND], timeout)?;
        }
        Ok(self.pieces.pop_front().ok_or(ErrorKind::UnexpectedEof)?.into())
    }
}

/// Returns the reply to a command, and explains a refusal.
async fn request(link: &mut Link, words: &[&[u8]]) -> io::Result<Reply> {
    link.send(words);
    let why = match receive(link).await {
        Err(why) if why.to_string().starts_with("ERR ") => why,
        reply => return reply,
    };
    if !is_consistent(link).await? {
        return Err(io::Error::other(NO_MOMENTS));
    }
    Err(why)
}

fn wait<T>(
    runtime: &Runtime,
    timeout: Duration,
    work: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let result = runtime.block_on(async { tokio::time::timeout(timeout, work).await });
    result.map_err(|_| io::Error::new(ErrorKind::TimedOut, "it is silent, or reaches no leader"))?
}
