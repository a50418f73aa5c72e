//! The certificates of a node. Each item has its details in [`node::tls`].

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use node::Address;
use node::tls::{self, Pins, TlsPolicy};
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, ServerConfig};

use crate::error::Error;

/// The files that identify a node, in PEM.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// The node's certificate, followed by those that signed it.
    pub certificate: PathBuf,
    /// The key of the certificate.
    pub key: PathBuf,
    /// The certificates that sign those of others.
    pub trusted: Option<PathBuf>,
    /// Whether others need a certificate to connect to this node.
    pub requires_certificates: bool,
    /// Whether all nodes have made their own certificates.
    pub is_self_signed: bool,
}

/// The keys and the trusted certificates of a port. They follow changes of their files.
#[derive(Debug)]
pub struct Credentials(Arc<tls::Credentials>);

/// The identity of this node at the ports that use TLS.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    /// The identity for clients.
    pub clients: Option<Arc<Credentials>>,
    /// The identity for peers.
    pub peers: Option<Arc<Credentials>>,
}

impl TlsFiles {
    /// Returns a certificate in this folder for a node with these names, and makes one if needed.
    ///
    /// # Errors
    /// Fails if the folder cannot be written.
    pub fn self_signed(folder: &Path, names: Vec<String>) -> Result<TlsFiles, Error> {
        TlsFiles::self_signed_for(folder, names, None)
    }

    /// Does the same. A new certificate is valid for this number of years, or without an end.
    ///
    /// # Errors
    /// Fails if the folder cannot be written.
    pub fn self_signed_for(
        folder: &Path,
        names: Vec<String>,
        years: Option<u32>,
    ) -> Result<TlsFiles, Error> {
        let tls::TlsFiles { certificate, key, trusted, requires_certificates, is_self_signed } =
            tls::TlsFiles::self_signed_for(folder, names, years)?;
        Ok(TlsFiles { certificate, key, trusted, requires_certificates, is_self_signed })
    }
}

impl Credentials {
    /// Reads the files.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if the key does not belong to the certificate.
    pub fn load(files: TlsFiles) -> Result<Credentials, Error> {
        Credentials::load_with(files, TlsPolicy::default())
    }

    /// Returns once a change of the files has revoked this chain of a client.
    pub(crate) async fn wait_for_revocation(&self, chain: &[CertificateDer<'_>]) {
        self.0.wait_for_revocation(chain).await;
    }

    /// Reads the files, and those that the policy names.
    ///
    /// # Errors
    /// Fails as [`Credentials::load`] does.
    pub fn load_with(files: TlsFiles, policy: TlsPolicy) -> Result<Credentials, Error> {
        let TlsFiles { certificate, key, trusted, requires_certificates, is_self_signed } = files;
        let files =
            tls::TlsFiles { certificate, key, trusted, requires_certificates, is_self_signed };
        Ok(Credentials(Arc::new(tls::Credentials::load_with(files, policy)?)))
    }

    /// Reads the files of a program that only opens connections.
    ///
    /// # Errors
    /// Fails as [`Credentials::load`] does.
    pub fn for_client(
        trusted: Option<PathBuf>,
        own: Option<(PathBuf, PathBuf)>,
        accepts_any_server: bool,
    ) -> Result<Credentials, Error> {
        Ok(Credentials(Arc::new(tls::Credentials::for_client(trusted, own, accepts_any_server)?)))
    }

    /// Returns how this node accepts connections.
    pub fn server(&self) -> Arc<ServerConfig> {
        self.0.server()
    }

    /// Returns how this node opens connections to others.
    pub fn client(&self) -> Arc<ClientConfig> {
        self.0.client()
    }

    /// Returns why others will refuse this node's certificate, if it is not valid at this time.
    pub fn warning(&self) -> Option<String> {
        self.0.warning()
    }

    pub(crate) fn policy(&self) -> &TlsPolicy {
        self.0.policy()
    }

    pub(crate) fn to_node(&self) -> Arc<tls::Credentials> {
        self.0.clone()
    }
}

impl Tls {
    /// Returns the URL of a client port.
    pub fn client_url(&self, address: &Address) -> String {
        self.to_node().client_url(address)
    }

    /// Returns the URL of a peer port.
    pub fn peer_url(&self, address: &Address) -> String {
        self.to_node().peer_url(address)
    }

    /// Returns the reason for an error of a connection that may have TLS, for an operator.
    pub fn explain(error: &io::Error) -> String {
        tls::Tls::explain(error)
    }

    /// Returns the certificates of the peers, if they are pinned to their numbers.
    pub(crate) fn pins(&self) -> Option<&Pins> {
        self.peers.as_ref()?.0.pins()
    }

    pub(crate) fn to_node(&self) -> tls::Tls {
        let [clients, peers] =
            [&self.clients, &self.peers].map(|side| side.as_deref().map(Credentials::to_node));
        tls::Tls { clients, peers }
    }
}

impl From<tls::Credentials> for Credentials {
    fn from(credentials: tls::Credentials) -> Credentials {
        Credentials(Arc::new(credentials))
    }
}

impl From<tls::Tls> for Tls {
    fn from(tls: tls::Tls) -> Tls {
        let [clients, peers] =
            [tls.clients, tls.peers].map(|side| side.map(Credentials).map(Arc::new));
        Tls { clients, peers }
    }
}
