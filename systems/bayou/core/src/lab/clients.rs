//! Simulated clients, which take their sessions from replica to replica.

use std::collections::{BTreeMap, BTreeSet};

use model::{NodeId, NodeSet};
use monitors::InterfaceEvent;
use simulator::{Clients, DrawRequest, OpenLoop, Plan, Workload};

use super::interface::{Client, Meeting, Request, Response};
use crate::guarantee::Guarantee;
use crate::session::Session;

/// Clients that send requests at the planned times, each with the session of its responses so far.
#[derive(Default)]
pub struct SessionClients;

struct Running<'a> {
    planned: Box<dyn Clients<Request, Response> + 'a>,
    clients: BTreeMap<u8, Past>,
}

/// The responses that a client has had.
#[derive(Default)]
struct Past {
    session: Session,
    written: BTreeSet<Meeting>,
    read: BTreeSet<Meeting>,
}

impl Running<'_> {
    /// Gives a request the session of its client, and the meetings that these two guarantees cover.
    fn recall(&self, client: &mut Client, after_writes: Guarantee, after_reads: Guarantee) {
        let Some(past) = self.clients.get(&client.number) else { return };
        client.session.merge(&past.session);
        for (guarantee, meetings) in [(after_writes, &past.written), (after_reads, &past.read)] {
            if client.session.guarantees.contains(&guarantee) {
                client.seen.extend(meetings);
            }
        }
    }
}

impl Workload<Request, Response> for SessionClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Response> + 'a> {
        Box::new(Running { planned: OpenLoop.clients(plan, draw), clients: BTreeMap::new() })
    }
}

impl Clients<Request, Response> for Running<'_> {
    fn next(&self) -> Option<u64> {
        self.planned.next()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        let (node, mut request) = self.planned.act(now, up)?;
        match &mut request {
            Request::Reserve(_, Some(client)) => {
                self.recall(client, Guarantee::MonotonicWrites, Guarantee::WritesFollowReads);
            }
            Request::Read(_, Some(client)) => {
                self.recall(client, Guarantee::ReadYourWrites, Guarantee::MonotonicReads);
            }
            _ => {}
        }
        Some((node, request))
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, _: u64, event: InterfaceEvent<Request, Response>) {
        let InterfaceEvent::Indication(_, response) = event else { return };
        let (Response::Accepted(.., client) | Response::Schedule(.., client)) = &response;
        let Some(client) = client else { return };
        let past = self.clients.entry(client.number).or_default();
        past.session.merge(&client.session);
        match &response {
            Response::Accepted(meeting, ..) => _ = past.written.insert(*meeting),
            Response::Schedule(_, schedule, _) => past.read.extend(schedule.meetings()),
        }
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.planned.healed(now, core);
    }
}
