//! The server's side of a TLS handshake. `node::tls` reads the certificates and checks them.

mod acceptor;
mod explain;

pub use acceptor::{Acceptor, FIRST_BYTE, Revocation, client_certificate};
pub use explain::{explain, explain_io};
pub use tokio_rustls::server::TlsStream;
