//! Checks that the certificate of a connecting peer is meant for that peer.
//!
//! etcd compares the certificate with the address from which the peer connects. A proxy or a second
//! interface changes that address, so a host in the member's own URLs counts too. Every node checks
//! that host anyway when it connects to the member.

use std::net::IpAddr;

use rustls::pki_types::CertificateDer;

use crate::address::{Address, Resolver};
use crate::tls::Certificate;

/// The addresses of the names in the certificates of peers.
#[derive(Debug, Default)]
pub(super) struct HostCheck {
    /// Started when the first certificate needs it.
    resolver: Option<Resolver>,
}

impl HostCheck {
    /// Fails if the certificate names hosts, and none of them is the peer's. The event loop cannot
    /// wait for DNS, so a name that is new here counts from the peer's next attempt.
    pub fn check(
        &mut self,
        hosts: &[String],
        from: IpAddr,
        certificate: &CertificateDer<'_>,
    ) -> Result<(), String> {
        let certificate = Certificate::parse(certificate).map_err(|error| error.to_string())?;
        let names = certificate.hosts();
        let is_named = hosts.iter().chain([&from.to_string()]).any(|host| certificate.is_for(host));
        if names.is_empty() || is_named || names.iter().any(|name| self.leads_to(name, from)) {
            return Ok(());
        }
        let reason = format!(
            "is for {names:?}, not for {from} or a URL of the member. Add that to the certificate, \
             or use --peer-skip-client-san-verification"
        );
        Err(certificate.refusal(reason).to_string())
    }

    fn leads_to(&mut self, name: &str, from: IpAddr) -> bool {
        if name.starts_with('*') {
            return false;
        }
        self.resolver = self.resolver.take().or_else(|| Resolver::start(|| {}).ok());
        let name = Address { host: name.into(), port: 0 };
        let mut found = self.resolver.iter().flat_map(|resolver| resolver.resolve_all(&name));
        found.any(|address| address.ip() == from)
    }
}
