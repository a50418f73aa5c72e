//! The flags for the TLS of the AdminServer.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use commands::failure::Failure;
use net::tls::Acceptor;
use node::tls::{Credentials, TlsFiles};

/// The flags.
#[derive(clap::Args, Clone)]
pub struct AdminTls {
    /// The certificate of the AdminServer and its key, in PEM. It then needs HTTPS
    #[arg(long, value_name = "FILE", requires = "admin_server")]
    admin_server_cert_file: Option<PathBuf>,
    /// Its callers need a certificate that one of these has signed
    #[arg(long, value_name = "FILE", requires = "admin_server_cert_file")]
    admin_server_trusted_ca_file: Option<PathBuf>,
    /// Serve HTTP beside HTTPS on its port. A caller then needs no certificate
    #[arg(long, requires = "admin_server_cert_file")]
    pub admin_server_allow_plaintext: bool,
    #[arg(skip)]
    admin_acceptor: Arc<OnceLock<Acceptor>>,
}

impl AdminTls {
    /// Reads the files. A node notices changes of them while it runs.
    pub fn load(&self) -> Result<(), Failure> {
        let Some(file) = &self.admin_server_cert_file else { return Ok(()) };
        let credentials = Credentials::load(TlsFiles {
            certificate: file.clone(),
            key: file.clone(),
            trusted: self.admin_server_trusted_ca_file.clone(),
            requires_certificates: self.admin_server_trusted_ca_file.is_some(),
            is_self_signed: false,
        });
        let credentials = Arc::new(credentials.map_err(|why| Failure::new(why.to_string()))?);
        _ = self.admin_acceptor.set(credentials.acceptor().offering(&["http/1.1"]));
        Ok(())
    }

    /// Returns the acceptor, if there is a certificate and it has been loaded.
    pub fn acceptor(&self) -> Option<Acceptor> {
        self.admin_acceptor.get().cloned()
    }
}
