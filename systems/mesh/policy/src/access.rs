//! Which services may call a service.
//!
//! TLS proves that a caller owns its certificate, and so the names in it. This module judges those
//! names. A denial outweighs a permission, and a list of permissions denies all others.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

/// The name in a wildcard certificate. Its owner can pass for any service.
const ANY: &str = "*";

/// The callers of one service. By default, any certificate of the mesh's authority will do.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Access {
    /// The only services that may call, if there is such a list.
    pub allowed: Option<Vec<String>>,
    /// The services that may not call.
    pub denied: Vec<String>,
}

/// The reason why a caller is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Denial {
    /// One of its names is denied.
    Denied,
    /// None of its names is allowed.
    NotAllowed,
    /// It has no name, so it may be a service that is denied.
    Unnamed,
    /// It has no TLS, and the port demands a certificate.
    NoCertificate,
    /// It has a tunnel of CONNECT, which the route no longer passes on.
    NoConnect,
}

impl Access {
    /// Returns the name under which the owner of a certificate with these names calls. It has none
    /// only if the certificate names no service.
    ///
    /// # Errors
    /// The caller is refused.
    pub fn admit<'a>(&self, names: &'a [String]) -> Result<Option<&'a str>, Denial> {
        if find_listed(names, &self.denied).is_some() {
            return Err(Denial::Denied);
        }
        if names.is_empty() && !self.denied.is_empty() {
            return Err(Denial::Unnamed);
        }
        match &self.allowed {
            Some(allowed) => find_listed(names, allowed).map(Some).ok_or(Denial::NotAllowed),
            None => Ok(names.first().map(String::as_str)),
        }
    }
}

impl Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Denial::Denied => "`deny` names it",
            Denial::NotAllowed => "`allow` does not name it",
            Denial::Unnamed => "with `deny`, a certificate must name its service",
            Denial::NoCertificate => "it has no certificate",
            Denial::NoConnect => "it has a tunnel of CONNECT, and `connect` is false",
        })
    }
}

/// Returns the first name that a list has. Certificates hold host names, whose case means nothing.
fn find_listed<'a>(names: &'a [String], list: &[String]) -> Option<&'a str> {
    let is_listed =
        |name: &&str| list.iter().any(|it| *name == ANY || it.eq_ignore_ascii_case(name));
    names.iter().map(String::as_str).find(is_listed)
}
