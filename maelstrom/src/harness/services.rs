//! The services that Maelstrom offers to nodes: key-value stores with different consistency, and a
//! source of timestamps.
//!
//! - `lin-kv`: It is linearizable.
//! - `seq-kv`: A request that changes nothing runs in any of the last 32 states, but never in an
//!   older one than its sender has seen.
//! - `lww-kv`: Each request goes to one of two replicas. It ignores `create_if_not_exists`.
//! - `lin-tso`: It returns 0, 1, 2 and so on.

use std::collections::{BTreeMap, VecDeque};

use model::Random;
use serde_json::{Value as Json, json};

use crate::{ErrorCode, Message};

/// How many of its latest states the sequential store shows, as in Maelstrom.
const STATES: u64 = 32;

/// The replicas of the last-writer-wins store exchange their writes before one in this many
/// requests.
const REQUESTS_PER_MERGE: u64 = 16;

/// The names of the services.
pub(super) const SERVICES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

/// All services of one test.
pub(super) struct Services {
    linearizable: BTreeMap<String, Json>,
    sequential: SequentialStore,
    last_writer_wins: LastWriterWinsStore,
    timestamps: u64,
    random: Random,
}

impl Services {
    /// Returns the services of a new test.
    pub(super) fn new(seed: u64) -> Services {
        Services {
            linearizable: BTreeMap::new(),
            sequential: SequentialStore::default(),
            last_writer_wins: LastWriterWinsStore::default(),
            timestamps: 0,
            random: Random::child(seed, "services"),
        }
    }

    /// Handles a request to a service, and returns the response.
    pub(super) fn handle(&mut self, request: &Message) -> Message {
        let key = request.body["key"].to_string();
        let response = match request.dest.as_str() {
            "lin-kv" => {
                let (response, written) = execute(self.linearizable.get(&key), request, true);
                self.linearizable.extend(written.map(|value| (key, value)));
                response
            }
            "seq-kv" => self.sequential.handle(key, request, &mut self.random),
            "lww-kv" => self.last_writer_wins.handle(key, request, &mut self.random),
            _ if request.kind() == "ts" => {
                self.timestamps += 1;
                Ok(json!({ "type": "ts_ok", "ts": self.timestamps - 1 }))
            }
            _ => Err((ErrorCode::NotSupported, "the service supports only ts")),
        };
        match response {
            Ok(body) => request.reply(body),
            Err((code, text)) => request.error(code, text),
        }
    }
}

/// A sequentially consistent store. A request runs in a random state that is no older than the last
/// one that its sender saw. If it would change that state, it runs in the newest one instead. So a
/// comparison can fail in the past, and a write of the same value does not bring a node up to date.
#[derive(Default)]
struct SequentialStore {
    /// The latest values of each key, oldest first, with the number of the first state of each.
    versions: BTreeMap<String, VecDeque<(u64, Json)>>,
    /// The number of the newest state.
    newest: u64,
    /// The number of the state that each sender has seen.
    seen: BTreeMap<String, u64>,
}

impl SequentialStore {
    fn handle(&mut self, key: String, request: &Message, random: &mut Random) -> Response {
        let seen = self.seen.entry(request.src.clone()).or_default();
        let oldest = (self.newest + 1).saturating_sub(STATES).max(*seen);
        *seen = oldest + random.below(self.newest - oldest + 1);
        let versions = self.versions.entry(key).or_default();
        let old = versions.iter().rfind(|(state, _)| state <= seen).map(|(_, value)| value);
        let (response, written) = execute(old, request, true);
        if written.is_none() || written.as_ref() == old {
            return response;
        }
        let (response, written) = execute(versions.back().map(|(_, value)| value), request, true);
        self.newest += 1;
        *seen = self.newest;
        versions.extend(written.map(|value| (self.newest, value)));
        if versions.len() as u64 > STATES {
            versions.pop_front();
        }
        response
    }
}

/// An eventually consistent store with two replicas, as in Maelstrom. Each request goes to a random
/// one. Each has a Lamport clock of its own, so an earlier write may win over a later one.
#[derive(Default)]
struct LastWriterWinsStore {
    /// The values that both replicas have.
    merged: BTreeMap<String, Json>,
    /// The writes of each replica since the last merge, with the time of each.
    unmerged: [BTreeMap<String, (u64, Json)>; 2],
    /// The number of writes of each replica since the last merge.
    clocks: [u64; 2],
}

impl LastWriterWinsStore {
    fn handle(&mut self, key: String, request: &Message, random: &mut Random) -> Response {
        if random.chance(1, REQUESTS_PER_MERGE) {
            let mut writes: Vec<_> =
                std::mem::take(&mut self.unmerged).into_iter().flatten().collect();
            writes.sort_by_key(|(_, (time, _))| *time);
            self.merged.extend(writes.into_iter().map(|(key, (_, value))| (key, value)));
            self.clocks = [0; 2];
        }
        let replica = random.below(2) as usize;
        let own = self.unmerged[replica].get(&key).map(|(_, value)| value);
        // Maelstrom's lww-kv ignores `create_if_not_exists`.
        let (response, written) = execute(own.or(self.merged.get(&key)), request, false);
        if let Some(value) = written {
            self.clocks[replica] += 1;
            self.unmerged[replica].insert(key, (self.clocks[replica], value));
        }
        response
    }
}

type Response = Result<Json, (ErrorCode, &'static str)>;

/// Executes a request on the value of its key. Returns the response and the value to write.
fn execute(value: Option<&Json>, request: &Message, may_create: bool) -> (Response, Option<Json>) {
    let body = &request.body;
    let fail = |code, text| (Err((code, text)), None);
    let creates = !matches!(body["create_if_not_exists"], Json::Null | Json::Bool(false));
    match (request.kind(), value) {
        ("read", Some(value)) => (Ok(json!({ "type": "read_ok", "value": value })), None),
        ("write", _) => (Ok(json!({ "type": "write_ok" })), Some(body["value"].clone())),
        ("cas", Some(value)) if *value != body["from"] => {
            fail(ErrorCode::Precondition, "the key has another value")
        }
        ("cas", _) if value.is_some() || creates && may_create => {
            (Ok(json!({ "type": "cas_ok" })), Some(body["to"].clone()))
        }
        ("read" | "cas", _) => fail(ErrorCode::NoKey, "the key does not exist"),
        _ => fail(ErrorCode::NotSupported, "the service supports read, write and cas"),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn call(services: &mut Services, src: &str, dest: &str, body: Json) -> Json {
        services.handle(&Message { src: src.into(), dest: dest.into(), body }).body
    }

    fn write(value: u64) -> Json {
        json!({ "type": "write", "key": "x", "value": value })
    }

    fn read() -> Json {
        json!({ "type": "read", "key": "x" })
    }

    /// Returns the different results of a story with many seeds.
    fn results(story: impl Fn(&mut Services) -> Json) -> Vec<String> {
        let results = (0..2_000).map(|seed| story(&mut Services::new(seed)).to_string());
        results.collect::<BTreeSet<_>>().into_iter().collect()
    }

    #[test]
    fn a_request_that_changes_nothing_may_run_in_the_past_of_seq_kv() {
        let after_writes = |src: &'static str, body: Json, field: &'static str| {
            results(move |services| {
                (1..=2).for_each(|value| drop(call(services, "n0", "seq-kv", write(value))));
                call(services, src, "seq-kv", body.clone())[field].clone()
            })
        };
        let cas = |from: u64, to: u64| json!({ "type": "cas", "key": "x", "from": from, "to": to });
        assert_eq!(after_writes("n0", read(), "value"), ["2"]);
        assert_eq!(after_writes("n1", read(), "value"), ["1", "2", "null"]);
        assert_eq!(after_writes("n1", cas(1, 1), "code"), ["20", "22", "null"]);
        assert_eq!(after_writes("n1", cas(1, 3), "code"), ["20", "22"]);
    }

    #[test]
    fn reads_of_seq_kv_move_forward_and_reach_the_newest_state() {
        let mut services = Services::new(1);
        (1..=100).for_each(|value| drop(call(&mut services, "n0", "seq-kv", write(value))));
        let read = |_| call(&mut services, "n1", "seq-kv", read())["value"].as_u64();
        let values: Vec<Option<u64>> = (0..50).map(read).collect();
        assert!(
            values.is_sorted() && values[0] > Some(68) && values[49] == Some(100),
            "{values:?}"
        );
    }

    #[test]
    fn replicas_of_lww_kv_converge_on_any_write() {
        let last_reads = results(|services| {
            (1..=2).for_each(|value| drop(call(services, "n0", "lww-kv", write(value))));
            while services.last_writer_wins.clocks != [0; 2] {
                call(services, "n0", "lww-kv", read());
            }
            (0..3).map(|_| call(services, "n0", "lww-kv", read())["value"].clone()).collect()
        });
        assert_eq!(last_reads, ["[1,1,1]", "[2,2,2]"]);
    }

    #[test]
    fn only_lww_kv_does_not_create_a_key_by_comparison() {
        let mut services = Services::new(1);
        let cas = json!({ "type": "cas", "key": 1, "to": 2, "create_if_not_exists": true });
        let types =
            SERVICES.map(|name| call(&mut services, "n0", name, cas.clone())["type"].clone());
        assert_eq!(types, ["cas_ok", "cas_ok", "error", "error"]);
        let timestamps =
            [0; 2].map(|_| call(&mut services, "n0", "lin-tso", json!({ "type": "ts" })));
        assert_eq!(timestamps.map(|response| response["ts"].clone()), [0, 1]);
    }
}
