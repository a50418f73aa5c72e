//! Entry points for the fuzz targets: the private decoders of everything that comes from a socket
//! or a file. Each function panics if a decoder does, or if it accepts what was never written.

use std::fs;
use std::path::Path;

use bytes::BytesMut;
use protocols_order::raft::Raft;
use replica::Replica;
use store::etcd::{Command, Etcd};

use crate::{backup, clients};

type Store = Replica<Raft<replica::Command<Command>>, Etcd>;
type Message = <Store as model::Process>::Message;
type Record = <Store as model::Process>::Record;

/// Decodes what peers send: hellos, frames, and the messages in them.
pub fn peers(input: &[u8]) {
    node::peers::fuzz(input, &mut |payload| _ = postcard::from_bytes::<Message>(payload));
    check_value::<Message>(input);
}

/// Decodes the records of a log.
pub fn records(input: &[u8]) {
    check_value::<Vec<Record>>(input);
}

/// Recovers a log and a checkpoint from damaged files in this folder, which must be empty.
pub fn log(folder: &Path, input: &[u8]) {
    node::log::fuzz(folder, input);
}

/// Reads a backup of Synod or of etcd.
pub fn backup(input: &[u8]) {
    if let Ok(state) = backup::decode(input) {
        // What was read can be used.
        let _ = state.checksum(state.revision());
        backup::write(state).for_each(drop);
    }
}

/// Reads the first frames of a client's connection.
pub fn connection(input: &[u8]) {
    clients::fuzz(input);
}

/// Removes messages of gRPC from the front of the input.
pub fn messages(input: &[u8]) {
    let mut bytes = BytesMut::from(input);
    while api::etcd::gateway::take_message(&mut bytes).is_some() {}
}

/// Decodes a value. Its own encoding must mean the same.
fn check_value<T>(input: &[u8])
where
    T: serde::Serialize + serde::de::DeserializeOwned + PartialEq + std::fmt::Debug,
{
    if let Ok(value) = postcard::from_bytes::<T>(input) {
        let bytes = postcard::to_vec(&value).expect("Every value can be encoded.");
        assert_eq!(postcard::from_bytes::<T>(&bytes).as_ref(), Ok(&value));
    }
}

/// Creates an empty folder for [`log`], in memory if possible.
pub fn folder() -> std::path::PathBuf {
    let memory = Path::new("/dev/shm");
    let parent = if memory.is_dir() { memory.to_owned() } else { std::env::temp_dir() };
    let folder = parent.join(format!("synod-fuzz-{}", std::process::id()));
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("A folder can be created.");
    folder
}
