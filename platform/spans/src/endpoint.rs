//! The address of a collector, and one request to it over HTTP/1.1 or gRPC.

use std::error::Error;
use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::{http1, http2};
use hyper::header::{CONTENT_TYPE, HOST, TE};
use hyper::{HeaderMap, Request, Uri};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;

use crate::otlp;

const HTTP_PATH: &str = "/v1/traces";
const GRPC_PATH: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

/// The largest response in bytes. A collector sends a count and a sentence at most.
const MAX_RESPONSE: usize = 64 << 10;

/// The statuses of HTTP after which OTLP allows a retry.
const HTTP_RETRIES: [u16; 4] = [429, 502, 503, 504];

/// Those of gRPC: cancelled, deadline exceeded, aborted, out of range, unavailable and data loss.
const GRPC_RETRIES: [&str; 6] = ["1", "4", "10", "11", "14", "15"];

type Failure = Box<dyn Error + Send + Sync>;

/// The spans of a request that a collector will never take.
pub(crate) struct Rejection {
    /// Their number, or `None` for all.
    pub count: Option<u64>,
    pub why: String,
}

/// A collector: `http://HOST:PORT` for OTLP over HTTP, or `grpc://HOST:PORT` for OTLP over gRPC.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    is_grpc: bool,
    address: String,
    path: String,
}

impl FromStr for Endpoint {
    type Err = String;

    fn from_str(text: &str) -> Result<Endpoint, String> {
        let wrong = || format!("{text} is neither http://HOST:PORT nor grpc://HOST:PORT");
        let uri: Uri = text.parse().map_err(|_| wrong())?;
        let is_plain = |it: &&str| !it.contains('@') && !it.starts_with(':');
        let address = uri.authority().filter(|it| it.port().is_some() && uri.query().is_none());
        let address = address.map(|it| it.as_str()).filter(is_plain);
        let base = uri.path().trim_end_matches('/').trim_end_matches(HTTP_PATH);
        let (is_grpc, path) = match uri.scheme_str() {
            Some("http") => (false, format!("{base}{HTTP_PATH}")),
            Some("grpc") if base.is_empty() => (true, GRPC_PATH.into()),
            Some("https") => {
                return Err("spans leave without TLS: send them to a collector on this machine, \
                            which passes them on"
                    .into());
            }
            _ => return Err(wrong()),
        };
        Ok(Endpoint { is_grpc, address: address.ok_or_else(wrong)?.into(), path })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_grpc {
            true => write!(f, "grpc://{}", self.address),
            false => write!(f, "http://{}{}", self.address, self.path),
        }
    }
}

impl Endpoint {
    /// Sends one request on a connection of its own, which is cheap at a few requests a second.
    /// Fails only if another attempt may succeed.
    pub(crate) async fn post(
        &self,
        message: &[u8],
        headers: &HeaderMap,
    ) -> Result<Option<Rejection>, Failure> {
        let stream = TcpStream::connect(&self.address).await?;
        stream.set_nodelay(true)?;
        let stream = TokioIo::new(stream);
        let mut request = Request::builder().method("POST");
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let (head, body) = if self.is_grpc {
            let framed = [&[0][..], &(message.len() as u32).to_be_bytes(), message].concat();
            let request = request.uri(format!("http://{}{}", self.address, self.path));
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
}
