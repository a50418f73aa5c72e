//! Tests of the store's clients, of the naive model, and of the check of histories.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;

use exhibit::{Lab, Settings};
use model::{Named, NodeId, NodeSet, Process, Random};
use pinned::KnownSeeds;
use replica::{Indication, Machine, MemberError, Operation, ReplicaMutant, Request};
use simulator::{
    AnySubject, AnyValue, Campaign, HistoryVerdict, InterfaceEvent, MarkCount, Options, Plan,
    Subject, campaign, draw,
};
use store::etcd::{
    AuthError, Command, DeleteRange, Error, Etcd, Keys, Put, PutReply, Query, Range, RangeReply,
    Reply,
};
use store::lab::{Compared, Grammar, Reference, Store};

use crate::find;

/// The protocol of the simulated store.
type Replica = <Lab<Store> as Subject>::Process;

fn subject() -> AnySubject {
    let runs = find("store").and_then(|entry| entry.runs()).expect("The store has runs.");
    runs.subject(&Settings::default()).expect("The default variant is valid.")
}

/// Executes hundreds of random histories on the machine of the lab. It panics if the events of
/// watches, the permissions or the transferred state differ from the naive model.
#[test]
fn what_the_server_reads_equals_the_reference() {
    for seed in 0..300 {
        let (mut random, mut machine) = (Random::new(seed), Compared::default());
        for step in 0..100 {
            let time = step * 500;
            let due = machine.due().filter(|(at, _)| *at <= time).map(|(_, command)| command);
            let drawn = || Grammar::new(&mut random, step as i64, step).command();
            machine.apply(due.unwrap_or_else(drawn), time);
        }
        assert!(Compared::check_agreement(&[&machine, &Compared::default()]).is_ok());
    }
}

/// The machine of the lab also checks that a transferred state has the kept replies.
#[test]
fn commands_with_idempotency_keys_get_the_replies_of_the_reference() {
    for seed in 0..100 {
        let (mut random, mut machine) = (Random::new(seed), Compared::default());
        for step in 0..100 {
            let command = Grammar::new(&mut random, step as i64, step).command().into();
            let key = vec![random.below(40) as u8].into();
            machine.apply(Command::Once { key, command }, step * 2000);
        }
    }
}

/// Low limits make nodes transfer states often, and leave commands waiting meanwhile.
#[test]
fn every_mutant_of_the_replica_is_caught() {
    let mut seeds = KnownSeeds::open(env!("CARGO_MANIFEST_DIR"), "replica-mutants");
    let mutants = ReplicaMutant::ALL[1..].iter().map(|it| ("replica_mutant", it.to_string()));
    for (parameter, mutant) in mutants.chain([("lost_replies", "true".into())]) {
        let limits =
            [(parameter, mutant.as_str()), ("kept_weight", "1"), ("commands_at_once", "1")];
        assert_caught(&mut seeds, "store", &limits);
    }
}

#[test]
fn a_replica_that_takes_a_state_from_one_node_is_caught() {
    let mut seeds = KnownSeeds::open(env!("CARGO_MANIFEST_DIR"), "trust");
    let lie = [("trusts_one", "true"), ("lie", "false-state")];
    let limits = [("checkpoint_blocks", "2"), ("kept_weight", "1")];
    assert_caught(&mut seeds, "store-pbft", &[lie, limits].concat());
}

/// Asserts that a run fails with these parameters, of which the first is a deliberate bug.
fn assert_caught(seeds: &mut KnownSeeds, name: &str, parameters: &[(&str, &str)]) {
    const RUNS: u64 = 2000;
    let entry = find(name).expect("The store is registered.");
    let runs = entry.runs().expect("The store has runs.");
    let bug = format!("{}={}", parameters[0].0, parameters[0].1);
    let parameters = parameters.iter().map(|&(name, value)| (name.into(), value.into())).collect();
    let settings = Settings { parameters, ..Settings::default() };
    if seeds.catch(&bug, entry, &settings, RUNS) {
        return;
    }
    let options = Options { shrink_millis: 0, trace: 0, ..Options::default() };
    let campaign = Campaign { runs: RUNS, options, ..Campaign::default() };
    let watch = exhibit::Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
    let report = runs.sim(&exhibit::SimOptions { settings, campaign }, watch).unwrap();
    assert!(report.first_failure.is_some(), "no run catches {bug}: {report}");
}

/// Executes thousands of random histories with few keys.
#[test]
fn every_reply_equals_that_of_the_reference() {
    let mut seen = BTreeSet::new();
    let mut undone = 0;
    for seed in 0..3000 {
        let mut random = Random::new(seed);
        let (mut etcd, mut reference) = (Etcd::default(), Reference::default());
        let mut time = 0;
        for step in 0..40 {
            // Leases are granted for some seconds, so many expire.
            time += random.below(1000);
            let due = etcd.due().filter(|(at, _)| *at <= time).map(|(_, command)| command);
            let drawn = || Grammar::new(&mut random, reference.revision(), step).command();
            let command = due.unwrap_or_else(drawn);
            let before = etcd.clone();
            let reply = etcd.apply(command.clone(), time);
            let context = || format!("seed {seed} step {step}: {command}");
            assert_eq!(reply, reference.apply(&command, time), "{}", context());
            if let Reply::Refused(error) = reply {
                assert_eq!(etcd, before, "A refused command changes nothing: {}", context());
                seen.insert(error);
                undone += usize::from(command.check().is_ok() && error == Error::KeyNotFound);
            }
            let query = Grammar::new(&mut random, reference.revision(), step).query();
            let reply = etcd.query(&query);
            assert_eq!(reply, reference.query(&query), "seed {seed} step {step}: {query}");
            let numbers = (reference.revision(), reference.compacted());
            assert_eq!((etcd.revision(), etcd.compacted()), numbers, "{}", context());
        }
    }
    use Error::{
        Auth, Compacted, EmptyKey, FutureRevision, KeyNotFound, LeaseExists, LeaseNotFound,
        LeaseProvided, LeaseTooLong, Member, ValueProvided,
    };
    let of_requests = [EmptyKey, ValueProvided, LeaseProvided, Auth(AuthError::PermissionDenied)];
    let of_leases = [LeaseNotFound, LeaseExists, LeaseTooLong];
    let others = [KeyNotFound, Compacted, FutureRevision, Member(MemberError::LastVoter)];
    for error in of_requests.iter().chain(&of_leases).chain(&others) {
        assert!(seen.contains(error), "No request was refused with the error {error:?}.");
    }
    assert!(undone > 100);
}

/// A history that a test writes out. Its replies are those of a machine that it controls.
#[derive(Default)]
struct Script {
    events: Vec<(u64, InterfaceEvent<AnyValue, AnyValue>)>,
    last_id: u64,
}

impl Script {
    fn request(&mut self, node: u16, operation: Operation<Command, Query>) -> u64 {
        self.last_id += 1;
        let request: <Replica as Process>::Request =
            Request::Execute { id: self.last_id, operation };
        let event = InterfaceEvent::Request(NodeId(node), AnyValue::new(request));
        self.events.push((0, event));
        self.last_id
    }

    fn reply(&mut self, node: u16, id: u64, reply: Reply) {
        let reply: <Replica as Process>::Indication = Indication::Reply { id, reply };
        let event = InterfaceEvent::Indication(NodeId(node), AnyValue::new(reply));
        self.events.push((0, event));
    }

    /// Sends an update and replies to it at once.
    fn update(&mut self, node: u16, machine: &mut Etcd, command: Command) {
        let id = self.request(node, Operation::Update(command.clone()));
        self.reply(node, id, machine.apply(command, 0));
    }

    /// Reads all keys and replies at once from the state of `machine`.
    fn read(&mut self, node: u16, machine: &Etcd, is_local: bool) {
        let query = Query::Range(Range::new(Keys::From("a".into())));
        let reply = machine.query(&query);
        let read = if is_local { Operation::LocalRead(query) } else { Operation::Read(query) };
        let id = self.request(node, read);
        self.reply(node, id, reply);
    }

    /// Returns the violation, if there is one.
    fn violation(&self) -> Option<String> {
        match subject().workload().check_history(&self.events) {
            HistoryVerdict::Holds => None,
            HistoryVerdict::Violated(what) => Some(what),
            HistoryVerdict::Undecided(covered) => panic!("The history is short: {covered}"),
        }
    }
}

fn put(key: &'static str, value: &'static str) -> Command {
    Command::Put(Put::new(key.into(), value.into()))
}

#[test]
fn only_local_reads_may_be_stale_and_none_goes_back() {
    let (mut script, mut machine) = (Script::default(), Etcd::default());
    script.update(0, &mut machine, put("a", "1"));
    let old = machine.clone();
    script.update(0, &mut machine, put("a", "2"));
    script.read(1, &old, true);
    script.read(1, &machine, false);
    assert_eq!(script.violation(), None);

    let Script { events, last_id } = &script;
    let mut again = Script { events: events.clone(), last_id: *last_id };
    again.read(1, &old, true);
    let violation = again.violation().expect("The node has gone back.");
    assert!(violation.contains("a=1@2") && violation.contains("a=2@3"), "{violation}");
    again.events.insert(events.len(), (0, InterfaceEvent::Crash(NodeId(1))));
    assert_eq!(again.violation(), None, "A restarted node replays its log.");

    script.read(2, &old, false);
    let violation = script.violation().expect("The read is stale.");
    assert!(violation.contains("a=1@2") && violation.contains("a=2@3"), "{violation}");
}

#[test]
fn an_update_without_a_reply_takes_effect_once_or_never() {
    let (mut script, mut machine) = (Script::default(), Etcd::default());
    script.update(0, &mut machine, put("a", "1"));
    script.request(1, Operation::Update(put("b", "other")));
    script.request(1, Operation::Update(put("b", "lost")));
    script.read(2, &machine, false);
    assert_eq!(script.violation(), None, "They need not take effect.");
    machine.apply(put("b", "lost"), 0);
    script.update(0, &mut machine, put("c", "3"));
    script.read(2, &machine, false);
    assert_eq!(script.violation(), None, "One of them took effect.");
    machine.apply(put("b", "lost"), 0);
    script.read(2, &machine, false);
    let violation = script.violation().expect("It took effect twice.");
    assert!(violation.contains("b=lost@5"), "{violation}");
}

#[test]
fn attempts_with_one_idempotency_key_take_effect_once() {
    for forgets in [false, true] {
        let (mut script, mut machine) = (Script::default(), Etcd::default());
        let once = Command::Once { key: "k".into(), command: std::sync::Arc::new(put("a", "1")) };
        script.request(0, Operation::Update(once.clone()));
        machine.apply(once.clone(), 0);
        script.read(1, &machine, false);
        if forgets {
            machine.forget_replies();
        }
        script.update(1, &mut machine, once);
        assert_eq!(script.violation().is_some(), forgets);
    }
}

#[test]
fn a_reply_that_no_state_explains_is_reported() {
    let (mut script, mut machine) = (Script::default(), Etcd::default());
    script.update(0, &mut machine, put("a", "1"));
    let delete = DeleteRange { keys: Keys::One("b".into()), prev_kv: false };
    script.update(1, &mut machine, Command::DeleteRange(delete));
    assert_eq!(script.violation(), None);
    let id = script.request(2, Operation::Read(Query::Range(Range::new(Keys::From("a".into())))));
    let reply = RangeReply { revision: 2, kvs: Vec::new(), more: false, count: 0 };
    script.reply(2, id, Reply::Range(reply));
    let violation = script.violation().expect("The key is missing.");
    let expected = "n2 replied to Range [a..]: Read rev=2 count=0 []. No order of the requests \
                    explains this reply. At revision 2, the reference replies: Read rev=2 count=1 \
                    [a=1@2]. The last change before it: n0 replied to Put a=1: Written rev=2.";
    assert_eq!(violation, expected);
}

#[test]
fn a_single_lost_request_is_detected() {
    let subject = subject();
    let plan =
        Plan { operations: Vec::new(), quiet: false, ..draw(&subject, 1, &Options::default()) };
    for lost in [None, Some(7)] {
        let mut clients = subject.clients(&plan);
        let core = NodeSet::first(3);
        clients.healed(0, core);
        for node in core.iter() {
            let leader: <Replica as Process>::Indication =
                Indication::Leader { term: 1, leader: Some(NodeId(0)) };
            clients.observe(0, InterfaceEvent::Indication(node, AnyValue::new(leader)));
        }
        let mut now = 0;
        for _ in 0..19 {
            now += plan.settle / 20;
            while let Some((node, request)) = clients.act(now, core) {
                let request: <Replica as Process>::Request = request.take();
                let Request::Execute { id, .. } = request else { continue };
                let reply = PutReply { revision: id as i64 + 1, prev_kv: None };
                let reply: <Replica as Process>::Indication =
                    Indication::Reply { id, reply: Reply::Put(reply) };
                if lost != Some(id) {
                    let reply = InterfaceEvent::Indication(node, AnyValue::new(reply));
                    clients.observe(now, reply);
                }
            }
        }
        assert_eq!(clients.settled().is_err(), lost.is_some(), "{:?}", clients.settled());
    }
}

/// A founder with an empty disk is refused. If it took part again, it would break its promises: a
/// campaign finds a run in which a leader counts an entry that the node has lost.
#[test]
fn a_node_that_has_lost_its_disk_must_not_take_part() {
    let runs = find("store").and_then(|entry| entry.runs()).expect("The store has runs.");
    for (introductions, fails) in [("true", false), ("false", true)] {
        let parameters = vec![("introductions".into(), introductions.into())];
        let settings = Settings { parameters, ..Settings::default() };
        let subject = runs.subject(&settings).expect("There is such a parameter.");
        let options = Options { shrink_millis: 0, trace: 0, ..Options::default() };
        let options = Campaign { runs: 150, options, ..Campaign::default() };
        let report = campaign(&subject, &options, &AtomicBool::new(false), &mut |_| {});
        assert_eq!(report.first_failure.is_some(), fails, "introductions={introductions}");
        let is_lost = |mark: &MarkCount| mark.name == "a disk loses durable frames";
        assert!(report.hit.iter().any(is_lost), "No disk was lost.");
    }
}
