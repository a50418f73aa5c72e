//! The files of bbolt, the embedded database in which etcd keeps its state.
//!
//! A file consists of pages. Each of the first two is a *meta page*, which names the root of a
//! B+ tree; the one with the later transaction counts. The leaves of that tree are buckets, which
//! are trees of their own. A node of a tree begins at a page and may continue on the following
//! ones. All numbers are little-endian.

mod reader;
mod writer;

pub use reader::Reader;
pub use writer::Writer;

/// The number at the beginning of a meta page, and the only version of the format.
const MAGIC: u32 = 0xed0c_daed;
const VERSION: u32 = 2;

/// The size of the header of a page: number, kind, number of elements, and further pages.
const PAGE_HEADER: usize = 16;

/// The kinds of pages.
const BRANCH: u16 = 0x01;
const LEAF: u16 = 0x02;
const META: u16 = 0x04;
const FREE_LIST: u16 = 0x10;

/// The size of an element of a node, apart from its key and value.
const ELEMENT: usize = 16;

/// The flag of an element that is a bucket.
const IS_BUCKET: u32 = 1;

/// The size of the value of such an element: the page of the bucket's root, and a counter.
const BUCKET_HEADER: usize = 16;

/// The size of the fields of a meta page. Their checksum follows them.
const META_FIELDS: usize = 56;

/// Returns the checksum of the fields of a meta page: their FNV-1a.
fn meta_checksum(fields: &[u8]) -> u64 {
    let hash = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    fields.iter().fold(0xcbf2_9ce4_8422_2325, hash)
}
