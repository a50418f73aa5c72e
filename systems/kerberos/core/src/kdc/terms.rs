//! The flags and times of a new ticket (RFC 4120, 3.1.3 and 3.3.3).
//!
//! A ticket never allows more than the request, the limits, and the ticket from which it comes.

use gss::{Refusal, code, require};

use super::Policy;
use crate::account::{Account, attribute};
use crate::database::MAX_SKEW;
use crate::messages::flag::{
    ANONYMOUS, CNAME_IN_ADDL_TKT, ENC_PA_REP, ENC_TKT_IN_SKEY, FORWARDABLE, FORWARDED, INITIAL,
    INVALID, MAY_POSTDATE, OK_AS_DELEGATE, POSTDATED, PRE_AUTHENT, PROXIABLE, PROXY, RENEW,
    RENEWABLE, RENEWABLE_OK, TRANSITED_POLICY_CHECKED, VALIDATE,
};
use crate::messages::{Flags, RequestBody, TicketContent, Time};

/// The life of a ticket that changes passwords or principals, in seconds.
const MANAGEMENT_LIFE: u32 = 300;

/// The options that need a flag in the presented ticket, with the sentence if it is missing.
const NEEDS: [(u32, u32, &str); 5] = [
    (FORWARDED, FORWARDABLE, "the ticket is not forwardable"),
    (PROXY, PROXIABLE, "the ticket is not proxiable"),
    (POSTDATED, MAY_POSTDATE, "the ticket does not allow postdating"),
    (RENEW, RENEWABLE, "the ticket is not renewable"),
    (VALIDATE, INVALID, "the ticket is valid already"),
];

/// The attributes of a client or a service that forbid a flag.
const FORBIDS: [(u32, u32); 4] = [
    (attribute::DISALLOW_FORWARDABLE, FORWARDABLE),
    (attribute::DISALLOW_PROXIABLE, PROXIABLE),
    (attribute::DISALLOW_POSTDATED, MAY_POSTDATE),
    (attribute::DISALLOW_RENEWABLE, RENEWABLE),
];

/// What the node, the client and the service all allow. Periods are in seconds.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Limits {
    max_life: u32,
    max_renewable_life: u32,
    forbidden_flags: u32,
    /// The flags that describe the service.
    added_flags: u32,
}

impl Limits {
    pub fn new(policy: &Policy, client: &Account, service: &Account) -> Limits {
        let least = |of_node: u32, of: fn(&Account) -> Option<u32>| {
            [client, service].into_iter().filter_map(of).fold(of_node, u32::min)
        };
        let forbidden = FORBIDS.iter().filter(|(it, _)| client.has(*it) || service.has(*it));
        Limits {
            max_life: least(policy.max_life, |it| it.max_life),
            max_renewable_life: least(policy.max_renewable_life, |it| it.max_renewable_life),
            forbidden_flags: forbidden.fold(0, |all, (_, flag)| all | flag),
            added_flags: if service.has(attribute::OK_AS_DELEGATE) { OK_AS_DELEGATE } else { 0 },
        }
    }
}

/// The flags of a ticket, and its times in seconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Terms {
    pub flags: u32,
    pub login_time: i64,
    pub start: i64,
    pub end: i64,
    pub renew_until: Option<i64>,
}

impl Terms {
    /// Returns the terms of a login. One for a service that manages principals is short.
    pub fn of_login(
        body: &RequestBody,
        limits: &Limits,
        is_for_management: bool,
        now: i64,
    ) -> Result<Terms, Refusal> {
        let options = FORWARDED | PROXY | RENEW | VALIDATE | ENC_TKT_IN_SKEY | CNAME_IN_ADDL_TKT;
        let needs_ticket = body.options.has(options);
        require(!needs_ticket, code::BADOPTION, "an option needs a ticket, and a login has none")?;
        let all = FORWARDABLE | PROXIABLE | MAY_POSTDATE | RENEWABLE;
        let (flags, end) = match is_for_management {
            true => (PRE_AUTHENT, now + i64::from(MANAGEMENT_LIFE)),
            false => (PRE_AUTHENT | all, i64::MAX),
        };
        let most = Terms { flags, login_time: now, start: now, end, renew_until: Some(i64::MAX) };
        let terms = most.narrow(body, limits, now)?;
        Ok(Terms { flags: terms.flags | INITIAL | limits.added_flags, ..terms })
    }

    /// Returns the terms of a ticket for which the client presents another one.
    pub fn of_grant(
        body: &RequestBody,
        limits: &Limits,
        ticket: &TicketContent,
        now: i64,
    ) -> Result<Terms, Refusal> {
        let old = Terms {
            flags: ticket.flags.0 & !(INITIAL | ENC_PA_REP | OK_AS_DELEGATE),
            login_time: ticket.login_time.0,
            start: ticket.start.unwrap_or(ticket.login_time).0,
            end: ticket.end.0,
            renew_until: ticket.renew_until.map(|time| time.0),
        };
        let terms = old.narrow(body, limits, now)?;
        let last = old.end.max(old.renew_until.unwrap_or(0));
        assert!(terms.end <= last, "No ticket outlasts the one from which it comes.");
        assert!(terms.renew_until <= old.renew_until, "No ticket extends the time for renewals.");
        Ok(Terms { flags: terms.flags | TRANSITED_POLICY_CHECKED | limits.added_flags, ..terms })
    }

    /// Returns what a request gets within these terms.
    fn narrow(self, body: &RequestBody, limits: &Limits, now: i64) -> Result<Terms, Refusal> {
        let options = body.options;
        let held = Flags(self.flags & !limits.forbidden_flags);
        require(!options.has(ANONYMOUS), code::BADOPTION, "anonymous tickets are not supported")?;
        for (option, needed, text) in NEEDS {
            require(!options.has(option) || held.has(needed), code::BADOPTION, text)?;
        }
        if options.has(VALIDATE) {
            return Ok(Terms { flags: self.flags & !INVALID, ..self });
        }
        if options.has(RENEW) {
            let last = self.renew_until.unwrap_or(0);
            require(now < last, code::TKT_EXPIRED, "the ticket cannot be renewed any longer")?;
            let life = (self.end - self.start).min(limits.max_life.into());
            return Ok(Terms { flags: held.0, start: now, end: last.min(now + life), ..self });
        }
        let mut flags = options.0 & held.0 & (FORWARDABLE | PROXIABLE | MAY_POSTDATE)
            | options.0 & (FORWARDED | PROXY)
            | self.flags & (FORWARDED | PRE_AUTHENT);
        let (from, mut start) = (body.from.map_or(now, |from| from.0), now);
        if options.has(POSTDATED) {
            let horizon = now + i64::from(limits.max_life.max(limits.max_renewable_life));
            require(from <= horizon, code::POLICY, "the ticket would start too late")?;
            (flags, start) = (flags | POSTDATED | INVALID, from);
        }
        let text = "a ticket that starts later needs the option POSTDATED";
        require(from <= start + MAX_SKEW, code::CANNOT_POSTDATE, text)?;
        // The first second of 1970 asks for as much as is allowed.
        let wish = |time: Option<Time>| time.filter(|it| it.0 != 0).map_or(i64::MAX, |it| it.0);
        let end = wish(body.until).min(start + i64::from(limits.max_life)).min(self.end);
        require(start < end, code::NEVER_VALID, "the ticket would end before it starts")?;
        let wish = match options.has(RENEWABLE) {
            true => Some(wish(body.renew_until)),
            false => options.has(RENEWABLE_OK).then(|| wish(body.until)),
        };
        let limit = self.renew_until.filter(|_| held.has(RENEWABLE));
        let renew_until = wish
            .zip(limit)
            .map(|(wish, limit)| wish.min(limit).min(start + i64::from(limits.max_renewable_life)));
        // Java rejects a reply without the flag that it has asked for, so the flag stays even if
        // the limits leave no time for a renewal.
        let renew_until = renew_until.filter(|&last| options.has(RENEWABLE) || last > end);
        flags |= renew_until.map_or(0, |_| RENEWABLE);
        Ok(Terms { flags, login_time: self.login_time, start, end, renew_until })
    }
}
