//! Clients of lists and of a set, as in Jepsen's workloads `list-append` and `set-full`.
//!
//! Every element is a key of its own, and a list is a range of keys in the order of their writes.
//! So one request can append to several lists and read others. A client repeats a failed request at
//! the next node with the same idempotency key. If the store executed it twice, its elements would
//! have two versions, and reads would report them twice.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::etcd::etcdserverpb::request_op::Request;
use api::etcd::etcdserverpb::response_op::Response;
use api::etcd::etcdserverpb::{PutRequest, RangeRequest, ResponseOp};
use faults::served::{Class, Violation};
use histories::properties::{self, Property, PropertyOptions};
use histories::transactions::{self, Workload};
use histories::{Judgement, Limits};
use model::Random;
use serde_json::{Value as Json, json};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use super::client::Client;
use super::config::WorkloadConfig;
use super::verdict::Verdict;
use super::workload::{RETRY_DELAY, runtime};

/// The number of clients of the lists. One more uses the set.
const LIST_CLIENTS: u64 = 3;

/// The number of lists in use at a time, and of elements after which a new list replaces the oldest
/// one. Short lists keep the history small.
const LISTS: u64 = 3;
const ELEMENTS_PER_LIST: u64 = 40;

/// One in this many requests to the set reads all of it.
const SET_READS: u64 = 20;

/// The time between a response and the client's next request.
const THINK_TIME: Duration = Duration::from_millis(20);

/// Running clients of the lists and the set.
pub(super) struct Collections {
    runtime: Runtime,
    shared: Arc<Shared>,
    clients: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    stop: AtomicBool,
    last_element: AtomicU64,
    /// The two histories as JSON lines.
    lists: Mutex<String>,
    set: Mutex<String>,
}

impl Collections {
    /// Starts the clients.
    ///
    /// # Errors
    /// The system has no threads left.
    pub(super) fn start(nodes: &[SocketAddr], config: &WorkloadConfig) -> io::Result<Collections> {
        let (runtime, shared) = (runtime()?, Arc::<Shared>::default());
        let start = |process| {
            let _context = runtime.enter();
            let nodes = nodes.iter().map(|node| Client::new(*node, config.timeout)).collect();
            let random = Random::child(config.seed, &format!("collections {process}"));
            runtime.spawn(Worker { process, nodes, random, shared: shared.clone() }.run())
        };
        let clients = (0..=LIST_CLIENTS).map(start).collect();
        Ok(Collections { runtime, shared, clients })
    }

    /// Stops the clients. Returns the verdict on each history, with the name of its model.
    pub(super) fn finish(self) -> [(&'static str, Verdict); 2] {
        self.shared.stop.store(true, Ordering::Relaxed);
        for client in self.clients {
            self.runtime.block_on(client).expect("No response makes a client panic.");
        }
        let [lists, set] = [&self.shared.lists, &self.shared.set]
            .map(|history| history.lock().unwrap_or_else(PoisonError::into_inner).clone());
        let options = PropertyOptions { forbids_stale_reads: true, ..PropertyOptions::default() };
        let of_lists = transactions::verify(&lists, Workload::ListAppend, &Limits::default());
        let of_set = properties::verify(&set, Property::SetFull, options);
        [("list-append", verdict(lists, of_lists)), ("set-full", verdict(set, of_set))]
    }
}

fn verdict(history: String, report: Result<impl Judgement, histories::ReadError>) -> Verdict {
    let (code, text) = match report {
        Ok(report) => (report.exit_code(), report.to_string()),
        Err(error) => (2, format!("cannot read the recorded history: {error}")),
    };
    let text: Vec<String> = text.lines().map(String::from).collect();
    let summary = text.first().cloned().unwrap_or_default();
    let class = if code == 1 { Class::Safety } else { Class::Unknown };
    Verdict { history, summary, violation: (code != 0).then_some(Violation { class, text }) }
}

/// One client.
struct Worker {
    /// Its number in the history. It gets a new one after a request with an unknown outcome.
    process: u64,
    nodes: Vec<Client>,
    random: Random,
    shared: Arc<Shared>,
}

impl Worker {
    async fn run(mut self) {
        let uses_set = self.process == LIST_CLIENTS;
        let mut is_last = false;
        while !is_last {
            is_last = self.shared.stop.load(Ordering::Relaxed);
            let reads_set = is_last || self.random.below(SET_READS) == 0;
            if uses_set {
                self.use_set(reads_set).await
            } else {
                self.use_lists().await
            }
            tokio::time::sleep(THINK_TIME).await;
        }
    }

    async fn use_set(&mut self, reads: bool) {
        let element = (!reads).then(|| self.next_element());
        let (shared, f) = (self.shared.clone(), if reads { "read" } else { "add" });
        self.record(&shared.set, "invoke", f, json!(element));
        match self.send(vec![request("set", element)]).await {
            Some(mut responses) => {
                self.record(&shared.set, "ok", f, value(element, responses.pop()));
            }
            None => self.record(&shared.set, "info", f, json!(element)),
        }
    }

    async fn use_lists(&mut self) {
        let shared = self.shared.clone();
        let oldest = shared.last_element.load(Ordering::Relaxed) / ELEMENTS_PER_LIST;
        let draw = |_| {
            let list = oldest + self.random.below(LISTS);
            (list, (self.random.below(2) == 0).then(|| self.next_element()))
        };
        let steps: Vec<(u64, Option<u64>)> = (0..LISTS).map(draw).collect();
        let describe = |responses: Vec<ResponseOp>| -> Json {
            let mut responses = responses.into_iter();
            let step = |&(list, element): &(u64, Option<u64>)| {
                let f = if element.is_some() { "append" } else { "r" };
                json!([f, list, value(element, responses.next())])
            };
            steps.iter().map(step).collect()
        };
        self.record(&shared.lists, "invoke", "txn", describe(Vec::new()));
        let requests = steps.iter().map(|(list, element)| request(&list.to_string(), *element));
        let responses = self.send(requests.collect()).await;
        let kind = if responses.is_some() { "ok" } else { "info" };
        self.record(&shared.lists, kind, "txn", describe(responses.unwrap_or_default()));
    }

    fn next_element(&self) -> u64 {
        self.shared.last_element.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Sends a transaction to one node after the other until one responds.
    async fn send(&mut self, requests: Vec<Request>) -> Option<Vec<ResponseOp>> {
        let key = Some(self.random.bits());
        for _ in 0..self.nodes.len() {
            self.nodes.rotate_left(1);
            match self.nodes[0].transact(requests.clone(), key).await {
                Ok(responses) => return Some(responses),
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
        None
    }

    fn record(&mut self, history: &Mutex<String>, kind: &str, f: &str, value: Json) {
        let line = json!({ "process": self.process, "type": kind, "f": f, "value": value });
        *history.lock().unwrap_or_else(PoisonError::into_inner) += &format!("{line}\n");
        if kind == "info" {
            self.process += LIST_CLIENTS + 1;
        }
    }
}

/// Returns a request that adds an element to a collection, or without one reads the collection.
fn request(collection: &str, element: Option<u64>) -> Request {
    let key = |suffix: &str| format!("collections/{collection}{suffix}").into();
    match element {
        Some(element) => Request::RequestPut(PutRequest {
            key: key(&format!("/{element:012}")),
            value: element.to_string().into(),
            ..PutRequest::default()
        }),
        None => Request::RequestRange(RangeRequest {
            key: key("/"),
            range_end: key("0"),
            ..RangeRequest::default()
        }),
    }
}

/// Returns the element that a request has added, or the elements that it has read.
fn value(element: Option<u64>, response: Option<ResponseOp>) -> Json {
    let Some(Response::ResponseRange(mut range)) = response.and_then(|op| op.response) else {
        return json!(element);
    };
    range.kvs.sort_by_key(|kv| kv.mod_revision);
    let elements = range.kvs.iter().flat_map(|kv| {
        // No client adds 0, so the checker reports any other value as garbage.
        let element: u64 = String::from_utf8_lossy(&kv.value).parse().unwrap_or(0);
        std::iter::repeat_n(element, kv.version.clamp(1, 2) as usize)
    });
    elements.collect()
}
