//! A node of TrueTime with clients that read it, and an operator who changes the voters.

mod costs;
mod exhibit;
mod monitor;

use std::fmt::{self, Display};
use std::mem;
use std::time::Duration;

use model::{Mark, Moment, NodeId, Out, Process, Protocol};
use serde::{Deserialize, Serialize};

use crate::node::Clock;
use crate::{Interval, MachineTime, Message, Mutant, Record, Source, Timer, TrueTime, Voters};

/// A request of a client or of the operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Asks for an interval. It waits until the node has the time.
    Now,
    /// Adds the next node to the voters or removes the oldest, if the last change has settled.
    Rotate,
}

/// A node with what its program adds.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Timekeeper {
    time: TrueTime,
    /// The number of nodes, and that of the first voters.
    sizes: (u16, u16),
    /// The bound that the machine's time service claims.
    error: Duration,
    /// The number of requests that wait for an interval.
    waiting: u32,
}

impl Timekeeper {
    /// Returns the node.
    pub fn time(&self) -> &TrueTime {
        &self.time
    }

    /// Returns the voters of a version: a window that moves around the ring of all nodes.
    fn voters(&self, version: u64) -> Voters {
        let (nodes, founders) = (u64::from(self.sizes.0), u64::from(self.sizes.1));
        let window = version / 2..founders + version.div_ceil(2);
        Voters { version, nodes: window.map(|it| NodeId((it % nodes) as u16)).collect() }
    }

    fn run(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut TrueTime, &mut Out<TrueTime>)) {
        let _ = out.run_child((|it| it, |it| it, |it| it), |out| run(&mut self.time, out));
        if let Some(interval) = self.time.now(out.now()) {
            (0..mem::take(&mut self.waiting)).for_each(|_| out.indicate(interval));
        }
    }

    fn set_voters(&mut self, version: u64, out: &mut Out<Self>) {
        let voters = crate::Request::Voters(self.voters(version));
        self.run(out, |time, out| time.request(voters, out));
    }
}

impl Process for Timekeeper {
    type Request = Request;
    type Indication = Interval;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        self.time.recover(record);
    }

    fn records(&self) -> Vec<Record> {
        self.time.records()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.run(out, TrueTime::start);
        self.set_voters(0, out);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match request {
            Request::Now => {
                self.waiting += 1;
                self.run(out, |_, _| {});
            }
            Request::Rotate if self.time.is_settled() && self.sizes.1 < self.sizes.0 => {
                self.set_voters(self.time.voters().version + 1, out);
            }
            Request::Rotate => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        self.run(out, |time, out| time.message(from, message, out));
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        if self.time.settings.source == Source::Machine {
            let (after, micros) = (out.now(), out.time_of_day().0 / 1_000);
            let reading = MachineTime { after, micros, error: Some(self.error) };
            self.run(out, |time, out| time.request(crate::Request::Machine(reading), out));
        }
        self.run(out, |time, out| time.timer(timer, out));
    }
}

impl Protocol for Timekeeper {
    type Mutant = Mutant;

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a restarted voter sets its clock",
            seen: |_, it| it.time.started > 1 && matches!(it.time.clock, Clock::Steered(_)),
        },
        Mark { name: "the voters change twice", seen: |_, it| it.time.voters().version >= 2 },
    ];

    /// Clocks within their bound never contradict each other.
    fn check_step(_: &Self, after: &Self) -> Result<(), String> {
        let TrueTime { me, peers, settings, mutant, .. } = &after.time;
        let suspect = peers.iter().find(|(_, peer)| peer.clock.suspect_until > Moment::ZERO);
        match suspect.filter(|_| settings.source == Source::Peers && mutant.is_none()) {
            Some((node, _)) => Err(format!("{me} finds that it or {node} has left the bound.")),
            None => Ok(()),
        }
    }

    fn is_periodic(_: &Message) -> bool {
        true
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Request::Now => "now",
            Request::Rotate => "rotate",
        })
    }
}
