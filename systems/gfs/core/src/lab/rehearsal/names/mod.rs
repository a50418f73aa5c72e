//! Three users change a small namespace by path and by number. After each change, all that a client
//! can list must equal the reference model.

mod commands;
mod reads;
mod writes;

use std::collections::BTreeMap;

use gfs_names::acl::{EXECUTE, READ, WRITE};
use gfs_names::limits::{RESULT_RETENTION, RETENTION};
use gfs_names::{Caller, Change, FileId, Read, Reply, Status, inodes};
use model::Random;
use replica::Machine;

use super::tree::{Id, Kind, Node, ROOT, SNAPSHOTS, Tree};
use crate::lab::actions::pick;
use crate::lab::scripts::find;
use crate::metadata::{Applied, Command, Metadata};
use crate::witness::{Checked, require};
use commands::LAYOUT;

const STEPS: u64 = 80;

/// The number of files and directories at which a rehearsal ends. Copies double it.
const MAX_NODES: usize = 30;

struct Rehearsal {
    state: Metadata,
    tree: Tree,
    /// The number that the namespace has given to each node.
    numbers: BTreeMap<Id, FileId>,
    /// Each node as a client of NFS has last seen it, with its time of change.
    cached: BTreeMap<Id, (Node, u64)>,
    /// The changes by number that the namespace still remembers, with their results and times.
    recorded: Vec<(Command, Result<inodes::Outcome, inodes::Error>, u64)>,
    /// The first node since format 9. Snapshots from there on are no copies in the namespace.
    first_uncopied: Id,
}

pub fn rehearse(random: &mut Random, log: &mut Vec<String>) -> Checked {
    let mut rehearsal = Rehearsal {
        state: Metadata::default(),
        tree: Tree::new(),
        numbers: BTreeMap::new(),
        cached: BTreeMap::new(),
        recorded: Vec::new(),
        first_uncopied: Id::MAX,
    };
    rehearsal.state.apply(Command::UpgradeTo5, 0);
    let mode = pick(&[0o777, 0o1777], random);
    rehearsal.by_path(Caller::superuser(), "/", Change::SetPermission(mode), log)?;
    // Rehearsals differ in how much they use NFS. Some stay in format 1 for long.
    let by_number = random.below(3);
    let begins_format_9 = pick(&[0, 0, 0, STEPS / 2], random);
    for step in 0..STEPS {
        if step == begins_format_9 {
            log.push("format 9".into());
            rehearsal.state.apply(Command::UpgradeTo9, rehearsal.tree.now);
            rehearsal.first_uncopied = rehearsal.tree.nodes.len();
        }
        rehearsal.tree.now += random.below(2);
        if rehearsal.step(step, by_number, random, log)? {
            rehearsal.sweep()?;
            rehearsal.compare()?;
        }
        rehearsal.check_access(random)?;
        rehearsal.check_read(random)?;
        if rehearsal.tree.existing().len() > MAX_NODES {
            break;
        }
    }
    rehearsal.compare()?;
    rehearsal.state.check()?;
    rehearsal.state.check_parts(Metadata::default())
}

impl Rehearsal {
    /// Does one random thing. Returns `false` if that has certainly changed nothing.
    fn step(
        &mut self,
        step: u64,
        by_number: u64,
        random: &mut Random,
        log: &mut Vec<String>,
    ) -> Result<bool, String> {
        let caller = commands::caller(random);
        self.recorded.retain(|(.., time)| self.tree.now < time + RESULT_RETENTION);
        match random.below(44) {
            0 => {
                log.push("days pass".into());
                self.tree.now += pick(&[RETENTION / 2, RETENTION - 20], random);
            }
            1 => {
                let id = 1 + random.below(self.tree.deletions + 1);
                log.push(format!("purge deletion {id}"));
                self.state.apply(Command::Purge(vec![id]), self.tree.now);
                self.tree.trash.remove(&id);
            }
            2 => {
                log.push("minutes pass".into());
                self.tree.now += pick(&[RESULT_RETENTION / 2, RESULT_RETENTION - 20], random);
            }
            3 | 4 if self.tree.is_upgraded => self.write_twice(caller, step, random, log)?,
            5..8 if !self.recorded.is_empty() => {
                let (command, first, _) =
                    &self.recorded[random.below(self.recorded.len() as u64) as usize];
                log.push(format!("repeat {command}"));
                let reply = self.state.apply(command.clone(), self.tree.now);
                let is_same = matches!(reply, Applied::Inodes(it) if it.result == *first);
                require!(is_same, "the retry gets another result");
            }
            _ if random.chance(by_number, 4) && !self.tree.is_upgraded => {
                return self.by_path(caller, "/", Change::Upgrade, log);
            }
            _ if random.chance(by_number, 4) && self.tree.is_upgraded => {
                self.by_number(caller, step, random, log)?;
            }
            _ => {
                let (path, change) = commands::by_path(&self.tree, random);
                return self.by_path(caller, &path, change, log);
            }
        }
        Ok(true)
    }

    fn by_path(
        &mut self,
        caller: Caller,
        path: &str,
        change: Change,
        log: &mut Vec<String>,
    ) -> Result<bool, String> {
        log.push(format!("{}: {path} {change:?}", caller.user));
        let mut tree = self.tree.clone();
        let is_allowed = tree.change(&caller, path, &change).is_some();
        let (before, is_purge) = (self.state.names().clone(), change == Change::Purge);
        let command = gfs_names::Command { caller, now: tree.now, path: path.into(), change };
        let Applied::Names(reply, _) = self.state.apply(Command::Names(command), tree.now) else {
            return Err("the master fails".into());
        };
        let is_done = !reply.is_refusal() && (is_purge || reply != Reply::Boolean(false));
        require!(is_done == is_allowed, "the reply is `{reply}`");
        if is_allowed {
            self.tree = tree;
        } else {
            require!(*self.state.names() == before, "the refused command has changed something");
        }
        Ok(is_allowed)
    }

    fn by_number(
        &mut self,
        caller: Caller,
        step: u64,
        random: &mut Random,
        log: &mut Vec<String>,
    ) -> Checked {
        let (path, other, mut change) = commands::by_number(&self.tree, random);
        let number = |path: &str| find(&self.state, path).ok_or("a listed path is missing");
        if let inodes::Change::Rename { directory, .. } | inodes::Change::Link { directory, .. } =
            &mut change
        {
            *directory = number(&other)?;
        }
        let mut is_guard_wrong = false;
        if let inodes::Change::Set(_, guard) = &mut change
            && random.chance(1, 3)
        {
            let own =
                self.read_inode(Caller::superuser(), number(&path)?, inodes::Read::Attributes);
            let changed = own.own.after.ok_or("a listed file has no attributes")?.changed;
            *guard = Some(pick(&[changed, changed, changed.wrapping_sub(1), changed + 1], random));
            is_guard_wrong = *guard != Some(changed);
        }
        let top = if random.chance(1, 8) { "/a" } else { "/" };
        log.push(format!("{} in {top}: {path} {change:?} to {other}", caller.user));
        let node = |path: &str| self.tree.resolve(&Caller::superuser(), path)?.last();
        let exported = node(top).filter(|id| self.tree.nodes[*id].is_directory());
        let exported = exported.map(|id| self.tree.below(id)).unwrap_or_default();
        let is_inside =
            [&path, &other].iter().all(|it| node(it).is_some_and(|id| exported.contains(&id)));
        let mut tree = self.tree.clone();
        let is_allowed = is_inside
            && !is_guard_wrong
            && !path.contains(SNAPSHOTS)
            && tree.change_inode(&caller, (&path, &other), &change, LAYOUT.replication).is_some();
        let is_recorded = !exported.is_empty() && !matches!(change, inodes::Change::Prepare(_));
        let command = Command::Inodes(Box::new(inodes::Command {
            scope: inodes::Scope { caller, top: top.into(), volume: 0 },
            file: number(&path)?,
            id: inodes::RequestId { digest: step, ..Default::default() },
            now: tree.now,
            layout: LAYOUT,
            change,
        }));
        let Applied::Inodes(reply) = self.state.apply(command.clone(), tree.now) else {
            return Err("the master fails".into());
        };
        require!(reply.result.is_ok() == is_allowed, "the reply is `{reply}`");
        if is_allowed {
            self.tree = tree;
        }
        if is_recorded && top == "/" {
            self.recorded.push((command, reply.result, self.tree.now));
        }
        Ok(())
    }

    /// Applies the commands that are due, as the leader does.
    fn sweep(&mut self) -> Checked {
        let now = self.tree.now;
        self.tree.trash.retain(|_, deletion| deletion.expires > now);
        if let Some((_, command)) = self.state.due().filter(|(time, _)| *time <= now) {
            self.state.apply(command, now);
        }
        require!(self.state.due().is_none_or(|(time, _)| time > now), "a sweep leaves garbage");
        Ok(())
    }

    fn read(&self, caller: Caller, path: &str, read: Read) -> Reply {
        self.state
            .names()
            .query(&gfs_names::Query { caller, path: path.into(), read }, &self.state.table)
    }

    fn read_inode(&self, caller: Caller, file: FileId, read: inodes::Read) -> inodes::Reply {
        let scope = inodes::Scope { caller, top: "/".into(), volume: 0 };
        self.state.names().read_inode(&inodes::Query { scope, file, read }, &self.state.table)
    }

    /// Checks that a random user may read just what the model allows.
    fn check_access(&self, random: &mut Random) -> Checked {
        let (caller, path) = (commands::caller(random), commands::existing(&self.tree, random));
        let node = self.tree.resolve(&caller, &path).and_then(|at| at.last());
        let Some(node) = node.map(|id| &self.tree.nodes[id]) else {
            require!(self.read(caller, &path, Read::Status).is_refusal(), "{path} is not hidden");
            return Ok(());
        };
        let (is_file, wanted) = (node.kind == Kind::File, 1 + random.below(7) as u8);
        let may = |wanted| node.grants(&caller, wanted);
        let (read, is_allowed) = match random.below(5) {
            0 => (Read::OpenToRead, is_file && may(READ)),
            1 => (Read::OpenToWrite, is_file && may(WRITE) && !path.contains(SNAPSHOTS)),
            2 => (Read::List(String::new()), !node.is_directory() || may(READ | EXECUTE)),
            3 => (Read::Xattrs(Vec::new()), may(READ)),
            _ => (Read::CheckAccess(wanted), may(wanted)),
        };
        let reply = self.read(caller.clone(), &path, read.clone());
        require!(
            reply.is_refusal() != is_allowed,
            "{read:?} of {path} gives {} `{reply}`",
            caller.user
        );
        Ok(())
    }

    fn compare(&mut self) -> Checked {
        let names = self.tree.name_counts();
        let Reply::Status(root) = self.read(Caller::superuser(), "/", Read::Status) else {
            return Err("the root is missing".into());
        };
        self.compare_tree(ROOT, "", &root, &names)?;
        let Reply::Deleted(mut deleted) = self.read(Caller::superuser(), "/", Read::Deleted(None))
        else {
            return Err("the deletions cannot be listed".into());
        };
        deleted.sort_by_key(|deletion| deletion.id);
        let kept = self.tree.trash.clone();
        let found = Vec::from_iter(deleted.iter().map(|it| (it.id, &it.path)));
        require!(
            kept.iter().map(|(id, it)| (*id, &it.path)).eq(found.clone()),
            "it keeps {found:?}"
        );
        for (found, deletion) in deleted.iter().zip(kept.values()) {
            self.compare_node(deletion.top, &found.status, &names)?;
        }
        let mut existing = self.tree.existing();
        let snapshots = self.tree.below(ROOT).into_iter().map(|id| &self.tree.nodes[id].snapshots);
        for top in snapshots.flatten().flat_map(BTreeMap::values) {
            if *top >= self.first_uncopied {
                self.tree.below(*top).iter().for_each(|id| _ = existing.remove(id));
            }
        }
        let directories = existing.iter().filter(|id| self.tree.nodes[**id].is_directory()).count();
        let counts = ((existing.len() - directories) as u64, directories as u64);
        require!(self.state.names().counts() == counts, "it does not count {counts:?} inodes");
        Ok(())
    }

    fn compare_tree(&mut self, id: Id, path: &str, status: &Status, names: &[u32]) -> Checked {
        self.compare_node(id, status, names).map_err(|why| format!("{path}/ {why}"))?;
        let node = self.tree.nodes[id].clone();
        let own = if path.is_empty() { "/" } else { path };
        if !node.xattrs.is_empty() || self.tree.now.is_multiple_of(4) {
            let xattrs = node.xattrs.iter().map(|(name, it)| (name.clone(), it.clone().into()));
            let found = self.read(Caller::superuser(), own, Read::Xattrs(Vec::new()));
            require!(found == Reply::Xattrs(xattrs.collect()), "{own} has {found:?}");
        }
        if !node.is_directory() {
            return Ok(());
        }
        let snapshots = node.snapshots.as_ref().map(|all| (format!("{path}/{SNAPSHOTS}"), all));
        for (path, entries) in [(path.to_string(), &node.entries)].into_iter().chain(snapshots) {
            let own = if path.is_empty() { "/" } else { &path };
            let Reply::Listing(found, 0) =
                self.read(Caller::superuser(), own, Read::List(String::new()))
            else {
                return Err(format!("{own} cannot be listed"));
            };
            require!(found.iter().map(|it| &it.name).eq(entries.keys()), "{own} lists {found:?}");
            for (status, entry) in found.iter().zip(entries.values()) {
                self.compare_tree(*entry, &format!("{path}/{}", status.name), status, names)?;
            }
        }
        if self.tree.is_upgraded {
            self.compare_by_number(id, status.file).map_err(|why| format!("{own} {why}"))?;
        }
        Ok(())
    }

    fn compare_node(&mut self, id: Id, status: &Status, names: &[u32]) -> Checked {
        let node = &self.tree.nodes[id];
        let is_taken =
            self.numbers.iter().any(|(other, it)| (*other == id) != (*it == status.file));
        require!(!is_taken, "has the wrong number {}", status.file);
        self.numbers.insert(id, status.file);
        let is_same = status.is_directory() == node.is_directory()
            && (&status.owner, &status.group) == (&node.owner, &node.group)
            && status.mode | status.set_id == node.mode
            && status.has_acl != node.acl.is_empty()
            && (status.modified, status.length) == (node.modified, node.length)
            && status.layout.map_or(0, |layout| layout.replication) == node.replication
            && status.children as usize == node.entries.len()
            && status.other_names == names[id].saturating_sub(1)
            && status.is_snapshottable == node.snapshots.is_some();
        require!(is_same, "has {status:?} instead of {node:?} with {} names", names[id]);
        Ok(())
    }

    /// Checks the listing of NFS, and that a client's cache would notice every change.
    fn compare_by_number(&mut self, id: Id, file: FileId) -> Checked {
        let all = inodes::Read::List { after: 2, count: 9 };
        let reply = self.read_inode(Caller::superuser(), file, all);
        let (Ok(inodes::Outcome::Listing(entries, true)), Some(own)) =
            (reply.result, reply.own.after)
        else {
            return Err("cannot be listed by number".into());
        };
        let expected = &self.tree.nodes[id].entries;
        let found = BTreeMap::from_iter(entries.iter().map(|it| (&it.name, &it.attributes)));
        require!(found.keys().copied().eq(expected.keys()), "lists {entries:?} by number");
        let directories = expected.values().filter(|id| self.tree.nodes[**id].is_directory());
        require!(own.links as usize == 2 + directories.count(), "has {} links", own.links);
        for (id, attributes) in
            expected.values().copied().zip(found.into_values()).chain([(id, &own)])
        {
            require!(self.numbers.get(&id) == Some(&attributes.file), "lists another file");
            // NFS shows neither extended attributes nor the replication nor the right to snapshots.
            let node = self.tree.nodes[id].clone();
            let node = Node { xattrs: BTreeMap::new(), replication: 0, snapshots: None, ..node };
            if let Some((old, changed)) = self.cached.insert(id, (node.clone(), attributes.changed))
            {
                let least = changed + u64::from(old != node);
                require!(attributes.changed >= least, "hides a change of f{}", attributes.file);
            }
        }
        Ok(())
    }
}
