//! `backup` and `restore`. The records of a backup are the blocks of all collectors, the newest
//! first, without their copies.

use std::collections::{BTreeSet, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::io;

use archive::{Bookmark, Format, damaged};
use clap::Args;
use commands::backup::{
    BackupFlags, DataCopy, DataFlag, Input, Origin, Output, RestoreFlags, Summary, origin_at,
};
use commands::failure::Failure;
use commands::program::runtime;
use dapper::block::{HEADER_BYTES, Stored, Unreadable};
use dapper::limits::MAX_BLOCK_BYTES;
use dapper::question::{Position, Question};
use dapper::store::{Bounds, OpenError, Store};

use super::flags::Endpoint;
use crate::api::WARNING;
use crate::collector::{describe, has_segments};
use crate::remote::Remote;

/// The limit is the one that the header of a block has.
const FORMAT: Format = Format::new("tracing", 2, HEADER_BYTES + 3 * MAX_BLOCK_BYTES);

/// The bytes after which `restore` sends an export.
const EXPORT_BYTES: usize = 1 << 20;

/// The most blocks that `backup` remembers. Beyond them, it may save both copies of some.
const MAX_SEEN: usize = 1 << 23;

#[derive(Args)]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    #[command(flatten)]
    directory: DataFlag,
    #[command(flatten)]
    endpoint: Endpoint,
}

#[derive(Args)]
#[command(after_help = "The spans are added to those of the collector, the oldest first. A \
    collector with a smaller --max-disk-mib keeps only the newest.")]
pub struct Restore {
    #[command(flatten)]
    flags: RestoreFlags,
    #[command(flatten)]
    endpoint: Endpoint,
}

/// What a backup holds.
#[derive(Default)]
struct Contents {
    blocks: Vec<Bookmark>,
    spans: u64,
}

/// The digests of the blocks that a backup has so far.
#[derive(Default)]
struct Seen {
    hashers: [RandomState; 2],
    digests: HashSet<[u64; 2]>,
}

impl Seen {
    /// Remembers a block, and returns whether it is new.
    fn insert(&mut self, block: &Stored) -> bool {
        if self.digests.len() == MAX_SEEN {
            self.digests.clear();
        }
        self.digests.insert(self.hashers.each_ref().map(|hasher| hasher.hash_one(block.body())))
    }
}

impl Backup {
    pub fn run(self) -> Result<(), Failure> {
        self.flags.save(&FORMAT, |output| {
            let (spans, warnings) = match &self.directory.data {
                Some(data) => read(&DataCopy::new(data, has_segments, &self.flags.file)?, output)?,
                None => runtime()?.block_on(fetch(&self.endpoint.remote()?, output))?,
            };
            // Collectors found no cluster, so they have no common name.
            let mut origin = Origin { is_empty: spans == 0, ..Origin::default() };
            if self.directory.data.is_none() {
                origin.cluster = origin_at(&self.endpoint.addresses()).cluster;
            }
            let summary = Summary::new(format!("Spans saved: {spans}")).with("spans", spans);
            Ok(summary.with_origin(&origin).warn(warnings))
        })
    }
}

impl Restore {
    pub fn run(self) -> Result<(), Failure> {
        let count =
            |it: &Contents| Summary::new(format!("{} spans", it.spans)).with("spans", it.spans);
        self.flags.restore(&FORMAT, check, count, |input, Contents { blocks, spans }| {
            runtime()?.block_on(send(&self.endpoint.remote()?, input, blocks))?;
            Ok(Summary::new(format!("Spans restored: {spans}")).with("spans", spans))
        })
    }
}

/// Saves the blocks of all collectors. Returns the number of spans, and what may be missing.
async fn fetch(remote: &Remote, output: &mut Output) -> io::Result<(u64, Vec<String>)> {
    let mut cursor = String::new();
    let mut spans = 0;
    let mut seen = Seen::default();
    let mut warnings = BTreeSet::new();
    loop {
        let part = remote.get(&format!("/api/backup?next={cursor}")).await;
        let (head, part) = part.map_err(io::Error::other)?.into_parts();
        let own = head.headers.get_all(WARNING).into_iter().flat_map(|it| it.to_str());
        warnings.extend(own.map(String::from));
        let mut halves = part.splitn(2, |byte| *byte == b'\n');
        cursor = String::from_utf8_lossy(halves.next().unwrap_or_default()).into();
        spans += append(halves.next().unwrap_or_default(), &mut seen, output)?;
        if cursor.is_empty() {
            return Ok((spans, Vec::from_iter(warnings)));
        }
    }
}

/// Saves the blocks of one directory. Returns the number of spans, and what may be missing.
fn read(copy: &DataCopy, output: &mut Output) -> io::Result<(u64, Vec<String>)> {
    let mut folder = node::DiskFiles::new(copy.path(), None);
    let store =
        Store::open(&mut folder, Bounds::for_disk(u64::MAX), None).map_err(|why| match why {
            OpenError::Files(why) => copy.explain(describe(&why)),
            OpenError::Version(_, found) => explain(Unreadable::Version(found)),
        })?;
    let mut next = Some(Position::NEWEST);
    let mut spans = 0;
    let mut seen = Seen::default();
    let mut is_damaged = store.suspect > 0;
    while let Some(before) = next {
        let answer = Question::Blocks(before).answer(store.index(), &folder);
        let answer = answer.map_err(|why| copy.explain(describe(&why)))?;
        spans += append(&answer.bytes, &mut seen, output)?;
        is_damaged |= answer.damaged > 0;
        next = answer.next;
    }
    let mut warnings = vec!["it has the spans of one collector, and none of its peers".into()];
    if is_damaged {
        warnings.push("it lacks the spans of damaged blocks".into());
    }
    Ok((spans, warnings))
}

/// Appends a record for each new block, and returns the number of their spans.
fn append(mut blocks: &[u8], seen: &mut Seen, output: &mut Output) -> io::Result<u64> {
    let mut spans = 0;
    while !blocks.is_empty() {
        let block = Stored::read(blocks).map_err(explain)?;
        if seen.insert(&block) {
            output.append(block.bytes)?;
            spans += u64::from(block.summary.spans);
        }
        blocks = &blocks[block.bytes.len()..];
    }
    Ok(spans)
}

fn check(input: &mut Input) -> io::Result<Contents> {
    let mut contents = Contents::default();
    loop {
        let bookmark = input.bookmark();
        let Some(record) = input.next_record()? else { return Ok(contents) };
        let block = Stored::read(&record).map_err(explain)?;
        block.export().ok_or_else(damaged)?;
        contents.blocks.push(bookmark);
        contents.spans += u64::from(block.summary.spans);
    }
}

async fn send(remote: &Remote, input: &mut Input, mut blocks: Vec<Bookmark>) -> io::Result<()> {
    let mut export = Vec::new();
    while let Some(bookmark) = blocks.pop() {
        input.return_to(bookmark)?;
        let record = input.expect_record()?;
        // Two exports in a row are an export too.
        export.extend(Stored::read(&record).map_err(explain)?.export().ok_or_else(damaged)?);
        if export.len() >= EXPORT_BYTES || blocks.is_empty() {
            let sent = remote.export(std::mem::take(&mut export).into()).await;
            sent.map_err(|why| io::Error::other(format!("{why} It is safe to restore again")))?;
        }
    }
    Ok(())
}

fn explain(why: Unreadable) -> io::Error {
    io::Error::other(match why {
        Unreadable::Damaged => "a block is damaged".into(),
        Unreadable::Version(found) => format!("a block has the format {found}, of another release"),
    })
}
