//! PACELC, measured: what consistency costs in latency across three regions, and what the loss of
//! one costs in availability.

use exhibit::Lab;
use exhibit::theory::{Claim, Measure};
use model::{NodeId, NodeSet};
use simulator::timed::{Conditions, Fault, MILLIS, SECONDS, Simulation};
use simulator::{AnySubject, AnyValue, Equipment};
use spanner_keys::Lock;

use super::clients::OperatedClients;
use super::costs::{next_response, responses};
use super::interface::{Action, Request, Response};
use super::script::{Change, Id, Key, Mode, Outcome, Script, Step};
use super::server::Server;

/// Two nodes in each region, so some gateways have no replica of their own.
pub(super) const NODES: usize = 6;

/// The preferred region is the first.
const PLACES: &str = "0/15/50";

/// The round trips from the preferred region to the other two, in milliseconds.
const NEAR_TRIP: f64 = 30.0;
const FAR_TRIP: f64 = 100.0;

/// The milliseconds that syncs and the networks within regions may add.
const LOCAL_COSTS: f64 = 4.0;

const STALE_MILLIS: u16 = 3_000;

/// The time in which the replicas spread, and the leader moves to the preferred region.
const PLACING: u64 = 10 * SECONDS;

/// The time between two transactions of a sample. Together they last longer than the staleness.
const PAUSE: u64 = 250 * MILLIS;

const SAMPLES: Key = 20;

/// The time within which writes go on: an election, the rest of a lease, and a retry.
const RECOVERY: f64 = 5_000.0;

const CONVENTION: &str = "three regions at 0, 15 and 50 ms, the first preferred; the slowest of 20";

/// A cluster, and its one client.
struct Trial<'a> {
    simulation: Simulation<'a>,
    last_id: Id,
    /// The keys that acknowledged commits have written, with their writers.
    written: Vec<(Key, Option<Id>)>,
}

/// Returns the latencies of each kind of transaction, before and after the preferred region is cut
/// off.
pub fn measures() -> Vec<Measure> {
    let lab = Lab::<Server>::new(NODES).with(&format!("served=true founders={NODES} regions=3"));
    let subject = AnySubject::new(lab, OperatedClients)
        .with_parameters(&[(Equipment::REGIONS.into(), PLACES.into())]);
    let simulation = Simulation::new(&subject, 1, Conditions::calm(), u32::MAX, 0);
    let mut trial = Trial { simulation, last_id: 0, written: Vec::new() };
    trial.simulation.listen();
    trial.wait(PLACING);
    let [preferred, near, far] = [0, 1, 2].map(|region| [NodeId(region), NodeId(region + 3)]);
    let trip = |what, measured, formula| {
        Measure::exact(NODES, what, CONVENTION, measured, formula).within(LOCAL_COSTS)
    };
    let mut measures = vec![
        trip(
            "ms of a commit, preferred region",
            trial.slowest(preferred, Trial::commit),
            ("a round trip to the nearest region", NEAR_TRIP),
        ),
        trip(
            "ms of a commit, farthest region",
            trial.slowest(far, Trial::commit),
            ("that, and a round trip to the leader", NEAR_TRIP + FAR_TRIP),
        ),
        trip(
            "ms of a strong read, preferred region",
            trial.slowest(preferred, |trial, node| trial.read(node, Mode::Strong)),
            ("no message between regions", 0.0),
        ),
        trip(
            "ms of a strong read, farthest region",
            trial.slowest(far, |trial, node| trial.read(node, Mode::Strong)),
            ("a round trip to the leader", FAR_TRIP),
        ),
        trip(
            "ms of a read that is 3 s stale, farthest region",
            trial.slowest(far, |trial, node| trial.read(node, Mode::Past(STALE_MILLIS))),
            ("no message between regions", 0.0),
        ),
    ];
    measures.extend(trial.lose(preferred, near));
    measures
}

impl Trial<'_> {
    /// Cuts a region off for good, and measures what it and a surviving one can still do.
    fn lose(&mut self, lost: [NodeId; 2], surviving: [NodeId; 2]) -> [Measure; 4] {
        assert!(self.commit(lost[0]), "A commit fails without faults.");
        let from = NodeSet::from_iter(lost);
        let to = NodeId::first(NODES).filter(|node| !from.contains(*node)).collect();
        self.simulation.inject(&Fault::Partition { from, to, both: true, span: 3_600 * SECONDS });
        let cut_at = self.simulation.now();
        assert!(self.commit(surviving[0]), "The majority does not go on.");
        let pause = millis(self.simulation.now() - cut_at);
        let latency = self.slowest(surviving, Trial::commit);
        let keys = self.written.iter().map(|(key, _)| *key).collect();
        let audit = Script::new(Mode::Strong, vec![Step::Get(keys)], Vec::new());
        let Outcome::Done { seen, .. } = self.run(surviving[1], audit) else {
            panic!("The majority cannot read.");
        };
        let missing = self.written.iter().filter(|write| !seen.contains(write)).count();
        let served = lost.into_iter().filter(|node| self.read(*node, Mode::Strong)).count();
        let after = "the preferred region is cut off, right after a commit";
        let of = |what, measured, formula| Measure::exact(NODES, what, after, measured, formula);
        let one_trip = ("a round trip between the other two", FAR_TRIP - NEAR_TRIP);
        [
            of("ms until the next commit", pause, ("an election and a lease", RECOVERY)).at_most(),
            Measure { claim: Claim::AtLeast, ..of("ms of a later commit", latency, one_trip) },
            of("acknowledged writes that are lost", missing as f64, ("none", 0.0)),
            of("strong reads that the lost region serves", served as f64, ("none", 0.0)),
        ]
    }

    /// Returns the milliseconds of the slowest of some transactions at these nodes. The first one
    /// does not count, because it may have to renew a lease.
    fn slowest(&mut self, nodes: [NodeId; 2], run: impl Fn(&mut Self, NodeId) -> bool) -> f64 {
        let mut slowest = 0;
        for sample in 0..=SAMPLES {
            self.wait(PAUSE);
            let began = self.simulation.now();
            assert!(run(self, nodes[usize::from(sample % 2)]), "A transaction fails.");
            if sample > 0 {
                slowest = slowest.max(self.simulation.now() - began);
            }
        }
        millis(slowest)
    }

    /// Writes a new key, and returns whether that was acknowledged.
    fn commit(&mut self, node: NodeId) -> bool {
        let key = self.written.len() as Key;
        let script = Script::new(Mode::Locked(Lock::Exclusive), Vec::new(), vec![Change::Put(key)]);
        let is_done = matches!(self.run(node, script), Outcome::Done { .. });
        if is_done {
            self.written.push((key, Some(self.last_id)));
        }
        is_done
    }

    fn read(&mut self, node: NodeId, mode: Mode) -> bool {
        let script = Script::new(mode, vec![Step::Get(vec![0])], Vec::new());
        matches!(self.run(node, script), Outcome::Done { .. })
    }

    fn run(&mut self, node: NodeId, script: Script) -> Outcome {
        self.last_id += 1;
        let request = Request { id: self.last_id, action: Action::Run(script) };
        self.simulation.request(node, AnyValue::new(request));
        match next_response(&mut self.simulation, u64::MAX) {
            Some((_, Response::Ended(_, outcome))) => outcome,
            other => panic!("A transaction ends with {other:?}."),
        }
    }

    fn wait(&mut self, span: u64) {
        let end = self.simulation.now() + span;
        while self.simulation.now() < end {
            self.simulation.run(end);
            assert_eq!(self.simulation.violation(), None);
            assert_eq!(responses(&mut self.simulation), []);
        }
    }
}

/// Returns nanoseconds as milliseconds with one decimal.
fn millis(nanos: u64) -> f64 {
    (nanos / (MILLIS / 10)) as f64 / 10.0
}
