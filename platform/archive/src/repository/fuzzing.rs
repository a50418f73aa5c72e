//! Passes any bytes to the readers of a repository, for the fuzzer and for a property test.
//!
//! The first byte of an input chooses an object of a small repository. The rest is combined with
//! its content by XOR, and the result gets a valid checksum, so that it reaches the parsers.

use std::io::{self, Write};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use super::memory::{Memory, Objects};
use super::{Batch, Description, Increments, Key, Repository};
use crate::{Change, Format, Mark, Moment, Writer};

/// A repository with a whole base, an increment and a segment.
struct Example {
    objects: Objects,
    /// The names of its sealed objects, in the order of their creation.
    names: Vec<String>,
}

static EXAMPLE: LazyLock<Example> = LazyLock::new(|| Example::new().expect(IN_MEMORY));

const IN_MEMORY: &str = "A store in memory does not fail.";

/// Returns whether all backups and changes can be read with the content of an input.
///
/// # Panics
/// Panics only if a reader has a bug.
pub fn restores(input: &[u8]) -> bool {
    let repository = EXAMPLE.open();
    if let Some((choice, patch)) = input.split_first() {
        let name = &EXAMPLE.names[usize::from(*choice) % EXAMPLE.names.len()];
        let mut content = Vec::new();
        repository.read(name, 1, &mut content).expect(IN_MEMORY);
        content.resize(content.len().max(patch.len()), 0);
        content.iter_mut().zip(patch).for_each(|(byte, flips)| *byte ^= flips);
        repository.store.delete(name).expect(IN_MEMORY);
        repository.write(name, &content[..]).expect(IN_MEMORY);
    }
    read_all(&repository).is_ok()
}

impl Example {
    fn new() -> io::Result<Example> {
        const SOME_TIME: u64 = 1 << 50;
        let mark = |position| Mark::new(1, position, Moment::from_micros(SOME_TIME + position));
        let memory = Arc::new(Memory::default());
        let repository = Repository::new(memory.clone(), Key::NONE);
        repository.create("queue")?;
        let mut names = Vec::new();
        for base in [mark(1), mark(2)] {
            let mut backup = Writer::new(Vec::new(), &Format::new("queue", 1, 256))?;
            backup.append(&base.position.to_le_bytes())?;
            backup.append(&Vec::from_iter(0..=u8::MAX))?;
            let mut file = tempfile::tempfile()?;
            file.write_all(&backup.finish(&[])?)?;
            let description =
                Description { mark: Some(base), time: base.time, ..Description::default() };
            let increments = Increments::Within(Duration::MAX);
            let stored = repository.store(&file, description, increments, drop)?;
            assert_eq!(stored.parent.is_none(), names.is_empty(), "The second is an increment.");
            names.extend(["data", "manifest"].map(|it| format!("backups/{}/{it}", stored.name)));
        }
        let mut batch = Batch::new(mark(2))?;
        batch.push(&Change::new(3, mark(3).time, b"change".to_vec()))?;
        batch.end_at(mark(3))?;
        repository.store_changes(&batch, None)?;
        let objects = memory.objects().clone();
        names.extend(objects.named.keys().filter(|name| name.starts_with("changes/")).cloned());
        Ok(Example { objects, names })
    }

    /// Returns a copy.
    fn open(&self) -> Repository {
        let memory = Memory::default();
        *memory.objects() = self.objects.clone();
        Repository::new(Arc::new(memory), Key::NONE)
    }
}

fn read_all(repository: &Repository) -> io::Result<()> {
    let catalog = repository.catalog()?;
    for backup in &catalog.usable {
        repository.fetch(&catalog.usable, backup, &tempfile::tempfile()?)?;
    }
    repository.windows(&catalog.usable)?;
    let plan = repository.plan(&catalog, None)?;
    repository.changes(&plan).try_for_each(|change| change.map(drop))?;
    repository.prune(Duration::ZERO, Moment::now()).map(drop)
}
