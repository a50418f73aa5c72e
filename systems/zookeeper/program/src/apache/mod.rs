//! The files of an Apache ZooKeeper: `snapshot.ZXID` and `log.ZXID` in a folder `version-2`.

mod completeness;
mod files;
mod tree;
mod writer;

pub use completeness::Assurances;
pub use files::{FOLDER, last_log, read, replay, snapshot};
pub use tree::Tree;
pub use writer::{empty_log, encode_snapshot};
