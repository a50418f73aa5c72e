//! Which connections a route admits, and which open ones a reload ends.
//!
//! A reload can move a route to another port, or give its port to another route. So an open
//! connection answers to two sets of rules: those at its port, where its next request would go,
//! and those of the routes that succeed its own, wherever they listen.

use alloc::string::String;

use crate::access::{Access, Denial};

/// What one route demands of its callers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Rules {
    /// The service to which it leads.
    pub service: String,
    /// Whether that is the service beside the proxy.
    pub is_inbound: bool,
    /// Whether its port has mutual TLS.
    pub needs_certificate: bool,
    /// The services that may call.
    pub access: Access,
    /// Whether it passes CONNECT on.
    pub allows_connect: bool,
}

impl Rules {
    /// Returns the name under which a new connection calls. `names` are the services in its
    /// certificate, if it has TLS.
    ///
    /// # Errors
    /// The caller is refused.
    pub fn admit<'a>(&self, names: Option<&'a [String]>) -> Result<Option<&'a str>, Denial> {
        match names {
            Some(names) => self.access.admit(names),
            None if self.needs_certificate => Err(Denial::NoCertificate),
            None => Ok(None),
        }
    }

    /// Decides whether a connection that began under these rules stays open. `is_connect` says
    /// whether CONNECT has made it a tunnel. `port` has the last rules of its port, which may have
    /// closed since, and `proxy` has the current ones of all ports.
    ///
    /// It stays if its route has no successor, because calls in flight outlast a removed route. If
    /// there are several, one that permits it is enough, because the caller could use that one.
    ///
    /// # Errors
    /// The connection must end.
    pub fn review(
        &self,
        names: Option<&[String]>,
        is_connect: bool,
        port: &[Rules],
        proxy: &[Rules],
    ) -> Result<(), Denial> {
        let judge = |rules: &Rules| {
            rules.admit(names)?;
            if is_connect && rules.succeeds(self) && !rules.allows_connect {
                return Err(Denial::NoConnect);
            }
            Ok(())
        };
        port.iter().try_for_each(judge)?;
        let successors = proxy.iter().filter(|rules| rules.succeeds(self));
        successors.map(judge).reduce(Result::or).unwrap_or(Ok(()))
    }

    /// Returns whether this route takes the place of an earlier one. A proxy has one inbound route,
    /// whose name can change with its certificate.
    fn succeeds(&self, earlier: &Rules) -> bool {
        self.is_inbound == earlier.is_inbound
            && (self.is_inbound || self.service == earlier.service)
    }
}
