//! Decides which pages may call this node from a browser.

use hyper::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN, HOST,
    HeaderMap, HeaderValue, ORIGIN, VARY,
};
use hyper::http::uri::Authority;
use hyper::{Request, Uri};

use crate::config::Config;

/// Returns the name under which a request calls this node, if that name is not allowed. A page can
/// make its own name point to this node (DNS rebinding).
pub fn forbidden_host<B>(request: &Request<B>, config: &Config) -> Option<String> {
    if allows_all(&config.allowed_hosts) {
        return None;
    }
    let bare = |host: &str| host.trim_matches(['[', ']']).to_ascii_lowercase();
    let host = authority(request).map(|authority| bare(authority.host())).unwrap_or_default();
    config.allowed_hosts.iter().all(|allowed| bare(allowed) != host).then_some(host)
}

/// Returns the headers that let the page of a request read the response (CORS).
pub fn cors_headers<B>(request: &Request<B>, config: &Config) -> HeaderMap {
    let mut headers = HeaderMap::new();
    let origin = match allows_all(&config.cors_origins) {
        true => Some(HeaderValue::from_static("*")),
        false => {
            headers.insert(VARY, HeaderValue::from_static("origin"));
            request.headers().get(ORIGIN).filter(|origin| is_listed(origin, config)).cloned()
        }
    };
    if let Some(origin) = origin {
        let methods = HeaderValue::from_static("POST, GET, OPTIONS, PUT, DELETE");
        let names = HeaderValue::from_static("accept, content-type, authorization");
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(ACCESS_CONTROL_ALLOW_METHODS, methods);
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, names);
    }
    headers
}

/// Returns whether a request comes from a page of another server that is not allowed. Browsers
/// leave this check to the server when they open a WebSocket.
pub fn is_from_forbidden_page<B>(request: &Request<B>, config: &Config) -> bool {
    let Some(origin) = request.headers().get(ORIGIN) else { return false };
    let page = Uri::try_from(origin.as_bytes()).ok().and_then(|page| page.into_parts().authority);
    let is_own = page.is_some() && page == authority(request);
    !(is_own || allows_all(&config.cors_origins) || is_listed(origin, config))
}

fn is_listed(origin: &HeaderValue, config: &Config) -> bool {
    config.cors_origins.iter().any(|allowed| origin == allowed)
}

/// Returns whether a list allows everything. As in etcd, an empty one does.
fn allows_all(allowed: &[String]) -> bool {
    allowed.is_empty() || allowed.iter().any(|name| name == "*")
}

fn authority<B>(request: &Request<B>) -> Option<Authority> {
    let header = || Authority::try_from(request.headers().get(HOST)?.as_bytes()).ok();
    request.uri().authority().cloned().or_else(header)
}
