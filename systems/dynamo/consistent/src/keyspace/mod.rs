//! The keys of all databases, and the commands that read and write them.

mod changes;
mod channels;
mod events;
mod eviction;
mod expiries;
mod fields;
mod keys;
mod listings;
mod misses;
mod notifications;
mod prefetch;
mod reading;
mod slots;
mod table;
mod tombstones;
mod transfers;
mod writing;

pub use channels::{Announcement, Channels, Presence};
pub use events::{ChannelEvent, Event, Serial};
pub use eviction::{Place, Search, Use, Victim};
#[cfg(feature = "lab")]
pub use expiries::Expiries;
pub use keys::{Census, Clock, DATABASE_COUNT, Keyspace};
pub use notifications::Notifications;
pub use prefetch::{MAX_PREFETCHED_KEYS, hashes_of};
pub use reading::Reader;
pub use slots::{Name, Slot, key_of};
pub use table::{has_command, is_long, is_read};
pub use writing::write;
