//! The address of a collector, and one request to it over HTTP/1.1 or gRPC.

use std::error::Error;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::{http1, http2};
use hyper::header::{CONTENT_TYPE, HOST, TE};
use hyper::{HeaderMap, Request, Uri};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::otlp;

const HTTP_PATH: &str = "/v1/traces";
const GRPC_PATH: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

/// The port of a URL with TLS that names none.
const TLS_PORT: u16 = 443;

/// The largest response in bytes. A collector sends a count and a sentence at most.
const MAX_RESPONSE: usize = 64 << 10;

/// The statuses of HTTP after which OTLP allows a retry.
const HTTP_RETRIES: [u16; 4] = [429, 502, 503, 504];

/// Those of gRPC: cancelled, deadline exceeded, aborted, out of range, unavailable and data loss.
const GRPC_RETRIES: [&str; 6] = ["1", "4", "10", "11", "14", "15"];

type Failure = Box<dyn Error + Send + Sync>;

/// Returns the settings of TLS for the next connection, so certificates can change.
pub(crate) type TlsSource = Box<dyn Fn() -> Arc<ClientConfig> + Send>;

/// A connection with or without TLS.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// The spans of a request that a collector will never take.
pub(crate) struct Rejection {
    /// Their number, or `None` for all.
    pub count: Option<u64>,
    pub why: String,
}

/// A collector: `http://HOST:PORT` for OTLP over HTTP, or `grpc://HOST:PORT` for OTLP over gRPC.
/// The schemes `https` and `grpcs` add TLS.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    is_grpc: bool,
    has_tls: bool,
    address: String,
    path: String,
}

impl FromStr for Endpoint {
    type Err = String;

    fn from_str(text: &str) -> Result<Endpoint, String> {
        let wrong = || {
            format!(
                "{text} is neither http://HOST:PORT nor grpc://HOST:PORT, nor one of them with \
                 https or grpcs"
            )
        };
        let uri: Uri = text.parse().map_err(|_| wrong())?;
        let authority = uri.authority().ok_or_else(wrong)?;
        if authority.host().is_empty() || authority.as_str().contains('@') || uri.query().is_some()
        {
            return Err(wrong());
        }
        let base = uri.path().trim_end_matches('/').trim_end_matches(HTTP_PATH);
        let (is_grpc, path) = match uri.scheme_str() {
            Some("http" | "https") => (false, format!("{base}{HTTP_PATH}")),
            Some("grpc" | "grpcs") if base.is_empty() => (true, GRPC_PATH.into()),
            _ => return Err(wrong()),
        };
        let has_tls = matches!(uri.scheme_str(), Some("https" | "grpcs"));
        let address = match authority.port() {
            Some(_) => authority.to_string(),
            None if has_tls && authority == authority.host() => format!("{authority}:{TLS_PORT}"),
            None => return Err(wrong()),
        };
        Ok(Endpoint { is_grpc, has_tls, address, path })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let secure = if self.has_tls { "s" } else { "" };
        match self.is_grpc {
            true => write!(f, "grpc{secure}://{}", self.address),
            false => write!(f, "http{secure}://{}{}", self.address, self.path),
        }
    }
}

impl Endpoint {
    /// Returns whether the collector is called with TLS.
    pub fn has_tls(&self) -> bool {
        self.has_tls
    }

    /// Sends one request on a connection of its own, which is cheap at a few requests a second.
    /// Fails only if another attempt may succeed.
    pub(crate) async fn post(
        &self,
        message: &[u8],
        headers: &HeaderMap,
        tls: Option<&TlsSource>,
    ) -> Result<Option<Rejection>, Failure> {
        let stream = TokioIo::new(self.connect(tls).await?);
        let mut request = Request::builder().method("POST");
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let (head, body) = if self.is_grpc {
            let framed = [&[0][..], &(message.len() as u32).to_be_bytes(), message].concat();
            let scheme = if self.has_tls { "https" } else { "http" };
            let request = request.uri(format!("{scheme}://{}{}", self.address, self.path));
            let request = request.header(CONTENT_TYPE, "application/grpc").header(TE, "trailers");
            let (mut sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
            tokio::spawn(connection);
            sender.send_request(request.body(Full::new(Bytes::from(framed)))?).await?.into_parts()
        } else {
            let request = request.uri(&self.path).header(HOST, &self.address);
            let request = request.header(CONTENT_TYPE, "application/x-protobuf");
            let (mut sender, connection) = http1::handshake(stream).await?;
            tokio::spawn(connection);
            let body = Full::new(Bytes::copy_from_slice(message));
            sender.send_request(request.body(body)?).await?.into_parts()
        };
        let refuse = |why: String, may_retry: bool| match may_retry {
            true => Err(why.into()),
            false => Ok(Some(Rejection { count: None, why })),
        };
        if !head.status.is_success() {
            let may_retry = HTTP_RETRIES.contains(&head.status.as_u16());
            return refuse(format!("it has answered {}", head.status), may_retry);
        }
        let body = Limited::new(body, MAX_RESPONSE).collect().await?;
        match body.trailers().unwrap_or(&head.headers).get("grpc-status") {
            Some(status) if status != "0" => {
                let may_retry = GRPC_RETRIES.iter().any(|it| status == it);
                refuse(format!("it has answered with gRPC's status {status:?}"), may_retry)
            }
            None if self.is_grpc => Err("it has answered without a status of gRPC".into()),
            _ => {
                let (body, prefix) = (body.to_bytes(), if self.is_grpc { 5 } else { 0 });
                Ok(body.get(prefix..).and_then(otlp::rejected).map(|(count, reason)| {
                    let why = format!("it has rejected {count} of them with {reason:?}");
                    Rejection { count: Some(count), why }
                }))
            }
        }
    }

    async fn connect(&self, tls: Option<&TlsSource>) -> Result<Box<dyn Stream>, Failure> {
        let stream = TcpStream::connect(&self.address).await?;
        stream.set_nodelay(true)?;
        if !self.has_tls {
            return Ok(Box::new(stream));
        }
        let config = tls.expect("An export with TLS does not start without its settings.")();
        let (host, _) = self.address.rsplit_once(':').expect("An address has a port.");
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_string())?;
        let protocol = if self.is_grpc { "h2" } else { "http/1.1" };
        let connector = TlsConnector::from(config);
        Ok(Box::new(connector.with_alpn(vec![protocol.into()]).connect(name, stream).await?))
    }
}
