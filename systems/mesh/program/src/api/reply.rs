//! Responses of the API.

use bytes::Bytes;
use http_body_util::Full;
use hyper::Response;
use hyper::header::HeaderValue;
use net::http::{JSON, TEXT, response};
use serde_json::Value;
use spans::responses::Outcome;

use crate::agent::Running;

/// A response. Many can share one body.
pub type Reply = Response<Full<Bytes>>;

/// The status of a change that the store may or may not have. After 503, nothing has changed.
pub const OUTCOME_UNKNOWN: u16 = 504;

/// Stands for the status 500 where the request is at fault.
const OBJECTION: u16 = 0;

/// The status of a response that is no success, and a sentence that says why.
#[derive(Clone)]
pub struct Refusal(pub u16, pub String);

impl From<String> for Refusal {
    fn from(why: String) -> Refusal {
        Refusal(400, why)
    }
}

impl Refusal {
    /// Returns a failure of the store.
    pub fn of_store(why: String) -> Refusal {
        Refusal(500, why)
    }

    /// Returns an objection to a request that Consul's clients know by the status of a failure.
    pub fn objection(why: String) -> Refusal {
        Refusal(OBJECTION, why)
    }

    /// Returns how it counts in the metrics.
    pub fn outcome(&self) -> Outcome {
        match self.0 {
            500 | 503 | OUTCOME_UNKNOWN => Outcome::Failed,
            _ => Outcome::Rejected,
        }
    }

    pub fn into_reply(self) -> Reply {
        let status = if self.0 == OBJECTION { 500 } else { self.0 };
        bytes(status, TEXT, (self.1 + "\n").into())
    }
}

pub fn bytes(status: u16, kind: &'static str, body: Bytes) -> Reply {
    response(status, kind, String::new()).map(|_| Full::new(body))
}

pub fn empty() -> Reply {
    bytes(200, TEXT, Bytes::new())
}

pub fn json(status: u16, value: &Value, is_pretty: bool) -> Reply {
    bytes(status, JSON, encode(value, is_pretty))
}

pub fn encode(value: &Value, is_pretty: bool) -> Bytes {
    if is_pretty {
        return format!("{value:#}\n").into();
    }
    serde_json::to_vec(value).expect("A value is valid JSON.").into()
}

/// Adds the headers of a query's answer.
pub fn indexed(running: &Running, mut reply: Reply, index: u64) -> Reply {
    let is_current = running.read(|agent| agent.store_problem().is_none());
    let has_leader = HeaderValue::from_static(if is_current { "true" } else { "false" });
    let headers = reply.headers_mut();
    headers.insert("x-consul-index", index.into());
    headers.insert("x-consul-lastcontact", 0.into());
    headers.insert("x-consul-knownleader", has_leader);
    reply
}
