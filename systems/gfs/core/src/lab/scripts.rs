//! The commands of the namespace that the actions of simulated clients stand for.

use gfs_names::inodes::{self, RequestId, Scope};
use gfs_names::{Caller, Change, Command, FileId, Layout, Query, Read, RenameOptions, Reply};

use super::interface::{Action, Detour, Request};
use crate::metadata::{self, Metadata};

/// The number of the root.
const ROOT: FileId = 16385;

/// Returns the commands of a request in their order, or none if it needs more than the namespace.
pub fn script(request: Request, volume: u64, layout: Layout) -> Vec<metadata::Command> {
    let Action::Move { file, through: Detour::Nfs } = request.action else {
        // Until the first of these upgrades, a snapshot copies its tree.
        let upgrades = matches!(request.action, Action::Restore { to, .. } if to % 4 != 3);
        let commands = by_path(request).into_iter().map(metadata::Command::Names);
        return upgrades
            .then_some(metadata::Command::UpgradeTo9)
            .into_iter()
            .chain(commands)
            .collect();
    };
    let (name, other) = (file.to_string(), format!("t{}", request.id));
    let rename =
        inodes::Change::Rename { from: name, directory: ROOT, to: other.clone(), keeps: true };
    let remove = inodes::Change::Remove { name: other, is_directory: false, keeps: true };
    let undelete = Change::Undelete { id: None, destination: Some(path(file)) };
    vec![
        metadata::Command::Names(Command::new("/", Change::Upgrade)),
        by_number(volume, ROOT, request.id, layout, rename),
        by_number(volume, ROOT, !request.id, layout, remove),
        metadata::Command::Names(Command::new(&temporary_path(request.id), undelete)),
    ]
}

/// Returns a command of the superuser, whose result the log records under a digest.
pub fn by_number(
    volume: u64,
    file: FileId,
    digest: u64,
    layout: Layout,
    change: inodes::Change,
) -> metadata::Command {
    metadata::Command::Inodes(inode_command(volume, file, digest, layout, change))
}

pub fn inode_command(
    volume: u64,
    file: FileId,
    digest: u64,
    layout: Layout,
    change: inodes::Change,
) -> Box<inodes::Command> {
    let scope = Scope { caller: Caller::superuser(), top: "/".into(), volume };
    let id = RequestId { digest, ..RequestId::default() };
    Box::new(inodes::Command { scope, file, id, now: 0, layout, change })
}

pub fn status(path: &str) -> Query {
    Query { caller: Caller::superuser(), path: path.into(), read: Read::Status }
}

/// Returns the number of the file at a path.
pub fn find(state: &Metadata, path: &str) -> Option<FileId> {
    let Reply::Status(status) = state.names().query(&status(path), &state.table) else {
        return None;
    };
    Some(status.file)
}

fn by_path(Request { id, action }: Request) -> Vec<Command> {
    let other = temporary_path(id);
    let rename =
        |from: &str, to: &str, options| Command::new(from, Change::Rename(to.into(), options));
    match action {
        Action::Snapshot { from, to } => vec![Command::clone_to(&path(from), &path(to))],
        Action::Restore { from, to } => vec![
            Command::new("/", Change::AllowSnapshots),
            Command::new("/", Change::CreateSnapshot(id.to_string())),
            Command::clone_to(&format!("/.snapshot/{id}/{from}"), &path(to)),
            Command::new("/", Change::DeleteSnapshot(id.to_string())),
        ],
        Action::Delete { file } => vec![Command::purge(&path(file))],
        Action::Discard { file } => vec![delete(file), Command::new(&path(file), Change::Purge)],
        Action::Truncate { file, length } => vec![Command::truncate(&path(file), length)],
        Action::Replicate { file, replicas } => {
            vec![Command::new(&path(file), Change::SetReplication(replicas))]
        }
        Action::Move { file, through: Detour::Trash } => {
            let undelete = Change::Undelete { id: None, destination: None };
            vec![delete(file), Command::new(&path(file), undelete)]
        }
        Action::Move { file, through: Detour::Rename } => vec![
            rename(&path(file), &other, Some(RenameOptions::default())),
            rename(&other, &path(file), None),
        ],
        Action::Move { file, through: Detour::Link } => vec![
            Command::new(&path(file), Change::LinkTo(other.clone())),
            Command::purge(&path(file)),
            rename(&other, &path(file), None),
        ],
        _ => Vec::new(),
    }
}

pub fn path(file: u64) -> String {
    format!("/{file}")
}

/// Returns a path that only this request uses.
pub fn temporary_path(request: u64) -> String {
    format!("/t{request}")
}

fn delete(file: u64) -> Command {
    Command::new(&path(file), Change::Delete { is_recursive: false, purges: false })
}
