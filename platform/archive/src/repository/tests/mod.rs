//! A repository in memory whose store can fail, and helpers for its tests.

mod backups;
mod changes;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, Write};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use model::Random;

use super::store::Store;
use super::{Backup, Description, Increments, Key, Repository};
use crate::Moment;

const HOUR: Duration = Duration::from_hours(1);
const ANY_AGE: Increments = Increments::Within(Duration::MAX);

#[derive(Default)]
struct Memory(Mutex<Objects>);

#[derive(Clone, Default)]
struct Objects {
    named: BTreeMap<String, Vec<u8>>,
    /// The writes and deletes that still succeed, as if the program died after them.
    steps_left: Option<usize>,
}

impl Memory {
    fn objects(&self) -> MutexGuard<'_, Objects> {
        self.0.lock().unwrap()
    }

    fn step(&self) -> io::Result<MutexGuard<'_, Objects>> {
        let mut objects = self.objects();
        if let Some(left) = &mut objects.steps_left {
            *left = left.checked_sub(1).ok_or_else(|| io::Error::other("cut"))?;
        }
        Ok(objects)
    }
}

impl Store for Memory {
    fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        assert!(self.step()?.named.insert(name.into(), bytes.into()).is_none(), "{name} changes");
        Ok(())
    }

    fn get(&self, name: &str) -> io::Result<Vec<u8>> {
        self.objects().named.get(name).cloned().ok_or(ErrorKind::NotFound.into())
    }

    fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        let objects = self.objects();
        let below = objects.named.keys().filter_map(|it| it.strip_prefix(directory));
        let names = below.filter_map(|rest| rest.strip_prefix('/')?.split('/').next());
        Ok(BTreeSet::from_iter(names).into_iter().map(String::from).collect())
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        self.step()?.named.remove(name);
        Ok(())
    }
}

fn key() -> Key {
    Key::new(&[b'k'; 32]).unwrap()
}

/// Returns a repository whose objects have at most that many bytes of content.
fn repository(key: Key, block_bytes: usize) -> (Repository, Arc<Memory>) {
    let memory = Arc::new(Memory::default());
    let mut repository = Repository::new(memory.clone(), key);
    repository.block_bytes = block_bytes;
    repository.create("queue").unwrap();
    (repository, memory)
}

/// Returns a time in 2001, so that every upload is later.
fn hour(number: u64) -> Moment {
    Moment::from_micros((277_778 + number) * HOUR.as_micros() as u64)
}

fn noise(random: &mut Random, length: usize) -> Vec<u8> {
    std::iter::repeat_with(|| random.bits().to_le_bytes()).flatten().take(length).collect()
}

fn file_with(bytes: &[u8]) -> File {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(bytes).unwrap();
    file
}

fn store(repository: &Repository, bytes: &[u8], time: Moment) -> io::Result<Backup> {
    let description = Description::new(time, String::new());
    repository.store(&file_with(bytes), description, ANY_AGE, |why| panic!("{why}"))
}

fn fetch(repository: &Repository, at: Option<Moment>) -> io::Result<Vec<u8>> {
    let catalog = repository.catalog()?;
    let mut file = tempfile::tempfile()?;
    repository.fetch(&catalog.usable, &repository.plan(&catalog, at)?.backup, &file)?;
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}
