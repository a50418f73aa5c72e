//! The [`Files`] of a pure core on a real disk.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use files::{Error, Files, Space};

use crate::atomic_file::sync_name;
use crate::gate::{DiskState, Gate};
use crate::histogram::Histogram;
use crate::stalls::watched;
use crate::{health, private};

/// The length up to which a read allocates its buffer without asking for the size of the file.
const SMALL_READ: usize = 1 << 20;

type ReadAt = fn(&File, u64, usize) -> io::Result<Vec<u8>>;
type WriteAt = fn(&File, &[u8], u64) -> io::Result<()>;

/// The private files in a directory.
#[derive(Clone, Debug)]
pub struct DiskFiles {
    root: PathBuf,
    subdirectories: Arc<[String]>,
    gate: Option<Arc<Gate>>,
    read_at: ReadAt,
    write_at: WriteAt,
    sync_times: Option<Arc<Histogram>>,
    is_sole_writer: bool,
    /// The file that a sole writer has changed last.
    kept: Option<(String, Arc<File>)>,
}

impl DiskFiles {
    /// Returns the files in a directory. The gate injects faults into writes and syncs.
    pub fn new(root: &Path, gate: Option<Arc<Gate>>) -> DiskFiles {
        DiskFiles {
            root: root.into(),
            subdirectories: Arc::default(),
            gate,
            read_at,
            write_at: File::write_all_at,
            sync_times: None,
            is_sole_writer: false,
            kept: None,
        }
    }

    /// Adds the files in these subdirectories. [`Files::list`] creates all of them, so that no
    /// thread later writes to one that another has not synced yet.
    pub fn with_subdirectories(self, names: impl IntoIterator<Item = String>) -> DiskFiles {
        DiskFiles { subdirectories: names.into_iter().collect(), ..self }
    }

    /// Replaces the functions that move bytes, for example to bypass the page cache.
    pub fn with_transfers(self, read_at: ReadAt, write_at: WriteAt) -> DiskFiles {
        DiskFiles { read_at, write_at, ..self }
    }

    /// Adds the duration of each successful sync to a histogram.
    pub fn with_sync_times(self, times: Arc<Histogram>) -> DiskFiles {
        DiskFiles { sync_times: Some(times), ..self }
    }

    /// Keeps the last written file open. No other value may then create, rename or remove a file.
    pub fn for_sole_writer(self) -> DiskFiles {
        DiskFiles { is_sole_writer: true, ..self }
    }

    /// Returns the directory.
    pub fn root(&self) -> &Path {
        &self.root
    }

    fn open(&mut self, name: &str) -> Result<Arc<File>, Error> {
        if let Some((kept, file)) = &self.kept
            && kept == name
        {
            return Ok(file.clone());
        }
        let file =
            Arc::new(self.perform(|| File::options().write(true).open(self.root.join(name)))?);
        if self.is_sole_writer {
            self.kept = Some((name.into(), file.clone()));
        }
        Ok(file)
    }

    fn create_subdirectories(&self) -> io::Result<()> {
        let Some(first) = self.subdirectories.first() else { return Ok(()) };
        let below = self.subdirectories.iter().map(|name| self.root.join(name));
        for directory in [self.root.clone()].into_iter().chain(below) {
            match private::create_dir(directory) {
                Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
        }
        sync_name(&self.root.join(first))?;
        sync_name(&self.root)
    }

    fn names(&self) -> io::Result<Vec<String>> {
        self.create_subdirectories()?;
        let mut names = Vec::new();
        for directory in self.subdirectories.iter().map(Path::new).chain([Path::new("")]) {
            for entry in fs::read_dir(self.root.join(directory))? {
                let entry = entry?;
                if !entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    names.push(directory.join(entry.file_name()).display().to_string());
                }
            }
        }
        Ok(names)
    }

    /// Runs a sync. After a failure nobody knows what is durable, so a full disk counts as failed.
    fn sync_with(&self, sync: impl FnOnce() -> io::Result<()>) -> Result<(), Error> {
        let began = Instant::now();
        let pass = || self.gate.as_deref().map_or(Ok(()), Gate::pass);
        let synced = watched(|| pass().and_then(|()| sync()));
        synced.map_err(|error| self.failure(&error))?;
        if let Some(times) = &self.sync_times {
            times.add(began.elapsed());
        }
        Ok(())
    }

    /// Runs an operation that may wait for the disk.
    fn perform<T>(&self, operation: impl FnOnce() -> io::Result<T>) -> Result<T, Error> {
        self.check(watched(operation))
    }

    fn check<T>(&self, result: io::Result<T>) -> Result<T, Error> {
        use ErrorKind::{FileTooLarge, NotFound, QuotaExceeded, StorageFull};
        result.map_err(|error| match error.kind() {
            NotFound => Error::Missing,
            StorageFull | QuotaExceeded | FileTooLarge => Error::Full,
            _ => self.failure(&error),
        })
    }

    fn failure(&self, error: &io::Error) -> Error {
        Error::Failed(format!("{}: {error}", self.root.display()))
    }
}

impl Files for DiskFiles {
    fn list(&self) -> Result<Vec<String>, Error> {
        watched(|| self.names()).map_err(|error| self.failure(&error))
    }

    fn create(&mut self, name: &str) -> Result<(), Error> {
        self.kept = None;
        let create = || private::create(self.root.join(name)).map(drop);
        match self.perform(create) {
            // An operator may have removed the subdirectories of a running node.
            Err(Error::Missing) if name.contains('/') => {
                self.check(self.create_subdirectories().and_then(|()| create()))
            }
            created => created,
        }
    }

    fn read(&self, name: &str, offset: u64, length: usize) -> Result<Vec<u8>, Error> {
        self.perform(|| (self.read_at)(&File::open(self.root.join(name))?, offset, length))
    }

    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), Error> {
        let file = self.open(name)?;
        if self.gate.as_ref().is_some_and(|gate| gate.is(DiskState::Full))
            && offset + bytes.len() as u64 > self.check(file.metadata())?.len()
        {
            // A disk that fills up takes the beginning of a write.
            self.check(file.write_all_at(&bytes[..bytes.len() / 2], offset))?;
            return Err(Error::Full);
        }
        self.perform(|| (self.write_at)(&file, bytes, offset))
    }

    fn truncate(&mut self, name: &str, length: u64) -> Result<(), Error> {
        let file = self.open(name)?;
        self.perform(|| file.set_len(length))
    }

    fn sync(&mut self, name: &str) -> Result<(), Error> {
        let file = self.open(name)?;
        self.sync_with(|| {
            file.sync_data()?;
            // A write to an open file succeeds after its deletion, and would be acknowledged.
            if self.is_sole_writer {
                fs::metadata(self.root.join(name))?;
            }
            Ok(())
        })
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), Error> {
        self.kept = None;
        self.perform(|| fs::rename(self.root.join(from), self.root.join(to)))
    }

    fn remove(&mut self, name: &str) -> Result<(), Error> {
        self.kept = None;
        self.perform(|| fs::remove_file(self.root.join(name)))
    }

    fn sync_name(&mut self, name: &str) -> Result<(), Error> {
        let directory = name.split_once('/').map_or(".", |(directory, _)| directory);
        self.sync_with(|| File::open(self.root.join(directory))?.sync_all())
    }

    fn space(&self) -> Result<Space, Error> {
        let nearest = self.root.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
        let space = self.perform(|| health::Space::measure(nearest, self.gate.as_deref()))?;
        let space = space.unwrap_or(health::Space::UNLIMITED);
        Ok(Space { capacity: space.total, free: space.free })
    }
}

fn read_at(mut file: &File, offset: u64, mut length: usize) -> io::Result<Vec<u8>> {
    if length > SMALL_READ {
        length = file.metadata()?.len().saturating_sub(offset).min(length as u64) as usize;
    }
    let mut bytes = vec![0; length];
    if file.read_exact_at(&mut bytes, offset).is_err() {
        bytes.clear();
        file.seek(SeekFrom::Start(offset))?;
        file.take(length as u64).read_to_end(&mut bytes)?;
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use files::MemoryFiles;
    use model::Random;

    use super::*;

    /// Runs the operation that a seed chooses, and returns all that it shows.
    fn step(files: &mut impl Files, seed: u64) -> (Result<Vec<u8>, Error>, Vec<String>) {
        let mut random = Random::new(seed);
        let pairs = [["a", "b"], ["b", "a"], ["d/a", "d/b"], ["d/b", "d/a"]];
        let [name, other] = pairs[random.below(4) as usize];
        let offset = random.below(20);
        let changed = match random.below(8) {
            0 | 1 => files.create(name),
            2 => files.rename(other, name),
            3 => files.remove(name),
            4 => files.truncate(name, 0),
            _ => files.write(name, offset, &seed.to_le_bytes()),
        };
        let length = [5, 50, 2 * SMALL_READ][random.below(3) as usize];
        let mut names = files.list().unwrap();
        names.sort();
        (changed.and_then(|()| files.read(name, random.below(20), length)), names)
    }

    #[test]
    fn a_real_disk_behaves_as_the_simulated_one() {
        for configure in [|files| files, DiskFiles::for_sole_writer] {
            let root = tempfile::tempdir().unwrap();
            let real = DiskFiles::new(root.path(), None).with_subdirectories(["d".into()]);
            let mut real = configure(real);
            let mut simulated = MemoryFiles::new(512, &files::Image::default());
            for seed in 0..100 {
                assert_eq!(step(&mut real, seed), step(&mut simulated, seed), "step {seed}");
            }
        }
    }

    #[test]
    fn a_read_that_hangs_is_a_stall() {
        let root = tempfile::tempdir().unwrap();
        let (pipe, files) = (root.path().join("a"), DiskFiles::new(root.path(), None));
        let made = std::process::Command::new("mkfifo").arg(&pipe).status().unwrap();
        assert!(made.success());
        // It cannot open the pipe until that has a writer.
        let reader = std::thread::spawn(move || files.read("a", 0, 1));
        let mut watch = crate::stalls::StallWatch::default();
        let deadline = Instant::now() + std::time::Duration::from_secs(60);
        while !watch.look() {
            assert!(Instant::now() < deadline, "The watch sees no stall.");
            std::thread::yield_now();
        }
        drop(File::options().write(true).open(pipe).unwrap());
        assert!(reader.join().unwrap().is_err());
    }

    #[test]
    fn a_write_to_a_deleted_file_does_not_become_durable() {
        let root = tempfile::tempdir().unwrap();
        let mut files = DiskFiles::new(root.path(), None).for_sole_writer();
        files.create("a").and_then(|()| files.write("a", 0, b"1")).unwrap();
        fs::remove_file(root.path().join("a")).unwrap();
        assert!(matches!(files.sync("a"), Err(Error::Failed(_))));
    }
}
