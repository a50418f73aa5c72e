//! Tells a port when the CA that has admitted a client leaves the file of trusted ones.
//!
//! Only a handshake verifies a certificate, so a connection cannot know which CA has signed it.
//! It relies on all CAs that its certificates name, and ends when one of those is gone. A client
//! that is still trusted connects again. A CA that is renewed with its name and key ends nothing.

use std::future::pending;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::sleep;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, TrustAnchor};

use super::{Acceptor, TlsStream};
use crate::Reloading;

/// The time between two looks of a connection at the trusted CAs.
const INTERVAL: Duration = Duration::from_secs(1);

/// The CAs whose clients a port admits. The default has no file, and so revokes nothing.
#[derive(Clone, Default)]
pub struct TrustedCas(Option<Arc<Reloading<Vec<Authority>>>>);

/// The CAs on which a connection relies.
pub struct Trust {
    trusted: TrustedCas,
    needed: Vec<Authority>,
}

/// The name and the key of a trusted certificate.
#[derive(Clone, PartialEq, Eq)]
struct Authority {
    /// The name in DER. It is empty if it is unknown.
    subject: Vec<u8>,
    key: Vec<u8>,
}

impl TrustedCas {
    /// Reads a file in PEM, if there is one. While it has no certificate, its previous content
    /// stays in force, as for handshakes.
    ///
    /// # Errors
    /// Names the file, and says why it cannot be used.
    pub fn open(file: Option<&Path>) -> Result<TrustedCas, String> {
        let opened = file.map(|file| Reloading::open_binary(file, parse)).transpose()?;
        Ok(TrustedCas(opened.map(Arc::new)))
    }

    /// Establishes TLS with an acceptor that reads the same file.
    ///
    /// # Errors
    /// Fails as [`Acceptor::accept`] does.
    pub async fn accept<S>(
        &self,
        acceptor: &Acceptor,
        stream: S,
    ) -> io::Result<(TlsStream<S>, Trust)>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        // The handshake uses the CAs of its beginning, however long the client delays it.
        let before = self.read_now();
        let stream = acceptor.accept(stream).await?;
        let Some(chain) = stream.get_ref().1.peer_certificates() else {
            return Ok((stream, Trust { trusted: TrustedCas::default(), needed: Vec::new() }));
        };
        let is_named = |it: &&Authority| chain.iter().any(|der| it.is_named_in(der));
        let needed = before.iter().filter(is_named).cloned().collect();
        Ok((stream, Trust { trusted: self.clone(), needed }))
    }

    fn read_now(&self) -> Arc<Vec<Authority>> {
        let Some(file) = &self.0 else { return Arc::default() };
        file.refresh();
        file.get()
    }
}

impl Trust {
    /// Returns within two seconds after one of the CAs has left the file. It never returns for a
    /// client without a certificate.
    pub async fn revoked(self) {
        let Some(file) = self.trusted.0 else { return pending().await };
        // A client without a known CA was admitted by a version of the file that is gone.
        while !self.needed.is_empty() && self.needed.iter().all(|it| file.get().contains(it)) {
            sleep(INTERVAL).await;
        }
    }
}

impl Authority {
    fn of(der: CertificateDer<'_>) -> Authority {
        let mut store = RootCertStore::empty();
        _ = store.add(der.clone()); // The handshake tolerates certificates that this refuses.
        match store.roots.first() {
            Some(TrustAnchor { subject, subject_public_key_info, .. }) => {
                Authority { subject: subject.to_vec(), key: subject_public_key_info.to_vec() }
            }
            None => Authority { subject: Vec::new(), key: der.to_vec() },
        }
    }

    /// Returns whether a certificate may be this one, or have it as its issuer. Both have the exact
    /// bytes of the name.
    fn is_named_in(&self, der: &[u8]) -> bool {
        self.subject.is_empty() || der.windows(self.subject.len()).any(|it| it == self.subject)
    }
}

fn parse(bytes: &[u8]) -> Result<Vec<Authority>, String> {
    // Joined files can have a byte order mark before each block.
    let text = String::from_utf8_lossy(bytes).replace('\u{feff}', "");
    let all = CertificateDer::pem_slice_iter(text.as_bytes()).map(|der| der.map(Authority::of));
    let all = all.collect::<Result<Vec<_>, _>>().map_err(|error| error.to_string())?;
    if all.is_empty() { Err("it contains no certificate in PEM".into()) } else { Ok(all) }
}
