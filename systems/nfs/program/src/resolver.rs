//! The addresses of the hosts and netgroups in the exports, and the names of clients.
//!
//! Netgroups and reverse lookups go through `getent`, so they follow `/etc/nsswitch.conf`.

use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use nfs::exports::{Exports, Hosts};
use node::request_queue::lock;

/// The time for which the address of a host, the members of a netgroup, or the lack of a name is
/// believed.
const SHORT_LIFETIME: Duration = Duration::from_secs(60);

/// The same for the names of a client.
const LONG_LIFETIME: Duration = Duration::from_secs(600);

/// The time for which a client keeps its names while its lookups find none.
const MAX_OUTAGE: Duration = Duration::from_secs(3600);

/// The number of clients whose names are kept, as many as GFS has sessions for.
const MAX_CLIENTS: usize = 1 << 14;

#[derive(Default)]
pub struct Resolver(Mutex<Known>);

#[derive(Default)]
struct Known {
    hosts: Hosts,
    resolved: Option<Instant>,
    needs_names: bool,
    clients: BTreeMap<IpAddr, Client>,
}

#[derive(Default)]
struct Client {
    /// The end of the time for which its names hold.
    expires: Option<Instant>,
    /// The last time at which it had a name.
    confirmed: Option<Instant>,
    /// Makes its calls wait for one lookup.
    lookup: Arc<Mutex<()>>,
}

impl Resolver {
    pub fn hosts(&self) -> Hosts {
        lock(&self.0).hosts.clone()
    }

    /// Returns whether the names in the exports should be resolved again.
    pub fn is_due(&self) -> bool {
        lock(&self.0).resolved.is_none_or(|time| time.elapsed() > SHORT_LIFETIME)
    }

    /// Resolves the names in some exports. While a lookup fails, its last answer holds.
    ///
    /// # Errors
    /// A name has never had an answer. Without its rule, a wider one could give that host more.
    pub fn resolve(&self, exports: &Exports) -> Result<(), String> {
        let Hosts { mut addresses, mut netgroups, .. } = self.hosts();
        for name in exports.host_names() {
            addresses.extend(addresses_of(name).map(|found| (name.into(), found)));
            if !addresses.contains_key(name) {
                return Err(format!("the host {name} has no address: correct it, or leave it out"));
            }
        }
        for name in exports.netgroups() {
            netgroups.extend(members_of(name).map(|found| (name.into(), found)));
            if !netgroups.contains_key(name) {
                return Err(format!("`getent netgroup` lacks {name}: correct it, or leave it out"));
            }
        }
        let known = &mut *lock(&self.0);
        known.hosts.addresses = addresses;
        known.hosts.netgroups = netgroups;
        known.resolved = Some(Instant::now());
        known.needs_names = exports.needs_client_names();
        Ok(())
    }

    pub fn lacks_names(&self, client: IpAddr) -> bool {
        let known = lock(&self.0);
        let expires = || known.clients.get(&client.to_canonical())?.expires;
        known.needs_names && expires().is_none_or(|time| time < Instant::now())
    }

    /// Looks the names of a client up. They count as known once `publish` has returned.
    pub fn learn(&self, client: IpAddr, publish: impl FnOnce()) {
        let client = client.to_canonical();
        let lookup = lock(&self.0).client(client).lookup.clone();
        let _turn = lock(&lookup);
        if !self.lacks_names(client) {
            return;
        }
        let names = names_of(client);
        let lifetime = if names.is_empty() { SHORT_LIFETIME } else { LONG_LIFETIME };
        lock(&self.0).note_names(client, names);
        publish();
        lock(&self.0).client(client).expires = Some(Instant::now() + lifetime);
    }
}

impl Known {
    /// Takes the result of a lookup. An empty one may be a failure, so the earlier names remain.
    fn note_names(&mut self, client: IpAddr, names: Vec<String>) {
        let confirmed = &mut self.client(client).confirmed;
        if !names.is_empty() {
            *confirmed = Some(Instant::now());
        } else if confirmed.is_some_and(|time| time.elapsed() < MAX_OUTAGE) {
            return;
        }
        self.hosts.names.insert(client, names);
    }

    fn client(&mut self, address: IpAddr) -> &mut Client {
        if self.clients.len() >= MAX_CLIENTS && !self.clients.contains_key(&address) {
            let oldest = self.clients.iter().min_by_key(|(_, client)| client.expires);
            if let Some(oldest) = oldest.map(|(address, _)| *address) {
                self.clients.remove(&oldest);
                self.hosts.names.remove(&oldest);
            }
        }
        self.clients.entry(address).or_default()
    }
}

fn addresses_of(name: &str) -> Option<Vec<IpAddr>> {
    let mut addresses = Vec::from_iter((name, 0).to_socket_addrs().ok()?.map(|it| it.ip()));
    addresses.sort();
    addresses.dedup();
    Some(addresses)
}

/// Returns the hosts of the triples `(HOST,USER,DOMAIN)` of a netgroup.
fn members_of(netgroup: &str) -> Option<Vec<String>> {
    let triples = getent("netgroup", netgroup.trim_start_matches('@'))?;
    let hosts = triples.split('(').skip(1).filter_map(|triple| triple.split_once(','));
    Some(hosts.map(|(host, _)| host.trim().into()).collect())
}

/// Returns the names of an address. Its owner chooses them, so each must lead back to it.
fn names_of(client: IpAddr) -> Vec<String> {
    let line = getent("hosts", &client.to_string()).unwrap_or_default().to_ascii_lowercase();
    let is_confirmed = |name: &&str| {
        name.parse::<IpAddr>().is_err() && addresses_of(name).is_some_and(|it| it.contains(&client))
    };
    line.split_whitespace().filter(is_confirmed).map(String::from).collect()
}

fn getent(database: &str, key: &str) -> Option<String> {
    let output = Command::new("getent").args(["--", database, key]).stdin(Stdio::null()).output();
    let output = output.inspect_err(|why| tracing::warn!("cannot run getent: {why}")).ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into())
}
