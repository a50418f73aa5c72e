//! The decisions of the proxy: balancing, timeouts, retries, breakers and bulkheads (Nygard,
//! "Release It!", 2007).
//!
//! An [`Upstream`] is what one proxy knows about one service. A request passes through it in four
//! steps, and the proxy moves bytes in between:
//! 1. [`admit`](Upstream::admit) takes a place in the bulkhead, or refuses at once.
//! 2. [`attempt`](Upstream::attempt) chooses an instance whose breaker lets the request pass. If
//!    there is none, [`Policy::fail_fast`] decides.
//! 3. [`conclude`](Upstream::conclude) records the outcome, and may return a further attempt.
//! 4. [`release`](Upstream::release) returns the place. It may follow any of the other steps,
//!    because a client can leave at any moment.
//!
//! [`IdleConnections`] and [`Dialing`] choose the connection of an attempt. On the side of the
//! service, [`Access`] decides who may call. [`Rules`] decides which connections a reload ends.
//!
//! A request that may have reached an instance is repeated only if it is idempotent, and only
//! within the budget. So a service executes any other request at most once.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

mod access;
mod breaker;
mod budget;
mod failures;
mod interface;
#[cfg(feature = "lab")]
pub mod lab;
mod policy;
mod pool;
mod rules;
mod upstream;

pub use access::{Access, Denial};
pub use breaker::BreakerState;
pub use failures::Failures;
pub use interface::{Attempt, Counters, InstanceStatus, Mutant, Outcome, Refusal};
pub use policy::{MAX_ATTEMPTS, MAX_IDLE, Policy, UNLIMITED, is_idempotent};
pub use pool::{Dialing, IdleConnections, SendError};
pub use rules::Rules;
pub use upstream::{Call, Upstream};
