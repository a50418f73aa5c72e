//! The parts of a probe that speak TLS and gRPC.

use std::error::Error;
use std::sync::{Arc, OnceLock};

use grpc::{Transport, client};
use hyper::{HeaderMap, Uri};
use mesh::HttpOptions;
use node::tls::{Credentials, explain_io};
use prost::Message;
use store_client::health::health_check_response::ServingStatus;
use store_client::health::{HealthCheckRequest, HealthCheckResponse};
use tokio::net::TcpStream;
use tokio_rustls::rustls::ClientConfig;

/// The bytes of a response that are read. It has one number.
const MAX_RESPONSE: usize = 1024;

pub type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// Connects to the host of a URL, with TLS if the URL asks for it.
pub async fn connect(url: &Uri, options: &HttpOptions) -> Outcome<Box<dyn Transport>> {
    let host = url.host().ok_or("the URL has no host")?;
    let has_tls = url.scheme_str() == Some("https");
    let port = url.port_u16().unwrap_or(if has_tls { 443 } else { 80 });
    let stream = TcpStream::connect(format!("{host}:{port}")).await?;
    if !has_tls {
        return Ok(Box::new(stream));
    }
    stream.set_nodelay(true)?;
    let name = if options.server_name.is_empty() { host } else { &options.server_name };
    let tls = configuration(options.skips_verification)?.into();
    let protocol = if options.is_grpc { client::HTTP2 } else { "http/1.1" };
    let secured = client::secure(Box::new(stream), tls, name, protocol).await;
    Ok(secured.map_err(|error| explain_io(&error))?)
}

/// Asks a server of gRPC whether it serves a service. The empty name stands for all.
pub async fn check_grpc(url: &Uri, service: &str, options: &HttpOptions) -> Outcome<()> {
    let stream = connect(url, options).await?;
    let (sender, connection) = client::open(stream, &client::settings(), None).await?;
    let request = HealthCheckRequest { service: service.into() }.encode_to_vec();
    let mut call = std::pin::pin!(async {
        let responses = client::call(sender, url.clone(), HeaderMap::new(), &request).await?;
        responses.into_message(MAX_RESPONSE).await
    });
    let message = tokio::select! {
        message = &mut call => message,
        ended = connection => ended.map(|()| call)?.await,
    };
    let message = message.map_err(explain)?.ok_or("the response has no message")?;
    match HealthCheckResponse::decode(message)?.status() {
        ServingStatus::Serving => Ok(()),
        other => Err(format!("the status is {}", other.as_str_name()).into()),
    }
}

fn explain(error: grpc::Error) -> Box<dyn Error + Send + Sync> {
    match error {
        grpc::Error::Status(code, text) => format!("error {}: {text}", code as u8).into(),
        grpc::Error::NoStatus(_) => "the response is not one of gRPC".into(),
        grpc::Error::TooLarge(_) => "the response is too long for a health check".into(),
        grpc::Error::Transport(error) => error.into(),
        error => error.into(),
    }
}

/// Returns the settings of a client that trusts this machine's authorities, or any server.
fn configuration(skips_verification: bool) -> Result<Arc<ClientConfig>, String> {
    static LOADED: [OnceLock<Result<Credentials, String>>; 2] = [const { OnceLock::new() }; 2];
    let load =
        || Credentials::for_client(None, None, skips_verification).map_err(|it| it.to_string());
    let credentials = LOADED[usize::from(skips_verification)].get_or_init(load).as_ref()?;
    Ok(credentials.client())
}
