//! Clients of protocols in synchronous rounds, which begin with one request at every node.

use model::{NodeId, NodeSet};
use simulator::timed::MILLIS;
use simulator::{Clients, DrawRequest, Plan, Workload};

/// Every node receives one random request as soon as all nodes have started.
#[derive(Clone, Copy, Debug, Default)]
pub struct AtStart;

impl AtStart {
    /// The time of the requests, in nanoseconds: nodes start within a millisecond.
    pub const TIME: u64 = 2 * MILLIS;
}

/// The clients of one run, with the requests that they have not yet made.
struct Pending<Request>(Vec<(NodeId, Request)>);

impl<Request: 'static, Indication> Workload<Request, Indication> for AtStart {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Indication> + 'a> {
        let draw = |node: NodeId| draw(node, u64::from(node.0)).map(|request| (node, request));
        Box::new(Pending(NodeId::first(plan.nodes).rev().filter_map(draw).collect()))
    }
}

impl<Request, Indication> Clients<Request, Indication> for Pending<Request> {
    fn next(&self) -> Option<u64> {
        (!self.0.is_empty()).then_some(AtStart::TIME)
    }

    fn act(&mut self, now: u64, _: NodeSet) -> Option<(NodeId, Request)> {
        if now < AtStart::TIME { None } else { self.0.pop() }
    }
}
