//! Statuses, listings and summaries.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::acl::{EXECUTE, READ, WRITE};
use crate::command::Caller;
use crate::contents::{FileId, Lengths};
use crate::inode::Inode;
use crate::limits::BATCH;
use crate::links::NameCounts;
use crate::path::SNAPSHOTS;
use crate::refusal::{Exception, Result, refuse};
use crate::reply::{Reply, Status, Summary};
use crate::resolve::{Purpose, Resolved};
use crate::store::{Namespace, Table, position};

impl Namespace {
    pub(crate) fn status(&self, name: &str, inode: Inode, contents: &impl Lengths) -> Status {
        self.status_on_page(name, inode, &mut NameCounts::default(), contents)
    }

    fn status_on_page(
        &self,
        name: &str,
        inode: Inode,
        counts: &mut NameCounts,
        contents: &impl Lengths,
    ) -> Status {
        Status {
            name: name.into(),
            file: inode.id,
            origin: inode.identity(),
            mode: inode.acl.mode,
            modified: inode.modified,
            accessed: inode.accessed,
            length: if inode.is_directory() { 0 } else { contents.length(inode.id) },
            layout: inode.layout(),
            children: inode.children(),
            has_acl: !inode.acl.entries.is_empty(),
            is_snapshottable: inode.is_directory() && self.snapshot_count(inode.id).is_some(),
            special: inode.special().cloned(),
            other_names: counts.get(self, &inode).saturating_sub(1),
            set_id: inode.unix.set_id,
            owner: inode.owner,
            group: inode.group,
        }
    }

    pub(crate) fn read_status(
        &self,
        caller: &Caller,
        path: &str,
        contents: &impl Lengths,
    ) -> Result<Reply> {
        let at = self.look_up(caller, path, Purpose::Read)?;
        let Some((inode, name)) = at.as_ref().and_then(|at| Some((at.last()?, at.name()))) else {
            refuse!(FileNotFound, "File does not exist: {path}");
        };
        let status = self.status("", inode.clone(), contents);
        Ok(Reply::Status(match name {
            SNAPSHOTS => Status { mode: 0o777, ..Status::default() },
            _ => status,
        }))
    }

    /// Returns the status of a file on which the caller has a permission.
    pub(crate) fn open(
        &self,
        caller: &Caller,
        path: &str,
        wanted: u8,
        contents: &impl Lengths,
    ) -> Result<Reply> {
        let purpose = if wanted == WRITE { Purpose::Write } else { Purpose::Read };
        let Some(at) = self.look_up(caller, path, purpose)?.filter(|at| at.last().is_some()) else {
            refuse!(FileNotFound, "File {path} not found.");
        };
        if wanted == WRITE && at.last().is_some_and(Inode::is_directory) {
            refuse!(
                FileAlreadyExists,
                "Cannot append to directory {path}; already exists as a directory."
            );
        }
        let file = at.file()?;
        at.check(wanted)?;
        Ok(Reply::Status(self.status("", file.clone(), contents)))
    }

    pub(crate) fn list(
        &self,
        at: &Resolved,
        after: &str,
        contents: &impl Lengths,
    ) -> Result<Reply> {
        let Some(inode) = at.last() else {
            refuse!(FileNotFound, "File {} does not exist.", at.path());
        };
        if !inode.is_directory() {
            return Ok(Reply::Listing([self.status("", inode.clone(), contents)].into(), 0));
        }
        at.check(READ | EXECUTE)?;
        if self.moment_of(inode.id).is_some() {
            let mut entries = self.children(inode.id, after).filter(|(name, _)| *name != after);
            let mut batch = Vec::new();
            let mut counts = NameCounts::default();
            while batch.len() < BATCH
                && counts.has_room()
                && let Some((name, inode)) = entries.next()
            {
                batch.push(self.status_on_page(name, inode, &mut counts, contents));
            }
            // An exact count would merge the whole directory for each batch.
            return Ok(Reply::Listing(batch, entries.take(BATCH).count() as u64));
        }
        // The value of a snapshot begins with its top, so both tables decode alike.
        let table = if at.name() == SNAPSHOTS { Table::Snapshots } else { Table::Children };
        let entries = self.named::<FileId>(table, inode.id, after).filter(|it| it.0 != after);
        let batch = Vec::from_iter(
            entries.take(BATCH).map(|(name, id)| self.status(name, self.inode(id), contents)),
        );
        let remaining = batch.get(BATCH - 1).map_or(0, |last| {
            let (prefix, last) = (table.key(inode.id, ""), table.key(inode.id, &last.name));
            self.tree.from(position(&last)).count_while(|key| key.starts_with(&prefix), usize::MAX)
                - 1
        });
        Ok(Reply::Listing(batch, remaining as u64))
    }

    pub(crate) fn summarize(&self, at: &Resolved, contents: &impl Lengths) -> Result<Reply> {
        let Some(top) = at.last().filter(|_| at.name() != SNAPSHOTS) else {
            refuse!(FileNotFound, "File does not exist: {}", at.path());
        };
        let (mut summary, mut shared) = (Summary::default(), BTreeSet::new());
        self.walk(top, &at.path(), &mut |visit| {
            if visit.inode.is_directory() {
                summary.directories += 1;
                return at.caller.check(READ | EXECUTE, visit.inode, visit.path);
            }
            if visit.inode.unix.is_shared && !shared.insert(visit.inode.id) {
                return Ok(());
            }
            let replication = visit.inode.layout().map_or(0, |layout| layout.replication);
            let length = contents.length(visit.inode.id);
            summary.files += 1;
            summary.length = summary.length.saturating_add(length);
            let space = length.saturating_mul(replication.into());
            summary.space = summary.space.saturating_add(space);
            Ok(())
        })?;
        Ok(Reply::Summary(summary))
    }

    /// Resolves a path. If an ancestor is a file, HDFS tells the superuser that there is no path.
    fn look_up<'a>(
        &self,
        caller: &'a Caller,
        path: &'a str,
        purpose: Purpose,
    ) -> Result<Option<Resolved<'a>>> {
        match self.resolve(caller, path, purpose) {
            Err(it) if caller.is_superuser && it.exception == Exception::AccessControl => Ok(None),
            resolved => resolved.map(Some),
        }
    }
}
