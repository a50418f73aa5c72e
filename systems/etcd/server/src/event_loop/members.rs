//! What the configuration and the data folder say about the members before the node reads its log.

use node::Url;
use replica::{Member, Setup};
use served::Peer;

use super::address_book::AddressBook;
use crate::config::Config;
use crate::error::Error;
use crate::place::Place;
use crate::urls::Urls;

/// Returns the setup of a node that publishes the advertised URLs.
///
/// # Errors
/// Fails if the node is not one of its members.
pub(crate) fn setup(config: &Config) -> Result<Setup, Error> {
    let mut own = config.as_member(config.me, config.own_addresses()?);
    advertise(&config.urls, config, &mut own);
    // A configuration has only one URL of each member.
    let place = Place::load(&config.data).ok().flatten().filter(|place| place.is_of(config));
    let members = config.members.iter().map(|(node, addresses)| {
        let member = config.as_member(*node, addresses);
        let urls = place.as_ref().and_then(|place| place.urls(*node));
        (*node, Member { peers: urls.map_or(member.peers, <[_]>::to_vec), ..member })
    });
    let founders = members.clone().filter(|_| !config.has_joined);
    let others = members.filter(|(node, _)| *node != config.me);
    Ok(Setup {
        me: config.me,
        own,
        founders: founders.map(|(_, member)| member).collect(),
        configured: others.map(|(member, it)| Peer { member, urls: it.peers }).collect(),
        has_current_addresses: config.names.is_empty(),
        sole_founder_of: config.is_sole_founder().then_some(config.cluster),
        saved: AddressBook::new(&config.data).load(),
        forced_out: node::forced::LastUse::load(&config.data).removed(),
    })
}

/// Replaces the URLs of this node as a member by the advertised ones, if there are any.
fn advertise(given: &Urls, config: &Config, own: &mut Member) {
    for (urls, advertised, credentials) in [
        (&mut own.clients, &given.advertise_clients, &config.tls.clients),
        (&mut own.peers, &given.advertise_peers, &config.tls.peers),
    ] {
        if !advertised.is_empty() {
            let text = |url: &Url| url.or_tls(credentials.is_some()).to_string();
            *urls = advertised.iter().map(text).collect();
        }
    }
}
