//! One run of an engine in the simulator, in a quiet data centre.

use std::collections::BTreeMap;
use std::time::Duration;

use exhibit::{Entry, Settings};
use model::{NodeId, Random};
use replica::{Indication, KEPT_WEIGHT, Operation, Request};
use server::StoreOrder;
use simulator::timed::{Conditions, CrashPoint, Fault, MILLIS, SECONDS, Simulation, Stop};
use simulator::{AnyValue, InterfaceEvent};
use store::etcd::{Command, Put, Query, Reply};

use super::run::{Costs, Run, TIMEOUT, VALUE_SIZE};

/// The number of puts for each client in the warm-up, in the measurement, and after the recovery.
/// The simulated store checks every command against a naive model, so these are few.
const WARM_UP: usize = 2;
const MEASURED: usize = 6;
const AFTER: usize = 3;

/// The number of keys. No engine looks at keys, and the naive model is slow with many.
const KEYS: u64 = 4;

/// The fewest and the most clients with which the phases grow.
const CLIENTS: (usize, usize) = (16, 64);

/// The virtual time before the first put, in which the nodes elect a leader.
const ELECTION: u64 = 3 * SECONDS;

/// Returns the store over an engine, as the lab knows it.
pub fn exhibit_of(order: StoreOrder) -> Result<&'static Entry, String> {
    match order {
        StoreOrder::Raft => exhibit::find("store"),
        other => exhibit::find(&format!("store-{other}")),
    }
}

/// Returns the fault that `kill -9` is. The node restarts after `down` nanoseconds.
pub fn crash(node: NodeId, down: u64) -> Fault {
    Fault::Crash { node, down, point: CrashPoint::Now, keep: u8::MAX, compacted: false }
}

/// Simulates one run. Equal arguments give equal runs.
///
/// # Errors
/// Fails if the engine does not have this number of nodes, or violates a guarantee.
pub fn run(order: StoreOrder, nodes: u16, clients: usize, seed: u64) -> Result<Run, String> {
    let parameters = served_parameters(order);
    let settings = Settings { nodes: Some(nodes.into()), parameters, ..Settings::default() };
    let subject = exhibit_of(order)?.runs()?.subject(&settings)?;
    let mut simulation = Simulation::new(&subject, seed, Conditions::calm(), u32::MAX, 0);
    simulation.run(ELECTION);
    simulation.listen();
    let (pending, puts, random) = (BTreeMap::new(), Vec::new(), Random::new(seed));
    let mut load = Load { simulation, pending, puts, random, next_id: 0 };
    (0..clients).for_each(|client| load.send(client));
    let unit = clients.clamp(CLIENTS.0, CLIENTS.1);
    load.wait_for((WARM_UP * unit).max(clients))?;
    let (start, before) = (load.now(), load.costs());
    load.wait_for(MEASURED * unit)?;
    let (measured, costs) = (start..load.now(), load.costs().since(before));
    load.kill_leader()?;
    // A run that does not recover is a result, and no error.
    let _ = load.wait_for(clients + AFTER * unit);
    match load.simulation.violation() {
        Some(violation) => Err(violation.to_string()),
        None => Ok(Run { end: load.now(), puts: load.puts, measured, errors: 0, costs }),
    }
}

/// Returns the parameters of a served node. The lab's own have a liar, and low limits, so that
/// states, checkpoints and new leaders are frequent.
fn served_parameters(order: StoreOrder) -> Vec<(String, String)> {
    let mut all = vec![("kept_weight".into(), KEPT_WEIGHT.to_string())];
    let byzantine = [
        ("crashes", "true"),
        ("patience", "6"),
        ("checkpoint_blocks", "256"),
        ("signed_blocks", "1024"),
    ];
    let tenure = (order == StoreOrder::HotStuff).then_some(("tenure", "10000"));
    let own = byzantine.into_iter().filter(|_| order.is_byzantine()).chain(tenure);
    all.extend(own.map(|(name, value)| (name.into(), value.into())));
    all
}

/// Clients of a simulated cluster, each with one put at a time.
struct Load<'a> {
    simulation: Simulation<'a>,
    /// The client, the node and the start of each put without a reply, by its id.
    pending: BTreeMap<u64, (usize, NodeId, Duration)>,
    puts: Vec<std::ops::Range<Duration>>,
    random: Random,
    next_id: u64,
}

impl Load<'_> {
    fn now(&self) -> Duration {
        Duration::from_nanos(self.simulation.now())
    }

    fn costs(&self) -> Costs {
        Costs { messages: Some(self.simulation.messages() as f64), ..Costs::default() }
    }

    /// Sends the next put of a client. The clients are spread over the nodes that are up.
    fn send(&mut self, client: usize) {
        let up = self.simulation.up();
        let Some(node) = up.iter().nth(client % up.len().max(1)) else { return };
        let key = format!("{:010}", self.random.below(KEYS));
        let put = Put::new(key.into(), vec![b'x'; VALUE_SIZE].into());
        self.next_id += 1;
        let (id, operation) = (self.next_id, Operation::Update(Command::Put(put)));
        self.pending.insert(id, (client, node, self.now()));
        let request: Request<Command, Query> = Request::Execute { id, operation };
        self.simulation.request(node, AnyValue::new(request));
    }

    /// Runs until this many more puts are acknowledged.
    fn wait_for(&mut self, count: usize) -> Result<(), String> {
        let (goal, deadline) = (self.puts.len() + count, self.now() + TIMEOUT);
        while self.puts.len() < goal {
            if self.advance(deadline.as_nanos() as u64) != Stop::ClientEvents {
                let violation = self.simulation.violation().map(ToString::to_string);
                return Err(violation.unwrap_or(format!("too few puts within {TIMEOUT:?}")));
            }
        }
        Ok(())
    }

    /// Runs until this time or the next replies, and sends a put for each of them.
    fn advance(&mut self, until: u64) -> Stop {
        let stop = self.simulation.run(until);
        for event in self.simulation.client_events() {
            let InterfaceEvent::Indication(_, indication) = event else { continue };
            let (id, is_acknowledged) = match indication.take::<Indication<Reply>>() {
                Indication::Reply { id, reply } => (id, matches!(reply, Reply::Put(_))),
                Indication::Unknown { id } => (id, false),
                _ => continue,
            };
            let Some((client, _, sent)) = self.pending.remove(&id) else { continue };
            self.puts.extend(
                is_acknowledged.then_some(sent..Duration::from_nanos(self.simulation.now())),
            );
            self.send(client);
        }
        stop
    }

    /// Crashes the leader for good. Its clients notice that a millisecond later, and move.
    fn kill_leader(&mut self) -> Result<(), String> {
        let (leader, _) = self.simulation.leader().ok_or("no node leads")?;
        self.simulation.inject(&crash(leader, 100 * TIMEOUT.as_nanos() as u64));
        let noticed = self.simulation.now() + MILLIS;
        while self.advance(noticed) == Stop::ClientEvents {}
        let lost = self.pending.extract_if(.., |_, (_, node, _)| *node == leader);
        for (_, (client, ..)) in Vec::from_iter(lost) {
            self.send(client);
        }
        Ok(())
    }
}
