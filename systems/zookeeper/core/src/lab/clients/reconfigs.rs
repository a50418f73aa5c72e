//! The `reconfig` requests of the simulated clients, from their ports to the leader and back.

use model::{NodeId, NodeSet, Random};
use served::Input;
use simulator::operation_random;

use super::Run;
use crate::acl::Id;
use crate::carrier::Step;
use crate::lab::client::Client;
use crate::path::CONFIG;
use crate::request::{Read, Request};
use crate::response::{Outcome, Zxid};
use crate::server::{Call, Reply};

impl Run {
    pub(super) fn reconfigure(&mut self, client: usize, random: &mut Random) {
        if let Some(&leader) = self.leaders.values().next()
            && random.chance(1, 4)
        {
            self.begin_last_plan(leader);
        }
        if let Some(request) = self.operator.draw(random) {
            self.send(client, Request::Login(vec![Id::Super]));
            self.send(client, Request::Read(Read::GetData(CONFIG.into(), true)));
            self.send(client, Request::Reconfigure(request.into()));
        }
        self.send(client, Request::Read(Read::GetData(CONFIG.into(), true)));
    }

    /// Passes a reply to the `reconfig` that waits for it, if there is one.
    pub(super) fn carry(&mut self, now: u64, id: u64, reply: &Reply) {
        let awaits = |it: &Client| it.reconfig().is_some_and(|it| it.awaited.contains(&id));
        let Some(client) = self.clients.iter().position(awaits) else { return };
        let Some(reconfig) = self.clients[client].reconfig() else { return };
        let is_lost = reconfig.begun == Some(id) && operation_random(self.seed, id).chance(1, 4);
        let result = match reply {
            Reply::Response(zxid, outcome) if !is_lost => Some((*zxid, outcome.clone())),
            _ => None,
        };
        // A witness that has not seen the end is asked again.
        if reconfig.polls_at.is_none() || matches!(result, Some((_, Ok(_)))) {
            self.advance(now, client, result);
        }
    }

    /// Takes the next step of a client's `reconfig`.
    fn advance(&mut self, now: u64, client: usize, result: Option<(Zxid, Outcome)>) {
        let Some(link) = &mut self.clients[client].link else { return };
        let Some(reconfig) = &mut link.port.reconfig else { return };
        let (to, call) = match reconfig.advance(result, now) {
            Step::Call(call) => (link.node, call),
            Step::Begin(plan) => match self.leaders.get(&link.node) {
                Some(leader) if self.up.contains(*leader) => {
                    reconfig.begun = Some(self.last_id + 1);
                    let random = &mut operation_random(self.seed, self.last_id);
                    (*leader, Call::BeginPlan(plan.into(), connected(*leader, self.up, random)))
                }
                _ => return self.advance(now, client, None),
            },
            Step::Await(_) => return,
            Step::Respond(zxid, outcome, is_last) => {
                let checked =
                    self.clients[client].end_reconfig(now, zxid, &outcome, &mut self.refused);
                self.violation = self.violation.take().or(checked.err());
                return if is_last {
                    self.disconnect(now, client)
                } else {
                    self.read_requests(client)
                };
            }
            Step::Disconnect => return self.disconnect(now, client),
        };
        reconfig.awaited.insert(self.last_id + 1);
        self.call(to, |_| call);
    }

    pub(super) fn ask_witnesses(&mut self, now: u64, client: usize) {
        let link = self.clients[client].link.as_mut();
        let Some(reconfig) = link.and_then(|it| it.port.reconfig.as_mut()) else { return };
        for (witness, call) in reconfig.poll(now, self.up) {
            self.last_id += 1;
            reconfig.awaited.insert(self.last_id);
            self.queue.push_back((witness, Input::Call { id: self.last_id, call }));
        }
    }

    /// Brings the last plan to a node, as the port of another client with the same request would.
    /// A new leader may still have the intent of its predecessor in its log.
    pub(super) fn begin_last_plan(&mut self, node: NodeId) {
        if let Some(plan) = self.operator.plan.clone() {
            let connected = self.up.iter().collect();
            self.call(node, |_| Call::BeginPlan(plan.into(), connected));
        }
    }
}

/// Draws the members to which a leader is connected. Some that are up may be missing.
fn connected(leader: NodeId, up: NodeSet, random: &mut Random) -> Vec<NodeId> {
    up.iter().filter(|it| *it == leader || !random.chance(1, 6)).collect()
}
