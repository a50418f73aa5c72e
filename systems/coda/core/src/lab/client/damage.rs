//! Disks that rot or fail, and downloads that arrive damaged. No program may get wrong bytes.
//!
//! The damage hits a copy of the cache manager, so the run goes on with the sound one.

use files::MemoryFiles;
use model::Random;

use super::{Client, SECTOR, violation};
use crate::object::Blob;
use crate::venus::{Error, OpenMode, Venus};
use crate::version::Id;

impl Client {
    /// Flips a bit on the disk after a sync, mounts it, and uses every file.
    pub(super) fn rot(&mut self, seed: u64) -> Result<(), Error> {
        self.sync()?;
        let mut files = MemoryFiles::new(SECTOR, &self.venus()?.files().durable());
        let name = files.rot(&mut Random::new(seed));
        let mut copy = match Venus::recover(files, self.settings) {
            Err(_) if name.as_deref() == Some("journal") => return Ok(()),
            recovered => recovered?,
        };
        self.check_state(&copy)?;
        let unsent = Vec::from_iter(copy.changes().filter_map(|it| it.new_blob()));
        let files = Vec::from_iter(copy.names().blobs_below(&["".into()].into()));
        for (id, blob) in files {
            let is_sound = |bytes: Vec<u8>| crc32c::crc32c(&bytes) == blob.checksum;
            let mut sender = copy.clone();
            if blob.pieces().filter_map(|it| sender.read_piece(it).ok()).any(|it| !is_sound(it)) {
                return Err(violation(format!("the servers would get damaged bytes for {id}")));
            }
            let is_right = match copy.open(id, OpenMode::Read, 0) {
                Ok(_) => is_sound(copy.read(id, 0, usize::MAX)?),
                Err(Error::NotCached(_)) => !unsent.contains(&blob) && !copy.is_cached(&blob),
                Err(_) => unsent.contains(&blob),
            };
            if !is_right {
                return Err(violation(format!(
                    "the damage of {id} is not noticed or not repaired"
                )));
            }
        }
        Ok(())
    }

    /// Checks that nothing counts as durable after a sync has failed.
    pub(super) fn fail_sync(&mut self) -> Result<(), Error> {
        let mut copy = self.venus()?.clone();
        let plan = copy.begin_sync();
        let failed = copy.end_sync(plan, Err(Error::Disk("the disk fails".into())));
        if failed.is_ok() || copy.sync().is_ok() || copy.set_disconnected(true).is_ok() {
            return Err(violation("the cache goes on after a sync has failed"));
        }
        Ok(())
    }
}

/// Checks that the cache takes no download that has other bytes, or has ended early.
pub fn check_download(venus: &Venus<MemoryFiles>, id: Id, blob: Blob) -> Result<(), Error> {
    for is_complete in [true, false] {
        let mut copy = venus.clone();
        let Ok(mut download) = copy.begin_download(id, blob) else { return Ok(()) };
        if is_complete {
            download.add(copy.files_mut(), &vec![b'?'; blob.size as usize])?;
        }
        _ = copy.end_download(download);
        if copy.is_cached(&blob) && !venus.is_cached(&blob) {
            return Err(violation("the cache takes a damaged download"));
        }
        copy.check_cache().map_err(violation)?;
    }
    Ok(())
}
