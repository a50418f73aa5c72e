//! A node on a simulated machine, which can lose its disk, and which stays off once it is removed.

use std::collections::BTreeMap;
use std::convert::identity;
use std::fmt::{self, Display};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use files::Files;
use model::{Event, Mark, Moment, NodeId, Out, Process, Protocol};
use serde::{Deserialize, Serialize};
use served::{Connection, Input, Output};

use super::audit::Audit;
use super::drive::Drive;
use super::held::HeldLinks;
use super::invariants::check_placement;
use super::losses::{Backing, LostWrites, check_patch, reflected_writes};
use super::memo::Memo;
use super::operator::filled_report;
use super::order::Order;
use super::witness::{ExecutedWrite, Witness};
use crate::Node;
use crate::key::Layout;
use crate::node::files::Job;
use crate::node::{Call, FileMessage, Message, Mutant, Reply, Timer, Transfer};
use crate::request::Request;
use crate::roster::Stage;
use crate::store::{Layering, Record, Store};

/// The unit in which a machine reports its clock.
pub(super) const CLOCK_UNIT_MS: u64 = 100;

/// A machine with its node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Machine {
    pub(super) node: Node,
    drive: Drive,
    pub(super) witness: Witness,
    pub(super) audit: Audit,
    /// The number of times that it has lost its disk.
    pub(super) wipes: usize,
    /// The writes that its patches have given up, on any of its disks.
    pub(super) lost_writes: Vec<LostWrites>,
    /// The state behind its offers since a loss and since its start, by their fingerprints.
    pub(super) backings: BTreeMap<u64, Backing>,
    /// The store with all its keys, until a record or a job may have changed that.
    whole_store: Memo<Result<Store, String>>,
    /// The node before its first start.
    fresh: Arc<Node>,
    is_off: bool,
    /// The node whose messages it loses, and the time at which that ends.
    ignored: Option<(NodeId, Moment)>,
    held: HeldLinks,
    /// The number of machines.
    count: usize,
    /// The nodes to which it has no connection, each with the time at which that ends.
    disconnected: BTreeMap<NodeId, Moment>,
    /// Its clock and its last report of that, if it reports. A history then shows when a key may
    /// have expired.
    clock: Option<(u64, u64)>,
}

/// What happens to the disk of a machine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Write {
    /// The node saves a record.
    Record(Record),
    /// All earlier records and files are lost.
    Wipe,
    /// A data file becomes durable, or is removed.
    File(String, Option<Bytes>),
    /// In a checkpoint, 1 if the node has ever condemned a hole.
    Discards(usize),
    /// A data file is damaged at an offset.
    Decay(String, usize),
    /// A patch gives up some writes.
    Lost(LostWrites),
}

impl Machine {
    pub(super) fn new(node: Node, count: usize, reports_clock: bool) -> Machine {
        Machine {
            fresh: node.clone().into(),
            node,
            witness: Witness::default(),
            audit: Audit::default(),
            drive: Drive::default(),
            wipes: 0,
            lost_writes: Vec::new(),
            backings: BTreeMap::new(),
            whole_store: Memo::default(),
            is_off: false,
            ignored: None,
            held: HeldLinks::default(),
            count,
            disconnected: BTreeMap::new(),
            clock: reports_clock.then_some((0, 0)),
        }
    }

    /// Returns the store of its node with all keys in memory, unless its files contradict that.
    pub(super) fn whole_store(&self) -> Result<&Store, String> {
        let load = || self.node.store().in_memory(&self.drive.files());
        let store = self.whole_store.0.get_or_init(load).as_ref();
        store.map_err(|why| format!("At {}, {why}.", self.node.me()))
    }

    /// Returns the part of its records that a recovery must reproduce exactly.
    fn exact_records(&self) -> Vec<Write> {
        let mut records = self.records();
        for write in &mut records {
            if let Write::Record(Record::Layering(_, step)) = write
                && let Layering::Manifest(manifest) = &mut **step
            {
                manifest.forget_bounds();
            }
        }
        records
    }

    /// Checks that a node at rest has no file but those of its replicas, and can read those.
    fn check_files(&self) -> Result<(), String> {
        let replicas = self.node.store().replicas().values();
        let used: usize = replicas.map(|replica| replica.layers.tree.files().len()).sum();
        if self.drive.file_count() > used {
            return Err(format!("{} keeps a file that it does not use.", self.node.me()));
        }
        if self.node.damaged_files() > 0 {
            return Err(format!("{} has not repaired its files.", self.node.me()));
        }
        let whole = self.node.store().in_memory(&self.drive.decayed_files());
        whole.map(drop).map_err(|why| format!("{} has not noticed that {why}.", self.node.me()))
    }

    /// Ends a job of the drive, and checks the patch that it may lead to.
    fn end_job(&mut self, out: &mut Out<Self>) {
        let Some((job, outcome)) = self.drive.run_job(out) else { return };
        let repaired = if let Job::Read(scan) = &job { scan.repaired_partition() } else { None };
        let replica = repaired.and_then(|at| self.node.store().replicas().get(&at));
        let before = replica.map(|replica| (replica.clone(), self.whole_store().cloned()));
        self.whole_store = Memo::default();
        self.run(out, |node, out| node.end_job(job, outcome, out));
        let (Some(places), Some((damaged, Ok(before)))) = (self.audit.patched.take(), before)
        else {
            return;
        };
        let Ok(after) = self.whole_store() else { return };
        let start = Layout::SMALL.start(Layout::SMALL.partition(*places.start()));
        let lost = LostWrites::of_patch(start, [&before, after]);
        let files = self.drive.faulty_files(out.now());
        match check_patch(places, (&damaged, &files), [&before, after]) {
            Ok(reports) => reports.into_iter().for_each(|report| out.indicate(report)),
            Err(problem) => self.audit.report(&self.node, Err(problem)),
        }
        lost.iter().for_each(|writes| out.save(Write::Lost(*writes)));
        self.lost_writes.extend(lost);
    }

    /// Notes the state behind the new offers of a node that has given up writes.
    fn note_offers(&mut self, out: &Out<Self>) {
        if self.lost_writes.is_empty() {
            return;
        }
        for (_, message) in out.sent() {
            let Message::Offers { offers, .. } = message else { continue };
            for offer in offers {
                let Ok(store) = self.whole_store() else { return };
                let reflected = reflected_writes(store, Layout::SMALL.start(offer.partition));
                let backing = Backing { reflected, earlier_losses: self.lost_writes.len() };
                self.backings.entry(offer.fingerprint()).or_insert(backing);
            }
        }
    }

    /// Does what a [`StoredNode`](crate::StoredNode) and its threads do after an event.
    fn end_event(&mut self, out: &mut Out<Self>) {
        let mut saved_bytes = 0;
        while !self.is_off {
            if self.node.has_waiting_messages() {
                self.submit_gathered(out);
            }
            let mut next = None;
            _ = out.run_child((identity, identity, Write::Record), |out| {
                next = self.node.next_message(&mut saved_bytes, out);
            });
            let Some((from, message)) = next else {
                return self.drive.begin_jobs(&mut self.node, out);
            };
            self.deliver(from, message, out);
        }
    }

    fn deliver(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        if let Message::Forward(forward) = &message {
            self.report_lone_write(&forward.request, out);
        }
        if !self.is_off {
            self.audit.receive(&self.node, from, &message, out.now());
        }
        self.run(out, |node, out| node.message(from, message, out));
    }

    /// Reports a write at a node that is alone. That leaves no operation for the witness to see.
    fn report_lone_write(&self, request: &Request, out: &mut Out<Self>) {
        if self.node.ring().replicas() < 2
            && let Some(report) = ExecutedWrite::report(&self.node, request, out.time_of_day())
        {
            out.indicate(report);
        }
    }

    /// Begins the gathered calls in a step of their own. The node does so before its next event,
    /// and the audit must not judge them by what that event tells the node.
    fn submit_gathered(&mut self, out: &mut Out<Self>) {
        if self.node.has_gathered_calls() {
            self.run(out, Node::flush);
        }
    }

    /// Tells the node to which others it has a connection.
    fn report_connections(&mut self, out: &mut Out<Self>) {
        self.submit_gathered(out);
        let others = NodeId::first(self.count).filter(|it| *it != self.node.me());
        let nodes = others.filter(|it| !self.disconnected.contains_key(it)).collect();
        let input = Input::Connection(Connection::Connected(nodes));
        self.run(out, |node, out| node.request(input, out));
    }

    /// Opens the connections whose time has come.
    fn reconnect(&mut self, out: &mut Out<Self>) {
        let before = self.disconnected.len();
        self.disconnected.retain(|_, end| out.now() < *end);
        if self.disconnected.len() < before {
            self.report_connections(out);
        }
    }

    /// Delivers the held messages whose time has come.
    fn release(&mut self, out: &mut Out<Self>) {
        for (from, message) in self.held.release(out.now()) {
            self.message(from, message, out);
        }
    }

    fn run(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut Node, &mut Out<Node>)) {
        if self.is_off {
            return;
        }
        let bytes = self.node.store().bytes();
        let replicas = self.node.ring().replicas();
        let mut outputs = out.run_child((identity, identity, Write::Record), |out| {
            run(&mut self.node, out);
            if self.audit.check_step(&self.node, out) {
                self.whole_store = Memo::default();
            }
            self.node.review_memory(out);
        });
        self.note_offers(out);
        if self.audit.catch_up.has_completed {
            out.indicate(filled_report());
        }
        self.witness.note_step(&self.node, out.time_of_day(), &mut outputs);
        if self.node.ring().replicas() < replicas {
            self.node.unexecuted().for_each(|request| self.report_lone_write(request, out));
        }
        self.node.assert_that_only_primaries_vote();
        if let Some((clock, reported)) = &mut self.clock {
            *clock = out.time_of_day().0 / 1_000_000 / CLOCK_UNIT_MS;
            // A node at rest must have no outputs, and its clock decides nothing.
            let has_acted = !outputs.is_empty()
                || self.node.store().bytes() != bytes
                || out.sent().any(|(_, message)| !Self::is_periodic(message));
            if has_acted && std::mem::replace(reported, *clock) != *clock {
                out.indicate(Output::Warning { event: "clock".into(), text: clock.to_string() });
            }
        }
        for output in outputs {
            self.is_off |= matches!(output, Output::Exit(_));
            out.indicate(output);
        }
    }
}

/// Returns the time of day in [`CLOCK_UNIT_MS`], if an output reports it.
pub(super) fn reported_clock(output: &Output<Reply>) -> Option<u64> {
    match output {
        Output::Warning { event, text } if event == "clock" => text.parse().ok(),
        _ => None,
    }
}

/// Checks that a checkpoint has all that a store knows.
fn assert_recovers(store: &Store, checkpoint: &[Record], files: &impl Files) {
    let mut copy = Store::new(Layout::SMALL, Default::default());
    checkpoint.iter().for_each(|record| copy.apply(record));
    // An invariant reports the store that contradicts its files.
    let Ok(store) = store.in_memory(files) else { return };
    let copy = copy.in_memory(files).expect("A checkpoint fits the files.");
    assert!(copy.roster() == store.roster(), "A checkpoint changes the roster.");
    for (partition, replica) in store.replicas() {
        let header = copy.replicas().get(partition).map(|it| it.header());
        assert!(header == Some(replica.header()), "A checkpoint changes a header.");
        for key in replica.slots(Layout::SMALL.start(*partition)).map(|slot| &slot.key) {
            assert!(copy.state(key) == store.state(key), "A checkpoint changes {key}.");
        }
    }
}

impl Process for Machine {
    type Request = Order;
    type Indication = Output<Reply>;
    type Message = Message;
    type Timer = Timer;
    type Record = Write;

    fn recover(&mut self, write: Write) {
        self.whole_store = Memo::default();
        match write {
            Write::Record(record) => {
                self.audit.recover(&record);
                self.node.recover(record);
            }
            Write::Wipe => {
                self.node = Node::clone(&self.fresh);
                self.witness = Witness::default();
                self.audit = Audit::default();
                self.drive = Drive::default();
                self.wipes += 1;
            }
            Write::File(name, content) => self.drive.recover(&name, content.as_ref()),
            Write::Discards(count) => self.audit.has_condemned = count > 0,
            Write::Decay(name, offset) => self.drive.recover_decay(&name, offset),
            Write::Lost(writes) => self.lost_writes.push(writes),
        }
    }

    fn records(&self) -> Vec<Write> {
        let records = self.node.records();
        assert_recovers(self.node.store(), &records, &self.drive.files());
        let wipes = std::iter::repeat_n(Write::Wipe, self.wipes);
        let discards = Write::Discards(self.audit.has_condemned.into());
        let lost = self.lost_writes.iter().copied().map(Write::Lost);
        let own = wipes.chain([discards]).chain(lost).chain(self.drive.records());
        own.chain(records.into_iter().map(Write::Record)).collect()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        let [recovered, actual] = [disk, self].map(Machine::exact_records);
        if recovered == actual {
            return Ok(());
        }
        let same = recovered.iter().zip(&actual).take_while(|(one, other)| one == other).count();
        let describe =
            |all: &[Write]| all.get(same).map_or("nothing".into(), |it| format!("`{it}`"));
        Err(format!("{} instead of {}", describe(&recovered), describe(&actual)))
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.run(out, Node::start);
        self.end_event(out);
    }

    fn request(&mut self, order: Order, out: &mut Out<Self>) {
        match order {
            // The application then sends all these writes at once.
            Order::Call(id, Call::Bundle(_)) if self.node.overlaps_writes() => {
                out.indicate(Output::Reply { id, reply: Reply::Noted });
            }
            Order::Call(id, call) => {
                if let Call::Execute(request) = &call {
                    self.witness.note_call(id, request);
                    self.report_lone_write(request, out);
                }
                self.run(out, |it, out| it.request(Input::Call { id, call }, out))
            }
            Order::Ignore(node) => self.ignored = Some((node, out.now() + Duration::from_secs(1))),
            Order::Disconnect(node, millis) => {
                let end = out.now() + Duration::from_millis(millis);
                let known = self.disconnected.entry(node).or_insert(end);
                *known = end.max(*known);
                self.report_connections(out);
            }
            Order::Hold(from, millis) => {
                self.held.hold(from, out.now() + Duration::from_millis(millis));
                self.release(out);
            }
            Order::Wipe => {
                self.recover(Write::Wipe);
                out.save(Write::Wipe);
                self.start(out);
            }
            Order::Rot(choice) => self.drive.let_rot(choice, out.now()),
            Order::FillDisk => self.drive.fill(out.now()),
            Order::Decay(choice) => self.drive.let_decay(choice, out),
        }
        self.end_event(out);
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        if self.ignored.is_some_and(|(node, end)| node == from && out.now() < end) {
            return;
        }
        let Some(message) = self.held.pass(from, message) else { return };
        self.submit_gathered(out);
        if let Some(message) = self.node.admit(from, message) {
            self.deliver(from, message, out);
        }
        self.end_event(out);
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        self.submit_gathered(out);
        if timer != Timer::Job {
            self.run(out, |node, out| node.timer(timer, out));
        } else {
            self.end_job(out);
        }
        if timer == Timer::Tick {
            self.witness.note_tick(&self.node);
            self.audit.check_tick(&self.node);
            self.reconnect(out);
            self.release(out);
        }
        self.end_event(out);
    }
}

impl Protocol for Machine {
    type Mutant = Mutant;

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a request repairs a key",
            seen: |event, _| matches!(event, Event::Message(_, Message::Repair(_))),
        },
        Mark {
            name: "anti-entropy repairs a key",
            seen: |event, it| {
                matches!(event, Event::Message(_, Message::Page { .. }))
                    && it.node.repairs().by_anti_entropy > 0
            },
        },
        Mark {
            name: "a replica is handed over",
            seen: |event, _| match event {
                Event::Message(_, Message::Survey { receipts, .. }) => !receipts.is_empty(),
                _ => false,
            },
        },
        Mark {
            name: "a key travels in parts",
            seen: |event, _| match event {
                Event::Message(_, Message::Transfer(it)) => {
                    matches!(**it, Transfer::Part(_)) && !it.has_news()
                }
                _ => false,
            },
        },
        Mark {
            name: "a page is full",
            seen: |event, _| match event {
                Event::Message(_, Message::Page { page: Some(page), .. }) => page.next.is_some(),
                _ => false,
            },
        },
        Mark {
            name: "a roster arrives during a quorum",
            seen: |event, it| {
                matches!(event, Event::Message(_, Message::Members(_))) && it.node.is_coordinating()
            },
        },
        Mark {
            name: "a request arrives while a fence is not stored",
            seen: |event, it| matches!(event, Event::Request(_)) && it.node.has_pending_fence(),
        },
        Mark {
            name: "a counter is reset during an outage",
            seen: |event, it| {
                matches!(event, Event::Message(_, Message::Checked { .. }))
                    && it.node.is_resetting_in_outage()
            },
        },
        Mark {
            name: "a replica warns of a second coordinator",
            seen: |event, _| matches!(event, Event::Message(_, Message::BesideRival(_))),
        },
        Mark {
            name: "a connection ends",
            seen: |event, _| matches!(event, Event::Request(Order::Disconnect(..))),
        },
        Mark {
            name: "a SET is repeated elsewhere",
            seen: |event, _| match event {
                Event::Message(_, Message::Forward(it)) => !it.earlier.is_empty(),
                _ => false,
            },
        },
        Mark {
            name: "a replica refuses a change",
            seen: |event, _| matches!(event, Event::Message(_, Message::Differs { .. })),
        },
        Mark { name: "a primary catches up", seen: |_, it| it.audit.catch_up.has_completed },
        Mark {
            name: "the markers of an outage end",
            seen: |_, it| it.audit.catch_up.has_cleaned_up,
        },
        Mark {
            name: "a member leaves",
            seen: |event, _| match event {
                Event::Message(_, Message::Members(roster)) => {
                    roster.members().any(|(_, it)| it.stage == Stage::Leaving)
                }
                _ => false,
            },
        },
        Mark {
            name: "a file is removed",
            seen: |event, _| matches!(event, Event::Message(_, Message::Unlinked(_))),
        },
        Mark { name: "a key is packed", seen: |_, it| it.node.store().sizes().saved > 0 },
        Mark { name: "a row is amended", seen: |_, it| it.node.store().sizes().amended > 0 },
        Mark { name: "writers wait for a flush", seen: |_, it| it.node.engine.is_congested() },
        Mark {
            name: "a replica reports a backlog",
            seen: |event, _| match event {
                Event::Message(_, Message::Files(it)) => **it == FileMessage::Backlog(true),
                _ => false,
            },
        },
        Mark { name: "a hole is patched", seen: |_, it| it.node.has_patched() },
        Mark { name: "a hole is condemned", seen: |_, it| it.audit.has_condemned },
        Mark {
            name: "a disk is lost",
            seen: |event, _| matches!(event, Event::Request(Order::Wipe)),
        },
    ];

    fn is_periodic(message: &Message) -> bool {
        use Message::{Copies, Heartbeat, Members, Offers, Survey, Swim};
        // A node that is not a member gets the roster for each of its heartbeats.
        matches!(
            message,
            Heartbeat { .. } | Swim(_) | Survey { .. } | Offers { .. } | Members(_) | Copies(_)
        ) || matches!(message, Message::Stance(_) | Message::Unheard)
    }

    fn check_at_rest(machines: &[&Self]) -> Result<(), String> {
        let nodes = machines.iter().map(|machine| machine.node.in_memory(&machine.drive.files()));
        let nodes: Vec<Node> = nodes.collect::<Result<_, _>>()?;
        Node::check_at_rest(&Vec::from_iter(&nodes))?;
        let running = machines.iter().filter(|machine| !machine.is_off);
        running.clone().try_for_each(|machine| check_placement(&machine.node))?;
        running.clone().try_for_each(|machine| machine.check_files())?;
        let clocks = running.clone().filter_map(|it| Some(it.clock?.0 * CLOCK_UNIT_MS));
        let now = clocks.min().unwrap_or(0);
        let whole = |it: &Machine| nodes.iter().find(|node| node.me() == it.node.me());
        let replicas =
            running.filter_map(|it| whole(it)).flat_map(|it| it.store().replicas().values());
        match replicas.flat_map(|replica| replica.expired(now)).next() {
            Some(key) => Err(format!("{key} has expired on all clocks, but is not deleted.")),
            None => Ok(()),
        }
    }
}

impl Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Write::Record(record) => write!(f, "{record}"),
            Write::File(name, Some(content)) => write!(f, "{name} of {} bytes", content.len()),
            Write::File(name, None) => write!(f, "no {name}"),
            Write::Discards(count) => write!(f, "{count} discards"),
            Write::Decay(name, offset) => write!(f, "{name} decays at {offset}"),
            Write::Lost(writes) => write!(f, "the loss of {}", writes.last),
            Write::Wipe => f.write_str("wipe"),
        }
    }
}
