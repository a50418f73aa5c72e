//! Writes of keys, and transactions.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use mesh::shared::{self, Entry, Failure, KeyOperation, MAX_OPERATIONS, Request, Scope, Verb};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::definition::{self, Fields};
use super::key_queries;
use super::parameters::Parameters;
use super::reply::{self, Refusal, Reply};
use crate::agent::Running;

/// The number of queues. With 64 writes in flight, one in 16 waits for an unrelated key.
const QUEUES: usize = 1024;

/// The time for which a write waits for its turn.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(15);

/// The queues in which an agent's writes of one key take turns. At the store they would conflict.
pub struct Queues {
    hasher: RandomState,
    all: Vec<Mutex<()>>,
}

impl Queues {
    pub fn new() -> Queues {
        Queues { hasher: RandomState::new(), all: (0..QUEUES).map(|_| Mutex::new(())).collect() }
    }

    async fn transact(
        &self,
        running: &Running,
        operations: Vec<KeyOperation>,
    ) -> Result<Result<Vec<Entry>, Vec<Failure>>, Refusal> {
        let hash = self.hasher.hash_one(operations.first().map(|first| &first.key));
        let turn = timeout(QUEUE_TIMEOUT, self.all[hash as usize % QUEUES].lock()).await;
        let late = |_| Refusal::of_store("the store is too slow, so nothing has changed".into());
        let _turn = turn.map_err(late)?;
        let performed = running.shared.perform(Request::Transact(operations)).await;
        match performed.map_err(Refusal::of_store)? {
            (_, shared::Reply::Results(entries)) => Ok(Ok(entries)),
            (_, shared::Reply::Failed(failures)) => Ok(Err(failures)),
            _ => unreachable!("A transaction has results or fails."),
        }
    }
}

/// Writes a key, or deletes it if there is no value.
pub async fn write(
    running: &Running,
    queues: &Queues,
    path: &str,
    value: Option<Bytes>,
    mut parameters: Parameters,
) -> Result<Reply, Refusal> {
    let mut verbs = Vec::new();
    let mut flags = 0;
    if value.is_some() {
        flags = parameters.number("flags")?.unwrap_or(0);
        verbs.extend(parameters.number("cas")?.map(Verb::Cas));
        verbs.extend(parameters.take("acquire")?.map(|id| Verb::Lock(id.to_lowercase())));
        verbs.extend(parameters.take("release")?.map(|id| Verb::Unlock(id.to_lowercase())));
    } else {
        verbs.extend(parameters.number("cas")?.map(Verb::DeleteCas));
        verbs.extend(parameters.is_set("recurse")?.then_some(Verb::DeleteTree));
    }
    let is_pretty = parameters.is_pretty;
    parameters.finish()?;
    if verbs.len() > 1 {
        let why = "Conflicting flags: use one of cas, acquire, release and recurse";
        return Err(why.to_string().into());
    }
    let verb = verbs.pop().unwrap_or(if value.is_some() { Verb::Set } else { Verb::Delete });
    let scope = if verb == Verb::DeleteTree { Scope::Tree } else { Scope::One };
    let key = key_queries::resolve(running, path, scope, false).await?;
    // In `$app/$part/`, an empty variable must not delete the whole of `$app/`.
    if verb == Verb::DeleteTree && key != path && (path.ends_with("//") || key.is_empty()) {
        return Err(format!("the prefix ends with an empty name: did you mean {key:?}?").into());
    }
    if key.is_empty() && verb != Verb::DeleteTree {
        return Err("Missing key name".to_string().into());
    }
    let operation = KeyOperation { verb, key, value: value.unwrap_or_default(), flags };
    let failure =
        queues.transact(running, vec![operation]).await?.err().and_then(|mut it| it.pop());
    match failure {
        Some(Failure { why, is_invalid: true, .. }) => Err(Refusal::objection(why)),
        failure => Ok(reply::json(200, &failure.is_none().into(), is_pretty)),
    }
}

pub async fn transact(
    running: &Running,
    queues: &Queues,
    body: &[u8],
    mut parameters: Parameters,
) -> Result<Reply, Refusal> {
    // Every transaction is linearizable, and none waits for a change.
    parameters.read_options()?;
    let is_pretty = parameters.is_pretty;
    parameters.finish()?;
    let Value::Array(list) = definition::parse(body)? else {
        return Err("a transaction is a list of operations".to_string().into());
    };
    if list.len() > MAX_OPERATIONS {
        let why =
            format!("Transaction contains too many operations ({} > {MAX_OPERATIONS})", list.len());
        return Err(Refusal(413, why));
    }
    let operations = list.into_iter().map(operation).collect::<Result<_, _>>()?;
    let (status, answer) = match queues.transact(running, operations).await? {
        Ok(entries) => {
            let results = Value::from_iter(entries.iter().map(|it| json!({ "KV": describe(it) })));
            (200, json!({ "Results": results, "Errors": null }))
        }
        Err(failures) => {
            let errors = failures.iter().map(|it| json!({ "OpIndex": it.index, "What": it.why }));
            (409, json!({ "Results": null, "Errors": Value::from_iter(errors) }))
        }
    };
    Ok(reply::indexed(running, reply::json(status, &answer, is_pretty), 0))
}

/// Returns an entry as Consul shows it.
pub fn describe(Entry { key, content, modified }: &Entry) -> Value {
    let value = (!content.value.is_empty()).then(|| BASE64_STANDARD.encode(&content.value));
    let mut entry = json!({
        "Key": key, "Value": value, "Flags": content.flags, "LockIndex": content.locks,
        "CreateIndex": content.created, "ModifyIndex": modified,
    });
    if let Some(session) = &content.session {
        entry["Session"] = session.as_str().into();
    }
    entry
}

/// Reads one operation of a transaction.
pub fn operation(value: Value) -> Result<KeyOperation, String> {
    let mut outer = Fields::new("an operation", value)?;
    let inner = outer.take("KV")?;
    outer.finish().map_err(|why| format!("{why}. A transaction has only operations on keys"))?;
    let mut fields = Fields::new("KV", inner.ok_or("an operation needs the field KV")?)?;
    let index = fields.usual("Index")?;
    let session = fields.usual::<String>("Session")?.to_lowercase();
    let verb = match fields.usual::<String>("Verb")?.as_str() {
        "set" => Verb::Set,
        "cas" => Verb::Cas(index),
        "lock" => Verb::Lock(session),
        "unlock" => Verb::Unlock(session),
        "get" => Verb::Get,
        "get-or-empty" => Verb::GetOrEmpty,
        "get-tree" => Verb::GetTree,
        "check-index" => Verb::CheckIndex(index),
        "check-session" => Verb::CheckSession(session),
        "check-not-exists" => Verb::CheckNotExists,
        "delete" => Verb::Delete,
        "delete-cas" => Verb::DeleteCas(index),
        "delete-tree" => Verb::DeleteTree,
        other => return Err(format!("unknown KV verb {other:?}")),
    };
    let value = BASE64_STANDARD.decode(fields.usual::<String>("Value")?);
    let value = value.map_err(|_| "the Value of an operation is written in Base64")?.into();
    let operation =
        KeyOperation { verb, key: fields.usual("Key")?, value, flags: fields.usual("Flags")? };
    fields.finish().map(|()| operation)
}
