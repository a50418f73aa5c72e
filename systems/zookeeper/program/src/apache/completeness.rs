//! Whether a log is missing although the zxids have no gap: the last one, or that of an epoch.
//!
//! ZooKeeper keeps no list of its logs. It begins one with the first write after a snapshot or a
//! restart. Without that log, the files are those of a server that has had no such write, so only
//! the operator can tell the two apart. ZooKeeper starts from such files, so they get a warning.

use std::num::ParseIntError;

use commands::print::print_notice;
use zookeeper::response::Zxid;

use super::tree::Tree;

/// What the operator knows about the files.
#[derive(clap::Args)]
pub struct Assurances {
    /// The Zxid that `srvr` showed last at the old leader. Files that end before it are refused
    #[arg(long, value_name = "ZXID", value_parser = parse_zxid)]
    pub last_zxid: Option<Zxid>,
    /// Accept a tree that differs from the digest in its last transaction
    #[arg(long)]
    ignore_digest: bool,
    /// Begin with an empty tree if there is no snapshot. ZooKeeper 3.4 can run for long without one
    #[arg(long)]
    pub(super) trust_empty_snapshot: bool,
}

/// What the files say about their own end.
pub struct Evidence {
    /// The zxid in the name of the snapshot.
    pub snapshot: Zxid,
    /// The zxid in the name of the last log.
    pub last_log: Zxid,
    /// Whether that log lacks even its header.
    pub is_last_log_blank: bool,
    /// The content of the file `currentEpoch`, which a standalone server lacks.
    pub current_epoch: Option<i64>,
}

impl Evidence {
    /// Fails if the replayed tree lacks a write of its server, and warns if it may.
    pub fn check(&self, tree: &Tree, assurances: &Assurances) -> Result<(), String> {
        let end = tree.zxid;
        let written = tree.znodes.values().map(|(znode, _)| znode.mzxid.max(znode.pzxid));
        let known = written.chain([self.last_log - 1]).chain(assurances.last_zxid);
        // The counter 0 begins an epoch, and is no transaction.
        if let Some(later) = known.filter(|zxid| *zxid > end && *zxid as u32 != 0).max() {
            return Err(format!(
                "the logs end at zxid {end:#x}, before {later:#x}. Use another server's files"
            ));
        }
        // Within one epoch, consecutive zxids already prove that nothing is missing.
        if epoch(end) > epoch(self.snapshot)
            && !assurances.ignore_digest
            && tree.contradicts_digest()
        {
            return Err(format!(
                "the tree at zxid {end:#x} differs from ZooKeeper's digest, so the last log of an \
                 epoch may be missing. Use another server's files, or accept that with \
                 --ignore-digest"
            ));
        }
        if let (Some(doubt), None) = (self.doubt(end), assurances.last_zxid) {
            print_notice(format_args!(
                "The files end at zxid {end:#x}, and {doubt}. Either the server has had no later \
                 write, or its last log is missing. To check that, pass the Zxid of `srvr` as \
                 --last-zxid."
            ));
        }
        Ok(())
    }

    /// Returns the reason to expect a log after this zxid.
    fn doubt(&self, end: Zxid) -> Option<&'static str> {
        if self.is_last_log_blank {
            return Some("the last log is empty");
        }
        if self.current_epoch.is_some_and(|current| current > epoch(end)) {
            return Some("no log has a write of the epoch in currentEpoch");
        }
        // Writes in flight separate a snapshot from the change of logs, in either direction. So a
        // log precedes the snapshot if most of it does.
        if self.snapshot - self.last_log >= end - self.snapshot {
            return Some("no log begins at the newest snapshot");
        }
        None
    }
}

fn epoch(zxid: Zxid) -> i64 {
    zxid >> 32
}

/// Reads a zxid in hexadecimal, as in `srvr` and in the names of files.
fn parse_zxid(text: &str) -> Result<Zxid, ParseIntError> {
    Zxid::from_str_radix(text.trim_start_matches("0x"), 16)
}
