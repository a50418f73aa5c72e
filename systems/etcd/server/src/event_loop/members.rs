//! What the configuration and the data folder say about the members before the node reads its log.

use node::forced::LastUse;
use replica::Setup;
use served::Peer;
use store::etcd::announce_uniform;

use super::address_book::AddressBook;
use crate::config::Config;

/// Returns the setup of a node that publishes the advertised URLs.
pub(crate) fn setup(config: &Config) -> Setup {
    let (me, members) = (config.me(), config.members());
    let others = members.iter().filter(|(node, _)| **node != me);
    let has_name = config.name.is_some();
    let mut setup = Setup {
        me,
        own: config.own(),
        founders: Vec::new(),
        configured: others.map(|(&member, it)| Peer { member, urls: it.peers.clone() }).collect(),
        has_current_addresses: !has_name,
        sole_founder_of: (has_name && config.founders().len() == 1).then_some(config.cluster()),
        saved: AddressBook::new(&config.data).load(),
        forced_out: LastUse::load(&config.data).removed(),
    };
    if !config.place.has_joined {
        setup.founders.extend(members.into_values());
    }
    if config.order.is_byzantine() {
        setup.founders.iter_mut().chain([&mut setup.own]).for_each(announce_uniform);
    }
    setup
}
