//! The file of a backup: a line with its version, pages that the master key has encrypted, and the
//! SHA-256 of both.

use alloc::vec::Vec;

use bytes::Bytes;

use crate::crypto::digest;

/// The version of the format.
pub const FORMAT: u64 = 1;

/// The first bytes of a backup of any version.
pub const MAGIC: &[u8] = b"synod kerberos backup ";

const HEADER: &[u8] = b"synod kerberos backup 1\n";

/// Returns the file with these pages.
pub fn encode(pages: &[Bytes]) -> Vec<u8> {
    let mut file = [HEADER, &crate::pack(&pages)].concat();
    file.extend(digest::<32>(&file));
    file
}

/// Returns the pages of a file.
///
/// # Errors
/// Returns why it cannot be restored.
pub fn decode(file: &[u8]) -> Result<Vec<Bytes>, &'static str> {
    if !file.starts_with(HEADER) {
        return Err("this is no backup of principals, or one of a later version");
    }
    let intact = file.split_last_chunk::<32>().filter(|(content, sum)| digest(content) == **sum);
    let pages = intact.and_then(|(content, _)| content.strip_prefix(HEADER));
    pages.and_then(|it| postcard::from_bytes(it).ok()).ok_or("the backup is damaged or incomplete")
}
