//! The formats of the files that jobs read, write and ship.

pub mod archive;
mod blocks;
pub mod codec;
pub mod input;
mod records;
pub mod sequence;
mod text;
pub mod writable;

pub use records::{Pair, Records};
pub use text::split_by_lines;
