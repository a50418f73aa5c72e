//! Logins with Kerberos 5 for any service: the acceptor of the GSS-API (RFC 4121).
//!
//! A client sends a token with a ticket from any KDC. The service opens it with a key from its
//! keytab, and learns the client's name without a call to the KDC. Every decision is pure, and
//! takes the time and the random numbers as input. Only `Service` does I/O.
//!
//! | item | job |
//! |---|---|
//! | [`Acceptor`], `Service` | accept a token of Kerberos or of SPNEGO, once |
//! | [`Context`] | signs and encrypts the messages after a login |
//! | [`sasl`] | the mechanism `GSSAPI` of SASL |
//! | [`Principal`], [`UserNames`] | a client's name, and the user that it stands for |
//! | [`Initiator`] | the client's side, for tests |
//! | [`messages`], [`der`], [`crypto`], [`keytab`], [`ticket`] | what a KDC needs too |
#![cfg_attr(not(feature = "service"), no_std)]
extern crate alloc;

mod acceptor;
mod context;
pub mod crypto;
pub mod der;
mod initiator;
pub mod keytab;
pub mod messages;
mod names;
mod refusal;
mod replays;
pub mod sasl;
#[cfg(feature = "service")]
mod service;
mod spnego;
pub mod ticket;
mod token;

pub use acceptor::{Acceptor, Login, MAX_TOKEN};
pub use context::Context;
pub use initiator::Initiator;
pub use names::{Principal, UserNames};
pub use refusal::{Refusal, code, require};
#[cfg(feature = "service")]
pub use service::Service;
