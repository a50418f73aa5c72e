//! Reads recorded histories from text: three formats, and one notation for each model.
//!
//! The format is detected from the first event. Each line holds one event; blank lines and lines
//! that begin with a semicolon are skipped. Events of the first two formats may also span several
//! lines, or be in one array ([`array`]). A text without events is a history without operations. A
//! byte order mark is skipped.
//!
//! - **JSON lines**, our own format ([`json_lines`]):
//!   `{"process": 0, "type": "ok", "f": "read", "value": 3}`
//! - **EDN maps** ([`edn`]): `{:process 0, :type :ok, :f :get, :key "a", :value "x"}`
//! - **Jepsen logs** ([`jepsen_log`]): `INFO  jepsen.util - 0  :ok  :cas  [3 4]`, and Jepsen's
//!   `history.txt`, which has only the part after the dash
//!
//! The types of events mean the same in all formats:
//!
//! - `invoke` is a call, and `ok` its return.
//! - `fail` means that the operation did not happen, as in Jepsen: it constrains nothing, whatever
//!   its value. An `error` beside it gives the reason and does not change the meaning. A
//!   compare-and-set that fails may have found another value, or may never have reached the object.
//!   To have the comparison checked, record it as `ok` with the value `false`. There are two
//!   exceptions:
//!   - A dequeue or pop that fails with `empty` or `exhausted` counts as completed: it found
//!     nothing to take.
//!   - An operation that fails with the value `:timed-out` is indefinite. No client can know that a
//!     request without a response did not happen.
//! - `info` means that the outcome is unknown, and so does the end of the history: the operation
//!   may take effect at any later time or never. The process may call again, because logs reuse the
//!   numbers of processes.
//!
//! Some recorders leave out events; [`complete`] adds them. A process is a number or a name. Events
//! of a nemesis, which is recognised by its name, do not concern the object and are skipped.
//!
//! A read in a transaction may leave out nil: `[:r x]`. A malformed event or a misspelt field is an
//! error, and other fields are ignored.

pub mod array;
pub mod complete;
pub mod edn;
pub mod enqueues;
pub mod event;
mod events;
mod fields;
pub mod jepsen_log;
pub mod json_lines;
mod key_names;
mod layout;
mod micro_operation;
mod notation;
mod notations;
mod number;
mod operations;
mod raw_event;
mod recording;
mod value;
mod values;
mod warnings;

pub use event::{Event, Kind, Line, Term};
pub(crate) use events::TextSummary;
pub(crate) use key_names::KeyNames;
pub use layout::ValueLayout;
pub(crate) use micro_operation::micro_operation;
pub use notation::{Notation, Response};
pub use operations::read;
pub(crate) use operations::{ReadHistory, read_recording};
pub(crate) use raw_event::RawEvent;
pub(crate) use recording::Recording;
pub(crate) use value::Value;
pub(crate) use values::ValueNames;
pub(crate) use warnings::Warnings;
