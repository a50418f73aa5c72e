//! Turns the jobs on the files of one database into requests to GFS.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;

use super::refusal::Refusal;
use super::request::{Error, ErrorKind, FileKind, FileRequest, Response};
use super::script::{Halt, Script};
use crate::job::{Done, Fault, Job};

/// The folder of a database.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Files {
    pub folder: String,
}

impl Files {
    /// Runs a job. A file counts as missing only in a GFS that has the database.
    pub fn run(&self, job: &Job, script: &mut Script<'_>) -> Result<Done, Halt> {
        match (self.request(job, script)?, job) {
            (Ok(Response::Bytes(bytes)), Job::Read { path, length, .. })
                if bytes.len() as u64 != *length =>
            {
                Err(Halt::failed(format!("GFS: {} has lost its end", self.whole(path))))
            }
            (Ok(Response::Bytes(bytes)), _) => Ok(Done::Bytes(bytes)),
            (Ok(Response::Records(records)), _) => Ok(Done::Records(records)),
            (Ok(Response::Names(names)), _) => Ok(Done::Names(names)),
            (Ok(Response::Logged(file)), _) => Ok(Done::Logged(file)),
            (Ok(_), _) => Ok(Done::Nothing),
            (Err(Error { kind: ErrorKind::AlreadyExists, .. }), Job::Create(_)) => {
                Ok(Done::Nothing)
            }
            (Err(Error { kind: ErrorKind::NotFound, .. }), _) => {
                self.check_folder(script)?;
                match job {
                    Job::List(_) => Ok(Done::Names(Vec::new())),
                    _ => Err(Halt::Fault(Fault::NotFound)),
                }
            }
            (Err(Error { kind: ErrorKind::Sealed, .. }), _) => Err(Halt::Fault(Fault::Sealed)),
            (Err(error), _) => Err(failed(&error)),
        }
    }

    /// Returns the names in a folder, which need not exist.
    pub fn list(&self, folder: &str, script: &mut Script<'_>) -> Result<Vec<String>, Halt> {
        match self.run(&Job::List(folder.into()), script)? {
            Done::Names(names) => Ok(names),
            _ => Err(Halt::unexpected()),
        }
    }

    pub fn exists(&self, path: &str, script: &mut Script<'_>) -> Result<bool, Halt> {
        match script.ask_gfs(&self.whole(path), FileRequest::Status)? {
            Ok(_) => Ok(true),
            Err(error) if error.kind == ErrorKind::NotFound => {
                self.check_folder(script).map(|()| false)
            }
            Err(error) => Err(failed(&error)),
        }
    }

    fn request(&self, job: &Job, script: &mut Script<'_>) -> Result<Result<Response, Error>, Halt> {
        let (path, request) = match job {
            Job::Write(path, bytes) => return self.create(path, FileKind::Whole, bytes, script),
            Job::WriteMerged(path, bytes) => {
                return self.create(path, FileKind::Merged, bytes, script);
            }
            Job::Create(path) => return self.create(path, FileKind::Log, &Bytes::new(), script),
            Job::Append(path, record) => (path, FileRequest::Append(record.clone())),
            Job::AppendToLog(path, record) => (path, FileRequest::AppendToLog(record.clone())),
            Job::SealAndRead(path) => match script.ask_gfs(&self.whole(path), FileRequest::Seal)? {
                Ok(_) => (path, FileRequest::ReadRecords),
                Err(error) => return Ok(Err(error)),
            },
            Job::Seal(path) => (path, FileRequest::Seal),
            Job::Read { path, offset, length } => {
                (path, FileRequest::Read { offset: *offset, length: *length })
            }
            Job::ReadRecords(path) => (path, FileRequest::ReadRecords),
            Job::List(path) => (path, FileRequest::List),
            Job::Delete(path) => (path, FileRequest::Delete),
            other => unreachable!("`{other}` is a job for the lock service."),
        };
        script.ask_gfs(&self.whole(path), request)
    }

    /// Creates a file and its folders, but never the folder of the database.
    fn create(
        &self,
        path: &str,
        kind: FileKind,
        bytes: &Bytes,
        script: &mut Script<'_>,
    ) -> Result<Result<Response, Error>, Halt> {
        let (path, write) = (self.whole(path), FileRequest::Write(kind, bytes.clone()));
        let first = script.ask_gfs(&path, write.clone())?;
        if !matches!(first, Err(Error { kind: ErrorKind::NotFound, .. })) {
            return Ok(first);
        }
        self.check_folder(script)?;
        let parent = path.rsplit_once('/').map_or(&*path, |(parent, _)| parent);
        script.ask_gfs(parent, FileRequest::MakeDirectories)?.map_err(|it| failed(&it))?;
        script.ask_gfs(&path, write)
    }

    fn check_folder(&self, script: &mut Script<'_>) -> Result<(), Halt> {
        match script.ask_gfs(&self.folder, FileRequest::Status)? {
            Ok(_) => Ok(()),
            Err(error) if error.kind == ErrorKind::NotFound => {
                Err(Refusal::missing_folder(&self.folder).into())
            }
            Err(error) => Err(failed(&error)),
        }
    }

    fn whole(&self, path: &str) -> String {
        format!("{}/{}", self.folder, path.trim_end_matches('/'))
    }
}

/// Returns the highest session in the names of logs. A log is `SESSION-NUMBER`, and a session is
/// the revision of a server's lock.
pub fn last_session(names: &[String]) -> u64 {
    names.iter().filter_map(|it| it.split('-').next()?.parse().ok()).max().unwrap_or(0)
}

fn failed(error: &Error) -> Halt {
    Halt::failed(format!("GFS: {error}"))
}
