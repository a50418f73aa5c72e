//! Checks recorded histories: linearizability, weaker consistency levels, and the isolation of
//! transactions.
//!
//! ```text
//! text -> read -> History -> linearizability::check, levels::check_level -> Verdict -> Report
//!                 Transactions -> transactions::check ----------------------------> Report
//! ```
//!
//! [`verify`] does all of this, given a text, the name of a model and a level. A program that
//! records its own history builds it with a [`Recorder`] and passes it, with a [`Model`], to
//! [`check`] for linearizability or to [`check_level`] for any level.
//!
//! Values and keys are compared as in Clojure: `2` equals `2N`, and `[1 2]` equals `(1 2)`, but
//! `2`, `2.0`, `"2"` and `:2` all differ.
//!
//! - `counter` and `bank` compute, so they need 64-bit integers.
//! - `kv` stores strings: an integer stands for its digits, and a get of nil for the empty string.
//! - Only a register of `register`, `cas-register` or `multi-register` can be set to nil. Elsewhere
//!   nil means that nothing was found.
//! - `--initial a` means the string or keyword that the history spells so.
//!
//! Invariant: this crate depends on no other crate of Synod.

mod breakpoint;
mod budget;
mod clients;
mod decision;
mod drawing;
mod error;
mod fast_paths;
mod history;
mod indefinite;
mod independent;
mod level;
mod levels;
mod linearizability;
mod model;
mod model_name;
pub mod models;
pub mod properties;
pub mod read;
mod report;
mod sort;
mod state_space;
mod text_diagram;
mod textbook;
pub mod transactions;
mod unknown_name;
mod verdict;
mod verifier;
mod verify;
mod violation;
mod witness;
mod wording;

pub use budget::{Limits, Stop};
pub use clients::Client;
pub use decision::{Conflict, Decision, Fact};
pub use drawing::{Bar, Drawing, Ended};
pub use error::{ReadError, ReadErrorKind};
pub use history::{History, Operation, Outcome, Recorder};
pub use indefinite::IndefiniteEffect;
pub use independent::{Judged, Judgement};
pub use level::Level;
pub use levels::{Constraint, Reason, check_level};
pub use linearizability::check;
pub use model::{Access, Call, Model, TimedCall};
pub use model_name::ModelName;
pub use report::{Answer, Report};
pub use unknown_name::UnknownName;
pub use verdict::{Checked, Verdict};
pub use verifier::Verifier;
pub use verify::{Expectation, verify, verify_each};
pub use violation::Violation;
pub use witness::{WitnessError, check_witness};
