//! Restores a backup: prepares the data folders of a new cluster that begins with its content.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use model::order::Order;
use model::{NodeId, NodeSet, Process};
use node::log::Identity;
use node::{Error, one_per_frame, private};
use protocols_order::multi_paxos::{self, MultiPaxos};
use protocols_order::raft::{self, Base, Members, Position, Raft};
use protocols_order::zab::{self, Zab};
use replica::{Command, Machine, Record, Replica, StatePart};
use store::etcd::Etcd;

use crate::backup::{Backup, HashCheck};
use crate::log;
use crate::order::StoreOrder;

/// The slot at which the log of a restored cluster begins: it has one command, whose effect is the
/// content of the backup. All founders restore the same backup, so they agree on that command.
const BEGIN: u64 = 1;

/// The endings of the names that show that a node or a cluster has used a folder.
const USED: [&str; 8] = [
    ".log",
    ".checkpoint",
    ".first",
    ".next",
    "member.json",
    "forced.json",
    "wal.json",
    "cluster.json",
];

/// A node of a new cluster whose data folder is prepared.
#[derive(Clone, Copy, Debug)]
pub struct Founder {
    /// The node.
    pub node: NodeId,
    /// The number of the cluster.
    pub cluster: u64,
    /// How many nodes found the cluster.
    pub founders: usize,
    /// The protocol that orders the commands.
    pub order: StoreOrder,
}

/// A folder that a restore fills. No node starts in it before [`NewFolder::finish`], even after a
/// crash. Dropping it earlier removes everything that the restore has added.
#[derive(Debug)]
pub struct NewFolder {
    path: PathBuf,
    /// The entries from before the restore, or `None` if the folder is new.
    before: Option<BTreeSet<PathBuf>>,
    is_finished: bool,
}

/// Prepares the data folder of a node of a new cluster.
///
/// # Errors
/// Fails if the backup cannot be read, or if the folder already has a log.
pub fn restore(file: &Path, data: &Path, founder: Founder) -> Result<(), Error> {
    let backup = Backup::read(file, HashCheck::Required)?;
    let folder = NewFolder::begin(data)?;
    folder.fill(&backup, None, founder)?;
    folder.finish()
}

impl NewFolder {
    /// Checks that a restore may use a folder. Changes nothing.
    ///
    /// # Errors
    /// Fails if the folder has the data of Synod or of etcd.
    pub fn check(path: &Path) -> Result<(), Error> {
        log::check_folder_with(path, "--nodes 3").map_err(Error::Log)?;
        let is_used = |file: &PathBuf| {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            // The numbers of the log's files begin with zeros, unlike the names of other logs.
            let is_own = |end: &&str| name == *end || name.starts_with('0') && name.ends_with(end);
            USED.iter().any(is_own)
        };
        let what = match entries(path).unwrap_or_default().into_iter().find(is_used) {
            None => return Ok(()),
            Some(file) if file.ends_with("cluster.json") => "a cluster: choose another --data",
            Some(_) => "the log of a node: choose another directory",
        };
        Err(Error::Config(format!("{} already has {what}", path.display())))
    }

    /// Creates a folder if necessary, and marks it as unfinished.
    ///
    /// # Errors
    /// Fails as [`NewFolder::check`] does, or if the folder cannot be written.
    pub fn begin(path: &Path) -> Result<NewFolder, Error> {
        NewFolder::check(path)?;
        let before = path.exists().then(|| entries(path)).transpose();
        let before = before.map_err(|error| unwritten(path, &error))?;
        node::log::create_dir(path).map_err(Error::Log)?;
        // Of two restores, only one creates the mark.
        let mark = private::options().write(true).create_new(true).open(path.join(log::RESTORING));
        mark.map_err(|error| unwritten(path, &error))?;
        let folder = NewFolder { path: path.to_owned(), before, is_finished: false };
        folder.sync().map(|()| folder)
    }

    /// Writes the log of a founder whose state is the content of a backup. Its segments go to
    /// `wal`, if that is given.
    ///
    /// # Errors
    /// Fails if the node is not one of the founders, or if the disk fails.
    pub fn fill(
        &self,
        backup: &Backup,
        wal: Option<&NewFolder>,
        founder: Founder,
    ) -> Result<(), Error> {
        let Founder { node: me, founders, order, .. } = founder;
        if me.index() >= founders || founders > NodeSet::CAPACITY {
            return Err(Error::Config(format!(
                "{me} is not one of the cluster's {founders} nodes"
            )));
        }
        order.check_nodes(founders)?;
        let (machine, folders) = (backup.state(), [self, wal.unwrap_or(self)].map(|it| &*it.path));
        let owner = Identity { cluster: founder.cluster, node: me.0, engine: order.into() };
        let voters = NodeSet::first(founders);
        let base_in = |term| Base {
            position: Position { index: BEGIN, term },
            members: Members::voting(voters),
        };
        match order {
            StoreOrder::Zab => {
                // No transaction may be of an epoch that its node has not promised.
                let (base, order) = (base_in(0), Zab::new(zab::Setup::new(me, voters)));
                prepare(machine, folders, owner, voters, order, zab::Record::Base(base), &base)
            }
            StoreOrder::Raft => {
                let base = base_in(1);
                let order = Raft::new(raft::Setup::new(me, founders));
                prepare(machine, folders, owner, voters, order, raft::Record::Base(base), &base)
            }
            StoreOrder::MultiPaxos => {
                let order = MultiPaxos::new(multi_paxos::Setup::new(me, founders));
                prepare(
                    machine,
                    folders,
                    owner,
                    voters,
                    order,
                    multi_paxos::Record::Base(BEGIN),
                    &BEGIN,
                )
            }
            _ => prepare_further(machine, folders, owner, founders, order),
        }
    }

    /// Lets nodes start in the folder.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn finish(mut self) -> Result<(), Error> {
        let removed = fs::remove_file(self.path.join(log::RESTORING));
        removed.map_err(|error| unwritten(&self.path, &error))?;
        self.is_finished = true;
        self.sync()
    }

    fn sync(&self) -> Result<(), Error> {
        let synced = File::open(&self.path).and_then(|folder| folder.sync_all());
        synced.map_err(|error| unwritten(&self.path, &error))
    }

    /// Removes what the restore has added. The mark goes last, so it stays if anything else does.
    fn undo(&self) -> io::Result<()> {
        let (mark, none) = (self.path.join(log::RESTORING), BTreeSet::new());
        let entries = entries(&self.path)?;
        let added = entries.difference(self.before.as_ref().unwrap_or(&none));
        for path in added.filter(|path| **path != mark) {
            if path.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
        }
        fs::remove_file(mark)?;
        if self.before.is_none() { fs::remove_dir(&self.path) } else { Ok(()) }
    }
}

impl Drop for NewFolder {
    fn drop(&mut self) {
        if !self.is_finished {
            _ = self.undo(); // The caller reports the error that ended the restore.
        }
    }
}

fn entries(folder: &Path) -> io::Result<BTreeSet<PathBuf>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}

fn unwritten(folder: &Path, error: &io::Error) -> Error {
    Error::Config(format!("cannot write to {}: {error}", folder.display()))
}

/// Writes the log for a protocol of the feature `all-engines`.
#[cfg(feature = "all-engines")]
fn prepare_further(
    state: &Etcd,
    folders: [&Path; 2],
    owner: Identity,
    nodes: usize,
    order: StoreOrder,
) -> Result<(), Error> {
    use protocols_bft::{HotStuff, Pbft};
    use protocols_viewstamped as viewstamped;

    use crate::further_orders::{self, byzantine_without_keys};

    let (me, all) = (NodeId(owner.node), NodeSet::first(nodes));
    if !order.is_byzantine() {
        let order = further_orders::viewstamped(me, nodes, None);
        let base = viewstamped::Base::of_backup(BEGIN);
        return prepare(state, folders, owner, all, order, viewstamped::Record::Base(base), &base);
    }
    let (setup, base) = (byzantine_without_keys(me, nodes), protocols_bft::Base::of_backup(BEGIN));
    if order == StoreOrder::Pbft {
        let begin = protocols_bft::Record::Base(base.clone());
        return prepare(state, folders, owner, all, Pbft::new(setup), begin, &base);
    }
    let begin = protocols_bft::Record::Base(base.clone());
    prepare(state, folders, owner, all, HotStuff::new(setup), begin, &base)
}

#[cfg(not(feature = "all-engines"))]
fn prepare_further(
    _: &Etcd,
    _: [&Path; 2],
    _: Identity,
    _: usize,
    order: StoreOrder,
) -> Result<(), Error> {
    order.check_is_built()
}

/// Writes the log of a node whose order begins at `base`, and whose state is that of `machine`.
fn prepare<O>(
    machine: &Etcd,
    [data, wal]: [&Path; 2],
    owner: Identity,
    founders: NodeSet,
    order: O,
    begin: O::Record,
    base: &O::Base,
) -> Result<(), Error>
where
    O: Order<Command = Command<<Etcd as Machine>::Command>>,
{
    let mut replica: Replica<O, Etcd> = Replica::new(NodeId(owner.node), founders, order);
    replica.recover(Record::Order(begin));
    let mut from = Some(bytes::Bytes::new());
    while let Some(place) = from {
        let (content, next) = machine.part(&place);
        let (sessions, time) = Default::default();
        let (slot, base) = (BEGIN, base.clone());
        let part =
            StatePart { slot, base, time, sessions, from: place, content, next: next.clone() };
        replica.recover(Record::State(part));
        from = next;
    }
    let records = one_per_frame(replica.checkpoint().records());
    node::log::create_from_checkpoint(data, wal, owner, records).map_err(Error::Log)
}
