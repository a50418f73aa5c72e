//! The results of READDIR and READDIRPLUS, which must fit into the bytes that the client names.

use alloc::vec::Vec;

use bytes::Bytes;
use gfs_names::acl::EXECUTE;
use gfs_names::inodes::{self, Outcome};

use crate::results::Results;
use crate::wire::{Entry, FullEntry, FullListing, Listing, Status, Verifier};
use crate::{handle, names};

/// A cookie stays valid whatever happens to its directory, so there is nothing to verify.
const NO_VERIFIER: Verifier = [0; 8];

/// The bytes of attributes, with the flag before them.
const ATTRIBUTES_BYTES: usize = 88;

/// The bytes of a listing without entries: the attributes, the verifier and two flags.
const FRAME_BYTES: usize = ATTRIBUTES_BYTES + 16;

/// The bytes of an entry without its name: a flag, the file, the length of the name and the cookie.
const ENTRY_BYTES: usize = 24;

/// The bytes that READDIRPLUS adds to an entry.
const DETAIL_BYTES: usize = ATTRIBUTES_BYTES + 8 + handle::LENGTH;

/// The length of a name for which the number of entries is estimated.
const USUAL_NAME: usize = 8;

/// An entry with its name in NFS.
type Named<'a> = (&'a inodes::Entry, Bytes);

/// Returns the number of entries to ask GFS for.
pub fn count(max_bytes: u32, has_details: bool) -> u32 {
    let entry = ENTRY_BYTES + USUAL_NAME + if has_details { DETAIL_BYTES } else { 0 };
    max_bytes / entry as u32 + 1
}

impl Results<'_> {
    pub fn listing(&self, max_bytes: u32) -> Result<Listing, Status> {
        let (fitting, is_end) = self.fit([u32::MAX, max_bytes], 0)?;
        let entries = fitting.into_iter().map(|(entry, name)| Entry {
            file: entry.attributes.file,
            name: name.into(),
            cookie: entry.cookie,
        });
        Ok(Listing {
            directory: self.own(),
            verifier: NO_VERIFIER,
            entries: entries.collect(),
            is_end,
        })
    }

    pub fn full_listing(&self, limits: [u32; 2]) -> Result<FullListing, Status> {
        let (fitting, is_end) = self.fit(limits, DETAIL_BYTES)?;
        // A caller who may not search the directory gets only its names.
        let may_search = self.subject()?.permissions & EXECUTE != 0;
        let entries = fitting.into_iter().map(|(entry, name)| FullEntry {
            file: entry.attributes.file,
            name: name.into(),
            cookie: entry.cookie,
            attributes: may_search.then(|| self.attributes(&entry.attributes).into()),
            handle: may_search.then(|| self.handle_of(entry.attributes.file).into()),
        });
        let (directory, entries) = (self.own(), entries.collect());
        Ok(FullListing { directory, verifier: NO_VERIFIER, entries, is_end })
    }

    /// Returns the entries that fit with their names, and whether the directory ends after them.
    /// The first limit is that of the entries without details, and the second that of the result.
    fn fit(
        &self,
        [max_name_bytes, max_bytes]: [u32; 2],
        detail_bytes: usize,
    ) -> Result<(Vec<Named<'_>>, bool), Status> {
        let Outcome::Listing(all, is_end) = self.outcome()? else {
            return Err(Status::ServerFault);
        };
        let (mut fitting, mut name_bytes, mut bytes) = (Vec::new(), 0, FRAME_BYTES);
        for entry in all {
            let name = names::decode(&entry.name);
            let size = ENTRY_BYTES + name.len().next_multiple_of(4);
            (name_bytes, bytes) = (name_bytes + size, bytes + size + detail_bytes);
            let has_enough_names = name_bytes > max_name_bytes as usize && !fitting.is_empty();
            if bytes > max_bytes as usize || has_enough_names {
                break;
            }
            fitting.push((entry, name.into()));
        }
        if fitting.is_empty() && bytes > max_bytes as usize {
            return Err(Status::TooSmall);
        }
        let is_end = *is_end && fitting.len() == all.len();
        Ok((fitting, is_end))
    }
}
