//! The request with which a probe follows a redirect (RFC 9110, 15.4).

use hyper::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, HOST};
use hyper::{Method, Request, StatusCode, Uri};
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};

/// The bytes that servers leave in a location, although a URL cannot have them.
const UNSAFE: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');

pub fn is_redirect(status: StatusCode) -> bool {
    matches!(status.as_u16(), 301..=303 | 307 | 308)
}

/// Turns a request into the one that a redirect asks for.
/// `Authorization`, `Cookie` and `Host` go to no other scheme, host or port.
pub fn follow(
    request: &mut Request<String>,
    status: StatusCode,
    location: &[u8],
) -> Result<(), String> {
    let location = percent_encode(location, UNSAFE).to_string();
    let url = resolve(request.uri(), &location)
        .ok_or_else(|| format!("it redirects to {location}, which is no URL of HTTP"))?;
    if url.authority() != request.uri().authority() || url.scheme() != request.uri().scheme() {
        for name in [HOST, AUTHORIZATION, COOKIE] {
            request.headers_mut().remove(name);
        }
    }
    let keeps_method = matches!(status.as_u16(), 307 | 308) || request.method() == Method::HEAD;
    if !keeps_method {
        *request.method_mut() = Method::GET;
        request.body_mut().clear();
        request.headers_mut().remove(CONTENT_LENGTH);
        request.headers_mut().remove(CONTENT_TYPE);
    }
    *request.uri_mut() = url;
    Ok(())
}

pub fn has_web_scheme(url: &Uri) -> bool {
    matches!(url.scheme_str(), Some("http" | "https"))
}

/// Returns whether a URL has no port, or a valid one. A probe would otherwise check port 80.
pub fn has_valid_port(url: &Uri) -> bool {
    let authority = url.authority().map_or("", |it| it.as_str());
    url.port_u16().is_some() || Some(authority.trim_end_matches(':')) == url.host()
}

/// Returns the URL that a reference names (RFC 3986, 5.2), if a probe can reach it.
fn resolve(base: &Uri, reference: &str) -> Option<Uri> {
    let reference = reference.split('#').next()?;
    let (path, query) = reference.split_at(reference.find('?').unwrap_or(reference.len()));
    let scheme = base.scheme()?;
    let host = base.authority()?;
    let text = if path.split('/').next()?.contains(':') {
        reference.into()
    } else if path.starts_with("//") {
        format!("{scheme}:{reference}")
    } else if path.is_empty() {
        format!("{scheme}://{host}{}{query}", base.path())
    } else {
        format!("{scheme}://{host}/{}{query}", merge(base.path(), path))
    };
    text.parse().ok().filter(|url: &Uri| has_web_scheme(url) && has_valid_port(url))
}

/// Returns a path relative to the root, without dot segments.
fn merge(base: &str, path: &str) -> String {
    let mut segments = Vec::new();
    if !path.starts_with('/') {
        segments.extend(base.split('/').skip(1));
        segments.pop();
    }
    for segment in path.strip_prefix('/').unwrap_or(path).split('/') {
        match segment {
            "." => {}
            ".." => _ = segments.pop(),
            name => segments.push(name),
        }
    }
    if matches!(path.rsplit('/').next(), Some("." | "..")) {
        segments.push("");
    }
    segments.join("/")
}
