//! The method RangeStream: it returns a range of keys in several messages, so that the range can
//! have any size.
//!
//! The node reads a copy of the state, which takes constant time to make, as fast as the client
//! receives it. So a huge range delays nobody, and needs the memory of one message.

use std::collections::VecDeque;
use std::pin::Pin;

use api::etcd::etcdserverpb::{RangeRequest, RangeResponse, RangeStreamResponse};
use api::etcd::{Error, key_value, mvccpb};
use futures_util::Stream;
use prost::Message;
use replica::Machine;
use store::etcd::{Etcd, Keys, Query, Range, Reply, SortOrder, SortTarget};
use tonic::{Request, Status};

use crate::clients::shared::EtcdService;

/// The path of the method.
pub const PATH: &str = "/etcdserverpb.KV/RangeStream";

/// The size of a message in bytes, unless it has one larger pair. It is that of the largest usual
/// pair. Client libraries of gRPC accept 4 MiB by default.
const MESSAGE_BYTES: usize = 3 << 19;

/// The number of pairs in the first message, as in etcd.
const FIRST_PAIRS: usize = 10;

/// The messages of a response.
type Responses = Pin<Box<dyn Stream<Item = Result<RangeStreamResponse, Status>> + Send>>;

impl EtcdService {
    /// Executes a request.
    pub(crate) async fn range_stream(
        &self,
        request: Request<RangeRequest>,
    ) -> Result<Responses, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let Query::Range(range) = api::etcd::range(request.into_inner())? else {
            return Err(Status::internal("a range is no transaction"));
        };
        let is_by_key = match range.order {
            SortOrder::None => true,
            SortOrder::Ascend => range.target == SortTarget::Key,
            SortOrder::Descend => false,
        };
        if !is_by_key {
            return Err(Status::unimplemented("RangeStream does not support custom sort orders"));
        }
        if range.has_revision_filter() {
            return Err(Status::unimplemented("RangeStream does not support revision filters"));
        }
        let sorted_stream = match is_sorted(&range) {
            true => Some(self.memory.reserve_sorted_stream().await),
            false => None,
        };
        if !range.serializable {
            self.revision().await?;
        }
        self.check_keys(&caller, &range.keys, false)?;
        let (state, header) = (self.state().await?, self.header());
        let header = header.at(state.revision());
        let messages = Parts::new(state, range).map(move |part| {
            let _room = &sorted_stream;
            let (part, is_last) = part?;
            let part = RangeResponse { header: is_last.then_some(header), ..part };
            Ok(RangeStreamResponse { range_response: Some(part) })
        });
        Ok(Box::pin(self.paced(MESSAGE_BYTES, messages)))
    }
}

/// Returns whether the pairs have another order than that of their keys. As in etcd, that is
/// possible if the client did not ask whether it ascends.
fn is_sorted(range: &Range) -> bool {
    range.target != SortTarget::Key && !range.count_only
}

/// The parts of a range, each with whether it is the last. That one has the number of all keys.
struct Parts {
    state: Etcd,
    /// The rest of the range, or `None` after the last part.
    rest: Option<Range>,
    /// The rest of the pairs if they are sorted, which needs all of them at once.
    sorted: Option<VecDeque<mvccpb::KeyValue>>,
    sent: usize,
}

impl Parts {
    fn new(state: Etcd, range: Range) -> Parts {
        Parts { state, rest: Some(range), sorted: None, sent: 0 }
    }

    fn read(&mut self, range: Range) -> Result<(RangeResponse, bool), Error> {
        if is_sorted(&range) && self.sorted.is_none() {
            self.sorted = match self.state.query(&Query::Range(Range { limit: 0, ..range.clone() }))
            {
                Reply::Range(reply) => Some(reply.kvs.into_iter().map(key_value).collect()),
                Reply::Refused(error) => return Err(error.into()),
                _ => return Err(Error::UnexpectedReply),
            };
        }
        let pairs: Box<dyn Iterator<Item = _>> = match &self.sorted {
            Some(sorted) => Box::new(sorted.iter().cloned()),
            None => Box::new(self.state.pairs(&range)?.map(key_value)),
        };
        let limit = usize::try_from(range.limit).ok().filter(|limit| *limit > 0);
        let left = if range.count_only { 0 } else { limit.unwrap_or(usize::MAX) - self.sent };
        // The first message is small, so that it arrives early.
        let most = if self.sent == 0 { left.min(FIRST_PAIRS) } else { left };
        let (mut pairs, mut kvs, mut bytes) = (pairs.peekable(), Vec::new(), 0);
        while let Some(pair) = pairs.next_if(|pair| {
            bytes += pair.encoded_len();
            kvs.len() < most && (kvs.is_empty() || bytes <= MESSAGE_BYTES)
        }) {
            kvs.push(pair);
        }
        self.sent += kvs.len();
        let Some(next) = pairs.peek().filter(|_| kvs.len() < left).map(|pair| pair.key.clone())
        else {
            let unsent = pairs.count();
            let (more, count) = (unsent > 0 && !range.count_only, (self.sent + unsent) as i64);
            return Ok((RangeResponse { header: None, kvs, more, count }, true));
        };
        drop(pairs);
        if let Some(sorted) = &mut self.sorted {
            sorted.drain(..kvs.len());
        }
        let keys =
            range.keys.end().map_or(Keys::From(next.clone()), |end| Keys::Between(next, end));
        self.rest = Some(Range { keys, ..range });
        Ok((RangeResponse { kvs, ..RangeResponse::default() }, false))
    }
}

impl Iterator for Parts {
    type Item = Result<(RangeResponse, bool), Error>;

    fn next(&mut self) -> Option<Self::Item> {
        self.rest.take().map(|range| self.read(range))
    }
}

#[cfg(test)]
mod tests {
    use store::etcd::{Command, Put};

    use super::*;

    /// Returns the keys of all messages in order, and the number in the last one.
    fn stream(state: &Etcd, range: &Range) -> (Vec<Vec<u8>>, i64) {
        let parts = Parts::new(state.clone(), range.clone()).map(|part| part.unwrap().0);
        let parts: Vec<_> = parts.collect();
        let keys = parts.iter().flat_map(|part| &part.kvs).map(|kv| kv.key.to_vec());
        (keys.collect(), parts.last().unwrap().count)
    }

    #[test]
    fn pairs_in_another_order_are_sent_and_counted_once() {
        let mut state = Etcd::default();
        // The values are in the opposite order of the keys.
        let names: Vec<String> = (10..40).map(|number| format!("key{number}")).collect();
        for (key, value) in names.iter().zip(names.iter().rev()) {
            state.apply(Command::Put(Put::new(key.clone().into(), value.clone().into())), 0);
        }
        let keys = Keys::new("key".into(), "kez".into());
        let by_value = Range { target: SortTarget::Value, ..Range::new(keys) };
        let expected: Vec<_> = names.iter().rev().map(|name| name.clone().into_bytes()).collect();
        assert_eq!(stream(&state, &by_value), (expected.clone(), 30));
        let limited = Range { limit: 12, ..by_value.clone() };
        assert_eq!(stream(&state, &limited), (expected[..12].to_vec(), 30));
        let count_only = Range { count_only: true, ..by_value };
        assert_eq!(stream(&state, &count_only), (Vec::new(), 30));
    }

    #[test]
    fn each_part_continues_after_the_last_one_and_fits_into_a_message() {
        let mut state = Etcd::default();
        let names: Vec<_> = (10..50).map(|number| format!("key{number}").into_bytes()).collect();
        for key in &names {
            state.apply(Command::Put(Put::new(key.clone().into(), vec![0; 400_000].into())), 0);
        }
        let all = Range::new(Keys::From("key".into()));
        assert_eq!(stream(&state, &all), (names.clone(), 40));
        assert_eq!(stream(&state, &Range { limit: 7, ..all.clone() }), (names[..7].to_vec(), 40));
        let some = Range::new(Keys::new("key".into(), "key30".into()));
        assert_eq!(stream(&state, &some), (names[..20].to_vec(), 20));
        assert!(Parts::new(state, all).all(|part| part.unwrap().0.encoded_len() < MESSAGE_BYTES));
    }
}
