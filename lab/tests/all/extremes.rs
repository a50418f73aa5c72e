//! No number in a message from a peer makes a node panic, for any protocol. The tests take real
//! messages of random runs, replace one number by an extreme value of its type, and deliver them in
//! arbitrary states of the run.

use std::collections::{BTreeMap, BTreeSet};

use lab::node::{NodeEffect, ProtocolNode};
use lab::{Entry, REGISTRY, Settings};
use model::{Moment, NodeId, Random};
use serde_json::{Value, json};
use simulator::catch_panic;
use simulator::trace::Epoch;

/// The number of runs of each protocol, and the steps of each run. They are enough for rare events,
/// such as a conflict between logs, to happen several times.
const RUNS: u64 = 250;
const STEPS: usize = 400;

/// The number of runs of each protocol in the quick form.
const QUICK_RUNS: u64 = 25;

/// The number of messages that a run keeps, to send them again with another number.
const KEPT: usize = 64;

/// Returns the extreme values of the number types in messages.
fn extremes() -> [Value; 12] {
    [
        json!(0),
        json!(1),
        json!(-1),
        json!(u8::MAX),
        json!(u16::MAX),
        json!(u32::MAX - 1),
        json!(u32::MAX),
        json!(i64::MAX),
        json!(i64::MIN),
        json!(u64::MAX - 2),
        json!(u64::MAX - 1),
        json!(u64::MAX),
    ]
}

/// A message in flight: sender, receiver and content.
type Packet = (NodeId, NodeId, Value);

/// The nodes of a protocol, the messages in flight, and a sample of earlier messages.
struct Cluster {
    nodes: Vec<Box<dyn ProtocolNode>>,
    in_flight: Vec<Packet>,
    kept: Vec<Packet>,
    timers: BTreeSet<(NodeId, String)>,
    unsaved: Vec<usize>,
    random: Random,
    seed: u64,
    requested: u64,
}

impl Cluster {
    fn new(nodes: Vec<Box<dyn ProtocolNode>>, seed: u64) -> Cluster {
        let mut cluster = Cluster {
            unsaved: vec![0; nodes.len()],
            nodes,
            in_flight: Vec::new(),
            kept: Vec::new(),
            timers: BTreeSet::new(),
            random: Random::new(seed),
            seed,
            requested: 0,
        };
        for node in NodeId::first(cluster.nodes.len()) {
            let effects = cluster.nodes[node.index()].start(Moment::ZERO);
            cluster.carry_out(node, effects);
        }
        cluster
    }

    fn carry_out(&mut self, node: NodeId, effects: Vec<NodeEffect>) {
        for effect in effects {
            match effect {
                // A corrupted message may name nodes that do not exist.
                NodeEffect::Send { to, message, .. } if to.index() < self.nodes.len() => {
                    let packet = (node, to, message);
                    if self.kept.len() < KEPT {
                        self.kept.push(packet.clone());
                    } else {
                        let index = self.random.below(KEPT as u64) as usize;
                        self.kept[index] = packet.clone();
                    }
                    self.in_flight.push(packet);
                }
                NodeEffect::Send { .. } | NodeEffect::Indicate { .. } => {}
                NodeEffect::Save(_) => self.unsaved[node.index()] += 1,
                NodeEffect::Set { timer, .. } => {
                    self.timers.insert((node, timer));
                }
                NodeEffect::Cancel { timer } => {
                    self.timers.remove(&(node, timer));
                }
            }
        }
    }

    /// Returns a random index below `count`, or `None` if `count` is 0.
    fn random_index(&mut self, count: usize) -> Option<usize> {
        (count > 0).then(|| self.random.below(count as u64) as usize)
    }

    /// Takes a random step that is possible with correct nodes.
    fn step(&mut self) {
        let node = NodeId(self.random.below(self.nodes.len() as u64) as u16);
        let index = node.index();
        let effects = match self.random.below(8) {
            0..3 => {
                let Some(index) = self.random_index(self.in_flight.len()) else { return };
                let (from, to, message) = self.in_flight.swap_remove(index);
                let effects = self.nodes[to.index()].message(Moment::ZERO, from, message);
                self.carry_out(to, effects.expect("The protocol accepts its own message."));
                let effects = self.nodes[to.index()].settle(Moment::ZERO);
                return self.carry_out(to, effects);
            }
            3 => {
                let Some(index) = self.random_index(self.timers.len()) else { return };
                let Some((node, timer)) = self.timers.iter().nth(index).cloned() else { return };
                self.timers.remove(&(node, timer.clone()));
                let effects = self.nodes[node.index()].timer(Moment::ZERO, &timer);
                return self.carry_out(node, effects);
            }
            4 => {
                self.requested += 1;
                let drawn = self.nodes[index].draw(self.seed, self.requested, self.requested);
                let Some((request, _)) = drawn else { return };
                let effects = self.nodes[index].request(Moment::ZERO, request);
                effects.expect("The protocol accepts its own request.")
            }
            5..7 if self.unsaved[index] > 0 => {
                self.unsaved[index] -= 1;
                self.nodes[index].synced(Moment::ZERO)
            }
            _ => self.nodes[index].settle(Moment::ZERO),
        };
        self.carry_out(node, effects);
    }

    /// Sends an earlier message again, with one of its numbers replaced by an extreme value. Stores
    /// the message in `last`. If the type of the number can hold the extreme value, also adds the
    /// value to `received`.
    fn send_extreme(&mut self, received: &mut Extremes, last: &mut String) {
        let Some(index) = self.random_index(self.kept.len()) else { return };
        let (from, to, mut message) = self.kept[index].clone();
        let mut fields = Vec::new();
        numbers(&message, "", "", &mut fields);
        let Some(field) = self.random_index(fields.len()) else { return };
        let (pointer, path) = fields.swap_remove(field);
        let extremes = extremes();
        let extreme = &extremes[self.random.below(extremes.len() as u64) as usize];
        let known = received.entry(path).or_default();
        // A rare field may be chosen only once, so its first value is one that every type can hold.
        let extreme = if known.is_empty() { &extremes[0] } else { extreme };
        replace(&mut message, &pointer, extreme);
        *last = format!("{from} to {to}: {message}");
        let node = &mut self.nodes[to.index()];
        let Ok(effects) = node.message(Moment::ZERO, from, message.clone()) else {
            return; // The type of the number cannot hold the extreme value.
        };
        known.insert(extreme.to_string());
        assert_eq!(node.print(message).map(|text| text.lines().count()), Ok(1));
        let _ = (node.epoch(), node.show());
        self.carry_out(to, effects);
    }
}

/// Finds the numbers in a value, including the keys of maps. Each one has its JSON pointer and the
/// name of its field; all items of a list share one name, and so do all keys of a map.
fn numbers(value: &Value, pointer: &str, path: &str, found: &mut Vec<(String, String)>) {
    match value {
        Value::Number(_) => found.push((pointer.to_string(), path.to_string())),
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                numbers(item, &format!("{pointer}/{index}"), &format!("{path}[]"), found);
            }
        }
        Value::Object(fields) => {
            for (key, field) in fields {
                let name = match key.parse::<u64>() {
                    Ok(_) => "{}",
                    Err(_) => key,
                };
                let (pointer, path) = (format!("{pointer}/{key}"), format!("{path}.{name}"));
                if name == "{}" {
                    found.push((format!("{pointer}/"), format!("{path} key")));
                }
                numbers(field, &pointer, &path, found);
            }
        }
        Value::Null | Value::Bool(_) | Value::String(_) => {}
    }
}

/// Replaces a number that [`numbers`] has found. A pointer that ends with a slash stands for the
/// key of a map.
fn replace(message: &mut Value, pointer: &str, number: &Value) {
    let Some(key) = pointer.strip_suffix('/') else {
        let found = message.pointer_mut(pointer).expect("The message has this field.");
        *found = number.clone();
        return;
    };
    let (map, key) = key.rsplit_once('/').expect("A pointer has a slash.");
    let map = message.pointer_mut(map).and_then(Value::as_object_mut);
    let map = map.expect("The message has this map.");
    let field = map.remove(key).expect("The map has this key.");
    map.insert(number.to_string(), field);
}

/// For each field, the extreme values that nodes have received in it.
type Extremes = BTreeMap<String, BTreeSet<String>>;

/// Makes random runs with corrupted messages among the valid ones. `nodes` creates the nodes of a
/// run from its seed.
///
/// # Errors
/// A node panicked. The error contains the seed of the run, the last corrupted message and the
/// reason.
fn run_with_extremes(
    nodes: impl Fn(u64) -> Vec<Box<dyn ProtocolNode>>,
) -> Result<Extremes, String> {
    let mut received = Extremes::new();
    for seed in 1..=budget::quick_or_long(QUICK_RUNS, RUNS) {
        let mut last = String::new();
        let run = catch_panic(|| {
            let mut cluster = Cluster::new(nodes(seed), seed);
            for _ in 0..STEPS {
                cluster.step();
                if cluster.random.chance(1, 8) {
                    cluster.send_extreme(&mut received, &mut last);
                }
            }
        });
        run.map_err(|why| format!("run {seed}, after {last}: {why}"))?;
    }
    Ok(received)
}

fn nodes_of(entry: &Entry, seed: u64) -> Vec<Box<dyn ProtocolNode>> {
    let runs = entry.runs().expect("The protocol has runs.");
    // No node of the store may transfer its state: with a wrong number in it, the machine rightly
    // differs from the naive model with which the lab compares it.
    let parameters = entry.parameters().into_iter().filter(|one| one.name == "kept_weight");
    let parameters = parameters.map(|one| (one.name.into(), "any".into())).collect();
    let settings = Settings { parameters, ..Settings::default() };
    let node = |node| runs.node(&settings, node, seed).expect("The node exists.");
    (0..entry.card.nodes as u16).map(node).collect()
}

#[test]
fn no_number_in_a_message_makes_a_node_panic() {
    let (mut panics, mut fields) = (Vec::new(), 0);
    for entry in REGISTRY.iter().filter(|entry| entry.runs.is_some()) {
        let name = entry.card.name;
        match run_with_extremes(|seed| nodes_of(entry, seed)) {
            Err(why) => panics.push(format!("{name}, {why}")),
            Ok(received) => {
                fields += received.len();
                // Clients use most fields of the store's commands rarely, and its leaders seldom
                // learn commands from others.
                let is_rare = |field: &str| {
                    [".body.", ".command.origin."].iter().any(|part| field.contains(part))
                };
                let is_missed = |(field, values): &(&String, &BTreeSet<String>)| {
                    values.is_empty() && !is_rare(field)
                };
                let missed = received.iter().find(is_missed);
                assert_eq!(missed, None, "{name}: no node received an extreme value in this field");
            }
        }
    }
    assert!(panics.is_empty(), "{}", panics.join("\n"));
    assert!(fields > 60, "{fields} numbers");
}

/// A node with two bugs: it adds 1 to a number from a message without a check for overflow, and it
/// assumes that the keys in a message are valid.
struct BuggyNode;

impl ProtocolNode for BuggyNode {
    fn recover(&mut self, _: Value) -> Result<(), String> {
        Err("the node has no records".into())
    }

    fn start(&mut self, _: Moment) -> Vec<NodeEffect> {
        let message = json!({ "counts": { "0": [3] } });
        vec![NodeEffect::Send { to: NodeId(0), text: message.to_string(), message }]
    }

    fn request(&mut self, _: Moment, _: Value) -> Result<Vec<NodeEffect>, String> {
        Err("the node accepts no requests".into())
    }

    fn message(&mut self, _: Moment, _: NodeId, message: Value) -> Result<Vec<NodeEffect>, String> {
        let counts = message["counts"].as_object().ok_or("no counts")?;
        for (key, count) in counts {
            let count = count[0].as_u64().ok_or("no number")?;
            let key: u64 = key.parse().map_err(|_| "no key")?;
            assert!(key < 1 << 32, "There is no such node.");
            count.checked_add(1).expect("The count does not overflow.");
        }
        Ok(Vec::new())
    }

    fn timer(&mut self, _: Moment, _: &str) -> Vec<NodeEffect> {
        Vec::new()
    }

    fn synced(&mut self, _: Moment) -> Vec<NodeEffect> {
        Vec::new()
    }

    fn settle(&mut self, _: Moment) -> Vec<NodeEffect> {
        Vec::new()
    }

    fn draw(&self, _: u64, _: u64, _: u64) -> Option<(Value, String)> {
        None
    }

    fn offers(&self) -> Vec<(Value, String)> {
        Vec::new()
    }

    fn print(&self, message: Value) -> Result<String, String> {
        Ok(message.to_string())
    }

    fn epoch(&self) -> Option<Epoch> {
        None
    }

    fn show(&self) -> String {
        String::new()
    }
}

/// The test itself works: it finds both bugs of such a node.
#[test]
fn a_node_that_trusts_numbers_is_found() {
    let panic_in_run = |seed| {
        let mut received = Extremes::new();
        let run = catch_panic(|| {
            let mut cluster = Cluster::new(vec![Box::new(BuggyNode)], seed);
            (0..STEPS).for_each(|_| cluster.send_extreme(&mut received, &mut String::new()));
        });
        run.expect_err("The node panics.")
    };
    let panics: Vec<String> = (1..=20).map(panic_in_run).collect();
    for expected in ["There is no such node.", "The count does not overflow."] {
        assert!(panics.iter().any(|panic| panic.starts_with(expected)), "{panics:?}");
    }
}
