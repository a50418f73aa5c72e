//! The folder of a replica. A server and any number of commands can use it at the same time: each
//! holds its lock for one request, and opens the files again if another has changed them.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use bayou::{ReplicaId, State, Storage};
use node::health::Space;
use node::{Gate, Histogram};

use crate::error::{Error, Result, invalid};
use crate::files::{self, Files};
use crate::log::{Identity, Log};
use crate::peers::PeerVerdicts;
use crate::room;

/// The default limit for the steps of a write. Changing a row takes some dozens.
pub const MAX_STEPS: u32 = 100_000_000;

/// The age at which a temporary file is taken for that of a process which was killed.
const ABANDONED: Duration = Duration::from_secs(3_600);

/// The empty file that marks an outdated copy of a replica.
const SUPERSEDED: &str = "superseded";

/// The file with the highest term that another replica has shown, as a decimal number.
const MET_TERM: &str = "met-term";

/// No clock shows a higher term. This is half of the range, so many promotions can follow it.
const MAX_MET_TERM: u64 = 1 << 60;

pub type Replica = bayou::Replica<Files>;

pub struct Folder {
    pub path: PathBuf,
    /// The latencies of the reads and writes over HTTP.
    pub request_durations: Histogram,
    /// Their course in the last hour.
    pub load: node::admin::Load,
    pub peers: PeerVerdicts,
    /// The faults that a test injects.
    gate: Option<Gate>,
    /// The replica, with the versions that its files had after the last request.
    open: Mutex<Option<(Replica, Vec<i64>)>>,
}

/// Returns the identity of a new database.
pub fn new_identity(max_steps: u32) -> Result<Identity> {
    let mut bytes = [0; 8];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| Error::Failed("no random numbers".into()))?;
    let (database, sqlite) = (u64::from_le_bytes(bytes), rusqlite::version().into());
    Ok(Identity { database, max_steps, sqlite })
}

impl Folder {
    pub fn has_replica(path: &Path) -> bool {
        path.join(files::LOG).exists()
    }

    pub fn open(path: &Path) -> Result<Folder> {
        if !Folder::has_replica(path) {
            return Err(invalid(format!(
                "{} is no replica: name one with --data, or make one with the command create",
                path.display()
            )));
        }
        let folder = Folder {
            path: path.into(),
            request_durations: Histogram::default(),
            load: node::admin::Load::default(),
            peers: PeerVerdicts::default(),
            gate: None,
            open: Mutex::new(None),
        };
        folder.remove_leftovers().map(|()| folder)
    }

    /// Lets a test fill the disk through this file.
    pub fn with_gate(self, file: Option<&Path>) -> Result<Folder> {
        Ok(Folder { gate: file.map(Gate::open).transpose()?, ..self })
    }

    /// Checks that the disk has room for writes that add data.
    pub fn check_room(&self) -> Result<()> {
        room::check(&self.path, self.gate.as_ref())
    }

    /// Returns the free bytes of the disk, if it reports them.
    pub fn free_bytes(&self) -> Option<u64> {
        Some(Space::measure(&self.path, self.gate.as_ref()).ok()??.free)
    }

    /// Checks that no other copy of this replica is known to have made writes.
    pub fn check_is_current(&self) -> Result<()> {
        if self.path.join(SUPERSEDED).exists() { Err(Error::Superseded) } else { Ok(()) }
    }

    /// Stops the writes of every process that uses this folder, also after a restart.
    pub fn mark_superseded(&self) -> Result<()> {
        files::persist(files::temporary_file(&self.path)?, &self.path.join(SUPERSEDED))
    }

    /// Returns the highest term that another replica has shown. This one may have refused to follow
    /// it, and then has no other record of it.
    pub fn met_term(&self) -> Result<u64> {
        let path = self.path.join(MET_TERM);
        if !path.exists() {
            return Ok(0);
        }
        match String::from_utf8_lossy(&fs::read(&path)?).trim().parse() {
            Ok(term) if term <= MAX_MET_TERM => Ok(term),
            _ => Err(invalid(format!("{} has no valid term: delete it", path.display()))),
        }
    }

    /// Raises the [met term](Folder::met_term), unless this one is absurd. The caller holds the
    /// lock of the replica.
    pub fn note_term(&self, term: u64) -> Result<()> {
        if term > MAX_MET_TERM || self.met_term().is_ok_and(|met| met >= term) {
            return Ok(());
        }
        let mut file = files::temporary_file(&self.path)?;
        writeln!(file, "{term}")?;
        files::persist(file, &self.path.join(MET_TERM))
    }

    /// Removes the temporary files and folders of processes that were killed.
    pub fn remove_leftovers(&self) -> Result<()> {
        // A leftover only takes space, so errors do not matter.
        for file in fs::read_dir(&self.path)?.flatten() {
            let age = file.metadata().and_then(|it| it.modified()).map(|it| it.elapsed());
            let is_temporary = file.file_name().to_string_lossy().starts_with(files::TEMPORARY);
            if is_temporary && matches!(age, Ok(Ok(age)) if age > ABANDONED) {
                _ = fs::remove_file(file.path()).or_else(|_| fs::remove_dir_all(file.path()));
            }
        }
        Ok(())
    }

    /// Checks that a replica can be created here, and creates the folder.
    pub fn prepare(path: &Path) -> Result<()> {
        let fail = |why| invalid(format!("{}: {why}", path.display()));
        node::private::create_dir_all(path).map_err(|error| fail(error.to_string()))?;
        let mut names = fs::read_dir(path)?.flatten().map(|file| file.file_name());
        match names
            .all(|it| it.to_string_lossy().starts_with(files::TEMPORARY) || it == "lost+found")
        {
            true => files::sync_parent(path),
            false => Err(fail("the directory is not empty: name another with --data".into())),
        }
    }

    /// Creates a replica that knows no write yet. A crash leaves either that or none.
    pub fn create(path: &Path, identity: &Identity, id: ReplicaId) -> Result<Folder> {
        Folder::prepare(path)?;
        Folder::create_log(path, identity, id)
    }

    /// Creates the log of a replica that knows no write yet, beside any databases in the folder.
    pub fn create_log(path: &Path, identity: &Identity, id: ReplicaId) -> Result<Folder> {
        let log = files::temporary_file(path)?;
        Log::open(log.path())?.save(identity, &State::new(id), Vec::new())?;
        files::persist(log, &path.join(files::LOG))?;
        let folder = Folder::open(path)?;
        folder.with(|_| Ok(()))?;
        Ok(folder)
    }

    /// Builds a replica in a temporary folder, and then moves it here. A failure thus leaves
    /// nothing that looks like a replica. `build` must close the files.
    pub fn assemble<T>(path: &Path, build: impl FnOnce(&Path) -> Result<T>) -> Result<T> {
        Folder::prepare(path)?;
        let partial = tempfile::TempDir::with_prefix_in(files::TEMPORARY, path)?;
        let result = build(partial.path())?;
        for name in ["committed.db", "tentative.db", files::LOG] {
            fs::rename(partial.path().join(name), path.join(name))?;
            files::sync_parent(&path.join(name))?;
        }
        Ok(result)
    }

    /// Works on the replica while no other thread or process does.
    pub fn with<T>(&self, work: impl FnOnce(&mut Replica) -> Result<T>) -> Result<T> {
        let mut open = self.open.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let lock = File::open(&self.path)?;
        lock.lock()?;
        let is_current = |(replica, versions): &(Replica, Vec<i64>)| {
            replica.storage().versions().is_ok_and(|now| now == *versions)
        };
        let mut replica = match open.take().filter(is_current) {
            Some((replica, _)) => replica,
            None => self.load()?,
        };
        let result = work(&mut replica);
        // After a failure, only the files tell what has happened.
        if !matches!(result, Err(Error::Failed(_) | Error::Damaged(_))) {
            *open = replica.storage().versions().ok().map(|versions| (replica, versions));
        }
        result
    }

    /// Executes the writes that the databases lack.
    pub fn catch_up(&self) -> Result<()> {
        self.with(|replica| Ok(replica.catch_up()?))
    }

    fn load(&self) -> Result<Replica> {
        _ = self.check_room(); // It releases the ballast if SQLite needs that.
        let (state, files) = Files::open(&self.path)?;
        let is_same_sqlite = files.identity.sqlite == rusqlite::version();
        let mut replica = Replica::new(state, files);
        // An outdated copy sends no writes, and its log must keep the stranded ones.
        if !is_same_sqlite && self.check_is_current().is_ok() {
            // The new SQLite might execute an old write differently. No replica must do that for a
            // committed one, so those that lack one will get the data instead.
            // No command works before this is done, not even an export, so it makes no extra copy.
            replica.storage_mut().redoes_in_place = true;
            replica.truncate(0)?;
            replica.catch_up()?;
            drop(replica);
            let (state, mut files) = Files::open(&self.path)?;
            files.redoes_in_place = true;
            files.reset()?;
            let mut replica = Replica::new(state.clone(), files);
            replica.catch_up()?;
            let files = replica.storage_mut();
            files.identity.sqlite = rusqlite::version().into();
            files.save(&state, Vec::new())?;
            return self.load();
        }
        Ok(replica)
    }
}
