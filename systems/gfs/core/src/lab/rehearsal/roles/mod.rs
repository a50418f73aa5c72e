//! The served masters, chunkservers and clients of a few nodes, in any order of their steps.
//!
//! A run has one leader most of the time, its nodes lag little, and all of them return. Here any
//! packet can overtake any other, nodes lag and die for good, and faults strike when certain
//! messages arrive. The witnesses, the disks and the monitor are those of a run.

mod clients;
mod computer;
mod faults;
mod log;
mod plan;

use std::mem;

use model::{NodeId, Random};

use crate::chunk::Version;
use crate::lab::TICK_MILLIS;
use crate::lab::links::{LOG, Packet};
use crate::lab::server::Message;
use crate::message::{self, ToMaster};
use crate::metadata::Command;
use crate::node;
use crate::witness::{Checked, require};
use clients::Clients;
use computer::Computer;
use log::Log;
use plan::{Plan, Severity};

/// The steps after which a rehearsal ends, even if its faults let no request succeed.
const MAX_STEPS: u32 = 12_000;

/// The ticks for which repairs and faults go on after the last request.
const LAST_TICKS: u64 = 12;

/// The ticks between two checks of all files.
const FILE_SAMPLING: u64 = 16;

struct Cluster<'a> {
    plan: Plan,
    random: Random,
    log: Log,
    computers: Vec<Computer>,
    conditions: Vec<Condition>,
    clients: Clients,
    leader: NodeId,
    /// The sender, the receiver and the message of each packet in flight.
    packets: Vec<(NodeId, NodeId, Message)>,
    /// The packets that are late, each with the tick at which it is in flight again.
    late: Vec<(u64, (NodeId, NodeId, Message))>,
    now: u64,
    /// The tick of the last fault.
    struck: u64,
    /// The steps so far, if they are recorded.
    history: Option<&'a mut Vec<String>>,
}

/// The state of a computer. A tick is that at which the state ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Condition {
    Up,
    Down(u64),
    Paused(u64),
    CutOff(u64),
}

#[derive(Clone, Copy)]
enum Event {
    Packet(usize),
    Disk(usize),
    Submit(usize),
    CatchUp(usize),
    Follow(usize),
    Request,
}

pub fn rehearse(random: &mut Random, history: &mut Vec<String>) -> Checked {
    let seed = random.bits();
    // Texts would take longer than the steps, so only a failure is repeated with them.
    Cluster::new(seed, None).run().or_else(|_| Cluster::new(seed, Some(history)).run())
}

impl<'a> Cluster<'a> {
    fn new(seed: u64, history: Option<&'a mut Vec<String>>) -> Cluster<'a> {
        let mut random = Random::new(seed);
        let plan = Plan::draw(&mut random);
        let tuning = &plan.tuning;
        let upgrade = (tuning.upgrade_delay == 0).then_some(Command::UpgradeTo4);
        let log = Log::new(tuning.founders(plan.nodes), Vec::from_iter(upgrade));
        let computers = NodeId::first(plan.nodes).map(|id| {
            let is_victim = tuning.rots && tuning.victim(plan.nodes) == Some(id);
            let can_rot = is_victim || plan.severity == Severity::Excessive;
            Computer::new(id, tuning, can_rot, &mut random)
        });
        Cluster {
            computers: computers.collect(),
            conditions: vec![Condition::Down(0); plan.nodes],
            clients: Clients::new(&mut random),
            leader: NodeId(0),
            packets: Vec::new(),
            late: Vec::new(),
            now: 0,
            struck: 0,
            plan,
            random,
            log,
            history,
        }
    }

    fn run(&mut self) -> Checked {
        let (mut events, mut last_ticks) = (Vec::new(), LAST_TICKS);
        for _ in 0..MAX_STEPS {
            self.list_events(&mut events);
            let count = events.len() + self.packets.len();
            let is_calm = self.plan.severity == Severity::Calm;
            if count > 0 && (is_calm || !self.random.chance(1, self.plan.steps_per_tick)) {
                let index = self.random.below(count as u64) as usize;
                self.step(
                    events
                        .get(index)
                        .copied()
                        .unwrap_or_else(|| Event::Packet(index - events.len())),
                )?;
                continue;
            }
            self.tick()?;
            last_ticks -= u64::from(self.clients.is_done(&self.plan));
            if last_ticks == 0 {
                break;
            }
        }
        self.check_files()
    }

    /// Lists the possible steps, except for the arrivals of packets.
    fn list_events(&self, events: &mut Vec<Event>) {
        events.clear();
        for (index, computer) in self.computers.iter().enumerate() {
            let condition = self.conditions[index];
            let is_connected = condition == Condition::Up && computer.links.delayed >> LOG & 1 == 0;
            if matches!(condition, Condition::Up | Condition::CutOff(_)) && computer.has_disk_work()
            {
                events.push(Event::Disk(index));
            }
            if !computer.calls.is_empty()
                && (is_connected || matches!(condition, Condition::Down(_)))
            {
                events.push(Event::Submit(index));
            }
            if is_connected && computer.lags(&self.log) {
                events.push(Event::CatchUp(index));
            }
            if is_connected && computer.process.leader != Some(self.leader) {
                events.push(Event::Follow(index));
            }
        }
        if self.conditions.contains(&Condition::Up) && self.clients.is_ready(&self.plan, self.now) {
            events.push(Event::Request);
        }
    }

    fn step(&mut self, event: Event) -> Checked {
        let index = match event {
            Event::Packet(index) => {
                let (from, to, message) = self.packets.swap_remove(index);
                return self.arrive(from, to, message);
            }
            Event::Disk(index) => {
                let disk = &self.computers[index].disk;
                if let Some((id, result)) = &disk.result {
                    note(&mut self.history, || format!("n{index} ends job {id}: {result:?}"));
                }
                self.computers[index].step_disk(&self.log, &mut self.random);
                index
            }
            Event::Submit(index) => {
                let call = &self.computers[index].calls[0].1;
                note(&mut self.history, || format!("n{index} submits {call}"));
                let loses_result = self.random.chance(2 * self.plan.loss_rate, 100);
                self.computers[index].submit(&mut self.log, loses_result, &mut self.random);
                index
            }
            Event::CatchUp(index) => {
                self.computers[index].catch_up(&self.log, &mut self.random);
                index
            }
            Event::Follow(index) => {
                note(&mut self.history, || format!("n{index} follows {}", self.leader));
                self.computers[index].follow(self.leader, &self.log);
                index
            }
            Event::Request => {
                let node = self.any_running();
                let request = self.clients.next(&self.plan, node, self.now, &mut self.random);
                note(&mut self.history, || format!("client → {node}: {request}"));
                self.computers[node.index()].request(request, &self.log);
                node.index()
            }
        };
        self.conclude(index)
    }

    fn arrive(&mut self, from: NodeId, to: NodeId, message: Message) -> Checked {
        self.aim(from, to, &message);
        let is_upgrade = matches!(
            message,
            Message::Node(node::Message::Chunks(message::Message::Master(ToMaster::CanUpgradeTo4)))
        );
        match self.conditions[to.index()] {
            Condition::Down(_) | Condition::CutOff(_) => {}
            Condition::Paused(end) => self.late.push((end, (from, to, message))),
            Condition::Up if is_upgrade && self.now < self.plan.tuning.upgrade_delay.into() => {}
            Condition::Up => {
                let links = &mut self.computers[to.index()].links;
                let Some(message) = links.admit(from, message) else { return Ok(()) };
                let echoes = links.observe(from, true, &message);
                self.echo(to, echoes);
                note(&mut self.history, || format!("{from} → {to}: {message}"));
                self.computers[to.index()].deliver(from, message, &self.log);
                return self.conclude(to.index());
            }
        }
        Ok(())
    }

    /// Sends the messages and the responses of a computer's step, and checks it.
    fn conclude(&mut self, index: usize) -> Checked {
        let node = self.computers[index].id;
        for (to, message) in mem::take(&mut self.computers[index].sent) {
            let echoes = self.computers[index].links.observe(to, false, &message);
            self.send(node, to, message);
            self.echo(node, echoes);
        }
        let computer = &mut self.computers[index];
        let echoed = mem::take(&mut computer.sent);
        if let Some(why) = computer.violation() {
            return Err(format!("{node} {why}"));
        }
        for response in mem::take(&mut computer.process.gateway.responses) {
            note(&mut self.history, || format!("{node}: {response}"));
            self.clients.take(&self.plan, node, &response, &mut self.random)?;
        }
        // The answers to echoes cause no further ones, which would never end.
        echoed.into_iter().for_each(|(to, message)| self.send(node, to, message));
        Ok(())
    }

    fn echo(&mut self, node: NodeId, echoes: Vec<Packet>) {
        for Packet { peer, is_inbound, message } in echoes {
            if is_inbound {
                note(&mut self.history, || format!("{peer} → {node} again: {message}"));
                self.computers[node.index()].deliver(peer, message, &self.log);
            } else {
                self.send(node, peer, message);
            }
        }
    }

    fn send(&mut self, from: NodeId, to: NodeId, message: Message) {
        let is_cut_off = matches!(self.conditions[from.index()], Condition::CutOff(_));
        if is_cut_off || self.random.chance(self.plan.loss_rate, 100) {
            return;
        }
        if self.random.chance(self.plan.delay_rate, 100) {
            let end = self.now + (1 << self.random.below(6));
            self.late.push((end, (from, to, message)));
        } else {
            self.packets.push((from, to, message));
        }
    }

    fn tick(&mut self) -> Checked {
        self.now += 1;
        self.log.time += TICK_MILLIS;
        self.log.sweep();
        note(&mut self.history, || format!("tick {}", self.now));
        if self.random.chance(self.plan.fault_rate, 100) {
            let node = NodeId(self.random.below(self.plan.nodes as u64) as u16);
            self.strike(node);
        }
        for (end, packet) in mem::take(&mut self.late) {
            if end <= self.now {
                self.packets.push(packet);
            } else {
                self.late.push((end, packet));
            }
        }
        for index in 0..self.plan.nodes {
            self.recover(index);
            if matches!(self.conditions[index], Condition::Up | Condition::CutOff(_)) {
                self.computers[index].tick(&self.log);
                self.conclude(index)?;
            }
        }
        self.replace_leader();
        if self.plan.severity == Severity::Calm {
            self.clients.check_progress(self.now)?;
        }
        if self.now.is_multiple_of(FILE_SAMPLING) { self.check_files() } else { Ok(()) }
    }

    /// Returns a node that is up. There must be one.
    fn any_running(&mut self) -> NodeId {
        loop {
            let index = self.random.below(self.plan.nodes as u64) as usize;
            if self.conditions[index] == Condition::Up {
                return self.computers[index].id;
            }
        }
    }

    /// Checks that every chunk survives the disk that rots, with all that the log counts.
    fn check_files(&self) -> Checked {
        let state = self.log.latest();
        state.metadata.check()?;
        if self.plan.severity == Severity::Excessive {
            return Ok(());
        }
        let table = &state.metadata.table;
        let is_reliable = |it: &&Computer| !it.can_rot && state.members.get(it.id).is_some();
        let reliable = Vec::from_iter(self.computers.iter().filter(is_reliable));
        for (id, chunk) in table.chunks(0).filter(|(_, it)| it.version > Version::NONE) {
            let survives = reliable.iter().any(|it| it.disk.stores(id, chunk.version));
            require!(survives, "no member with a reliable disk has c{id} {}", chunk.version);
            for Computer { id: node, disk, process, .. } in &reliable {
                require!(
                    !disk.lacks_bytes((id, chunk.version), table),
                    "{node} lacks bytes of c{id}"
                );
                let replica = process.roles.chunkserver.replicas.get(&id);
                let is_damaged = replica.is_some_and(|it| it.is_damaged);
                require!(!is_damaged || disk.suspects.contains(&id), "{node} finds c{id} damaged");
            }
        }
        Ok(())
    }
}

fn note(history: &mut Option<&mut Vec<String>>, text: impl FnOnce() -> String) {
    if let Some(history) = history {
        history.push(text());
    }
}
