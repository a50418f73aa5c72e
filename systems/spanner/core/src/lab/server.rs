//! A node with what its program adds: connections to peers, and a disk that can be emptied.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use model::{Choices, Effect, Moment, NodeId, Out, Process, Random};
use protocols_order::raft;
use served::{Connection, Exit, Input, Output, Peers, Served, Version};
use simulator::timed::MILLIS;
use spanner_keys::Timestamp;

use super::audit::{Audit, Reign, check_version};
use super::calls::Caller;
use super::deployment::Deployment;
use super::disk::{Drive, are_equal};
use super::disturbance::Disturbed;
use super::interface::{Members, Message, Record, Request, Response, Timer};
use super::pace::Pace;
use super::races::Races;
use super::script::{Id, Outcome, keys_of};
use super::session::Session;
use super::{entries, leader_rehearsals, node_rehearsals};
use crate::{Counts, Node, Range, RangeId};

/// The steps with records after which a running node writes a checkpoint. The simulator does that
/// only at a crash, so no record of the same start would follow one.
const SAVES_PER_CHECKPOINT: u64 = 61;

/// A simulated computer, which runs at most one member at a time.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server {
    pub(super) deployment: Deployment,
    /// The members that the owner of the disk has joined, unless it is a founder.
    pub(super) joined: Option<Members>,
    /// The owner of the disk.
    pub(super) node: Option<Node>,
    pub(super) drive: Drive,
    pub(super) has_exited: bool,
    /// The time at which the program ends, whatever its node does.
    stop_at: Option<Moment>,
    peers: Peers,
    /// The members that have sent to it since its peers changed. It connects back to them, because
    /// one that it does not know yet may be the leader.
    callers: BTreeSet<NodeId>,
    pub(super) sessions: BTreeMap<Id, Session>,
    /// The calls in flight, by their numbers.
    pub(super) calls: BTreeMap<u64, Caller>,
    pub(super) last_call: u64,
    /// The time up to which its sessions know the fences.
    pub(super) known: Timestamp,
    pub(super) disturbed: Option<Disturbed>,
    pub(super) races: Races,
    /// Whether it drops the ceilings of TrueTime. A node saves them as long as it runs, and they
    /// would hide any other record that it saves at rest.
    pub(super) is_resting: bool,
    /// The milliseconds by which its time of day is ahead of the simulator's.
    pub(super) clock_error: i32,
    /// Whether its jobs are no longer slow.
    pub(super) has_healed: bool,
    pub(super) pace: Pace,
    pub(super) audit: Audit,
    /// The counts of its node before the last flush.
    pub(super) flushed: Counts,
    /// The leaderships of which it has told the clients.
    reigns: BTreeMap<RangeId, Reign>,
    /// The steps in which its node has saved records since the last checkpoint.
    saves: u64,
}

impl Server {
    pub(super) fn new(deployment: Deployment) -> Server {
        Server {
            node: deployment.founder(),
            deployment,
            joined: None,
            drive: Drive::default(),
            has_exited: false,
            stop_at: None,
            peers: Peers::default(),
            callers: BTreeSet::new(),
            sessions: BTreeMap::new(),
            calls: BTreeMap::new(),
            last_call: 0,
            known: Timestamp::default(),
            disturbed: None,
            races: Races::default(),
            is_resting: false,
            clock_error: 0,
            has_healed: false,
            pace: Pace::default(),
            audit: Audit::default(),
            flushed: Counts::default(),
            reigns: BTreeMap::new(),
            saves: 0,
        }
    }

    /// Returns the node, if it runs.
    pub(super) fn running(&self) -> Option<&Node> {
        self.node.as_ref().filter(|_| !self.has_exited)
    }

    /// Runs a handler of the node, and then all that follows from its outputs.
    pub(super) fn with_node(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut Node, &mut Out<Node>),
    ) {
        let Some(node) = self.node.as_mut().filter(|_| !self.has_exited) else { return };
        let mut child = Out::new(mem::replace(out.choices(), Choices::Seeded(Random::new(0))));
        child.set_now(out.now());
        let error = i64::from(self.clock_error) * MILLIS as i64;
        child.set_time_of_day(Moment(out.time_of_day().0.saturating_add_signed(error)));
        run(node, &mut child);
        mem::swap(out.choices(), child.choices());
        let me = node.member.id();
        self.audit.note_leaders(node);
        for output in self.carry_out(me, child, out) {
            match output {
                Output::Reply { id, reply } => self.take_reply(id, Some(reply), out),
                Output::Unknown { id } => self.take_reply(id, None, out),
                Output::Peers(Peers { members, .. }) => {
                    let connected = members.iter().map(|peer| peer.member).collect();
                    self.report(Connection::Connected(connected), out);
                }
                Output::Exit(Exit::Stopped) => self.stop_for_restart(me, out),
                Output::Exit(_) => self.stop(out),
                _ => {}
            }
        }
    }

    /// Passes the effects of a member on, and returns its outputs.
    fn carry_out(
        &mut self,
        me: NodeId,
        mut child: Out<Node>,
        out: &mut Out<Self>,
    ) -> Vec<<Node as Process>::Indication> {
        let effects = Vec::from_iter(child.drain());
        for effect in &effects {
            if let Effect::Send(to, message) = effect {
                self.observe_sent(*to, message, out);
            }
            if let Effect::SendDurable(_, crate::Message::Unlinked(_)) = effect {
                self.drive.note_unlinked(self.node.as_ref().expect("A node has sent it."));
            }
            if let Effect::Indicate(Output::Reply { id, reply }) = effect {
                let node = self.node.as_ref().expect("A node has replied.");
                if let Err(why) = self.audit.check_reply(node, out.now(), *id, reply) {
                    out.indicate(Response::Misstates(format!("{me} replies to #{id}, but {why}.")));
                }
            }
            if let Effect::Save(crate::Record::Ranges(groups::Record::Raft(id, record))) = effect
                && matches!(record, raft::Record::Entries { .. })
            {
                self.observe_entries(*id, out);
            }
            if let Effect::Indicate(Output::Peers(peers)) = effect {
                self.peers = peers.clone();
                self.callers.clear();
            }
        }
        let has_saved = effects.iter().any(|effect| matches!(effect, Effect::Save(_)));
        let is_peer = |to| {
            to == me
                || self.callers.contains(&to)
                || self.peers.members.iter().any(|peer| peer.member == to)
        };
        let (address, mut outputs) = (|to| self.deployment.address_of(to), Vec::new());
        for effect in effects {
            match effect {
                // A served node has connections only to its peers.
                Effect::Send(to, _) | Effect::SendDurable(to, _) if !is_peer(to) => {}
                Effect::Send(to, it) => out.send(address(to), Message::Node(me, to, it)),
                Effect::SendDurable(to, it) => {
                    out.send_durable(address(to), Message::Node(me, to, it));
                }
                Effect::Save(crate::Record::Clock(_)) if self.is_resting => {}
                Effect::Save(record) => out.save(Record::Node(record)),
                Effect::Set(timer, range) => out.set(Timer::Node(me, timer), range),
                Effect::Cancel(timer) => out.cancel(Timer::Node(me, timer)),
                Effect::Indicate(output) => outputs.push(output),
            }
        }
        if has_saved {
            self.saves += 1;
            self.time_sync(out);
        }
        outputs
    }

    /// Checks a message of the node, and tells the clients of each new leader, split and merge.
    fn observe_sent(&mut self, to: NodeId, message: &crate::Message, out: &mut Out<Self>) {
        let node = self.node.as_ref().expect("A node has sent it.");
        let mut verdict = check_version(node, message);
        if !self.deployment.is_served {
            verdict = verdict.and(self.audit.check_rows((node, &self.drive), to, message));
        }
        let statement = self.audit.check_sent((node, &self.drive), &self.sessions, to, message);
        if let Err(why) = verdict.and(statement) {
            out.indicate(Response::Misstates(format!(
                "{} sends `{message}`, but {why}.",
                node.local.me
            )));
        }
        if let crate::Message::Routes(routes) = message {
            for route in routes {
                if self.reigns.insert(route.range, route.version()) != Some(route.version()) {
                    out.indicate(Response::Leads(keys_of(&route.span)));
                }
            }
        }
    }

    /// Checks the entries that the node has saved, if it has appended them itself.
    fn observe_entries(&self, id: RangeId, out: &mut Out<Self>) {
        let node = self.node.as_ref().expect("A node has saved them.");
        if !self.deployment.is_served
            && node.leaders.contains_key(&id)
            && let Some(group) = node.groups.get(id)
            && let Err(why) = entries::check(node, &self.audit, group, out.now())
                .and_then(|()| leader_rehearsals::rehearse(node, &self.drive, id))
        {
            out.indicate(Response::Misstates(why));
        }
    }

    fn tick(&mut self, out: &mut Out<Self>) {
        if let Some(node) = self.running()
            && !self.deployment.is_served
            && !self.is_resting
            && let Err(why) = node_rehearsals::rehearse_old_routes(node)
                .and_then(|()| node_rehearsals::rehearse_stale_read(node, &self.drive))
        {
            out.indicate(Response::Misstates(format!(
                "In a rehearsal at {}, {why}.",
                node.local.me
            )));
        }
        let odds = self.deployment.upgrades;
        let is_behind = self.running().is_some_and(|node| node.local.version < Version::CURRENT);
        if is_behind && odds > 0 && out.choose(odds) == odds - 1 {
            self.report(Connection::Reached(Version::CURRENT), out);
        }
        let holding = self.running().filter(|node| node.gateway.hold().is_some());
        let horizons = holding.map(entries::horizons);
        self.with_node(out, |node, out| node.timer(crate::Timer::Tick, out));
        if let Some((node, before)) = self.running().zip(horizons)
            && let Err(why) = entries::check_hold(node, &before)
        {
            out.indicate(Response::Misstates(why));
        }
    }

    fn report(&mut self, connection: Connection, out: &mut Out<Self>) {
        self.with_node(out, |node, out| node.request(Input::Connection(connection), out));
    }

    /// Asks the node to hand its duties over and exit, as the program does on a signal.
    pub(super) fn begin_stop(&mut self, out: &mut Out<Self>) {
        if self.running().is_some() && self.stop_at.is_none() {
            self.stop_at = Some(out.now() + Node::STOP_TIME);
            self.with_node(out, |node, out| node.request(Input::Stop, out));
        }
    }

    /// Ends the program, and starts it again once its log is durable.
    fn stop_for_restart(&mut self, member: NodeId, out: &mut Out<Self>) {
        self.stop(out);
        out.send_durable(self.deployment.address, Message::Stopped(member));
    }

    /// Ends the program. Its clients lose their connections.
    fn stop(&mut self, out: &mut Out<Self>) {
        self.has_exited = true;
        self.stop_at = None;
        for id in mem::take(&mut self.sessions).into_keys() {
            out.indicate(Response::Ended(id, Outcome::Unknown));
        }
        for caller in mem::take(&mut self.calls).into_values() {
            caller.request().into_iter().for_each(|id| out.indicate(Response::Answer(id, false)));
        }
    }

    /// Replaces the owner of the disk, unless that was done before.
    pub(super) fn empty_disk(&mut self, id: Id, joined: Option<Members>, out: &mut Out<Self>) {
        if joined.is_none() || joined != self.joined {
            self.stop(out);
            out.save(Record::Emptied(joined.clone()));
            self.recover(Record::Emptied(joined));
            // A crash that undoes this is harmless: the new member has nothing durable either.
            self.start_again(out);
        }
        out.send_durable(self.deployment.address, Message::Synced(id));
    }

    /// Starts a member again that has stopped, unless its disk was emptied since.
    fn restart(&mut self, member: NodeId, out: &mut Out<Self>) {
        let Some(old) = self.node.take_if(|node| self.has_exited && node.member.id() == member)
        else {
            return;
        };
        for record in
            [Record::Checkpoint].into_iter().chain(old.records().into_iter().map(Record::Node))
        {
            out.save(record.clone());
            self.recover(record);
        }
        self.drive.end_jobs();
        self.audit = Audit::default();
        self.start_again(out);
    }

    fn start_again(&mut self, out: &mut Out<Self>) {
        self.pace = Pace::default();
        self.has_exited = false;
        self.peers = Peers::default();
        self.start(out);
    }

    /// Replaces the log of the node by a checkpoint, if one is due.
    fn checkpoint(&mut self, out: &mut Out<Self>) {
        if self.saves < SAVES_PER_CHECKPOINT || self.is_resting {
            return;
        }
        let Some(records) = self.running().and_then(Served::checkpoint) else { return };
        out.save(Record::Checkpoint);
        let mut copy = self.first_node().expect("The disk has an owner.");
        for record in records {
            copy.recover(record.clone());
            out.save(Record::Node(record));
        }
        if !self.deployment.is_served && !self.has_states_of(&copy) {
            out.indicate(Response::Misstates(format!("A checkpoint changes {}.", copy.local.me)));
        }
        self.saves = 0;
    }

    /// Returns whether its node has the replicas and the incoming states of another one.
    fn has_states_of(&self, other: &Node) -> bool {
        let node = self.node.as_ref().expect("The disk has an owner.");
        let [own, others] = [node, other].map(|node| {
            let incoming = node.groups.incoming_states().map(|(id, range)| (id, 0, range));
            Vec::from_iter(node.replicas().chain(incoming))
        });
        let is_same = |(own, other): (&(RangeId, u64, &Range), &(RangeId, u64, &Range))| {
            (own.0, own.1) == (other.0, other.1)
                && are_equal((own.2, &self.drive), (other.2, &self.drive))
        };
        own.len() == others.len() && own.iter().zip(&others).all(is_same)
    }

    /// Returns the owner of the disk before its first record.
    fn first_node(&self) -> Option<Node> {
        let joiner = self.joined.as_ref().map(|members| self.deployment.joiner(members));
        joiner.or_else(|| self.deployment.founder())
    }

    /// Handles a message that no fault has held back.
    pub(super) fn deliver(&mut self, address: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Node(from, to, _) if self.peers.removed.contains(&from) && from != to => {
                out.send(address, Message::Refused(to, from));
            }
            Message::Node(from, to, it) if self.runs(to) => {
                self.callers.insert(from);
                if let crate::Message::Unlinked(files) = &it {
                    self.drive.note_durable(files);
                }
                let node = self.node.as_ref().expect("It runs.");
                if !self.deployment.is_served
                    && node.is_running()
                    && let Err(why) = node_rehearsals::rehearse_message(node, from, &it)
                {
                    out.indicate(Response::Misstates(format!("{to} gets `{it}`, but {why}.")));
                }
                self.audit.note_received(node, from, &it);
                self.with_node(out, |node, out| node.message(from, it, out));
            }
            Message::Refused(by, to) if self.runs(to) => {
                self.report(Connection::RemovedBy(by), out);
            }
            Message::Stopped(member) => self.restart(member, out),
            Message::Timed(began) => self.end_timed_sync(began, out),
            Message::Synced(id) => out.indicate(Response::Answer(id, true)),
            Message::Node(..) | Message::Refused(..) => {}
        }
    }

    fn runs(&self, member: NodeId) -> bool {
        self.running().is_some_and(|node| node.member.id() == member)
    }
}

impl Process for Server {
    type Request = Request;
    type Indication = Response;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match record {
            Record::Node(it) => self.node.as_mut().expect("The disk has an owner.").recover(it),
            Record::Emptied(joined) => {
                self.node = joined.as_ref().map(|members| self.deployment.joiner(members));
                self.joined = joined;
                self.drive.empty();
            }
            Record::File(name, content) => self.drive.recover(name, content),
            Record::Checkpoint => self.node = self.first_node(),
        }
    }

    fn records(&self) -> Vec<Record> {
        let was_emptied = self.joined.is_some() || self.node.is_none();
        let log = self.node.iter().flat_map(Process::records).map(Record::Node);
        let log = log.chain(self.drive.records());
        was_emptied.then(|| Record::Emptied(self.joined.clone())).into_iter().chain(log).collect()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        let drive = &disk.drive;
        let Some((node, disk)) = self.node.as_ref().zip(disk.node.as_ref()) else { return Ok(()) };
        for (id, slot, recovered) in disk.replicas() {
            let own = node.groups.get(id).filter(|group| group.applied() == slot);
            if own.is_some_and(|it| self.drive.contents(it.machine()) != drive.contents(recovered))
            {
                return Err(format!("other versions in {id}"));
            }
        }
        if !self.is_resting {
            return node.check_disk(disk);
        }
        let mut disk = disk.clone();
        node.time.records().into_iter().for_each(|it| disk.recover(crate::Record::Clock(it)));
        node.check_disk(&disk)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.with_node(out, Node::start);
        self.ask_time(out);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        self.begin(request, out);
    }

    fn message(&mut self, address: NodeId, message: Message, out: &mut Out<Self>) {
        if self.lets_pass(address, &message) && self.race(address, &message, out) {
            self.deliver(address, message, out);
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Node(member, crate::Timer::Tick) if self.runs(member) => self.tick(out),
            Timer::Node(member, it) if self.runs(member) => {
                self.with_node(out, |node, out| node.timer(it, out));
            }
            Timer::Node(..) => {}
            Timer::Resume(id) => self.resume(id, out),
            Timer::Cancel(id) => self.cancel(id, out),
            Timer::Job(number) => self.end_job(number, out),
            Timer::Deliver(number) => self.deliver_delayed(number, out),
            Timer::Calm => self.end_disturbance(out),
            Timer::AskTime => self.ask_time(out),
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.flushed = self.node.as_ref().map(Node::counts).unwrap_or_default();
        self.with_node(out, Node::flush);
        if self.stop_at.is_some_and(|at| at <= out.now()) {
            let member = self.running().expect("An exit clears the deadline.").member.id();
            self.stop_for_restart(member, out);
        }
        self.checkpoint(out);
        self.begin_jobs(out);
    }
}
