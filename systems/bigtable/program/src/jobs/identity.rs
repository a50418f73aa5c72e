//! Finds the database of a node, and refuses a GFS or a lock service that does not belong to it.
//!
//! A database has a random number, and three places have it: the key `ROOT/database`, the name of
//! the folder `ROOT/NUMBER` in GFS, and a file of each node. They are written in the order folder,
//! key, file. No job runs before all three agree, so a folder without a key is empty, unless the
//! key was lost. A new database begins only if no place knows an old one.

use std::fmt::{self, Display};
use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::{fs, io};

use gfs_client::{Client, FileStatus};
use tokio::task::spawn_blocking;

use super::keys::{get, get_prefix, has_revision, last_read, put, revision_of, transaction};
use super::locks::{LockClient, LockError};

/// The version of the key and of the file.
pub const FORMAT: u64 = 1;

/// The name of the key below the root, and of the file in a node's folder.
const NAME: &str = "database";

/// The value of the key, and the content of the file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Identity {
    pub database: u64,
    /// The cluster whose servers serve it. Those of another one could not talk to them.
    pub cluster: u64,
}

/// The reason why a node has no database.
#[derive(Debug)]
pub enum Obstacle {
    /// A service does not answer, or another node was faster. A later attempt may succeed.
    Passing(String),
    /// Servers of another cluster hold locks, which end if those servers are dead.
    Occupied,
    /// The node must not run.
    Lasting(String),
}

/// The three places.
pub struct Places<'a> {
    pub root: &'a str,
    pub gfs: &'a Client,
    pub locks: &'a LockClient,
    /// The node's folder.
    pub data: PathBuf,
    pub cluster: u64,
}

impl Identity {
    /// Parses what `Display` has written.
    pub fn parse(text: &[u8]) -> Result<Identity, String> {
        let words = Vec::from_iter(str::from_utf8(text).unwrap_or_default().split(' '));
        let number = |index: usize| u64::from_str_radix(words.get(index)?, 16).ok();
        match (words[0], number(1), number(2), number(3)) {
            ("bigtable", Some(format), ..) if format > FORMAT => {
                Err(format!("it has format {format}, which needs a newer release"))
            }
            (.., Some(database), Some(cluster)) => Some(Identity { database, cluster })
                .filter(|identity| identity.to_string().as_bytes() == text)
                .ok_or_else(|| "it is damaged".into()),
            _ => Err("it is damaged, or belongs to another program".into()),
        }
    }

    /// Returns the folder of the database's files, which is also the prefix of its keys.
    pub fn folder(&self, root: &str) -> String {
        format!("{root}/{:016x}", self.database)
    }
}

impl Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("bigtable {FORMAT:x} {:016x} {:016x}", self.database, self.cluster);
        write!(f, "{text} {:08x}", crc32c::crc32c(text.as_bytes()))
    }
}

/// Returns the key that has the identity.
pub fn key(root: &str) -> String {
    format!("{root}/{NAME}")
}

/// Says that GFS lacks the folder of a database.
pub fn describe_missing_folder(folder: &str) -> String {
    format!(
        "GFS has no folder {folder}, where the lock service expects the tables. Check --gfs and \
         --root. If GFS has lost its data, restore a backup into a new database"
    )
}

/// Says that the lock service is at a lower revision than it has been.
pub fn describe_rollback(revision: u64, seen: u64) -> String {
    format!(
        "the lock service is at revision {revision}, but has been at {seen}: it runs from an older \
         copy of its data. Start it with its current data, or restore a backup into a new database"
    )
}

impl Places<'_> {
    /// Makes one attempt to find or to create the database.
    pub async fn attach(&self) -> Result<Identity, Obstacle> {
        let remembered = self.read_file()?.map(|identity| identity.database);
        // A database that has files by now had its key before, so the read below finds it.
        let used = self.in_gfs(used_folders).await?;
        let found = self.locks.transact(transaction(vec![], vec![get(&key(self.root))]), true);
        let Some(found) = last_read(found.await?).pop() else {
            return match remembered.into_iter().chain(used).next() {
                Some(database) => Err(Obstacle::Lasting(format!(
                    "the lock service does not know the database {}/{database:016x}. Check --locks \
                     and --root. If it has lost its data, restore a backup into a new database",
                    self.root
                ))),
                None => self.create().await,
            };
        };
        let identity = Identity::parse(&found.value).map_err(|why| {
            Obstacle::Lasting(format!("cannot use the key {}: {why}", key(self.root)))
        })?;
        if let Some(own) = remembered.filter(|own| *own != identity.database) {
            return Err(Obstacle::Lasting(format!(
                "this node has served the database {own:016x}, but the lock service has {:016x}. \
                 Check --locks and --root, or start the node with an empty folder",
                identity.database
            )));
        }
        if !self.in_gfs(move |gfs, root| gfs.exists(&identity.folder(root))).await? {
            return Err(Obstacle::Lasting(describe_missing_folder(&identity.folder(self.root))));
        }
        self.check_revision(identity).await?;
        let own = Identity { cluster: self.cluster, ..identity };
        if own != identity {
            self.take_over(own, found.mod_revision as u64).await?;
        }
        if remembered.is_none() {
            self.write_file(own)?;
        }
        Ok(own)
    }

    /// Refuses a lock service that is older than the files. It would repeat their names.
    async fn check_revision(&self, identity: Identity) -> Result<(), Obstacle> {
        let seen = self.in_gfs(move |gfs, root| last_session(gfs, &identity.folder(root))).await?;
        let read = transaction(vec![], vec![get(&key(self.root))]);
        match revision_of(&self.locks.transact(read, true).await?) {
            revision if revision < seen => {
                Err(Obstacle::Lasting(describe_rollback(revision, seen)))
            }
            _ => Ok(()),
        }
    }

    async fn create(&self) -> Result<Identity, Obstacle> {
        let database = RandomState::new().hash_one(std::process::id());
        let identity = Identity { database, cluster: self.cluster };
        let create = move |gfs: &Client, root: &str| {
            let folder = identity.folder(root);
            gfs.mkdirs(&folder).and_then(|()| gfs.set_permission(&folder, 0o700))
        };
        self.in_gfs(create).await?;
        if let Err(lost) = self.replace_key(identity, 0).await? {
            self.in_gfs(move |gfs, root| gfs.purge(&identity.folder(root), false)).await?;
            return Err(lost);
        }
        self.write_file(identity).map(|()| identity)
    }

    /// Makes this cluster the one that serves, if no server of the other one holds a lock. From
    /// then on, every job of those servers fails.
    async fn take_over(&self, own: Identity, revision: u64) -> Result<(), Obstacle> {
        let all = transaction(vec![], vec![get_prefix(&(own.folder(self.root) + "/"))]);
        if last_read(self.locks.transact(all, true).await?).iter().any(|key| key.lease != 0) {
            return Err(Obstacle::Occupied);
        }
        self.replace_key(own, revision).await?
    }

    /// Writes the key if it has this revision. The inner error means that it was not written.
    async fn replace_key(
        &self,
        identity: Identity,
        revision: u64,
    ) -> Result<Result<(), Obstacle>, Obstacle> {
        let key = key(self.root);
        let write = put(&key, identity.to_string(), 0);
        let swap = transaction(vec![has_revision(&key, revision)], vec![write]);
        let is_written = self.locks.transact(swap, false).await?.succeeded;
        Ok(is_written.then_some(()).ok_or(Obstacle::Passing("another node was faster".into())))
    }

    async fn in_gfs<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Client, &str) -> Result<T, gfs_client::Error> + Send + 'static,
    ) -> Result<T, Obstacle> {
        use gfs_client::Error::{Unavailable, Unknown};
        let (gfs, root) = (self.gfs.clone(), self.root.to_string());
        let done = spawn_blocking(move || work(&gfs, &root)).await;
        done.expect("The client of GFS does not panic.").map_err(|error| match error {
            Unavailable(_) | Unknown(_) => Obstacle::Passing(format!("GFS: {error}")),
            _ => Obstacle::Lasting(format!("cannot use {} in GFS: {error}", self.root)),
        })
    }

    fn read_file(&self) -> Result<Option<Identity>, Obstacle> {
        match fs::read(self.data.join(NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(self.unusable(error)),
            Ok(text) => Identity::parse(&text).map(Some).map_err(|why| self.unusable(why)),
        }
    }

    fn write_file(&self, identity: Identity) -> Result<(), Obstacle> {
        let text = identity.to_string();
        node::data_folder::replace(&self.data, NAME, text.as_bytes())
            .map_err(|it| self.unusable(it))
    }

    fn unusable(&self, why: impl Display) -> Obstacle {
        let file = self.data.join(NAME);
        Obstacle::Lasting(format!(
            "cannot use {}: {why}. The folder has no rows, so the node can start with an empty one",
            file.display()
        ))
    }
}

impl From<LockError> for Obstacle {
    fn from(error: LockError) -> Obstacle {
        match error {
            LockError::Denied(why) => Obstacle::Lasting(format!(
                "the lock service refuses this node: {why}. Check --locks-user, its password and \
                 its permissions"
            )),
            LockError::Unavailable(why) => Obstacle::Passing(format!("the lock service: {why}")),
            LockError::NoLease => Obstacle::Passing("the lock service misses a lease".into()),
        }
    }
}

/// Returns the highest revision in the name of a log. A log is `SESSION-NUMBER`, and a session is
/// the revision of a server's lock.
fn last_session(gfs: &Client, folder: &str) -> Result<u64, gfs_client::Error> {
    let mut files = list(gfs, &format!("{folder}/logs"))?;
    files.extend(list(gfs, &format!("{folder}/metadata-logs"))?);
    Ok(files.iter().filter_map(|it| it.name.split('-').next()?.parse().ok()).max().unwrap_or(0))
}

fn list(gfs: &Client, path: &str) -> Result<Vec<FileStatus>, gfs_client::Error> {
    match gfs.list(path) {
        Err(error) if error.is_not_found() => Ok(Vec::new()),
        entries => entries,
    }
}

/// Returns the numbers of the databases that have files below the root.
fn used_folders(gfs: &Client, root: &str) -> Result<Vec<u64>, gfs_client::Error> {
    let mut used = Vec::new();
    for entry in list(gfs, root)?.into_iter().filter(|entry| entry.name.len() == 16) {
        if let Ok(database) = u64::from_str_radix(&entry.name, 16)
            && !list(gfs, &format!("{root}/{}", entry.name))?.is_empty()
        {
            used.push(database);
        }
    }
    Ok(used)
}
