//! The HTTP API: the part of Consul's that registers and finds services.

mod blocking;
mod changes;
pub mod definition;
pub mod files;
mod parameters;
mod views;

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use clap::Args;
use commands::failure::Failure;
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::header::{ALLOW, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response};
use net::http::access::{bearer, is_from_page};
use net::http::{Server, TEXT, response};
use net::tls::Acceptor;
use net::{LimitedPort, Token};
use node::tls::Credentials;
use percent_encoding::percent_decode_str;
use spans::Span;
use tokio::time::timeout;

use crate::agent::Running;
use parameters::Parameters;

/// The maximum size of a request's body in bytes: the largest instance, with escapes.
pub const MAX_BODY: usize = 512 << 10;

/// The time that a client has for a body.
const TIMEOUT: Duration = Duration::from_secs(10);

const REFUSAL: &[u8] = b"HTTP/1.1 429 Too Many Requests\r\nconnection: close\r\n\r\n\
    This agent has as many clients as --max-clients allows.\n";

/// The flags that protect the API.
#[derive(Args)]
#[command(next_help_heading = "The HTTP API")]
pub struct AccessFlags {
    /// A file with a token that every change must carry. Queries need none, as in DNS
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Serve HTTPS with this certificate
    #[arg(long, value_name = "FILE", requires = "key_file")]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Demand of each client a certificate that an authority in this file has signed
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    trusted_ca_file: Option<PathBuf>,
}

/// What those flags mean.
pub struct Access {
    token: Option<Token>,
    tls: Option<Acceptor>,
}

/// The status of a response that is no success, and a sentence that says why.
pub struct Refusal(u16, String);

impl From<String> for Refusal {
    fn from(why: String) -> Refusal {
        Refusal(400, why)
    }
}

impl AccessFlags {
    /// Returns whether even a query needs a certificate.
    pub fn needs_certificates(&self) -> bool {
        self.trusted_ca_file.is_some()
    }

    /// Returns whether a change needs a token or a certificate.
    pub fn has_logins(&self) -> bool {
        self.token_file.is_some() || self.trusted_ca_file.is_some()
    }

    pub fn load(&self) -> Result<Access, Failure> {
        let token =
            self.token_file.as_deref().map(Token::open).transpose().map_err(Failure::new)?;
        let tls = Credentials::for_port(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        Ok(Access { token, tls: tls.map_err(Failure::new)?.map(Credentials::acceptor) })
    }
}

/// Serves clients, forever.
pub async fn serve(running: Arc<Running>, port: LimitedPort, access: Access) {
    let mut server = Server::api().with_tls(access.tls.clone());
    // A blocking query must free its place when its client leaves.
    server.allows_half_close = false;
    server.has_title_case = true;
    server.refusal = REFUSAL;
    let access = Arc::new(access);
    server.serve(port, move |request, _| answer(running.clone(), access.clone(), request)).await;
}

async fn answer(
    running: Arc<Running>,
    access: Arc<Access>,
    request: Request<Incoming>,
) -> Response<String> {
    running.counts.requests.fetch_add(1, Relaxed);
    let refuse = |Refusal(status, why)| response(status, TEXT, why + "\n");
    let began = std::time::Instant::now();
    let is_change = request.method() == Method::PUT;
    let name = if is_change { "change" } else { "query" };
    let caller = request.headers().get(spans::HEADER).map(HeaderValue::as_bytes);
    let mut span = Span::server(name, caller);
    let response = span.around(pin!(respond(&running, &access, request))).await;
    let response = response.unwrap_or_else(refuse);
    if is_change {
        running.counts.durations.add(began.elapsed());
    }
    span.answer(response.status().as_u16());
    response
}

async fn respond(
    running: &Arc<Running>,
    access: &Access,
    request: Request<Incoming>,
) -> Result<Response<String>, Refusal> {
    let (head, body) = request.into_parts();
    let path = percent_decode_str(head.uri.path()).decode_utf8();
    let path = path.map_err(|_| "the path is not UTF-8".to_string())?;
    let mut parameters = Parameters::parse(head.uri.query().unwrap_or_default());
    let token = parameters.take("token")?;
    parameters.check_scope(running.zone.datacenter())?;
    let path = path.strip_prefix("/v1/").unwrap_or_default();
    let (view, change) = (views::route(path), changes::route(path));
    match (&head.method, view, change) {
        (&Method::GET | &Method::HEAD, Some(view), None) => {
            blocking::query(running, view, parameters).await
        }
        (&Method::PUT, _, Some(change)) => {
            authorize(access, &head, token)?;
            let body = timeout(TIMEOUT, Limited::new(body, MAX_BODY).collect()).await;
            let body = body.map_err(|_| Refusal(408, "the body has not arrived in time".into()))?;
            let long = |_| Refusal(413, format!("a body has at most {MAX_BODY} bytes"));
            changes::execute(running, change, parameters, &body.map_err(long)?.to_bytes()).await?;
            Ok(response(200, TEXT, String::new()))
        }
        (_, _, Some(_)) => Ok(refuse_method("PUT")),
        (_, Some(_), _) => Ok(refuse_method("GET, HEAD")),
        // Clients take 404 for an empty result, such as a missing key.
        _ => Err(Refusal(501, UNSUPPORTED.into())),
    }
}

fn refuse_method(allowed: &'static str) -> Response<String> {
    let mut response = response(405, TEXT, format!("this path takes {allowed}\n"));
    response.headers_mut().insert(ALLOW, HeaderValue::from_static(allowed));
    response
}

const UNSUPPORTED: &str = "This path is not supported. An agent has the parts of Consul's API for \
    services, checks and members, below /v1/agent, /v1/catalog, /v1/health and /v1/status. Try \
    /v1/catalog/services. Keys, sessions and locks are in the store, with etcd's API.";

fn authorize(access: &Access, head: &Parts, parameter: Option<String>) -> Result<(), Refusal> {
    // A foreign site can point its own name at this machine, and then call it from a browser.
    if is_from_page(&head.headers) {
        return Err(Refusal(403, "a page in a browser cannot change services".into()));
    }
    let Some(token) = &access.token else { return Ok(()) };
    let header = head.headers.get("x-consul-token").and_then(|it| it.to_str().ok());
    match header.or(bearer(&head.headers)).or(parameter.as_deref()) {
        Some(given) if token.admits(given.as_bytes()) => Ok(()),
        _ => Err(Refusal(403, "Permission denied: send the token in X-Consul-Token".into())),
    }
}
