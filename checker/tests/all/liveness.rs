//! Liveness: the checker finds the fair runs in which an obligation stays pending forever, and no
//! others.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::time::Duration;

use checker::{
    Bounds, Exploration, Fairness, Flushing, Network, ProtocolSystem, Report, StateCheck,
    Successors, System, Verdict, Violation,
};
use model::{NodeId, NodeSet, Out, Process, Random};
use monitors::Monitor;
use serde::{Deserialize, Serialize};
use simulator::{Failures, Subject, story};

/// A graph of a few states, each with its transitions. State 0 is the initial one.
#[derive(Clone, Debug)]
struct Graph {
    edges: Vec<Vec<(Fairness, u8)>>,
    /// Whether each state has a pending obligation.
    obligations: Vec<bool>,
    /// The fairness classes that the bounds cut off in each state.
    cut_off: Vec<Vec<u64>>,
}

impl System for Graph {
    type State = u8;
    type Transition = usize;
    type Description = String;
    type Cache = ();

    fn name(&self) -> String {
        "graph".into()
    }

    fn new_cache(&self) {}

    fn initial(&self, (): &mut ()) -> Result<Vec<u8>, Violation> {
        Ok(vec![0])
    }

    fn next(&self, (): &mut (), state: &u8, successors: &mut Successors<usize, u8>) {
        for (index, (_, to)) in self.edges[usize::from(*state)].iter().enumerate() {
            successors.add(index, *to);
        }
    }

    fn check(&self, (): &mut (), _: &u8) -> StateCheck {
        StateCheck::WithinBounds
    }

    fn pending_obligation(&self, (): &mut (), state: &u8) -> Option<String> {
        self.obligations[usize::from(*state)].then(|| format!("{state} waits."))
    }

    fn fairness(&self, (): &mut (), state: &u8, taken: usize) -> Fairness {
        self.edges[usize::from(*state)][taken].0
    }

    fn cut_off_by_bounds(&self, (): &mut (), state: &u8) -> Vec<u64> {
        self.cut_off[usize::from(*state)].clone()
    }

    fn describe(&self, (): &mut (), state: &u8, taken: usize) -> String {
        let (fairness, to) = self.edges[usize::from(*state)][taken];
        format!("{state} {to} {fairness:?}")
    }
}

fn check<S: System>(system: &S) -> Report {
    Exploration::new(system).liveness(true).run()
}

impl Graph {
    fn random(random: &mut Random) -> Graph {
        let states = 1 + random.below(6) as usize;
        let edges = |random: &mut Random| -> Vec<(Fairness, u8)> {
            let fairness = |random: &mut Random| match random.below(6) {
                0 => Fairness::Fault,
                1 => Fairness::None,
                class => Fairness::Weak(class),
            };
            let count = random.below(4);
            (0..count).map(|_| (fairness(random), random.below(states as u64) as u8)).collect()
        };
        Graph {
            edges: (0..states).map(|_| edges(random)).collect(),
            obligations: (0..states).map(|_| random.chance(3, 4)).collect(),
            cut_off: (0..states)
                .map(|_| if random.chance(1, 4) { vec![2 + random.below(4)] } else { Vec::new() })
                .collect(),
        }
    }

    fn reachable(&self) -> BTreeSet<u8> {
        let mut reached = BTreeSet::from([0]);
        loop {
            let next: BTreeSet<u8> = reached
                .iter()
                .flat_map(|state| self.edges[usize::from(*state)].iter().map(|(_, to)| *to))
                .chain(reached.iter().copied())
                .collect();
            if next == reached {
                return reached;
            }
            reached = next;
        }
    }

    /// Returns whether a fair run can visit exactly these states again and again.
    fn is_fair(&self, set: &BTreeSet<u8>) -> bool {
        self.is_fair_if(set, |state, class| self.allows(state, class))
    }

    fn is_fair_if(&self, set: &BTreeSet<u8>, allows: impl Fn(u8, u64) -> bool) -> bool {
        let within = |from: u8| {
            let edges = self.edges[usize::from(from)].iter();
            edges.filter(|(fairness, to)| *fairness != Fairness::Fault && set.contains(to))
        };
        // The states must be strongly connected. A single state always is, since a run may end.
        for &from in set {
            let mut reached = BTreeSet::from([from]);
            for _ in set {
                let more: Vec<u8> = reached.iter().flat_map(|&s| within(s).map(|e| e.1)).collect();
                reached.extend(more);
            }
            if reached != *set {
                return false;
            }
        }
        let taken: BTreeSet<u64> = set
            .iter()
            .flat_map(|&from| within(from).filter_map(|(fairness, _)| class(*fairness)))
            .collect();
        (2..8).all(|class| taken.contains(&class) || !set.iter().all(|&s| allows(s, class)))
    }

    /// Returns whether there is such a run if fairness ignores the classes that the bounds cut off.
    fn is_fair_within_bounds(&self, set: &BTreeSet<u8>) -> bool {
        self.is_fair_if(set, |state, wanted| {
            let mut edges = self.edges[usize::from(state)].iter();
            edges.any(|(fairness, _)| class(*fairness) == Some(wanted))
        })
    }

    fn allows(&self, state: u8, wanted: u64) -> bool {
        let state = usize::from(state);
        self.cut_off[state].contains(&wanted)
            || self.edges[state].iter().any(|(fairness, _)| class(*fairness) == Some(wanted))
    }

    /// Returns the expected verdict, found by trying every set of states with pending obligations.
    fn verdict(&self) -> Verdict {
        let waiting: Vec<u8> =
            self.reachable().into_iter().filter(|&s| self.obligations[usize::from(s)]).collect();
        let sets = (1..1u32 << waiting.len()).map(|bits| {
            let indices = (0..waiting.len()).filter(move |index| bits >> index & 1 == 1);
            indices.map(|index| waiting[index]).collect()
        });
        let sets: Vec<BTreeSet<u8>> = sets.collect();
        if sets.iter().any(|set| self.is_fair(set)) {
            Verdict::Violated
        } else if sets.iter().any(|set| self.is_fair_within_bounds(set)) {
            Verdict::Unknown
        } else {
            Verdict::Holds
        }
    }

    /// Checks that the story is a path, followed by a fair cycle with an obligation in each state.
    fn assert_lasso(&self, story: &str) {
        let (stem, cycle) = match story.split_once("after these") {
            Some((stem, cycle)) => (stem, cycle.split_once(":\n").expect("a colon").1),
            None => (story.split_once("and nothing").expect("it ends").0, ""),
        };
        let steps = |text: &str| -> Vec<(u8, u8, String)> {
            let words = |line: &str| line.splitn(3, ' ').map(str::to_owned).collect::<Vec<_>>();
            let number = |word: &str| word.parse().expect("a state");
            let step = |line| words(line);
            text.lines().map(step).map(|w| (number(&w[0]), number(&w[1]), w[2].clone())).collect()
        };
        let (stem, cycle) = (steps(stem), steps(cycle));
        let mut at = 0;
        for (from, to, _) in stem.iter().chain(&cycle) {
            assert_eq!(at, *from, "{story}");
            at = *to;
        }
        let mut states: BTreeSet<u8> = cycle.iter().map(|step| step.0).collect();
        assert!(cycle.is_empty() || cycle[0].0 == at, "it closes: {story}");
        states.insert(at);
        assert!(states.iter().all(|&s| self.obligations[usize::from(s)]), "{story}");
        for wanted in 2..8 {
            let is_taken = cycle.iter().any(|s| s.2 == format!("{:?}", Fairness::Weak(wanted)));
            let is_disabled = !states.iter().all(|&s| self.allows(s, wanted));
            assert!(is_taken || is_disabled, "class {wanted} is treated unfairly: {story}");
        }
        assert!(cycle.iter().all(|step| step.2 != "Fault"), "{story}");
    }
}

fn class(fairness: Fairness) -> Option<u64> {
    match fairness {
        Fairness::Weak(class) => Some(class),
        _ => None,
    }
}

#[test]
fn verdicts_on_random_graphs_are_those_of_brute_force() {
    let mut random = Random::new(7);
    let mut counts = [0; 3];
    for _ in 0..20_000 {
        let graph = Graph::random(&mut random);
        let report = check(&graph);
        assert_eq!(report.verdict, graph.verdict(), "{graph:?}\n{report}");
        counts[report.verdict as usize] += 1;
        if report.verdict == Verdict::Violated {
            graph.assert_lasso(&report.story);
        }
    }
    assert!(counts.iter().all(|&count| count > 500), "all verdicts are common: {counts:?}");
}

#[test]
fn a_limit_ends_the_search_for_cycles() {
    let states = 200;
    let ring = Graph {
        edges: (0..states).map(|s| vec![(Fairness::Weak(2), (s + 1) % states)]).collect(),
        obligations: (0..states).map(|state| state > 0).collect(),
        cut_off: vec![Vec::new(); usize::from(states)],
    };
    assert_eq!(check(&ring).verdict, Verdict::Holds);
    let report = Exploration::new(&ring).liveness(true).time(Duration::ZERO).run();
    assert_eq!(report.verdict, Verdict::Unknown, "{report}");
}

/// A deliberate bug in the courier.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Flaw {
    None,
    /// The nodes send the parcel back and forth forever.
    Livelock,
    /// The nodes send the parcel back and forth as long as a random choice says so.
    RandomLivelock,
    /// The parcel waits for a timer that is never set.
    Deadlock,
    /// The parcel is delivered only after a timer has fired twice.
    Timer,
    /// The request is ignored.
    Ignored,
}

/// Sends a parcel to the other node, which delivers it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Courier {
    flaw: Flaw,
    me: NodeId,
    waits: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Parcel;

impl Display for Parcel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Parcel")
    }
}

impl Process for Courier {
    type Request = Parcel;
    type Indication = Parcel;
    type Message = Parcel;
    type Timer = Parcel;
    type Record = Parcel;

    fn recover(&mut self, _: Parcel) {}

    fn records(&self) -> Vec<Parcel> {
        Vec::new()
    }

    fn start(&mut self, _: &mut Out<Self>) {}

    fn request(&mut self, parcel: Parcel, out: &mut Out<Self>) {
        if self.flaw == Flaw::Ignored {
            return;
        }
        out.send(NodeId(1 - self.me.0), parcel);
    }

    fn message(&mut self, from: NodeId, parcel: Parcel, out: &mut Out<Self>) {
        match self.flaw {
            Flaw::None | Flaw::Ignored => out.indicate(parcel),
            Flaw::Livelock => out.send(from, parcel),
            Flaw::RandomLivelock if out.choose(2) == 0 => out.send(from, parcel),
            Flaw::RandomLivelock => out.indicate(parcel),
            Flaw::Deadlock => self.waits = true,
            Flaw::Timer => {
                self.waits = true;
                out.set(parcel, Duration::from_secs(1)..Duration::from_secs(1));
            }
        }
    }

    fn timer(&mut self, parcel: Parcel, out: &mut Out<Self>) {
        // The parcel is delivered when the timer fires for the second time.
        if self.waits {
            self.waits = false;
            out.set(parcel, Duration::from_secs(1)..Duration::from_secs(1));
        } else {
            out.indicate(parcel);
        }
    }
}

/// A requested parcel is delivered eventually.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Delivered {
    is_requested: bool,
    is_delivered: bool,
}

impl Monitor<Parcel, Parcel> for Delivered {
    fn requested(&mut self, _: NodeId, _: &Parcel) {
        self.is_requested = true;
    }

    fn indicated(&mut self, _: NodeId, _: &Parcel) -> Result<(), String> {
        self.is_delivered = true;
        Ok(())
    }

    fn check_liveness(&self, correct: NodeSet) -> Result<(), String> {
        if self.is_requested && !self.is_delivered && correct.len() == 2 {
            return Err("The parcel was not delivered.".into());
        }
        Ok(())
    }
}

struct Delivery(Flaw);

impl Subject for Delivery {
    type Process = Courier;
    type Monitor = Delivered;

    fn name(&self) -> &'static str {
        "delivery"
    }

    fn nodes(&self) -> usize {
        2
    }

    fn process(&self, me: NodeId) -> Courier {
        Courier { flaw: self.0, me, waits: false }
    }

    fn monitor(&self) -> Delivered {
        Delivered { is_requested: false, is_delivered: false }
    }

    fn requests(&self, node: NodeId) -> Vec<Parcel> {
        if node == NodeId(0) { vec![Parcel] } else { Vec::new() }
    }

    fn failures(&self) -> Failures {
        Failures { core: 1, ..Failures::all(2) }
    }
}

fn reliable() -> Bounds {
    Bounds {
        network: Network::Reliable { copies: 1 },
        flushing: Flushing::Eager,
        crashes: 0,
        ..Bounds::default()
    }
}

fn check_delivery(flaw: Flaw, bounds: Bounds) -> Report {
    check(&ProtocolSystem::new(&Delivery(flaw).into(), bounds))
}

#[test]
fn a_livelock_is_a_lasso_and_a_deadlock_ends() {
    let report = check_delivery(Flaw::Livelock, reliable());
    // Expected: the request, and then two deliveries forever.
    assert_eq!((report.verdict, report.steps), (Verdict::Violated, 3), "{report}");
    let violation = report.violation.expect("a violated report has one");
    let text = "The parcel was not delivered. The run may go on like this forever.";
    assert_eq!((violation.property.as_str(), violation.text.as_str()), ("liveness", text));
    assert!(report.story.contains("# After the first 1 steps, the last 2 repeat forever."));
    story::check(&Delivery(Flaw::Livelock).into(), &report.story)
        .expect("the story can be replayed");
    assert_eq!(check_delivery(Flaw::RandomLivelock, reliable()).verdict, Verdict::Violated);
    let report = check_delivery(Flaw::Deadlock, reliable());
    assert_eq!((report.verdict, report.steps), (Verdict::Violated, 2), "{report}");
    assert!(
        report.story.contains("# After these 2 steps, nothing more needs to happen."),
        "{report}"
    );
}

#[test]
fn a_fair_run_delivers_the_parcel() {
    let fifo = Bounds { network: Network::Fifo { copies: 1 }, ..reliable() };
    for flaw in [Flaw::None, Flaw::Timer] {
        assert_eq!(check_delivery(flaw, reliable()).verdict, Verdict::Holds, "{flaw:?}");
        assert_eq!(check_delivery(flaw, fifo.clone()).verdict, Verdict::Holds, "{flaw:?}");
    }
}

/// If the budget of timeouts is used up, that says nothing about the protocol.
#[test]
fn the_verdict_is_unknown_if_only_a_bound_prevents_progress() {
    for (timeouts, verdict) in [(1, Verdict::Unknown), (2, Verdict::Holds)] {
        let report = check_delivery(Flaw::Timer, Bounds { timeouts: Some(timeouts), ..reliable() });
        assert_eq!(report.verdict, verdict, "{report}");
        let reason = report.reason.unwrap_or_default();
        assert_eq!(reason.contains("only the bounds"), verdict == Verdict::Unknown, "{reason}");
    }
}

#[test]
fn an_ignored_request_stays_pending() {
    let report = check_delivery(Flaw::Ignored, reliable());
    assert_eq!((report.verdict, report.steps), (Verdict::Violated, 1), "{report}");
    story::check(&Delivery(Flaw::Ignored).into(), &report.story)
        .expect("the story can be replayed");
}

/// Links guarantee nothing for a sender that crashes, even if it restarts.
#[test]
fn messages_of_a_crashed_node_may_be_lost() {
    for network in [Network::Reliable { copies: 1 }, Network::Fifo { copies: 1 }] {
        let crash = Bounds { crashes: 1, network, ..reliable() };
        let report = check_delivery(Flaw::None, crash.clone());
        assert_eq!(report.verdict, Verdict::Violated, "{report}");
        assert!(report.story.contains("drop n0 n1 Parcel"), "{report}");
        story::check(&Delivery(Flaw::None).into(), &report.story)
            .expect("the story can be replayed");
        let report = check_delivery(Flaw::None, Bounds { recovery: false, ..crash });
        assert_eq!(report.verdict, Verdict::Holds, "{report}");
    }
}

#[test]
fn nothing_is_guaranteed_while_a_needed_node_is_down() {
    // If the node restarts, the parcel is lost, and no client repeats the request.
    let crash = Bounds { crashes: 1, ..reliable() };
    assert_eq!(check_delivery(Flaw::Timer, crash.clone()).verdict, Verdict::Violated);
    let crash_stop = Bounds { recovery: false, ..crash };
    assert_eq!(check_delivery(Flaw::Timer, crash_stop).verdict, Verdict::Holds);
}

#[test]
fn liveness_needs_a_reliable_network() {
    let report =
        check_delivery(Flaw::None, Bounds { network: Network::Lossy { copies: 1 }, ..reliable() });
    assert_eq!(report.verdict, Verdict::Unknown, "{report}");
    assert!(report.reason.is_some_and(|why| why.contains("choose `Reliable` or `Fifo`")));
}
