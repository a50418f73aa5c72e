//! Tickets from other realms (RFC 4120, 1.2 and 3.3.3.2).
//!
//! A realm that shares a key with this one vouches for its own clients. It vouches for those of a
//! third realm only if it lies on the way: by the hierarchy of the names, or by a [`TrustPath`].

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::str::FromStr;

use gss::{Refusal, code, require};

use super::Kdc;
use crate::messages::{TicketContent, Typed};

/// The only encoding of transited realms: `DOMAIN-X500-COMPRESS`.
pub const TRANSITED: i64 = 1;

/// The realms through which the clients of one realm may come, as in MIT's `[capaths]`. Its text
/// is `REALM=VIA,VIA`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TrustPath {
    realm: String,
    via: Vec<String>,
}

impl FromStr for TrustPath {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<TrustPath, &'static str> {
        let parts = text.split_once('=').filter(|(realm, _)| !realm.is_empty());
        let (realm, via) = parts.ok_or("write the clients' realm, = and the realms on the way")?;
        Ok(TrustPath { realm: realm.into(), via: via.split(',').map(String::from).collect() })
    }
}

/// Checks the client of a ticket that another realm has issued, and notes that realm in its path.
pub fn admit(kdc: &Kdc, issuer: &str, ticket: &mut TicketContent) -> Result<(), Refusal> {
    let text = "another realm cannot vouch for a client of this one";
    require(ticket.realm != kdc.realm, code::POLICY, text)?;
    let unreadable = || Refusal::new(code::PATH_NOT_ACCEPTED, "the ticket's path is not supported");
    let mut path = decode(&ticket.transited).ok_or_else(unreadable)?;
    if issuer != ticket.realm && !path.iter().any(|realm| realm == issuer) {
        path.push(issuer.into());
    }
    let configured = kdc.trust_paths.iter().find(|it| it.realm == ticket.realm);
    let is_on_the_way = |realm: &&String| match configured {
        Some(TrustPath { via, .. }) => via.contains(realm),
        None => lies_between(realm, &ticket.realm, &kdc.realm),
    };
    if let Some(stranger) = path.iter().find(|realm| !is_on_the_way(realm)) {
        let text = format!("{stranger} cannot vouch for {}: see --trust-path", ticket.realm);
        return Err(Refusal::new(code::PATH_NOT_ACCEPTED, text));
    }
    // A renewal looks for the trust at the end of the path.
    if !path.is_empty() {
        path.retain(|realm| realm != issuer);
        path.push(issuer.into());
    }
    ticket.transited = Typed { kind: TRANSITED, value: path.join(",").into_bytes().into() };
    Ok(())
}

/// Returns the name of the trust through which the client of an [admitted](admit) ticket has come.
pub fn entrance(kdc: &Kdc, ticket: &TicketContent) -> Option<String> {
    let last = decode(&ticket.transited)?.pop();
    Some(format!("{}@{}", kdc.ticket_service, last.as_ref().unwrap_or(&ticket.realm)))
}

/// Returns the realms of a path. A name that ends with a dot continues with the one before it.
fn decode(transited: &Typed) -> Option<Vec<String>> {
    let text = str::from_utf8(&transited.value).ok()?.trim_end_matches('\0');
    let mut path: Vec<String> = Vec::new();
    if text.is_empty() {
        return Some(path);
    }
    // A path names few realms, and each may repeat the one before it.
    if transited.kind != TRANSITED || text.len() > 1024 {
        return None;
    }
    for name in text.split(',') {
        let rest = if name.ends_with('.') { path.last()?.as_str() } else { "" };
        path.push(format!("{name}{rest}"));
    }
    Some(path)
}

/// Returns whether a realm is on the way up from one name and down to another.
fn lies_between(realm: &str, from: &str, to: &str) -> bool {
    let is_within = |name: &str, parent: &str| {
        name.strip_suffix(parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    };
    let mut ancestors = core::iter::successors(Some(from), |it| Some(it.split_once('.')?.1));
    let common = ancestors.find(|ancestor| is_within(to, ancestor));
    !realm.is_empty()
        && (is_within(from, realm) || is_within(to, realm))
        && common.is_none_or(|common| is_within(realm, common))
}
