//! The audit log's entry for a request.

use alloc::string::String;
use core::net::IpAddr;

/// A request that has ended. Names have their realm, and nothing here is secret.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Event {
    /// The address from which it has come.
    pub address: IpAddr,
    /// Its kind, such as `login`, `ticket` or `add`. It is empty if the request is not logged.
    pub action: &'static str,
    /// The client. In a login that is refused, nothing proves this name.
    pub client: Option<String>,
    /// The service of a ticket, or the principal or policy in question.
    pub subject: Option<String>,
    /// The user for whom a service asks, a new name, or the settings that change.
    pub detail: Option<String>,
    /// The reason why it was refused.
    pub refusal: Option<String>,
}

impl Event {
    /// Returns whether it has changed the database, or has revealed keys.
    pub fn is_change(&self) -> bool {
        let others = ["login", "ticket", "renew", "kadmin", "list", "describe", "describe-policy"];
        self.refusal.is_none() && !others.contains(&self.action)
    }

    pub(crate) fn new(address: IpAddr) -> Event {
        Event { address, action: "", client: None, subject: None, detail: None, refusal: None }
    }
}
