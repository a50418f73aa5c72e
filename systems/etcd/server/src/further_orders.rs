//! Sets up the protocols that only the feature `all-engines` builds.

use std::time::Duration;

use model::{Named, NodeId};
use node::{ELECTION_TIMEOUT, Error, Timing};
use protocols_bft::{Lie, Setup};
use protocols_viewstamped::Viewstamped;
use replica::Machine;
use signatures::{Keys, Scheme};
use store::byzantine::Ordered;
use store::etcd::Etcd;

use crate::config::Config;

/// The usual time between two heartbeats, as with Raft.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);

/// The usual tick and patience of a Byzantine protocol.
const BYZANTINE_TIMERS: (Duration, u32) = (Duration::from_millis(100), 6);

/// Returns Viewstamped Replication for one of a number of nodes.
pub fn viewstamped(me: NodeId, nodes: usize, timing: Option<Timing>) -> Viewstamped<Ordered> {
    let interval = timing.map_or(HEARTBEAT_INTERVAL, |it| it.heartbeat_interval());
    let timeout = timing.map_or(ELECTION_TIMEOUT, |it| it.election_timeout());
    let weight = |command: &Ordered| Etcd::weight(&command.body);
    Viewstamped::new(protocols_viewstamped::Setup::served(me, nodes, weight, interval, timeout))
}

/// Returns the setup of a Byzantine protocol, for a configuration that was checked.
///
/// # Errors
/// Fails if the keys are invalid.
pub fn byzantine(config: &Config) -> Result<Setup<Ordered>, Error> {
    let keys = config.keys.as_ref().expect("The check of the configuration demands keys.");
    let mut setup = store::byzantine::setup(keys.for_engine(config.cluster())?);
    (setup.tick, setup.patience) = byzantine_timers(config);
    if let Some(lie) = &config.lie {
        setup.lie = Lie::ALL.iter().copied().find(|known| known.to_string() == *lie);
        tracing::warn!(event = "lying", "this node LIES to its peers, because of --lie {lie}");
    }
    Ok(setup)
}

/// Returns the tick of a Byzantine protocol, and the number of ticks for which it waits.
pub fn byzantine_timers(config: &Config) -> (Duration, u32) {
    config.timing.map_or(BYZANTINE_TIMERS, |timing| {
        let (tick, timeout) = (timing.heartbeat_interval(), timing.election_timeout().start);
        // The timeout is at most 50 s, and the tick at least 1 ms.
        (tick, timeout.as_millis().div_ceil(tick.as_millis()) as u32)
    })
}

/// Returns a setup that only writes the first records of a log. These contain no signature.
pub fn byzantine_without_keys(me: NodeId, nodes: usize) -> Setup<Ordered> {
    store::byzantine::setup(Keys::of_lab(Scheme::StandIn, me, nodes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_name_every_lie() {
        assert!(Lie::ALL.iter().map(ToString::to_string).eq(crate::config::LIES));
    }
}
