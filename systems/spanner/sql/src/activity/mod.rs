//! The sessions and locks of the whole cluster, as an operator sees and ends them.
//!
//! Each node knows only its own sessions, and the locks in the ranges that it leads. A statement
//! asks all nodes at once, and joins their answers. Nothing is stored, and no quorum is needed.

mod locks;
mod progress;
mod questions;
mod summary;
mod survey;

pub use locks::{Lockable, SessionLock};
pub use progress::Progress;
pub use questions::Interruption;
pub use summary::{SessionSummary, TableSummary};
pub use survey::{Found, Survey};
