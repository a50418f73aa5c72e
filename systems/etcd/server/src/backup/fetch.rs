//! Fetches a backup from a running member, of this cluster's kind or of etcd.

use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use api::etcd::etcdserverpb::{AuthenticateRequest, RangeRequest, SnapshotRequest};
use node::tls::Tls;
use node::{Error, private};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

use super::source::{Source, Trailer};
use super::{bolt, export, salvage};
use crate::channel::open_channel;
use crate::earlier_formats::backup_1;

/// The time limit for the connection, and for the beginning of each response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The time limit for each piece. Synod counts the pages of a backup before it sends the first.
const PIECE_TIMEOUT: Duration = Duration::from_secs(120);

/// A backup in a private temporary file. The file has no name, so it ends with the process.
#[derive(Debug)]
pub struct Download {
    pub(super) file: File,
    size: u64,
    /// The revision of a linearizable read before it, if that has succeeded.
    revision: Option<u64>,
}

/// Writes a backup of the member with this URL to a file. Returns its size in bytes. Only a
/// complete backup replaces an earlier one. A symbolic link stays, and its target is replaced.
///
/// # Errors
/// Fails if the member does not send a complete backup, if the file cannot be written, or if it
/// has something other than a backup.
pub fn fetch_backup(url: &str, tls: &Tls, file: &Path) -> Result<u64, Error> {
    let mut download = Download::fetch(url, tls, None, |_, _| {})?;
    download.save(file)?;
    Ok(download.size)
}

impl Download {
    /// Fetches a backup from the member with this URL, as the user with this name and password.
    /// After each piece, `progress` gets the number of bytes so far and of those that remain.
    ///
    /// # Errors
    /// Fails if the member does not send a complete backup, or if the file cannot be written.
    pub fn fetch(
        url: &str,
        tls: &Tls,
        user: Option<&(String, String)>,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Download, Error> {
        Download::receive(url, tls, user, &mut progress)
    }

    /// This function is not generic, so that it is compiled once, and with optimisation.
    fn receive(
        url: &str,
        tls: &Tls,
        user: Option<&(String, String)>,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<Download, Error> {
        let refused = |status: Status| Error::Config(format!("{url}: {}", explain(&status)));
        let folder = std::env::temp_dir();
        let unwritten = |error| {
            let folder = folder.display();
            Error::Config(format!(
                "cannot write to {folder}: {error}. TMPDIR names another directory"
            ))
        };
        let (mut file, mut size) = (nameless_file(&folder).map_err(unwritten)?, 0);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.map_err(Error::System)?.block_on(async {
            let channel = open_channel(tls, url, TIMEOUT)?;
            let token = log_in(channel.clone(), user).await.map_err(refused)?;
            let revision = catch_up(channel.clone(), &token).await;
            let pieces = calls::snapshot(channel, signed(SnapshotRequest {}, &token)).await;
            let mut pieces = pieces.map_err(refused)?.into_inner();
            loop {
                let piece = tokio::time::timeout(PIECE_TIMEOUT, pieces.message()).await;
                let silent = || Err(Status::deadline_exceeded("the member has stopped sending"));
                let Some(piece) = piece.unwrap_or_else(|_| silent()).map_err(refused)? else {
                    return Ok(Download { file, size, revision });
                };
                file.write_all(&piece.blob).map_err(unwritten)?;
                size += piece.blob.len() as u64;
                progress(size, piece.remaining_bytes);
            }
        })
    }

    /// Makes a backup of all entries in a data directory. Recovery may write to the directory, so
    /// it should be a copy.
    ///
    /// # Errors
    /// Fails if the log is damaged or incomplete, or if its order is neither Raft nor Zab.
    pub fn salvage(data: &Path) -> Result<Download, Error> {
        let state = salvage::read(data).map_err(Error::Config)?;
        let mut file = nameless_file(data).map_err(Error::System)?;
        let mut size = 0;
        for (piece, _) in export::write(state) {
            file.write_all(&piece).map_err(Error::System)?;
            size += piece.len() as u64;
        }
        Ok(Download { file, size, revision: None })
    }

    /// Writes the backup to a new file, or over an earlier backup, atomically.
    ///
    /// # Errors
    /// Fails if its checksum is wrong, or if the file cannot be written or is something else.
    pub fn save(&mut self, file: &Path) -> Result<(), Error> {
        let unwritten = |error| Error::Config(format!("cannot write {}: {error}", file.display()));
        let source = Source::File(self.file.try_clone().map_err(unwritten)?, self.size);
        if !source.check_trailer().is_ok_and(|(trailer, _)| trailer == Trailer::Right) {
            return Err(Error::Config("the member's backup is incomplete or damaged".into()));
        }
        save(&mut self.file, file).map_err(unwritten)
    }

    /// Returns the size of the backup in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns whether the backup certainly has all writes that were acknowledged before it began.
    pub fn is_current(&self) -> bool {
        self.revision.is_some()
    }

    /// Returns the revision that the cluster had when the backup began, if that is current.
    pub fn revision(&self) -> Option<u64> {
        self.revision
    }
}

/// Copies a backup to a private file beside `path`, and renames that once it is durable.
fn save(backup: &mut File, path: &Path) -> io::Result<()> {
    let target = fs::canonicalize(path).or_else(|_| std::path::absolute(path))?;
    io::Seek::rewind(backup)?;
    node::atomic_file::replace(&target, |file| {
        io::copy(backup, file)?;
        if is_replaceable(&target)? {
            return Ok(());
        }
        Err(io::Error::other("it exists already, and is no intact backup. Name a new file"))
    })
}

/// Returns whether a path is free, or has an empty file or a backup.
fn is_replaceable(path: &Path) -> io::Result<bool> {
    let found = match path.symlink_metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
        found => found?,
    };
    if !found.is_file() {
        return Ok(false);
    }
    let source = Source::open(File::open(path)?)?;
    if source.size() == 0 || backup_1::version(&source).is_some() {
        return Ok(true);
    }
    // Only the checksum at its end tells a backup from the database of a member of etcd.
    let is_database = matches!(bolt::Reader::open(&source), Ok(Some(_)));
    Ok(is_database && source.check_trailer().map_err(io::Error::other)?.0 == Trailer::Right)
}

fn nameless_file(folder: &Path) -> io::Result<File> {
    let path = folder.join(format!("synod-backup-{:016x}", RandomState::new().hash_one(0)));
    let file = private::options().read(true).write(true).create_new(true).open(&path)?;
    fs::remove_file(path).map(|()| file)
}

/// Returns the token of the user, if there is one and the cluster checks users.
pub(super) async fn log_in(
    channel: Channel,
    user: Option<&(String, String)>,
) -> Result<Option<AsciiMetadataValue>, Status> {
    let Some((name, password)) = user.cloned() else { return Ok(None) };
    match calls::authenticate(channel, Request::new(AuthenticateRequest { name, password })).await {
        Err(status) if status.code() == Code::FailedPrecondition => Ok(None),
        response => Ok(response?.into_inner().token.parse().ok()),
    }
}

/// Returns the revision of a linearizable read. A member sends its own state, which may lag.
async fn catch_up(channel: Channel, token: &Option<AsciiMetadataValue>) -> Option<u64> {
    let read = RangeRequest { key: "health".into(), count_only: true, ..RangeRequest::default() };
    let response = calls::range(channel, signed(read, token)).await.ok()?.into_inner();
    Some(response.header.map_or(0, |header| header.revision.cast_unsigned()))
}

pub(super) fn signed<T>(message: T, token: &Option<AsciiMetadataValue>) -> Request<T> {
    let mut request = Request::new(message);
    token.iter().for_each(|token| _ = request.metadata_mut().insert("token", token.clone()));
    request
}

/// Returns the message of a status with its first cause, or with advice.
pub(super) fn explain(status: &Status) -> String {
    let causes = std::iter::successors(std::error::Error::source(status), |error| error.source());
    match (status.message(), causes.last().map(ToString::to_string)) {
        (message, _) if message.ends_with("user name is empty") => {
            "the cluster checks users: add --user root:PASSWORD".into()
        }
        (message, _) if message.ends_with("permission denied") => {
            format!("{message}. A backup needs a --user with the role root")
        }
        (message, Some(cause)) if !message.contains(&cause) => format!("{message}: {cause}"),
        (message, _) => message.into(),
    }
}
