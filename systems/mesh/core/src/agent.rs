//! The agent: it joins the group, claims its keys, follows the catalogue, and then serves.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;
use core::time::Duration;

use model::{Never, NodeId, Out, Process};

use crate::catalog::Catalog;
use crate::gossip::{Gossip, Member};
use crate::instance::{Health, Instance};
use crate::interface::{Change, Input, Mutant, Output, Reply, StoreRequest, StoreResponse, Timer};
use crate::registry::Registry;

/// The settings of an agent.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Settings {
    /// The agent as a member of the group. Its name also names its keys in the store.
    pub me: Member,
    /// The `HOST:PORT` of some other members.
    pub seeds: Vec<String>,
    /// The time between two pings.
    pub period: Duration,
    /// The number of periods for which a failed member is remembered.
    pub retention: u64,
}

/// An agent. It sends no messages of the model: its peers have addresses, not numbers.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Agent {
    mutant: Option<Mutant>,
    gossip: Gossip,
    registry: Registry,
    /// The instances of the files, until the agent has read its registrations back.
    files: Option<Vec<Instance>>,
    /// Whether its copy has ever had the whole catalogue.
    has_catalog: bool,
    /// The revision of each other agent's guard.
    guards: BTreeMap<String, u64>,
    /// Why the last write has failed, and why the catalogue cannot be followed.
    store_problems: [Option<String>; 2],
}

/// An instance as one agent sees it.
#[derive(Clone, Copy, Debug)]
pub struct Located<'a> {
    /// The name of its agent.
    pub agent: &'a str,
    /// The address of that agent, if it is a member.
    pub host: Option<IpAddr>,
    /// The instance.
    pub instance: &'a Instance,
    /// The worst result of its checks. It is critical if its agent is not alive.
    pub health: Health,
}

impl Process for Agent {
    type Request = Input;
    type Indication = Output;
    type Message = Never;
    type Timer = Timer;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        self.gossip.start(out);
        out.indicate(Output::Store(StoreRequest::Follow(None)));
        self.publish(out);
    }

    fn request(&mut self, input: Input, out: &mut Out<Self>) {
        match input {
            Input::Call(call, _) if self.files.is_some() => {
                out.indicate(Output::Reply(call, Reply::NotReady));
            }
            Input::Call(call, command) => self.registry.execute(call, command, out),
            Input::Files(files) if self.files.is_some() => self.files = Some(files),
            Input::Files(files) => self.registry.load(files, out),
            Input::Packet(from, messages) => self.gossip.receive(from, messages, out),
            Input::List(list) => self.gossip.merge(list, out),
            Input::Probed(check, health, why) => self.registry.count_probe(check, health, why, out),
            Input::Store(response) => self.receive(response, out),
            Input::Leave => self.gossip.leave(out),
        }
        self.publish(out);
    }

    fn message(&mut self, _: NodeId, message: Never, _: &mut Out<Self>) {
        match message {}
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Swim(timer) => self.gossip.timer(timer, out),
            Timer::Nack(number) => self.gossip.send_nack(number, out),
            Timer::Check(number) => self.registry.run_check(number, out),
            Timer::Deregister(number) => self.registry.expire(number, out),
            Timer::Store => self.registry.publisher.give_up(out),
        }
        self.publish(out);
    }
}

impl Agent {
    /// Returns an agent that knows nothing yet.
    pub fn new(settings: Settings, mutant: Option<Mutant>) -> Agent {
        Agent {
            mutant,
            registry: Registry::new(settings.me.name.clone(), mutant),
            gossip: Gossip::new(settings),
            files: Some(Vec::new()),
            has_catalog: false,
            guards: BTreeMap::new(),
            store_problems: [None, None],
        }
    }

    /// Returns its name.
    pub fn name(&self) -> &str {
        &self.gossip.me().name
    }

    /// Returns its view of the group.
    pub fn gossip(&self) -> &Gossip {
        &self.gossip
    }

    /// Returns its copy of the catalogue. Its own instances there are ahead of the store.
    pub fn catalog(&self) -> &Catalog {
        &self.registry.catalog
    }

    /// Returns why it cannot answer queries yet. An empty answer would be a wrong one.
    pub fn obstacle(&self) -> Option<&'static str> {
        match self.files.is_some() || !self.has_catalog {
            true => self.gossip.obstacle().or(Some("this agent has not read the store yet")),
            false => None,
        }
    }

    /// Returns why its last request for the store has failed.
    pub fn store_problem(&self) -> Option<&str> {
        self.store_problems.iter().find_map(Option::as_deref)
    }

    /// Returns the number of its instances whose last change the store may lack.
    pub fn unpublished(&self) -> usize {
        self.registry.publisher.pending()
    }

    /// Iterates over the instances of a service, healthy or not.
    pub fn locate(&self, service: &str) -> impl Iterator<Item = Located<'_>> + use<'_> {
        self.catalog().of_service(service).map(|(agent, instance)| {
            let member = self.gossip.find(agent);
            let is_alive = member.is_some_and(|(_, state)| state.is_live())
                || self.mutant == Some(Mutant::IgnoresFailures);
            let health = if is_alive { instance.health() } else { Health::Critical };
            Located { agent, host: member.map(|(it, _)| it.host()), instance, health }
        })
    }

    /// Returns the revision that a failed agent's guard must have for its keys to be removed. The
    /// comparison keeps a late removal from erasing what that agent writes after its return.
    ///
    /// # Errors
    /// Returns why the agent cannot be removed.
    pub fn guard_for_removal(&self, agent: &str) -> Result<u64, String> {
        match (self.gossip.find(agent), self.guards.get(agent)) {
            (Some((_, state)), _) if state.is_live() => {
                Err(format!("{agent} has not failed: stop it first"))
            }
            (None, None) => Err(format!("no agent has the name {agent:?}")),
            (_, guard) => Ok(guard.copied().unwrap_or(0)),
        }
    }

    /// Writes to the store, but not before the agent knows that nobody else has its name.
    fn publish(&mut self, out: &mut Out<Self>) {
        if self.files.is_none() || self.gossip.obstacle().is_none() {
            self.registry.publish(out);
        }
    }

    fn receive(&mut self, response: StoreResponse, out: &mut Out<Self>) {
        match response {
            StoreResponse::Claimed(revision, stored) => {
                self.registry.publisher.succeed(revision, out);
                if let Some(files) = self.files.take() {
                    self.registry.recover(&stored, out);
                    self.registry.load(files, out);
                    out.indicate(Output::Recovered);
                }
                self.registry.compare(&stored);
                self.store_problems[0] = None;
            }
            StoreResponse::Written(revision) => self.registry.publisher.succeed(revision, out),
            StoreResponse::Failed(why) => {
                self.registry.publisher.fail();
                self.note_problem(0, why, out);
            }
            StoreResponse::Snapshot(revision, changes) => {
                if self.mutant != Some(Mutant::MergesSnapshot) {
                    self.registry.catalog.keep_only(&self.gossip.me().name);
                }
                self.guards.clear();
                self.apply(changes, |_| {});
                // The store may have been replaced while the agent could not follow it.
                if core::mem::replace(&mut self.has_catalog, true) {
                    self.registry.publisher.observe(u64::MAX);
                }
                self.store_problems[1] = None;
                out.indicate(Output::Changed(None));
                out.indicate(Output::Store(StoreRequest::Follow(Some(revision))));
            }
            StoreResponse::Changes(revision, changes) => {
                self.apply(changes, |service| out.indicate(Output::Changed(Some(service))));
                out.indicate(Output::Store(StoreRequest::Follow(Some(revision))));
            }
            StoreResponse::Interrupted(why) => {
                self.note_problem(1, why, out);
                out.indicate(Output::Store(StoreRequest::Follow(None)));
            }
        }
    }

    fn apply(&mut self, changes: Vec<Change>, mut changed: impl FnMut(String)) {
        for Change { agent, id, instance, revision } in changes {
            if agent == self.name() {
                self.registry.publisher.observe(revision);
            } else if !id.is_empty() {
                self.registry.catalog.set(&agent, &id, instance, &mut changed);
            } else if revision > 0 {
                self.guards.insert(agent, revision);
            } else {
                self.guards.remove(&agent);
            }
        }
    }

    fn note_problem(&mut self, index: usize, why: String, out: &mut Out<Self>) {
        if self.store_problem().is_none() {
            out.indicate(Output::Warning(format!("a request for the store has failed: {why}")));
        }
        self.store_problems[index] = Some(why);
    }
}
