//! `backup` and `restore`. A backup has the blocks of all collectors, the newest first. It ends
//! with an empty block that names its own offset, so a file that was cut off is refused.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use clap::Args;
use commands::failure::Failure;
use commands::file::{self, BackupFile};
use commands::print::{print_line, print_notice};
use commands::watch::ProgressLine;
use dapper::block::{Block, HEADER_BYTES, Header, Place, Stored, Summary, Unreadable};
use serde_json::json;

use super::flags::Endpoint;
use crate::api::WARNING;

/// The bytes after which `restore` sends an export.
const EXPORT_BYTES: usize = 1 << 20;

#[derive(Args)]
pub struct Backup {
    /// The file, which must not exist
    file: PathBuf,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    endpoint: Endpoint,
}

#[derive(Args)]
#[command(after_help = "The spans are added to those of the collector, the oldest first. A \
    collector with a smaller --max-disk-mib keeps only the newest.")]
pub struct Restore {
    /// A file that `backup` has written
    file: PathBuf,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    endpoint: Endpoint,
}

impl Backup {
    pub async fn run(self) -> Result<(), Failure> {
        let (remote, fail) =
            (self.endpoint.remote()?, |why: io::Error| file::fail(&self.file, why));
        let backup = BackupFile::create(&self.file).map_err(fail)?;
        let mut new = backup.file();
        let (mut cursor, mut offset, mut progress) = (String::new(), 0, ProgressLine::new());
        let mut warnings = BTreeSet::new();
        loop {
            let part = remote.get(&format!("/api/backup?next={cursor}")).await;
            let (head, part) = part.map_err(Failure::new)?.into_parts();
            let own = head.headers.get_all(WARNING).into_iter().flat_map(|it| it.to_str());
            warnings.extend(own.map(String::from));
            let mut halves = part.splitn(2, |byte| *byte == b'\n');
            cursor = String::from_utf8_lossy(halves.next().unwrap_or_default()).into();
            let blocks = halves.next().unwrap_or_default();
            new.write_all(blocks).map_err(fail)?;
            offset += blocks.len() as u64;
            progress.show(format_args!("{} MiB written", offset >> 20));
            if cursor.is_empty() {
                break;
            }
        }
        progress.clear();
        let mut end = Vec::new();
        Block::new(Summary::default(), &[]).write(Place { offset, ..Place::default() }, &mut end);
        new.write_all(&end).map_err(fail)?;
        let (_, spans) = verify(new).map_err(|why| file::fail(&self.file, why))?;
        backup.finish().map_err(fail)?;
        warnings.into_iter().for_each(print_notice);
        report(spans, "saved", self.json);
        Ok(())
    }
}

impl Restore {
    pub async fn run(self) -> Result<(), Failure> {
        let (remote, fail) = (self.endpoint.remote()?, |why| file::fail(&self.file, why));
        let file = File::open(&self.file).map_err(|why| fail(why.to_string()))?;
        let (mut offsets, spans) = verify(&file).map_err(fail)?;
        let (mut export, mut progress) = (Vec::new(), ProgressLine::new());
        while let Some(offset) = offsets.pop() {
            // Two exports in a row are an export too.
            let part = read_block(&file, offset, |block| block.export()).map_err(fail)?;
            export.extend(part.ok_or_else(|| fail("a block cannot be decompressed".into()))?);
            if export.len() >= EXPORT_BYTES || offsets.is_empty() {
                let sent = remote.export(std::mem::take(&mut export).into()).await;
                sent.map_err(|why| Failure::new(format!("{why} It is safe to restore again")))?;
                progress.show(format_args!("{} blocks left", offsets.len()));
            }
        }
        progress.clear();
        report(spans, "restored", self.json);
        Ok(())
    }
}

fn report(spans: u64, verb: &str, as_json: bool) {
    match as_json {
        true => print_line(json!({ "spans": spans })),
        false => print_line(format_args!("Spans {verb}: {spans}")),
    }
}

/// Checks a whole backup. Returns the offsets of its blocks, and the number of spans.
fn verify(file: &File) -> Result<(Vec<u64>, u64), String> {
    let size = file.metadata().map_err(|why| why.to_string())?.len();
    let (mut offsets, mut offset, mut spans) = (Vec::new(), 0, 0);
    loop {
        let describe = |it: &Stored| (it.summary.spans, it.place.offset, it.bytes.len() as u64);
        match read_block(file, offset, describe)? {
            (0, own, length) if own == offset && offset + length == size => {
                return Ok((offsets, spans));
            }
            (0, ..) => return Err("its size is not the one that it was written with".into()),
            (count, _, length) => {
                offsets.push(offset);
                (offset, spans) = (offset + length, spans + u64::from(count));
            }
        }
    }
}

fn read_block<T>(file: &File, offset: u64, take: impl Fn(&Stored) -> T) -> Result<T, String> {
    let explain = |why| match why {
        Unreadable::Damaged => format!("it is no backup, or is damaged at byte {offset}"),
        Unreadable::Version(found) => format!("it has the format {found}, of another release"),
    };
    let read = |length| {
        let mut bytes = vec![0; length];
        file.read_exact_at(&mut bytes, offset).map(|()| bytes).map_err(|why| match why.kind() {
            io::ErrorKind::UnexpectedEof => "it is no backup, or its end is missing".into(),
            _ => why.to_string(),
        })
    };
    let header = Header::read(&read(HEADER_BYTES)?).map_err(explain)?;
    Stored::read(&read(HEADER_BYTES + header.length)?).map(|it| take(&it)).map_err(explain)
}
