//! Finds the database of a node, and refuses a GFS or a lock service that does not belong to it.
//!
//! A database has a random number, and three places have it: the key `ROOT/database`, the name of
//! the folder `ROOT/NUMBER` in GFS, and a file of each node. They are written in the order folder,
//! key, file. No job runs before all three agree, so a folder without a key is empty, unless the
//! key was lost. A new database begins only if no place knows an old one. Only the founder writes
//! the key, so another member with a wrong flag never serves a database of its own.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use model::Random;

use super::files;
use super::identity::{self, Identity};
use super::refusal::{Refusal, Remedy};
use super::request::{
    Comparison, Error, ErrorKind, FileRequest, LockRequest, Operation, Request, Response,
    Transacted, Transaction,
};
use super::script::{Halt, Script};
use super::setup::{Setup, Standing};
use crate::descriptor::Folder;
use crate::mutant::Mutant;

/// The digits in the name of a database's folder.
const NUMBER_DIGITS: usize = 16;

/// One attempt to find, create or recover the database.
pub struct Search<'a, 'b> {
    pub setup: &'a Setup,
    pub script: Script<'b>,
}

/// The result of a search.
pub struct Found {
    pub identity: Identity,
    /// Whether this search has rebuilt its keys.
    pub is_recovered: bool,
}

impl Search<'_, '_> {
    pub fn run(&mut self, random: &mut Random) -> Result<Found, Halt> {
        let Setup { lost, remembered, .. } = *self.setup;
        let remembered = remembered.map(|it| it.database).filter(|it| Some(*it) != lost);
        // A database that has files by now had its key before, so the read below finds it.
        let used = self.used_folders()?;
        let (found, revision) = self.read_identity()?;
        // The number that a database has in GFS, after the recoveries that have renamed it. The
        // late requests of a server can create an earlier folder again.
        let current = |database: u64| {
            let later = used.iter().copied().filter(|it| identity::leads_to(database, *it));
            later.max_by_key(|it| it.wrapping_sub(database)).unwrap_or(database)
        };
        let identity = match (found, lost) {
            (_, Some(lost))
                if found.is_none_or(|it| it.database == lost || current(it.database) == lost) =>
            {
                self.check_founder()?;
                let identity = self.recover(lost, current(lost), revision)?;
                return Ok(Found { identity, is_recovered: true });
            }
            // The lock service runs from a copy that is older than a recovery.
            (Some(it), _) if current(it.database) != it.database => {
                return Err(self.unknown(current(it.database)));
            }
            // Each recovery has added 1 to the number.
            (Some(it), Some(lost)) if it.database.wrapping_sub(lost) > it.epoch => {
                return Err(Halt::Refusal(Refusal::new(format!(
                    "--recover names {lost:016x}, but the lock service has the database {:016x}",
                    it.database
                ))));
            }
            (Some(identity), _) => self.adopt(identity, revision, remembered)?,
            (None, _) => {
                if let Some(database) = remembered.or(used.first().copied()).map(current)
                    && self.setup.mutant != Some(Mutant::FoundsAgain)
                {
                    return Err(self.unknown(database));
                }
                self.check_founder()?;
                self.create(random)?
            }
        };
        Ok(Found { identity, is_recovered: false })
    }

    /// Checks the database that the key with this revision names, and makes it the node's own.
    fn adopt(
        &mut self,
        identity: Identity,
        revision: u64,
        remembered: Option<u64>,
    ) -> Result<Identity, Halt> {
        if let Some(own) = remembered.filter(|own| *own != identity.database) {
            let text = format!(
                "this node has served the database {own:016x}, but the lock service has {:016x}. \
                 Check --locks and --root, or start the node with an empty directory",
                identity.database
            );
            return Err(Refusal { text, remedy: Some(Remedy::EmptyDirectory) }.into());
        }
        let folder = identity.folder(&self.setup.root);
        if self.try_gfs(&folder, FileRequest::Status)?.is_none() {
            return Err(Refusal::missing_folder(&folder).into());
        }
        self.check_revision(identity)?;
        let own = Identity { cluster: self.setup.cluster, ..identity };
        if own != identity {
            // From the swap on, every job of the other cluster's servers fails.
            self.check_founder()?;
            self.check_unoccupied(own.database)?;
            self.swap_identity(own, revision, Vec::new())?.ok_or_else(outrun)?;
        }
        if remembered.is_none() {
            self.remember(own)?;
        }
        Ok(own)
    }

    fn create(&mut self, random: &mut Random) -> Result<Identity, Halt> {
        let database = self.script.note(|| random.bits());
        let identity = Identity { database, cluster: self.setup.cluster, epoch: 0 };
        let folder = identity.folder(&self.setup.root);
        self.gfs(&folder, FileRequest::MakeDirectories)?;
        self.gfs(&folder, FileRequest::Protect)?;
        if self.swap_identity(identity, 0, Vec::new())?.is_none() {
            self.gfs(&folder, FileRequest::Delete)?;
            return Err(outrun());
        }
        self.remember(identity)?;
        Ok(identity)
    }

    /// Refuses a lock service that is older than the files. It would repeat their names.
    fn check_revision(&mut self, identity: Identity) -> Result<(), Halt> {
        let seen = self.last_session(&identity.folder(&self.setup.root))?;
        let read = Operation::Get(identity::key(&self.setup.root));
        let revision = identity.first_revision() + self.transact(vec![read])?.revision;
        if revision < seen {
            return Err(Refusal::rollback(identity.database, revision, seen).into());
        }
        Ok(())
    }

    /// Fails unless this node may give its cluster a database.
    fn check_founder(&self) -> Result<(), Halt> {
        let missing = format!("{} has no database of this node's cluster", self.setup.root);
        let advice = "--gfs, --locks and --root must be those of the other servers";
        match self.setup.standing {
            Standing::Founder => Ok(()),
            Standing::Joiner if self.setup.lost.is_none() => Err(Refusal::new(format!(
                "{missing}. {advice}. If their cluster is new, join it with an empty directory"
            ))
            .into()),
            _ => Err(Halt::failed(format!("{missing}, so it waits for n0. {advice}"))),
        }
    }

    /// Fails if any server of a database holds a lock.
    pub fn check_unoccupied(&mut self, database: u64) -> Result<(), Halt> {
        let all = Operation::GetPrefix(identity::folder(&self.setup.root, database) + "/");
        if self.transact(vec![all])?.keys.iter().any(|key| key.lease.is_some()) {
            return Err(Halt::Occupied);
        }
        Ok(())
    }

    /// Refuses a lock service that lacks a database of GFS.
    pub fn unknown(&self, database: u64) -> Halt {
        let folder = identity::folder(&self.setup.root, database);
        let why = format!("the lock service does not know the database {folder}");
        Refusal::needs_recovery(&why, database).into()
    }

    /// Returns the identity in the lock service, and the revision of its key or 0.
    fn read_identity(&mut self) -> Result<(Option<Identity>, u64), Halt> {
        let key = identity::key(&self.setup.root);
        let Some(found) = self.transact(vec![Operation::Get(key.clone())])?.keys.pop() else {
            return Ok((None, 0));
        };
        match Identity::parse(&found.value) {
            Ok(identity) => Ok((Some(identity), found.revision)),
            Err(why) => Err(Refusal::new(format!("cannot use the key {key}: {why}")).into()),
        }
    }

    /// Writes the identity and further keys, if the key of the identity has this revision. Returns
    /// the identity if the key has it afterwards.
    pub fn swap_identity(
        &mut self,
        identity: Identity,
        revision: u64,
        mut operations: Vec<Operation>,
    ) -> Result<Option<Identity>, Halt> {
        let (key, text) = (identity::key(&self.setup.root), identity.to_string());
        operations.insert(0, Operation::Put(key.clone(), text.clone().into(), None));
        let comparisons = vec![Comparison::Revision(key.clone(), revision)];
        let swap = Operation::Nested(Transaction { comparisons, operations });
        let after = self.transact(vec![swap, Operation::Get(key)])?.keys;
        Ok(after.iter().any(|key| key.value == text).then_some(identity))
    }

    pub fn remember(&mut self, identity: Identity) -> Result<(), Halt> {
        self.script.ask(Request::Remember(identity))?.map_err(|it| Refusal::new(it.text))?;
        Ok(())
    }

    /// Returns the highest revision in the name of a log.
    pub fn last_session(&mut self, folder: &str) -> Result<u64, Halt> {
        let mut names = self.list(&format!("{folder}/{}", Folder::Logs.name()))?;
        names.extend(self.list(&format!("{folder}/{}", Folder::MetadataLogs.name()))?);
        Ok(files::last_session(&names))
    }

    /// Returns the numbers of the databases that have files below the root.
    fn used_folders(&mut self) -> Result<Vec<u64>, Halt> {
        let (root, mut used) = (&self.setup.root, Vec::new());
        for name in self.list(root)?.into_iter().filter(|name| name.len() == NUMBER_DIGITS) {
            if let Ok(database) = u64::from_str_radix(&name, 16)
                && !self.list(&format!("{root}/{name}"))?.is_empty()
            {
                used.push(database);
            }
        }
        Ok(used)
    }

    /// Returns the names in a folder, which need not exist.
    pub fn list(&mut self, path: &str) -> Result<Vec<String>, Halt> {
        match self.try_gfs(path, FileRequest::List)? {
            Some(Response::Names(names)) => Ok(names),
            Some(_) => Err(Halt::unexpected()),
            None => Ok(Vec::new()),
        }
    }

    fn gfs(&mut self, path: &str, request: FileRequest) -> Result<Response, Halt> {
        self.script.ask_gfs(path, request)?.map_err(|error| self.explain_gfs(&error))
    }

    /// Returns the response of GFS, or `None` if the path does not exist.
    pub fn try_gfs(&mut self, path: &str, request: FileRequest) -> Result<Option<Response>, Halt> {
        match self.script.ask_gfs(path, request)? {
            Ok(response) => Ok(Some(response)),
            Err(error) if error.kind == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(self.explain_gfs(&error)),
        }
    }

    fn explain_gfs(&self, error: &Error) -> Halt {
        if error.kind == ErrorKind::Unavailable {
            return Halt::failed(format!("GFS: {error}"));
        }
        Refusal::new(format!("cannot use {} in GFS: {error}", self.setup.root)).into()
    }

    fn transact(&mut self, operations: Vec<Operation>) -> Result<Transacted, Halt> {
        let transaction = Transaction { comparisons: Vec::new(), operations };
        match self.script.ask_locks(LockRequest::Transact(transaction))? {
            Ok(Response::Transacted(result)) => Ok(result),
            Ok(_) => Err(Halt::unexpected()),
            Err(error) if error.kind == ErrorKind::Refused => Err(Refusal::new(format!(
                "the lock service refuses this node: {error}. Check --locks-user, its password and \
                 its permissions"
            ))
            .into()),
            Err(error) => Err(Halt::failed(format!("the lock service: {error}"))),
        }
    }
}

/// Returns the failure of a node whose work another one has done first.
pub fn outrun() -> Halt {
    Halt::failed("another node was faster")
}
