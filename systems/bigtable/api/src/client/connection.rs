//! A connection to one server.

use std::io;
use std::time::Duration;

use bigtable_rows::{Code, Error};
use bytes::Bytes;
use grpc::Transport;
use grpc::client::{self, HTTP2, Responses};
use grpc::headers::TIMEOUT;
use h2::client::{ResponseFuture, SendRequest};
use http::header::{AUTHORIZATION, SERVER};
use http::uri::{Authority, Scheme};
use http::{HeaderValue, Uri};
use net::Token;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::rustls::{self, CertificateError};

use super::{ClientOptions, Received, distrust, unreadable};
use crate::transport::{FEATURES, SYNOD, TRACEPARENT, WRITE_BYTES, api_error};

/// The time in which a server must answer a new connection, before the next server is tried.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The largest response: a row of 256 MiB in one message, with its framing.
const RESPONSE_BYTES: usize = 512 << 20;
/// The `FeatureFlags` `reverse_scans` and `last_scanned_row_responses`.
const FEATURE_FLAGS: HeaderValue = HeaderValue::from_static("CAEgAQ==");

#[derive(Clone)]
pub struct Connection {
    sender: SendRequest<Bytes>,
    scheme: Scheme,
    authority: Authority,
}

impl Connection {
    pub async fn open(endpoint: &str, options: &ClientOptions) -> Result<Connection, Error> {
        let authority = endpoint.parse::<Authority>().ok().filter(|it| it.port().is_some());
        let wrong = || Error::invalid(format!("The endpoint {endpoint:?} must be HOST:PORT."));
        let authority = authority.ok_or_else(wrong)?;
        let greeted = timeout(CONNECT_TIMEOUT, greet(&authority, options)).await;
        let sender = greeted.map_or_else(
            |_| Err("it does not answer".into()),
            |greeted| greeted.map_err(|failure| explain(&failure)),
        );
        let sender =
            sender.map_err(|it| Error::not_executed(format!("Cannot reach {endpoint}: {it}.")))?;
        let scheme = if options.tls.is_some() { Scheme::HTTPS } else { Scheme::HTTP };
        Ok(Connection { sender, scheme, authority })
    }

    /// Makes one call. Returns whether the server is Synod.
    pub async fn call(
        self,
        path: &str,
        message: Bytes,
        token: Option<&Token>,
        deadline: Instant,
        received: &mut Received,
    ) -> Result<bool, Error> {
        let Connection { sender, scheme, authority } = self;
        let uri = Uri::builder().scheme(scheme).authority(authority).path_and_query(path).build();
        let mut request = client::head(uri.map_err(|error| Error::invalid(error.to_string()))?);
        request.headers_mut().insert(&FEATURES, FEATURE_FLAGS);
        if let Some(token) = token {
            let refuse = |_| Error::invalid("The token must be one line of text.");
            let value = ["Bearer ", &token.accepted()[0]].concat().try_into().map_err(refuse)?;
            request.headers_mut().insert(AUTHORIZATION, value);
        }
        let millis = (deadline - Instant::now()).as_millis().clamp(1, 99_999_999);
        if let Ok(value) = format!("{millis}m").try_into() {
            request.headers_mut().insert(&TIMEOUT, value);
        }
        let span = spans::Span::here(path.trim_start_matches('/'), spans::Kind::Client);
        if let Some(Ok(value)) = span.context().map(|context| context.to_string().try_into()) {
            request.headers_mut().insert(&TRACEPARENT, value);
        }
        let sent = timeout_at(deadline, client::send(sender, request, message, true)).await;
        let Ok(Ok((response, _requests))) = sent else {
            return Err(Error::not_executed("The connection has closed."));
        };
        let silent = |_| Err(Error::unknown_outcome("The server has not answered in time."));
        timeout_at(deadline, receive(response, received)).await.unwrap_or_else(silent)
    }
}

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Connects, and waits for the answer to a ping, so that no write goes to a frozen server.
async fn greet(
    address: &Authority,
    options: &ClientOptions,
) -> Result<SendRequest<Bytes>, Failure> {
    let tcp = TcpStream::connect(address.as_str()).await?;
    tcp.set_nodelay(true)?;
    let mut stream: Box<dyn Transport> = Box::new(tcp);
    if let Some(config) = &options.tls {
        stream = client::secure(stream, config.clone().into(), address.host(), HTTP2).await?;
    }
    let mut settings = h2::client::Builder::new();
    settings
        .initial_window_size(2 << 20)
        .initial_connection_window_size(32 << 20)
        .max_frame_size(1 << 20)
        .enable_push(false);
    let (sender, mut driver) = client::open(stream, &settings, Some(WRITE_BYTES)).await?;
    let mut pings = driver.take_pings().ok_or("the connection has no pings")?;
    let driver = tokio::spawn(driver);
    if pings.ping(h2::Ping::opaque()).await.is_ok() {
        return Ok(sender);
    }
    // A ping only learns that the connection has ended. The server may have said why.
    drop(sender);
    let advice = match options.tls {
        None => "It may need TLS, or the port is not that for clients",
        Some(_) => "It may need a certificate of this client that it trusts",
    };
    Err(match driver.await? {
        Err(error) if error.is_go_away() && error.is_remote() => error.into(),
        _ => format!("it has closed the connection. {advice}").into(),
    })
}

/// Returns the reason for a failure. The text that rustls has for those below is not for people.
fn explain(failure: &Failure) -> String {
    let inner = failure.downcast_ref().and_then(io::Error::get_ref);
    match inner.and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(why))) => why.to_string(),
        Some(rustls::Error::InvalidMessage(_)) => "it does not speak TLS".into(),
        _ => failure.to_string(),
    }
}

async fn receive(response: ResponseFuture, received: &mut Received) -> Result<bool, Error> {
    let mut responses = Responses::begin(response).await.map_err(api_error)?;
    let is_synod = responses.headers.get(SERVER) == Some(&SYNOD);
    // The call has begun, so only the server's own status can say that it has had no effect.
    let to_error = |error| match error {
        grpc::Error::Status(code, text) => distrust(Error::new(code, text), is_synod),
        error => Error::new(Code::Unknown, error.to_string()),
    };
    while let Some(message) = responses.messages.next(RESPONSE_BYTES).await.map_err(to_error)? {
        match received {
            Received::Messages(all) => all.push(message.bytes),
            // A page ends only when more arrives, so that a short read needs one call.
            Received::Rows { reader, page_bytes, .. } if reader.size >= *page_bytes => {
                return Ok(is_synod);
            }
            Received::Rows { reader, .. } => reader.push(&message.bytes).map_err(unreadable)?,
        }
    }
    responses.finish().await.map_err(to_error)?;
    if let Received::Rows { reader, is_complete, .. } = received {
        reader.finish()?;
        *is_complete = true;
    }
    Ok(is_synod)
}
