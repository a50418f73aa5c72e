//! Kafka's workload: clients that append messages to logs, poll them, commit offsets, and crash.

mod checker;

use std::collections::{BTreeMap, BTreeSet};

use model::Random;
use serde_json::{Value as Json, json};

use super::keys::KeyPool;
use super::operation::{Clients, Operation, Outcome, Request};
use super::report::Finding;

/// How many logs a final poll names at most: half of what the store reads in one transaction.
const LOGS_PER_POLL: usize = 4096;

/// An idle client crashes in one of this many turns. A new one takes its place and knows only the
/// committed offsets.
const TURNS_PER_CRASH: u64 = 50;

/// An idle client is assigned other logs in one of this many turns.
const TURNS_PER_ASSIGNMENT: u64 = 8;

/// An offset for each of some logs.
type Offsets = BTreeMap<String, u64>;

/// The clients of a test.
pub(super) struct KafkaClients {
    keys: KeyPool,
    random: Random,
    /// The logs that are assigned to each client, with the next offset to poll.
    positions: BTreeMap<u64, Offsets>,
    /// The highest offset that any client has seen in each log before the final polls.
    highest: Offsets,
}

impl KafkaClients {
    /// Returns the clients of a new test.
    pub(super) fn new(keys: KeyPool, random: Random) -> KafkaClients {
        KafkaClients { keys, random, positions: BTreeMap::new(), highest: Offsets::new() }
    }

    /// Moves a client's positions past the polled messages. Returns its next request: a commit, or
    /// the next final poll if this one has made progress.
    fn handle_poll(&mut self, request: &Request, response: &Json) -> Option<Json> {
        let logs = response["msgs"].as_object().into_iter().flatten();
        let polled = logs.filter_map(|(key, pairs)| {
            let offsets = pairs.as_array()?.iter().filter_map(|pair| pair[0].as_u64());
            Some((key.clone(), offsets.max()?))
        });
        let polled: Offsets = polled.collect();
        let positions = self.positions.entry(request.client).or_default();
        let mut has_advanced = false;
        for (key, &offset) in &polled {
            has_advanced |= raise(positions, key, offset.saturating_add(1));
            if !request.is_final {
                raise(&mut self.highest, key, offset);
            }
        }
        if request.is_final {
            return self.final_request(request.client).filter(|_| has_advanced);
        }
        (!polled.is_empty()).then(|| json!({ "type": "commit_offsets", "offsets": polled }))
    }

    /// Assigns logs to a client. Those that it did not have before begin at the committed offset.
    fn handle_assignment(&mut self, request: &Request, response: &Json) {
        let keys = request.body["keys"].as_array().into_iter().flatten().filter_map(Json::as_str);
        let old = self.positions.remove(&request.client).unwrap_or_default();
        let position = |key: &str| {
            let committed = response["offsets"][key].as_u64();
            (key.to_string(), old.get(key).copied().or(committed).unwrap_or(0))
        };
        self.positions.insert(request.client, keys.map(position).collect());
    }
}

/// Raises the offset of a log. Returns whether it was lower.
fn raise(offsets: &mut Offsets, key: &str, offset: u64) -> bool {
    let is_lower = offsets.get(key).is_none_or(|&old| old < offset);
    if is_lower {
        offsets.insert(key.to_string(), offset);
    }
    is_lower
}

impl Clients for KafkaClients {
    fn next_request(&mut self, client: u64) -> Json {
        let positions = self.positions.entry(client).or_default();
        // As in Maelstrom, a client without an assignment may poll no log at all.
        let turns = if positions.is_empty() { 3 } else { TURNS_PER_ASSIGNMENT };
        if self.random.chance(1, turns) {
            let count = 1 + self.random.below(4);
            let keys = (0..count).map(|_| self.keys.read(&mut self.random).to_string());
            json!({ "type": "list_committed_offsets", "keys": keys.collect::<BTreeSet<_>>() })
        } else if self.random.chance(1, 2) {
            let (key, message) = self.keys.write(&mut self.random);
            json!({ "type": "send", "key": key.to_string(), "msg": message })
        } else {
            json!({ "type": "poll", "offsets": positions })
        }
    }

    fn handle_outcome(&mut self, operation: &Operation) -> Option<Json> {
        let Operation { request, outcome: Outcome::Ok(response), .. } = operation else {
            return None;
        };
        match (request.kind(), request.body["key"].as_str(), response["offset"].as_u64()) {
            ("poll", ..) => return self.handle_poll(request, response),
            ("list_committed_offsets", ..) => self.handle_assignment(request, response),
            ("send", Some(key), Some(offset)) => drop(raise(&mut self.highest, key, offset)),
            _ => {}
        }
        None
    }

    fn crashes(&mut self) -> bool {
        self.random.chance(1, TURNS_PER_CRASH)
    }

    /// A new client polls every log from its beginning, until it has reached the highest offset.
    /// An empty poll does not end a log: a node may be behind.
    fn final_request(&mut self, client: u64) -> Option<Json> {
        let positions = self.positions.entry(client).or_default();
        let unread = self.highest.iter().filter_map(|(key, &highest)| {
            let position = positions.get(key).copied().unwrap_or(0);
            (position <= highest).then_some((key, position))
        });
        let offsets: BTreeMap<&String, u64> = unread.take(LOGS_PER_POLL).collect();
        (!offsets.is_empty()).then(|| json!({ "type": "poll", "offsets": offsets }))
    }

    fn check(&self, operations: &[Operation], is_complete: bool) -> Vec<Finding> {
        checker::check(operations, is_complete)
    }
}
