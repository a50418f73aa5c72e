//! The storage of a replica: three files of SQLite in one folder.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use bayou::{Change, Dependents, Execution, Footprint, State, Storage, View, Write, WriteId};
use rusqlite::{Connection, OpenFlags};
use tempfile::{Builder, NamedTempFile, TempDir};

use crate::digests;
use crate::error::{Error, Result, invalid};
use crate::log::{self, Identity, Log};
use crate::sql::database::{self, Database};
use crate::sql::moved_keys::MovedKeys;
use crate::sql::operation::Operation;
use crate::sql::reader::Reader;
use crate::sql::tentative::Undone;
use crate::sql::{connection, footprints, forgetting, terms};

pub const LOG: &str = "log.db";

/// The copy of another replica's committed database, until it is installed.
const STAGED: &str = "staged.db";

/// The beginning of the names of temporary files. Old ones are deleted, so no other program must
/// choose it.
pub const TEMPORARY: &str = "synod-bayou-partial-";

pub struct Files {
    /// They close first, because only a connection that can write merges SQLite's log into a file.
    readers: [Option<Reader>; 2],
    pub identity: Identity,
    pub tentative: Database,
    folder: PathBuf,
    pub log: Log,
    committed: Database,
    /// Whether the keys of the published state are stored. Each aborted redo undoes it again.
    has_noted_undo: bool,
    rebuild: Option<Rebuild>,
    /// Whether a redo does without a [`Rebuild`]. Readers then briefly miss the tentative rows.
    pub redoes_in_place: bool,
}

/// A redo that begins with a copy of the committed database. SQLite commits such a copy at once, so
/// the redo runs in a temporary file, and readers keep the tentative rows meanwhile.
struct Rebuild {
    /// The file that readers use.
    published: Database,
    _directory: TempDir,
}

/// Returns a private file that is deleted when it is dropped.
pub fn temporary_file(folder: &Path) -> Result<NamedTempFile> {
    Ok(NamedTempFile::with_prefix_in(TEMPORARY, folder)?)
}

/// Gives a complete file its name, durably.
pub fn persist(file: NamedTempFile, path: &Path) -> Result<()> {
    Ok(node::atomic_file::rename(file.as_file(), file.path(), path)?)
}

/// Makes the name of a file or folder durable.
pub fn sync_parent(path: &Path) -> Result<()> {
    Ok(node::atomic_file::sync_name(path)?)
}

pub fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

impl Files {
    pub fn open(folder: &Path) -> Result<(State, Files)> {
        let log = Log::open(&folder.join(LOG))?;
        let (identity, state) = log.load()?;
        let open = |view| Database::open(&database_file(folder, view), identity.max_steps);
        let (committed, tentative) = (open(View::Committed)?, open(View::Tentative)?);
        for database in [&committed, &tentative] {
            let is_revoked = terms::current(&database.connection)? < state.snapshot_term;
            if !is_revoked && database::position(&database.connection)? > state.known.commit {
                return Err(Error::Damaged("its log is older than its databases".into()));
            }
        }
        let (folder, readers) = (folder.into(), [None, None]);
        let files = Files {
            identity,
            tentative,
            folder,
            log,
            committed,
            readers,
            has_noted_undo: false,
            rebuild: None,
            redoes_in_place: false,
        };
        // Format 3 has no list of tables. A full disk must not stop reads, and a redo tries again.
        _ = files.moved_keys().watch_renames();
        Ok((state, files))
    }

    pub fn reader(&mut self, view: View) -> Result<&mut Reader> {
        match &mut self.readers[view as usize] {
            Some(reader) => Ok(reader),
            none => Ok(none.insert(Reader::open(&database_file(&self.folder, view))?)),
        }
    }

    pub fn moved_keys(&self) -> MovedKeys<'_> {
        MovedKeys { log: &self.log.connection, tentative: &self.tentative.connection }
    }

    /// Returns numbers that change whenever another process changes a file.
    pub fn versions(&self) -> Result<Vec<i64>> {
        let all = [&self.log.connection, &self.committed.connection, &self.tentative.connection];
        all.into_iter().map(connection::data_version).collect()
    }

    /// Returns the size of a database, with the pages that only its WAL has.
    pub fn bytes(&self, view: View) -> Result<u64> {
        let connection = match view {
            View::Committed => &self.committed.connection,
            View::Tentative => &self.tentative.connection,
        };
        let query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size";
        let bytes: i64 = connection.query_row(query, [], |row| row.get(0))?;
        Ok(bytes as u64)
    }

    fn note_undo(&mut self, undone: Undone<'_>) -> Result<()> {
        if !self.has_noted_undo {
            let (former, present) = (&self.tentative.connection, &self.committed.connection);
            self.moved_keys().note_undo(undone, terms::first_difference(former, present)?)?;
            self.has_noted_undo = true;
        }
        Ok(())
    }

    fn database(&mut self, view: View) -> &mut Database {
        match view {
            View::Committed => &mut self.committed,
            View::Tentative => &mut self.tentative,
        }
    }

    fn begin_rebuild(&mut self) -> Result<()> {
        // The name is fixed, so that killed processes leave at most one copy behind.
        let name = format!("{TEMPORARY}rebuild");
        _ = std::fs::remove_dir_all(self.folder.join(&name));
        let directory = Builder::new().prefix(&name).rand_bytes(0).tempdir_in(&self.folder)?;
        let file = database_file(directory.path(), View::Tentative);
        node::private::create(&file)?;
        connection::copy(&self.committed.connection, &mut open_image(&file)?)?;
        let copy = Database::open(&file, self.identity.max_steps)?;
        let published = std::mem::replace(&mut self.tentative, copy);
        self.rebuild = Some(Rebuild { published, _directory: directory });
        Ok(())
    }
}

fn open_image(image: impl AsRef<Path>) -> Result<Connection> {
    let opened = connection::open_existing(image.as_ref(), OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    opened.execute_batch("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF")?;
    Ok(opened)
}

/// Explains a failure of either copy of a [`Rebuild`].
fn copy_failure(error: Error) -> Error {
    let Error::Failed(why) = error else { return error };
    Error::Failed(format!(
        "a redo needs room for two copies of the database, and the next request tries again: {why}"
    ))
}

fn wrong_image() -> Error {
    invalid("the transfer has another database than it says: make a new one")
}

pub fn database_file(folder: &Path, view: View) -> PathBuf {
    folder.join(format!("{view}.db"))
}

impl Storage for Files {
    type Operation = Operation;
    type Image = NamedTempFile;
    type Error = Error;

    fn save(&mut self, state: &State, changes: Vec<Change<Operation>>) -> Result<()> {
        self.log.save(&self.identity, state, changes)
    }

    fn write(&self, id: &WriteId) -> Result<Write<Operation>> {
        self.log.tentative_write(id)
    }

    fn committed_write(&self, number: u64) -> Result<Write<Operation>> {
        self.log.committed_write(number)
    }

    fn digest(&self, number: u64) -> Result<Option<u64>> {
        self.log.digest(number)
    }

    fn image_digests(&self, image: &NamedTempFile, after: u64) -> Result<Vec<u64>> {
        let entries = open_image(image).and_then(|it| digests::after(&it, after));
        Ok(entries.map_err(|_| wrong_image())?.into_iter().map(|(_, digest)| digest).collect())
    }

    fn tentative_writes(&self) -> Result<Vec<WriteId>> {
        self.log.tentative_writes()
    }

    fn position(&self, view: View) -> Result<u64> {
        database::position(match view {
            View::Committed => &self.committed.connection,
            View::Tentative => &self.tentative.connection,
        })
    }

    fn term(&self, view: View) -> Result<u64> {
        Ok(terms::current(match view {
            View::Committed => &self.committed.connection,
            View::Tentative => &self.tentative.connection,
        })?)
    }

    fn executed(&self) -> Result<Vec<WriteId>> {
        self.tentative.executed()
    }

    fn execute(
        &mut self,
        view: View,
        write: &Write<Operation>,
        number: Option<u64>,
    ) -> Result<Execution> {
        let database = match view {
            View::Committed => &mut self.committed,
            View::Tentative => &mut self.tentative,
        };
        database.execute(write, number, &|id| self.log.is_committed_before(id, number))
    }

    fn confirm(&mut self, id: &WriteId, number: u64) -> Result<()> {
        self.tentative.confirm(id, number)
    }

    fn undo(&mut self) -> Result<()> {
        self.note_undo(Undone::All)?;
        if self.tentative.undo(&self.committed.connection, Undone::All)? {
            Ok(())
        } else {
            self.reset()
        }
    }

    fn footprints(
        &self,
        writes: impl Iterator<Item = Result<Write<Operation>>>,
    ) -> Result<Option<Vec<Footprint>>> {
        // One transaction for all writes takes the log's lock once.
        let _reading = self.log.connection.unchecked_transaction()?;
        footprints::find(&self.committed.connection, writes)
    }

    fn undo_dependents(&mut self, dependents: &Dependents) -> Result<bool> {
        // The other writes keep their keys, even if a full redo follows.
        if !dependents.writes.is_empty() {
            self.note_undo(Undone::Only(dependents))?;
        }
        self.tentative.undo(&self.committed.connection, Undone::Only(dependents))
    }

    fn reset(&mut self) -> Result<()> {
        self.note_undo(Undone::All)?;
        if !self.redoes_in_place && self.rebuild.is_none() && !self.executed()?.is_empty() {
            return self.begin_rebuild().map_err(copy_failure);
        }
        self.tentative.replace(&self.committed.connection)
    }

    fn publish(&mut self, view: View) -> Result<()> {
        self.database(view).publish()?;
        if view == View::Tentative {
            if let Some(mut rebuild) = self.rebuild.take() {
                rebuild.published.replace(&self.tentative.connection).map_err(copy_failure)?;
                self.tentative = rebuild.published;
                self.tentative.publish()?;
            }
            self.has_noted_undo = false;
            self.moved_keys().note_redo(|| Ok(self.log.load()?.1.known.vector))?;
        }
        Ok(())
    }

    /// Syncs SQLite's own log. A checkpoint would wait for the application's readers.
    fn flush(&mut self) -> Result<()> {
        let wal = self.folder.join("committed.db-wal");
        File::open(&wal)?.sync_all()?;
        sync_parent(&wal)
    }

    fn image(&self) -> Result<NamedTempFile> {
        let file = temporary_file(&self.folder)?;
        connection::copy(&self.committed.connection, &mut open_image(&file)?)?;
        let mut copy = open_image(&file)?;
        let addition = copy.transaction()?;
        digests::add(&addition, &self.log.digests(self.position(View::Committed)?)?)?;
        addition.commit()?;
        Ok(file)
    }

    fn stage(&mut self, image: NamedTempFile, position: u64) -> Result<()> {
        let opened = open_image(&image).map_err(|_| wrong_image())?;
        if database::position(&opened).ok() != Some(position) {
            return Err(wrong_image());
        }
        if forgetting::exists(&opened)? {
            log::note_forgetting(&self.log.connection)?;
        }
        let staged_digests = digests::after(&opened, 0)?;
        digests::remove_all(&opened)?;
        drop(opened);
        persist(image, &self.folder.join(STAGED))?;
        self.log.staged_digests = staged_digests;
        Ok(())
    }

    fn install(&mut self, position: u64) -> Result<()> {
        let staged = self.folder.join(STAGED);
        let image = connection::open_existing(&staged, OpenFlags::SQLITE_OPEN_READ_WRITE).ok();
        let image = image.filter(|it| database::position(it).ok() == Some(position));
        let missing =
            || Error::Damaged("committed.db lacks writes that its log has omitted".into());
        self.committed.replace(&image.ok_or_else(missing)?)?;
        self.flush()?;
        Ok(fs::remove_file(staged)?)
    }
}
