//! Logical clocks in the lab: what all protocols with the interface of [`crate`] share.

use std::marker::PhantomData;

use exhibit::theory::even_run;
use exhibit::{Cost, Entry, Exhibit, Family, Lab, Open, exhibit, parameters};
use model::{NodeId, Process, Random, Value};
use monitors::{CausalTimestamps, Monitor};
use simulator::timed::MILLIS;
use simulator::trace::Trace;
use simulator::{Faults, Links, SystemModel};

use crate::differential::DifferentialClock;
use crate::hybrid::HybridClock;
use crate::lamport::LamportClock;
use crate::matrix::MatrixClock;
use crate::vector::VectorClock;
use crate::{EventRequest, Stamped};

/// Returns the protocols of this family.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const {
        &[
            exhibit::<LamportClock<u64>>(),
            exhibit::<HybridClock<u64>>(),
            exhibit::<VectorClock<u64>>(),
            exhibit::<DifferentialClock<u64>>(),
            exhibit::<MatrixClock<u64>>(),
        ]
    }
}

/// The family of clocks with timestamps of type `S`, which `M` checks.
pub struct Clocks<S, M = CausalTimestamps<u64, S>>(PhantomData<(S, M)>);

parameters! {
    /// The events of an exploration.
    pub struct Events {
        /// How many nodes have events; those with the lowest numbers.
        active: usize = 3,
        /// How often each of them sends to the next node.
        sends: u64 = 1,
    }
}

/// The share of local events in a random run.
pub(crate) const LOCAL_SHARE: (u64, u64) = (1, 4);

impl<P, S, M> Family<P> for Clocks<S, M>
where
    P: Exhibit<Family = Clocks<S, M>>
        + Process<Request = EventRequest<u64>, Indication = Stamped<u64, S>>,
    S: Value + PartialOrd + Send + Sync,
    M: Monitor<EventRequest<u64>, Stamped<u64, S>> + Default + Send + Sync + 'static,
{
    const NAME: &'static str = "clock";
    const GROWING: &'static [&'static str] = &["sends"];

    type Parameters = Events;
    type Monitor = M;
    type Workload = Open;

    fn monitor(_: &Lab<P>) -> M {
        M::default()
    }

    /// Returns a local event, and messages to the next node, numbered by their sender.
    fn requests(lab: &Lab<P>, node: NodeId) -> Vec<EventRequest<u64>> {
        if node.index() >= lab.usage.active {
            return Vec::new();
        }
        let next = NodeId(((node.index() + 1) % lab.nodes) as u16);
        let payloads = (1..=lab.usage.sends).map(|number| u64::from(node.0) * 10 + number);
        let sends = payloads.map(|payload| EventRequest::Send(next, payload));
        std::iter::once(EventRequest::Local).chain(sends).collect()
    }

    fn request(
        lab: &Lab<P>,
        node: NodeId,
        count: u64,
        random: &mut Random,
    ) -> Option<EventRequest<u64>> {
        if lab.nodes == 1 || random.chance(LOCAL_SHARE.0, LOCAL_SHARE.1) {
            return Some(EventRequest::Local);
        }
        let step = 1 + random.below(lab.nodes as u64 - 1) as usize;
        Some(EventRequest::Send(NodeId(((node.index() + step) % lab.nodes) as u16), count))
    }

    /// Measures a message that goes twice around the ring, so that its last sender knows of every
    /// node.
    fn costs(lab: &Lab<P>) -> Vec<Cost> {
        let hops = 2 * lab.nodes as u64;
        let node = |number: u64| NodeId((number as usize % lab.nodes) as u16);
        let hop =
            |number| (number * MILLIS, node(number), EventRequest::Send(node(number + 1), number));
        let requests: Vec<_> = (1..=hops).map(hop).collect();
        let trace = even_run(lab, &requests, 1);
        let messages = trace.messages() as f64 / hops as f64;
        vec![
            Cost(
                "numbers per message",
                "counts in the last of 2n messages",
                numbers_in_last(&trace),
            ),
            Cost("messages per send", "clocks send no messages of their own", messages),
        ]
    }
}

/// Returns how many numbers the clock has added to each message. They are printed after colons.
pub(crate) fn numbers(trace: &Trace) -> Vec<f64> {
    let all = trace.events.iter().flat_map(|event| &event.sends);
    all.map(|sending| sending.text.matches(':').count() as f64).collect()
}

pub(crate) fn numbers_in_last(trace: &Trace) -> f64 {
    *numbers(trace).last().expect("A message was sent.")
}

/// Returns the model of clocks whose timestamps cover only received messages: links may lose and
/// duplicate messages, and nodes may stop.
pub fn crash_stop_over_lossy_links(nodes: usize) -> SystemModel {
    let (links, faults, most) = (Links::FairLoss, Faults::CrashStop, nodes - 1);
    SystemModel { links, faults, most, core: 1, ..SystemModel::faultless(nodes) }
}
