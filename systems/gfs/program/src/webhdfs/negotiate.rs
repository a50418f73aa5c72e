//! Logins with Kerberos: the scheme `Negotiate` of HTTP (RFC 4559).
//!
//! A ticket's authenticator is good for one request, and clients do not log in again for the second
//! step of a transfer. The redirect therefore carries a *pass*, where HDFS puts a delegation token.
//! A pass has a *scope*: it is good only for the second step of one operation on one path.
//!
//! Each node has its own replay cache, and refuses authenticators from before its start.

use std::path::Path;
use std::time::{Duration, Instant};

use aws_lc_rs::hmac::{self, HMAC_SHA256};
use data_encoding::{BASE64, BASE64URL_NOPAD};
use gss::{Service, UserNames};
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderValue};

use super::error::{Error, Result};

pub const SCHEME: &str = "Negotiate";

/// The time in which a client must begin the second step.
const PASS_LIFE: Duration = Duration::from_secs(300);

/// The beginning of a pass. Its signature, its expiry and its user follow, in Base64.
const PASS_PREFIX: &str = "synod-pass.";
const SIGNATURE_BYTES: usize = 32;

/// The keytab of a node, and the key of its passes. Only this process knows that one.
pub struct Negotiator {
    service: Service,
    names: UserNames,
    key: hmac::Key,
    start: Instant,
}

/// A user who has logged in with Kerberos.
pub struct Negotiated {
    pub user: String,
    /// The header with which the node proves itself. A request with a pass gets none.
    pub proof: Option<HeaderValue>,
}

impl Negotiator {
    /// Opens a keytab. The principals of `realms` are users too, beside those of its own realm.
    pub fn open(keytab: &Path, realms: Vec<String>) -> std::result::Result<Negotiator, String> {
        let mut secret = [0; 32];
        getrandom::fill(&mut secret).map_err(|error| format!("no random numbers: {error}"))?;
        Ok(Negotiator {
            service: Service::open(keytab, None)?,
            names: UserNames::new(realms, true),
            key: hmac::Key::new(HMAC_SHA256, &secret),
            start: Instant::now(),
        })
    }

    /// Returns the user of a request with a pass or a ticket. It takes a pass out of `token`.
    /// Only a second step has a scope.
    pub fn log_in(
        &self,
        token: &mut Option<String>,
        scope: Option<&str>,
        all: &HeaderMap,
    ) -> Result<Option<Negotiated>> {
        let pass = token.take_if(|token| token.starts_with(PASS_PREFIX));
        if let Some(user) = pass.as_deref().and_then(|pass| self.holder(pass, scope?)) {
            return Ok(Some(Negotiated { user, proof: None }));
        }
        let header = all.get(AUTHORIZATION).and_then(|it| it.to_str().ok()?.split_once(' '));
        match header.filter(|(scheme, _)| scheme.eq_ignore_ascii_case(SCHEME)) {
            Some((_, token)) => self.accept(token.trim()).map(Some),
            None if pass.is_some() => Err(Error::unauthenticated(
                "The redirect has expired, or is for another request or node. Retry the request.",
            )),
            None => Ok(None),
        }
    }

    /// Returns a pass for a user.
    pub fn pass(&self, user: &str, scope: &str) -> String {
        let expiry = (self.start.elapsed() + PASS_LIFE).as_secs();
        let signed = [&expiry.to_be_bytes(), user.as_bytes()].concat();
        let pass = [hmac::sign(&self.key, &covered(&signed, scope)).as_ref(), &signed].concat();
        format!("{PASS_PREFIX}{}", BASE64URL_NOPAD.encode(&pass))
    }

    fn holder(&self, pass: &str, scope: &str) -> Option<String> {
        let bytes = BASE64URL_NOPAD.decode(pass.strip_prefix(PASS_PREFIX)?.as_bytes()).ok()?;
        let (signature, signed) = bytes.split_at_checked(SIGNATURE_BYTES)?;
        hmac::verify(&self.key, &covered(signed, scope), signature).ok()?;
        let (expiry, user) = signed.split_first_chunk()?;
        if self.start.elapsed().as_secs() >= u64::from_be_bytes(*expiry) {
            return None;
        }
        String::from_utf8(user.into()).ok()
    }

    fn accept(&self, token: &str) -> Result<Negotiated> {
        let fail = |why: String| Error::unauthenticated(format!("Kerberos has failed: {why}."));
        let token = BASE64.decode(token.as_bytes()).map_err(|_| fail("it is no Base64".into()))?;
        let login = self.service.accept(&token).map_err(|refusal| fail(refusal.text))?;
        let user = self.names.user(&login.client, &login.service).ok_or_else(|| {
            Error::denied(format!("{} is no user here: see --trusted-realm.", login.client))
        })?;
        let proof = format!("{SCHEME} {}", BASE64.encode(&login.reply));
        let proof = HeaderValue::try_from(proof).expect("Base64 is printable ASCII");
        Ok(Negotiated { user, proof: (!login.reply.is_empty()).then_some(proof) })
    }
}

fn covered(content: &[u8], scope: &str) -> Vec<u8> {
    [&scope.len().to_be_bytes(), scope.as_bytes(), content].concat()
}
