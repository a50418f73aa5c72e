//! A store in memory that can fail, for tests and for the fuzzer.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::{Mutex, MutexGuard};

use super::store::Store;

#[derive(Default)]
pub struct Memory(Mutex<Objects>);

#[derive(Clone, Default)]
pub struct Objects {
    pub named: BTreeMap<String, Vec<u8>>,
    /// The writes and deletes that still succeed, as if the program died after them.
    pub steps_left: Option<usize>,
}

impl Memory {
    pub fn objects(&self) -> MutexGuard<'_, Objects> {
        self.0.lock().expect("No user of the lock panics.")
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
