//! Decides who may send spans, and who may read them.

use std::net::IpAddr;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use hyper::StatusCode;
use hyper::header::{AUTHORIZATION, HOST, HeaderValue, ORIGIN};
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use node::tls::Credentials;
use subtle::ConstantTimeEq;

use crate::refusal::{Refusal, Result};

/// What a client needs in order to be served.
#[derive(Clone, Default)]
pub struct Access {
    pub token: Option<String>,
    pub tls: Option<Arc<Credentials>>,
    /// Whether exports need no token.
    pub has_open_exports: bool,
    /// The web sites whose pages may send spans.
    pub origins: Vec<String>,
}

impl Access {
    /// Refuses an export from a foreign page, or without the token.
    pub fn check_export(&self, request: &Parts) -> Result<()> {
        self.check_origin(request)?;
        if self.has_open_exports { Ok(()) } else { self.check_token(request) }
    }

    /// Refuses a page that may not send spans.
    pub fn check_origin(&self, request: &Parts) -> Result<()> {
        if request.headers.contains_key(ORIGIN) && self.allowed_origin(request).is_none() {
            let why = "A web page can send spans only if --allow-origin names its site.";
            return Err(Refusal::new(StatusCode::FORBIDDEN, why));
        }
        Ok(())
    }

    /// Returns the origin of a request, if its page may send spans.
    pub fn allowed_origin(&self, request: &Parts) -> Option<HeaderValue> {
        let origin = request.headers.get(ORIGIN)?;
        self.origins.iter().any(|it| it == "*" || it == origin).then(|| origin.clone())
    }

    /// Refuses a read without the token. A collector without one is on loopback, where any site can
    /// reach it under a name of its own.
    pub fn check_read(&self, request: &Parts) -> Result<()> {
        let named = request.headers.get(HOST).map(|it| Authority::try_from(it.as_bytes()).ok());
        let is_foreign = |authority: Authority| {
            let host = authority.host().trim_matches(['[', ']']);
            !host.eq_ignore_ascii_case("localhost") && host.parse::<IpAddr>().is_err()
        };
        let authority = named.or_else(|| request.uri.authority().cloned().map(Some));
        let is_open = self.token.is_none() && self.tls.is_none();
        if is_open && authority.is_some_and(|it| it.is_none_or(is_foreign)) {
            let why = "Without --token-file, traces are shown only at localhost or an IP address.";
            return Err(Refusal::new(StatusCode::FORBIDDEN, why));
        }
        self.check_token(request)
    }

    fn check_token(&self, request: &Parts) -> Result<()> {
        let Some(token) = &self.token else { return Ok(()) };
        let header = request.headers.get(AUTHORIZATION).and_then(|it| it.to_str().ok());
        let (scheme, value) = header.and_then(|it| it.split_once(' ')).unwrap_or_default();
        let login = BASE64_STANDARD.decode(value).unwrap_or_default();
        let given = match &*scheme.to_ascii_lowercase() {
            "bearer" => value.as_bytes(),
            // A browser sends any name, and the token as the password.
            "basic" => login.splitn(2, |it| *it == b':').nth(1).unwrap_or_default(),
            _ => &[],
        };
        let why = "The token is missing or wrong. Send `Authorization: Bearer TOKEN`, or give a \
            command --token-file.";
        let is_right = bool::from(given.ct_eq(token.as_bytes()));
        if is_right { Ok(()) } else { Err(Refusal::new(StatusCode::UNAUTHORIZED, why)) }
    }
}
