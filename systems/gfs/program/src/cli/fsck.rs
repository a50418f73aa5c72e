//! `fsck`: finds chunks whose replicas are lacking, damaged or different.

use std::collections::BTreeSet;
use std::io::{self, Read};

use commands::failure::{Failure, LIVENESS_VIOLATION, VIOLATION};
use commands::print::print_line;
use gfs_client::{Chunk, Client, Server};
use gfs_names::path::{SNAPSHOTS, child};
use serde::Serialize;
use serde_json::json;

use super::flags::remote_path;
use super::ls::names;
use super::progress::Progress;
use super::tree::{join, one_line, walk};
use crate::units::{count, size};

/// The bytes of each replica that are compared at once.
const STEP_BYTES: u64 = 256 << 10;

/// The arguments of `fsck`.
#[derive(clap::Args)]
#[command(after_help = "\
It asks the master about every chunk of a tree and of its snapshots. It repairs nothing, because the
cluster does that by itself. --compare also reads every replica, so each checksum is verified now.
Replicas may differ where a write or an append has failed, or is in progress.

Exit codes:
  0  every chunk has all its replicas
  1  a chunk is missing: no live server has its bytes
  2  the command could not run
  4  every byte can be read, but replicas are lacking, damaged or different")]
pub struct Fsck {
    /// A directory or a file
    #[arg(default_value = "/", value_parser = remote_path)]
    path: String,
    /// Read all replicas of each chunk, and say where they differ
    #[arg(long)]
    compare: bool,
    /// Print one line of JSON for each finding, and one with the totals
    #[arg(long)]
    json: bool,
}

/// The counts of a check. A chunk that several files share counts once.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Totals {
    files: u64,
    chunks: u64,
    bytes: u64,
    missing: u64,
    under_replicated: u64,
    damaged: u64,
    different: u64,
    /// The highest replication of a chunk that lacks replicas.
    #[serde(skip)]
    needed_servers: usize,
}

impl Totals {
    /// Returns the exit code and the advice, given the numbers of servers that are down and of
    /// those that are not being drained.
    fn judge(&self, down: usize, staying: usize) -> (u8, &'static str) {
        match (self.missing, self.under_replicated + self.damaged, self.different) {
            (0, 0, 0) => (0, "All are healthy."),
            (0, 0, _) => (LIVENESS_VIOLATION, "Replicas may differ where a write has failed."),
            (0, ..) if staying < self.needed_servers => {
                (LIVENESS_VIOLATION, "The cluster has too few nodes: add some with --join.")
            }
            (0, ..) => (LIVENESS_VIOLATION, "The cluster copies them if it has servers with room."),
            _ if down > 0 => (VIOLATION, "Start the servers that are down, or restore a backup."),
            _ => (
                VIOLATION,
                "All servers are up. After --force-new-cluster, a former member may have these \
                 chunks: copy its data directory, keep only chunks-* in it, and start it with \
                 --join. Otherwise replace these files, or restore a backup.",
            ),
        }
    }
}

struct Check<'a> {
    flags: &'a Fsck,
    client: &'a Client,
    servers: Vec<Server>,
    progress: Progress,
    seen: BTreeSet<u64>,
    totals: Totals,
}

/// What the replicas of a chunk hold.
#[derive(Default)]
struct Comparison {
    /// The servers whose replica cannot be read, each with the reason.
    unreadable: Vec<(u64, String)>,
    /// The servers that differ from the first readable one.
    deviants: BTreeSet<u64>,
    /// The offsets in the file of the first and the last byte that differ.
    span: Option<(u64, u64)>,
}

impl Fsck {
    /// Checks the tree, prints what it finds, and returns the verdict.
    pub fn run(self, client: &Client) -> io::Result<Result<(), Failure>> {
        let (servers, progress) = (client.servers()?, Progress::new(None));
        let (seen, totals) = Default::default();
        let mut check = Check { flags: &self, client, servers, progress, seen, totals };
        let mut trees = vec![self.path.clone()];
        while let Some(top) = trees.pop() {
            walk(client, &top, |below, status| {
                let path = join(&top, below);
                if status.allows_snapshots && !top.split('/').any(|name| name == SNAPSHOTS) {
                    trees.push(child(&path, SNAPSHOTS));
                }
                if status.is_directory() { Ok(()) } else { check.file(&path, status.length) }
            })?;
        }
        drop(check.progress);
        Ok(self.conclude(&check.totals, &check.servers))
    }

    fn conclude(&self, totals: &Totals, servers: &[Server]) -> Result<(), Failure> {
        let Totals { files, chunks, bytes, missing, under_replicated, damaged, different, .. } =
            *totals;
        let down = servers.iter().filter(|it| !it.is_alive).count();
        let staying = servers.iter().filter(|it| !it.is_draining).count();
        let (code, verdict) = totals.judge(down, staying);
        let (files, chunks) = (count(files, "file"), count(chunks, "chunk"));
        let compared = if self.compare { format!(", {different} different") } else { "".into() };
        print_line(match self.json {
            true => json!(totals).to_string(),
            false => format!(
                "{files}, {chunks}, {}: {missing} missing, {under_replicated} under-replicated, \
                 {damaged} damaged{compared}. {verdict}",
                size(bytes)
            ),
        });
        if code == 0 { Ok(()) } else { Err(Failure::verdict(code)) }
    }
}

impl Check<'_> {
    fn file(&mut self, path: &str, length: u64) -> io::Result<()> {
        let chunks = match self.client.chunks(path, 0..length) {
            Err(error) if error.is_not_found() => return Ok(()),
            chunks => chunks?,
        };
        self.totals.files += 1;
        for chunk in chunks.into_iter().filter(|chunk| !chunk.is_hole && chunk.length > 0) {
            let (is_new, length) = (self.seen.insert(chunk.chunk), chunk.length);
            // Every file that has lost bytes is named, even if it shares the chunk.
            if is_new {
                self.chunk(path, chunk)?;
            } else if chunk.servers.is_empty() {
                self.report(path, &chunk, "missing", "no live server has it");
            }
            self.progress.advance(length)?;
        }
        Ok(())
    }

    fn chunk(&mut self, path: &str, mut chunk: Chunk) -> io::Result<()> {
        let Comparison { unreadable, deviants, span } =
            if self.flags.compare { self.compare(path, &chunk)? } else { Comparison::default() };
        self.totals.chunks += 1;
        self.totals.bytes += chunk.length;
        self.totals.damaged += u64::from(!chunk.damaged.is_empty() || !unreadable.is_empty());
        if !chunk.damaged.is_empty() {
            let text = format!("a checksum has failed on {}", names(&chunk.damaged));
            self.report(path, &chunk, "damaged", &text);
        }
        for (node, why) in unreadable {
            chunk.servers.retain(|other| *other != node);
            self.report(path, &chunk, "damaged", &format!("n{node} cannot deliver it: {why}"));
        }
        let (have, want) = (chunk.servers.len(), chunk.replication);
        if have == 0 {
            self.totals.missing += 1;
            self.report(path, &chunk, "missing", "no live server has it");
        } else if have < want.into() {
            self.totals.under_replicated += 1;
            self.totals.needed_servers = self.totals.needed_servers.max(want.into());
            let text = format!("{have} of {want} replicas, on {}", names(&chunk.servers));
            self.report(path, &chunk, "under-replicated", &text);
        }
        if let Some((first, last)) = span {
            self.totals.different += 1;
            let deviants = names(&Vec::from_iter(deviants));
            let text = format!("{deviants} against the others, between bytes {first} and {last}");
            self.report(path, &chunk, "different", &text);
        }
        Ok(())
    }

    fn compare(&self, path: &str, chunk: &Chunk) -> io::Result<Comparison> {
        let range = chunk.start..chunk.start + chunk.length;
        let (mut unreadable, mut replicas) = (Vec::new(), Vec::new());
        for server in self.servers.iter().filter(|server| chunk.servers.contains(&server.node)) {
            match self.client.open_replica(path, range.clone(), server) {
                Ok(reader) => replicas.push((server.node, reader)),
                Err(error) if error.is_denied() => {
                    let Server { node, address, .. } = server;
                    return Err(io::Error::other(format!("n{node} at {address} refuses: {error}")));
                }
                Err(_) if !self.client.exists(path)? => return Ok(Comparison::default()),
                Err(error) => unreadable.push((server.node, error.to_string())),
            }
        }
        let mut comparison = compare(replicas, range);
        comparison.unreadable.extend(unreadable);
        Ok(comparison)
    }

    fn report(&self, path: &str, chunk: &Chunk, kind: &str, text: &str) {
        let (number, start) = (chunk.chunk, chunk.start);
        let line = match self.flags.json {
            true => json!({ "kind": kind, "path": path, "chunk": chunk, "text": text }).to_string(),
            false => one_line(&format!("{kind}: {path}, chunk {number:x} at byte {start}: {text}")),
        };
        self.progress.pause(|| print_line(line));
    }
}

/// Reads the same range of several replicas in step.
fn compare(mut replicas: Vec<(u64, impl Read)>, range: std::ops::Range<u64>) -> Comparison {
    let mut comparison = Comparison::default();
    for offset in range.clone().step_by(STEP_BYTES as usize) {
        let mut first: Option<Vec<u8>> = None;
        replicas.retain_mut(|(node, reader)| {
            let mut bytes = vec![0; STEP_BYTES.min(range.end - offset) as usize];
            if let Err(why) = reader.read_exact(&mut bytes) {
                comparison.unreadable.push((*node, why.to_string()));
                return false;
            }
            match &first {
                None => first = Some(bytes),
                Some(first) if *first == bytes => {}
                Some(first) => {
                    comparison.deviants.insert(*node);
                    for index in (0..bytes.len()).filter(|index| first[*index] != bytes[*index]) {
                        let at = offset + index as u64;
                        let (low, high) = comparison.span.unwrap_or((at, at));
                        comparison.span = Some((low.min(at), high.max(at)));
                    }
                }
            }
            true
        });
    }
    // A connection is kept only after the end of its response.
    replicas.iter_mut().for_each(|(_, reader)| _ = reader.read(&mut [0]));
    comparison
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lone_survivor_is_told_to_bring_nodes_back() {
        let totals = Totals { under_replicated: 1, needed_servers: 3, ..Totals::default() };
        assert!(totals.judge(0, 1).1.contains("too few nodes"));
        assert!(totals.judge(0, 3).1.contains("copies them"));
        assert!(Totals { missing: 1, ..totals }.judge(0, 1).1.contains("former member"));
    }

    #[test]
    fn a_comparison_names_the_replicas_that_differ_or_end_early() {
        let sound = vec![7; 600_000];
        let mut other = sound.clone();
        (other[5], other[400_000]) = (0, 0);
        let replicas = vec![(0, &sound[..]), (1, &sound[..300_000]), (2, &other), (3, &sound)];
        let Comparison { unreadable, deviants, span } = compare(replicas, 1000..601_000);
        assert_eq!(Vec::from_iter(unreadable.iter().map(|it| it.0)), [1]);
        assert_eq!((deviants, span), ([2].into(), Some((1005, 401_000))));
    }
}
