//! The calls of all clients and their responses, with the faults meanwhile, in the order of time.

use std::fmt::Write;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use faults::served::Requests;
use model::NodeId;
use serde_json::{Value, json};

use crate::system::client::Call;

/// A history that threads add to. A response that was received before a call was sent comes before
/// it.
pub struct History {
    began: Instant,
    recorded: Mutex<Recorded>,
}

/// The content of a history.
#[derive(Default)]
pub struct Recorded {
    /// The events as JSON lines, which `verify` reads.
    pub lines: String,
    pub requests: Requests,
    /// The first response that no correct node gives.
    pub invalid_response: Option<String>,
}

impl History {
    pub fn new() -> History {
        History { began: Instant::now(), recorded: Mutex::default() }
    }

    /// Draws a call, given a number that no other call has, and notes that a client sends it.
    pub fn record_call(&self, client: u64, node: NodeId, draw: impl FnOnce(u64) -> Call) -> Call {
        let mut recorded = self.lock();
        recorded.requests.sent += 1;
        let call = draw(recorded.requests.sent);
        let mut event = json!({
            "process": client, "type": "invoke", "f": call.operation, "value": call.value,
            "node": node.to_string(),
        });
        call.key.iter().for_each(|key| event["key"] = json!(key));
        self.append(&mut recorded, event);
        call
    }

    /// Notes the response to a client's call.
    pub fn record_response(&self, client: u64, value: &Value, is_write: bool) {
        let mut recorded = self.lock();
        let event = json!({ "process": client, "type": "ok", "value": value });
        let time = self.append(&mut recorded, event);
        recorded.requests.answered += 1;
        recorded.requests.writes.extend(is_write.then_some(time));
    }

    /// Notes that a client gives up its call, which may or may not take effect.
    pub fn record_failure(&self, client: u64, why: &str, is_invalid: bool) {
        let mut recorded = self.lock();
        self.append(&mut recorded, json!({ "process": client, "type": "info", "error": why }));
        if is_invalid && recorded.invalid_response.is_none() {
            let text = format!("client {client} got a response that no correct node gives: {why}");
            recorded.invalid_response = Some(text);
        }
    }

    /// Notes a fault, as an event of the process `nemesis`, which the verifier skips.
    pub fn record_fault(&self, text: &str) {
        self.append(&mut self.lock(), json!({ "process": "nemesis", "type": "info", "f": text }));
    }

    /// Returns the number of acknowledged writes.
    pub fn count_writes(&self) -> u64 {
        self.lock().requests.writes.len() as u64
    }

    /// Takes everything so far.
    pub fn take(&self) -> Recorded {
        std::mem::take(&mut self.lock())
    }

    /// Appends an event, and returns its time. That is read under the lock, so times increase.
    fn append(&self, recorded: &mut Recorded, mut event: Value) -> u64 {
        let time = self.began.elapsed().as_nanos() as u64;
        event["time"] = time.into();
        writeln!(recorded.lines, "{event}").expect("Writing to a string cannot fail.");
        time
    }

    fn lock(&self) -> MutexGuard<'_, Recorded> {
        self.recorded.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
