//! The flags with which a command connects to a cluster that has TLS, with the names that they have
//! in `etcdctl`.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use commands::failure::Failure;
use node::tls::{Credentials, Tls};

/// The certificates of a command. With any of them, an address without a scheme has TLS.
#[derive(Args)]
pub struct ClientTls {
    /// Trust the certificates in this file, instead of the public CAs of this machine. Addresses
    /// that begin with http:// stay without TLS
    #[arg(long, value_name = "FILE", env = "ETCDCTL_CACERT")]
    cacert: Option<PathBuf>,
    /// The certificate of this client, if the cluster requires one
    #[arg(long, value_name = "FILE", env = "ETCDCTL_CERT", requires = "key")]
    cert: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", env = "ETCDCTL_KEY", requires = "cert")]
    key: Option<PathBuf>,
    /// Accept any certificate, such as one that a node has made itself. Anybody on the path can
    /// then read what is sent
    #[arg(long)]
    insecure_skip_tls_verify: bool,
}

impl ClientTls {
    /// Reads the files.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if the key does not belong to the certificate.
    pub fn load(&self) -> Result<Tls, Failure> {
        let is_given =
            self.cacert.is_some() || self.cert.is_some() || self.insecure_skip_tls_verify;
        Ok(Tls { clients: is_given.then(|| self.credentials()).transpose()?, peers: None })
    }

    /// Returns the credentials for a URL with TLS, even if no flag is given.
    ///
    /// # Errors
    /// Fails as [`ClientTls::load`] does.
    pub fn credentials(&self) -> Result<Arc<Credentials>, Failure> {
        let own = self.cert.clone().zip(self.key.clone());
        let loaded =
            Credentials::for_client(self.cacert.clone(), own, self.insecure_skip_tls_verify);
        loaded.map(Arc::new).map_err(|error| Failure::new(error.to_string()))
    }
}
