//! The ways to reach a peer: every address of every URL that it has.

use std::net::SocketAddr;

use crate::address::Address;
use crate::url::Url;

/// Where a peer is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Target {
    /// The address to connect to.
    pub address: SocketAddr,
    /// The host that the peer's certificate must name, with TLS.
    pub host: String,
}

impl From<SocketAddr> for Target {
    fn from(address: SocketAddr) -> Target {
        Target { address, host: address.ip().to_string() }
    }
}

/// Where a peer may be.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Route {
    /// The addresses, each with whether its URL asks for TLS.
    pub targets: Vec<(Target, Option<bool>)>,
    /// The hosts in the peer's URLs, including those that have no address yet.
    pub hosts: Vec<String>,
}

/// How a node connects to its peers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Mode {
    /// It has no certificate.
    Plain,
    /// It uses TLS whatever a URL says.
    Tls,
    /// It tries every URL both ways, because its cluster is switching.
    Either,
    /// It tries an `http` URL both ways: the peer may have restarted with TLS, and can publish its
    /// new URL only once it has a leader. An `https` URL always has TLS.
    ByScheme { prefers_tls: bool },
}

/// One way to connect to a peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Attempt {
    pub target: Target,
    pub has_tls: bool,
}

impl Route {
    /// Returns the route to a peer with these URLs. `resolve` returns the addresses of a host.
    pub fn new(urls: &[String], resolve: impl Fn(&Address) -> Vec<SocketAddr>) -> Route {
        let mut route = Route::default();
        for url in urls.iter().filter_map(|url| url.parse::<Url>().ok()) {
            let Some(named) = url.address() else { continue };
            let target = |address| (Target { address, host: named.host.clone() }, url.has_tls);
            route.targets.extend(resolve(named).into_iter().map(target));
            route.hosts.push(named.host.clone());
        }
        route
    }

    /// Returns the ways to connect, in the order in which they are tried.
    pub(super) fn attempts(&self, mode: Mode) -> Vec<Attempt> {
        let (mut first, mut second) = (Vec::new(), Vec::new());
        for (target, has_tls) in &self.targets {
            let attempt = |has_tls| Attempt { target: target.clone(), has_tls };
            if let (Mode::ByScheme { prefers_tls }, Some(false)) = (mode, has_tls) {
                first.push(attempt(prefers_tls));
                second.push(attempt(!prefers_tls));
            } else if mode == Mode::Either {
                first.push(attempt(true));
                second.push(attempt(false));
            } else {
                first.push(attempt(mode != Mode::Plain));
            }
        }
        [first, second].concat()
    }
}

impl From<Target> for Route {
    fn from(target: Target) -> Route {
        Route { hosts: vec![target.host.clone()], targets: vec![(target, None)] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_address_is_tried_and_https_is_never_plain() {
        let urls = ["https://localhost:1", "http://127.0.0.2:2"].map(String::from);
        let route = Route::new(&urls, |address| address.all_known().unwrap_or_default());
        assert!(route.attempts(Mode::Tls).iter().all(|attempt| attempt.has_tls));
        let attempts = route.attempts(Mode::ByScheme { prefers_tls: false }).into_iter();
        let attempts: Vec<_> =
            attempts.map(|it| (it.target.address.to_string(), it.has_tls)).collect();
        let expected = [
            ("127.0.0.1:1", true),
            ("[::1]:1", true),
            ("127.0.0.2:2", false),
            ("127.0.0.2:2", true),
        ];
        assert_eq!(attempts, expected.map(|(address, has_tls)| (address.to_string(), has_tls)));
    }
}
