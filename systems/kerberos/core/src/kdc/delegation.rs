//! A service that acts for a user (MS-SFU), within this realm.
//!
//! With S4U2Self, a service gets a ticket to itself in the name of any user. With S4U2Proxy, it
//! exchanges a user's forwardable ticket to itself for one to a service on its list. The first is
//! forwardable only for a service with `ok_to_auth_as_delegate`.

use alloc::format;

use gss::ticket::check_period;
use gss::{Refusal, code, require};

use super::authorization::check_evidence;
use super::grant::open;
use super::{Kdc, checksums};
use crate::acceptor::Accepted;
use crate::account::Account;
use crate::account::attribute::OK_TO_AUTH_AS_DELEGATE;
use crate::extensions::{ForUser, usage};
use crate::messages::flag::{
    CNAME_IN_ADDL_TKT, ENC_TKT_IN_SKEY, FORWARDABLE, FORWARDED, POSTDATED, PRE_AUTHENT, PROXY,
    RENEW, VALIDATE,
};
use crate::messages::{Der, Flags, Preauthentication, RequestBody, TicketContent, padata};
use crate::principal::{Principal, is_built_in};

/// A request, and the service that has presented its own ticket-granting ticket with it.
pub struct Deputy<'a> {
    pub body: &'a RequestBody,
    pub items: &'a [Preauthentication],
    pub accepted: &'a Accepted,
    pub name: &'a str,
    /// It is `None` for a client of another realm.
    pub record: Option<&'a Principal>,
    pub account: &'a Account,
}

/// The user for whom a ticket is issued.
pub struct Delegation {
    /// A ticket of the user, from which the new one follows.
    pub basis: TicketContent,
    /// The id that the user must still have.
    pub id: Option<u64>,
}

impl Deputy<'_> {
    /// Returns the user, if the request for a ticket to this service names one.
    pub fn check(&self, kdc: &Kdc, service: &str, now: i64) -> Result<Option<Delegation>, Refusal> {
        let find = |kind| Preauthentication::find(Some(self.items), kind);
        let is_proxy = self.body.options.has(CNAME_IN_ADDL_TKT);
        let for_user = find(padata::FOR_USER);
        if !is_proxy && for_user.is_none() {
            let text = "a user is named by PA-FOR-USER, and not by a certificate";
            require(find(padata::FOR_X509_USER).is_none(), code::BADOPTION, text)?;
            return Ok(None);
        }
        let others = FORWARDED | PROXY | POSTDATED | RENEW | VALIDATE | ENC_TKT_IN_SKEY;
        let is_plain = !self.body.options.has(others) && !is_built_in(service);
        let text = "delegation gives only a plain ticket, to a service of this realm";
        let (Some(record), true) = (self.record, is_plain) else {
            return Err(Refusal::new(code::BADOPTION, text));
        };
        match for_user {
            Some(item) if !is_proxy => self.for_itself(kdc, item, service).map(Some),
            _ => self.for_another(kdc, record, service, now).map(Some),
        }
    }

    fn for_itself(&self, kdc: &Kdc, item: &[u8], service: &str) -> Result<Delegation, Refusal> {
        let user = ForUser::decode(item).ok_or_else(|| Refusal::malformed("the user's name"))?;
        let key = &self.accepted.key;
        let is_signed =
            checksums::verify_keyed(key, usage::FOR_USER, &user.covered(), &user.checksum);
        require(is_signed, code::MODIFIED, "the user's name has a wrong checksum")?;
        require(
            service == self.name,
            code::BADMATCH,
            "S4U2Self gives a ticket only to the caller",
        )?;
        require(
            user.realm == kdc.realm,
            code::C_PRINCIPAL_UNKNOWN,
            "the user is of another realm",
        )?;
        let own = &self.accepted.ticket;
        let allowed = if self.account.has(OK_TO_AUTH_AS_DELEGATE) { FORWARDABLE } else { 0 };
        let flags = Flags(own.flags.0 & (allowed | PRE_AUTHENT));
        let basis = TicketContent { flags, client: user.name, authorization: None, ..own.clone() };
        Ok(Delegation { basis, id: None })
    }

    fn for_another(
        &self,
        kdc: &Kdc,
        record: &Principal,
        service: &str,
        now: i64,
    ) -> Result<Delegation, Refusal> {
        let is_listed = self.account.delegates_to.iter().any(|it| it == service);
        require(
            is_listed,
            code::BADOPTION,
            &format!("{} may not delegate to {service}", self.name),
        )?;
        let missing = || Refusal::new(code::BADOPTION, "S4U2Proxy needs the user's ticket");
        let evidence = self.body.more_tickets.iter().flatten().next().ok_or_else(missing)?;
        let mut basis = open(kdc, evidence, self.name, record)?;
        check_period(&basis, now)?;
        let text = "the user's ticket is not forwardable, or was not issued for delegation";
        let id = check_evidence(kdc, &basis, self.name);
        require(id.is_some(), code::BADOPTION, text)?;
        basis.flags.0 &= FORWARDABLE | PRE_AUTHENT;
        basis.end = basis.end.min(self.accepted.ticket.end);
        basis.addresses.clone_from(&self.accepted.ticket.addresses);
        Ok(Delegation { basis, id })
    }
}
