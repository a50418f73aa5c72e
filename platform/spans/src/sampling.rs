//! Decides which requests are recorded.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use crate::context::Context;
use crate::random::{new_id, random};

/// Whether an exporter runs.
static IS_EXPORTING: AtomicBool = AtomicBool::new(false);

/// The [`Rate`] of that exporter, or 0.
static THRESHOLD: AtomicU64 = AtomicU64::new(0);

/// Whether the console waits for a trace.
static IS_WANTED: AtomicBool = AtomicBool::new(false);

/// The share of the requests without a `traceparent` that are sampled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rate(u64);

impl Rate {
    /// The number of requests among which Dapper samples one.
    pub const USUAL: u32 = 1024;

    /// Returns the rate of one request among `count`. With 0, none is sampled.
    pub fn one_in(count: u32) -> Rate {
        Rate(u64::MAX.checked_div(count.into()).unwrap_or(0))
    }

    /// Returns the rate of `count` requests in a million.
    pub fn per_million(count: u32) -> Rate {
        Rate((u128::from(u64::MAX) * u128::from(count.min(1_000_000)) / 1_000_000) as u64)
    }
}

/// Records the next request for the console, whether or not it is sampled.
pub fn record_next() {
    IS_WANTED.store(true, Relaxed);
}

/// Sets the rate of the exporter that runs, if one does.
#[cfg(feature = "export")]
pub(crate) fn set_rate(rate: Option<Rate>) {
    IS_EXPORTING.store(rate.is_some(), Relaxed);
    THRESHOLD.store(rate.map_or(0, |rate| rate.0), Relaxed);
}

pub(crate) fn is_exporting() -> bool {
    IS_EXPORTING.load(Relaxed)
}

/// Returns the context below which a request runs. A new trace has the span 0. A caller's decision
/// stands, so that a trace is complete or absent.
#[inline]
pub(crate) fn decide(caller: Option<Context>) -> Option<Context> {
    let is_wanted = IS_WANTED.load(Relaxed) && IS_WANTED.swap(false, Relaxed);
    if let Some(caller) = caller {
        let is_recorded = is_wanted || (caller.is_sampled && is_exporting());
        return Some(Context { is_recorded, ..caller });
    }
    let threshold = THRESHOLD.load(Relaxed);
    let is_sampled = threshold > 0 && random() <= threshold;
    (is_sampled || is_wanted).then(|| {
        let trace = u128::from(new_id()) << 64 | u128::from(new_id());
        Context { trace, span: 0, is_sampled, is_recorded: true }
    })
}
