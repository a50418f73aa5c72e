//! Runs the jobs on the files of one database. Every function blocks.

use std::collections::VecDeque;
use std::io;
use std::sync::Mutex;

use bigtable::{Done, Fault, Job};
use gfs_client::{Client, CreateOptions, Error, RecordWriter};
use node::request_queue::lock;

use super::Failure;
use super::identity::describe_missing_folder;

/// The size of a log's chunks, whatever the default of GFS is. A record may take a quarter.
const LOG_CHUNK_BYTES: u64 = 64 << 20;

/// The number of logs whose writers are kept. A node appends to the newest file of each log.
const KEPT_WRITERS: usize = 8;

/// The folder of a database.
pub struct Files {
    /// The client for requests that a row waits for. It soon gives up a silent node.
    quick: Client,
    /// The client for whole files.
    patient: Client,
    /// The same without the reserve of a full GFS, which the other two use.
    merging: Client,
    folder: String,
    writers: Mutex<VecDeque<(String, RecordWriter)>>,
}

impl Files {
    pub fn new(quick: Client, patient: Client, folder: String) -> Files {
        Files {
            quick: quick.using_reserve(),
            patient: patient.using_reserve(),
            merging: patient,
            folder,
            writers: Mutex::default(),
        }
    }

    /// Runs a job. A file counts as missing only in a GFS that has the database.
    pub fn run(&self, job: Job) -> Result<Done, Failure> {
        let is_listing = matches!(job, Job::List(_));
        match self.attempt(job) {
            Err(error) if error.is_not_found() => {
                self.check_folder()?;
                if is_listing { Ok(Done::Names(Vec::new())) } else { Err(Fault::NotFound.into()) }
            }
            outcome => outcome.map_err(failed),
        }
    }

    fn attempt(&self, job: Job) -> Result<Done, Error> {
        let whole = |path: &str| format!("{}/{}", self.folder, path.trim_end_matches('/'));
        match job {
            Job::Write(path, bytes) => self.create(&self.patient, &whole(&path), &bytes, None)?,
            Job::WriteMerged(path, bytes) => {
                self.create(&self.merging, &whole(&path), &bytes, None)?
            }
            Job::Create(path) => {
                match self.create(&self.quick, &whole(&path), &[], Some(LOG_CHUNK_BYTES)) {
                    Err(error) if error.is_already_present() => {}
                    created => created?,
                }
            }
            Job::Append(path, record) => self.append(whole(&path), &record)?,
            Job::Read { path, offset, length } => return self.read(&whole(&path), offset, length),
            Job::ReadRecords(path) => {
                let records = self.patient.records(&whole(&path))?;
                let contents = records.map(|record| record.map(|it| it.content.into()));
                return contents.collect::<Result<_, _>>().map(Done::Records).map_err(unwrap);
            }
            Job::List(path) => {
                let entries = self.quick.list(&whole(&path))?;
                return Ok(Done::Names(entries.into_iter().map(|entry| entry.name).collect()));
            }
            Job::Delete(path) => _ = self.quick.purge(&whole(&path), false)?,
            other => unreachable!("`{other}` is a job for the lock service."),
        }
        Ok(Done::Nothing)
    }

    /// Creates a file and its folders, but never the folder of the database.
    fn create(
        &self,
        client: &Client,
        path: &str,
        bytes: &[u8],
        chunk_size: Option<u64>,
    ) -> Result<(), Error> {
        let options = CreateOptions { needs_parent: true, chunk_size, ..CreateOptions::default() };
        match client.write(path, bytes, options) {
            Err(error) if error.is_not_found() => {
                client.status(&self.folder)?;
                client.mkdirs(path.rsplit_once('/').map_or(path, |(parent, _)| parent))?;
                client.write(path, bytes, options)
            }
            written => written,
        }
    }

    fn append(&self, path: String, record: &[u8]) -> Result<(), Error> {
        let mut writers = lock(&self.writers);
        let kept = writers.iter().position(|it| it.0 == path).and_then(|it| writers.remove(it));
        drop(writers);
        let mut writer = kept.map_or_else(|| self.quick.record_writer(&path), |it| Ok(it.1))?;
        writer.append(record)?;
        let mut writers = lock(&self.writers);
        writers.push_front((path, writer));
        writers.truncate(KEPT_WRITERS);
        Ok(())
    }

    fn read(&self, path: &str, offset: u64, length: u64) -> Result<Done, Error> {
        let bytes = self.quick.read_at(path, offset..offset.saturating_add(length))?;
        match bytes.len() as u64 == length {
            true => Ok(Done::Bytes(bytes.into())),
            false => Err(Error::Invalid(format!("{path} has lost its end"))),
        }
    }

    fn check_folder(&self) -> Result<(), Failure> {
        match self.quick.exists(&self.folder).map_err(failed)? {
            true => Ok(()),
            false => Err(Failure::Fatal(describe_missing_folder(&self.folder))),
        }
    }
}

fn failed(error: Error) -> Failure {
    Fault::Failed(format!("GFS: {error}")).into()
}

/// Returns the error of GFS inside that of a reader.
fn unwrap(error: io::Error) -> Error {
    error.downcast().unwrap_or_else(|other: io::Error| Error::Invalid(other.to_string()))
}
