//! Recovers the replica from its log.

use std::sync::mpsc::Sender;

use model::order::Order;
use node::log::{Log, LogError};
use replica::{Command, Machine, Replica, Setup, seat};

use crate::config::Config;
use crate::event::NodeEvent;
use crate::log;
use crate::replay::apply;

/// Opens the log, and returns it with the replica that it recovers. `order` must be new, and its
/// node must be the [`seat`] of this one. `adapt` sees the replica before it recovers.
///
/// # Errors
/// Fails if the log cannot be opened or is damaged beyond repair, or if it contradicts the
/// founders of `setup`.
pub fn recover<M: Machine, O: Order<Command = Command<M::Command>>>(
    order: O,
    adapt: fn(Replica<O, M>) -> Replica<O, M>,
    setup: Option<&Setup>,
    config: &Config,
    events: &Sender<NodeEvent>,
) -> Result<(Replica<O, M>, Log), LogError> {
    log::check_folder(&config.data)?;
    let new =
        || adapt(Replica::new(seat(config.me), config.founders(), order.clone()).recording_time());
    let check = |replica: &Replica<O, M>| setup.map_or(Ok(()), |it| it.check_founders(replica));
    let records = |replica: &Replica<O, M>| replica.checkpoint().records();
    let report = |event: node::Event| _ = events.send(event.into()); // The receiver may be gone.
    node::recover_checked(&config.of_node(), new, apply, check, records, report)
}
