//! TLS for clients and peers.

mod certificate;
mod chain;
mod credentials;
mod files;
mod flags;
mod pins;
mod policy;
mod ports;
mod self_signed;
mod verifier;

pub use certificate::Certificate;
pub use credentials::{Credentials, Verified};
pub use files::TlsFiles;
pub use net::tls::{explain, explain_io};
pub use pins::Pins;
pub use policy::{AllowedNames, Ciphers, HostRule, TlsPolicy, TlsVersion};
pub use ports::{Stream, Tls};
