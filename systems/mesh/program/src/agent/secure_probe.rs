//! The parts of a probe that speak TLS and gRPC.

use std::error::Error;
use std::sync::{Arc, OnceLock};

use api::etcd::health::health_check_response::ServingStatus;
use api::etcd::health::{HealthCheckRequest, HealthCheckResponse};
use bytes::{BufMut, Bytes};
use hyper::header::{CONTENT_TYPE, TE};
use hyper::{HeaderMap, Request, Uri};
use mesh::HttpOptions;
use node::tls::{Credentials, explain_io};
use percent_encoding::percent_decode;
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

/// The bytes before a message of gRPC: whether it is compressed, and its length.
const MESSAGE_HEADER: usize = 5;

/// The bytes of a response that are read. It has one number.
const MAX_RESPONSE: usize = 1024;

pub type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// A connection with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Connects to the host of a URL, with TLS if the URL asks for it.
pub async fn connect(url: &Uri, options: &HttpOptions) -> Outcome<Box<dyn Stream>> {
    let host = url.host().ok_or("the URL has no host")?;
    let has_tls = url.scheme_str() == Some("https");
    let port = url.port_u16().unwrap_or(if has_tls { 443 } else { 80 });
    let stream = TcpStream::connect(format!("{host}:{port}")).await?;
    if !has_tls {
        return Ok(Box::new(stream));
    }
    stream.set_nodelay(true)?;
    let name = if options.server_name.is_empty() { host } else { &options.server_name };
    let name = ServerName::try_from(name.trim_matches(['[', ']']).to_string())?;
    let mut config = configuration(options.skips_verification)?;
    config.alpn_protocols = vec![if options.is_grpc { "h2" } else { "http/1.1" }.into()];
    let secured = TlsConnector::from(Arc::new(config)).connect(name, stream).await;
    Ok(Box::new(secured.map_err(|error| explain_io(&error))?))
}

/// Asks a server of gRPC whether it serves a service. The empty name stands for all.
pub async fn check_grpc(url: &Uri, service: &str, options: &HttpOptions) -> Outcome<()> {
    let (sender, connection) = h2::client::handshake(connect(url, options).await?).await?;
    let mut call = std::pin::pin!(call(sender, url, service));
    tokio::select! {
        result = &mut call => return result,
        ended = connection => ended?,
    }
    call.await
}

async fn call(sender: h2::client::SendRequest<Bytes>, url: &Uri, service: &str) -> Outcome<()> {
    let request =
        Request::post(url).header(CONTENT_TYPE, "application/grpc").header(TE, "trailers");
    let (response, mut upload) = sender.ready().await?.send_request(request.body(())?, false)?;
    let message = HealthCheckRequest { service: service.into() };
    let mut frame = vec![0];
    frame.put_u32(message.encoded_len() as u32);
    message.encode(&mut frame)?;
    upload.send_data(frame.into(), true)?;
    let (head, mut body) = response.await?.into_parts();
    let mut bytes = Vec::new();
    while let Some(piece) = body.data().await {
        bytes.extend(piece?);
        if bytes.len() > MAX_RESPONSE {
            return Err("the response is too long for a health check".into());
        }
    }
    check_status(&body.trailers().await?.unwrap_or(head.headers))?;
    let message = bytes.get(MESSAGE_HEADER..).ok_or("the response has no message")?;
    match HealthCheckResponse::decode(message)?.status() {
        ServingStatus::Serving => Ok(()),
        other => Err(format!("the status is {}", other.as_str_name()).into()),
    }
}

fn check_status(fields: &HeaderMap) -> Result<(), String> {
    let text = |name| {
        let value = fields.get(name)?;
        Some(percent_decode(value.as_bytes()).decode_utf8_lossy().into_owned())
    };
    match text("grpc-status").ok_or("the response is not one of gRPC")?.as_str() {
        "0" => Ok(()),
        code => Err(format!("error {code}: {}", text("grpc-message").unwrap_or_default())),
    }
}

/// Returns the settings of a client that trusts this machine's authorities, or any server.
fn configuration(skips_verification: bool) -> Result<ClientConfig, String> {
    static LOADED: [OnceLock<Result<Credentials, String>>; 2] = [const { OnceLock::new() }; 2];
    let load =
        || Credentials::for_client(None, None, skips_verification).map_err(|it| it.to_string());
    let credentials = LOADED[usize::from(skips_verification)].get_or_init(load).as_ref()?;
    Ok(ClientConfig::clone(&credentials.client()))
}
