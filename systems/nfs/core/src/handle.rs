//! File handles. Clients keep them for as long as they have the file system mounted.
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | the format, 1 |
//! | 4..8 | the key of the export |
//! | 8..16 | the volume, so that a handle is stale in a GFS that was founded again |
//! | 16..24 | the number of the file |

use bytes::{Buf, Bytes};
use gfs_names::FileId;

use crate::wire::Status;

const FORMAT: u32 = 1;

/// The length of a handle in bytes.
pub const LENGTH: usize = 24;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Handle {
    pub export: u32,
    pub volume: u64,
    pub file: FileId,
}

impl Handle {
    pub fn parse(mut bytes: &[u8]) -> Result<Handle, Status> {
        if bytes.len() != LENGTH || bytes.get_u32() != FORMAT {
            return Err(Status::BadHandle);
        }
        Ok(Handle { export: bytes.get_u32(), volume: bytes.get_u64(), file: bytes.get_u64() })
    }

    pub fn to_bytes(self) -> Bytes {
        let first = u64::from(FORMAT) << 32 | u64::from(self.export);
        [first, self.volume, self.file].map(u64::to_be_bytes).concat().into()
    }
}
