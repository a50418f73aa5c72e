//! The errors of calls that a node has not answered as it should.

use dynamo_types::Reply;
use dynamo_types::commands::error;
use node::request_queue::RequestError;

const CLOSED: &str = "TRYAGAIN Nothing has changed: the node is stopping. Use another node.";

/// Returns the error for an answer of the wrong kind, which only a faulty peer sends.
pub fn unexpected() -> Reply {
    error("A node has sent an answer that does not fit the request.")
}

pub fn explain_refusal(why: RequestError, writes: bool) -> Reply {
    Reply::Error(if why == RequestError::Closed {
        CLOSED.into()
    } else if writes && why.may_take_effect() {
        format!("UNKNOWN The write may still take effect: {why}. Read the key to find out.")
    } else {
        format!("TRYAGAIN Nothing has changed: {why}. Try again, or use another node.")
    })
}

/// Returns whether a command has not run because the node is stopping.
pub fn is_closed(reply: &Reply) -> bool {
    matches!(reply, Reply::Error(text) if text == CLOSED)
}
