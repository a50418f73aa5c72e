//! The certificates of a running proxy, whose files can change at any time.

use std::path::PathBuf;
use std::sync::Arc;

use mesh_proxy::Trust;
use node::tls::Credentials;
use tokio_rustls::rustls::ServerConfig;

/// The directory of a service, and the credentials that follow its files.
pub struct Certificates {
    directory: PathBuf,
    credentials: Arc<Credentials>,
    /// The credentials replace it whenever a file changes.
    last_seen: Arc<ServerConfig>,
}

impl Certificates {
    pub fn new(directory: PathBuf, credentials: Arc<Credentials>) -> Certificates {
        Certificates { directory, last_seen: credentials.server(), credentials }
    }

    /// Returns the file of the service's own certificate.
    pub fn own_file(&self) -> PathBuf {
        self.directory.join("cert.pem")
    }

    /// Closes the connections that the authorities in this directory no longer cover.
    pub fn review(&self, trust: &Trust) {
        trust.review(&self.directory.join("ca.pem"));
    }

    /// Returns whether a file has changed since the last call.
    pub fn take_change(&mut self) -> bool {
        let earlier = std::mem::replace(&mut self.last_seen, self.credentials.server());
        !Arc::ptr_eq(&earlier, &self.last_seen)
    }
}
