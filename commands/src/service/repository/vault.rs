//! The repository of one system, as commands use it.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek};
use std::path::Path;

use archive::Moment;
use archive::repository::{Catalog, Key, Location, Plan, Repository};

use super::child::Child;
use super::flags::Place;
use super::progress;
use super::scratch::Scratch;
use crate::backup::{Recording, Replay, Summary, check_interrupt};
use crate::failure::Failure;
use crate::file;
use crate::print::print_notice;

/// The properties of a system that its repository needs.
#[derive(Clone, Copy)]
pub struct Traits {
    pub system: &'static str,
    pub replay: Option<Replay>,
    pub second_mode: Option<&'static str>,
}

/// An open repository, with what turns its content into backups of a system.
pub struct Vault {
    /// It shows no progress, and goes on after a signal.
    pub repository: Repository,
    pub traits: Traits,
    location: Location,
    drill: Child,
}

type Open = fn(&Location, &str, Key) -> io::Result<Repository>;

impl Vault {
    /// Opens a repository. The error is `NotConnected` if a later attempt may succeed.
    pub fn open(place: &Place, traits: Traits) -> io::Result<Vault> {
        Vault::new(place, traits, Repository::open)
    }

    /// Creates a repository in an empty place.
    pub fn init(place: &Place, traits: Traits) -> io::Result<Vault> {
        Vault::new(place, traits, Repository::init)
    }

    pub fn name(&self) -> String {
        self.location.to_string()
    }

    /// Returns the failure of a command that only reads the repository.
    pub fn fail(&self, why: io::Error) -> Failure {
        if why.kind() == ErrorKind::StorageFull {
            let directory = std::env::temp_dir();
            return file::fail(&directory, format!("{why}. Set TMPDIR to a place with more room"));
        }
        Failure::new(format!("{}: {why}", self.location))
    }

    /// Returns the repository for one piece of work, which shows progress and stops at a signal.
    pub fn watched(&self) -> Repository {
        self.repository.observed(progress::observer())
    }

    /// Writes the state of a moment, or of the last one, to a new file. Returns that moment.
    pub fn fetch(&self, at: Option<Moment>, output: &Path) -> io::Result<Moment> {
        let repository = self.watched();
        let catalog = repository.catalog()?;
        if at.is_none() {
            repository.check_history(&catalog)?;
        }
        let plan = repository.plan(&catalog, at)?;
        for warning in &plan.backup.description.warnings {
            print_notice(format_args!("WARNING about the backup of {}: {warning}", plan.at));
        }
        self.carry_out(&repository, &catalog, &plan, output)?;
        Ok(plan.at)
    }

    /// Restores a moment into a temporary node. Without one, it reads all objects first, and
    /// restores the last.
    pub fn verify(&self, at: Option<Moment>, node_flags: &[String]) -> io::Result<Summary> {
        let mut summary = Summary::default();
        if at.is_none() {
            summary = self.read_all()?;
        }
        let scratch = Scratch::new()?;
        let repository = self.watched();
        let catalog = repository.catalog()?;
        let plan = repository.plan(&catalog, at)?;
        let restored = self.carry_out(&repository, &catalog, &plan, &scratch.backup());
        drop(repository);
        let restored = restored.and_then(|()| self.try_modes(&scratch, node_flags));
        check_interrupt()?;
        // A reader of the repository may have no right to write.
        _ = self.repository.note_verdict(&plan.backup, restored.is_ok());
        restored?;
        let at = plan.at;
        let summary = summary.with("at", at.to_string());
        Ok(summary.worded(|read| format!("{read}A new node has restored the state of {at}.")))
    }

    fn new(place: &Place, traits: Traits, open: Open) -> io::Result<Vault> {
        let mut key = Key::NONE;
        if let Some(path) = &place.key.encryption_key_file {
            key = read_key(path).map_err(|why| file::fail(path, why))?;
        }
        let location = place.location.clone();
        let repository = open(&location, traits.system, key);
        let repository =
            repository.map_err(|why| io::Error::new(why.kind(), format!("{location}: {why}")))?;
        Ok(Vault { repository, traits, location, drill: Child::new(traits.system, "drill")? })
    }

    /// Restores a backup in either mode, because it does not say which one has written it.
    fn try_modes(&self, scratch: &Scratch, node_flags: &[String]) -> io::Result<()> {
        let first = self.drill.try_restore(scratch, node_flags);
        match self.traits.second_mode.map(|mode| format!("--{mode}")) {
            Some(switch) if first.is_err() && !node_flags.contains(&switch) => {
                self.drill.try_restore(scratch, &[node_flags, &[switch]].concat()).or(first)
            }
            _ => first,
        }
    }

    fn carry_out(
        &self,
        repository: &Repository,
        catalog: &Catalog,
        plan: &Plan,
        output: &Path,
    ) -> io::Result<()> {
        if plan.backup.description.mark.is_none() {
            let file = File::create_new(output)?;
            return repository.fetch(&catalog.usable, &plan.backup, &file);
        }
        let replay =
            self.traits.replay.ok_or_else(|| io::Error::other("it needs a later release"))?;
        let mut base = tempfile::tempfile()?;
        repository.fetch(&catalog.usable, &plan.backup, &base)?;
        base.rewind()?;
        replay(Recording::new(&base, &mut repository.changes(plan), plan.at), output)
    }

    fn read_all(&self) -> io::Result<Summary> {
        let repository = self.watched();
        let catalog = repository.catalog()?;
        if let Some(why) = catalog.broken.values().next() {
            return Err(io::Error::other(why.clone()));
        }
        catalog.usable.iter().try_for_each(|backup| repository.check_backup(backup))?;
        let segments = repository.segments(Moment::default())?;
        repository.check_segments(&segments)?;
        let windows = repository.windows(&catalog.usable)?;
        let pairs =
            windows.array_windows().filter(|[one, next]| one.end.is_some() && one.to < next.from);
        let gaps = pairs
            .map(|[one, next]| format!("it has no moment between {} and {}", one.to, next.from));
        let (backups, segments) = (catalog.usable.len(), segments.len());
        let text = format!("All is intact (backups: {backups}, segments of changes: {segments}). ");
        Ok(Summary::new(text).with("backups", backups).with("segments", segments).warn(gaps))
    }
}

fn read_key(path: &Path) -> io::Result<Key> {
    const MAX_KEY_BYTES: u64 = 64 << 10;
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_KEY_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_KEY_BYTES {
        return Err(io::Error::other("a key has at most 64 KiB"));
    }
    Key::new(&bytes)
}
