//! The lab's SWIM, in the terms of HashiCorp's memberlist.
//!
//! [`Membership`] decides whom to ping, whom to suspect, and what to pass on. It knows members by
//! number, and its messages name their whole probe. memberlist knows them by name and address, and
//! its messages have only a sequence number. This module translates, and adds what a group of real
//! machines needs: members that leave, move or share a name, and the end of tombstones.
//!
//! Members forget a tombstone at different times. If a list could teach it to them again, it would
//! circulate for ever, so a failure of an unknown member is ignored.

mod directory;
mod message;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::mem;
use core::net::SocketAddr;
use core::time::Duration;

use model::{Choices, Effect, NodeId, Out, Process, Random};
use protocols_detector::Status;
use protocols_detector::swim::membership::{self, Membership};
use protocols_detector::swim::{self, Belief, Kind, Probe, Rumor};

use crate::agent::{Agent, Settings};
use crate::interface::{Output, Timer};
pub use directory::MAX_MEMBERS;
use directory::{Directory, Known, ME};
pub use message::{Accusation, Entry, Member, Message, State};

/// The number of a sender that is no member. The numbers of the seeds follow it.
const STRANGER: NodeId = NodeId(MAX_MEMBERS as u16);

/// The periods in which a suspected member can refute. That takes about log₂ n.
const CONFIRM: u32 = 10;

/// The periods between two exchanges of whole lists.
const ANNOUNCE: u64 = 10;

/// The periods for which an agent waits for its seeds before it serves alone.
const JOIN_PERIODS: u64 = 5;

/// The periods in which a group usually finds a member that has restarted without seeds. Every
/// other exchange goes to a failed member or a seed.
const FOUND_PERIODS: u64 = 3 * ANNOUNCE;

/// The periods between two searches for old tombstones.
const SWEEP_PERIODS: u64 = 64;

/// The number of pings whose acknowledgements are awaited. A period has about four.
const MAX_PINGS: usize = 64;

/// The number of members that an agent tells when it leaves. Each passes the rumor on.
const FAREWELLS: usize = 8;

/// One member's view of the group.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Gossip {
    settings: Settings,
    swim: Membership,
    directory: Directory,
    /// The probe of each ping in flight, by sequence number, and who waits for its result.
    pings: BTreeMap<u32, (Probe, Option<SocketAddr>)>,
    last_ping: u32,
    periods: u64,
    /// Whether it has had another member's list, or has waited long enough for one.
    has_joined: bool,
    /// Whether it has had another member's list.
    has_list: bool,
    has_left: bool,
    /// The last state of former members that have no tombstone here. It is never passed on.
    former: BTreeMap<String, State>,
    /// The periods for which it still believes that a live member has its name.
    conflict: u64,
}

impl Gossip {
    pub(crate) fn new(settings: Settings) -> Gossip {
        Gossip {
            swim: new_swim(&settings),
            directory: Directory::new(settings.me.clone()),
            pings: BTreeMap::new(),
            last_ping: 0,
            periods: 0,
            has_joined: settings.seeds.is_empty(),
            has_list: false,
            has_left: false,
            former: BTreeMap::new(),
            conflict: 0,
            settings,
        }
    }

    /// Returns this member.
    pub fn me(&self) -> &Member {
        &self.settings.me
    }

    /// Returns the time between two pings.
    pub(crate) fn period(&self) -> Duration {
        self.settings.period
    }

    /// Returns the member with this name, which may be this one.
    pub fn find(&self, name: &str) -> Option<(&Member, State)> {
        let known = &self.directory[self.directory.number(name)?];
        Some((&known.member, known.state()))
    }

    /// Iterates over all members, this one first.
    pub fn members(&self) -> impl Iterator<Item = (&Member, State)> {
        self.directory.iter().map(|(_, known)| (&known.member, known.state()))
    }

    /// Returns the whole list, for an exchange.
    pub fn list(&self) -> Vec<Entry> {
        self.directory.iter().map(|(_, known)| known.entry()).collect()
    }

    /// Returns the state of a member or a former one, unless nobody has mentioned it.
    pub(crate) fn last_state(&self, name: &str) -> Option<State> {
        self.find(name).map(|(_, state)| state).or_else(|| self.former.get(name).copied())
    }

    /// Forgets the former members whose state no longer matters.
    pub(crate) fn retain_former(&mut self, matters: impl Fn(&str) -> bool) {
        self.former.retain(|name, _| matters(name));
    }

    /// Returns whether it has just started, and its first list may still come.
    pub(crate) fn awaits_list(&self) -> bool {
        !self.has_list && self.periods < FOUND_PERIODS
    }

    /// Returns whether it has ever had another member's list.
    pub(crate) fn has_list(&self) -> bool {
        self.has_list
    }

    /// Returns whether this member has announced its end.
    pub(crate) fn has_left(&self) -> bool {
        self.has_left
    }

    /// Returns why this member should not act under its name yet.
    pub(crate) fn obstacle(&self) -> Option<&'static str> {
        match (self.has_joined, self.conflict) {
            (false, _) => Some("this agent has not reached another member yet"),
            (true, 1..) => Some("a live member at another address has the name of this agent"),
            (true, 0) => None,
        }
    }

    pub(crate) fn start(&mut self, out: &mut Out<Agent>) {
        // memberlist ignores incarnation 0. Refuting a suspicion leads to 1, and spreads the news.
        let doubt = Belief { incarnation: 0, status: Status::Suspected };
        let rumor = self.directory.note(ME, doubt, None);
        self.hear([rumor].into(), out);
        self.run(None, out, |swim, out| swim.start(out));
        // SWIM has contacted the first seed. Members that start together meet sooner this way.
        for seed in self.settings.seeds.iter().skip(1) {
            out.indicate(Output::Exchange(seed.clone()));
        }
    }

    pub(crate) fn timer(&mut self, timer: swim::Timer, out: &mut Out<Agent>) {
        if self.has_left {
            return;
        }
        if timer == swim::Timer::Period {
            self.periods += 1;
            self.has_joined |= self.periods >= JOIN_PERIODS;
            self.conflict = self.conflict.saturating_sub(1);
            if self.periods.is_multiple_of(SWEEP_PERIODS) {
                self.sweep(out);
            }
        }
        self.run(None, out, |swim, out| swim.timer(timer, out));
    }

    /// Handles a packet: its rumors first, so that an acknowledgement carries a refutation.
    pub(crate) fn receive(
        &mut self,
        from: SocketAddr,
        mut all: Vec<Message>,
        out: &mut Out<Agent>,
    ) {
        if self.has_left {
            return;
        }
        all.sort_by_key(|it| matches!(it, Message::Ping(..) | Message::IndirectPing { .. }));
        for message in all {
            let rumor = match message {
                Message::Alive(member, incarnation) => {
                    self.learn(Entry { member, incarnation, state: State::Alive }, out)
                }
                Message::Suspect(accusation) => self.accuse(accusation, Status::Suspected),
                Message::Dead(accusation) => self.accuse(accusation, Status::Failed),
                other => {
                    self.answer(from, other, out);
                    None
                }
            };
            rumor.into_iter().for_each(|rumor| self.hear([rumor].into(), out));
        }
    }

    /// Merges another member's list.
    pub(crate) fn merge(&mut self, list: Vec<Entry>, out: &mut Out<Agent>) {
        if self.has_left {
            return;
        }
        self.has_list |= list.iter().any(|entry| entry.member != self.settings.me);
        self.has_joined |= self.has_list;
        let (mut rumors, mut farewells) = (Vec::new(), Vec::new());
        for entry in list {
            // A failure in a list counts only as a suspicion, but a member knows that it has left.
            let kept = if entry.state == State::Left { &mut farewells } else { &mut rumors };
            kept.extend(self.learn(entry, out));
        }
        self.run(None, out, |swim, out| {
            swim.message(ME, membership::Message::Members(rumors), out)
        });
        self.hear(farewells, out);
    }

    /// Tells some members that this one ends, so that nobody waits for a suspicion.
    pub(crate) fn leave(&mut self, out: &mut Out<Agent>) {
        let (name, incarnation) = (self.me().name.clone(), self.directory[ME].belief.incarnation);
        let farewell = Message::Dead(Accusation { name: name.clone(), incarnation, from: name });
        let live = self.members().skip(1).filter(|(_, state)| state.is_live());
        // The rumor would hit the other member of this name.
        for (member, _) in live.take(if self.conflict > 0 { 0 } else { FAREWELLS }) {
            out.indicate(Output::Packet(member.address, [farewell.clone()].into()));
        }
        self.has_left = true;
    }

    /// Tells a member that its indirect ping has failed. Without this, memberlist takes itself for
    /// overloaded, and waits longer before it suspects anybody (Lifeguard).
    pub(crate) fn send_nack(&mut self, number: u32, out: &mut Out<Agent>) {
        if let Some((probe, Some(origin))) = self.pings.get(&number) {
            out.indicate(Output::Packet(*origin, [Message::Nack(probe.period as u32)].into()));
        }
    }

    /// Passes a ping, a request for one, or an acknowledgement to SWIM. The period of another
    /// member's probe is its sequence number.
    fn answer(&mut self, from: SocketAddr, message: Message, out: &mut Out<Agent>) {
        let sender = self.directory.at(from).unwrap_or(STRANGER);
        let probe = |number: u32, target| Probe { origin: sender, period: number.into(), target };
        let (kind, probe, origin, wants_nack) = match message {
            // A ping for another name is meant for an earlier member at this address.
            Message::Ping(number, name) if name.is_empty() || name == self.me().name => {
                (Kind::Ping, probe(number, ME), Some(from), false)
            }
            Message::IndirectPing { number, target, wants_nack, .. } => {
                let Some(target) = self.directory.number(&target) else { return };
                (Kind::PingReq, probe(number, target), Some(from), wants_nack)
            }
            Message::Ack(number) => {
                let Some((probe, origin)) = self.pings.remove(&number) else { return };
                (Kind::Ack, probe, origin, false)
            }
            _ => return,
        };
        let message = membership::Message::Probe(swim::Message { kind, probe, rumors: Vec::new() });
        self.run(origin, out, |swim, out| swim.message(sender, message, out));
        if wants_nack {
            let timeout = ping_timeout(&self.settings);
            out.set(Timer::Nack(self.last_ping), timeout..timeout);
        }
    }

    /// Records what a member says about itself, and returns the rumor for SWIM.
    fn learn(&mut self, entry: Entry, out: &mut Out<Agent>) -> Option<Rumor> {
        let Entry { member, incarnation, state } = entry;
        let mut belief = Belief { incarnation, status: state.status() };
        let accuser = (state == State::Left).then(|| member.name.clone());
        let Some(node) = self.directory.number(&member.name) else {
            if !state.is_live() {
                if self.former.len() < MAX_MEMBERS {
                    self.former.insert(member.name, state);
                }
                return None;
            }
            let node = self.directory.add(member, incarnation)?;
            return Some(Rumor { node, belief });
        };
        let known = &mut self.directory[node];
        let has_moved = member.address != known.member.address;
        if node == ME && has_moved && state.is_live() {
            if incarnation >= known.belief.incarnation
                && mem::replace(&mut self.conflict, 3 * ANNOUNCE) == 0
            {
                let Member { name, address, .. } = member;
                let text = format!("the member at {address} also has the name {name}: rename one");
                out.indicate(Output::Warning(text));
            }
            return None;
        }
        if node == ME {
            self.conflict = if has_moved { 0 } else { self.conflict };
            // The group remembers an earlier run of this member. A refutation replaces that.
            if incarnation > known.belief.incarnation || member != known.member {
                belief.status = belief.status.max(Status::Suspected);
            }
        } else if has_moved && (known.state().is_live() || incarnation <= known.belief.incarnation)
        {
            // A name moves only after its member has failed, so that two cannot fight over it.
            return None;
        } else if incarnation > known.belief.incarnation && member != known.member {
            known.member = member;
            out.indicate(Output::Changed(None));
        }
        Some(self.directory.note(node, belief, accuser))
    }

    fn accuse(&mut self, accusation: Accusation, status: Status) -> Option<Rumor> {
        let Accusation { name, incarnation, from } = accusation;
        let node = self.directory.number(&name)?;
        Some(self.directory.note(node, Belief { incarnation, status }, Some(from)))
    }

    /// Passes rumors to SWIM, on an acknowledgement that belongs to no probe.
    fn hear(&mut self, rumors: Vec<Rumor>, out: &mut Out<Agent>) {
        let (kind, probe) = (Kind::Ack, Probe { origin: ME, period: 0, target: ME });
        let message = membership::Message::Probe(swim::Message { kind, probe, rumors });
        self.run(None, out, |swim, out| swim.message(ME, message, out));
    }

    /// Forgets old tombstones, and younger ones if room is short. SWIM never forgets, so it starts
    /// again with the rest.
    fn sweep(&mut self, out: &mut Out<Agent>) {
        let is_crowded = self.directory.iter().len() > MAX_MEMBERS / 4 * 3;
        let retention = if is_crowded { SWEEP_PERIODS } else { self.settings.retention };
        let now = self.periods;
        let is_old = |it: &Known| !it.state().is_live() && now - it.since >= retention;
        for (_, known) in self.directory.iter().filter(|(_, known)| is_old(known)) {
            self.former.insert(known.member.name.clone(), known.state());
        }
        if !self.directory.remove(is_old) {
            return;
        }
        (self.swim, self.pings) = (new_swim(&self.settings), BTreeMap::new());
        let rumors = self.directory.iter().map(|(node, it)| Rumor { node, belief: it.belief });
        let mut list = Vec::from_iter(rumors);
        let incarnation = list[0].belief.incarnation - 1;
        list[0].belief = Belief { incarnation, status: Status::Suspected };
        self.run(None, out, |swim, out| swim.message(ME, membership::Message::Members(list), out));
        out.indicate(Output::Changed(None));
    }

    /// Runs a handler of SWIM, and translates its effects. `origin` is the address of the member
    /// whose probe it handles, if that is another one.
    fn run(
        &mut self,
        origin: Option<SocketAddr>,
        out: &mut Out<Agent>,
        handler: impl FnOnce(&mut Membership, &mut Out<Membership>),
    ) {
        let mut inner = Out::new(Choices::Seeded(Random::new(0)));
        mem::swap(inner.choices(), out.choices());
        handler(&mut self.swim, &mut inner);
        mem::swap(inner.choices(), out.choices());
        for effect in inner.drain() {
            match effect {
                Effect::Send(to, membership::Message::Probe(it)) => self.send(to, it, origin, out),
                Effect::Send(to, _) => out.indicate(Output::Exchange(self.contact(to))),
                Effect::Indicate(rumor) => self.change(rumor, out),
                Effect::Set(timer, range) => out.set(Timer::Swim(timer), range),
                Effect::Cancel(timer) => out.cancel(Timer::Swim(timer)),
                Effect::SendDurable(..) | Effect::Save(_) => unreachable!("SWIM has no disk."),
            }
        }
    }

    fn send(
        &mut self,
        to: NodeId,
        swim::Message { kind, probe, rumors }: swim::Message,
        origin: Option<SocketAddr>,
        out: &mut Out<Agent>,
    ) {
        let Member { name: target, address, .. } = self.directory[probe.target].member.clone();
        let (first, to) = match (kind, origin) {
            (Kind::Ack, Some(origin)) => (Message::Ack(probe.period as u32), origin),
            (Kind::Ack, None) => return,
            (Kind::Ping, _) => (Message::Ping(self.expect_ack(probe, origin), target), address),
            (Kind::PingReq, _) => {
                let number = self.expect_ack(probe, None);
                let request = Message::IndirectPing { number, target, address, wants_nack: false };
                (request, self.directory[to].member.address)
            }
        };
        let rumors = rumors.into_iter().map(|rumor| self.directory.message(rumor));
        out.indicate(Output::Packet(to, [first].into_iter().chain(rumors).collect()));
    }

    /// Returns the sequence number for a ping of this probe.
    fn expect_ack(&mut self, probe: Probe, origin: Option<SocketAddr>) -> u32 {
        self.last_ping = self.last_ping.wrapping_add(1);
        self.pings.remove(&self.last_ping.wrapping_sub(MAX_PINGS as u32));
        self.pings.insert(self.last_ping, (probe, origin));
        self.last_ping
    }

    /// Returns the `HOST:PORT` of a member or a seed.
    fn contact(&self, node: NodeId) -> String {
        match self.directory.get(node) {
            Some(known) => known.member.address.to_string(),
            None => self.settings.seeds[node.index() - STRANGER.index() - 1].clone(),
        }
    }

    fn change(&mut self, Rumor { node, belief }: Rumor, out: &mut Out<Agent>) {
        let known = &mut self.directory[node];
        let old = known.state();
        if mem::replace(&mut known.belief.status, belief.status) != belief.status {
            known.since = self.periods;
            out.indicate(Output::Member(known.member.name.clone(), known.state()));
        }
        if old.is_live() != known.state().is_live() {
            out.indicate(Output::Changed(None));
        }
    }
}

fn new_swim(settings: &Settings) -> Membership {
    let (period, timeout) = (settings.period, ping_timeout(settings));
    let swim = swim::Settings { period, timeout, confirm: CONFIRM, helpers: 3, lambda: 3 };
    let seeds = (1..=settings.seeds.len() as u16).map(|index| NodeId(STRANGER.0 + index)).collect();
    Membership::new(ME, membership::Settings { swim, seeds, announce: ANNOUNCE }, None)
}

/// Returns the time that a direct ping has. The rest of the period is for the indirect ones.
fn ping_timeout(settings: &Settings) -> Duration {
    settings.period * 2 / 5
}
