//! A call of SQL to its node, and what the caller may assume if the node gives no result.

use spanner::{Call, Reply};
use spanner_keys::{Part, Refusal, Request, Response};
use spanner_sql::Map;

/// Makes a call of `map`, however long it waits. `submit` passes a call to the node's queue. If
/// that fails, the node may have got the call or not.
pub async fn call_node<F: Future<Output = Result<Reply, String>>>(
    map: &impl Map,
    request: Request,
    submit: impl Fn(Call) -> F,
) -> Result<Response, Refusal> {
    let refuse = match &request {
        Request::Commit { writes, .. } if !writes.is_empty() => Refusal::Unknown,
        Request::CommitPart { part: Part::Last, .. } => Refusal::Unknown,
        Request::Commit { .. } | Request::CommitPart { .. } => Refusal::Aborted,
        Request::Read { view, .. } if view.locker().is_some() => Refusal::Aborted,
        _ => Refusal::Unavailable,
    };
    let committer = match &request {
        Request::Commit { transaction, .. } | Request::CommitPart { transaction, .. } => {
            Some(transaction.number)
        }
        _ => None,
    };
    let mut call = Call::from(request);
    let reason = loop {
        match submit(call).await {
            Ok(Reply::Keys(result)) => return result,
            Ok(Reply::Later(number)) => call = Call::Await(number),
            Ok(other) => break format!("the node has replied \"{other}\""),
            Err(reason) => break reason,
        }
    };
    // The caller counts on a commit to end its transaction, also one that a full queue has refused.
    if let Some(number) = committer {
        map.abort(number);
    }
    Err(refuse(reason))
}
