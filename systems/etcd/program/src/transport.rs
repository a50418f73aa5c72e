//! Joins a node's URLs and certificates: decides where it speaks TLS, and refuses contradictions.
//!
//! The scheme of each URL decides, as in etcd. The exception is a certificate that no listener
//! would use, because all URLs for clients, or all for peers, begin with `http://`. etcd ignores
//! such a certificate. Here, that would open a node which has had TLS to everybody, and cut it off
//! from its peers. Every such case gets a warning.
//!
//! In that case, a port accepts only TLS if it had TLS at the last start, or if `--tls` is given.
//! So does a client port with a trusted CA, and the peer port of a new node if no founder has an
//! `https://` URL. Otherwise a client port accepts connections with and without TLS, and a peer
//! port has no TLS.

use std::net::{SocketAddr, ToSocketAddrs, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use commands::failure::Failure;
use node::tls::{Credentials, Tls, TlsFiles};
use node::{Address, Error, Url};
use server::{Addresses, NodeKeys, Urls};

use crate::named::{MemberUrls, Named};
use crate::tls::{Identity, Side, TlsFlags};

/// How a node speaks to clients and peers.
pub struct Transport {
    /// The node's URLs, with the schemes that are in effect.
    pub urls: Urls,
    /// What an operator should know about these settings.
    pub warnings: Vec<String>,
    /// The credentials in files, without those that the node makes itself.
    pub given: Tls,
    clients: Side,
    peers: Side,
    data: PathBuf,
    /// Why the node cannot listen on this machine. A check may run on another one.
    foreign_hosts: Vec<String>,
}

/// The URLs of other members that the flags name.
pub struct Others {
    /// The URLs for clients, such as those through which this node joins.
    clients: Vec<Url>,
    /// The URLs for peers of the founders, including this node.
    peers: Vec<Url>,
}

impl Others {
    pub fn new<'a>(
        named: &Named,
        members: impl Iterator<Item = &'a MemberUrls>,
        contacts: Vec<Url>,
    ) -> Others {
        let peers = named.founders.urls().into_iter().map(|(_, url)| url).collect();
        let mut others = Others { clients: contacts, peers };
        for member in members {
            others.clients.push(member.clients.clone());
            others.peers.push(member.peers.clone());
        }
        others
    }
}

impl Transport {
    /// Checks the URLs and the certificates of a node. It writes nothing and does not listen.
    ///
    /// # Errors
    /// Fails if flags contradict each other, or if a file cannot be used.
    pub fn check(
        flags: &TlsFlags,
        keys: Option<&NodeKeys>,
        named: &Named,
        own: &Addresses,
        others: &Others,
        data: &Path,
    ) -> Result<Transport, Failure> {
        let mut transport = Transport {
            urls: named.urls(own, &[&others.clients[..], &others.peers].concat()),
            warnings: node::private::warning(data).into_iter().collect(),
            given: Tls::default(),
            clients: flags.clients().map_err(Failure::new)?,
            peers: keys
                .map_or_else(|| flags.peers(), |it| flags.pinned_peers(it))
                .map_err(Failure::new)?,
            data: data.into(),
            foreign_hosts: Vec::new(),
        };
        transport.warnings.extend(named.open_peer_port(&transport.urls));
        transport.resolve_listen_hosts();
        let (clients, peers) = (&transport.clients, &transport.peers);
        let (has_client_tls, has_peer_tls) = (clients.has_certificate(), peers.has_certificate());
        transport.check_advertised(own, others).map_err(Failure::new)?;
        transport.urls.check(has_client_tls, has_peer_tls).map_err(fail)?;
        let before = server::saved_urls(data, &own.peers);
        if has_client_tls {
            transport.choose_for_clients(before.as_ref(), &others.clients);
        }
        if keys.is_some() {
            transport.choose_for_pinned_peers();
        } else if has_peer_tls {
            transport.choose_for_peers(before.as_ref(), &others.peers, flags.is_for_all_ports());
        }
        let (clients, peers) = (read(&transport.clients)?, read(&transport.peers)?);
        transport.warnings.extend(clients.iter().chain(&peers).filter_map(|it| it.warning()));
        transport.given = Tls { clients, peers };
        let ciphers = transport.clients.policy.ciphers.warning();
        transport.warnings.extend(ciphers.filter(|_| has_client_tls || has_peer_tls));
        transport.warnings.dedup();
        Ok(transport)
    }

    /// Returns the node's credentials. Certificates that it makes itself are in its data folder.
    ///
    /// # Errors
    /// Fails if a file cannot be read or written, or if a listen URL names another machine.
    pub fn load(&self) -> Result<Tls, Failure> {
        if let Some(reason) = self.foreign_hosts.first() {
            return Err(Failure::new(reason.clone()));
        }
        let make = |side: &Side, folder: &str, urls: [&[Url]; 2]| {
            let Identity::SelfSigned(years) = side.identity else { return Ok(None) };
            let folder = self.data.join("tls").join(folder);
            let files = TlsFiles::self_signed_for(&folder, hosts(&urls.concat()), years);
            let made = files.and_then(|files| Credentials::load_with(files, side.policy.clone()));
            made.map(|credentials| Some(Arc::new(credentials))).map_err(fail)
        };
        let Urls { advertise_clients, listen_clients, advertise_peers, listen_peers, .. } =
            &self.urls;
        let clients = make(&self.clients, "clients", [advertise_clients, listen_clients])?;
        let peers = make(&self.peers, "peers", [advertise_peers, listen_peers])?;
        let given = self.given.clone();
        Ok(Tls { clients: clients.or(given.clients), peers: peers.or(given.peers) })
    }

    /// Replaces each name in a listen URL by those of its addresses that this machine has.
    fn resolve_listen_hosts(&mut self) {
        let Urls { listen_clients, listen_http, listen_metrics, listen_peers, .. } = &mut self.urls;
        for urls in [listen_clients, listen_http, listen_metrics, listen_peers] {
            for url in std::mem::take(urls) {
                let Some(name) = url.address().filter(|it| it.known().is_none()).cloned() else {
                    urls.push(url);
                    continue;
                };
                let mut found = own_addresses(&name);
                if found.is_empty() {
                    self.foreign_hosts.push(format!(
                        "cannot listen at {url}, because {} has no address of this machine. Use \
                         an IP address, or 0.0.0.0 for all",
                        name.host
                    ));
                    // The other checks go on with this address; `load` refuses the start.
                    found.push(SocketAddr::from(([127, 0, 0, 1], name.port)));
                }
                for address in found {
                    urls.push(Url { has_tls: url.has_tls, ..Url::from(Address::from(address)) });
                }
            }
        }
        self.warnings.extend(self.foreign_hosts.clone());
    }

    /// Checks the URLs at which this node does not listen itself.
    fn check_advertised(&mut self, own: &Addresses, others: &Others) -> Result<(), String> {
        let Urls { advertise_clients, advertise_peers, .. } = &self.urls;
        if !advertise_peers.iter().any(|url| url.address() == Some(&own.peers)) {
            let (listed, own) = (list(advertise_peers), &own.peers);
            return Err(format!("this node's peer address is {own}, so it cannot be {listed}"));
        }
        // A node with data knows its peers from there.
        let is_new = !node::log::exists(&self.data).unwrap_or(false);
        let mut peers = advertise_peers.iter().chain(others.peers.iter().filter(|_| is_new));
        if let Some(url) = peers.find(|url| url.is_secure() && !self.peers.has_certificate()) {
            return Err(format!(
                "{url} needs a certificate: add --peer-cert-file and --peer-key-file, or \
                 --peer-auto-tls, or write {}",
                url.with_tls(false)
            ));
        }
        if self.clients.has_certificate() {
            return Ok(());
        }
        if let Some(url) = others.clients.iter().find(|url| url.is_secure()) {
            return Err(format!(
                "{url} needs a certificate: add --cert-file and --key-file, or --auto-tls"
            ));
        }
        if let Some(url) = advertise_clients.iter().find(|url| url.is_secure()) {
            self.warnings.push(format!(
                "this node advertises {url}, but has no certificate and serves clients WITHOUT \
                 TLS. Add --cert-file and --key-file, unless a proxy provides TLS"
            ));
        }
        Ok(())
    }

    /// Chooses the schemes for clients of a node with a certificate.
    fn choose_for_clients(&mut self, before: Option<&Urls>, contacts: &[Url]) {
        let Urls { listen_clients, listen_http, listen_metrics, advertise_clients, .. } =
            &mut self.urls;
        let plain = plain_urls(&[&listen_clients[..], listen_http].concat());
        let is_unused = plain.len() == listen_clients.len() + listen_http.len()
            && !listen_metrics.iter().any(Url::is_secure);
        let had_tls = before.is_some_and(|it| it.advertise_clients.iter().any(Url::is_secure));
        let (listed, secure) = (list(&plain), list(&with_tls(&plain)));
        if is_unused && (had_tls || self.clients.demands_tls) {
            for urls in [listen_clients, listen_http, advertise_clients] {
                *urls = with_tls(urls);
            }
            return self.warnings.push(format!(
                "{listed} accepts ONLY TLS, because this node has a certificate for clients and \
                 no other URL for it. Write {secure}, or remove the certificate"
            ));
        }
        if is_unused {
            for urls in [listen_clients, listen_http] {
                urls.extend(with_tls(urls));
            }
            self.warnings.push(format!(
                "{listed} serves clients WITHOUT TLS, and also with the certificate, which has no \
                 other URL. Write {secure} to accept only TLS"
            ));
        } else if !plain.is_empty() {
            self.warnings.push(format!(
                "{listed} serves clients WITHOUT TLS, and asks for no certificate. Write {secure} \
                 unless this is intended"
            ));
        }
        set_plain(&mut self.clients, &[&advertise_clients[..], contacts].concat());
    }

    /// Gives TLS to all URLs for peers of a node with keys.
    fn choose_for_pinned_peers(&mut self) {
        let Urls { listen_peers, advertise_peers, .. } = &mut self.urls;
        let plain = plain_urls(listen_peers);
        if !plain.is_empty() {
            let (listed, secure) = (list(&plain), list(&with_tls(&plain)));
            self.warnings
                .push(format!("{listed} accepts ONLY TLS, because of --keys. Write {secure}"));
        }
        (*listen_peers, *advertise_peers) = (with_tls(listen_peers), with_tls(advertise_peers));
    }

    /// Chooses the schemes for peers of a node with a certificate.
    fn choose_for_peers(&mut self, before: Option<&Urls>, founders: &[Url], insists: bool) {
        let Urls { listen_peers, advertise_peers, .. } = &mut self.urls;
        let plain = plain_urls(listen_peers);
        let (listed, secure) = (list(&plain), list(&with_tls(&plain)));
        // A cluster without TLS gets its certificates first, and then its https URLs node by node.
        let expects_tls = match before {
            Some(before) => before.advertise_peers.iter().any(Url::is_secure),
            None => !founders.iter().any(Url::is_secure),
        };
        let expects_tls = expects_tls || insists || advertise_peers.iter().any(Url::is_secure);
        if plain.len() == listen_peers.len() && expects_tls {
            (*listen_peers, *advertise_peers) = (with_tls(listen_peers), with_tls(advertise_peers));
            return self.warnings.push(format!(
                "{listed} accepts ONLY TLS, because this node has a certificate for peers and no \
                 other URL for it. Write {secure}, or remove the certificate"
            ));
        }
        if !plain.is_empty() {
            self.warnings.push(format!(
                "{listed} accepts peers WITHOUT TLS, and asks for no certificate. Write {secure} \
                 unless this is intended"
            ));
        } else if matches!(&self.peers.identity, Identity::Files(it) if it.trusted.is_none()) {
            self.warnings.push("anybody can connect as a peer: add --peer-trusted-ca-file".into());
        }
        self.peers.policy.allows_plain_peers = listen_peers.iter().any(|url| url.has_tls.is_some());
        set_plain(&mut self.peers, &[&advertise_peers[..], founders].concat());
    }
}

/// Returns the addresses of a name that belong to this machine. Only those can be bound.
fn own_addresses(name: &Address) -> Vec<SocketAddr> {
    let found = (name.host.as_str(), name.port).to_socket_addrs().into_iter().flatten();
    found.filter(|address| UdpSocket::bind((address.ip(), 0)).is_ok()).collect()
}

/// Reads the certificate of one side, if it is in a file.
fn read(side: &Side) -> Result<Option<Arc<Credentials>>, Failure> {
    let credentials = match &side.identity {
        // The container image names a certificate by default.
        Identity::Files(files) if files.certificate.try_exists().is_ok_and(|exists| !exists) => {
            return Err(Failure::new(format!(
                "cannot use {} for TLS: No such file or directory. Provide it, or serve without \
                 TLS, as in `serve --data-dir /data --listen-client-urls http://0.0.0.0:2379`",
                files.certificate.display()
            )));
        }
        Identity::Files(files) => Credentials::load_with(files.clone(), side.policy.clone()),
        Identity::Pinned(keys) => keys.credentials(side.policy.ciphers.clone()),
        Identity::None | Identity::SelfSigned(_) => return Ok(None),
    };
    Ok(Some(Arc::new(credentials.map_err(fail)?)))
}

/// Notes the addresses whose first URL has no TLS.
fn set_plain(side: &mut Side, urls: &[Url]) {
    let is_first = |url: &&Url| urls.iter().find(|it| it.location == url.location) == Some(url);
    let plain = plain_urls(urls);
    let addresses = plain.iter().filter(is_first).filter_map(Url::address);
    side.policy.plain_addresses = addresses.cloned().collect();
}

fn plain_urls(urls: &[Url]) -> Vec<Url> {
    urls.iter().filter(|url| url.has_tls == Some(false)).cloned().collect()
}

fn with_tls(urls: &[Url]) -> Vec<Url> {
    urls.iter().map(|url| url.with_tls(true)).collect()
}

fn list(urls: &[Url]) -> String {
    urls.iter().map(Url::to_string).collect::<Vec<_>>().join(",")
}

/// Returns the hosts of a certificate for these URLs and for this machine.
fn hosts(urls: &[Url]) -> Vec<String> {
    let hosts = urls.iter().filter_map(Url::address).map(|address| address.host.as_str());
    let mut hosts: Vec<_> = hosts.chain(["localhost", "127.0.0.1", "::1"]).collect();
    hosts.sort_unstable();
    hosts.dedup();
    hosts.into_iter().map(str::to_string).collect()
}

fn fail(error: Error) -> Failure {
    Failure::new(error.to_string())
}
