//! TrueTime in the lab, and the protocol for which Spanner needs it.

mod clock;
mod commit;

use exhibit::{Entry, exhibit};

pub use clock::{Request, Timekeeper};
pub use commit::CommitNode;

/// The entry of `spanner-commit`.
pub const COMMIT: Entry = exhibit::<CommitNode>();

/// The entry of `truetime`.
pub const CLOCK: Entry = exhibit::<Timekeeper>();
