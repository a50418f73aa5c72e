//! The steps that every node takes between reading its flags and opening its ports.
//!
//! | step | |
//! |---|---|
//! | [`find_place`] | founds a cluster, joins one, or reads the directory's place |
//! | [`PlacedNode::check_is_no_copy`] | refuses the copy of a directory whose original runs |
//! | [`take_over`] | obeys `--force-new-cluster` |
//!
//! The steps ask other nodes through a [`PeerClient`]. The decisions are those of
//! [`replica::joiner`], which the simulator runs: this crate adds sockets and files.

mod copies;
mod forced;
mod peer_client;
mod place;

pub use copies::PlacedNode;
pub use forced::{Force, find_running_member, take_over, warn_of_takeover};
pub use peer_client::{CALL_TIMEOUT, LOCAL_TIMEOUT, PROTOCOL_QUESTION, PeerClient};
pub use place::{Contacts, PlaceError, PlaceFiles, find_place};
