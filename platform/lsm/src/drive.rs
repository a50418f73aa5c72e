//! Files in memory with faults that a test switches on and off. All that is written is durable;
//! [`files::MemoryFiles`] shows what a power cut leaves.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::RefCell;

use bytes::Bytes;
use files::{Error, Files, Space};

/// The files of one node's trees.
#[derive(Default)]
pub struct Drive {
    /// Their contents.
    pub files: BTreeMap<String, Bytes>,
    /// The most bytes of all files.
    pub capacity: Option<usize>,
    /// The files that cannot be removed.
    pub busy: BTreeSet<String>,
    /// Whether every read fails.
    pub fails_reads: bool,
    /// Whether every write fails.
    pub fails_writes: bool,
}

/// Access to a drive. Its clones share that drive.
#[derive(Clone, Default)]
pub struct Mount(Rc<RefCell<Drive>>);

impl Drive {
    /// Returns the bytes of all files.
    pub fn used(&self) -> usize {
        self.files.values().map(Bytes::len).sum()
    }

    /// Changes a byte of a file, if there is such a byte.
    pub fn flip(&mut self, name: &str, offset: usize) {
        if let Some(content) = self.files.get_mut(name)
            && let Some(byte) = content.get(offset)
        {
            *content = [&content[..offset], &[byte ^ 1], &content[offset + 1..]].concat().into();
        }
    }

    /// Changes a byte in the middle of each file.
    pub fn rot(&mut self) {
        self.files.clone().iter().for_each(|(name, content)| self.flip(name, content.len() / 2));
    }
}

impl Mount {
    /// Inspects or changes the drive.
    pub fn with<T>(&self, action: impl FnOnce(&mut Drive) -> T) -> T {
        action(&mut self.0.borrow_mut())
    }
}

impl Files for Mount {
    fn list(&self) -> Result<Vec<String>, Error> {
        Ok(self.0.borrow().files.keys().cloned().collect())
    }

    fn create(&mut self, name: &str) -> Result<(), Error> {
        self.0.borrow_mut().files.insert(name.into(), Bytes::new());
        Ok(())
    }

    fn read(&self, name: &str, offset: u64, length: usize) -> Result<Vec<u8>, Error> {
        let drive = self.0.borrow();
        if drive.fails_reads {
            return Err(Error::Failed("input/output error".into()));
        }
        let rest = drive.files.get(name).ok_or(Error::Missing)?.get(offset as usize..);
        Ok(rest.map(|rest| rest[..length.min(rest.len())].to_vec()).unwrap_or_default())
    }

    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), Error> {
        let mut drive = self.0.borrow_mut();
        if drive.fails_writes {
            return Err(Error::Failed("input/output error".into()));
        }
        let room = drive.capacity.map_or(usize::MAX, |it| it.saturating_sub(drive.used()));
        let content = drive.files.get_mut(name).ok_or(Error::Missing)?;
        assert_eq!(content.len() as u64, offset, "A tree only appends.");
        *content = [content, &bytes[..room.min(bytes.len())]].concat().into();
        if room < bytes.len() { Err(Error::Full) } else { Ok(()) }
    }

    fn remove(&mut self, name: &str) -> Result<(), Error> {
        let mut drive = self.0.borrow_mut();
        if drive.busy.contains(name) {
            return Err(Error::Failed("the file is busy".into()));
        }
        drive.files.remove(name).map(drop).ok_or(Error::Missing)
    }

    fn sync(&mut self, _: &str) -> Result<(), Error> {
        Ok(())
    }

    fn sync_name(&mut self, _: &str) -> Result<(), Error> {
        Ok(())
    }

    fn truncate(&mut self, _: &str, _: u64) -> Result<(), Error> {
        unreachable!("A tree shortens no file.")
    }

    fn rename(&mut self, _: &str, _: &str) -> Result<(), Error> {
        unreachable!("A tree renames no file.")
    }

    fn space(&self) -> Result<Space, Error> {
        unreachable!("A node leaves that to its disk guard.")
    }
}
