//! The contexts and the sender's state that follow a message in its frame. A node ignores what
//! follows the parts that it knows, so the protocol between peers keeps its version.

use model::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use served::{Statement, Version};
use spans::{Context, Record, Value};

use super::NODE;
use crate::encoding::encode;
use crate::health::Vitals;
use crate::peers::MAX_FRAME;

/// The first byte of a trailer: its version.
const VERSION: u8 = 1;

/// The largest trailer in bytes: 16 responses with 100 stages of 40 bytes.
const MAX_TRAILER: usize = 64 << 10;

/// What follows a message.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct Trailer {
    pub tags: Vec<Tag>,
    pub state: Option<NodeState>,
}

/// What a node says about itself, with its first message to a peer and then every 100 ms.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NodeState {
    pub vitals: Vitals,
    pub version: Statement,
}

/// What a message means for one trace.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Tag {
    /// The message begins an exchange, which has the ID of the sender's span.
    Request { trace: u128, exchange: u64, is_sampled: bool, is_replication: bool, depth: u8 },
    /// The message ends an exchange. The first stage is the sender's whole part.
    Response { exchange: u64, is_committed: bool, stages: Vec<Stage> },
}

/// A span as the console of another node needs it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Stage {
    id: u64,
    parent: u64,
    node: NodeId,
    name: String,
    start: u64,
    duration: u64,
}

impl Stage {
    pub fn new(record: &Record, node: NodeId) -> Stage {
        let Record { context, parent, start, end, .. } = *record;
        let (name, duration) = (record.name.clone(), end.saturating_sub(start));
        Stage { id: context.span, parent, node, name, start, duration }
    }

    /// Moves stages to this node's clock: into the middle of their exchange (Dapper, section 2.1).
    pub fn align(stages: &mut [Stage], exchange: &Record) {
        let Some(&Stage { start, duration, .. }) = stages.first() else { return };
        let begin = exchange.start + (exchange.end - exchange.start).saturating_sub(duration) / 2;
        for stage in stages {
            stage.start = begin.saturating_add(stage.start.saturating_sub(start));
        }
    }

    /// Returns the stage as a span of a trace.
    pub fn to_record(&self, trace: Context) -> Record {
        let end = self.start.saturating_add(self.duration);
        Record {
            context: Context { span: self.id, ..trace },
            parent: self.parent,
            attributes: vec![(NODE, Value::Integer(self.node.0.into()))],
            ..Record::below(trace, &self.name, self.start, end)
        }
    }
}

/// Appends a trailer to a message of `length` bytes, unless its frame would become too large.
pub fn append(tags: &[Tag], state: Option<NodeState>, length: usize, buffer: &mut Vec<u8>) {
    let start = buffer.len();
    encode(&(VERSION, tags, state), buffer);
    if buffer.len() - start > MAX_TRAILER.min(MAX_FRAME.saturating_sub(length)) {
        buffer.truncate(start);
    }
}

/// Decodes the payload of a frame. A trailer that cannot be read counts as absent.
#[inline]
pub fn split<M: DeserializeOwned>(payload: &[u8]) -> Option<(M, Trailer)> {
    let (message, rest) = postcard::take_from_bytes(payload).ok()?;
    Some((
        message,
        if rest.is_empty() { Trailer::default() } else { decode(rest).unwrap_or_default() },
    ))
}

fn decode(trailer: &[u8]) -> Option<Trailer> {
    if trailer.len() > MAX_TRAILER {
        return None;
    }
    let (tags, rest) = postcard::take_from_bytes(trailer.strip_prefix(&[VERSION])?).ok()?;
    let state = match postcard::take_from_bytes(rest) {
        Ok((state, _)) => state,
        Err(_) => Some(decode_without_statement(rest)),
    };
    Some(Trailer { tags, state })
}

/// Decodes the state of a release that makes no statement. Only the last of them has today's
/// vitals.
fn decode_without_statement(state: &[u8]) -> NodeState {
    match postcard::from_bytes(state) {
        Ok(Some(vitals)) => NodeState { vitals, version: Statement::of_release(Version(5)) },
        _ => NodeState { vitals: Vitals::default(), version: Statement::of_release(Version(4)) },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VITALS: Vitals = Vitals {
        is_disk_full: true,
        blocker: None,
        is_clock_wrong: false,
        time: 9,
        sync_time: None,
    };

    #[test]
    fn the_length_of_a_state_tells_the_release_of_a_peer_that_states_none() {
        // The version of the trailer, no tags, and vitals that end with their time.
        let of_release_4 = [VERSION, 0, 1, 1, 0, 0, 9];
        assert_eq!(decode(&of_release_4).unwrap().state.unwrap().version.release, Version(4));

        let of_release_5 = [&of_release_4[..], &[0]].concat();
        let version = Statement::of_release(Version(5));
        let state = Some(NodeState { vitals: VITALS, version });
        assert_eq!(decode(&of_release_5).unwrap().state, state);

        let mut own = Vec::new();
        append(&[], state, 0, &mut own);
        assert!(own.starts_with(&of_release_5), "Release 5 must find what it reads.");
    }

    #[test]
    fn a_trailer_never_costs_its_message() {
        let tags = vec![Tag::Response { exchange: 7, is_committed: true, stages: Vec::new() }];
        let mut payload = Vec::new();
        encode("message", &mut payload);
        let length = payload.len();
        let version = Statement::of_release(Version::CURRENT);
        let state = Some(NodeState { vitals: VITALS, version });
        append(&tags, state, MAX_FRAME, &mut payload);
        assert_eq!(payload.len(), length);
        append(&tags, state, length, &mut payload);
        assert_eq!(split(&payload), Some((String::from("message"), Trailer { tags, state })));
        let mut random = model::Random::child(1, "trailers");
        for _ in 0..2000 {
            let at = length + random.below((payload.len() - length) as u64) as usize;
            payload[at] = random.below(4) as u8 * random.below(85) as u8;
            assert_eq!(split::<String>(&payload).unwrap().0, "message");
        }
    }
}
