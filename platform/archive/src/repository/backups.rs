//! Stores and fetches backups. An increment is the difference from its parent, so storing one
//! fetches that parent, and so checks all that it will need.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tempfile::tempfile;

use super::key::random;
use super::objects::{Repository, Transfer, damaged, is_damage};
use super::parallel::{self, BLOCKS};
use super::{delta, unchained};
use crate::change::{Mark, Moment};
use crate::origin::Origin;

/// The directory of all backups.
pub const BACKUPS: &str = "backups";

/// The warning of a backup that a node could not restore.
const FAILED: &str = "it has failed its verification";

/// The most backups in a chain. A restore copies its file once for each.
const MAX_CHAIN: usize = 30;

/// The time by which a backup may be ahead of this machine's clock. A later one counts as broken,
/// because it would pass for the last one until its time has come.
pub const CLOCK_ERROR: Duration = Duration::from_mins(15);

/// The metadata of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The time of its state, or when it began.
    pub time: Moment,
    /// The mark of a *base*, which changes continue, and which only a replay can read.
    pub mark: Option<Mark>,
    /// What it has, for people.
    pub contents: String,
    /// The flags that have chosen a part of the cluster. All backups of a repository have the same.
    #[serde(default)]
    pub scope: String,
    /// The cluster that it comes from. The history of a base's mark takes its place.
    #[serde(default)]
    pub origin: Origin,
    /// What it may lack, or why it has failed its verification. A *good* backup has none.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// A backup in a repository. Its manifest is this as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    /// The time at which its upload began, and random digits.
    pub name: String,
    /// Its time and contents.
    pub description: Description,
    /// The backup from which an increment differs.
    pub parent: Option<String>,
    /// The size of its file.
    pub bytes: u64,
    /// Its size in the repository.
    pub stored_bytes: u64,
    /// The BLAKE3 digest of its file.
    pub(super) digest: String,
}

/// When a backup may be an increment.
#[derive(Clone, Copy, Debug)]
pub enum Increments {
    /// It is stored whole.
    Never,
    /// The whole backup of its chain is younger than this, which bounds the life of that one.
    Within(Duration),
}

/// The backups of a repository.
#[derive(Debug, Default)]
pub struct Catalog {
    /// Those whose chains are whole, oldest first.
    pub usable: Vec<Backup>,
    /// The names of those that are damaged, lack their parent or are from the future, and why.
    pub broken: BTreeMap<String, String>,
    /// The names of those without a manifest.
    pub(super) unfinished: Vec<String>,
}

impl Repository {
    /// Stores a file as a backup. `warn` learns why it is whole, if an increment fails.
    ///
    /// # Errors
    /// Fails if the repository or the temporary directory does. Only the first is `StorageFull`.
    pub fn store(
        &self,
        file: &File,
        description: Description,
        increments: Increments,
        warn: impl FnOnce(String),
    ) -> io::Result<Backup> {
        let earlier = self.catalog()?.usable;
        if let Some(last) = earlier.last().filter(|it| it.description.scope != description.scope) {
            return Err(io::Error::other(format!(
                "its backups have the scope `{}`, and this one `{}`. Give each scope a repository",
                last.description.scope, description.scope
            )));
        }
        let mut data = tempfile().map_err(blame_tmpdir)?;
        unchained::strip(file, &data).map_err(blame_tmpdir)?;
        let mut backup = Backup {
            name: format!("{}-{:08x}", stamp(Moment::now()), u32::from_ne_bytes(random())),
            description,
            parent: None,
            bytes: file.metadata()?.len(),
            stored_bytes: 0,
            digest: digest(file)?,
        };
        if let Some(parent) = choose_parent(&earlier, &backup.description, increments) {
            match self.difference(&earlier, parent, &data) {
                // An increment that saves little is not worth its dependence.
                Ok(delta) if delta.metadata()?.len() > data.metadata()?.len() / 2 => {}
                Ok(delta) => {
                    data = delta;
                    backup.parent = Some(parent.name.clone());
                }
                Err(why) if is_damage(&why) || is_full(&why) => {
                    warn(format!("{why}, so this backup is whole"));
                }
                Err(why) => return Err(why),
            }
        }
        if let Err(why) = self.upload(&mut backup, data) {
            // Otherwise a later clean-up removes it.
            _ = self.observed(Arc::new(|_| Ok(()))).remove(&backup.name);
            return Err(why);
        }
        Ok(backup)
    }

    /// Writes the file of one of the `backups` into an empty one.
    ///
    /// # Errors
    /// Fails if any byte of it would differ from what was stored.
    pub fn fetch(&self, backups: &[Backup], backup: &Backup, output: &File) -> io::Result<()> {
        unchained::restore(&self.assemble(backups, backup)?, output)?;
        if digest(output)? != backup.digest {
            return Err(damaged(&format!("{BACKUPS}/{}", backup.name)));
        }
        Ok(())
    }

    /// Reads the objects of a backup, without those of its parent.
    ///
    /// # Errors
    /// Names the first that is missing or damaged.
    pub fn check_backup(&self, backup: &Backup) -> io::Result<()> {
        self.read(&data_of(&backup.name), BLOCKS, io::sink())
    }

    /// Reads all manifests.
    ///
    /// # Errors
    /// Fails if the repository cannot be reached.
    pub fn catalog(&self) -> io::Result<Catalog> {
        // A bucket may have a rule that removes old objects.
        self.read_marker().map_err(|why| io::Error::other(why.to_string()))?;
        let mut catalog = Catalog::default();
        let mut found = Vec::new();
        let mut names = self.store.list(BACKUPS)?;
        names.retain(|name| began(name).is_some());
        let manifests = parallel::try_map(&names, |name| match self.manifest(name) {
            Ok(backup) => self.with_verdict(backup).map(Ok),
            Err(why) if is_damage(&why) => Ok(Err(why)),
            Err(why) => Err(why),
        })?;
        for (name, manifest) in names.into_iter().zip(manifests) {
            match manifest {
                Ok(backup) => found.push(backup),
                Err(why) if why.kind() == ErrorKind::NotFound => catalog.unfinished.push(name),
                Err(why) => _ = catalog.broken.insert(name, why.to_string()),
            }
        }
        for backup in &found {
            let time = backup.description.time;
            if time.since(Moment::now()) > CLOCK_ERROR {
                let why = format!("the backup of {time} is in the future. Check the clocks");
                catalog.broken.insert(backup.name.clone(), why);
            } else if chain(&found, backup).last().is_some_and(|first| first.parent.is_none()) {
                catalog.usable.push(backup.clone());
            } else {
                let why = format!("{BACKUPS}/{} needs a backup that is lost", backup.name);
                catalog.broken.insert(backup.name.clone(), why);
            }
        }
        catalog.usable.sort_by_key(|backup| {
            let Description { time, mark, .. } = backup.description;
            (time, mark.map(|mark| mark.position))
        });
        Ok(catalog)
    }

    /// Notes whether a backup has passed a verification. A failure is one of its warnings, until a
    /// later one succeeds.
    ///
    /// # Errors
    /// Fails if the repository does.
    pub fn note_verdict(&self, backup: &Backup, has_passed: bool) -> io::Result<()> {
        let name = verdict_of(&backup.name);
        match (has_passed, backup.description.warnings.iter().any(|it| it == FAILED)) {
            (true, true) => self.store.delete(&name),
            (false, false) => self.store.put(&name, FAILED.as_bytes()),
            _ => Ok(()),
        }
    }

    fn with_verdict(&self, mut backup: Backup) -> io::Result<Backup> {
        match self.store.get(&verdict_of(&backup.name)) {
            Ok(_) => backup.description.warnings.push(FAILED.into()),
            Err(why) if why.kind() == ErrorKind::NotFound => {}
            Err(why) => return Err(why),
        }
        Ok(backup)
    }

    pub(super) fn remove(&self, name: &str) -> io::Result<()> {
        self.store.delete(&manifest_of(name))?;
        self.clear(&format!("{BACKUPS}/{name}"))
    }

    fn manifest(&self, name: &str) -> io::Result<Backup> {
        let mut json = Vec::new();
        self.read(&manifest_of(name), 1, &mut json)?;
        serde_json::from_slice(&json).map_err(|_| damaged(&manifest_of(name)))
    }

    fn upload(&self, backup: &mut Backup, mut data: File) -> io::Result<()> {
        data.rewind()?;
        backup.stored_bytes = self.write(&data_of(&backup.name), data)?;
        self.write(&manifest_of(&backup.name), &serde_json::to_vec(backup)?[..])?;
        // Another program may have stored a whole backup meanwhile, and removed the parent.
        backup.parent.iter().try_for_each(|parent| self.manifest(parent).map(drop))
    }

    fn difference(&self, backups: &[Backup], parent: &Backup, new: &File) -> io::Result<File> {
        let delta = tempfile()?;
        let progress = |bytes| self.report(Transfer::Compared(bytes));
        delta::encode(&self.assemble(backups, parent)?, new, &delta, &progress)?;
        Ok(delta)
    }

    /// Returns the file of a backup, without the checksums of its frames.
    fn assemble(&self, backups: &[Backup], backup: &Backup) -> io::Result<File> {
        let mut assembled: Option<File> = None;
        for link in chain(backups, backup).into_iter().rev() {
            let mut data = tempfile()?;
            self.read(&data_of(&link.name), BLOCKS, &data)?;
            if let Some(old) = assembled {
                let new = tempfile()?;
                delta::apply(&old, &data, &new, &|bytes| self.report(Transfer::Compared(bytes)))?;
                data = new;
            }
            assembled = Some(data);
        }
        Ok(assembled.expect("A chain has its own backup."))
    }
}

impl Backup {
    /// Returns whether it has no warning.
    pub fn is_good(&self) -> bool {
        self.description.warnings.is_empty()
    }
}

impl Description {
    /// Returns the description of a good backup that is no base.
    pub fn new(time: Moment, contents: String) -> Description {
        Description { time, contents, ..Description::default() }
    }
}

/// Returns a backup and its ancestors, as far as they exist.
pub fn chain<'a>(backups: &'a [Backup], backup: &'a Backup) -> Vec<&'a Backup> {
    let parent = |child: &&'a Backup| {
        let name = child.parent.as_ref()?;
        backups.iter().find(|it| it.name == *name)
    };
    std::iter::successors(Some(backup), parent).take(MAX_CHAIN).collect()
}

/// Returns when the upload of a backup began, if this is the name of one.
pub fn began(name: &str) -> Option<Moment> {
    name.rsplit_once('-')?.0.parse().ok()
}

/// Returns a time in whole seconds, without the colons that some file systems refuse.
pub fn stamp(time: Moment) -> String {
    let seconds = Moment::from_micros(time.micros() / 1_000_000 * 1_000_000);
    seconds.to_string().replace(['-', ':'], "")
}

fn choose_parent<'a>(
    earlier: &'a [Backup],
    new: &Description,
    increments: Increments,
) -> Option<&'a Backup> {
    let Increments::Within(age) = increments else { return None };
    let is_alike = |it: &&Backup| it.description.mark.is_some() == new.mark.is_some();
    let parent = earlier.iter().rfind(is_alike)?;
    let chain = chain(earlier, parent);
    let is_young = new.time.since(chain.last()?.description.time) < age;
    (is_young && chain.len() < MAX_CHAIN).then_some(parent)
}

/// Returns whether an error says that a disk or a quota has no room.
pub fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

fn blame_tmpdir(why: io::Error) -> io::Error {
    if !is_full(&why) {
        return why;
    }
    io::Error::other(format!("{why}. Set TMPDIR to a place with more room"))
}

fn data_of(name: &str) -> String {
    format!("{BACKUPS}/{name}/data")
}

fn verdict_of(name: &str) -> String {
    format!("{BACKUPS}/{name}/failed")
}

fn manifest_of(name: &str) -> String {
    format!("{BACKUPS}/{name}/manifest")
}

fn digest(mut file: &File) -> io::Result<String> {
    let mut hasher = blake3::Hasher::new();
    let mut buffer = vec![0; 256 << 10];
    file.rewind()?;
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(hasher.finalize().to_hex().to_string()),
            length => hasher.update(&buffer[..length]),
        };
    }
}
