//! The queries that the comparison of the whole tree does not make.

use std::collections::BTreeSet;

use gfs_names::acl::{EXECUTE, READ, WRITE};
use gfs_names::inodes::{self, Error, Outcome};
use gfs_names::{Caller, FileId, Read, Reply, Summary};
use model::Random;

use super::{Rehearsal, commands};
use crate::lab::actions::pick;
use crate::lab::rehearsal::tree::{Id, Kind, ROOT, SNAPSHOTS};
use crate::lab::scripts::find;
use crate::witness::{Checked, require};

impl Rehearsal {
    /// Compares one random query with the model.
    pub(super) fn check_read(&self, random: &mut Random) -> Checked {
        let (caller, path) = (commands::caller(random), commands::existing(&self.tree, random));
        let id = self.tree.resolve(&Caller::superuser(), &path).and_then(|at| at.last());
        let (id, file) = id.zip(find(&self.state, &path)).ok_or("a listed path is missing")?;
        let user = caller.user.clone();
        let result = match random.below(7) {
            0 => self.check_summary(caller, &path, id),
            1 => self.check_rest_of_listing(&path, id, pick(&commands::NAMES, random)),
            _ if !self.tree.is_upgraded => Ok(()),
            2 => self.check_rights(caller, (id, file), path.contains(SNAPSHOTS)),
            3 => self.check_pages(caller, (id, file), 1 + random.below(3) as u32),
            4 => self.check_lookup(caller, (id, file), pick(&commands::NAMES, random)),
            5 => self.check_mount(&path, (id, file)),
            _ => self.check_staleness(random),
        };
        result.map_err(|why| format!("{user:?} reads {path}, which {why}"))
    }

    fn check_summary(&self, caller: Caller, path: &str, id: Id) -> Checked {
        let mut expected = Summary::default();
        let mut is_allowed = self.tree.resolve(&caller, path).is_some();
        for id in BTreeSet::from_iter(self.tree.below(id)) {
            let node = &self.tree.nodes[id];
            if node.is_directory() {
                expected.directories += 1;
                is_allowed &= node.grants(&caller, READ | EXECUTE);
            } else {
                expected.files += 1;
                expected.length += node.length;
                expected.space += node.length * u64::from(node.replication);
            }
        }
        let reply = self.read(caller, path, Read::Summary);
        let is_right =
            if is_allowed { reply == Reply::Summary(expected) } else { reply.is_refusal() };
        require!(is_right, "has {reply:?} instead of {expected:?}");
        Ok(())
    }

    fn check_rest_of_listing(&self, path: &str, id: Id, after: &str) -> Checked {
        let node = &self.tree.nodes[id];
        let reply = self.read(Caller::superuser(), path, Read::List(after.into()));
        let Reply::Listing(found, 0) = reply else { return Err("cannot be listed".into()) };
        let rest = node.entries.keys().filter(|name| name.as_str() > after);
        let is_right = !node.is_directory() || found.iter().map(|it| &it.name).eq(rest);
        require!(is_right, "lists {found:?} after {after}");
        Ok(())
    }

    /// Checks what a client of NFS may do with the bytes, and what it is told about that.
    fn check_rights(&self, caller: Caller, (id, file): (Id, FileId), is_frozen: bool) -> Checked {
        let node = &self.tree.nodes[id];
        let may = |wanted| node.grants(&caller, wanted);
        let reply = self.read_inode(caller.clone(), file, inodes::Read::MayRead);
        let may_read =
            node.kind == Kind::File && (node.is_owned_by(&caller) || may(READ) || may(EXECUTE));
        require!(reply.result.is_ok() == may_read, "answers a read with `{reply}`");
        let may_run = may(EXECUTE) && (node.is_directory() || node.mode & 0o111 != 0);
        let rights = [(READ, may(READ)), (WRITE, may(WRITE) && !is_frozen), (EXECUTE, may_run)];
        let expected: u8 = rights.iter().filter(|it| it.1).map(|it| it.0).sum();
        let granted = reply.own.after.map(|it| it.permissions);
        require!(granted == Some(expected), "grants {granted:?} instead of {expected}");
        let write =
            inodes::Read::MayWrite(inodes::RequestId { number: 1, ..Default::default() }, 0);
        let reply = self.read_inode(caller.clone(), file, write);
        let may_write = node.may_change_bytes(&caller) && !is_frozen;
        require!(reply.result.is_ok() == may_write, "answers a write with `{reply}`");
        Ok(())
    }

    /// Checks that the pages of a listing by number have each name once.
    fn check_pages(&self, caller: Caller, (id, file): (Id, FileId), count: u32) -> Checked {
        let node = &self.tree.nodes[id];
        let is_allowed = node.is_directory() && node.grants(&caller, READ);
        let mut unseen =
            BTreeSet::from_iter(node.entries.keys().map(String::as_str).chain([".", ".."]));
        let mut after = 0;
        loop {
            let reply = self.read_inode(caller.clone(), file, inodes::Read::List { after, count });
            require!(reply.result.is_ok() == is_allowed, "answers a listing with `{reply}`");
            let Ok(Outcome::Listing(entries, is_end)) = reply.result else { return Ok(()) };
            for entry in &entries {
                require!(unseen.remove(entry.name.as_str()), "lists {} again", entry.name);
            }
            require!(is_end == unseen.is_empty(), "ends its listing wrongly, before {unseen:?}");
            if is_end {
                return Ok(());
            }
            after = entries.last().ok_or("has an empty page")?.cookie;
        }
    }

    fn check_lookup(&self, caller: Caller, (id, file): (Id, FileId), name: &str) -> Checked {
        let node = &self.tree.nodes[id];
        let expected = match node.entries.get(name) {
            _ if !node.is_directory() => Err(Error::NotDirectory),
            _ if !node.grants(&caller, EXECUTE) => Err(Error::Denied),
            Some(entry) => Ok(Outcome::Found(self.numbers[entry])),
            None => Err(Error::NotFound),
        };
        let reply = self.read_inode(caller, file, inodes::Read::Lookup(name.into()));
        require!(reply.result == expected, "answers the lookup of {name} with `{reply}`");
        Ok(())
    }

    /// Checks that a mount finds a directory, and that no path leads out of an export.
    fn check_mount(&self, path: &str, (id, file): (Id, FileId)) -> Checked {
        let mount = |top: &str, rest: &str| {
            let scope = inodes::Scope { caller: Caller::superuser(), top: top.into(), volume: 0 };
            let query = inodes::Query { scope, file: 0, read: inodes::Read::Mount(rest.into()) };
            let reply = self.state.names().read_inode(&query, &self.state.table);
            reply.result.ok().and(reply.other.after).map(|it| it.file)
        };
        let expected = match self.tree.nodes[id].kind {
            Kind::Directory => Some(file),
            Kind::File => None,
            Kind::Symlink => return Ok(()),
        };
        require!(mount("/", path) == expected, "is not what a mount finds");
        require!(mount(path, "/../.") == expected, "does not confine its mounts");
        Ok(())
    }

    /// Checks that a number works only while its file has a path, and only in its own volume.
    fn check_staleness(&self, random: &mut Random) -> Checked {
        let any = self.numbers.iter().nth(random.below(self.numbers.len().max(1) as u64) as usize);
        let Some((id, &file)) = any else { return Ok(()) };
        let live = self.tree.below(ROOT);
        let tops = live.iter().flat_map(|it| self.tree.nodes[*it].snapshots.iter().flatten());
        let mut frozen = tops.flat_map(|(_, top)| self.tree.below(*top));
        let volume = u64::from(random.chance(1, 8));
        let works = volume == 0 && (live.contains(id) || frozen.any(|it| it == *id));
        let scope = inodes::Scope { caller: Caller::superuser(), top: "/".into(), volume };
        let query = inodes::Query { scope, file, read: inodes::Read::Attributes };
        let reply = self.state.names().read_inode(&query, &self.state.table);
        let expected = if works { Ok(Outcome::Done) } else { Err(Error::Stale) };
        require!(reply.result == expected, "leaves f{file} with `{reply}`");
        Ok(())
    }
}
