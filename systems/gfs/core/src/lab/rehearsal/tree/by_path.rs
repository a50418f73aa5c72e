//! The changes by path, with the rules of HDFS.

use std::collections::{BTreeMap, BTreeSet};

use gfs_names::acl::{Class, EXECUTE, Entry, READ, STICKY, WRITE};
use gfs_names::{AclChange, Caller, Change, RenameOptions};

use super::{Id, Kind, Node, Place, SNAPSHOTS, Tree, allow};

impl Tree {
    /// Applies a change, or returns `None` if it must have no effect.
    pub fn change(&mut self, caller: &Caller, path: &str, change: &Change) -> Option<()> {
        match change {
            Change::Upgrade => self.is_upgraded = true,
            Change::Purge => {
                let is_below = |it: &str| {
                    format!("{it}/").starts_with(&format!("{}/", path.trim_end_matches('/')))
                };
                let is_own = |user: &str| caller.is_superuser || caller.user == user;
                self.trash.retain(|_, it| !(is_own(&it.user) && is_below(&it.path)));
            }
            Change::Undelete { id, destination } => {
                self.undelete(caller, path, *id, destination.as_deref())?;
            }
            Change::CloneTo(to) => self.clone_to(caller, path, to)?,
            _ => {
                let at = self.writable(caller, path)?;
                self.change_names(caller, &at, change)?;
            }
        }
        Some(())
    }

    fn writable<'a>(&self, caller: &Caller, path: &'a str) -> Option<Place<'a>> {
        allow(!path.contains(SNAPSHOTS))?;
        self.resolve(caller, path)
    }

    /// Resolves a path that is free, and that the caller may add.
    fn vacant<'a>(&self, caller: &Caller, path: &'a str) -> Option<Place<'a>> {
        let at = self.writable(caller, path)?;
        self.may_add(caller, &at)?;
        at.last().is_none().then_some(at)
    }

    fn change_names(&mut self, caller: &Caller, at: &Place<'_>, change: &Change) -> Option<()> {
        match *change {
            Change::MakeDirectories(mode) => {
                if let Some(id) = at.last() {
                    return allow(self.nodes[id].is_directory());
                }
                self.may_add(caller, at)?;
                let parent = self.make_ancestors(caller, at, Some(mode.masked));
                self.add(caller, parent, at.name(), Kind::Directory, mode.masked);
            }
            Change::Create { mode, layout, overwrites, creates_parents } => {
                self.may_add(caller, at)?;
                allow(creates_parents || at.parent().is_some())?;
                if let Some(old) = at.last().map(|id| &self.nodes[id]) {
                    allow(overwrites && !old.is_directory() && old.grants(caller, WRITE))?;
                    self.remove(at, Some(caller))?;
                }
                let parent = self.make_ancestors(caller, at, None);
                let id = self.add(caller, parent, at.name(), Kind::File, mode.masked & !STICKY);
                self.nodes[id].replication = layout.replication;
            }
            Change::MakeSpecial(_) => {
                self.may_add(caller, at)?;
                allow(at.last().is_none())?;
                self.add(caller, at.parent()?, at.name(), Kind::Symlink, 0o777);
                self.is_upgraded = true;
            }
            Change::LinkTo(ref to) => {
                let (id, to) = (at.last()?, self.vacant(caller, to)?);
                let node = &self.nodes[id];
                let is_plain = node.kind == Kind::File && node.mode & 0o6000 == 0;
                let may_link =
                    node.is_owned_by(caller) || (is_plain && node.grants(caller, READ | WRITE));
                allow(may_link && !node.is_directory())?;
                self.attach(to.parent()?, to.name(), id);
                self.is_upgraded = true;
            }
            Change::Rename(ref to, options) => self.rename(caller, at, to, options)?,
            Change::Delete { is_recursive, purges } => {
                self.may_empty(caller, at)?;
                allow(is_recursive || self.nodes[at.last()?].entries.is_empty())?;
                self.remove(at, (!purges).then_some(caller))?;
            }
            Change::Concat(ref sources) => {
                let files =
                    BTreeSet::from_iter(sources.iter().map(|it| self.resolve(caller, it)?.last()));
                allow(files.len() == sources.len())?;
                sources.iter().try_for_each(|source| self.concat(caller, at, source))?;
            }
            Change::AllowSnapshots
            | Change::DisallowSnapshots
            | Change::CreateSnapshot(_)
            | Change::RenameSnapshot(..)
            | Change::DeleteSnapshot(_) => self.change_snapshots(caller, at, change)?,
            _ => {
                self.is_upgraded |=
                    matches!(change, Change::SetPermission(mode) if mode & 0o6000 != 0);
                change_attributes(&mut self.nodes[at.last()?], caller, change, self.now)?;
            }
        }
        Some(())
    }

    /// Creates the missing ancestors of a path, and returns its parent.
    fn make_ancestors(&mut self, caller: &Caller, at: &Place<'_>, mode: Option<u16>) -> Id {
        let mut parent = at.ancestor();
        let mode = mode.unwrap_or(self.nodes[parent].mode) & 0o777 | 0o300;
        for name in at.names[..at.names.len() - 1].iter().skip(at.chain.len() - 1) {
            parent = self.add(caller, parent, name, Kind::Directory, mode);
        }
        parent
    }

    /// Checks that the caller may remove a path, and every entry below it.
    fn may_empty(&self, caller: &Caller, at: &Place<'_>) -> Option<()> {
        self.may_remove(caller, at)?;
        allow(self.below(at.last()?).into_iter().all(|id| {
            let mut entries = self.nodes[id].entries.values();
            entries
                .all(|it| self.nodes[id].grants(caller, 7) && self.passes_sticky(caller, id, *it))
        }))
    }

    fn rename(
        &mut self,
        caller: &Caller,
        from: &Place<'_>,
        to: &str,
        options: Option<RenameOptions>,
    ) -> Option<()> {
        let inside = format!("{to}/{}", from.name());
        let mut to = self.writable(caller, to)?;
        if options.is_none() && to.last().is_some_and(|id| self.nodes[id].is_directory()) {
            to = self.writable(caller, &inside)?;
        }
        self.may_remove(caller, from)?;
        self.may_add(caller, &to)?;
        if options.is_some_and(|it| it.is_to_trash) {
            self.may_empty(caller, from)?;
        }
        if from.names == to.names {
            return allow(options.is_none() && !self.has_snapshots(from.last()?));
        }
        if let Some(old) = to.last().map(|id| &self.nodes[id]) {
            let is_alike = old.is_directory() == self.nodes[from.last()?].is_directory();
            allow(options?.overwrites && is_alike && old.entries.is_empty())?;
            self.may_remove(caller, &to)?;
            self.remove(&to, Some(caller))?;
        }
        self.relocate(from, &to)
    }

    fn undelete(
        &mut self,
        caller: &Caller,
        path: &str,
        id: Option<u64>,
        to: Option<&str>,
    ) -> Option<()> {
        let mut own =
            self.trash.iter().filter(|it| caller.is_superuser || caller.user == it.1.user);
        let inside = format!("{}/", path.trim_end_matches('/'));
        let (number, _) = own.rfind(|(number, it)| match id {
            Some(id) => id == **number && format!("{}/", it.path).starts_with(&inside),
            None => it.path == path,
        })?;
        let deletion = self.trash.remove(&{ *number })?;
        let to = self.vacant(caller, to.unwrap_or(&deletion.path))?;
        let parent = self.make_ancestors(caller, &to, None);
        self.attach(parent, to.name(), deletion.top);
        Some(())
    }

    fn concat(&mut self, caller: &Caller, at: &Place<'_>, source: &str) -> Option<()> {
        let from = self.writable(caller, source)?;
        self.may_remove(caller, &from)?;
        let (target, source) = (&self.nodes[at.last()?], &self.nodes[from.last()?]);
        allow(target.kind == Kind::File && target.grants(caller, WRITE))?;
        allow(source.length > 0 && source.grants(caller, READ))?;
        allow(from.parent() == at.parent() && from.last() != at.last())?;
        let length = source.length;
        self.detach(&from)?;
        let target = &mut self.nodes[at.last()?];
        target.length += length;
        target.modified = self.now;
        Some(())
    }

    fn clone_to(&mut self, caller: &Caller, from: &str, to: &str) -> Option<()> {
        let (source, to) = (self.resolve(caller, from)?.last()?, self.vacant(caller, to)?);
        allow(self.below(source).into_iter().all(|id| {
            let node = &self.nodes[id];
            node.grants(caller, if node.is_directory() { READ | EXECUTE } else { READ })
        }))?;
        let top = self.copy(source, &mut BTreeMap::new());
        if !caller.is_superuser {
            let group = self.nodes[to.ancestor()].group.clone();
            for id in self.below(top) {
                let node = &mut self.nodes[id];
                node.owner.clone_from(&caller.user);
                node.group.clone_from(&group);
                node.mode &= !0o6000;
                node.xattrs.retain(|name, _| name.starts_with("user."));
            }
        }
        let parent = self.make_ancestors(caller, &to, None);
        self.attach(parent, to.name(), top);
        Some(())
    }

    /// Copies a tree. Names that share a file share its copy.
    fn copy(&mut self, id: Id, copies: &mut BTreeMap<Id, Id>) -> Id {
        if let Some(copy) = copies.get(&id) {
            return *copy;
        }
        let mut node = Node { snapshots: None, ..self.nodes[id].clone() };
        node.entries.values_mut().for_each(|entry| *entry = self.copy(*entry, copies));
        self.nodes.push(node);
        copies.insert(id, self.nodes.len() - 1);
        self.nodes.len() - 1
    }

    fn change_snapshots(&mut self, caller: &Caller, at: &Place<'_>, change: &Change) -> Option<()> {
        let id = at.last()?;
        allow(self.nodes[id].is_directory() && self.nodes[id].is_owned_by(caller))?;
        let mut snapshots = self.nodes[id].snapshots.take();
        match change {
            Change::AllowSnapshots => {
                let nests =
                    self.allows_snapshots(&at.chain) || self.allows_snapshots(&self.below(id));
                allow(caller.is_superuser && (snapshots.is_some() || !nests))?;
                snapshots.get_or_insert_default();
            }
            Change::DisallowSnapshots => {
                allow(caller.is_superuser && snapshots.take().is_none_or(|all| all.is_empty()))?;
            }
            Change::CreateSnapshot(name) => {
                self.nodes[id].modified = self.now;
                let top = self.copy(id, &mut BTreeMap::new());
                allow(snapshots.as_mut()?.insert(name.clone(), top).is_none())?;
            }
            Change::RenameSnapshot(old, new) => {
                let top = snapshots.as_mut()?.remove(old)?;
                allow(snapshots.as_mut()?.insert(new.clone(), top).is_none())?;
            }
            Change::DeleteSnapshot(name) => _ = snapshots.as_mut()?.remove(name)?,
            _ => unreachable!("It is a change of snapshots."),
        }
        self.nodes[id].snapshots = snapshots;
        Some(())
    }
}

fn change_attributes(node: &mut Node, caller: &Caller, change: &Change, now: u64) -> Option<()> {
    let (is_owner, may_write) = (node.is_owned_by(caller), node.grants(caller, WRITE));
    let is_sticky = node.is_directory() && node.mode & STICKY != 0;
    let may_label = |name: &str| {
        (caller.is_superuser || name.starts_with("user."))
            && if is_sticky { is_owner } else { may_write }
    };
    match change {
        Change::Truncate(length) => {
            allow(may_write && node.kind == Kind::File && *length <= node.length)?;
            if *length < node.length {
                node.length = *length;
                node.modified = now;
            }
        }
        Change::SetPermission(mode) => {
            allow(is_owner && (caller.is_superuser || mode & 0o6000 == 0))?;
            node.mode = *mode;
        }
        Change::SetOwner(owner, group) => {
            let stays = owner.as_ref().is_none_or(|it| *it == caller.user);
            let is_member = group.as_ref().is_none_or(|it| caller.groups.contains(it));
            allow(caller.is_superuser || (is_owner && stays && is_member))?;
            owner.iter().for_each(|owner| node.owner.clone_from(owner));
            group.iter().for_each(|group| node.group.clone_from(group));
            node.disarm();
        }
        Change::SetTimes(modified, _) => {
            allow(may_write)?;
            node.modified = modified.unwrap_or(node.modified);
        }
        Change::SetReplication(count) => {
            allow(may_write && node.kind == Kind::File)?;
            node.replication = *count;
        }
        Change::SetXattr { name, value, may_create, may_replace } => {
            let exists = node.xattrs.insert(name.clone(), value.to_vec()).is_some();
            allow(may_label(name) && if exists { *may_replace } else { *may_create })?;
        }
        Change::RemoveXattr(name) => allow(node.xattrs.remove(name).is_some() && may_label(name))?,
        Change::Acl(change) => {
            allow(is_owner)?;
            change_acl(node, change);
        }
        _ => unreachable!("No rehearsal draws {change:?}."),
    }
    Some(())
}

/// Sets or removes one named entry, or replaces or removes all.
fn change_acl(node: &mut Node, change: &AclChange) {
    let own_group = (Class::Group, String::new());
    let middle = (node.mode >> 3 & 7) as u8;
    let union = |node: &Node| node.acl.values().fold(0, |union, granted| union | granted);
    let key = |entry: &Entry| (entry.class, entry.name.clone());
    let middle = match change {
        AclChange::Modify(entries) => {
            node.acl.entry(own_group).or_insert(middle);
            node.acl.insert(key(&entries[0]), entries[0].permissions);
            union(node)
        }
        AclChange::Replace(entries) => {
            let [named, owner, group, others] = &entries[..] else { unreachable!("It has four.") };
            node.acl = [named, group].map(|entry| (key(entry), entry.permissions)).into();
            node.mode &= !0o707;
            node.mode |= u16::from(owner.permissions) << 6 | u16::from(others.permissions);
            union(node)
        }
        AclChange::Remove(entries) => match node.acl.remove(&key(&entries[0])) {
            Some(_) => union(node),
            None => middle,
        },
        _ => std::mem::take(&mut node.acl).remove(&own_group).unwrap_or(middle),
    };
    node.mode = node.mode & !0o070 | u16::from(middle) << 3;
}
