//! `--recover`: rebuilds the keys of a database from its folder in GFS.
//!
//! The database gets the next number, and its folder is renamed first. A server that still runs on
//! the old keys then finds no files, and the flag, which names the old number, acts only once. The
//! revisions of the new keys count from the next epoch, so no session or file repeats an old one.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;

use super::identity::{self, EPOCH_REVISIONS, Identity};
use super::refusal::Refusal;
use super::request::{FileRequest, Operation, Response};
use super::roots::{self, CopyName};
use super::script::Halt;
use super::search::{Search, outrun};
use crate::format::unseal;
use crate::master::catalog::ROOT;
use crate::mutant::Mutant;

/// The bytes of a root, at most: the lock service takes no larger value.
const MAX_ROOT_BYTES: u64 = 16 << 20;

impl Search<'_, '_> {
    /// Recovers the database `lost`, whose folder has had the number `current`. The key of its
    /// identity has this revision, or 0.
    pub fn recover(&mut self, lost: u64, current: u64, revision: u64) -> Result<Identity, Halt> {
        let (root, database) = (&self.setup.root, lost.wrapping_add(1));
        let [old, new] = [lost, database].map(|number| identity::folder(root, number));
        if current != lost && current != database {
            return Err(self.unknown(current));
        }
        self.check_unoccupied(lost)?;
        // Another attempt may have renamed the folder, also between these two requests.
        if current == lost && !self.copies(&old)?.is_empty() {
            self.try_gfs(&old, FileRequest::Rename(new.clone()))?;
        }
        let copies = self.copies(&new)?;
        if copies.first().is_some_and(|copy| copy.database == database) {
            // A recovery has finished, and the database has run since.
            return Err(self.unknown(database));
        }
        let Some(value) = self.newest_whole_copy(&new, &copies)? else {
            return Err(Halt::Refusal(Refusal::new(format!(
                "cannot recover the database: GFS has no root in {old}/{}. Check --recover, --gfs \
                 and --root",
                roots::FOLDER
            ))));
        };
        // The servers of an epoch create their logs before its first root has a copy.
        let last = copies[0].revision.max(self.last_session(&new)?);
        let step = if self.setup.mutant == Some(Mutant::KeepsEpoch) { 0 } else { 1 };
        let epoch = last / EPOCH_REVISIONS + step;
        let own = Identity { database, cluster: self.setup.cluster, epoch };
        let root_key = Operation::Put(format!("{new}/{ROOT}"), value, None);
        self.swap_identity(own, revision, vec![root_key])?.ok_or_else(outrun)?;
        self.remember(own)?;
        Ok(own)
    }

    /// Returns the copies of the root in a database's folder, newest first.
    fn copies(&mut self, folder: &str) -> Result<Vec<CopyName>, Halt> {
        self.list(&format!("{folder}/{}", roots::FOLDER)).map(CopyName::sorted)
    }

    /// Returns the newest whole copy that is not superseded. If GFS has lost the logs of all, it
    /// returns the newest whole one, and the node then names the missing file.
    fn newest_whole_copy(
        &mut self,
        folder: &str,
        copies: &[CopyName],
    ) -> Result<Option<Bytes>, Halt> {
        let mut without_log = None;
        for copy in copies {
            let read = FileRequest::Read { offset: 0, length: MAX_ROOT_BYTES };
            let value = match self.try_gfs(&format!("{folder}/{}", copy.path()), read)? {
                Some(Response::Bytes(value)) => value,
                Some(_) => return Err(Halt::unexpected()),
                None => return Err(outrun()),
            };
            if unseal(&value).is_err() && self.setup.mutant != Some(Mutant::TrustsTornCopy) {
                continue;
            }
            let Some(log) = roots::log_of(&value) else { return Ok(Some(value)) };
            if self.try_gfs(&format!("{folder}/{log}"), FileRequest::Status)?.is_some() {
                return Ok(Some(value));
            }
            without_log.get_or_insert(value);
        }
        Ok(without_log)
    }
}
