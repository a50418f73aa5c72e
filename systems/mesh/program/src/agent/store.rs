//! The connections to etcd, for the core's [`Client`], and the format of its keys there.
//!
//! | key | value |
//! |---|---|
//! | `ROOT/AGENT/` | the agent's guard: nothing, or `left` after it has stopped in good order |
//! | `ROOT/AGENT/ID` | `{"format":1,"version":3,"instance":{...}}` |
//!
//! `version` is the format that was written, and `format` the earliest one whose readers may use
//! the value. They skip the fields that they do not know, and drop them when they write.
//!
//! | version | change | `format` |
//! |---|---|---|
//! | 2 | instances that stand for the node | 2 for those, so that an earlier release skips them |
//! | 3 | `version`, `revisions`, `expires`, `is_from_client`, `failures_before_warning` | same |

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use commands::failure::Failure;
use commands::file;
use mesh::store::{Answer, Client, Operation, Pair, Removal, Step, Transaction, Value};
use mesh::{Input, Instance, StoreRequest};
use net::Backoff;
use pb::request_op::Request::{self, RequestDeleteRange, RequestPut, RequestRange};
use serde::{Deserialize, Serialize};
use spans::{Context, Kind, Span};
use store_client::mvccpb::KeyValue;
use store_client::{Access, Link, pb};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::sleep;

use super::Running;
use super::follower::{Follower, Progress, TIMEOUT};

/// The newest version of the values.
pub const FORMAT: u64 = 3;

/// The earliest formats whose readers may use the instance of a service, and that of a node.
const SERVICE_FORMAT: u64 = 1;
const NODE_FORMAT: u64 = 2;

/// The value of the guard of an agent that has left.
const LEFT: &[u8] = b"left";

/// The time limit of a login, and of a read of many instances.
pub(super) const LONG_TIMEOUT: Duration = Duration::from_secs(20);

/// The pause before a claim, so that no fault becomes a busy loop.
const PAUSE: Duration = Duration::from_millis(50);

/// The pauses after failures. All agents lose a node of etcd at the same moment.
pub(super) const BACKOFF: Backoff = Backoff::new(PAUSE, Duration::from_millis(400));

/// The flags that name etcd.
#[derive(Args)]
#[command(next_help_heading = "etcd")]
pub struct StoreFlags {
    /// The client ports of the nodes of synod-etcd
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', required = true)]
    store: Vec<node::Address>,
    /// The beginning of the keys of this mesh there
    #[arg(long, value_name = "PREFIX", default_value = "/synod/mesh")]
    root: String,
    /// The user there, who must be allowed to read and write the keys that begin with --root
    #[arg(long, value_name = "NAME", requires = "store_password_file")]
    store_user: Option<String>,
    /// A file whose only line is the password of that user
    #[arg(long, value_name = "FILE", requires = "store_user")]
    store_password_file: Option<PathBuf>,
    /// Reach etcd with TLS, and trust the authorities in this file
    #[arg(long, value_name = "FILE")]
    store_trusted_ca_file: Option<PathBuf>,
    /// The certificate of this agent, if etcd demands one
    #[arg(long, value_name = "FILE", requires_all = ["store_key_file", "store_trusted_ca_file"])]
    store_cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "store_cert_file")]
    store_key_file: Option<PathBuf>,
    /// Milliseconds without an answer of a quorum after which reads of keys fail. Tests shorten it
    #[arg(long, hide = true, default_value_t = 10_000,
        value_parser = clap::value_parser!(u64).range(100..=10_000))]
    store_max_silence: u64,
}

/// The nodes of etcd, and the place of the catalogue there.
pub struct Store {
    pub nodes: Vec<String>,
    pub(super) access: Access,
    /// It ends with a slash.
    pub(super) root: String,
    /// The progress of the agent's copy of the catalogue.
    pub(super) progress: Progress,
    /// The time without an answer of a quorum after which the agent counts as cut off.
    pub(super) max_silence: Duration,
}

#[derive(Serialize, Deserialize)]
struct Stored<T> {
    format: u64,
    #[serde(default)]
    version: u64,
    instance: T,
}

/// The node that one queue of requests uses, and its watch there.
struct StoreNode<'a> {
    store: &'a Store,
    link: Link,
    watch: Option<Follower>,
}

impl StoreFlags {
    pub fn load(&self) -> Result<Store, Failure> {
        let password = self.store_password_file.as_deref().map(file::read).transpose()?;
        let password = password.map(|text| text.trim_end_matches(['\r', '\n']).to_string());
        let mut access = Access::new(self.store_user.clone().zip(password));
        if let Some(trusted) = &self.store_trusted_ca_file {
            let own = self.store_cert_file.as_deref().zip(self.store_key_file.as_deref());
            access = access.with_tls(trusted, own).map_err(Failure::new)?;
        }
        let nodes = self.store.iter().map(ToString::to_string).collect();
        let root = format!("{}/", self.root.trim_end_matches('/'));
        let max_silence = Duration::from_millis(self.store_max_silence);
        Ok(Store { nodes, access, root, progress: Progress::default(), max_silence })
    }
}

/// Answers the requests of one queue, one at a time.
pub async fn serve(
    running: Arc<Running>,
    mut requests: UnboundedReceiver<(StoreRequest, Option<Context>)>,
) {
    let name = running.read(|agent| agent.name().to_string());
    let mut client = Client::new(name, running.store.nodes.len(), None);
    let mut node = StoreNode::new(&running.store, client.node());
    let mut backoff = BACKOFF;
    while let Some((request, context)) = requests.recv().await {
        if request == StoreRequest::Claim {
            sleep(PAUSE).await;
        } else if request == StoreRequest::Follow(None) {
            running.shared.loaded().await;
        }
        let mut step = client.begin(request);
        let response = loop {
            let answer = match step {
                Step::Transact(transaction) if context.is_some() => {
                    let mut span = Span::below(context, "write to the store", Kind::Client);
                    let answer = span.around(pin!(node.transact(transaction))).await;
                    match &answer {
                        Ok(Answer::Refused) => span.fail("the guard has changed"),
                        Ok(_) => {}
                        Err(why) => span.fail(why),
                    }
                    answer
                }
                Step::Transact(transaction) => node.transact(transaction).await,
                Step::Watch(start) => node.watch(start).await,
                Step::Receive => node.receive().await,
                Step::Respond(response) => {
                    backoff.reset();
                    break response;
                }
                Step::Fail(response) => {
                    node = StoreNode::new(&running.store, client.node());
                    sleep(backoff.pause()).await;
                    break response;
                }
            };
            step = client.advance(answer.unwrap_or_else(Answer::Failed));
        };
        running.input(Input::Store(response));
    }
}

impl Store {
    /// Removes all keys of an agent, unless its guard has changed. Returns whether it has.
    pub async fn remove(&self, agent: &str, guard: u64) -> Result<bool, String> {
        let mut removal = Removal::new(agent.into(), guard, self.nodes.len());
        loop {
            let (node, transaction) = removal.transaction();
            let answer = StoreNode::new(self, node).transact(transaction).await;
            if let Some(result) = removal.advance(answer.unwrap_or_else(Answer::Failed)) {
                return result;
            }
        }
    }

    /// Returns a new link to the node with this index.
    pub(super) fn link(&self, node: usize) -> Link {
        Link::new(&self.nodes[node], &self.access, 2 * TIMEOUT)
    }

    fn guard(&self, agent: &str) -> String {
        format!("{}{agent}/", self.root)
    }

    fn encode(&self, agent: &str, operation: Operation) -> Request {
        let guard = self.guard(agent);
        match operation {
            Operation::Set(id, Some(instance)) => {
                let format = if instance.is_node() { NODE_FORMAT } else { SERVICE_FORMAT };
                let value = serde_json::to_vec(&Stored { format, version: FORMAT, instance });
                put(guard + &id, value.expect("An instance is valid JSON."))
            }
            Operation::Set(id, None) => {
                let key = (guard + &id).into();
                RequestDeleteRange(pb::DeleteRangeRequest { key, ..Default::default() })
            }
            Operation::SetGuard(has_left) => {
                put(guard, if has_left { LEFT.into() } else { vec![] })
            }
            Operation::RemoveAll => {
                let (key, range_end) = range(&guard);
                RequestDeleteRange(pb::DeleteRangeRequest { key, range_end, prev_kv: false })
            }
            Operation::ReadOwn => get(&guard),
            Operation::ReadCatalog => get(&self.root),
            Operation::Probe => {
                RequestRange(pb::RangeRequest { key: self.root.clone().into(), ..<_>::default() })
            }
        }
    }

    /// Returns what a key says, and logs an unreadable value if asked to.
    fn decode(&self, pair: &KeyValue, warns: bool) -> Pair {
        let key = String::from_utf8_lossy(&pair.key);
        let own = key.strip_prefix(&self.root).unwrap_or_default();
        let (agent, id) = own.split_once('/').unwrap_or((own, ""));
        let value = if pair.version == 0 {
            Value::Removed
        } else if id.is_empty() {
            Value::Guard(pair.value == LEFT)
        } else {
            match decode_instance(&pair.value) {
                Ok(it) if it.id == id => Value::Instance(it),
                Ok(_) => {
                    Value::Unreadable(format!("the key {key:?} has an instance with another ID"))
                }
                Err(why) => Value::Unreadable(format!("the key {key:?} cannot be read: {why}")),
            }
        };
        if warns && let Value::Unreadable(why) = &value {
            tracing::warn!(event = "store", "{why}");
        }
        let revision = pair.mod_revision as u64;
        let created = pair.create_revision as u64;
        Pair { agent: agent.into(), id: id.into(), revision, value, created }
    }
}

/// Reads a value of etcd.
///
/// # Errors
/// Fails if it is no valid instance, or has another format.
pub fn decode_instance(value: &[u8]) -> Result<Instance, String> {
    let stored: Stored<serde_json::Value> =
        serde_json::from_slice(value).map_err(|error| error.to_string())?;
    if !(SERVICE_FORMAT..=FORMAT).contains(&stored.format) {
        return Err(format!("it has the format {}, and this program {FORMAT}", stored.format));
    }
    let instance = Instance::deserialize(stored.instance).map_err(|error| error.to_string())?;
    instance.validate().map(|()| instance)
}

impl<'a> StoreNode<'a> {
    fn new(store: &'a Store, node: usize) -> StoreNode<'a> {
        StoreNode { store, link: store.link(node), watch: None }
    }

    async fn watch(&mut self, start: u64) -> Result<Answer, String> {
        self.watch = Some(Follower::open(&self.link, range(&self.store.root), start).await?);
        self.receive().await
    }

    async fn receive(&mut self) -> Result<Answer, String> {
        let watch = self.watch.as_mut().expect("The client opens a watch first.");
        Ok(match watch.receive(&self.store.progress, self.store.max_silence).await? {
            Some(pairs) => {
                Answer::Events(pairs.iter().map(|it| self.store.decode(it, true)).collect())
            }
            None => Answer::Silence,
        })
    }

    async fn transact(&mut self, transaction: Transaction) -> Result<Answer, String> {
        let time = if transaction.is_long() { LONG_TIMEOUT } else { TIMEOUT };
        let Transaction { agent, guard, operations, .. } = transaction;
        // A claim fails at an unreadable value, which the agent then logs.
        let warns = operations.last() == Some(&Operation::ReadCatalog);
        let compare = guard.map(|revision| pb::Compare {
            key: self.store.guard(&agent).into(),
            target: pb::compare::CompareTarget::Mod.into(),
            target_union: Some(pb::compare::TargetUnion::ModRevision(revision as i64)),
            ..Default::default()
        });
        let encode = |it| pb::RequestOp { request: Some(self.store.encode(&agent, it)) };
        let success = operations.into_iter().map(encode).collect();
        let compare = compare.into_iter().collect();
        let request = pb::TxnRequest { compare, success, failure: Vec::new() };
        let response = self.link.call(&request, time).await?;
        if !response.succeeded {
            return Ok(Answer::Refused);
        }
        let (revision, pairs) = contents(response);
        Ok(Answer::Committed(
            revision,
            pairs.iter().map(|it| self.store.decode(it, warns)).collect(),
        ))
    }
}

/// Returns the bounds of the keys with a prefix that ends with a slash.
fn range(prefix: &str) -> (bytes::Bytes, bytes::Bytes) {
    (prefix.to_string().into(), format!("{}0", &prefix[..prefix.len() - 1]).into())
}

fn get(prefix: &str) -> Request {
    let (key, range_end) = range(prefix);
    RequestRange(pb::RangeRequest { key, range_end, ..Default::default() })
}

fn put(key: String, value: Vec<u8>) -> Request {
    RequestPut(pb::PutRequest { key: key.into(), value: value.into(), ..Default::default() })
}

/// Returns the revision after a transaction, and the keys that its last operation has read.
fn contents(mut response: pb::TxnResponse) -> (u64, Vec<KeyValue>) {
    let revision = response.header.map_or(0, |header| header.revision as u64);
    match response.responses.pop().and_then(|last| last.response) {
        Some(pb::response_op::Response::ResponseRange(found)) => (revision, found.kvs),
        _ => (revision, Vec::new()),
    }
}
