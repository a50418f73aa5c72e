//! The certificates and the user with which clients connect.

use std::path::Path;
use std::sync::Arc;

use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// The credentials of the clients, for a cluster that requires TLS or a user.
#[derive(Clone, Default)]
pub struct Access {
    pub(crate) tls: Option<TlsConnector>,
    pub(crate) user: Option<(String, String)>,
}

impl Access {
    /// Returns the access of a user with a name and a password, or of a client without a name.
    pub fn new(user: Option<(String, String)>) -> Access {
        Access { tls: None, user }
    }

    /// Adds TLS. `trusted` holds the certificates that sign those of the servers, and `own` the
    /// certificate and the key of the client.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or is invalid.
    pub fn with_tls(self, trusted: &Path, own: Option<(&Path, &Path)>) -> Result<Access, String> {
        let mut roots = RootCertStore::empty();
        for certificate in read_certificates(trusted)? {
            roots.add(certificate).map_err(|error| unusable(trusted, error))?;
        }
        let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
        let builder = builder.with_safe_default_protocol_versions();
        let builder = builder.map_err(|error| error.to_string())?.with_root_certificates(roots);
        let config = match own {
            None => builder.with_no_client_auth(),
            Some((certificate, key)) => {
                let secret = PrivateKeyDer::from_pem_file(key).map_err(|why| unusable(key, why))?;
                let config = builder.with_client_auth_cert(read_certificates(certificate)?, secret);
                config.map_err(|error| unusable(key, error))?
            }
        };
        Ok(self.with_config(&config))
    }

    /// Adds TLS with this configuration.
    #[must_use]
    pub fn with_config(self, config: &ClientConfig) -> Access {
        Access { tls: Some(Arc::new(config.clone()).into()), ..self }
    }
}

fn read_certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    match CertificateDer::pem_file_iter(file).and_then(Iterator::collect::<Result<Vec<_>, _>>) {
        Ok(all) if all.is_empty() => Err(unusable(file, "it has no certificate in PEM")),
        all => all.map_err(|error| unusable(file, error)),
    }
}

fn unusable(file: &Path, reason: impl std::fmt::Display) -> String {
    format!("cannot use {}: {reason}", file.display())
}
