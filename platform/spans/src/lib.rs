//! Trace contexts, sampling, and the export of spans by OTLP, after Dapper.
//!
//! A front end begins a [`Span`] for each request, and runs the request [inside](Span::around) it.
//! The code below finds the [`current`] context there, so no function needs an argument for it. A
//! span that is not recorded allocates nothing and reads no clock.
//!
//! A finished span goes to the [`recent`] ones, which the console draws. If its trace is sampled
//! and an `Exporter` runs, it also goes to a collector. Neither ever blocks a request.
//!
//! Invariant: no core depends on this crate.

mod context;
#[cfg(feature = "export")]
mod endpoint;
#[cfg(feature = "export")]
mod export;
mod finished;
#[cfg(feature = "export")]
mod headers;
mod mutex;
#[cfg(feature = "export")]
mod otlp;
mod random;
mod record;
pub mod responses;
mod sampling;
mod scope;
mod span;
#[cfg(feature = "export")]
mod throttling;

pub use context::{Context, HEADER};
#[cfg(feature = "export")]
pub use endpoint::Endpoint;
#[cfg(feature = "export")]
pub use export::{Counts, Exporter, MAX_QUEUED, Settings, counts};
pub use finished::recent;
pub use record::{Kind, MAX_TEXT, Record, Value, now};
pub use sampling::{Rate, record_next};
pub use scope::{Scoped, current, inside};
pub use span::Span;
