//! The I/O of the shuffle: a reduce copies its partition from the workers of all maps.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::time::Duration;

use mapreduce::names::AttemptId;
use mapreduce::shuffle::{Next, Outcome, Shuffle, Source};
use net::Backoff;
use node::request_queue::lock;
use spans::{Kind, Span};

use super::context::{Context, LocalJob};
use super::runs::{Extent, LostMaps, Run, RunWriter};
use crate::net::connection::{Connection, Dialer};
use crate::net::wire::Request;

/// The bytes that are copied at once.
const BLOCK: usize = 128 << 10;

/// The pauses between connections to one worker.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(300), Duration::from_millis(500));

/// How a worker reaches the others.
pub struct Peers {
    /// Its own address.
    pub own: String,
    pub dialer: Dialer,
    /// The time after which a silent worker counts as lost.
    pub timeout: Duration,
}

/// A connection to a worker, and the file into which its runs are copied.
struct Transfer {
    connection: Connection,
    writer: RunWriter,
    block: Vec<u8>,
    /// It lasts as long as the connection.
    span: Span,
}

enum CopyError {
    Connection(io::Error),
    /// This worker's disk has failed, or the attempt was stopped.
    Local(io::Error),
}

/// Returns the runs of the attempt's partition in the order of their maps. It reads those of its
/// own worker in place.
pub fn fetch(
    context: &Context<'_>,
    sources: &[(String, Vec<AttemptId>)],
    peers: &Peers,
) -> io::Result<Vec<Run>> {
    let partition = context.id.task.index;
    let mut shuffle = Shuffle::new(partition, sources, &peers.own, None);
    let mut span = Span::here("shuffle", Kind::Internal);
    let mut transfer = None;
    let mut backoff = BACKOFF;
    while let Some(source) = shuffle.source() {
        let outcome = if source.is_own {
            own_runs(context.job, source.maps[0], partition)
                .map_or(Outcome::Missing, Outcome::Fetched)
        } else {
            match span.run(|| copy_next(context, source, peers, &mut transfer)) {
                Ok(outcome) => outcome,
                Err(CopyError::Local(error)) => return Err(error),
                Err(CopyError::Connection(error)) => {
                    tracing::warn!("{} cannot fetch from {}: {error}", context.id, source.address);
                    Outcome::Disconnected
                }
            }
        };
        if let (Some(transfer), Some(why)) = (&mut transfer, describe_failure(&outcome)) {
            transfer.span.fail(why);
        }
        match shuffle.record(outcome) {
            Next::Continue => {}
            Next::NextSource => {
                transfer = None;
                backoff.reset();
            }
            Next::Retry => {
                transfer = None;
                std::thread::park_timeout(backoff.pause());
                context.tracker.advance()?;
            }
            Next::GiveUp(maps) => {
                span.fail("the outputs of some maps are lost");
                return Err(io::Error::other(LostMaps(maps)));
            }
        }
    }
    let runs = Vec::from_iter(shuffle.into_runs().flatten());
    span.set("bytes", runs.iter().map(|run| run.extent.length as i64).sum::<i64>());
    Ok(runs)
}

fn describe_failure(outcome: &Outcome<Vec<Run>>) -> Option<&'static str> {
    match outcome {
        Outcome::Fetched(_) => None,
        Outcome::Missing => Some("the worker lacks an output"),
        Outcome::Damaged => Some("an output is damaged"),
        _ => Some("the connection has failed"),
    }
}

/// Copies the first pending map of a worker, and opens a connection for that if there is none.
fn copy_next(
    context: &Context<'_>,
    source: &Source,
    peers: &Peers,
    transfer: &mut Option<Transfer>,
) -> Result<Outcome<Vec<Run>>, CopyError> {
    let Transfer { connection, writer, block, .. } = match transfer {
        Some(open) => open,
        None => transfer.insert(Transfer::open(context, source, peers)?),
    };
    let extents = connection.receive::<Option<Vec<Extent>>>().map_err(CopyError::Connection)?;
    let Some(extents) = extents else { return Ok(Outcome::Missing) };
    let mut runs = Vec::new();
    for sent in extents {
        for start in (0..sent.length).step_by(BLOCK) {
            let block = &mut block[..(sent.length - start).min(BLOCK as u64) as usize];
            connection.stream.read_exact(block).map_err(CopyError::Connection)?;
            writer
                .write(block)
                .and_then(|()| context.tracker.advance())
                .map_err(CopyError::Local)?;
        }
        let extent = writer.end_run().map_err(CopyError::Local)?;
        if extent.checksum != sent.checksum {
            return Ok(Outcome::Damaged);
        }
        runs.push(Run { file: writer.file(), extent, origin: None });
    }
    Ok(Outcome::Fetched(runs))
}

impl Transfer {
    /// Asks a worker for all its pending maps.
    fn open(context: &Context<'_>, source: &Source, peers: &Peers) -> Result<Transfer, CopyError> {
        let (maps, partition) = (source.maps.clone().into(), context.id.task.index);
        let mut span = Span::here("fetch", Kind::Client);
        span.set("server.address", source.address.as_str());
        span.set("maps", source.maps.len() as i64);
        let connected = peers.dialer.connect(&source.address, peers.timeout);
        let connected = connected.inspect_err(|error| span.fail(error.kind()));
        let (mut connection, _) = connected.map_err(CopyError::Connection)?;
        connection.send(&Request::Fetch { maps, partition }).map_err(CopyError::Connection)?;
        let writer = RunWriter::new(context.job.folder()).map_err(CopyError::Local)?;
        Ok(Transfer { connection, writer, block: vec![0; BLOCK], span })
    }
}

/// Sends one partition of a map: the list of its runs, if this worker has them, and their bytes.
pub fn serve(
    job: Option<&LocalJob>,
    map: AttemptId,
    partition: u32,
    connection: &mut Connection,
) -> io::Result<()> {
    let runs = job.and_then(|job| own_runs(job, map, partition));
    connection.send(&runs.as_ref().map(|runs| Vec::from_iter(runs.iter().map(|it| it.extent))))?;
    for Run { file, extent, .. } in runs.unwrap_or_default() {
        let mut file = File::open(&*file)?;
        file.seek(SeekFrom::Start(extent.offset))?;
        let mut run = io::BufReader::with_capacity(BLOCK, file.take(extent.length));
        if io::copy(&mut run, &mut connection.stream)? < extent.length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    connection.stream.flush()
}

fn own_runs(job: &LocalJob, map: AttemptId, partition: u32) -> Option<Vec<Run>> {
    Some(lock(&job.outputs).get(&map)?.runs(map, partition).collect())
}
