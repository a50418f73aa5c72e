//! The rules of Hadoop streaming for text: lines, keys, their order and their partitions.
//!
//! Where Hadoop's behaviour is defined, these rules have the same result byte for byte.

pub mod buffer;
pub mod keys;
pub mod lines;
pub mod record;
pub mod selection;
pub mod words;
