//! Carries out requests to GFS. Every function blocks.

use std::collections::VecDeque;
use std::io;
use std::sync::Mutex;

use bigtable::database::{self, ErrorKind, FileKind, FileRequest, Response};
use gfs_client::{Client, CreateOptions, Error, RecordWriter};
use node::request_queue::lock;

/// The size of a log's chunks, whatever the default of GFS is. A record may take a quarter.
const LOG_CHUNK_BYTES: u64 = 64 << 20;

/// The number of logs whose writers are kept. A node appends to the newest file of each log.
const KEPT_WRITERS: usize = 8;

/// The permissions of a directory that only its owner may use.
const OWNER_ONLY: u16 = 0o700;

/// The clients of GFS.
pub struct Files {
    /// The client for requests that a row waits for. It soon gives up a silent node.
    quick: Client,
    /// The client for whole files.
    patient: Client,
    /// The same without the reserve of a full GFS, which the other two use.
    merging: Client,
    record_writers: Writers,
    log_writers: Writers,
}

/// Idle writers with their paths, the latest first.
#[derive(Default)]
struct Writers(Mutex<VecDeque<(String, RecordWriter)>>);

impl Files {
    pub fn new(quick: Client, patient: Client) -> Files {
        Files {
            quick: quick.using_reserve(),
            patient: patient.using_reserve(),
            merging: patient,
            record_writers: Writers::default(),
            log_writers: Writers::default(),
        }
    }

    pub fn run(&self, path: String, request: FileRequest) -> Result<Response, database::Error> {
        self.attempt(&path, request).map_err(|error| {
            let kind = match error {
                Error::Unavailable(_) | Error::Unknown(_) => ErrorKind::Unavailable,
                _ if error.is_not_found() => ErrorKind::NotFound,
                _ if error.is_already_present() => ErrorKind::AlreadyExists,
                _ if error.is_sealed() => ErrorKind::Sealed,
                _ => ErrorKind::Refused,
            };
            database::Error::new(kind, error.to_string())
        })
    }

    fn attempt(&self, path: &str, request: FileRequest) -> Result<Response, Error> {
        match request {
            FileRequest::Write(kind, bytes) => {
                let (client, chunk_size) = match kind {
                    FileKind::Log => (&self.quick, Some(LOG_CHUNK_BYTES)),
                    FileKind::Whole => (&self.patient, None),
                    FileKind::Merged => (&self.merging, None),
                };
                let options =
                    CreateOptions { needs_parent: true, chunk_size, ..CreateOptions::default() };
                client.write(path, &bytes, options)?;
            }
            FileRequest::Read { offset, length } => {
                let bytes = self.quick.read_at(path, offset..offset.saturating_add(length))?;
                return Ok(Response::Bytes(bytes.into()));
            }
            FileRequest::Append(record) => {
                self.record_writers.append(path, &record, || self.quick.record_writer(path))?;
            }
            FileRequest::AppendToLog(record) => {
                let file =
                    self.log_writers.append(path, &record, || self.quick.log_writer(path))?;
                return Ok(Response::Logged(file));
            }
            FileRequest::Seal => self.quick.seal(path)?,
            FileRequest::ReadRecords => {
                let records = self.patient.records(path)?;
                let contents = records.map(|record| record.map(|it| it.content.into()));
                return contents.collect::<Result<_, _>>().map(Response::Records).map_err(unwrap);
            }
            FileRequest::List => {
                let entries = self.quick.list(path)?;
                return Ok(Response::Names(entries.into_iter().map(|entry| entry.name).collect()));
            }
            FileRequest::Status => _ = self.quick.status(path)?,
            FileRequest::MakeDirectories => self.quick.mkdirs(path)?,
            FileRequest::Protect => self.quick.set_permission(path, OWNER_ONLY)?,
            FileRequest::Rename(to) => self.quick.rename(path, &to)?,
            FileRequest::Delete => _ = self.quick.purge(path, false)?,
        }
        Ok(Response::Nothing)
    }
}

impl Writers {
    /// Appends a record with a kept writer or a new one, and returns the ID of its file.
    fn append(
        &self,
        path: &str,
        record: &[u8],
        open: impl FnOnce() -> Result<RecordWriter, Error>,
    ) -> Result<u64, Error> {
        let mut writers = lock(&self.0);
        let kept = writers.iter().position(|it| it.0 == path).and_then(|it| writers.remove(it));
        drop(writers);
        let mut writer = kept.map_or_else(open, |it| Ok(it.1))?;
        writer.append(record)?;
        let file = writer.file_id();
        let mut writers = lock(&self.0);
        writers.push_front((path.into(), writer));
        writers.truncate(KEPT_WRITERS);
        Ok(file)
    }
}

/// Returns the error of GFS inside that of a reader.
fn unwrap(error: io::Error) -> Error {
    error.downcast().unwrap_or_else(|other: io::Error| Error::Invalid(other.to_string()))
}
