//! Type erasure: one set of types that represents every protocol.
//!
//! Simulation, checking, stories and explanations are the same for every protocol. They are
//! therefore written, and compiled, for a single one: [`AnySubject`], whose values are
//! [`AnyValue`]s and whose nodes are [`AnyHost`]s. Each of these types forwards its calls to the
//! typed value inside. For an additional protocol, the compiler generates only this forwarding
//! code.

mod erased_subject;
mod host;
mod illustrator;
mod monitor;
mod process;
mod shape;
mod subject;
mod value;
mod workload;

pub use erased_subject::ValueKind;
pub use host::{AnyDriver, AnyEvent, AnyHost, Loopback, StepResult};
pub use monitor::AnyMonitor;
pub use process::{AnyProcess, BoxedProcess};
pub use subject::AnySubject;
pub use value::{AnyTimer, AnyValue};

use monitors::InterfaceEvent;

/// An event at the interface of a protocol, with its types erased.
pub type AnyInterfaceEvent = InterfaceEvent<AnyValue, AnyValue>;
