//! Helpers for the tests of a repository in memory.

mod backups;
mod bucket;
mod changes;
mod owner;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::sync::Arc;
use std::time::Duration;

use model::Random;

use super::memory::{Memory, Objects};
use super::store::Store;
use super::{Backup, Description, Increments, Key, Repository};
use crate::Moment;

const HOUR: Duration = Duration::from_hours(1);
const ANY_AGE: Increments = Increments::Within(Duration::MAX);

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

#[test]
fn no_content_with_a_valid_checksum_makes_a_reader_panic() {
    let random = &mut Random::new(1);
    let mut refused = 0;
    for choice in (0..=u8::MAX).cycle().take(400) {
        assert!(super::fuzzing::restores(&[choice]));
        let mut input = vec![choice];
        input.resize(1 + random.below(128) as usize, 0);
        let length = 1 + random.below(3) as usize;
        input.extend(noise(random, length));
        refused += usize::from(!super::fuzzing::restores(&input));
    }
    assert!(refused > 100, "{refused}");
}
