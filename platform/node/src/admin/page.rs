//! A page that a system adds to the console.

use std::net::SocketAddr;
use std::pin::Pin;

use hyper::header::{HOST, HeaderValue, WWW_AUTHENTICATE};
use hyper::{HeaderMap, Response, StatusCode};
use net::http::{TEXT, response};

/// The HTML of a page, once the node has provided what it shows.
pub type Rendering = Pin<Box<dyn Future<Output = String> + Send>>;

/// A page that shows what clients have stored.
pub struct Page {
    /// Its path without the slash. It is also the text of the link to it.
    pub name: &'static str,
    /// Returns the content for the query of a URL. The console puts it into its frame, unless it
    /// begins with a doctype.
    pub render: Box<dyn Fn(&str) -> Rendering + Send + Sync>,
}

/// The reason why a request that is not [local](is_local) is refused.
pub const ONLY_LOCAL: &str =
    "The data of clients is shown only at localhost. Forward the port: ssh -L.\n";

/// Returns whether a request comes from this machine, and names it as such. The admin port is often
/// open to monitoring, and a foreign site can point its own name at this machine.
pub fn is_local(remote: Option<SocketAddr>, headers: &HeaderMap) -> bool {
    let is_near = remote.is_some_and(|remote| remote.ip().to_canonical().is_loopback());
    let host = headers.get(HOST).and_then(|host| host.to_str().ok());
    is_near && net::http::access::is_address_or_localhost(host.unwrap_or_default())
}

/// Refuses a request without the password. A browser then asks its user for it, unless a script has
/// sent the request: the overview must open without a dialog.
pub(super) fn ask_for_password(headers: &HeaderMap) -> Response<String> {
    let why = "Log in with any name, and the password in the node's --console-password-file.\n";
    if headers.contains_key("x-requested-with") {
        return response(StatusCode::FORBIDDEN.into(), TEXT, why.into());
    }
    let mut refusal = response(StatusCode::UNAUTHORIZED.into(), TEXT, why.into());
    refusal
        .headers_mut()
        .insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Synod\""));
    refusal
}
