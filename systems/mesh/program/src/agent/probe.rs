//! The probes of health checks, with Consul's rules: 2xx passes, 429 warns, and all else fails.

use std::time::Duration;

use commands::service::open_files;
use http_body_util::BodyExt;
use hyper::header::{CONNECTION, CONTENT_LENGTH, HOST, LOCATION, USER_AGENT};
use hyper::{Method, Request, Response, StatusCode};
use mesh::{Health, HttpOptions, Target};
use net::http::Client;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use super::secure_probe::{Outcome, check_grpc, connect};
use crate::redirect;

/// The probes that may run at a time, so that they leave file descriptors to the ports.
static PLACES: Semaphore = Semaphore::const_new(128);

/// The open files of those probes, DNS, gossip and the rest: 1,024 less the default API clients.
const RESERVED_FILES: u64 = 424;

/// One probe for each of 16 checks of 10,000 instances.
const MAX_PROBES: u64 = 160_000;

/// The bytes of a response's body that are read.
const MAX_BODY: usize = 1024;

/// The redirects that one probe follows.
const MAX_REDIRECTS: usize = 10;

/// Gives the spare file descriptors to probes, so that hung ones delay no others.
pub fn use_spare_files(max_clients: u32) {
    let spare = open_files::raise().saturating_sub(RESERVED_FILES + u64::from(max_clients));
    PLACES.add_permits(spare.min(MAX_PROBES) as usize);
}

/// Returns the result of a probe, and its reason.
pub async fn run(target: &Target, limit: Duration) -> (Health, String) {
    let _place = PLACES.acquire().await;
    let deadline = Instant::now() + limit;
    let outcome = timeout_at(deadline, probe(target, deadline)).await;
    let outcome = outcome.unwrap_or_else(|_| Err(format!("no response in {limit:?}").into()));
    let (health, why) = outcome.unwrap_or_else(|error| (Health::Critical, error.to_string()));
    match target {
        Target::Tcp(address) => (health, format!("TCP connect {address}: {why}")),
        Target::Http { url, body, options, .. } if options.is_grpc => {
            let address = url.split('/').nth(2).unwrap_or_default();
            (health, format!("gRPC check {address}/{body}: {why}"))
        }
        Target::Http { url, method, .. } => (health, format!("HTTP {method} {url}: {why}")),
    }
}

async fn probe(target: &Target, deadline: Instant) -> Outcome<(Health, String)> {
    match target {
        Target::Tcp(address) => {
            TcpStream::connect(address).await?;
            Ok((Health::Passing, "Success".into()))
        }
        Target::Http { url, body, options, .. } if options.is_grpc => {
            check_grpc(&url.parse()?, body, options).await?;
            Ok((Health::Passing, "success".into()))
        }
        Target::Http { url, method, headers, body, refuses_redirects, options } => {
            let mut request = Request::builder().method(method.as_str()).uri(url);
            for (name, value) in headers {
                request = request.header(name, value);
            }
            let request = request.body(body.clone())?;
            let response = fetch(request, *refuses_redirects, options, deadline).await?;
            let health = match response.status() {
                status if status.is_success() => Health::Passing,
                StatusCode::TOO_MANY_REQUESTS => Health::Warning,
                _ => Health::Critical,
            };
            Ok((health, format!("{} Output: {}", response.status(), response.body())))
        }
    }
}

/// Returns the response after all redirects.
async fn fetch(
    mut request: Request<String>,
    refuses_redirects: bool,
    options: &HttpOptions,
    deadline: Instant,
) -> Outcome<Response<String>> {
    for _ in 0..=MAX_REDIRECTS {
        let response = send(request.clone(), options, deadline).await?;
        let status = response.status();
        match response.headers().get(LOCATION) {
            Some(location) if redirect::is_redirect(status) && !refuses_redirects => {
                redirect::follow(&mut request, status, location.as_bytes())?;
            }
            _ => return Ok(response),
        }
    }
    Err(format!("more than {MAX_REDIRECTS} redirects").into())
}

/// Returns a response with the beginning of its body. The status counts even if the body breaks
/// off, or has not ended at the deadline.
async fn send(
    mut request: Request<String>,
    options: &HttpOptions,
    deadline: Instant,
) -> Outcome<Response<String>> {
    let url = request.uri().clone();
    let authority = url.authority().ok_or("the URL has no host")?;
    // Only `path` supplies the slash that `http://host?query` lacks.
    let path = url.query().map_or(url.path().into(), |query| format!("{}?{query}", url.path()));
    *request.uri_mut() = path.parse()?;
    let usual = [(HOST, authority.as_str()), (USER_AGENT, "synod-mesh"), (CONNECTION, "close")];
    for (name, value) in usual {
        request.headers_mut().entry(name).or_insert(value.parse()?);
    }
    // Some servers answer 411 to an empty body without a length.
    if matches!(*request.method(), Method::POST | Method::PUT | Method::PATCH) {
        let length = request.body().len();
        request.headers_mut().entry(CONTENT_LENGTH).or_insert(length.into());
    }
    let mut client = Client::over(connect(&url, options).await?).await?;
    let (head, mut body) = client.send(request).await?.into_parts();
    let mut text = Vec::new();
    while text.len() < MAX_BODY
        && !redirect::is_redirect(head.status)
        && let Ok(Some(Ok(frame))) = timeout_at(deadline, client.receive(body.frame())).await
    {
        text.extend(frame.into_data().unwrap_or_default());
    }
    Ok(Response::from_parts(head, String::from_utf8_lossy(&text).into_owned()))
}
