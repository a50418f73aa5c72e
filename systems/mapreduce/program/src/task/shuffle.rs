//! The shuffle: a reduce copies its partition from the workers of all maps.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::time::Duration;

use mapreduce::names::AttemptId;
use net::Backoff;
use node::request_queue::lock;

use super::context::{Context, LocalJob};
use super::runs::{Extent, LostMaps, Run, RunWriter};
use crate::net::connection::{Connection, Dialer};
use crate::net::wire::Request;

/// The bytes that are copied at once.
const BLOCK: usize = 128 << 10;

/// The number of connections in a row that must bring no map before the rest counts as lost.
const TRIES: u32 = 3;

/// The pauses between them.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(300), Duration::from_millis(500));

/// How a worker reaches the others.
pub struct Peers {
    /// Its own address.
    pub own: String,
    pub dialer: Dialer,
    /// The time after which a silent worker counts as lost.
    pub timeout: Duration,
}

/// Returns the runs of the attempt's partition in the order of their maps. It reads those of its
/// own worker in place.
pub fn fetch(
    context: &Context<'_>,
    sources: &[(String, Vec<AttemptId>)],
    peers: &Peers,
) -> io::Result<Vec<Run>> {
    let (partition, mut runs) = (context.id.task.index, Vec::new());
    // Each reduce begins with another worker, so that they do not all wait for the same disk.
    let (early, late) = sources.split_at(partition as usize % sources.len().max(1));
    for (address, maps) in late.iter().chain(early) {
        if *address != peers.own {
            fetch_from(context, address, maps, peers, &mut runs)?;
            continue;
        }
        for &map in maps {
            let own = own_runs(context.job, map, partition).ok_or_else(|| lost(&[map]))?;
            runs.extend(own.into_iter().map(|run| (map, run)));
        }
    }
    runs.sort_by_key(|(map, _)| *map);
    Ok(runs.into_iter().map(|(_, run)| run).collect())
}

/// Copies runs from one worker. A new connection goes on at the map at which the last one failed.
fn fetch_from(
    context: &Context<'_>,
    address: &str,
    mut maps: &[AttemptId],
    peers: &Peers,
    runs: &mut Vec<(AttemptId, Run)>,
) -> io::Result<()> {
    let mut failures = 0;
    let mut backoff = BACKOFF;
    loop {
        let before = maps.len();
        let Err(error) = fetch_once(context, address, &mut maps, peers, runs)? else {
            return Ok(());
        };
        tracing::warn!("{} cannot fetch from {address}: {error}", context.id);
        failures = if maps.len() < before { 0 } else { failures + 1 };
        if failures == TRIES {
            return Err(lost(maps));
        }
        std::thread::park_timeout(backoff.pause());
        context.tracker.advance()?;
    }
}

/// Copies runs over one connection, and removes each complete map from `maps`. The inner error is
/// that of the connection.
fn fetch_once(
    context: &Context<'_>,
    address: &str,
    maps: &mut &[AttemptId],
    peers: &Peers,
    runs: &mut Vec<(AttemptId, Run)>,
) -> io::Result<io::Result<()>> {
    let request = Request::Fetch { maps: (*maps).into(), partition: context.id.task.index };
    let opened = peers.dialer.connect(address, peers.timeout);
    let mut connection = match opened.and_then(|(mut it, _)| it.send(&request).map(|()| it)) {
        Ok(connection) => connection,
        Err(error) => return Ok(Err(error)),
    };
    let (mut writer, mut block) = (RunWriter::new(context.job.folder())?, vec![0; BLOCK]);
    while let [map, ref rest @ ..] = **maps {
        let extents = match connection.receive::<Option<Vec<Extent>>>() {
            Ok(extents) => extents.ok_or_else(|| lost(maps))?,
            Err(error) => return Ok(Err(error)),
        };
        let mut copies = Vec::new();
        for sent in extents {
            for start in (0..sent.length).step_by(BLOCK) {
                let block = &mut block[..(sent.length - start).min(BLOCK as u64) as usize];
                if let Err(error) = connection.stream.read_exact(block) {
                    return Ok(Err(error));
                }
                writer.write(block).and_then(|()| context.tracker.advance())?;
            }
            let extent = writer.end_run()?;
            if extent.checksum != sent.checksum {
                return Err(lost(&[map]));
            }
            copies.push((map, Run { file: writer.file(), extent, origin: None }));
        }
        runs.append(&mut copies);
        *maps = rest;
    }
    Ok(Ok(()))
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

fn lost(maps: &[AttemptId]) -> io::Error {
    io::Error::other(LostMaps(maps.into()))
}
