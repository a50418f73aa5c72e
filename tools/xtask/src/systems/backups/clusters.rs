//! A cluster of etcd, the consistent Dynamo or Spanner, with numbered values of 1 KiB.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::json;

use crate::process::command;
use crate::systems::etcd::cluster::Endpoint;
use crate::systems::spanner::clients::query;
use crate::systems::spanner::cluster::Cluster;

/// The values in one request. etcd allows 128 in a transaction.
const BATCH: usize = 100;

/// The characters of base64. Quick compression gains nothing on them.
const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// A system with continuous backups.
#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    Etcd,
    Dynamo,
    Spanner,
}

/// Three nodes, which may store as much as they get.
pub struct Store<'a> {
    pub kind: Kind,
    pub program: &'a Path,
    pub cluster: Cluster,
}

impl Store<'_> {
    pub fn start(kind: Kind, program: &Path) -> Result<Store<'_>> {
        Store::start_with(kind, program, &[])
    }

    /// Starts nodes with further flags.
    pub fn start_with<'a>(kind: Kind, program: &'a Path, flags: &[&str]) -> Result<Store<'a>> {
        const UNLIMITED: &str = "--max-data-bytes=1000000000000";
        let own: &[&str] = match kind {
            Kind::Etcd => &[],
            Kind::Dynamo => &["--consistent", UNLIMITED],
            Kind::Spanner => &[UNLIMITED],
        };
        let adapt = |node: &mut Command| _ = node.args(own).args(flags);
        let cluster = match kind {
            Kind::Etcd => Cluster::start_with_probes(program, 0, adapt)?,
            Kind::Dynamo | Kind::Spanner => Cluster::start(program, adapt)?,
        };
        if kind == Kind::Spanner {
            query(cluster.ports[0], "CREATE TABLE items (id bigint PRIMARY KEY, value text)")?;
        }
        Ok(Store { kind, program, cluster })
    }

    /// Returns `--endpoints` with the ports that are that far above those for clients.
    pub fn endpoints(&self, offset: u16) -> String {
        let addresses = self.cluster.ports.map(|port| format!("127.0.0.1:{}", port + offset));
        format!("--endpoints={}", addresses.join(","))
    }

    /// Returns `backup` with these further words.
    pub fn backup(&self, words: &str) -> Command {
        let endpoints = self.endpoints((self.kind == Kind::Spanner).into());
        command(self.program, &format!("backup {endpoints} {words}"))
    }

    /// Gives keys the values of a version.
    pub fn write(&self, keys: &[u64], version: u64) -> Result<()> {
        let port = self.cluster.ports[0];
        let mut redis = None;
        for keys in keys.chunks(BATCH) {
            match self.kind {
                Kind::Etcd => {
                    // Any twelve digits are base64.
                    let put = |key: &u64| {
                        let value = value(*key, version, 1364);
                        json!({ "request_put": { "key": format!("{key:012}"), "value": value } })
                    };
                    let puts = Vec::from_iter(keys.iter().map(put));
                    Endpoint(port).call("kv/txn", &json!({ "success": puts }))?;
                }
                Kind::Dynamo => {
                    let link = match &mut redis {
                        Some(link) => link,
                        None => {
                            redis.insert(BufReader::new(TcpStream::connect(("127.0.0.1", port))?))
                        }
                    };
                    let set = |key: &u64| format!("SET {key} {}\r\n", value(*key, version, 1024));
                    link.get_mut().write_all(String::from_iter(keys.iter().map(set)).as_bytes())?;
                    for reply in link.lines().take(keys.len()) {
                        let reply = reply?;
                        ensure!(reply == "+OK", "a write has failed: {reply}");
                    }
                }
                Kind::Spanner => {}
            }
        }
        if self.kind == Kind::Spanner {
            write_rows(port, keys, version)?;
        }
        Ok(())
    }
}

fn write_rows(port: u16, keys: &[u64], version: u64) -> Result<()> {
    for keys in keys.chunks(100 * BATCH) {
        let mut script = tempfile::NamedTempFile::new()?;
        for keys in keys.chunks(10 * BATCH) {
            let row = |key: &u64| format!("({key}, '{}')", value(*key, version, 1024));
            let rows = Vec::from_iter(keys.iter().map(row)).join(", ");
            let conflict = "ON CONFLICT (id) DO UPDATE SET value = excluded.value";
            writeln!(script, "INSERT INTO items VALUES {rows} {conflict};")?;
        }
        query(port, &format!("\\i {}", script.path().display()))?;
    }
    Ok(())
}

/// Returns a number that looks random.
pub fn scramble(seed: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    seed.hash(&mut hasher);
    hasher.finish()
}

fn value(key: u64, version: u64, length: usize) -> String {
    let mut state = scramble((key, version));
    let mut text = Vec::with_capacity(length);
    while text.len() < length {
        state = state.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        text.push(ALPHABET[(state >> 58) as usize]);
    }
    String::from_utf8(text).expect("The alphabet is ASCII.")
}
