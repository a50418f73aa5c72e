//! A node of TrueTime: its state, its polls, and its records.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use model::{Moment, NodeId, Out, Process};
use protocols_time::discipline::clock::SteeredClock;
use protocols_time::marzullo::Interval;
use protocols_time::{Drift, difference};

use crate::measurement::Measurement;
use crate::{
    MachineTime, Message, Mutant, Record, Reply, Request, Settings, Source, Status, Timer, Voters,
};

/// The most voters that a node polls in one period. Each of 63 is then polled every eighth period,
/// which is twice in the usual lease.
const POLLS_PER_PERIOD: usize = 8;

/// A node of TrueTime.
///
/// Invariant: `durable.ceiling` is at most the ceiling of every record that a crash may leave.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TrueTime {
    pub(crate) me: NodeId,
    pub(crate) settings: Settings,
    pub(crate) mutant: Option<Mutant>,
    /// Whether the node may start the cluster's first clock from the time of day.
    pub(crate) is_founder: bool,
    pub(crate) record: Record,
    pub(crate) durable: Durable,
    /// The epoch in which this run has begun.
    pub(crate) started: u64,
    pub(crate) clock: Clock,
    pub(crate) peers: BTreeMap<NodeId, Peer>,
    /// The machine's time service, for [`Source::Machine`].
    pub(crate) machine: Measured,
    pub(crate) change: Change,
    /// Since when the node could have started the first clock.
    pub(crate) deferring_since: Option<Moment>,
    /// The position among the voters of the next one to poll.
    next_poll: usize,
    reported: Status,
}

/// The part of the records that is known to be durable.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Durable {
    pub(crate) epoch: u64,
    pub(crate) ceiling: Moment,
    pub(crate) version: u64,
}

/// The clock that a node shows to the others.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Clock {
    /// It shows none, and may set one from this time on.
    Hidden { until: Moment },
    /// It shows a clock in software.
    Steered(SteeredClock),
    /// It shows the machine's time.
    Machine,
}

/// The progress of the last change of the voters.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Change {
    /// A majority does not have it on disk yet.
    Spreading,
    /// Some node may count the former voters until this time on the monotonic clock.
    Expiring(Moment),
    /// A majority must pass this true time, which is after every `earliest` of the former voters.
    Passing(Moment),
    /// Nothing depends on the former voters any more.
    Settled,
}

/// The measurements of one clock, which must agree with each other.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Measured {
    pub(crate) bounds: Option<Measurement>,
    /// After a contradiction, the node ignores the clock until this time.
    pub(crate) suspect_until: Moment,
}

/// A node's knowledge of a voter.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Peer {
    /// When the last poll was sent that the voter has answered.
    pub(crate) answered: Moment,
    pub(crate) durable: Durable,
    pub(crate) clock: Measured,
    /// By how many nanoseconds its time of day is ahead of this node's monotonic clock.
    pub(crate) time_of_day: i64,
    pub(crate) has_other_settings: bool,
}

impl Process for TrueTime {
    type Request = Request;
    type Indication = Status;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        self.record = record;
    }

    fn records(&self) -> Vec<Record> {
        (self.record.epoch > 0).then(|| self.record.clone()).into_iter().collect()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        if self.record.ceiling > Moment::ZERO && self.mutant != Some(Mutant::NoWait) {
            self.hide(out.now());
        }
        self.record.epoch += 1;
        self.started = self.record.epoch;
        self.save(out);
        out.set(Timer::Poll, self.settings.period..self.settings.period);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        self.report(out);
        match request {
            Request::Voters(voters) => self.adopt(voters, out),
            Request::Machine(time) => self.read_machine(time, out.now()),
        }
        self.report(out);
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        // The time may have expired since the last step, and the layer above may wait for it.
        self.report(out);
        match message {
            Message::Poll { started, sent, version } => {
                // A forgotten reply is harmless: it is within the durable ceiling, and its lease
                // ends before a restarted node shows a clock.
                out.send(from, Message::Reply(self.reply(started, sent, version, out)));
                return;
            }
            Message::Reply(reply) => self.measure(from, reply, out),
            Message::Saved { epoch, ceiling, version } if from == self.me => {
                self.note_saved(Durable { epoch, ceiling, version }, out);
            }
            Message::Saved { .. } => {}
        }
        self.report(out);
    }

    fn timer(&mut self, Timer::Poll: Timer, out: &mut Out<Self>) {
        self.report(out);
        self.tend_clock(out);
        self.settle(out.now());
        let Record { epoch, voters, .. } = &self.record;
        if (self.durable.epoch, self.durable.version) != (*epoch, voters.version) {
            self.ask_whether_saved(out);
        }
        self.poll(out);
        out.set(Timer::Poll, self.settings.period..self.settings.period);
        self.report(out);
    }
}

impl TrueTime {
    /// Returns a node that knows no voters yet. A founder is one of the first voters of a cluster:
    /// any other node takes its first clock from the voters, and never from the time of day.
    pub fn new(me: NodeId, settings: Settings, is_founder: bool, mutant: Option<Mutant>) -> Self {
        TrueTime {
            me,
            settings,
            mutant,
            is_founder,
            record: Record::default(),
            durable: Durable::default(),
            started: 0,
            clock: Clock::Hidden { until: Moment::ZERO },
            peers: BTreeMap::new(),
            machine: Measured::default(),
            change: Change::Spreading,
            deferring_since: None,
            next_poll: 0,
            reported: Status::NoMajority,
        }
    }

    /// Returns the latest voters that the node knows.
    pub fn voters(&self) -> &Voters {
        &self.record.voters
    }

    /// Returns the drift with which the measurements of voters age.
    pub(crate) fn aging(&self) -> Drift {
        match self.mutant {
            Some(Mutant::NeverAge) => Drift(0),
            _ => self.settings.drift_with_slew(),
        }
    }

    /// Stops showing a clock until all measurements of it have expired.
    pub(crate) fn hide(&mut self, now: Moment) {
        self.clock = Clock::Hidden { until: now + self.settings.longest_lease() };
    }

    pub(crate) fn save(&mut self, out: &mut Out<Self>) {
        out.save(self.record.clone());
        self.ask_whether_saved(out);
    }

    pub(crate) fn ask_whether_saved(&self, out: &mut Out<Self>) {
        let Record { epoch, ceiling, ref voters } = self.record;
        out.send_durable(self.me, Message::Saved { epoch, ceiling, version: voters.version });
    }

    fn note_saved(&mut self, saved: Durable, out: &mut Out<Self>) {
        // A ceiling can fall from one epoch to the next, but only rises within one.
        if saved.epoch != self.record.epoch {
            return;
        }
        let is_new = self.durable.epoch != saved.epoch;
        if is_new {
            self.durable = saved;
            self.poll(out);
        }
        self.durable.ceiling = self.durable.ceiling.max(saved.ceiling);
        self.durable.version = self.durable.version.max(saved.version);
    }

    fn adopt(&mut self, voters: Voters, out: &mut Out<Self>) {
        let known = &self.record.voters;
        if voters.nodes.is_empty() || (!known.nodes.is_empty() && voters.version <= known.version) {
            return;
        }
        self.peers.retain(|node, _| voters.nodes.contains(node));
        self.record.voters = voters;
        self.record.voters.nodes.sort_unstable();
        self.record.voters.nodes.dedup();
        self.change = Change::Spreading;
        self.save(out);
        self.poll(out);
    }

    fn poll(&mut self, out: &mut Out<Self>) {
        // No later run has the same epoch once it is durable, so none accepts the replies.
        if self.durable.epoch < self.started {
            return;
        }
        let Voters { version, nodes } = &self.record.voters;
        let others = nodes.iter().filter(|node| **node != self.me);
        let count = others.clone().count();
        let (started, sent, version) = (self.started, out.now(), *version);
        for node in others.cycle().skip(self.next_poll).take(count.min(POLLS_PER_PERIOD)) {
            out.send(*node, Message::Poll { started, sent, version });
        }
        self.next_poll = (self.next_poll + POLLS_PER_PERIOD) % count.max(POLLS_PER_PERIOD);
    }

    fn reply(&self, started: u64, sent: Moment, version: u64, out: &Out<Self>) -> Reply {
        let voters = &self.record.voters;
        Reply {
            started,
            sent,
            epoch: self.durable.epoch,
            clock: self.shown(out.now()),
            ceiling: self.durable.ceiling,
            time_of_day: out.time_of_day(),
            settings: self.shared_settings(),
            version: self.durable.version,
            voters: (voters.version > version).then(|| voters.clone()),
        }
    }

    /// Returns the settings on which the safety of other nodes depends.
    fn shared_settings(&self) -> (Source, u32, u32) {
        let Settings { source, drift, lease, .. } = self.settings;
        (source, drift.0, u32::try_from(lease.as_millis()).unwrap_or(u32::MAX))
    }

    fn measure(&mut self, from: NodeId, reply: Reply, out: &mut Out<Self>) {
        let now = out.now();
        if reply.started != self.started || reply.sent > now {
            return;
        }
        if let Some(voters) = reply.voters {
            self.adopt(voters, out);
        }
        if from == self.me || !self.record.voters.nodes.contains(&from) {
            return;
        }
        let (drift, settings) = (self.aging(), self.settings);
        let has_other_settings = reply.settings != self.shared_settings();
        let peer = self.peers.entry(from).or_default();
        peer.answered = peer.answered.max(reply.sent);
        peer.time_of_day = difference(reply.time_of_day, now);
        peer.has_other_settings = has_other_settings;
        peer.durable.version = peer.durable.version.max(reply.version);
        let Some(shown) = reply.clock else { return };
        if has_other_settings || reply.epoch < peer.durable.epoch {
            return;
        }
        if reply.epoch > peer.durable.epoch {
            (peer.durable.epoch, peer.durable.ceiling) = (reply.epoch, reply.ceiling);
            peer.clock.bounds = None;
        }
        peer.durable.ceiling = peer.durable.ceiling.max(reply.ceiling);
        let new = Measurement::new(reply.sent, shown, now, drift);
        peer.clock.add(new, drift, now + settings.lease);
    }

    fn read_machine(&mut self, time: MachineTime, now: Moment) {
        let shown = Moment(time.micros.saturating_mul(1_000));
        match time.error {
            Some(error) if self.settings.source == Source::Machine && time.after <= now => {
                let Settings { drift, lease, .. } = self.settings;
                // The reading was rounded down to a microsecond.
                let error = error.saturating_add(core::time::Duration::from_micros(1));
                let shown =
                    Interval::from(protocols_time::Reading { time: shown, error, round: 0 });
                let new = Measurement::new(time.after, shown, now, drift);
                self.machine.add(new, drift, now + lease);
            }
            Some(_) => {}
            None => self.machine.bounds = None,
        }
    }

    fn report(&mut self, out: &mut Out<Self>) {
        let status = self.status(out.now());
        if core::mem::replace(&mut self.reported, status) != status {
            out.indicate(status);
        }
    }
}

impl Measured {
    /// Adds a measurement. If it contradicts the others, it replaces them, and the clock is ignored
    /// until `suspect_until`.
    fn add(&mut self, new: Measurement, drift: Drift, suspect_until: Moment) {
        let narrowed = self.bounds.map_or(Some(new), |old| old.narrowed(new, drift));
        if narrowed.is_none() {
            self.suspect_until = suspect_until;
        }
        self.bounds = narrowed.or(Some(new));
    }
}
