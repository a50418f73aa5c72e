//! Refuses the copy of a data directory while its original runs. Both would vote under one number.

use model::NodeId;
use node::Address;
use replica::Member;

use super::address_book::AddressBook;
use crate::config::Config;
use crate::error::Error;
use crate::roster;

/// Checks that no node answers as this member at its last address. The peer port must not be open.
pub fn check_is_no_copy(config: &Config) -> Result<(), Error> {
    let saved = AddressBook::new(&config.data).load().unwrap_or_default();
    let Some(own) = saved.get(config.me) else { return Ok(()) };
    let Some(original) = roster::of_member(config.me, own, config) else { return Ok(()) };
    // The copy of a whole cluster of `up` calls only its own nodes.
    let has_new_address = |(node, listed): (NodeId, &Member)| {
        let Some(given) = config.members.get(&node) else { return false };
        let mut addresses = listed.peers.iter().filter_map(|url| Address::from_url(url));
        config.names.is_empty() && !config.has_joined && addresses.all(|it| it != given.peers)
    };
    let mut others = original.directory.members().filter(|(node, _)| *node != config.me);
    // A directory that is locked is the original itself, which recovery reports.
    if others.all(has_new_address) || node::log::lock(&config.data).is_err() {
        return Ok(());
    }
    Err(Error::Config(node::foreign_folder::describe_copy(
        &config.data,
        config.me,
        &own.peers.join(","),
    )))
}
