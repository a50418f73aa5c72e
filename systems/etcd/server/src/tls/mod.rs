//! TLS for clients and peers.

mod certificate;
mod chain;
mod channel;
mod credentials;
mod explain;
mod files;
mod policy;
mod self_signed;
mod verifier;

use std::io;
use std::sync::Arc;

pub(crate) use certificate::Certificate;
pub use credentials::Credentials;
pub(crate) use explain::{explain, explain_io};
pub use files::TlsFiles;
pub use policy::{AllowedNames, Ciphers, TlsPolicy, TlsVersion};

use crate::address::Address;
use crate::url::Url;

/// The identity of this node at the ports that use TLS.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    /// The identity for clients.
    pub clients: Option<Arc<Credentials>>,
    /// The identity for peers.
    pub peers: Option<Arc<Credentials>>,
}

impl Tls {
    /// Returns the URL of a client port.
    pub fn client_url(&self, address: &Address) -> String {
        url(address, self.clients.as_deref())
    }

    /// Returns the URL of a peer port.
    pub fn peer_url(&self, address: &Address) -> String {
        url(address, self.peers.as_deref())
    }

    /// Returns the reason for an error of a connection that may have TLS, for an operator.
    pub fn explain(error: &io::Error) -> String {
        explain_io(error)
    }
}

fn url(address: &Address, credentials: Option<&Credentials>) -> String {
    let has_tls = credentials.is_some_and(|it| !it.policy().plain_addresses.contains(address));
    Url::from(address.clone()).with_tls(has_tls).to_string()
}
