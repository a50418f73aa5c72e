//! Closes the connections whose certificates have lost their authority.
//!
//! A handshake checks a certificate once, and a connection can last for months. So a review looks
//! for a path of signatures from an authority that `ca.pem` still has. It admits nobody. It ignores
//! expiry, as HAProxy and Envoy do: short-lived certificates would otherwise cut every long tunnel.

use std::collections::HashMap;
use std::io::{self, ErrorKind, IoSlice};
use std::path::Path;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use node::tls::Certificate;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio_rustls::TlsStream;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tracing::warn;

use crate::{LOG, identity, lock};

type Der = CertificateDer<'static>;

/// The open TLS connections of a proxy, to callers and to instances.
#[derive(Clone, Default, Debug)]
pub struct Trust(Arc<Mutex<State>>);

#[derive(Default, Debug)]
struct State {
    /// The content of the file at the last review.
    last_read: Vec<Der>,
    /// Its content at the last two reviews. A file that is half written thus closes nothing.
    authorities: Vec<Der>,
    /// By the certificates that they have presented, their own one first.
    peers: HashMap<Vec<Der>, Peer>,
}

#[derive(Default, Debug)]
struct Peer {
    /// Whether a review has found its path from the current authorities.
    is_verified: bool,
    connections: Vec<oneshot::Sender<()>>,
}

/// A TLS connection that fails once a review distrusts its other end.
pub struct Guarded {
    stream: TlsStream<TcpStream>,
    /// The signal of that review, while it can still come.
    verdict: Option<oneshot::Receiver<()>>,
    is_distrusted: bool,
}

impl Trust {
    /// Reads the authorities in a file, and closes the connections that they do not cover. An
    /// unreadable or invalid file changes no authority, as for handshakes.
    pub fn review(&self, file: &Path) {
        // The lock comes first, so no handshake has seen a later file than this review.
        let mut state = lock(&self.0);
        if let Some(read) = identity::read_certificates(file)
            && read.iter().all(|der| Certificate::parse(der).is_ok())
        {
            state.note_authorities(read);
        }
        let State { authorities, peers, .. } = &mut *state;
        peers.retain(|chain, peer| {
            peer.connections.retain(|connection| !connection.is_closed());
            if peer.connections.is_empty() {
                return false;
            }
            // Until the file has been read once, only the handshakes know the authorities.
            if peer.is_verified || authorities.is_empty() || has_authority(chain, authorities) {
                peer.is_verified = true;
                return true;
            }
            let names = chain.first().map(identity::services_of).unwrap_or_default();
            let why = format!("{} no longer has its authority", file.display());
            warn!(target: LOG, event = "refused", "closes the connections with {names:?}: {why}");
            for connection in peer.connections.drain(..) {
                _ = connection.send(());
            }
            false
        });
    }
}

impl State {
    fn note_authorities(&mut self, read: Vec<Der>) {
        let mut authorities = std::mem::take(&mut self.last_read);
        authorities.retain(|earlier| !read.contains(earlier));
        authorities.extend_from_slice(&read);
        self.last_read = read;
        if authorities != self.authorities {
            self.authorities = authorities;
            self.peers.values_mut().for_each(|peer| peer.is_verified = false);
        }
    }
}

impl Guarded {
    /// Submits a connection to the reviews of `trust`, if there is one.
    pub fn new(stream: TlsStream<TcpStream>, trust: Option<&Trust>) -> Guarded {
        let mut verdict = None;
        if let Some(Trust(state)) = trust {
            let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
            let (sender, receiver) = oneshot::channel();
            lock(state).peers.entry(chain).or_default().connections.push(sender);
            verdict = Some(receiver);
        }
        Guarded { stream, verdict, is_distrusted: false }
    }

    pub fn socket(&self) -> &TcpStream {
        self.stream.get_ref().0
    }

    /// Returns the stream while it is trusted, and arranges a wake-up for the end of that.
    fn trusted(&mut self, cx: &mut Context<'_>) -> io::Result<Pin<&mut TlsStream<TcpStream>>> {
        if let Some(verdict) = &mut self.verdict
            && let Poll::Ready(result) = Pin::new(verdict).poll(cx)
        {
            self.is_distrusted = result.is_ok();
            self.verdict = None;
        }
        if self.is_distrusted {
            let why = "its certificate is no longer trusted";
            return Err(io::Error::new(ErrorKind::PermissionDenied, why));
        }
        Ok(Pin::new(&mut self.stream))
    }
}

impl AsyncRead for Guarded {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.trusted(cx)?.poll_read(cx, buffer)
    }
}

impl AsyncWrite for Guarded {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.trusted(cx)?.poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.trusted(cx)?.poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.trusted(cx)?.poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.trusted(cx)?.poll_shutdown(cx)
    }
}

/// Returns whether signatures lead from an authority to the first certificate of a chain. The
/// search reaches each certificate once.
fn has_authority(chain: &[Der], authorities: &[Der]) -> bool {
    let algorithms = aws_lc_rs::default_provider().signature_verification_algorithms.all;
    let mut reached = parse_all(authorities);
    let mut unreached = parse_all(chain);
    while let Some((der, issuer)) = reached.pop() {
        if Some(der) == chain.first() {
            return true;
        }
        reached.extend(unreached.extract_if(.., |(_, certificate)| {
            certificate.names_as_issuer(&issuer)
                && issuer.check_authority(0).is_ok()
                && certificate.is_signed_by(&issuer, algorithms)
        }));
    }
    false
}

fn parse_all(certificates: &[Der]) -> Vec<(&Der, Certificate<'_>)> {
    certificates.iter().filter_map(|der| Some((der, Certificate::parse(der).ok()?))).collect()
}
