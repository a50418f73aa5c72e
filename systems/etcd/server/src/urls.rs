//! The URLs at which a node listens and under which others reach it, and the listeners that they
//! stand for.

use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;

use node::Address;
use node::{Location, Url};
use store::Member;

use crate::config::Config;
use crate::error::Error;

/// The longest path of a Unix socket in bytes: `sun_path` on Linux, without its final zero.
const MAX_SOCKET_PATH: usize = 107;

/// The URLs of a node. Each scheme decides about TLS, and a URL without one has TLS if the node has
/// a certificate. An empty list stands for the addresses in the [`Config`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Urls {
    /// Where the node listens for clients. A port that is listed with both schemes accepts both.
    pub listen_clients: Vec<Url>,
    /// Where the node serves clients of HTTP. If there are any, `listen_clients` are for gRPC.
    pub listen_http: Vec<Url>,
    /// Where the node answers only probes and requests for metrics.
    pub listen_metrics: Vec<Url>,
    /// Where the node listens for peers.
    pub listen_peers: Vec<Url>,
    /// The URLs under which clients reach the node.
    pub advertise_clients: Vec<Url>,
    /// The URLs under which peers reach the node.
    pub advertise_peers: Vec<Url>,
}

/// What a listener serves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// Both gRPC and HTTP.
    Clients,
    Grpc,
    Http,
    Metrics,
    Peers,
}

/// Where a listener is bound.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Binding {
    Port(SocketAddr),
    Socket(PathBuf),
}

/// A port or a Unix socket, with what it accepts.
#[derive(Clone, Debug)]
pub struct Listener {
    pub binding: Binding,
    pub purpose: Purpose,
    pub accepts_plain: bool,
    pub accepts_tls: bool,
}

impl Urls {
    /// Checks that a node can listen at these URLs, without opening any of them. The arguments say
    /// whether it has a certificate for clients, and one for peers.
    ///
    /// # Errors
    /// Fails if a URL needs a certificate that is missing, if a host is not an IP address, or if
    /// two URLs need the same port.
    pub fn check(&self, has_client_tls: bool, has_peer_tls: bool) -> Result<(), Error> {
        self.listeners(has_client_tls, has_peer_tls).map(drop)
    }

    /// Returns the ports at which a node with these URLs listens.
    pub fn ports(&self) -> impl Iterator<Item = SocketAddr> {
        let listeners = self.listeners(true, true).unwrap_or_default();
        listeners.into_iter().filter_map(|listener| listener.binding.port())
    }

    /// Replaces the URLs of this node as a member by the advertised ones, if there are any.
    pub(crate) fn advertise(&self, config: &Config, own: &mut Member) {
        for (urls, advertised, credentials) in [
            (&mut own.clients, &self.advertise_clients, &config.tls.clients),
            (&mut own.peers, &self.advertise_peers, &config.tls.peers),
        ] {
            if !advertised.is_empty() {
                let text = |url: &Url| url.or_tls(credentials.is_some()).to_string();
                *urls = advertised.iter().map(text).collect();
            }
        }
    }

    /// Returns these URLs, with those of the configuration in place of empty lists.
    pub(crate) fn or_configured(&self, config: &Config) -> Result<Urls, Error> {
        let (own, mut urls) = (config.own_addresses()?, self.clone());
        let port = |port: &SocketAddr| Url::from(Address::from(*port));
        let socket =
            |file: &PathBuf| Url { location: Location::Socket(file.clone()), has_tls: None };
        if urls.listen_clients.is_empty() {
            urls.listen_clients.extend(config.client_ports(own).iter().map(port));
            urls.listen_clients.extend(config.listen.sockets.iter().map(socket));
        }
        if urls.listen_metrics.is_empty() {
            urls.listen_metrics
                .extend(config.listen.metrics.iter().map(|it| port(it).or_tls(false)));
        }
        if urls.listen_peers.is_empty() {
            urls.listen_peers.push(port(&config.peer_port(own)));
        }
        Ok(urls)
    }

    /// Returns the listeners for these URLs.
    pub(crate) fn listeners(
        &self,
        has_client_tls: bool,
        has_peer_tls: bool,
    ) -> Result<Vec<Listener>, Error> {
        let clients = if self.listen_http.is_empty() { Purpose::Clients } else { Purpose::Grpc };
        let mut listeners: Vec<Listener> = Vec::new();
        for (urls, purpose, has_certificate) in [
            (&self.listen_clients, clients, has_client_tls),
            (&self.listen_http, Purpose::Http, has_client_tls),
            (&self.listen_metrics, Purpose::Metrics, has_client_tls),
            (&self.listen_peers, Purpose::Peers, has_peer_tls),
        ] {
            for url in urls {
                let new = Listener::new(url, purpose, has_certificate).map_err(Error::Config)?;
                match listeners.iter_mut().find(|old| old.binding.overlaps(&new.binding)) {
                    Some(old) => old.merge(&new).map_err(Error::Config)?,
                    None => listeners.push(new),
                }
            }
        }
        Ok(listeners)
    }
}

impl Listener {
    fn new(url: &Url, purpose: Purpose, has_certificate: bool) -> Result<Listener, String> {
        let accepts_tls = url.has_tls.unwrap_or(has_certificate);
        if accepts_tls && !has_certificate {
            let side = if purpose == Purpose::Peers { "peer-" } else { "" };
            return Err(format!(
                "{url} needs a certificate: add --{side}cert-file and --{side}key-file, or \
                 --{side}auto-tls, or write {}",
                url.with_tls(false)
            ));
        }
        let binding = match &url.location {
            Location::Port(address) => Binding::Port(address.known().ok_or_else(|| {
                format!(
                    "cannot listen for {purpose} at {url}, because {} is not an IP address. Use \
                     one of this machine, or 0.0.0.0 for all, and advertise the name",
                    address.host
                )
            })?),
            Location::Socket(_) if purpose == Purpose::Peers => {
                return Err(format!("peers cannot use the Unix socket {url}: give them a port"));
            }
            Location::Socket(file) if file.as_os_str().len() > MAX_SOCKET_PATH => {
                return Err(format!("the path in {url} is too long: use {MAX_SOCKET_PATH} bytes"));
            }
            Location::Socket(file) => Binding::Socket(file.clone()),
        };
        Ok(Listener { binding, purpose, accepts_plain: !accepts_tls, accepts_tls })
    }

    /// Adds the scheme of another URL with the same port. Only clients can have both at one port.
    fn merge(&mut self, other: &Listener) -> Result<(), String> {
        let Listener { binding, purpose, .. } = self;
        let has_same_scheme = self.accepts_tls == other.accepts_tls;
        let may_mix = !matches!(purpose, Purpose::Peers | Purpose::Metrics);
        if *binding != other.binding || *purpose != other.purpose || !(has_same_scheme || may_mix) {
            return Err(format!(
                "this node cannot listen both for {purpose} at {binding} and for {} at {}: give \
                 each URL a port of its own",
                other.purpose, other.binding
            ));
        }
        self.accepts_plain |= other.accepts_plain;
        self.accepts_tls |= other.accepts_tls;
        Ok(())
    }
}

impl Binding {
    pub fn port(&self) -> Option<SocketAddr> {
        match self {
            Binding::Port(address) => Some(*address),
            Binding::Socket(_) => None,
        }
    }

    /// Returns whether the system refuses to bind both. Port 0 stands for any free one.
    fn overlaps(&self, other: &Binding) -> bool {
        let (Binding::Port(one), Binding::Port(other)) = (self, other) else {
            return self == other;
        };
        let has_all = one.ip().is_unspecified() || other.ip().is_unspecified();
        let shares_address =
            one.ip() == other.ip() || (has_all && one.is_ipv4() == other.is_ipv4());
        one.port() == other.port() && one.port() != 0 && shares_address
    }
}

impl fmt::Display for Binding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Binding::Port(address) => write!(f, "{address}"),
            Binding::Socket(file) => write!(f, "{}", file.display()),
        }
    }
}

impl fmt::Display for Purpose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Purpose::Clients | Purpose::Grpc => "clients",
            Purpose::Http => "clients of HTTP",
            Purpose::Metrics => "metrics",
            Purpose::Peers => "peers",
        })
    }
}
