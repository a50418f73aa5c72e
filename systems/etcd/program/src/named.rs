//! The flags with which etcd is started: nodes with names, and URLs.

use std::path::Path;

use clap::Args;
use node::{Address, Location, Url};
use server::{Addresses, Urls};

use crate::founders::Founders;

/// The names and addresses of a cluster's nodes, as etcd's flags give them.
#[derive(Args)]
pub struct Named {
    #[command(flatten)]
    pub founders: Founders,
    /// Where this node listens for clients: http://, https://, or unix:// and unixs:// with the
    /// file of a Unix socket. 0.0.0.0 includes IPv6
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    listen_client_urls: Vec<Url>,
    /// Where this node serves JSON, probes and its page. --listen-client-urls are then for gRPC
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    listen_client_http_urls: Vec<Url>,
    /// Where this node also answers probes and requests for metrics, and nothing else
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    listen_metrics_urls: Vec<Url>,
    /// Where this node listens for peers
    #[arg(long, value_name = "URLS", value_delimiter = ',', value_parser = port)]
    listen_peer_urls: Vec<Url>,
    /// The URLs under which clients reach this node
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    advertise_client_urls: Vec<Url>,
    /// The URLs under which peers reach this node
    #[arg(long, value_name = "URLS", value_delimiter = ',', value_parser = port)]
    initial_advertise_peer_urls: Vec<Url>,
}

/// The two URLs of a member, written as CLIENTS/PEERS.
#[derive(Clone)]
pub struct MemberUrls {
    pub clients: Url,
    pub peers: Url,
    pub addresses: Addresses,
}

/// Parses the two URLs of a member, with or without their schemes.
pub fn member(text: &str) -> Result<MemberUrls, String> {
    let split = |(at, _)| {
        let (clients, peers) = (port(&text[..at]).ok()?, port(&text[at + 1..]).ok()?);
        let addresses =
            Addresses { clients: clients.address()?.clone(), peers: peers.address()?.clone() };
        Some(MemberUrls { clients, peers, addresses })
    };
    let member = text.match_indices('/').find_map(split);
    member.ok_or_else(|| "expected two addresses: CLIENTS/PEERS, like host:2379/host:2380".into())
}

/// Returns the hosts and ports in URLs.
pub fn addresses(urls: &[Url]) -> Vec<Address> {
    urls.iter().filter_map(Url::address).cloned().collect()
}

/// Parses the URL of a port, with or without a scheme.
pub fn port(text: &str) -> Result<Url, String> {
    let url: Url = text.parse()?;
    match url.location {
        Location::Port(_) => Ok(url),
        Location::Socket(_) => {
            Err("members cannot reach each other at a Unix socket: use http or https".into())
        }
    }
}

/// Returns an address on this machine.
fn local(port: u16) -> Address {
    Address { host: "localhost".into(), port }
}

impl Named {
    /// Returns the URLs under which peers reach this node, if they were given.
    pub fn advertised_peers(&self) -> &[Url] {
        &self.initial_advertise_peer_urls
    }

    /// Returns the first addresses under which others reach the node with this data folder.
    pub fn own(&self, data: &Path) -> Addresses {
        let peers = first_port(&self.initial_advertise_peer_urls);
        let peers = peers.or(first_port(&self.listen_peer_urls).filter(|it| !is_unspecified(it)));
        let peers = peers.or_else(|| server::saved_peer_address(data));
        let peers = peers.or_else(|| self.founders.own_url());
        let reachable = |port: Address| if is_unspecified(&port) { local(port.port) } else { port };
        let clients = first_port(&self.advertise_client_urls);
        let clients = clients.or(first_port(&self.listen_client_urls).map(reachable));
        Addresses {
            clients: clients.unwrap_or_else(|| local(2379)),
            peers: peers.unwrap_or_else(|| local(2380)),
        }
    }

    /// Returns a warning if the peer port is on all interfaces although no flag says so.
    pub fn open_peer_port(&self, urls: &Urls) -> Option<String> {
        let mut ports = urls.listen_peers.iter().filter_map(Url::address);
        let is_open = ports.any(|port| port.listen().ip().is_unspecified());
        (is_open && self.listen_peer_urls.is_empty()).then(|| {
            "the peer URL names no interface of this machine, so its port is open on all of them. \
             Choose one with --listen-peer-urls"
                .into()
        })
    }

    /// Returns the URLs of a node with these addresses. A list that was not given follows from the
    /// others. `known` are further URLs that other flags give, which may have its addresses.
    pub fn urls(&self, own: &Addresses, known: &[Url]) -> Urls {
        let advertised = |given: &[Url], listen: &[Url], own: &Address| {
            let same = listen.iter().chain(known).find(|url| url.address() == Some(own));
            let has_tls = same.or(listen.first()).and_then(|url| url.has_tls);
            or_else(given, || vec![Url { has_tls, ..own.clone().into() }])
        };
        let advertise_clients =
            advertised(&self.advertise_client_urls, &self.listen_client_urls, &own.clients);
        let advertise_peers =
            advertised(&self.initial_advertise_peer_urls, &self.listen_peer_urls, &own.peers);
        Urls {
            listen_clients: or_else(&self.listen_client_urls, || behind(&advertise_clients)),
            listen_peers: or_else(&self.listen_peer_urls, || behind(&looked_up(&advertise_peers))),
            listen_http: self.listen_client_http_urls.clone(),
            listen_metrics: self.listen_metrics_urls.iter().map(|it| it.or_tls(false)).collect(),
            advertise_clients,
            advertise_peers,
        }
    }
}

fn or_else(given: &[Url], default: impl FnOnce() -> Vec<Url>) -> Vec<Url> {
    if given.is_empty() { default() } else { given.to_vec() }
}

/// Replaces each name that can be looked up by its interfaces.
fn looked_up(urls: &[Url]) -> Vec<Url> {
    let mut all = Vec::new();
    for url in urls {
        let at = |interface| Url { has_tls: url.has_tls, ..Address::from(interface).into() };
        match url.address().map(Address::interfaces) {
            Some(Ok(interfaces)) => all.extend(interfaces.into_iter().map(at)),
            Some(Err(_)) | None => all.push(url.clone()),
        }
    }
    all
}

/// Returns where a node with these advertised URLs listens. A name needs all interfaces, which
/// include the other addresses with its port.
fn behind(advertised: &[Url]) -> Vec<Url> {
    let listen = |url: &Url| {
        let Some(address) = url.address() else { return url.clone() };
        let mut same_port = advertised.iter().filter_map(Url::address).map(Address::listen);
        let all = same_port.find(|it| it.port() == address.port && it.ip().is_unspecified());
        Url { has_tls: url.has_tls, ..Address::from(all.unwrap_or(address.listen())).into() }
    };
    advertised.iter().map(listen).collect()
}

fn first_port(urls: &[Url]) -> Option<Address> {
    urls.iter().find_map(Url::address).cloned()
}

/// Returns whether this is the address of all interfaces, to which others cannot connect.
fn is_unspecified(address: &Address) -> bool {
    address.known().is_some_and(|known| known.ip().is_unspecified())
}
