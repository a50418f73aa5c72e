//! The server: runs one node of the replicated store.
//!
//! A request passes through [`clients`] (protobuf to a command), the request queue, the event loop
//! (consensus), the log and the peers in parallel, and the same way back. All but the first are
//! those of the crate [`node`], which serves any system.
//!
//! Invariant: this crate only translates and authenticates. The crates `store` and `replica`
//! decide.

mod backup;
mod channel;
pub mod clients;
mod config;
mod data_folder;
mod duration;
mod earlier_formats;
mod event_loop;
mod explain;
mod folder_keys;
mod forced;
#[cfg(feature = "all-engines")]
mod further_orders;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod join;
mod keys;
pub mod log;
mod maps;
mod member_calls;
mod open_port;
mod order;
mod place;
mod replay;
mod restore;
mod retention;
mod serve;
mod states;
mod status;
mod tokens;
mod urls;
mod watches;

pub use backup::{
    Backup, Download, HashCheck, JournalLink, VERSION as BACKUP_VERSION, current_revision,
    fetch_backup, write_backup,
};
pub use channel::open_channel;
pub use config::{
    Addresses, Config, DEFAULT_BCRYPT_COST, DEFAULT_CHECKPOINT_BYTES, DEFAULT_QUOTA, LIES,
};
pub use data_folder::{check_data, check_folder_of_node, follow_moved_segments};
pub use duration::parse_duration;
pub use earlier_formats::founders_in_log::place_in_log;
pub use event_loop::{knows_members, saved_peer_address, saved_peer_urls, saved_urls};
pub use explain::{explain_error, explain_refusal};
pub use join::{check_intent, cluster_of_sole_founder, find_place};
pub use keys::{NodeKeys, Scheme, create_keys};
pub use member_calls::JoinVia;
pub use order::StoreOrder;
pub use place::{fits_log, has_data, has_joined, load_place, save_place};
pub use restore::{Founder, NewFolder, restore};
pub use retention::Retention;
pub use serve::serve;
pub use status::Status;
pub use tokens::JwtKeys;
pub use urls::Urls;
