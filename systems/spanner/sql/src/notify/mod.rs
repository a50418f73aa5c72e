//! LISTEN and NOTIFY, on the [feed](spanner_keys::feed) of the map.
//!
//! A transaction writes its notifications to the feed as a part of its commit. So they are as
//! durable and as atomic as its rows, and have its timestamp. Each node with listeners reads the
//! feed, and adds to their queues. A notifier knows nothing of the listeners, and waits for none.
//!
//! A listener gets every notification that commits after its LISTEN, or its session ends.
//!
//! A transaction has at most 64 MiB of notifications, and a session 10,000 channels. A listener's
//! session ends when 128 MiB wait for it (within `--max-work-bytes`), or when its node cannot read
//! the feed for 30 s or `--version-retention`.
//!
//! A node with listeners reads the feed every 2 to 25 ms. Notifications count towards
//! `--max-data-bytes` for `--version-retention` and up to 30 s more. Backups leave them out.
//!
//! Unlike in PostgreSQL, `pg_listening_channels` sorts by name. A commit that notifies and waits
//! for a lock delays all notifications, if it changes the schema or has more than 256 KiB of them.

mod listeners;
mod pending;
mod reader;
mod slots;

pub use listeners::{Listeners, MAX_QUEUED_BYTES};
pub use pending::{Notification, Pending, PendingMark};
pub use slots::{Slot, Slots};
