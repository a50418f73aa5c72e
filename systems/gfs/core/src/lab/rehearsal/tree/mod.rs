//! A reference model of the namespace: a plain tree, with the rules of HDFS and of Unix.
//!
//! It tells whether a change is allowed and what it leaves, but not which error refuses it. Nothing
//! is ever freed: a node exists while the root, a snapshot or a deletion leads to it.

mod by_number;
mod by_path;

use std::collections::{BTreeMap, BTreeSet};

use gfs_names::Caller;
use gfs_names::acl::{Class, EXECUTE, STICKY, WRITE};
use gfs_names::limits::RETENTION;

/// The index of a node.
pub type Id = usize;

pub const ROOT: Id = 0;
pub const SNAPSHOTS: &str = ".snapshot";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    File,
    Directory,
    Symlink,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Node {
    pub kind: Kind,
    pub owner: String,
    pub group: String,
    /// The permissions, the sticky bit and the set-ID bits.
    pub mode: u16,
    /// The named users and groups, and the file's own group without a name. With any of them, the
    /// middle bits of the mode are the mask.
    pub acl: BTreeMap<(Class, String), u8>,
    pub xattrs: BTreeMap<String, Vec<u8>>,
    pub modified: u64,
    pub length: u64,
    pub replication: u8,
    /// The number of an exclusive creation, until a change by number sets attributes.
    pub verifier: Option<u64>,
    pub entries: BTreeMap<String, Id>,
    /// The snapshots, if it allows them.
    pub snapshots: Option<BTreeMap<String, Id>>,
}

#[derive(Clone, Debug)]
pub struct Deletion {
    pub path: String,
    pub user: String,
    pub top: Id,
    pub expires: u64,
}

/// The namespace. A change that is refused may leave it in any state, so callers change a copy.
#[derive(Clone, Debug)]
pub struct Tree {
    pub nodes: Vec<Node>,
    /// The deletions by their numbers, from 1.
    pub trash: BTreeMap<u64, Deletion>,
    pub deletions: u64,
    pub is_upgraded: bool,
    /// The time of day, and that of the log.
    pub now: u64,
}

/// A path whose existing ancestors the caller may pass.
pub struct Place<'a> {
    names: Vec<&'a str>,
    /// The root, and the node of each name as far as they exist.
    chain: Vec<Id>,
}

/// Returns `None` unless a change is allowed.
fn allow(is_allowed: bool) -> Option<()> {
    is_allowed.then_some(())
}

impl Node {
    pub fn is_directory(&self) -> bool {
        self.kind == Kind::Directory
    }

    pub fn is_owned_by(&self, caller: &Caller) -> bool {
        caller.is_superuser || caller.user == self.owner
    }

    /// Returns whether the caller has all of some permissions, by the algorithm of POSIX.1e.
    pub fn grants(&self, caller: &Caller, wanted: u8) -> bool {
        let bits = |shift: u16| (self.mode >> shift & 7) as u8;
        let suffices = |granted: u8| granted & wanted == wanted;
        if self.is_owned_by(caller) {
            return caller.is_superuser || suffices(bits(6));
        }
        if let Some(granted) = self.acl.get(&(Class::User, caller.user.clone())) {
            return suffices(granted & bits(3));
        }
        let mut groups = Vec::new();
        for group in &caller.groups {
            groups.extend(self.acl.get(&(Class::Group, group.clone())));
            if *group == self.group {
                groups.push(self.acl.get(&(Class::Group, String::new())).unwrap_or(&7));
            }
        }
        if groups.is_empty() {
            return suffices(bits(0));
        }
        groups.into_iter().any(|granted| suffices(granted & bits(3)))
    }

    /// Takes away the set-ID bits of a program.
    fn disarm(&mut self) {
        if !self.is_directory() {
            self.mode &= if self.mode & 0o010 == 0 { !0o4000 } else { !0o6000 };
        }
    }
}

impl Place<'_> {
    pub fn last(&self) -> Option<Id> {
        self.chain.get(self.names.len()).copied()
    }

    fn parent(&self) -> Option<Id> {
        self.chain.get(self.names.len().checked_sub(1)?).copied()
    }

    /// Returns the deepest ancestor that exists.
    fn ancestor(&self) -> Id {
        self.parent().unwrap_or(self.chain[self.chain.len() - 1])
    }

    fn name(&self) -> &str {
        self.names.last().unwrap_or(&"")
    }

    fn path(&self) -> String {
        format!("/{}", self.names.join("/"))
    }
}

impl Tree {
    pub fn new() -> Tree {
        let mut tree = Tree {
            nodes: Vec::new(),
            trash: BTreeMap::new(),
            deletions: 0,
            is_upgraded: false,
            now: 0,
        };
        tree.make(Kind::Directory, "", "supergroup", 0o755);
        tree
    }

    pub fn resolve<'a>(&self, caller: &Caller, path: &'a str) -> Option<Place<'a>> {
        let names = Vec::from_iter(path.split('/').filter(|name| !name.is_empty()));
        let mut chain = vec![ROOT];
        for (depth, name) in names.iter().enumerate() {
            let parent = &self.nodes[chain[depth]];
            allow(parent.is_directory() && parent.grants(caller, EXECUTE))?;
            let next = match &parent.snapshots {
                Some(_) if *name == SNAPSHOTS => Some(&chain[depth]),
                Some(all) if depth > 0 && names[depth - 1] == SNAPSHOTS => all.get(*name),
                _ => parent.entries.get(*name),
            };
            let Some(&next) = next else { break };
            chain.push(next);
        }
        Some(Place { names, chain })
    }

    /// Returns a node and all below it, without snapshots. A file appears once for each name.
    pub fn below(&self, top: Id) -> Vec<Id> {
        let children = self.nodes[top].entries.values().flat_map(|child| self.below(*child));
        [top].into_iter().chain(children).collect()
    }

    /// Returns the nodes that exist.
    pub fn existing(&self) -> BTreeSet<Id> {
        let live = self.below(ROOT);
        let snapshots = live.iter().flat_map(|id| self.nodes[*id].snapshots.iter().flatten());
        let tops = snapshots.map(|(_, top)| *top).chain(self.trash.values().map(|it| it.top));
        tops.flat_map(|top| self.below(top)).chain(live.iter().copied()).collect()
    }

    /// Returns the number of entries for each node, in the directories that exist.
    pub fn name_counts(&self) -> Vec<u32> {
        let mut counts = vec![0; self.nodes.len()];
        for directory in self.existing() {
            self.nodes[directory].entries.values().for_each(|id| counts[*id] += 1);
        }
        counts
    }

    fn make(&mut self, kind: Kind, owner: &str, group: &str, mode: u16) -> Id {
        self.nodes.push(Node {
            kind,
            owner: owner.into(),
            group: group.into(),
            mode,
            acl: BTreeMap::new(),
            xattrs: BTreeMap::new(),
            modified: self.now,
            length: 0,
            replication: 0,
            verifier: None,
            entries: BTreeMap::new(),
            snapshots: None,
        });
        self.nodes.len() - 1
    }

    fn add(&mut self, caller: &Caller, parent: Id, name: &str, kind: Kind, mode: u16) -> Id {
        let group = self.nodes[parent].group.clone();
        let id = self.make(kind, &caller.user, &group, mode);
        self.attach(parent, name, id);
        id
    }

    fn attach(&mut self, parent: Id, name: &str, id: Id) {
        self.nodes[parent].entries.insert(name.into(), id);
        self.nodes[parent].modified = self.now;
    }

    fn detach(&mut self, at: &Place<'_>) -> Option<Id> {
        let parent = &mut self.nodes[at.parent()?];
        parent.modified = self.now;
        parent.entries.remove(at.name())
    }

    /// Removes a path. If it is kept, this user can restore it.
    fn remove(&mut self, at: &Place<'_>, keeper: Option<&Caller>) -> Option<()> {
        let top = self.detach(at)?;
        allow(!self.has_snapshots(top))?;
        self.below(top).into_iter().for_each(|id| self.nodes[id].snapshots = None);
        if let Some(caller) = keeper {
            self.deletions += 1;
            let (user, expires) = (caller.user.clone(), self.now + RETENTION);
            self.trash.insert(self.deletions, Deletion { path: at.path(), user, top, expires });
        }
        Some(())
    }

    /// Moves a path to one that is free, and whose parent exists.
    fn relocate(&mut self, from: &Place<'_>, to: &Place<'_>) -> Option<()> {
        let (source, parent) = (from.last()?, to.parent()?);
        allow(!to.names.starts_with(&from.names) && !self.has_snapshots(source))?;
        let nests = self.allows_snapshots(&self.below(source))
            && self.allows_snapshots(&to.chain[..to.names.len()]);
        allow(!nests || from.parent() == Some(parent))?;
        self.detach(from)?;
        self.attach(parent, to.name(), source);
        Some(())
    }

    fn has_snapshots(&self, top: Id) -> bool {
        self.below(top).iter().any(|id| self.nodes[*id].snapshots.iter().flatten().count() > 0)
    }

    fn allows_snapshots(&self, nodes: &[Id]) -> bool {
        nodes.iter().any(|id| self.nodes[*id].snapshots.is_some())
    }

    fn may_add(&self, caller: &Caller, at: &Place<'_>) -> Option<()> {
        allow(self.nodes[at.ancestor()].grants(caller, WRITE))
    }

    fn may_remove(&self, caller: &Caller, at: &Place<'_>) -> Option<()> {
        let (parent, last) = (at.parent()?, at.last()?);
        allow(self.nodes[parent].grants(caller, WRITE) && self.passes_sticky(caller, parent, last))
    }

    fn passes_sticky(&self, caller: &Caller, parent: Id, entry: Id) -> bool {
        let (parent, entry) = (&self.nodes[parent], &self.nodes[entry]);
        parent.mode & STICKY == 0 || parent.is_owned_by(caller) || entry.is_owned_by(caller)
    }
}
