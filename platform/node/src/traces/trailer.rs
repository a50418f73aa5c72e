//! The contexts and vitals that follow a message in its frame. A node ignores what follows the
//! parts that it knows, so the protocol between peers keeps its version.

use model::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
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
    pub vitals: Option<Vitals>,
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
pub fn append(tags: &[Tag], vitals: Option<Vitals>, length: usize, buffer: &mut Vec<u8>) {
    let start = buffer.len();
    encode(&(VERSION, tags, vitals, vitals.and_then(|it| it.sync_time)), buffer);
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
    // The trailer of an earlier version ends after the tags, or after the vitals.
    let (vitals, rest): (Option<Vitals>, _) = postcard::take_from_bytes(rest).unwrap_or_default();
    let sync_time = postcard::from_bytes(rest).unwrap_or_default();
    Some(Trailer { tags, vitals: vitals.map(|vitals| Vitals { sync_time, ..vitals }) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trailer_never_costs_its_message() {
        let tags = vec![Tag::Response { exchange: 7, is_committed: true, stages: Vec::new() }];
        let mut payload = Vec::new();
        encode("message", &mut payload);
        let length = payload.len();
        let untimed = Vitals { is_disk_full: true, ..Vitals::default() };
        let vitals = Some(Vitals { sync_time: Some(std::time::Duration::MAX), ..untimed });
        append(&tags, vitals, MAX_FRAME, &mut payload);
        assert_eq!(payload.len(), length);
        append(&tags, vitals, length, &mut payload);
        // This is how a node without vitals decodes and encodes a frame.
        let earlier = ("message", VERSION, tags.clone());
        assert_eq!(postcard::from_bytes(&payload).as_ref(), Ok(&earlier));
        let mut shorter = Vec::new();
        encode(&earlier, &mut shorter);
        assert_eq!(split::<String>(&shorter).unwrap().1, Trailer { tags: earlier.2, vitals: None });
        // This is how a node without the time of syncs does.
        encode(&Some(untimed), &mut shorter);
        assert!(payload.starts_with(&shorter));
        assert_eq!(split::<String>(&shorter).unwrap().1.vitals, Some(untimed));
        assert_eq!(split(&payload), Some((String::from("message"), Trailer { tags, vitals })));
        // This is how a node without trailers decodes a frame.
        assert_eq!(postcard::from_bytes(&payload), Ok("message"));
        let mut random = model::Random::child(1, "trailers");
        for _ in 0..2000 {
            let at = length + random.below((payload.len() - length) as u64) as usize;
            payload[at] = random.below(4) as u8 * random.below(85) as u8;
            assert_eq!(split::<String>(&payload).unwrap().0, "message");
        }
    }
}
