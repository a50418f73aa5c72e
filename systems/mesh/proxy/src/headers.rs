//! What an intermediary removes, adds and refuses (RFC 9110, 7.6; RFC 9112; RFC 9113, 8.2).
//!
//! Each side has its own framing. The proxy reads a message with that of one side and writes it
//! with that of the other, so the two ends cannot disagree about where it ends.
//!
//! The proxy or its HTTP libraries refuse some malformed messages that HAProxy passes: control
//! characters in a field, a list in a request's `Content-Length`, chunks without CR, a target with
//! a user or without a leading slash, a version above 1.1, an invalid `:authority`, and several
//! spaces in a status line.

use hyper::header::{
    CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, EXPECT, Entry, HOST, HeaderName, HeaderValue,
    MAX_FORWARDS, TE, TRAILER, TRANSFER_ENCODING, UPGRADE, VIA,
};
use hyper::http::request::Parts;
use hyper::http::uri::{Authority, PathAndQuery};
use hyper::{HeaderMap, Method, Request, StatusCode, Uri, Version};

use crate::problem::Problem;
use crate::route::{Protocol, Settings};
use crate::splice::Replacement;
use crate::target::{escape, mask, origin_form};
use crate::upload::{RequestBody, Upload};

/// The field that tells a service which service calls it. Only its own proxy sets it.
pub const CALLER: HeaderName = HeaderName::from_static("synod-caller");

/// The field with which a proxy tells the caller's proxy that its service has not got the request.
pub const UNSENT: HeaderName = HeaderName::from_static("synod-unsent");

/// The fields that concern only one connection. This proxy has no login, so `Proxy-Authorization`
/// is meant for the service.
static HOP_BY_HOP: [HeaderName; 9] = [
    CONNECTION,
    TE,
    TRANSFER_ENCODING,
    UPGRADE,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
    CALLER,
    // CGI and WSGI give both spellings the same name.
    HeaderName::from_static("synod_caller"),
    UNSENT,
];

/// The head of a request, as each attempt sends it.
pub struct Head {
    pub method: Method,
    pub uri: Uri,
    /// The version that the client speaks.
    pub version: Version,
    pub headers: HeaderMap,
    /// Whether it goes to the instance by HTTP/2.
    pub is_http2: bool,
    /// Whether it asks for another protocol, by `Upgrade` or CONNECT.
    pub is_upgrade: bool,
    /// Whether its body waits for the instance's 100 (Continue).
    /// For an instance of HTTP/2, the proxy answers the expectation itself.
    pub awaits_continue: bool,
    /// The beginning of the request line, if `uri` cannot hold the client's target.
    line: Option<Replacement>,
}

/// Checks a client's request, and returns the host that it names.
pub fn check(request: &Parts) -> Result<Option<HeaderValue>, Problem> {
    let refuse = |status, why| Err(Problem::of_client(status, why));
    if request.method == Method::CONNECT && request.version == Version::HTTP_2 {
        return refuse(StatusCode::NOT_IMPLEMENTED, "CONNECT needs HTTP/1.1");
    }
    if has_other_coding(&request.headers) {
        return refuse(StatusCode::NOT_IMPLEMENTED, "the only transfer coding is chunked");
    }
    let mut hosts = request.headers.get_all(HOST).iter();
    let host = hosts.next();
    // The service judges a missing or odd host, but it must not read another one than the proxy.
    if hosts.any(|other| Some(other) != host) {
        return refuse(StatusCode::BAD_REQUEST, "it has different fields Host");
    }
    let differs = |named: &str| {
        host.is_some_and(|host| !host.as_bytes().eq_ignore_ascii_case(named.as_bytes()))
    };
    match request.uri.authority().map(Authority::as_str) {
        Some(named) if named.contains('@') => {
            refuse(StatusCode::BAD_REQUEST, "its target must not have a user")
        }
        // RFC 9113, 8.3.1.
        Some(named) if request.version == Version::HTTP_2 && differs(named) => {
            refuse(StatusCode::BAD_REQUEST, "its Host differs from its :authority")
        }
        // RFC 9112, 3.2.2: the target overrides the field.
        Some(named) => Ok(HeaderValue::from_str(named).ok()),
        None => Ok(host.filter(|host| !host.is_empty()).cloned()),
    }
}

/// Counts this hop in a request that traces its path (RFC 9110, 7.6.2). The proxy has no resources
/// of its own, so the service answers even if no hop is left.
pub fn count_hop(request: &mut Parts) {
    if request.method != Method::OPTIONS && request.method != Method::TRACE {
        return;
    }
    let left = request.headers.get(MAX_FORWARDS).and_then(|it| it.to_str().ok()?.parse().ok());
    if let Some(left @ 1..=u64::MAX) = left {
        request.headers.insert(MAX_FORWARDS, (left - 1).into());
    }
}

/// Returns whether another protocol may follow a request.
pub fn may_switch<B>(request: &Request<B>) -> bool {
    request.method() == Method::CONNECT || request.headers().contains_key(UPGRADE)
}

/// Returns whether another protocol follows a response.
pub fn has_switched(method: &Method, status: StatusCode) -> bool {
    status == StatusCode::SWITCHING_PROTOCOLS || method == Method::CONNECT && status.is_success()
}

/// Returns whether a response can have a body (RFC 9110, 6.4.1).
pub fn has_content(method: &Method, status: StatusCode) -> bool {
    method != Method::HEAD && status != StatusCode::NO_CONTENT && status != StatusCode::NOT_MODIFIED
}

/// Returns whether the client of a request may wait for a 100 (Continue) before it sends the body.
pub fn expects_continue(headers: &HeaderMap) -> bool {
    lists(headers, EXPECT, "100-continue")
}

impl Head {
    /// Translates the head of a client's request. `host` is the result of [`check`].
    pub fn new(
        request: Parts,
        host: Option<HeaderValue>,
        upload: Option<&Upload>,
        settings: &Settings,
    ) -> Result<Head, Problem> {
        let Parts { method, uri, version, mut headers, .. } = request;
        if method == Method::CONNECT && !settings.allows_connect {
            let why = "this route passes CONNECT on only with `connect = true`";
            return Err(Problem::of_client(StatusCode::NOT_IMPLEMENTED, why));
        }
        let upgrade = wanted_protocol(&headers, version);
        let takes_trailers = lists(&headers, TE, "trailers");
        remove_hop_by_hop(&mut headers);
        let is_grpc = version == Version::HTTP_2
            && has_type(&headers, "application/grpc")
            && !has_type(&headers, "application/grpc-web");
        let is_upgrade = upgrade.is_some() || method == Method::CONNECT;
        let is_http2 = !is_upgrade && (is_grpc || settings.protocol == Protocol::Http2);
        let expects = expects_continue(&headers);
        let awaits_continue =
            expects && !is_http2 && upload.is_some() && version != Version::HTTP_10;
        if expects && !awaits_continue {
            headers.remove(EXPECT);
        }
        headers.append(VIA, HeaderValue::from_static(via(version)));
        if takes_trailers {
            headers.insert(TE, HeaderValue::from_static("trailers"));
        }
        let host = host.or_else(|| HeaderValue::from_str(&settings.service).ok());
        let uri = if method == Method::CONNECT {
            uri
        } else {
            target(&uri, if is_http2 { host.as_ref() } else { None })?
        };
        let mut head = Head {
            method,
            uri,
            version,
            headers,
            is_http2,
            is_upgrade,
            awaits_continue,
            line: None,
        };
        if is_http2 {
            head.headers.remove(HOST);
            return Ok(head);
        }
        // In HTTP/2, a body with a length may have trailers too.
        let has_trailers = version == Version::HTTP_2 && head.headers.contains_key(TRAILER);
        if upload.is_some_and(|upload| upload.length.is_none() || has_trailers) {
            head.use_chunks();
        }
        let headers = &mut head.headers;
        let mut set = |name, value: Option<HeaderValue>| value.map(|it| headers.insert(name, it));
        let options = match (upgrade.is_some(), takes_trailers) {
            (true, true) => Some("upgrade, te"),
            (true, false) => Some("upgrade"),
            (false, takes_trailers) => takes_trailers.then_some("te"),
        };
        set(HOST, host);
        set(UPGRADE, upgrade);
        set(CONNECTION, options.map(HeaderValue::from_static));
        if version == Version::HTTP_2 {
            join_cookies(headers);
        }
        Ok(head)
    }

    /// Replaces the masked target with the one that the client has sent.
    pub fn restore_target(&mut self, original: &[u8]) -> Result<(), Problem> {
        let original = origin_form(original);
        let masked = original.iter().map(mask);
        if self.uri.path_and_query().is_none_or(|path| path.as_str().bytes().ne(masked)) {
            return Err(Problem::of_client(StatusCode::BAD_REQUEST, "its target is invalid"));
        }
        let mut path = PathAndQuery::try_from(&original[..]);
        if path.is_err() {
            let escaped = escape(&original);
            let line = |target: &[u8]| [self.method.as_str().as_bytes(), target].join(&b' ').into();
            self.line = Some(Replacement { old: line(&escaped), new: line(&original) });
            path = PathAndQuery::try_from(escaped);
        }
        let why = "its target has more than 64 KiB once it is percent-encoded";
        let path = path.map_err(|_| Problem::of_client(StatusCode::URI_TOO_LONG, why))?;
        let mut parts = self.uri.clone().into_parts();
        parts.path_and_query = Some(path);
        self.uri = Uri::from_parts(parts).expect("One path replaces another.");
        Ok(())
    }

    /// Sends the body in chunks, which trailers need in HTTP/1.1.
    pub fn use_chunks(&mut self) {
        self.headers.remove(CONTENT_LENGTH);
        self.headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
    }

    /// Returns the request of one attempt, without its body.
    pub fn request(&self) -> Request<RequestBody> {
        let mut request = Request::new(RequestBody::default());
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = self.uri.clone();
        *request.headers_mut() = self.headers.clone();
        if let Some(line) = &self.line {
            request.extensions_mut().insert(line.clone());
        }
        request
    }
}

/// Removes the fields of one connection, and those that `Connection` names.
pub fn remove_hop_by_hop(headers: &mut HeaderMap) {
    // Most messages have none, and one pass is quicker than a look-up of each.
    if !headers.keys().any(|name| HOP_BY_HOP.contains(name)) {
        return;
    }
    let named = elements(headers, CONNECTION).filter_map(|name| HeaderName::from_bytes(name).ok());
    let mut named = Vec::from_iter(named);
    // RFC 9112, 6.3: the coding overrides the length.
    named.extend(headers.contains_key(TRANSFER_ENCODING).then_some(CONTENT_LENGTH));
    named.iter().chain(&HOP_BY_HOP).for_each(|name| _ = headers.remove(name));
}

/// Leaves a response one `Content-Length` with one number, or none (RFC 9110, 8.6). A 204 must have
/// none. Lengths that are invalid or differ get this far only in a response without a body.
pub fn repair_length(status: StatusCode, headers: &mut HeaderMap) {
    let is_allowed = status != StatusCode::NO_CONTENT;
    let mut values = headers.get_all(CONTENT_LENGTH).iter();
    let Some(first) = values.next() else { return };
    if is_allowed && values.next().is_none() && parse_length(first.as_bytes()).is_some() {
        return;
    }
    let lengths = elements(headers, CONTENT_LENGTH).map(parse_length);
    match lengths.reduce(|one, other| if one == other { one } else { None }).flatten() {
        Some(length) if is_allowed => headers.insert(CONTENT_LENGTH, length.into()),
        _ => headers.remove(CONTENT_LENGTH),
    };
}

/// Returns whether a head announces a body that is not empty.
pub fn announces_body(headers: &HeaderMap) -> bool {
    headers.contains_key(TRANSFER_ENCODING)
        || headers.get(CONTENT_LENGTH).is_some_and(|it| it != "0")
}

/// Returns whether a message has a transfer coding that the proxy does not undo.
pub fn has_other_coding(headers: &HeaderMap) -> bool {
    let mut codings = elements(headers, TRANSFER_ENCODING);
    codings
        .next()
        .is_some_and(|it| !it.eq_ignore_ascii_case(b"chunked") || codings.next().is_some())
}

/// Returns whether the media type of a message begins like this.
pub fn has_type(headers: &HeaderMap, prefix: &str) -> bool {
    let start = headers.get(CONTENT_TYPE).and_then(|it| it.as_bytes().get(..prefix.len()));
    start.is_some_and(|start| start.eq_ignore_ascii_case(prefix.as_bytes()))
}

/// Returns the protocol to which a request may upgrade. An upgrade to HTTP/2 would turn all later
/// requests into one tunnel, past the breakers.
fn wanted_protocol(headers: &HeaderMap, version: Version) -> Option<HeaderValue> {
    let protocol = headers.get(UPGRADE)?;
    let is_valid = version == Version::HTTP_11 && lists(headers, CONNECTION, "upgrade");
    (is_valid && !lists(headers, UPGRADE, "h2c")).then(|| protocol.clone())
}

/// Returns the target for an instance: a path, after a host if it is for HTTP/2.
fn target(uri: &Uri, host: Option<&HeaderValue>) -> Result<Uri, Problem> {
    let invalid = || Problem::of_client(StatusCode::BAD_REQUEST, "its target is invalid");
    let path = uri.path_and_query().ok_or_else(invalid)?;
    let path: PathAndQuery = match path.as_str().starts_with('?') {
        true => format!("/{}", path.as_str()).parse().map_err(|_| invalid())?,
        false => path.clone(),
    };
    let Some(host) = host else { return Ok(path.into()) };
    // RFC 9113, 8.3.1: an authority has no user.
    if host.as_bytes().contains(&b'@') {
        return Err(invalid());
    }
    let builder = Uri::builder().scheme("http").authority(host.as_bytes());
    builder.path_and_query(path).build().map_err(|_| invalid())
}

/// Joins the cookies that HTTP/2 sends apart (RFC 9113, 8.2.3).
fn join_cookies(headers: &mut HeaderMap) {
    let Entry::Occupied(mut cookies) = headers.entry(COOKIE) else { return };
    let joined = Vec::from_iter(cookies.iter().map(HeaderValue::as_bytes)).join(&b"; "[..]);
    if let Ok(joined) = HeaderValue::from_bytes(&joined) {
        cookies.insert(joined);
    }
}

fn parse_length(text: &[u8]) -> Option<u64> {
    if !text.iter().all(u8::is_ascii_digit) {
        return None;
    }
    str::from_utf8(text).ok()?.parse().ok()
}

fn elements(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &[u8]> {
    let values = headers.get_all(name).into_iter();
    let elements = values.flat_map(|value| value.as_bytes().split(|&byte| byte == b','));
    elements.map(<[u8]>::trim_ascii).filter(|element| !element.is_empty())
}

fn lists(headers: &HeaderMap, name: HeaderName, wanted: &str) -> bool {
    elements(headers, name).any(|element| element.eq_ignore_ascii_case(wanted.as_bytes()))
}

fn via(version: Version) -> &'static str {
    match version {
        Version::HTTP_10 => "1.0 synod",
        Version::HTTP_2 => "2 synod",
        _ => "1.1 synod",
    }
}
