//! The commands of the namespace that the actions of simulated clients stand for.

use gfs_names::{Change, Command, RenameOptions};

use super::interface::{Action, Detour, Request};

/// Returns the commands of a request in their order, or none if it needs more than the namespace.
pub fn script(Request { id, action }: Request) -> Vec<Command> {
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
