//! The keys of the database. Everything is in one tree, so that a state is cloned, compared and
//! transferred in one way.
//!
//! | key | entry |
//! |---|---|
//! | the parent's path, a 0, the name | a znode; the root has the empty key |
//! | `f8`, session | a session |
//! | `f9`, session, path | an ephemeral znode of that session |
//! | `fa`, time, key | a session or a znode that ends at this time of the log |
//! | `fb`, key | the data of that znode, if it is large |
//! | `fc` | the changes of an unfinished `reconfig` |
//! | `fd`, index | an entry of the journal, in the lab |
//! | `fe 00` | the mark that all members know format 3 |
//! | `fe 01`, session | the hold on that session |
//! | `fe 02`, node, session | a session that this node holds |
//! | `fe 03`, node | the number of the revocation of its holds |
//! | `fe 04` | the number of the last revocation |
//! | `fe 05` | the mark that all members know format 4 |
//!
//! The children of a znode are neighbours. No path has a 0, and no text has the bytes from `f8` on.
//! A node has two bytes and other numbers eight, the highest first.

use alloc::string::String;
use alloc::vec::Vec;

use model::NodeId;
use storage::tree::Position;

use crate::response::SessionId;

const SESSIONS: u8 = 0xf8;
const EPHEMERALS: u8 = 0xf9;
const DEADLINES: u8 = 0xfa;
const LARGE_DATA: u8 = 0xfb;
const HOLDS: &[u8] = &[0xfe, 1];
const HELD: &[u8] = &[0xfe, 2];

/// The key of the mark that all members know format 3.
pub const UPGRADED: &[u8] = &[0xfe, 0];

/// The beginning of the keys of all revocations.
pub const ALL_REVOCATIONS: &[u8] = &[0xfe, 3];

/// The key of the number of the last revocation.
pub const REVOCATION_COUNT: &[u8] = &[0xfe, 4];

/// The key of the mark that all members know format 4.
pub const SKIPS_ANY_VERSION: &[u8] = &[0xfe, 5];

/// The key of the changes of an unfinished `reconfig`.
pub const INTENT: &[u8] = &[0xfc];

/// The key of the length of the journal.
pub const JOURNAL: &[u8] = &[0xfd];

/// The beginning of the keys of all sessions.
pub const ALL_SESSIONS: &[u8] = &[SESSIONS];

/// The beginning of the keys of all deadlines.
pub const ALL_DEADLINES: &[u8] = &[DEADLINES];

/// What ends at a deadline.
pub enum Ending {
    Session(SessionId),
    Znode(String),
}

/// Returns the position of a key. The database keeps no old revisions.
pub fn position(key: &[u8]) -> Position<'_> {
    Position { name: key, revision: 0 }
}

/// Returns the key of a znode. A text that is no valid path gets a key that no entry has.
pub fn znode(path: &str) -> Vec<u8> {
    let mut key = Vec::from(path);
    match key.iter().rposition(|byte| *byte == b'/') {
        _ if path == "/" || path.is_empty() => key.clear(),
        Some(slash) => key[slash] = 0,
        None => key.insert(0, u8::MAX),
    }
    key
}

/// Returns the path of the znode with this key.
pub fn path(key: &[u8]) -> String {
    if key.is_empty() { "/".into() } else { String::from_utf8_lossy(key).replace('\0', "/") }
}

/// Returns the beginnings of the keys of a znode's children, and of its further descendants.
pub fn below(path: &str) -> [Vec<u8>; 2] {
    [0, b'/'].map(|end| [path.trim_end_matches('/').as_bytes(), &[end]].concat())
}

/// Returns the key of the large data of the znode with this key.
pub fn large_data(key: &[u8]) -> Vec<u8> {
    [&[LARGE_DATA], key].concat()
}

/// Returns the key of an entry of the journal.
pub fn journal_entry(index: u64) -> Vec<u8> {
    [JOURNAL, &index.to_be_bytes()].concat()
}

/// Returns the key of a session.
pub fn session(id: SessionId) -> [u8; 9] {
    let mut key = [SESSIONS; 9];
    key[1..].copy_from_slice(&id.to_be_bytes());
    key
}

/// Returns the session with this key.
pub fn session_id(key: &[u8]) -> Option<SessionId> {
    Some(SessionId::from_be_bytes(key.strip_prefix(ALL_SESSIONS)?.try_into().ok()?))
}

/// Returns the key of the hold on a session.
pub fn hold(id: SessionId) -> Vec<u8> {
    [HOLDS, &id.to_be_bytes()].concat()
}

/// Returns the beginning of the keys that list the sessions of a node.
pub fn held_by(node: NodeId) -> Vec<u8> {
    [HELD, &node.0.to_be_bytes()].concat()
}

/// Returns the key that lists a session of a node.
pub fn held(node: NodeId, id: SessionId) -> Vec<u8> {
    [&held_by(node)[..], &id.to_be_bytes()].concat()
}

/// Returns the node in a key that lists one of its sessions.
pub fn holder(key: &[u8]) -> Option<NodeId> {
    Some(NodeId(u16::from_be_bytes(*key.strip_prefix(HELD)?.first_chunk()?)))
}

/// Returns the key of the revocation of a node's holds.
pub fn revocation(node: NodeId) -> Vec<u8> {
    [ALL_REVOCATIONS, &node.0.to_be_bytes()].concat()
}

/// Returns the key that lists an ephemeral znode.
pub fn ephemeral(owner: SessionId, path: &str) -> Vec<u8> {
    [&[EPHEMERALS], &owner.to_be_bytes()[..], path.as_bytes()].concat()
}

/// Returns the key of a deadline, given the key of what ends then.
pub fn deadline(time: u64, key: &[u8]) -> Vec<u8> {
    [ALL_DEADLINES, &time.to_be_bytes()[..], key].concat()
}

/// Returns the time of a deadline, and what ends then.
pub fn ending(key: &[u8]) -> Option<(u64, Ending)> {
    let (time, key) = key.strip_prefix(ALL_DEADLINES)?.split_first_chunk()?;
    let ending = session_id(key).map_or_else(|| Ending::Znode(path(key)), Ending::Session);
    Some((u64::from_be_bytes(*time), ending))
}
