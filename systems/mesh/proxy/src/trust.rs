//! Closes the connections whose certificates are no longer trusted.
//!
//! A handshake checks a certificate once, and a connection can last for months. Two things can
//! change meanwhile: the authorities in `ca.pem`, and the time. So a review looks only for a path
//! of signatures from a current authority, on which nothing has expired. It admits nobody.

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
use tokio_rustls::rustls::pki_types::{CertificateDer, UnixTime};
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
    /// The end of its trust under the current authorities, once a review has computed that.
    trusted_until: Option<UnixTime>,
    connections: Vec<oneshot::Sender<()>>,
}

/// A TLS connection that fails once a review distrusts its other end.
pub struct Guarded {
    stream: TlsStream<TcpStream>,
    /// The signal of that review, while it can still come.
    verdict: Option<oneshot::Receiver<()>>,
    is_distrusted: bool,
}

/// A certificate, with the time until which a path may lead through it.
struct Link<'a> {
    der: &'a Der,
    certificate: Certificate<'a>,
    until: UnixTime,
}

impl Trust {
    /// Reads the authorities in a file, and closes the connections that they do not cover at this
    /// time. An unreadable file changes no authority, as for handshakes.
    pub fn review(&self, file: &Path, now: UnixTime) {
        // The lock comes first, so no handshake has seen a later file than this review.
        let mut state = lock(&self.0);
        if let Some(read) = identity::read_certificates(file) {
            state.note_authorities(read);
        }
        let State { authorities, peers, .. } = &mut *state;
        peers.retain(|chain, peer| {
            peer.connections.retain(|connection| !connection.is_closed());
            if peer.connections.is_empty() {
                return false;
            }
            if peer.trusted_until.is_none() {
                peer.trusted_until = trusted_until(chain, authorities);
            }
            let why = match peer.trusted_until {
                Some(until) if now <= until => return true,
                Some(_) => "a certificate in its chain has expired".into(),
                None => format!("{} no longer has its authority", file.display()),
            };
            let names = chain.first().map(identity::services_of).unwrap_or_default();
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
            self.peers.values_mut().for_each(|peer| peer.trusted_until = None);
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

impl<'a> Link<'a> {
    fn parse(der: &'a Der) -> Option<Link<'a>> {
        let (_, fields) = x509_parser::parse_x509_certificate(der).ok()?;
        let seconds = fields.validity().not_after.timestamp().try_into().ok()?;
        let until = UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds));
        Some(Link { der, certificate: Certificate::parse(der).ok()?, until })
    }
}

/// Returns the end of the path that lasts longest, from an authority to the first certificate of a
/// chain. The search takes the longest-lasting issuer first, so it reaches each certificate once.
fn trusted_until(chain: &[Der], authorities: &[Der]) -> Option<UnixTime> {
    let algorithms = aws_lc_rs::default_provider().signature_verification_algorithms.all;
    let own = chain.first()?;
    let mut reached = Vec::from_iter(authorities.iter().filter_map(Link::parse));
    let mut unreached = Vec::from_iter(chain.iter().filter_map(Link::parse));
    loop {
        reached.sort_by_key(|link| link.until);
        let issuer = reached.pop()?;
        if issuer.der == own {
            return Some(issuer.until);
        }
        let is_issued = |link: &mut Link<'_>| {
            link.certificate.names_as_issuer(&issuer.certificate)
                && issuer.certificate.check_authority(0).is_ok()
                && link.certificate.is_signed_by(&issuer.certificate, algorithms)
        };
        for link in unreached.extract_if(.., is_issued) {
            reached.push(Link { until: link.until.min(issuer.until), ..link });
        }
    }
}
