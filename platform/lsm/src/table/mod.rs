//! SSTables: sealed blocks of pairs, a sealed index, and the index's offset in eight bytes.
//!
//! The index is a block too. Its first pair has the empty key and a Bloom filter. Each other pair
//! has the last key of a block, that block's place, and a note of the table's owner.

mod block;
mod cache;
mod index;
mod numbers;
mod sealed;

pub use block::{Block, BlockBuilder};
pub use cache::Cache;
pub use index::{FOOTER_BYTES, TableWriter};
pub use numbers::{Decoder, put_bytes, put_number};
pub use sealed::{Damaged, Seal};
