//! The replicated state machine.
//!
//! A batch with a script cannot run when the log delivers it, because only the leader runs scripts.
//! It waits in a queue, and so does everything after it. The leader *rehearses* the queue on a
//! clone of the state, and logs the writes of its scripts. That lets the queue run everywhere.

mod delays;
mod entry;
mod execution;
pub(crate) mod following;
mod interface;
mod objects;
mod parts;
mod rehearsal;
mod scripts;
mod store;

pub use entry::{Change, Entry, Stamp};
#[cfg(feature = "lab")]
pub use entry::{Effect, Performance};
pub use interface::{Answer, Command, Query};
pub use parts::Part;
pub use rehearsal::Rehearsal;
pub use scripts::{Ending, Engine, Host};
pub use store::Store;
