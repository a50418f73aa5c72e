//! Simulated clients. They behave like ZooKeeper's libraries: they ping, give up on a silent node,
//! resume their sessions elsewhere, and restore their watches there.

mod reconfigs;

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use exhibit::Parameters;
use model::{NodeId, NodeSet, Random};
use replica::{Machine, ReplicatedCommand};
use served::{Connection, Input, Output};
use simulator::timed::MILLIS;
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Operation, Plan, Probes, Workload,
    operation_random,
};

use super::client::{Client, Link, stranger};
use super::history::History;
use super::operator::Operator;
use super::port::{Port, watched_znode};
use super::{Event, Indication, Tuning, audit, node_model, requests};
use crate::Database;
use crate::database::Command;
use crate::path::CONFIG;
use crate::request::{Request, Transaction, WatchKind};
use crate::response::{Error, Response, Zxid};
use crate::server::{Call, ConnectionId, Mutant, Reason, Reply, Settings};
use crate::window;

/// The timeout of each client's sessions, in milliseconds.
const TIMEOUTS: [u32; 5] = [900, 1_800, 2_700, 900, 900];

/// The number of clients that make requests. The others only ping, and are slow to leave their
/// nodes, so that they still ask one that is cut off.
const BUSY_CLIENTS: usize = 3;

/// The usual limit for the time between two steps of an operation: about a round trip.
const STEP_PAUSE: u64 = 12 * MILLIS;

/// The operation with the number n has this many steps, divided by n + 3.
const STEPS: u64 = 100;

/// The time between two requests for the journal, while clients are active.
const JOURNAL_INTERVAL: u64 = 200 * MILLIS;

/// The sizes of windows. Clients seldom fill the served one.
const WINDOWS: [u32; 4] = [window::SHARES, window::SHARES, 64, 4];

/// The numbers of steps after which the database's format rises. Some runs keep the first one.
const UPGRADES: [u64; 6] = [0, 0, 0, 0, 40, u64::MAX];

/// Clients with sessions and watches.
#[derive(Clone, Copy, Debug, Default)]
pub struct SessionClients;

/// The same clients, at ports that may have a bug, and at nodes whose settings may be known.
#[derive(Clone, Debug, Default)]
pub struct ConfiguredClients {
    pub mutant: Option<Mutant>,
    pub tuning: Option<Tuning>,
}

impl Workload<Input<Call>, Indication> for SessionClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Input<Call>>,
    ) -> Box<dyn Clients<Input<Call>, Indication> + 'a> {
        ConfiguredClients::default().clients(plan, draw)
    }

    fn check_history(&self, events: &[(u64, Event)]) -> HistoryVerdict {
        ConfiguredClients::default().check_history(events)
    }
}

impl Workload<Input<Call>, Indication> for ConfiguredClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        _: DrawRequest<'a, Input<Call>>,
    ) -> Box<dyn Clients<Input<Call>, Indication> + 'a> {
        let tuning = self.tuning.clone().map(|it| drawn(it, plan));
        Box::new(Run {
            seed: plan.seed,
            settle: plan.settle,
            heal: plan.heal,
            mutant: self.mutant,
            settings: tuning.as_ref().map(Tuning::settings),
            reports_connections: tuning.is_some_and(|it| !it.sync_limit.is_zero()),
            writes_huge_data: Random::child(plan.seed, "huge").chance(1, 24),
            window: WINDOWS
                [Random::child(plan.seed, "window").below(WINDOWS.len() as u64) as usize],
            steps_to_upgrade: UPGRADES
                [Random::child(plan.seed, "upgrade").below(UPGRADES.len() as u64) as usize],
            is_quiet: plan.quiet,
            operations: steps(plan).into(),
            // A removed node that is never told so would not come to rest.
            reconfigures: !plan.quiet && Random::child(plan.seed, "reconfig").chance(3, 4),
            operator: Operator::new(plan.core),
            clients: TIMEOUTS.map(|timeout| Client { timeout, ..Client::default() }),
            ..Run::default()
        })
    }

    fn check_history(&self, events: &[(u64, Event)]) -> HistoryVerdict {
        verdict(check(events, &[], None))
    }
}

/// Returns the parameters of the nodes in one run.
fn drawn(mut tuning: Tuning, plan: &Plan) -> Tuning {
    for (name, value) in &plan.parameters {
        tuning.set(name, value).transpose().expect("A run draws only valid parameters.");
    }
    tuning
}

fn check(
    events: &[(u64, Event)],
    refused: &[u64],
    settings: Option<&Settings>,
) -> Result<(), String> {
    let mut history = History::default();
    events.iter().for_each(|(time, event)| history.record(*time, event));
    history.check()?;
    audit::check(events, refused)?;
    settings.map_or(Ok(()), |settings| node_model::check(events, settings))
}

fn verdict(checked: Result<(), String>) -> HistoryVerdict {
    checked.map_or_else(HistoryVerdict::Violated, |()| HistoryVerdict::Holds)
}

/// Divides each operation of a plan into steps that follow each other closely.
fn steps(plan: &Plan) -> Vec<Operation> {
    let mut steps = Vec::new();
    for operation in &plan.operations {
        let mut random = operation_random(plan.seed, operation.count);
        let mut at = operation.at;
        for step in 0..(STEPS / (operation.count + 3)).max(1) {
            steps.push(Operation { at, count: operation.count * STEPS + step, ..*operation });
            let pause = if random.chance(1, 8) { 50 * STEP_PAUSE } else { STEP_PAUSE };
            at += random.below(pause);
        }
    }
    steps.sort_by_key(|step| step.at);
    steps
}

/// The clients of one run.
#[derive(Default)]
struct Run {
    seed: u64,
    settle: u64,
    mutant: Option<Mutant>,
    settings: Option<Settings>,
    /// Whether the nodes wait longer for connected peers, and those that they take for such.
    reports_connections: bool,
    connected: NodeSet,
    window: u32,
    steps_to_upgrade: u64,
    has_asked_for_upgrade: bool,
    /// Whether a client has yet to fill a part of a snapshot with one write.
    writes_huge_data: bool,
    /// The state whose backup has begun last.
    backup: Option<(NodeId, Zxid)>,
    is_quiet: bool,
    operations: VecDeque<Operation>,
    probes: Option<Probes>,
    clients: [Client; TIMEOUTS.len()],
    /// The calls that are sent next.
    queue: VecDeque<(NodeId, Input<Call>)>,
    /// The last number of a call. A connection has the number of its first call.
    last_id: u64,
    events: Vec<(u64, Event)>,
    /// The entries of the journal that have arrived, and the time of the last request for more.
    journal_length: u64,
    journal_asked: u64,
    reconfigures: bool,
    operator: Operator,
    /// The leader that each node knows.
    leaders: BTreeMap<NodeId, NodeId>,
    /// The calls that have begun a plan whose client has got an error.
    refused: Vec<u64>,
    /// The first violation at a port.
    violation: Option<String>,
    /// The nodes that are up and not removed.
    up: NodeSet,
    /// The removed nodes that were told to stop since their last crash.
    stopped: NodeSet,
    /// Those that have learned of their removal from a peer.
    warned: NodeSet,
    /// The time at which faults heal. A later call of `healed` begins a lasting fault.
    heal: u64,
    is_impaired: bool,
    is_healed: bool,
    has_written_since_healing: bool,
}

impl Run {
    fn call(&mut self, node: NodeId, call: impl FnOnce(u64) -> Call) -> u64 {
        self.last_id += 1;
        self.queue.push_back((node, Input::Call { id: self.last_id, call: call(self.last_id) }));
        self.last_id
    }

    /// Tells these nodes that they are connected. As with TCP, a crash closes a connection at once,
    /// and a partition does not.
    fn report_connections(&mut self, nodes: NodeSet) {
        if !self.reports_connections || std::mem::replace(&mut self.connected, nodes) == nodes {
            return;
        }
        for node in nodes.iter() {
            let others = nodes.iter().filter(|other| *other != node).collect();
            self.queue.push_back((node, Input::Connection(Connection::Connected(others))));
        }
    }

    fn send(&mut self, client: usize, request: Request) {
        if let Some(link) = &mut self.clients[client].link
            && link.is_open
        {
            link.port.write(request);
            self.read_requests(client);
        }
    }

    /// Passes as many requests of a client to its node as the port takes.
    fn read_requests(&mut self, client: usize) {
        let Some(link) = &mut self.clients[client].link else { return };
        // The time of day sometimes goes back, as between two nodes.
        while let Some(call) = link.port.read(((self.last_id + 1) ^ 0x1f) as i64) {
            self.last_id += 1;
            match &mut link.port.reconfig {
                Some(reconfig) => _ = reconfig.awaited.insert(self.last_id),
                None => link.calls.push_back((self.last_id, watched_znode(&call))),
            }
            self.queue.push_back((link.node, Input::Call { id: self.last_id, call }));
        }
        self.violation = self.violation.take().or(link.port.check_flow().err());
    }

    /// Connects a client to a node. Its old node may learn of that, or not.
    fn reconnect(&mut self, now: u64, client: usize, up: NodeSet, random: &mut Random) {
        if let Some(old) = self.clients[client].link.take().filter(|_| random.chance(1, 2)) {
            self.call(old.node, |_| Call::Inspect(false));
            self.call(old.node, |_| Call::Disconnect(old.id));
        }
        let timeout = self.clients[client].timeout;
        self.clients[client].wakes_at = Some(now + u64::from(timeout) * MILLIS / 3);
        let Some(node) = up.iter().nth(random.below(up.len().max(1) as u64) as usize) else {
            return;
        };
        let timeout = if random.chance(1, 4) { TIMEOUTS[0] } else { timeout };
        let greeting = self.clients[client].greeting(client as u8, timeout, random);
        if random.chance(1, 8) {
            self.call(node, |id| Call::Connect(id, stranger(greeting.clone(), random).into()));
        }
        let id = self.call(node, |id| Call::Connect(id, greeting.into()));
        let calls = VecDeque::from([(id, None)]);
        let port = Port::new(node, id, self.window, self.mutant);
        self.clients[client].link =
            Some(Link { node, id, is_open: false, heard: now, calls, port });
    }

    /// Pings, or tries another node after two thirds of the timeout without a response.
    fn wake(&mut self, now: u64, client: usize, up: NodeSet) {
        let third = u64::from(self.clients[client].timeout) * MILLIS / 3;
        let patience = if client < BUSY_CLIENTS { 2 * third } else { 8 * third };
        match &self.clients[client].link {
            Some(link) if link.is_open && now < link.heard + patience => {
                self.clients[client].wakes_at = Some(now + third);
                self.send(client, Request::Ping);
            }
            _ => self.reconnect(now, client, up, &mut operation_random(self.seed, now)),
        }
    }

    /// Does what the operation with this number is.
    fn operate(&mut self, now: u64, up: NodeSet, count: u64) {
        let random = &mut operation_random(self.seed, count);
        self.steps_to_upgrade = self.steps_to_upgrade.saturating_sub(1);
        for idle in BUSY_CLIENTS..TIMEOUTS.len() {
            if self.clients[idle].wakes_at.is_none() {
                self.reconnect(now, idle, up, random);
            }
        }
        let client = random.below(BUSY_CLIENTS as u64) as usize;
        match random.below(64) {
            _ if self.clients[client].wakes_at.is_none() => self.reconnect(now, client, up, random),
            0 => {
                self.send(client, Request::Transaction(Transaction::Close));
                self.send(client, requests::draw(self.clients[client].seen, random));
            }
            1 => self.clients[client].forget_session(), // It dies without a word.
            2..6 => self.reconnect(now, client, up, random),
            6 => {
                // The node gives up the calls that have waited for too long.
                let before = self.last_id.saturating_sub(random.below(20));
                let node = self.clients[client].link.as_ref().map(|link| link.node);
                if let Some(node) = node {
                    self.queue.push_back((node, Input::Forget { before }));
                    self.call(node, |_| Call::Inspect(false));
                }
            }
            11 => self.inspect(up, random),
            12 if std::mem::take(&mut self.writes_huge_data) => {
                self.send(client, requests::huge_write());
            }
            7..11 if self.reconfigures => self.reconfigure(client, random),
            12..46 => {
                for _ in 0..=random.below(6) {
                    self.send(client, requests::draw(self.clients[client].seen, random));
                }
            }
            _ => {
                for part in 0..=random.below(4) {
                    let request = self.clients[client].draw(format!("{count}.{part}"), random);
                    self.send(client, request);
                }
            }
        }
    }

    /// Asks any node for its state, or for a backup. A slow backup retries its first part.
    fn inspect(&mut self, up: NodeSet, random: &mut Random) {
        let Some(node) = up.iter().nth(random.below(up.len().max(1) as u64) as usize) else {
            return;
        };
        self.call(node, |_| Call::Inspect(false));
        match (random.below(4), self.backup) {
            (0, _) => _ = self.call(node, |_| Call::Export(None)),
            (1, Some((node, zxid))) => {
                self.call(node, |_| Call::Export(Some((zxid, Bytes::new()))));
            }
            _ => {}
        }
    }

    /// Ends a connection at its port.
    fn disconnect(&mut self, now: u64, client: usize) {
        if let Some(&Link { node, id, .. }) = self.clients[client].link.as_ref() {
            self.call(node, |_| Call::Disconnect(id));
        }
        self.clients[client].lose_link(now);
    }

    /// Fetches the journal, after any reply of a node.
    fn follow(&mut self, now: u64, node: NodeId, reply: &Reply) {
        match reply {
            Reply::Journal(first, entries) => {
                for entry in entries.iter().skip((self.journal_length - first) as usize) {
                    self.operator.follow(&entry.command);
                    self.journal_length += 1;
                    if Database::weight(&entry.command) > requests::HUGE.len() {
                        self.call(node, |_| Call::Export(None));
                    }
                }
            }
            Reply::Export(Some(export)) => {
                // A retry may thus meet the state of a later backup.
                if self.backup.is_none() || export.zxid % 2 == 0 {
                    self.backup = Some((node, export.zxid));
                }
                if let Some(next) = export.next.clone() {
                    self.call(node, |_| Call::Export(Some((export.zxid, next))));
                }
            }
            Reply::Overview(overview) if !overview.is_upgraded && self.steps_to_upgrade == 0 => {
                self.upgrade(node);
            }
            Reply::Connected(_) if self.steps_to_upgrade == 0 && !self.has_asked_for_upgrade => {
                self.upgrade(node);
            }
            Reply::Response(_, outcome) => {
                self.operator.observe(outcome);
                if now >= self.journal_asked + JOURNAL_INTERVAL {
                    self.journal_asked = now;
                    self.poll(node);
                }
            }
            _ => {}
        }
    }

    fn upgrade(&mut self, node: NodeId) {
        self.has_asked_for_upgrade = true;
        let command = ReplicatedCommand::Machine(Command::Upgrade);
        self.call(node, |_| replica::Operation::Update(command).into());
    }

    fn poll(&mut self, node: NodeId) {
        // The overlap compares this node with the previous one.
        let journal = Call::Journal(self.journal_length.saturating_sub(1));
        for call in [journal, Call::Inspect(false)].into_iter().chain(self.operator.poll()) {
            self.call(node, |_| call);
        }
    }

    fn receive(&mut self, now: u64, node: NodeId, id: u64, reply: &Reply) {
        let awaits = |it: &Link| it.node == node && it.calls.front().is_some_and(|it| it.0 == id);
        let Some(index) = self.clients.iter().position(|it| it.link.as_ref().is_some_and(awaits))
        else {
            return;
        };
        let client = &mut self.clients[index];
        let Some(link) = &mut client.link else { return };
        let watched = link.calls.pop_front().and_then(|(_, watched)| watched);
        link.heard = now;
        match reply {
            Reply::Connected(welcome) => {
                link.is_open = true;
                // No other node knows a session that has begun without a leader.
                if !welcome.is_read_only {
                    client.session = welcome.session;
                }
                let watches = client.watches.iter().map(|path| (path.clone(), WatchKind::Data));
                let restore = Request::RestoreWatches(client.seen, watches.collect());
                self.send(index, restore);
            }
            Reply::Response(zxid, outcome) => {
                client.seen = *zxid;
                link.port.respond();
                match watched {
                    Some(path) if path == CONFIG => link.port.watches_config = outcome.is_ok(),
                    Some(path) if outcome.is_ok() => _ = client.watches.insert(path),
                    _ => {}
                }
                if let Ok(Response::Data(_, stat)) = outcome {
                    client.version = stat.version;
                }
                if let Ok(Response::Stat(stat) | Response::Created(_, stat)) = outcome {
                    self.has_written_since_healing |= stat.mzxid == *zxid && self.is_healed;
                }
                // A full node refuses a write through the log.
                self.has_written_since_healing |=
                    *outcome == Err(Error::QuotaExceeded) && self.is_healed;
                self.read_requests(index);
            }
            _ => {}
        }
    }

    fn clients_at(
        &mut self,
        node: NodeId,
        ids: &[ConnectionId],
    ) -> impl Iterator<Item = &mut Client> {
        let is_meant = move |link: &Link| link.node == node && ids.contains(&link.id);
        self.clients.iter_mut().filter(move |client| client.link.as_ref().is_some_and(is_meant))
    }
}

impl Clients<Input<Call>, Indication> for Run {
    fn next(&self) -> Option<u64> {
        let operation = self.operations.front().map(|operation| operation.at);
        let wakes = self.clients.iter().flat_map(|client| [client.wakes_at, client.polls_at()]);
        let queued = (!self.queue.is_empty()).then_some(0);
        wakes.chain([operation, self.probes.as_ref().map(Probes::next), queued]).flatten().min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Input<Call>)> {
        self.report_connections(up);
        // A removed server is stopped once it has responded to the `reconfig` of its own client.
        let is_carrying = |node| self.clients.iter().any(|it| it.reconfigures_at(node));
        self.up =
            up.iter().filter(|it| !self.operator.is_removed(*it) || is_carrying(*it)).collect();
        if let Some(node) =
            up.iter().find(|it| !self.up.contains(*it) && !self.stopped.contains(*it))
        {
            self.stopped.insert(node);
            return Some((node, Input::Stop));
        }
        let is_unaware = |it: &NodeId| self.operator.is_removed(*it) && !self.warned.contains(*it);
        if let Some(node) = self.up.iter().find(is_unaware)
            && let Some(peer) = up.iter().find(|it| !self.operator.is_removed(*it))
        {
            self.warned.insert(node);
            return Some((node, Input::Connection(Connection::RemovedBy(peer))));
        }
        let up = self.up;
        loop {
            let is_due = |client: &Client| client.wakes_at.is_some_and(|time| time <= now);
            let must_poll = |client: &Client| client.polls_at().is_some_and(|time| time <= now);
            if let Some((node, input)) = self.queue.pop_front() {
                if up.contains(node) {
                    self.events.push((now, InterfaceEvent::Request(node, input.clone())));
                    return Some((node, input));
                }
            } else if let Some(client) = self.clients.iter().position(is_due) {
                self.wake(now, client, up);
            } else if let Some(client) = self.clients.iter().position(must_poll) {
                self.ask_witnesses(now, client);
            } else if let Some(operation) = self.operations.pop_front_if(|next| next.at <= now) {
                self.operate(now, up, operation.count);
            } else {
                let (_, count) = self.probes.as_mut()?.due(now)?;
                self.operate(now, up, count);
            }
        }
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, now: u64, event: Event) {
        self.events.push((now, event.clone()));
        match event {
            InterfaceEvent::Indication(node, Output::Reply { id, reply }) => {
                self.follow(now, node, &reply);
                self.receive(now, node, id, &reply);
                self.carry(now, id, &reply);
            }
            InterfaceEvent::Indication(node, Output::Leader { leader, .. }) => {
                self.leaders.remove(&node);
                self.leaders.extend(leader.map(|leader| (node, leader)));
                if leader == Some(node) {
                    self.begin_last_plan(node);
                }
            }
            InterfaceEvent::Indication(node, Output::Notice(Reply::Event(ids, event))) => {
                if event.path == CONFIG {
                    self.poll(node);
                }
                self.clients_at(node, &ids).for_each(|it| it.fire_watch(&event.path));
            }
            InterfaceEvent::Indication(node, Output::Notice(Reply::Closed(id, reason))) => {
                self.clients_at(node, &[id]).for_each(|client| match reason {
                    Reason::Expired => client.forget_session(),
                    _ => client.lose_link(now),
                });
            }
            InterfaceEvent::Crash(node) => {
                self.report_connections(self.connected.iter().filter(|it| *it != node).collect());
                self.stopped.remove(node);
                self.queue.retain(|(to, ..)| *to != node);
                let is_there =
                    |it: &&mut Client| it.link.as_ref().is_some_and(|it| it.node == node);
                self.clients.iter_mut().filter(is_there).for_each(|client| client.lose_link(now));
            }
            _ => {}
        }
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.is_healed = true;
        self.has_written_since_healing = false;
        self.is_impaired = now > self.heal;
        self.operator.set_core(core);
        if self.is_quiet {
            self.operations.clear();
            self.clients.iter_mut().for_each(Client::forget_session);
        } else {
            self.probes = Some(Probes::new(now, core, self.settle / 2));
        }
    }

    fn settled(&self) -> Result<(), String> {
        // Two voters cannot spare their link. Without a lasting fault, the core has a majority.
        if self.is_impaired && self.operator.lacks_majority() {
            return Ok(());
        }
        if !self.has_written_since_healing && !self.is_quiet {
            return Err("No write has succeeded since faults healed.".into());
        }
        if self.operator.awaits_change() {
            return Err("A reconfig was decided, and does not end.".into());
        }
        Ok(())
    }

    fn check_history(&self) -> HistoryVerdict {
        let check = || check(&self.events, &self.refused, self.settings.as_ref());
        verdict(self.violation.clone().map_or_else(check, Err))
    }
}
