//! The server's side of a TLS handshake. `node::tls` reads the certificates and checks them.

mod acceptor;
mod explain;
mod revocation;

pub use acceptor::{Acceptor, FIRST_BYTE, client_certificate};
pub use explain::{explain, explain_io};
pub use revocation::{Trust, TrustedCas};
pub use tokio_rustls::server::TlsStream;
