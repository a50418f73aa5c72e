//! The method RangeStream: it returns a range of keys in several messages, so that the range can
//! have any size.
//!
//! The node reads a copy of the state, which takes constant time to make, as fast as the client
//! receives it. So a huge range delays nobody, and needs the memory of two messages.

use std::pin::Pin;
use std::sync::Arc;

use api::etcd::etcdserverpb::{RangeRequest, RangeResponse, RangeStreamResponse};
use api::etcd::key_value;
use http_body::Body;
use store::Machine;
use store::etcd::{Etcd, Query, Range, Reply, SortOrder, SortTarget};
use tokio::sync::mpsc;
use tonic::codegen::tokio_stream::wrappers::ReceiverStream;
use tonic::codegen::{StdError, http};
use tonic::server::{Grpc, ServerStreamingService};
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

use super::EtcdService;

/// The path of the method.
pub const PATH: &str = "/etcdserverpb.KV/RangeStream";

/// The size in bytes at which a message is complete. Client libraries of gRPC accept 4 MiB by
/// default, and the last pair can have 1.5 MiB.
const MESSAGE_BYTES: usize = 1 << 20;

/// The number of pairs in the first message, as in etcd.
const FIRST_PAIRS: usize = 10;

/// Executes a request.
pub async fn serve<B>(
    service: Arc<EtcdService>,
    request: http::Request<B>,
) -> http::Response<tonic::body::Body>
where
    B: Body + Send + 'static,
    B::Error: Into<StdError> + Send,
{
    Grpc::new(ProstCodec::default()).server_streaming(RangeStream(service), request).await
}

struct RangeStream(Arc<EtcdService>);

/// The messages of a response.
type Responses = ReceiverStream<Result<RangeStreamResponse, Status>>;

impl ServerStreamingService<RangeRequest> for RangeStream {
    type Response = RangeStreamResponse;
    type ResponseStream = Responses;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Responses>, Status>> + Send>>;

    fn call(&mut self, request: Request<RangeRequest>) -> Self::Future {
        let service = self.0.clone();
        Box::pin(async move { service.range_stream(request).await.map(Response::new) })
    }
}

impl EtcdService {
    async fn range_stream(&self, request: Request<RangeRequest>) -> Result<Responses, Status> {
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
        if !range.serializable {
            self.revision().await?;
        }
        self.check_keys(&caller, &range.keys, false)?;
        let (state, header) = (self.state().await?, self.header());
        let header = header.at(state.revision());
        let (responses, stream) = mpsc::channel(1);
        tokio::task::spawn_blocking(move || {
            let last = match send_pairs(&state, &range, &responses) {
                Ok(Some(last)) => Ok(RangeResponse { header: Some(header), ..last }),
                Ok(None) => return, // The client is gone.
                Err(error) => Err(error),
            };
            _ = responses.blocking_send(last.map(message));
        });
        Ok(ReceiverStream::new(stream))
    }
}

fn message(response: RangeResponse) -> RangeStreamResponse {
    RangeStreamResponse { range_response: Some(response) }
}

/// Sends all pairs but the last ones, and returns these with the number of keys in the range.
/// Returns `None` if the client is gone.
fn send_pairs(
    state: &Etcd,
    range: &Range,
    responses: &mpsc::Sender<Result<RangeStreamResponse, Status>>,
) -> Result<Option<RangeResponse>, Status> {
    let limit = usize::try_from(range.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    let limit = if range.count_only { 0 } else { limit };
    // The first message is small, so that it arrives early.
    let mut most = FIRST_PAIRS;
    let (mut count, mut bytes, mut pairs) = (0, 0, Vec::new());
    // As in etcd, another order than that of the keys is possible if the client did not ask whether
    // it ascends. Sorting needs all pairs at once.
    let all: Box<dyn Iterator<Item = _> + '_> =
        if range.target == SortTarget::Key || range.count_only {
            Box::new(state.pairs(range).map_err(api::etcd::Error::from)?)
        } else {
            match state.query(&Query::Range(Range { limit: 0, ..range.clone() })) {
                Reply::Range(reply) => Box::new(reply.kvs.into_iter()),
                Reply::Refused(error) => return Err(api::etcd::Error::from(error).into()),
                _ => return Err(api::etcd::Error::UnexpectedReply.into()),
            }
        };
    for pair in all {
        count += 1;
        if count > limit {
            continue;
        }
        if bytes >= MESSAGE_BYTES || pairs.len() == most {
            let kvs = std::mem::take(&mut pairs);
            let response = message(RangeResponse { kvs, ..RangeResponse::default() });
            if responses.blocking_send(Ok(response)).is_err() {
                return Ok(None);
            }
            (bytes, most) = (0, usize::MAX);
        }
        bytes += pair.key.len() + pair.value.len();
        pairs.push(key_value(pair));
    }
    let more = count > limit && !range.count_only;
    Ok(Some(RangeResponse { header: None, kvs: pairs, more, count: count as i64 }))
}

#[cfg(test)]
mod tests {
    use store::etcd::{Command, Keys, Put};

    use super::*;

    /// Returns the keys of all messages in order, and the number in the last one.
    fn stream(state: &Etcd, range: &Range) -> (Vec<Vec<u8>>, i64) {
        let (responses, mut stream) = mpsc::channel(8);
        let last = send_pairs(state, range, &responses).unwrap().unwrap();
        drop(responses);
        let sent = std::iter::from_fn(|| stream.blocking_recv()).map(Result::unwrap);
        let sent = sent.flat_map(|message| message.range_response.unwrap().kvs);
        (sent.chain(last.kvs).map(|kv| kv.key.to_vec()).collect(), last.count)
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
}
