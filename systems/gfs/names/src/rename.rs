//! The two renames of HDFS.

use crate::command::RenameOptions;
use crate::deleted::Clock;
use crate::inode::Inode;
use crate::path;
use crate::refusal::{Result, refuse};
use crate::reply::Reply;
use crate::resolve::{Purpose, Resolved};
use crate::store::Namespace;

impl Namespace {
    /// Moves a path as `mv` does, but never overwrites.
    pub(crate) fn rename_or_decline(
        &mut self,
        from: &Resolved,
        to: &str,
        now: u64,
    ) -> Result<Reply> {
        let inside;
        let mut to = self.resolve(from.caller, to, Purpose::Create)?;
        if to.last().is_some_and(Inode::is_directory) && !from.names.is_empty() {
            inside = path::child(&to.path(), from.name());
            to = self.resolve(from.caller, &inside, Purpose::Create)?;
        }
        from.check_removal()?;
        to.check_addition()?;
        let (Some(source), Some(_)) = (from.last(), from.parent()) else {
            return Ok(Reply::Boolean(false));
        };
        self.check_no_snapshots(source)?;
        if from.names == to.names {
            return Ok(Reply::Boolean(true));
        }
        let is_free = to.last().is_none() && !to.names.starts_with(&from.names);
        let Some(parent) = to.parent().filter(|_| is_free) else {
            return Ok(Reply::Boolean(false));
        };
        self.check_move(source, &to)?;
        let moved = self.detach(from.name(), source, now);
        self.attach(parent.id, to.name(), moved, now);
        Ok(Reply::Boolean(true))
    }

    /// Moves a path to exactly another one.
    pub(crate) fn rename(
        &mut self,
        from: &Resolved,
        to: &str,
        options: RenameOptions,
        clock: Clock,
    ) -> Result<Reply> {
        let to = self.resolve(from.caller, to, Purpose::Create)?;
        if options.is_to_trash {
            self.check_deletion(from, usize::MAX)?
        } else {
            from.check_removal()?
        }
        to.check_addition()?;
        let (old, new) = (from.path(), to.path());
        let Some(source) = from.last() else {
            refuse!(FileNotFound, "rename source {old} is not found.");
        };
        if from.names.is_empty() {
            refuse!(Io, "rename source cannot be the root");
        }
        self.check_no_snapshots(source)?;
        if old == new {
            refuse!(FileAlreadyExists, "The source {old} and destination {new} are the same");
        }
        if to.names.starts_with(&from.names) {
            refuse!(Io, "Rename destination {new} is a directory or file under source {old}");
        }
        if to.names.is_empty() {
            refuse!(Io, "rename destination cannot be the root");
        }
        if let Some(replaced) = to.last() {
            if replaced.is_directory() != source.is_directory() {
                refuse!(Io, "Source {old} and destination {new} must both be directories");
            }
            if !options.overwrites {
                refuse!(FileAlreadyExists, "rename destination {new} already exists");
            }
            if replaced.children() > 0 {
                refuse!(Io, "rename destination directory is not empty: {new}");
            }
            // HDFS omits this check, so that anyone can replace any file in a sticky directory.
            to.check_removal()?;
            self.check_no_snapshots(replaced)?;
        }
        let Some(parent) = to.parent() else {
            refuse!(FileNotFound, "rename destination parent {new} not found.");
        };
        self.check_move(source, &to)?;
        if let Some(replaced) = to.last() {
            self.keep(&to, replaced, clock);
        }
        let moved = self.detach(from.name(), source, clock.now);
        self.attach(parent.id, to.name(), moved, clock.now);
        Ok(Reply::Done)
    }

    pub(crate) fn check_move(&self, source: &Inode, to: &Resolved) -> Result<()> {
        if to.parent().is_some_and(|parent| parent.id == source.parent) {
            return path::check_new_name(&to.names[..to.names.len() - 1], to.name());
        }
        self.check_room_to_move(to, source)?;
        let mut above = to.inodes.iter().take(to.names.len());
        if !self.snapshottable_in(source).is_empty()
            && above.any(|inode| self.snapshot_count(inode.id).is_some())
        {
            refuse!(
                Snapshot,
                "Unable to rename because {} has snapshottable descendant directories and {} is a \
                 descent of a snapshottable directory, and HDFS does not support nested \
                 snapshottable directory.",
                self.path_of(source.id),
                to.path()
            );
        }
        Ok(())
    }
}
