//! The paths that create, renew and destroy sessions. The texts of the refusals are Consul's,
//! because clients match them.

use std::time::Duration;

use mesh::shared::{self, LIVENESS, Request, Session};
use serde_json::{Value, json};

use super::definition::{self, Fields, parse_time};
use super::reply::Refusal;
use super::upgrade;
use crate::agent::{Running, catch_up};

/// The range of a TTL, and the usual lock delay. They are Consul's.
const TTLS: std::ops::RangeInclusive<Duration> =
    Duration::from_secs(10)..=Duration::from_secs(24 * 3600);
const USUAL_DELAY: Duration = Duration::from_secs(15);

/// The number below which a lock delay counts seconds, and not nanoseconds.
const MAX_SECONDS: u64 = 1000;

/// The maximum size of a definition in bytes. Every agent has a copy of every session.
const MAX_DEFINITION: usize = 8 << 10;

/// A session as a client has defined it.
pub struct Definition {
    session: Session,
    /// Whether it also ends with its agent. Only `NodeChecks` or an empty `Checks` prevent that.
    needs_liveness: bool,
}

pub async fn create(running: &Running, body: &[u8]) -> Result<Value, Refusal> {
    let Definition { mut session, needs_liveness } = read(body)?;
    let me = running.read(|agent| agent.name().to_string());
    if session.node.is_empty() {
        session.node = me;
    } else if session.node != me {
        upgrade::check_agents(running)?;
        catch_up(running).await.map_err(Refusal::of_store)?;
    }
    let session = running.read(|agent| {
        if let Some(obstacle) = agent.obstacle() {
            return Err(Refusal(503, obstacle.into()));
        }
        session.node = agent.node_name(&session.node).to_string();
        let has_liveness = session.checks().any(|check| check == LIVENESS);
        if needs_liveness && !has_liveness && agent.is_agent(&session.node) {
            session.node_checks.push(LIVENESS.into());
        }
        agent.admit(session).map_err(Refusal::objection)
    })?;
    let id = new_id();
    let performed = running.shared.perform(Request::Create(id.clone(), session)).await;
    match performed.map_err(Refusal::of_store)? {
        (_, shared::Reply::Invalid(why)) => Err(Refusal::objection(why)),
        // The agent must know the session, or a check could fail and recover unnoticed.
        (revision, _) if running.shared.reach(revision).await => Ok(json!({ "ID": id })),
        _ => Err(Refusal::of_store("this agent cannot follow the store".into())),
    }
}

pub async fn renew(running: &Running, id: &str) -> Result<Value, Refusal> {
    let id = id.to_lowercase();
    match running.shared.perform(Request::Renew(id.clone())).await.map_err(Refusal::of_store)? {
        (_, shared::Reply::Session(Some((revision, it)))) => {
            Ok(json!([describe(&id, revision, &it)]))
        }
        _ => Err(Refusal(404, format!("Session id '{id}' not found"))),
    }
}

pub async fn destroy(running: &Running, id: &str) -> Result<Value, Refusal> {
    if id.is_empty() || id.contains('/') {
        return Err("Missing session".to_string().into());
    }
    running.shared.perform(Request::Destroy(id.to_lowercase())).await.map_err(Refusal::of_store)?;
    Ok(true.into())
}

/// Returns a session as Consul shows it. Older clients know only the field `Checks`.
pub fn describe(id: &str, revision: u64, session: &Session) -> Value {
    let of_services = session.service_checks.iter().map(|id| json!({ "ID": id }));
    let of_services = (!session.service_checks.is_empty()).then(|| Value::from_iter(of_services));
    json!({
        "ID": id, "Name": session.name, "Node": session.node,
        "LockDelay": u64::try_from(session.lock_delay.as_nanos()).unwrap_or(i64::MAX as u64),
        "Behavior": if session.deletes { "delete" } else { "release" },
        "TTL": session.ttl.as_ref().map_or("", |(_, text)| text),
        "Checks": Vec::from_iter(session.checks()),
        "NodeChecks": session.node_checks, "ServiceChecks": of_services,
        "CreateIndex": revision, "ModifyIndex": revision,
    })
}

/// Reads the definition of a session, which may be empty.
pub fn read(body: &[u8]) -> Result<Definition, Refusal> {
    if body.len() > MAX_DEFINITION {
        return Err(Refusal(413, format!("a session has at most {MAX_DEFINITION} bytes")));
    }
    let value = if body.trim_ascii().is_empty() { Value::Null } else { definition::parse(body)? };
    let mut fields = Fields::new("a session", if value.is_null() { json!({}) } else { value })?;
    let deletes = match fields.usual::<String>("Behavior")?.as_str() {
        "" | "release" => false,
        "delete" => true,
        other => return Err(Refusal::objection(format!("Invalid Behavior setting '{other}'"))),
    };
    let mut service_checks = Vec::new();
    for value in fields.usual::<Vec<Value>>("ServiceChecks")? {
        let mut check = Fields::new("a check of a session", value)?;
        service_checks.push(check.usual("ID")?);
        check.finish()?;
    }
    let new: Option<Vec<String>> = fields.take("NodeChecks")?;
    let old: Option<Vec<String>> = fields.take("Checks")?;
    let needs_liveness = new.is_none() && old.as_ref().is_none_or(|checks| !checks.is_empty());
    let session = Session {
        name: fields.usual("Name")?,
        node: fields.usual("Node")?,
        is_external: false,
        node_checks: node_checks(new, old),
        service_checks,
        lock_delay: lock_delay(fields.take("LockDelay")?)?,
        deletes,
        ttl: ttl(fields.usual("TTL")?).map_err(Refusal::objection)?,
        lease: None,
    };
    // As in Consul, only the parameter `dc` chooses the datacenter.
    fields.ignore(&["Datacenter"])?;
    fields.finish()?;
    Ok(Definition { session, needs_liveness })
}

/// Joins the two fields that name checks.
fn node_checks(new: Option<Vec<String>>, old: Option<Vec<String>>) -> Vec<String> {
    if new.is_none() && old.is_none() {
        return vec![LIVENESS.into()];
    }
    let mut checks = Vec::new();
    for check in new.into_iter().chain(old).flatten() {
        if !checks.contains(&check) {
            checks.push(check);
        }
    }
    checks
}

fn lock_delay(value: Option<Value>) -> Result<Duration, String> {
    match value {
        None => Ok(USUAL_DELAY),
        Some(Value::String(text)) => parse_time(&text),
        Some(other) => match other.as_u64().ok_or("LockDelay is a time such as 15s")? {
            seconds @ ..MAX_SECONDS => Ok(Duration::from_secs(seconds)),
            nanoseconds => Ok(Duration::from_nanos(nanoseconds)),
        },
    }
}

fn ttl(text: String) -> Result<Option<(Duration, String)>, String> {
    let time = if text.is_empty() { Duration::ZERO } else { parse_time(&text)? };
    if time.is_zero() {
        return Ok(None);
    }
    if !TTLS.contains(&time) {
        let nanoseconds = time.as_nanos();
        return Err(format!("Invalid Session TTL '{nanoseconds}', must be between [10s=24h0m0s]"));
    }
    Ok(Some((time, text)))
}

/// Returns 128 random bits in the form of a UUID.
fn new_id() -> String {
    let mut bytes = [0; 16];
    aws_lc_rs::rand::fill(&mut bytes).expect("The system has random numbers.");
    let hex = format!("{:032x}", u128::from_be_bytes(bytes));
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}
