//! The agent: it joins the group, claims its keys, follows the catalogue, and then serves.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;
use core::time::Duration;

use model::{Never, NodeId, Out, Process};
use protocols_detector::swim;

use crate::catalog::Catalog;
use crate::gossip::{Entry, Gossip, Member, State};
use crate::instance::{CONFIGURED_NODE, Health, Instance, Revisions};
use crate::interface::{Change, Input, Mutant, Output, Reply, StoreRequest, StoreResponse, Timer};
use crate::registry::Registry;
use crate::revisions::Creations;
use crate::shared::{LIVENESS, Reaper, Replica, Session, Update};

/// The periods that a live agent has to write the instances again that the store has lost: 12 s by
/// default, for a timeout at each of three nodes, a claim and a write.
const REPAIR_PERIODS: u64 = 30;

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
    /// The time for which the store may lack the new output of a check.
    pub update_interval: Duration,
}

/// An agent. It sends no messages of the model: its peers have addresses, not numbers.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Agent {
    mutant: Option<Mutant>,
    gossip: Gossip,
    pub(crate) registry: Registry,
    /// The instances of the files, until the agent has read its registrations back.
    files: Option<Vec<Instance>>,
    /// Whether its copy has ever had the whole catalogue.
    has_catalog: bool,
    /// The revision of each other agent's guard.
    guards: BTreeMap<String, u64>,
    creations: Creations,
    /// The agents whose guards say that they have left.
    departed: BTreeSet<String>,
    /// The agent and the ID of each instance that the store has lost, with the periods for which it
    /// stays in the copy.
    lost: BTreeMap<(String, String), u64>,
    /// Why the last write has failed, and why the catalogue cannot be followed.
    store_problems: [Option<String>; 2],
    shared: Replica,
    pub(crate) reaper: Reaper,
}

/// An instance as one agent sees it.
#[derive(Clone, Copy, Debug)]
pub struct Located<'a> {
    /// The name of its agent, or of its external node.
    pub agent: &'a str,
    /// The IP address of that node, if it is known.
    pub host: Option<IpAddr>,
    /// The address of that external node, which may be the name of a host.
    pub external: Option<&'a str>,
    /// The instance.
    pub instance: &'a Instance,
    /// The worst result of its own and its node's checks. It is critical if its agent is not alive.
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
            Input::Call(call, _) if self.files.is_some() || self.gossip.has_left() => {
                out.indicate(Output::Reply(call, Reply::NotReady));
            }
            Input::Call(call, command) => self.registry.execute(call, command, out),
            Input::Files(files) if self.files.is_some() => self.files = Some(files),
            Input::Files(files) => self.registry.load(files, out),
            Input::Packet(from, messages) => self.gossip.receive(from, messages, out),
            Input::List(list) => self.merge(list, out),
            Input::Probed(check, health, why) => self.registry.count_probe(check, health, why, out),
            Input::Store(response) => self.receive(response, out),
            Input::Leave => self.leave(out),
            Input::Shared(update) => self.update_shared(update, out),
        }
        self.review_own_checks(out);
        self.publish(out);
    }

    fn message(&mut self, _: NodeId, message: Never, _: &mut Out<Self>) {
        match message {}
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        if timer == Timer::Swim(swim::Timer::Period) && self.has_catalog {
            self.clean_up(out);
            self.reap(|reaper, agent| reaper.review_agents(agent, out));
        }
        match timer {
            Timer::Swim(timer) => self.gossip.timer(timer, out),
            Timer::Nack(number) => self.gossip.send_nack(number, out),
            Timer::Check(number) => self.registry.run_check(number, out),
            Timer::Deregister(number) => self.registry.expire(number, out),
            Timer::Outputs => self.registry.publish_outputs(),
            Timer::Store => self.registry.publisher.give_up(out),
            Timer::Chore(number) => self.reap(|reaper, agent| reaper.fire(agent, number, out)),
        }
        self.review_own_checks(out);
        self.publish(out);
    }
}

impl Agent {
    /// Returns an agent that knows nothing yet.
    pub fn new(settings: Settings, mutant: Option<Mutant>) -> Agent {
        Agent {
            mutant,
            registry: Registry::new(&settings.me, settings.update_interval, mutant),
            gossip: Gossip::new(settings),
            files: Some(Vec::new()),
            has_catalog: false,
            guards: BTreeMap::new(),
            creations: Creations::default(),
            departed: BTreeSet::new(),
            lost: BTreeMap::new(),
            store_problems: [None, None],
            shared: Replica::default(),
            reaper: Reaper::default(),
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

    /// Returns its copy of the sessions and the external nodes.
    pub fn shared(&self) -> &Replica {
        &self.shared
    }

    /// Returns whether a name is that of an agent which has neither left nor been removed.
    pub fn is_agent(&self, name: &str) -> bool {
        let member = self.gossip.find(name);
        // Gossip remembers a failed agent after an operator has removed its keys.
        let is_member =
            member.is_some_and(|(_, state)| state.is_live() || self.guards.contains_key(name));
        (is_member || self.catalog().has_agent(name)) && !self.has_left(name)
    }

    /// Returns the name of a node in its own case. A node with exactly this name comes first, and
    /// an unknown name stays as it is.
    pub fn node_name<'a>(&'a self, name: &'a str) -> &'a str {
        let external = self.shared.nodes();
        let members = self.gossip.members().map(|(member, _)| member.name.as_str());
        let all = members.chain(self.catalog().agents()).chain(external.keys().map(String::as_str));
        let mut alike = [name].into_iter().chain(all.filter(|it| it.eq_ignore_ascii_case(name)));
        alike.find(|it| self.is_agent(it) || external.contains_key(*it)).unwrap_or(name)
    }

    /// Returns the revisions of an agent's node. They never go back, even if it is removed and
    /// returns. That of its last change is 0 until the store has confirmed it.
    pub fn node_revisions(&self, agent: &str) -> Revisions {
        self.creations.of_node(agent, self.catalog().get(agent, CONFIGURED_NODE))
    }

    /// Prepares a new session, and checks what this agent knows of its node's checks.
    ///
    /// # Errors
    /// Returns the check that is missing or critical.
    pub fn admit(&self, mut session: Session) -> Result<Session, String> {
        session.is_external = !self.is_agent(&session.node);
        if session.is_external {
            return Ok(session);
        }
        let node = &session.node;
        session.check(|id| {
            if id == LIVENESS {
                return Some(self.liveness(node));
            }
            let mut checks = self.catalog().with_node(node).flat_map(|instance| &instance.checks);
            checks.find(|check| check.definition.id == id).map(|check| check.health)
        })?;
        Ok(session)
    }

    /// Returns what gossip says about an agent, as the result of a check.
    pub fn liveness(&self, agent: &str) -> Health {
        match self.gossip.find(agent) {
            Some((_, state)) if state.is_live() => Health::Passing,
            _ => Health::Critical,
        }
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

    /// Returns the earliest revision that a change can get which the store has not confirmed yet.
    pub fn next_revision(&self) -> u64 {
        self.registry.publisher.written() + 1
    }

    /// Returns whether it stops, and the store has not confirmed that yet.
    pub fn is_leaving(&self) -> bool {
        self.registry.publisher.is_leaving()
    }

    /// Returns whether an agent has stopped in good order. Its instances are then in no answer, but
    /// stay in the store for its return.
    pub fn has_left(&self, agent: &str) -> bool {
        match self.gossip.last_state(agent) {
            Some(State::Left) => true,
            Some(State::Alive | State::Suspected) => false,
            Some(State::Failed) | None => self.departed.contains(agent),
        }
    }

    /// Returns why it cannot say which of these instances are at least as healthy as `wanted`.
    ///
    /// An agent that gossip has never mentioned may be alive. Once the group has had time to find
    /// this one, an answer may leave such agents out, but not if it would then say "none".
    pub fn doubt<'a>(
        &self,
        instances: impl IntoIterator<Item = Located<'a>>,
        wanted: Health,
    ) -> Option<String> {
        let mut stranger = None;
        for Located { agent, instance, health, external, .. } in instances {
            if health <= wanted && !self.gossip.awaits_list() {
                return None;
            }
            if external.is_none() && instance.health() <= wanted && self.is_stranger(agent) {
                stranger = Some(agent);
            }
        }
        stranger.map(describe_stranger)
    }

    /// Returns why it cannot stand in for the others: they have instances, and it has met none.
    pub fn isolation(&self) -> Option<String> {
        if self.gossip.has_list() {
            return None;
        }
        self.catalog().agents().find(|agent| self.is_stranger(agent)).map(describe_stranger)
    }

    /// Checks that [`Input::Files`] could register all of these instances.
    ///
    /// # Errors
    /// Returns their conflict with the instances that clients have registered.
    pub fn check_files(&self, files: &[Instance]) -> Result<(), String> {
        self.registry.check_files(files)
    }

    /// Iterates over the services for which [`Agent::locate`] has instances, in lower case.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        let all = self.catalog().services().chain(self.shared.catalog().services());
        BTreeSet::from_iter(all).into_iter().filter(|service| self.locate(service).next().is_some())
    }

    /// Iterates over the instances of a service, healthy or not, unless their agents have left.
    pub fn locate(&self, service: &str) -> impl Iterator<Item = Located<'_>> + use<'_> {
        let present = self.catalog().of_service(service).filter(|(agent, _)| !self.has_left(agent));
        let at_agents = present.map(|(agent, instance)| {
            let member = self.gossip.find(agent);
            let is_alive = member.is_some_and(|(_, state)| state.is_live())
                || self.mutant == Some(Mutant::IgnoresFailures);
            let of_node = self.catalog().of_node(agent).map(Instance::health);
            let checked = of_node.fold(instance.health(), Health::max);
            let health = if is_alive { checked } else { Health::Critical };
            let host = member.map(|(it, _)| it.host());
            Located { agent, host, external: None, instance, health }
        });
        let external = self.shared.catalog().of_service(service).filter_map(|(agent, instance)| {
            let node = self.shared.nodes().get(agent)?;
            let health =
                node.checks.iter().map(|it| it.health).fold(instance.health(), Health::max);
            let host = node.address.parse().ok();
            Some(Located { agent, host, external: Some(&node.address), instance, health })
        });
        at_agents.chain(external)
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

    pub(crate) fn is_stranger(&self, agent: &str) -> bool {
        self.gossip.last_state(agent).is_none() && !self.departed.contains(agent)
    }

    pub(crate) fn has_recovered(&self) -> bool {
        self.files.is_none()
    }

    pub(crate) fn own_result(&self, check: &str) -> Option<Health> {
        self.registry.result(check)
    }

    fn reap(&mut self, review: impl FnOnce(&mut Reaper, &Agent)) {
        let mut reaper = core::mem::take(&mut self.reaper);
        review(&mut reaper, self);
        self.reaper = reaper;
    }

    fn review_own_checks(&mut self, out: &mut Out<Self>) {
        if core::mem::take(&mut self.registry.has_news) {
            self.reap(|reaper, agent| reaper.review_checks(agent, agent.name(), out));
        }
    }

    /// Applies one revision after another, so that a check which fails only briefly counts too.
    fn update_shared(&mut self, update: Update, out: &mut Out<Self>) {
        let groups = match &update {
            Update::Snapshot(rows) => {
                self.shared = Replica::default();
                out.indicate(Output::Changed(None));
                Vec::from([&rows[..]])
            }
            Update::Changes(rows) => rows.chunk_by(|a, b| a.revision == b.revision).collect(),
        };
        for rows in groups {
            for row in rows {
                self.shared.apply(row, |news| out.indicate(news));
            }
            for row in rows {
                self.reap(|reaper, agent| reaper.review_row(agent, row, out));
            }
        }
    }

    /// Merges a list. It may tell what has become of an agent that is no member any more.
    fn merge(&mut self, list: Vec<Entry>, out: &mut Out<Self>) {
        let is_news = list.iter().any(|Entry { member, state, .. }| {
            self.gossip.find(&member.name).is_none()
                && self.gossip.last_state(&member.name) != Some(*state)
                && self.catalog().has_agent(&member.name)
        });
        self.gossip.merge(list, out);
        if is_news {
            out.indicate(Output::Changed(None));
        }
    }

    fn leave(&mut self, out: &mut Out<Self>) {
        let owns_keys = self.files.is_none() && self.gossip.obstacle().is_none();
        let has_instances = self.catalog().with_node(self.name()).next().is_some();
        if owns_keys && (has_instances || self.unpublished() > 0) {
            self.registry.leave();
        }
        self.gossip.leave(out);
    }

    /// Drops the lost instances whose time is over, and the former members without instances.
    fn clean_up(&mut self, out: &mut Out<Self>) {
        let catalog = &mut self.registry.catalog;
        self.lost.retain(|(agent, id), periods| {
            *periods -= 1;
            if *periods == 0 {
                catalog.set(agent, id, None, |it| out.indicate(Output::changed(it)));
            }
            *periods > 0
        });
        self.gossip.retain_former(|agent| catalog.has_agent(agent));
    }

    /// Replaces the instances of all other agents. If the guard of a live one has gone back, the
    /// store has lost data, and that agent is about to write its instances again.
    fn install_snapshot(&mut self, revision: u64, changes: Vec<Change>) {
        let old = self.registry.catalog.clone();
        if self.mutant != Some(Mutant::MergesSnapshot) {
            self.registry.catalog.keep_only(&self.gossip.me().name);
        }
        let old_guards = core::mem::take(&mut self.guards);
        self.departed.clear();
        self.creations = Creations::at(revision);
        self.apply(revision, changes, |_| {});
        for agent in old.agents() {
            let is_live = self.gossip.last_state(agent).is_some_and(State::is_live);
            let will_repair = is_live && self.guards.get(agent) < old_guards.get(agent);
            for instance in old.with_node(agent) {
                let key = (agent.into(), instance.id.clone());
                let is_missing = self.catalog().get(agent, &instance.id).is_none();
                if is_missing && (will_repair || self.lost.contains_key(&key)) {
                    self.lost.entry(key).or_insert(REPAIR_PERIODS);
                    self.registry.catalog.set(agent, &instance.id, Some(instance.clone()), |_| {});
                }
            }
        }
    }

    /// Writes to the store, but not before the agent knows that nobody else has its name.
    fn publish(&mut self, out: &mut Out<Self>) {
        let has_recovered = self.files.is_none();
        assert!(has_recovered || self.unpublished() == 0, "An agent reads before it changes.");
        if has_recovered || self.gossip.obstacle().is_none() {
            self.registry.publish(out);
        }
    }

    fn receive(&mut self, response: StoreResponse, out: &mut Out<Self>) {
        match response {
            StoreResponse::Claimed(revision, stored) => {
                // An earlier run may have answered with any revision up to this one.
                let shown = if self.has_recovered() { self.next_revision() } else { revision };
                self.registry.publisher.succeed(revision, out);
                if let Some(files) = self.files.take() {
                    self.registry.recover(&stored, out);
                    self.registry.load(files, out);
                    out.indicate(Output::Recovered);
                }
                self.registry.compare(&stored, shown, out);
                self.store_problems[0] = None;
            }
            StoreResponse::Written(revision) => self.registry.succeed(revision, out),
            StoreResponse::Failed(why) => {
                self.registry.publisher.fail();
                self.note_problem(0, why, out);
            }
            StoreResponse::Snapshot(revision, changes) => {
                self.install_snapshot(revision, changes);
                // The store may have been replaced while the agent could not follow it.
                if core::mem::replace(&mut self.has_catalog, true) {
                    self.registry.publisher.observe(u64::MAX);
                }
                self.store_problems[1] = None;
                out.indicate(Output::Changed(None));
                out.indicate(Output::Store(StoreRequest::Follow(Some(revision))));
            }
            StoreResponse::Changes(revision, changes) => {
                self.apply(revision, changes, |news| out.indicate(news));
                out.indicate(Output::Store(StoreRequest::Follow(Some(revision))));
            }
            StoreResponse::Interrupted(why) => {
                self.note_problem(1, why, out);
                out.indicate(Output::Store(StoreRequest::Follow(None)));
            }
        }
    }

    /// Applies the changes up to a revision. `notify` gets the news of the answers that may differ.
    fn apply(&mut self, reached: u64, changes: Vec<Change>, mut notify: impl FnMut(Output)) {
        for Change { agent, id, instance, revision, has_left, created } in changes {
            let is_removed = revision == 0;
            if is_removed {
                self.creations.remove(&agent, reached);
                notify(Output::Changed(None));
            } else if id.is_empty() && self.creations.add(&agent, created) {
                notify(Output::Changed(None));
            }
            if agent == self.name() {
                self.registry.publisher.observe(revision);
                continue;
            }
            if !id.is_empty() {
                self.registry.catalog.set(&agent, &id, instance, |it| notify(Output::changed(it)));
                self.lost.remove(&(agent, id));
                continue;
            }
            if self.departed.remove(&agent) != has_left {
                notify(Output::Changed(None));
            }
            if has_left {
                self.departed.insert(agent.clone());
            }
            if is_removed {
                self.guards.remove(&agent);
            } else {
                self.guards.insert(agent, revision);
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

fn describe_stranger(agent: &str) -> String {
    format!(
        "this agent does not know whether {agent} is alive: give it a member in --join, or run \
         `synod-mesh members --remove {agent}` if that one is gone"
    )
}
