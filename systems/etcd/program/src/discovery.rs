//! The flags with which a node finds the other members in SRV records, as those of etcd do.

use std::net::SocketAddr;

use clap::Args;
use commands::failure::Failure;
use node::tls::Tls;
use node::{Address, NameServers};

use crate::founders::{NodeList, PeerUrl};

/// The domain whose records list the members.
#[derive(Args)]
pub struct Discovery {
    /// Take the list of --initial-cluster from the SRV records _etcd-server-ssl._tcp.DOMAIN and
    /// _etcd-server._tcp.DOMAIN. A node with data ignores it
    #[arg(long, value_name = "DOMAIN")]
    discovery_srv: Option<String>,
    /// Use the records _etcd-server-ssl-SUFFIX and _etcd-server-SUFFIX, for one of several clusters
    /// in the domain
    #[arg(long, value_name = "SUFFIX")]
    discovery_srv_name: Option<String>,
    /// The name server that a test runs, instead of those of this machine
    #[arg(long, hide = true)]
    name_server: Option<SocketAddr>,
}

impl Discovery {
    /// Returns the domain, if discovery was asked for.
    pub fn domain(&self) -> Option<&str> {
        self.discovery_srv.as_deref().filter(|domain| !domain.is_empty())
    }

    /// Returns the nodes in the records of a domain. This node advertises `own`.
    ///
    /// The records have no names, and all founders must derive the same cluster from them. So each
    /// node has its address as its name until it has started.
    pub fn list(&self, domain: &str, own: &Address, tls: &Tls) -> Result<NodeList, Failure> {
        let servers = self.name_server.map_or_else(NameServers::of_system, NameServers::at);
        let suffix = self.discovery_srv_name.as_deref().filter(|suffix| !suffix.is_empty());
        let suffix = suffix.map(|suffix| format!("-{suffix}")).unwrap_or_default();
        let mut services = [("http", "_etcd-server"), ("https", "_etcd-server-ssl")]
            .map(|(scheme, service)| (scheme, format!("{service}{suffix}._tcp.{domain}")));
        // If both services have an address, the one with this node's own scheme counts.
        if tls.peer_url(own).starts_with("https") {
            services.reverse();
        }
        let (mut urls, mut failure) = (Vec::<PeerUrl>::new(), None);
        for (scheme, service) in &services {
            let found = servers.look_up(service).map_err(|error| failure.get_or_insert(error));
            for address in found.unwrap_or_default() {
                if !urls.iter().any(|url| url.is_at(&address)) {
                    urls.push(PeerUrl { text: format!("{scheme}://{address}"), address });
                }
            }
        }
        if urls.is_empty() {
            let [(_, first), (_, second)] = &services;
            let reason = failure.unwrap_or(format!("there is no SRV record {first} or {second}"));
            return Err(Failure::new(format!("--discovery-srv finds no members: {reason}")));
        }
        let name = own_record(&urls, own, tls)?.address.to_string();
        NodeList::new(urls.into_iter().map(|url| (url.address.to_string(), url)).collect(), &name)
    }
}

/// Returns the record of the node that advertises `own`.
fn own_record<'a>(urls: &'a [PeerUrl], own: &Address, tls: &Tls) -> Result<&'a PeerUrl, Failure> {
    let resolved = || urls.iter().find(|url| url.resolves_like(own) == Some(true));
    let record = urls.iter().find(|url| url.is_at(own)).or_else(resolved);
    let advertised = tls.peer_url(own);
    let is_served =
        |url: &&PeerUrl| advertised.starts_with("https") || url.text.starts_with("http:");
    record.filter(is_served).ok_or_else(|| {
        let found: Vec<&str> = urls.iter().map(|url| url.text.as_str()).collect();
        Failure::new(format!(
            "the SRV records list {}, but not this node, {advertised}. Add its record, or correct \
             --initial-advertise-peer-urls",
            found.join(", ")
        ))
    })
}
