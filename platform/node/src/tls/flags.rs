//! The credentials that `--cert-file`, `--key-file` and `--trusted-ca-file` stand for.

use std::path::PathBuf;
use std::sync::Arc;

use net::tls::Acceptor;

use super::credentials::Credentials;
use super::files::TlsFiles;

impl Credentials {
    /// Reads the files of a port, which has TLS if it has a certificate and a key. With
    /// `client_authorities`, every client needs a certificate that one of them has signed.
    ///
    /// # Errors
    /// Says which file cannot be used, and why.
    pub fn for_port(
        certificate: &Option<PathBuf>,
        key: &Option<PathBuf>,
        client_authorities: &Option<PathBuf>,
    ) -> Result<Option<Arc<Credentials>>, String> {
        let (certificate, key) = match (certificate, key, client_authorities) {
            (Some(certificate), Some(key), _) => (certificate.clone(), key.clone()),
            (None, None, None) => return Ok(None),
            _ => return Err("TLS needs both --cert-file and --key-file".into()),
        };
        let loaded = Credentials::load(TlsFiles {
            certificate,
            key,
            trusted: client_authorities.clone(),
            requires_certificates: client_authorities.is_some(),
            is_self_signed: false,
        });
        Ok(Some(Arc::new(loaded.map_err(|error| error.to_string())?)))
    }

    /// Reads the files of a client, which uses TLS if it has a certificate or names authorities.
    ///
    /// # Errors
    /// Says which file cannot be used, and why.
    pub fn for_caller(
        certificate: &Option<PathBuf>,
        key: &Option<PathBuf>,
        server_authorities: &Option<PathBuf>,
    ) -> Result<Option<Arc<Credentials>>, String> {
        let own = certificate.clone().zip(key.clone());
        if own.is_none() && server_authorities.is_none() {
            return Ok(None);
        }
        let loaded = Credentials::for_client(server_authorities.clone(), own, false);
        Ok(Some(Arc::new(loaded.map_err(|error| error.to_string())?)))
    }

    /// Returns an acceptor that gives each new connection the current content of the files, and
    /// tells an open one when they have revoked its certificate.
    pub fn acceptor(self: Arc<Credentials>) -> Acceptor {
        let watcher = self.clone();
        Acceptor::new(move || self.server()).watching(move |chain| {
            let watcher = watcher.clone();
            Box::pin(async move { watcher.wait_for_revocation(&chain).await })
        })
    }
}
