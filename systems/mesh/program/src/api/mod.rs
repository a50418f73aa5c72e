//! The HTTP API: the parts of Consul's for services, health, keys and sessions.

mod blocking;
mod changes;
pub mod definition;
mod excerpt;
mod external;
mod feeds;
pub mod files;
mod filter;
mod key_queries;
mod keys;
mod members;
mod parameters;
mod reply;
mod sessions;
pub mod upgrade;
mod views;

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::Args;
use commands::failure::Failure;
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::header::{ALLOW, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, Request};
use net::http::Server;
use net::http::access::{bearer, is_from_page};
use net::tls::Acceptor;
use net::{LimitedPort, Token};
use node::tls::Credentials;
use percent_encoding::percent_decode_str;
use spans::{Span, responses};
use tokio::time::timeout;

use crate::agent::Running;
use feeds::Feeds;
use parameters::Parameters;
use reply::{Refusal, Reply};

/// The time from which a request that its client gives up counts as failed.
const PATIENCE: Duration = Duration::from_secs(1);

/// The maximum size of a request's body in bytes: Consul's largest value of a key.
pub const MAX_BODY: usize = 512 << 10;

/// The time that a client has for a body.
const TIMEOUT: Duration = Duration::from_secs(10);

const REFUSAL: &[u8] = b"HTTP/1.1 429 Too Many Requests\r\nconnection: close\r\n\r\n\
    This agent has as many clients as --max-clients allows.\n";

/// The flags that protect the API.
#[derive(Args)]
#[command(next_help_heading = "The HTTP API")]
pub struct AccessFlags {
    /// A file with a token for every change, and for keys and sessions. Other queries need none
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

/// The state that all requests share.
struct Context {
    running: Arc<Running>,
    access: Access,
    views: Feeds<blocking::Feed>,
    keys: Feeds<key_queries::Feed>,
    writes: keys::Queues,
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

/// Begins to serve clients, on the threads of the API.
pub async fn serve(running: Arc<Running>, port: LimitedPort, access: Access) {
    let mut server = Server::api().with_tls(access.tls.clone());
    // A blocking query must free its place when its client leaves.
    server.allows_half_close = false;
    server.has_title_case = true;
    server.refusal = REFUSAL;
    let threads = running.threads.api.clone();
    let context = Arc::new(Context {
        running,
        access,
        views: Feeds::new(),
        keys: Feeds::new(),
        writes: keys::Queues::new(),
    });
    threads.spawn(server.serve(port, move |request, _| answer(context.clone(), request)));
}

/// Reads bytes as the bodies and the filter of some requests. Returns as how many they are valid.
pub fn read_all(input: &[u8]) -> usize {
    let sample = excerpt::Excerpt::sample();
    let row = sample.entry(&sample.instances[0]);
    let filter = filter::Filter::parse(&String::from_utf8_lossy(input), &row);
    let results = [
        filter.map(|filter| filter.admits(&row)).is_ok(),
        sessions::read(input).is_ok(),
        external::registration(input, "dc1").is_ok(),
        definition::parse(input).and_then(keys::operation).is_ok(),
    ];
    results.into_iter().filter(|is_valid| *is_valid).count()
}

/// A request in progress. It counts when this is dropped, also if its client has left.
struct CountedRequest {
    name: &'static str,
    began: Instant,
    /// Whether it may wait for a change, so that a healthy agent lets it last.
    is_blocking: bool,
    outcome: Option<responses::Outcome>,
}

impl Drop for CountedRequest {
    fn drop(&mut self) {
        let has_failed = !self.is_blocking && self.began.elapsed() >= PATIENCE;
        if let Some(outcome) = self.outcome.or(has_failed.then_some(responses::Outcome::Failed)) {
            responses::count(self.name, outcome);
        }
    }
}

async fn answer(context: Arc<Context>, request: Request<Incoming>) -> Reply {
    let counts = &context.running.counts;
    counts.requests.fetch_add(1, Relaxed);
    let began = Instant::now();
    let is_change = matches!(*request.method(), Method::PUT | Method::DELETE);
    let name = if is_change { "change" } else { "query" };
    let caller = request.headers().get(spans::HEADER).map(HeaderValue::as_bytes);
    let mut span = Span::server(name, caller);
    let is_blocking = request.uri().query().is_some_and(|query| query.contains("index="));
    let mut counted = CountedRequest { name, began, is_blocking, outcome: None };
    let response = span.around(pin!(respond(&context, request))).await;
    // The status of a reply may describe the health of a service.
    let outcome = response.as_ref().err().map_or(responses::Outcome::Ok, Refusal::outcome);
    counted.outcome = Some(outcome);
    let response = response.unwrap_or_else(Refusal::into_reply);
    if is_change {
        counts.durations.add(began.elapsed());
    }
    span.answer(response.status().as_u16());
    response
}

async fn respond(context: &Context, request: Request<Incoming>) -> Result<Reply, Refusal> {
    let Context { running, access, .. } = context;
    let (head, body) = request.into_parts();
    let path = percent_decode_str(head.uri.path()).decode_utf8();
    let path = path.map_err(|_| "the path is not UTF-8".to_string())?;
    let mut parameters = Parameters::parse(head.uri.query().unwrap_or_default())?;
    let token = parameters.take("token")?;
    parameters.check_scope(running.zone.datacenter())?;
    let is_pretty = parameters.is_pretty;
    // An address that ends with a slash doubles the next one.
    let path = path.trim_start_matches('/').strip_prefix("v1/").unwrap_or_default();
    let path = path.trim_start_matches('/');
    let (area, key) = path.split_once('/').unwrap_or((path, ""));
    let is_read = matches!(head.method, Method::GET | Method::HEAD);
    let change = changes::route(path);
    // Values may be secrets, and the ID of a session releases its locks.
    let is_secret = ["kv", "txn", "session"].contains(&area);
    if is_secret || head.method == Method::PUT && change.is_some() {
        authorize(access, &head, token.as_deref())?;
    }
    let reply = match (&head.method, views::route(path), change) {
        (&Method::PUT, ..) if area == "kv" => {
            keys::write(running, &context.writes, key, Some(read(body).await?), parameters).await
        }
        (&Method::DELETE, ..) if area == "kv" => {
            keys::write(running, &context.writes, key, None, parameters).await
        }
        _ if area == "kv" && is_read => {
            key_queries::query(running, &context.keys, key, parameters).await
        }
        _ if area == "kv" => Ok(refuse_method("GET, HEAD, PUT, DELETE")),
        (&Method::PUT, ..) if path == "txn" => {
            keys::transact(running, &context.writes, &read(body).await?, parameters).await
        }
        _ if path == "txn" => Ok(refuse_method("PUT")),
        _ if path == "operator/raft/configuration" && is_read => {
            parameters.read_options()?;
            parameters.finish()?;
            Ok(reply::json(200, &members::raft_configuration(running).await?, is_pretty))
        }
        (_, Some(view), None) if is_read => {
            blocking::query(running, &context.views, view, parameters).await
        }
        (&Method::PUT, _, Some(change)) => {
            let value = changes::execute(running, change, parameters, &read(body).await?).await?;
            Ok(value.map_or_else(reply::empty, |value| reply::json(200, &value, is_pretty)))
        }
        (_, _, Some(_)) => Ok(refuse_method("PUT")),
        (_, Some(_), _) => Ok(refuse_method("GET, HEAD")),
        // Clients take 404 for an empty result, such as a missing key.
        _ => Err(Refusal(501, UNSUPPORTED.into())),
    };
    // The token may have been withdrawn while a query was waiting.
    if is_secret && is_read {
        authorize(access, &head, token.as_deref())?;
    }
    reply
}

async fn read(body: Incoming) -> Result<Bytes, Refusal> {
    let body = timeout(TIMEOUT, Limited::new(body, MAX_BODY).collect()).await;
    let body = body.map_err(|_| Refusal(408, "the body has not arrived in time".into()))?;
    // Terraform splits its state into several keys only if the refusal says "too large".
    let long = |_| Refusal(413, format!("the body is too large: the limit is {MAX_BODY} bytes"));
    Ok(body.map_err(long)?.to_bytes())
}

fn refuse_method(allowed: &'static str) -> Reply {
    let mut response = Refusal(405, format!("this path takes {allowed}")).into_reply();
    response.headers_mut().insert(ALLOW, HeaderValue::from_static(allowed));
    response
}

const UNSUPPORTED: &str = "This path is not supported. An agent has the parts of Consul's API \
    below /v1/agent, /v1/catalog, /v1/health, /v1/kv, /v1/session, /v1/status and /v1/txn. Try \
    /v1/catalog/services. It has no ACLs, Connect, events, prepared queries or snapshots.";

fn authorize(access: &Access, head: &Parts, parameter: Option<&str>) -> Result<(), Refusal> {
    // A foreign site can point its own name at this machine, and then call it from a browser.
    if is_from_page(&head.headers) {
        return Err(Refusal(403, "a page in a browser cannot use this path".into()));
    }
    let Some(token) = &access.token else { return Ok(()) };
    let header = head.headers.get("x-consul-token").and_then(|it| it.to_str().ok());
    match header.or(bearer(&head.headers)).or(parameter) {
        Some(given) if token.admits(given.as_bytes()) => Ok(()),
        _ => Err(Refusal(403, "Permission denied: send the token in X-Consul-Token".into())),
    }
}
