//! Carries out requests on the model of GFS, and lets some of them fail.

use gfs_model::{FileSystem, Reach, Replicas};
use gfs_names::{Exception, Refusal, RenameOptions};
use model::Random;

use crate::database::{Error, ErrorKind, FileRequest, Response};
use crate::format::is_for_log;

/// One in so many requests reports a failure. Half of those have had some effect.
const REQUESTS_PER_FAILURE: u64 = 60;

/// The same for copies of the root, which are rare.
const COPIES_PER_FAILURE: u64 = 6;

/// Executes a request.
pub fn execute(
    gfs: &mut FileSystem,
    path: &str,
    request: FileRequest,
    random: &mut Random,
) -> Result<Response, Error> {
    let will_fail = match request {
        FileRequest::List | FileRequest::Status => false,
        FileRequest::Write(..) if path.contains("/roots/") => random.chance(1, COPIES_PER_FAILURE),
        _ => random.chance(1, REQUESTS_PER_FAILURE),
    };
    if !will_fail {
        return attempt(gfs, path, request, Reach::All, random);
    }
    if random.chance(1, 2) {
        let request = match request {
            FileRequest::Write(kind, bytes) if random.chance(1, 2) => {
                let length = random.below(bytes.len() as u64 + 1);
                FileRequest::Write(kind, bytes.slice(..length as usize))
            }
            request => request,
        };
        _ = attempt(gfs, path, request, Reach::Some, random);
    }
    Err(Error::new(ErrorKind::Unavailable, "a chunkserver has failed"))
}

fn attempt(
    gfs: &mut FileSystem,
    path: &str,
    request: FileRequest,
    reach: Reach,
    random: &mut Random,
) -> Result<Response, Error> {
    let missing = || Error::new(ErrorKind::NotFound, "the path does not exist");
    let replicas = Replicas(random.bits() as u32);
    match request {
        FileRequest::Write(_, bytes) => {
            let (parent, _) = path.rsplit_once('/').expect("A path is absolute.");
            gfs.status(parent).ok_or_else(missing)?;
            let file = gfs.create(path).map_err(explain)?;
            gfs.stream(file, bytes).expect("The file is new.");
        }
        FileRequest::Read { offset, length } => {
            let file = gfs.open(path).ok_or_else(missing)?;
            return Ok(Response::Bytes(file.read(offset..offset + length, replicas)));
        }
        FileRequest::Append(record) => {
            let file = gfs.status(path).ok_or_else(missing)?.file;
            gfs.append(file, record, reach).map_err(explain_append)?;
        }
        FileRequest::AppendToLog(record) => {
            let file = gfs.status(path).ok_or_else(missing)?.file;
            gfs.append(file, record, reach).map_err(explain_append)?;
            return Ok(Response::Logged(file));
        }
        FileRequest::Seal => {
            let file = gfs.status(path).ok_or_else(missing)?.file;
            gfs.seal(file).expect("The file exists.");
        }
        FileRequest::ReadRecords => {
            let file = gfs.open(path).ok_or_else(missing)?;
            let mut records = file.records(replicas);
            // Until its seal, a log is sure to show only the record that has opened its tail.
            if let Some(first) = records.iter().position(|it| is_for_log(it))
                && !file.is_sealed()
            {
                records.truncate(first + 1);
            }
            return Ok(Response::Records(records));
        }
        FileRequest::List => {
            let entries = gfs.list(path).ok_or_else(missing)?;
            return Ok(Response::Names(entries.into_iter().map(|it| it.name).collect()));
        }
        FileRequest::Status | FileRequest::Protect => _ = gfs.status(path).ok_or_else(missing)?,
        FileRequest::MakeDirectories => gfs.make_directories(path).map_err(explain)?,
        FileRequest::Rename(to) => {
            gfs.rename(path, &to, RenameOptions::default()).map_err(explain)?;
        }
        FileRequest::Delete if gfs.status(path).is_some_and(|it| it.children > 0) => {
            return Err(Error::new(ErrorKind::Refused, "the directory is not empty"));
        }
        FileRequest::Delete => _ = gfs.purge(path),
    }
    Ok(Response::Nothing)
}

fn explain_append(error: gfs_model::Error) -> Error {
    assert_eq!(error, gfs_model::Error::Sealed, "A log has no stream.");
    Error::new(ErrorKind::Sealed, "the file is sealed")
}

fn explain(refusal: Refusal) -> Error {
    let kind = match refusal.exception {
        Exception::FileNotFound => ErrorKind::NotFound,
        Exception::FileAlreadyExists => ErrorKind::AlreadyExists,
        _ => ErrorKind::Refused,
    };
    Error::new(kind, refusal.message)
}
