//! The address of a collector, and one request to it over HTTP/1.1 or gRPC.

use std::error::Error;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use grpc::headers::read_status;
use grpc::{Code, Transport, client};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{HeaderMap, Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio_rustls::rustls::ClientConfig;

use crate::otlp;
use crate::throttling::requested_pause;

const HTTP_PATH: &str = "/v1/traces";
const GRPC_PATH: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

/// The port of a URL with TLS that names none.
const TLS_PORT: u16 = 443;

/// The largest response in bytes. A collector sends a count and a sentence at most.
const MAX_RESPONSE: usize = 64 << 10;

/// The statuses of HTTP after which OTLP allows a retry.
const HTTP_RETRIES: [u16; 4] = [429, 502, 503, 504];

/// Those of gRPC.
const GRPC_RETRIES: [Code; 6] = {
    use Code::*;
    [Cancelled, DeadlineExceeded, Aborted, OutOfRange, Unavailable, DataLoss]
};

/// An attempt that may be repeated.
pub(crate) struct Failure {
    pub why: String,
    /// The pause that the collector has asked for.
    pub pause: Option<Duration>,
}

impl<E: Into<Box<dyn Error + Send + Sync>>> From<E> for Failure {
    fn from(error: E) -> Failure {
        Failure { why: error.into().to_string(), pause: None }
    }
}

/// The result of a request. It is an error only if another attempt may succeed.
type Outcome = Result<Option<Rejection>, Failure>;

/// Returns the settings of TLS for the next connection, so certificates can change.
pub(crate) type TlsSource = Box<dyn Fn() -> Arc<ClientConfig> + Send>;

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
    pub(crate) async fn post(
        &self,
        message: &[u8],
        headers: &HeaderMap,
        tls: Option<&TlsSource>,
    ) -> Outcome {
        let stream = self.connect(tls).await?;
        if self.is_grpc {
            return self.call(stream, message, headers).await;
        }
        let mut request = Request::post(&self.path);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let request = request.header(HOST, &self.address);
        let request = request.header(CONTENT_TYPE, "application/x-protobuf");
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let request = request.body(Full::new(Bytes::copy_from_slice(message)))?;
        let (head, body) = sender.send_request(request).await?.into_parts();
        if !head.status.is_success() {
            return refuse_request(head.status, requested_pause(&head.headers));
        }
        // A server that has only gRPC may answer with its own status, and 200.
        if let Some(Err(error)) = read_status(&head.headers) {
            return refuse_call(error, requested_pause(&head.headers));
        }
        Ok(partial_success(&Limited::new(body, MAX_RESPONSE).collect().await?.to_bytes()))
    }

    /// Sends one request over gRPC.
    async fn call(
        &self,
        stream: Box<dyn Transport>,
        message: &[u8],
        headers: &HeaderMap,
    ) -> Outcome {
        let scheme = if self.has_tls { "https" } else { "http" };
        let url = format!("{scheme}://{}{}", self.address, self.path).parse()?;
        let (sender, driver) = client::open(stream, &client::settings(), None).await?;
        tokio::spawn(driver);
        let responses = client::call(sender, url, headers.clone(), message).await?;
        let pause = requested_pause(&responses.headers);
        if !responses.status.is_success() {
            return refuse_request(responses.status, pause);
        }
        match responses.into_message(MAX_RESPONSE).await {
            Ok(message) => Ok(partial_success(&message.unwrap_or_default())),
            Err(error) => refuse_call(error, pause),
        }
    }

    async fn connect(&self, tls: Option<&TlsSource>) -> Result<Box<dyn Transport>, Failure> {
        let stream = TcpStream::connect(&self.address).await?;
        stream.set_nodelay(true)?;
        if !self.has_tls {
            return Ok(Box::new(stream));
        }
        let config = tls.expect("An export with TLS does not start without its settings.")();
        let (host, _) = self.address.rsplit_once(':').expect("An address has a port.");
        let protocol = if self.is_grpc { client::HTTP2 } else { "http/1.1" };
        Ok(client::secure(Box::new(stream), config.into(), host, protocol).await?)
    }
}

fn refuse_request(status: StatusCode, pause: Option<Duration>) -> Outcome {
    refuse(format!("it has answered {status}"), HTTP_RETRIES.contains(&status.as_u16()), pause)
}

fn refuse_call(error: grpc::Error, pause: Option<Duration>) -> Outcome {
    match error {
        grpc::Error::Status(code, _) => {
            let why = format!("it has answered with gRPC's status \"{}\"", code as u8);
            // Only its pause shows that a collector expects to have room again.
            let will_recover = code == Code::ResourceExhausted && pause.is_some();
            refuse(why, GRPC_RETRIES.contains(&code) || will_recover, pause)
        }
        grpc::Error::NoStatus(_) => Err("it has answered without a status of gRPC".into()),
        grpc::Error::Transport(error) => Err(error.into()),
        error => Err(error.into()),
    }
}

fn refuse(why: String, may_retry: bool, pause: Option<Duration>) -> Outcome {
    if may_retry { Err(Failure { why, pause }) } else { Ok(Some(Rejection { count: None, why })) }
}

fn partial_success(response: &[u8]) -> Option<Rejection> {
    let (count, reason) = otlp::rejected(response)?;
    let why = format!("it has rejected {count} of them with {reason:?}");
    Some(Rejection { count: Some(count), why })
}
