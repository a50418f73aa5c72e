//! The process of one node: a tablet server, a candidate for master, and a client.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use model::{Moment, Never, NodeId, Out, Process, named};
use served::{Connection, Exit, Input, Output, Peer, Peers, Progress, Report, Served};

use crate::context::{Context, Effects, Outcome};
use crate::interface::{Call, Reply};
use crate::job::{Fault, JobId};
use crate::links::{Links, Packet};
use crate::locks::View;
use crate::mutant::Mutant;
use crate::roles::Roles;
use crate::settings::{Description, Settings};
use crate::stop::{RELEASE_TIMEOUT, Stop};
use crate::work::Work;

/// The time for which a node stays a peer after its lock is gone, since it may take a new one.
const PEER_MEMORY: Duration = Duration::from_secs(10);

/// The most peers that the platform connects to.
const MAX_PEERS: usize = 63;

named! {
    /// A timer of a node.
    pub enum Timer {
        /// The timer that all roles count time by.
        Tick,
        /// Requests look for their tablets again.
        Retry,
    }
}

/// A node of Bigtable. It keeps nothing on its own disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    pub(crate) me: NodeId,
    settings: Settings,
    mutant: Option<Mutant>,
    pub(crate) roles: Roles,
    pub(crate) view: View,
    pub(crate) effects: Effects,
    links: Links,
    connected: Vec<NodeId>,
    /// A copy of the list in `roles.contact`, which the roles can borrow beside each other.
    relayed: Vec<NodeId>,
    /// The URL of each peer, and the last time at which it held a lock.
    peers: BTreeMap<NodeId, (alloc::string::String, Moment)>,
    ticks: u64,
    /// The time of the last step.
    now: Moment,
    is_ready: bool,
    is_retry_set: bool,
    /// The tick since which it has had nothing left to hand over.
    drained_since: Option<u64>,
}

impl Node {
    /// Creates a node that has not started.
    pub fn new(
        me: NodeId,
        description: Description,
        settings: Settings,
        mutant: Option<Mutant>,
    ) -> Node {
        let mut roles = Roles::default();
        roles.locks.description = description;
        Node {
            me,
            links: Links::new(settings.window_bytes),
            settings,
            mutant,
            roles,
            view: View::default(),
            effects: Effects::default(),
            connected: Vec::new(),
            relayed: Vec::new(),
            peers: BTreeMap::new(),
            ticks: 0,
            now: Moment::ZERO,
            is_ready: false,
            is_retry_set: false,
            drained_since: None,
        }
    }

    /// Runs a handler of the roles, delivers their messages to each other, and emits the rest.
    fn step<T>(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut Roles, &mut Context<'_>) -> T,
    ) -> T {
        let (roles, mut cx) = self.context(out);
        roles.check_lease(&mut cx);
        let result = run(roles, &mut cx);
        self.carry_out(out);
        result
    }

    fn context(&mut self, out: &Out<Self>) -> (&mut Roles, Context<'_>) {
        self.now = out.now();
        let cx = Context {
            me: self.me,
            now: self.now,
            ticks: self.ticks,
            micros: (out.time_of_day().0 / 1_000) as i64,
            settings: &self.settings,
            view: &self.view,
            connected: &self.connected,
            relayed: &self.relayed,
            mutant: self.mutant,
            effects: &mut self.effects,
        };
        (&mut self.roles, cx)
    }

    fn carry_out(&mut self, out: &mut Out<Self>) {
        while let Some((to, message)) = self.effects.messages.pop_front() {
            if to == self.me {
                let (roles, mut cx) = self.context(out);
                roles.message(to, message, &mut cx);
            } else {
                let (to, message) =
                    self.roles.contact.route((self.me, to), || self.leader(), message);
                self.links.send(to, message, self.now + self.settings.patience / 2);
            }
        }
        // A crash forgets everything, and the session with it. Each message names its session, or
        // says what GFS or the lock service holds.
        self.links.ready.drain(..).for_each(|(to, packet)| out.send(to, packet));
        self.effects.outputs.drain(..).for_each(|output| out.indicate(output));
        if self.roles.router.has_waiting() && !mem::replace(&mut self.is_retry_set, true) {
            out.set(Timer::Retry, self.settings.tick / 5..self.settings.tick / 5);
        }
    }

    fn finish_job(&mut self, job: JobId, outcome: Outcome, out: &mut Out<Self>) {
        let Some((_, purpose)) = self.effects.jobs.remove(&job) else { return };
        let Some(view) = self.step(out, |roles, cx| roles.finish(purpose, outcome, cx)) else {
            return;
        };
        let old = mem::replace(&mut self.view, view);
        if (&old.servers, old.master) == (&self.view.servers, self.view.master) {
            return;
        }
        self.update_peers(out);
        self.step(out, Roles::follow_locks);
        if old.master != self.view.master {
            let term = self.view.master.map_or(self.view.revision, |(_, revision)| revision);
            out.indicate(Output::Leader { term, leader: self.leader() });
            self.step(out, |roles, cx| roles.server.iter().for_each(|server| server.heartbeat(cx)));
        }
        if self.roles.server.is_some()
            && self.leader().is_some()
            && !mem::replace(&mut self.is_ready, true)
        {
            out.indicate(Output::Ready);
        }
    }

    fn update_peers(&mut self, out: &mut Out<Self>) {
        let (count, mut has_changed) = (self.peers.len(), false);
        for holder in self.view.servers.values().filter(|holder| holder.node != self.me) {
            let url = &holder.description.peers;
            let old = self.peers.insert(holder.node, (url.clone(), self.now));
            has_changed |= old.is_none_or(|(old, _)| old != *url);
        }
        self.peers.retain(|_, (_, seen)| self.now - *seen < PEER_MEMORY);
        if has_changed || self.peers.len() != count {
            let mut peers = Vec::from_iter(&self.peers);
            peers.sort_by_key(|(_, (_, seen))| core::cmp::Reverse(*seen));
            let peer = |(member, (url, _)): (&NodeId, &(_, _))| Peer {
                member: *member,
                urls: vec![Clone::clone(url)],
            };
            let members = peers.into_iter().take(MAX_PEERS).map(peer).collect();
            out.indicate(Output::Peers(Peers { members, removed: Vec::new() }));
        }
    }

    fn tick(&mut self, out: &mut Out<Self>) {
        (self.ticks, self.now) = (self.ticks + 1, out.now());
        out.set(Timer::Tick, self.settings.tick..self.settings.tick);
        let late = self.effects.jobs.iter().filter(|(_, (deadline, _))| *deadline <= self.now);
        for job in Vec::from_iter(late.map(|(job, _)| *job)) {
            self.finish_job(job, Err(Fault::Failed("it does not respond".into())), out);
        }
        self.links.expire(self.now, &self.connected);
        self.update_peers(out);
        self.step(out, Roles::tick);
        self.relayed.clone_from(&self.roles.contact.relayed);
        // A drained node waits a second, so that its replies and the master's last orders arrive.
        let is_drained = self.roles.server.as_ref().is_some_and(|server| server.is_drained());
        self.drained_since = self.drained_since.or(Some(self.ticks)).filter(|_| is_drained);
        if self.drained_since.is_some_and(|since| self.ticks >= since + 10) {
            self.exit(Exit::Removed, out);
        }
    }

    fn begin_stop(&mut self, out: &mut Out<Self>) {
        let Some(session) = self.roles.server.as_ref().map(|server| server.session) else {
            return self.exit(Exit::Stopped, out);
        };
        self.step(out, |roles, cx| roles.stop = Some(Stop::begin(session, cx)));
    }

    fn exit(&mut self, reason: Exit, out: &mut Out<Self>) {
        self.step(out, Roles::close_logs);
        out.indicate(Output::Exit(reason));
    }
}

impl Process for Node {
    type Request = Input<Call>;
    type Indication = Output<Reply>;
    type Message = Packet;
    type Timer = Timer;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        // An answer to the node's last life must not match a question of this one.
        self.effects.last_number = u64::from(out.choose(1 << 24)) << 24;
        self.tick(out);
    }

    fn request(&mut self, input: Input<Call>, out: &mut Out<Self>) {
        match input {
            Input::Call { id, call: Call::Finished(job, outcome) } => {
                out.indicate(Output::Reply { id, reply: Reply::Accepted });
                self.finish_job(job, outcome, out);
            }
            Input::Call { id, call: Call::Members } => {
                let members = self.view.members().map(|(_, member)| member).collect();
                out.indicate(Output::Reply { id, reply: Reply::Members(members) });
            }
            Input::Call { id, call } => self.step(out, |roles, cx| roles.router.call(id, call, cx)),
            Input::Forget { before } => {
                self.roles.router.tasks = self.roles.router.tasks.split_off(&before);
            }
            Input::Connection(Connection::Connected(nodes)) => {
                self.connected = nodes;
                self.step(out, |roles, cx| roles.router.expire(cx));
            }
            Input::Stop => self.begin_stop(out),
            Input::Connection(_) | Input::Transfer(_) => {}
        }
    }

    fn message(&mut self, from: NodeId, packet: Packet, out: &mut Out<Self>) {
        let message = self.links.receive(from, packet);
        self.step(out, |roles, cx| {
            if let Some((from, message)) =
                message.and_then(|it| roles.contact.receive(from, it, cx))
            {
                roles.message(from, message, cx);
            }
        });
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Tick => self.tick(out),
            Timer::Retry => {
                self.is_retry_set = false;
                self.step(out, |roles, cx| roles.router.retry(true, cx));
            }
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        // A message to the node itself can leave a role something more to flush.
        loop {
            let has_sent = self.step(out, |roles, cx| {
                roles.flush(cx);
                !cx.effects.messages.is_empty()
            });
            if !has_sent {
                break;
            }
        }
        if self.roles.stop.take_if(|stop| stop.is_over(self.now)).is_some() {
            self.exit(Exit::Stopped, out);
        }
    }
}

impl Served for Node {
    type Call = Call;
    type Reply = Reply;
    type Work = Work;

    const STOP_TIME: Duration = RELEASE_TIMEOUT.saturating_mul(2);

    fn report(&self) -> Report {
        let role = |is_master| if is_master { "master" } else { "tablet server" };
        let members = self.view.members().map(|(_, member)| served::Member {
            number: member.node,
            name: member.description.name,
            role: role(member.is_master),
            peers: vec![member.description.peers],
            clients: vec![member.description.clients],
        });
        let (server, counters) = (self.roles.server.as_ref(), &self.effects.counters);
        let gauges = [
            (
                "tablets",
                "The tablets of this server.",
                server.map_or(0, |it| it.tablets.len() as u64),
            ),
            ("memtable_bytes", "The bytes of its memtables.", server.map_or(0, |it| it.used_bytes)),
            (
                "cache_bytes",
                "The bytes in its block cache.",
                server.map_or(0, |it| it.cache.bytes()),
            ),
            ("rows_read", "The rows that it has returned.", counters.rows_read),
            ("rows_written", "The rows that it has changed.", counters.rows_written),
            ("written_bytes", "The bytes of those changes.", counters.written_bytes),
            ("logged_bytes", "The bytes that it has logged.", counters.logged_bytes),
            ("log_appends", "The appends to its logs.", counters.log_appends),
            ("flushed_bytes", "The output of its minor compactions.", counters.flushed_bytes),
            ("compacted_bytes", "The output of its other compactions.", counters.compacted_bytes),
            ("cache_hits", "The blocks that it has found in the cache.", counters.cache_hits),
            ("cache_misses", "The reads from GFS for requests.", counters.cache_misses),
            ("bloom_skips", "The SSTables that Bloom filters have spared.", counters.bloom_skips),
            ("row_seeks", "The parts of wide rows that reads have sought.", self.effects.seeks),
            ("stalled_writes", "The writes that waited for a compaction.", counters.stalled_writes),
            ("lost_locks", "The times that it has lost its lock.", counters.lost_locks),
        ];
        let lease = Duration::from_secs(self.settings.lease_seconds);
        let is_cut_off =
            self.view.master.is_some_and(|it| self.roles.contact.is_silent(it.0, lease));
        let problem = match server {
            Some(_) if is_cut_off => Some("it cannot reach the master"),
            Some(_) => self.leader().is_none().then_some("no server holds the master's lock"),
            None => Some("it holds no lock"),
        };
        Report {
            role: role(self.leader() == Some(self.me)),
            problem,
            members: members.collect(),
            gauges: gauges.map(|(name, meaning, value)| (name, meaning, value as i64)).into(),
        }
    }

    /// The answers to forwarded reads soon wake the node, so new requests wait for them and then
    /// share their packets. Writes do not count, because they take much longer.
    fn progress(&self) -> Progress {
        Progress { calls_in_flight: self.roles.router.forwarded_reads, ..Progress::default() }
    }

    fn checkpoint(&self) -> Option<impl Iterator<Item = Never> + Send + 'static> {
        Some(core::iter::empty())
    }

    fn take_work(&mut self, has_idle_thread: bool) -> Option<Work> {
        self.effects.work.pop_front_if(|_| has_idle_thread)
    }

    fn finish_work(&mut self, work: Work, out: &mut Out<Self>) -> Option<Work> {
        self.step(out, |roles, cx| roles.finish_work(work, cx));
        None
    }

    fn leader(&self) -> Option<NodeId> {
        self.view.servers.get(&self.view.master?.0).map(|holder| holder.node)
    }
}
