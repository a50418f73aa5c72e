//! Finds and reads snapshots and logs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use adler2::adler32_slice;
use commands::failure::Failure;
use commands::file;
use commands::print::print_notice;
use zookeeper::response::Zxid;

use super::completeness::{Assurances, Evidence};
use super::tree::{Header, Tree};
use crate::wire::jute::{Malformed, Reader};

/// The subfolder that has the files.
pub const FOLDER: &str = "version-2";

/// The bytes at the beginning of a snapshot and of a log: a name, and the version 2.
pub const SNAPSHOT: &[u8] = b"ZKSN\0\0\0\x02";
pub const LOG: &[u8] = b"ZKLG\0\0\0\x02";

/// The byte after each transaction.
const END: u8 = b'B';

/// Returns the state after the last transaction: the newest snapshot that is intact, with the logs.
pub fn read(snapshots: &Path, logs: &Path, assurances: &Assurances) -> Result<Tree, Failure> {
    let mut tree = newest_snapshot(snapshots, assurances)?;
    let snapshot = tree.zxid;
    let mut is_last_log_blank = false;
    let logs = list(logs, "log.")?;
    let first = logs.range(..=tree.zxid + 1).next_back().map_or(0, |(zxid, _)| *zxid);
    for (zxid, path) in logs.range(first..) {
        let bytes = fs::read(path).map_err(|error| file::fail(path, error))?;
        if *zxid - 1 > tree.zxid && tree.zxid >> 32 != (*zxid >> 32) - 1 {
            let (name, last) = (path.display(), tree.zxid);
            print_notice(format_args!(
                "{name} follows zxid {last:#x}. Check that no log of an epoch in between is \
                 missing."
            ));
        }
        is_last_log_blank = !bytes.starts_with(LOG);
        replay(&bytes, &mut tree).map_err(|why| file::fail(path, why))?;
    }
    if let Some((_, later)) = list(snapshots, "snapshot.")?.iter().rfind(|it| *it.0 > tree.zxid) {
        let why = format!("it is later than the end of the logs, at zxid {:#x}", tree.zxid);
        return Err(file::fail(later, why + ". Use another server's files"));
    }
    let Some(&last_log) = logs.keys().next_back() else {
        return Err(Failure::new(
            "there is no transaction log, so the latest writes would be lost. Name ZooKeeper's \
             dataLogDir with --logs",
        ));
    };
    let current_epoch = current_epoch(snapshots);
    let evidence = Evidence { snapshot, last_log, is_last_log_blank, current_epoch };
    evidence.check(&tree, assurances).map_err(Failure::new)?;
    Ok(tree)
}

/// Returns the zxid in the name of the last log. ZooKeeper begins a new one after each start.
pub fn last_log(logs: &Path) -> Option<Zxid> {
    list(logs, "log.").ok()?.into_keys().next_back()
}

/// Returns the directory with the files, given that one or its parent.
fn locate(folder: &Path) -> PathBuf {
    let inner = folder.join(FOLDER);
    if inner.is_dir() { inner } else { folder.into() }
}

/// Returns the epoch of the last leader that the server has followed.
fn current_epoch(folder: &Path) -> Option<i64> {
    fs::read_to_string(locate(folder).join("currentEpoch")).ok()?.trim().parse().ok()
}

/// Returns the files whose names have this prefix, by the zxid that follows it.
fn list(folder: &Path, prefix: &str) -> Result<BTreeMap<Zxid, PathBuf>, Failure> {
    let folder = &locate(folder);
    let entries = fs::read_dir(folder).map_err(|error| file::fail(folder, error))?;
    let numbered = entries.flatten().filter_map(|entry| {
        let name = entry.file_name().into_string().ok()?;
        let zxid = Zxid::from_str_radix(name.strip_prefix(prefix)?.split('.').next()?, 16).ok()?;
        (0..Zxid::MAX).contains(&zxid).then(|| (zxid, entry.path()))
    });
    Ok(numbered.collect())
}

fn newest_snapshot(folder: &Path, assurances: &Assurances) -> Result<Tree, Failure> {
    let snapshots = list(folder, "snapshot.")?;
    if snapshots.is_empty() {
        if assurances.trust_empty_snapshot {
            return Ok(Tree::initial());
        }
        let why = "it has no intact file snapshot.ZXID. Name ZooKeeper's dataDir. If ZooKeeper 3.4 \
                   has never written one, pass --trust-empty-snapshot";
        return Err(file::fail(folder, why));
    }
    for (zxid, path) in snapshots.iter().rev() {
        if path.extension().is_some_and(|kind| kind == "gz" || kind == "snappy") {
            let advice = "let ZooKeeper write one without zookeeper.snapshot.compression.method";
            return Err(file::fail(path, format!("the snapshot is compressed: {advice}")));
        }
        let bytes = fs::read(path).map_err(|error| file::fail(path, error))?;
        match snapshot(&bytes, *zxid) {
            Ok(tree) => return Ok(tree),
            Err(Malformed) => {
                print_notice(format_args!(
                    "{} is incomplete or damaged, so it is skipped.",
                    path.display()
                ));
            }
        }
    }
    Err(file::fail(folder, "it has no intact file snapshot.ZXID. Name ZooKeeper's dataDir"))
}

/// Reads the snapshot whose name has this zxid.
pub fn snapshot(bytes: &[u8], zxid: Zxid) -> Result<Tree, Malformed> {
    let mut reader = Reader(bytes.strip_prefix(SNAPSHOT).ok_or(Malformed)?);
    let _database = reader.long()?;
    let tree = Tree::read(&mut reader, zxid)?;
    let checksum = adler32_slice(&bytes[..bytes.len() - reader.0.len()]);
    (reader.long()? == i64::from(checksum)).then_some(tree).ok_or(Malformed)
}

/// Applies the transactions of a log that follow the state.
pub fn replay(bytes: &[u8], tree: &mut Tree) -> Result<(), String> {
    // A crash can leave a log that was created and never written.
    if bytes.iter().all(|byte| *byte == 0) {
        return Ok(());
    }
    let content = bytes.strip_prefix(LOG).and_then(|rest| rest.get(size_of::<i64>()..));
    let mut reader = Reader(content.ok_or("it is not a transaction log of ZooKeeper")?);
    loop {
        let at = bytes.len() - reader.0.len();
        let damaged =
            |_| format!("the transaction at byte {at} is damaged. Use another server's files");
        let Some((entry, is_intact)) = take_entry(&mut reader) else {
            // The file ends with reserved space, or within a transaction that nobody has
            // acknowledged.
            let is_entry = |from| take_entry(&mut Reader(&bytes[from..])).is_some_and(|it| it.1);
            let used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
            return if (at..used).any(is_entry) { Err(damaged(Malformed)) } else { Ok(()) };
        };
        let mut entry = is_intact.then_some(Reader(entry)).ok_or(Malformed).map_err(damaged)?;
        let header = Header::read(&mut entry).map_err(damaged)?;
        // The first transaction of an epoch has the counter 1.
        let follows = header.zxid - 1 == tree.zxid || header.zxid as u32 == 1;
        match header.zxid {
            zxid if zxid <= tree.zxid => {}
            _ if follows => tree.apply(header, &mut entry).map_err(damaged)?,
            zxid => {
                return Err(format!(
                    "the transactions between {:#x} and {zxid:#x} are missing",
                    tree.zxid
                ));
            }
        }
    }
}

/// Reads a whole transaction, and returns it with whether its checksum is right.
fn take_entry<'a>(reader: &mut Reader<'a>) -> Option<(&'a [u8], bool)> {
    let checksum = u32::try_from(reader.long().ok()?).ok()?;
    let entry = reader.buffer().ok()?.filter(|entry| !entry.is_empty())?;
    (reader.0.split_off_first() == Some(&END)).then(|| (entry, checksum == adler32_slice(entry)))
}
