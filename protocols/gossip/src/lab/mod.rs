//! Gossip in the lab. Its protocols are broadcasts; this module adds statistics over many runs.

use exhibit::{Entry, Exhibit, Lab, exhibit};
use model::{NodeId, Process};
use protocols_broadcast::{Broadcast, Deliver};
use simulator::any::AnyValue;
use simulator::timed::{Conditions, MILLIS, Simulation, Stop};
use simulator::{AnySubject, InterfaceEvent};

use crate::anti_entropy::AntiEntropy;
use crate::rumor::RumorMongering;

/// Returns the protocols of this family.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<RumorMongering<u64>>(), exhibit::<AntiEntropy<u64>>()] }
}

/// One broadcast in a simulated run.
pub struct Spreading {
    /// The number of nodes that have delivered it.
    pub delivered: usize,
    /// The time from the broadcast to the last delivery, in nanoseconds.
    pub last: u64,
    /// The number of messages in the whole run.
    pub messages: u64,
}

/// The time of the broadcast: all nodes have started.
pub(crate) const BEGIN: u64 = 2 * MILLIS;

/// Broadcasts one number from `n0`, and follows it until `length`, or until all nodes have it.
pub fn spread<P>(lab: &Lab<P>, seed: u64, conditions: Conditions, length: u64) -> Spreading
where
    P: Exhibit + Process<Request = Broadcast<u64>, Indication = Deliver<u64>>,
{
    let subject: AnySubject = lab.clone().into();
    let mut simulation = Simulation::new(&subject, seed, conditions, u32::MAX, 0);
    simulation.run(BEGIN);
    simulation.listen();
    simulation.request(NodeId(0), AnyValue::new(Broadcast(1_u64)));
    let (mut delivered, mut last) = (0, BEGIN);
    while delivered < lab.nodes && simulation.run(length) == Stop::ClientEvents {
        let events = simulation.client_events();
        delivered +=
            events.iter().filter(|event| matches!(event, InterfaceEvent::Indication(..))).count();
        last = simulation.now();
    }
    assert_eq!(simulation.violation(), None, "{}", subject.name());
    Spreading { delivered, last: last - BEGIN, messages: simulation.messages() }
}
