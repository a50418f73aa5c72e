//! `sync`, `export` and `import`: the ways in which replicas meet.

use std::fs::File;
use std::io::{BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

use bayou::{ReplicaId, Summary};
use clap::Args;
use commands::file;
use commands::watch::ProgressLine;
use node::Url;

use super::failures::Failures;
use super::flags::{Secrets, Target, path};
use crate::error::{Result, invalid};
use crate::files;
use crate::folder::Folder;
use crate::http::client::{Exchange, Peer};
use crate::transfer::{self, BATCH_ITEMS, Counts, Extent, Header};

#[derive(Args)]
pub struct Sync {
    /// The other replica, such as http://127.0.0.1:7600
    url: Url,
    /// The number of writes in a batch. An interruption loses at most one batch
    #[arg(long, default_value_t = BATCH_ITEMS, value_parser = clap::value_parser!(u32).range(1..))]
    batch: u32,
    /// Print a line after each batch
    #[arg(long)]
    verbose: bool,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    secrets: Secrets,
}

#[derive(Args)]
pub struct Export {
    /// The file to write
    #[arg(value_parser = path)]
    file: PathBuf,
    /// A file that the receiver has exported. The writes that it had then are left out [default: an
    /// export that any replica can import]
    #[arg(long = "for", value_name = "FILE")]
    receiver: Option<PathBuf>,
    /// Write no writes, but only what this replica knows, for another one's --for
    #[arg(long, conflicts_with = "receiver")]
    summary: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Args)]
pub struct Import {
    /// A file from `export` or `backup`. Importing it again does no harm
    file: PathBuf,
    #[command(flatten)]
    target: Target,
}

/// The use of a file with a transfer.
#[derive(Clone, Copy, PartialEq)]
pub enum Purpose {
    Exchange,
    Backup,
}

impl Sync {
    pub fn run(self) -> Result<()> {
        let (folder, peer) = (self.target.open()?, self.secrets.peer(&self.url)?);
        let print = |exchange: &Exchange| self.target.print(exchange, exchange);
        let mut failures = Failures::of(&folder)?;
        let result = match self.verbose {
            true => peer.synchronise(&folder, self.batch, print),
            false => with_progress(&peer, &folder, self.batch),
        };
        result.inspect(print).and(failures.announce(&folder))
    }
}

impl Export {
    pub fn run(self) -> Result<()> {
        let (folder, mut receiver) = (self.target.open()?, Summary::default());
        folder.check_is_current()?;
        if let Some(path) = &self.receiver {
            let (header, _) = open(path)?;
            transfer::check_header(&folder, &header)?;
            receiver = header.summary;
        }
        let extent = if self.summary { Extent::NOTHING } else { Extent::ALL };
        let counts = export(&folder, &self.file, Purpose::Exchange, receiver, extent, || Ok(None))?;
        self.target.print(counts, format_args!("{} has {counts}", self.file.display()));
        Ok(())
    }
}

impl Import {
    pub fn run(self) -> Result<()> {
        let (folder, (header, mut input)) = (self.target.open()?, open(&self.file)?);
        let mut failures = Failures::of(&folder)?;
        let print = |counts: &Counts| self.target.print(counts, format_args!("received {counts}"));
        import(&folder, &header, &mut input).inspect(print).and(failures.announce(&folder))
    }
}

pub fn with_progress(peer: &Peer, folder: &Folder, batch_items: u32) -> Result<Exchange> {
    let mut line = ProgressLine::new();
    let result =
        peer.synchronise(folder, batch_items, |so_far| line.show(format_args!("{so_far}")));
    line.clear();
    result
}

/// Opens a transfer, and reads its header.
pub fn open(path: &Path) -> Result<(Header, BufReader<File>)> {
    let opened = File::open(path).map_err(|why| file::fail(path, format!("cannot be read: {why}")));
    let mut input = BufReader::new(opened?);
    Ok((transfer::read_header(&mut input).map_err(|why| file::fail(path, why))?, input))
}

/// Saves and executes the batches of a transfer. Those before an error stay.
pub fn import(folder: &Folder, header: &Header, input: &mut BufReader<File>) -> Result<Counts> {
    let mut counts = Counts::default();
    let result = transfer::import(folder, header, input, &mut counts);
    result.and(folder.catch_up()).map(|()| counts)
}

/// Writes a transfer to a file, which appears whole or not at all. `invite` runs once the file can
/// be written.
pub fn export(
    folder: &Folder,
    path: &Path,
    purpose: Purpose,
    receiver: Summary,
    extent: Extent,
    invite: impl FnOnce() -> Result<Option<ReplicaId>>,
) -> Result<Counts> {
    if path.symlink_metadata().is_ok() {
        let database = folder.with(|replica| Ok(replica.storage().identity.database))?;
        if !path.is_file() || !open(path).is_ok_and(|it| it.0.identity.database == database) {
            return Err(invalid(format!(
                "{} exists and is no transfer of this database: choose another name",
                path.display()
            )));
        }
        if purpose != Purpose::Backup && transfer::is_backup(File::open(path)?)? {
            return Err(invalid(format!("{} is a backup: choose another name", path.display())));
        }
    }
    let file = files::temporary_file(files::parent(path));
    let mut file = file.map_err(|why| file::fail(path, format!("cannot be written: {why}")))?;
    let mut out = BufWriter::new(&mut file);
    let counts = transfer::export(folder, receiver, invite()?, extent, &mut out)?;
    if purpose == Purpose::Backup {
        out.write_all(transfer::BACKUP_MARK)?;
    }
    out.flush()?;
    drop(out);
    files::persist(file, path).map(|()| counts)
}
