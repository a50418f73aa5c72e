//! The calls of a server, on the model of GFS.

use gfs_model::{FileSystem, Replicas};
use gfs_names::{Change, Command, RenameOptions};
use model::Random;

use crate::server::{Failure, FailureKind, FileCall, Outcome};

/// Executes a call.
pub fn execute(files: &mut FileSystem, call: FileCall) -> Result<Outcome, Failure> {
    let refused = |why: gfs_names::Refusal| Failure { kind: FailureKind::Other, why: why.message };
    match call {
        FileCall::Protect(path) => {
            files.make_directories(&path).map_err(refused)?;
            files.apply(Command::new(&path, Change::SetPermission(0o700)));
        }
        FileCall::Create(path, bytes) => {
            let file = files.create(&path).map_err(refused)?;
            files.stream(file, bytes).expect("A new file takes bytes.");
        }
        FileCall::Length(path) => {
            return Ok(Outcome::Length(files.status(&path).map(|status| status.length)));
        }
        FileCall::Read(path, length) => {
            let bytes = files.open(&path).map(|file| file.read(0..length, Replicas::FEWEST));
            return Ok(Outcome::Bytes(bytes));
        }
        FileCall::Replace(from, to) => {
            let options = RenameOptions { overwrites: true, ..RenameOptions::default() };
            files.rename(&from, &to, options).map_err(refused)?;
        }
        FileCall::Purge(paths) => paths.iter().for_each(|path| _ = files.purge(path)),
    }
    Ok(Outcome::Done)
}

/// Lets a call fail after any part of its effect.
pub fn fail(files: &mut FileSystem, call: FileCall, random: &mut Random) -> Failure {
    let kind = [FailureKind::Unavailable, FailureKind::Full, FailureKind::Other];
    match call {
        _ if random.chance(1, 4) => {}
        FileCall::Create(path, bytes) => {
            if let Ok(file) = files.create(&path) {
                let prefix = bytes.slice(..random.below(bytes.len() as u64 + 1) as usize);
                files.stream(file, prefix).expect("A new file takes bytes.");
                files.set_writer(file, random.chance(1, 2));
            }
        }
        FileCall::Purge(mut paths) => {
            paths.retain(|_| random.chance(1, 2));
            _ = execute(files, FileCall::Purge(paths));
        }
        call => _ = execute(files, call),
    }
    Failure { kind: kind[random.below(3) as usize], why: "GFS fails".into() }
}

/// Returns the paths of all files at or below a path.
pub fn list_files(files: &FileSystem, path: &str) -> Vec<String> {
    let mut all = Vec::new();
    for entry in files.list(path).unwrap_or_default() {
        let child = format!("{path}/{}", entry.name);
        if entry.is_directory() {
            all.extend(list_files(files, &child));
        } else {
            all.push(child);
        }
    }
    all
}
