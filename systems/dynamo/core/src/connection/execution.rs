//! A command on several keys, whose requests may fail.
//!
//! Each takes several steps, and other clients can act between them:
//!
//! - `MGET` `EXISTS` `TOUCH` `LCS`, and unions, intersections and differences, read key by key.
//! - `MSET` `DEL` `UNLINK` write each key. After a failure in between, some keys are written.
//! - `MSETNX` checks all keys, then sets those that are still absent. Two clients can both succeed.
//!   After a failure in between, some keys are written.
//! - `…STORE` `BITOP` `SORT` `COPY` read the sources, then replace the destination at once. After a
//!   failure in between, the destination is old or new.
//! - `RENAME` `RENAMENX` `MOVE` copy the key, then delete it if it is unchanged. Otherwise they
//!   copy it again, while its writes wait for up to 2 s. Two clients can both succeed. After a
//!   failure in between, both keys exist.
//! - `SMOVE` adds the member, then removes it unless it was added again. After a failure in
//!   between, it is in both sets.
//! - `LMOVE` `RPOPLPUSH` `BLMOVE` `BRPOPLPUSH` claim the element, push it, then remove it. Reads
//!   show a claimed element, but pops and moves skip it, so no second client gets it while the
//!   claim lasts. After a failure in between, it is in the source, or in both lists. A claim lasts
//!   15 s by the coordinator's clock. If another client takes the element after that, the move
//!   replies `UNKNOWN`.
//! - `BLPOP` `LMPOP` `ZMPOP` and the like find the keys that have elements, then pop from the first
//!   one.
//! - `SCAN` `KEYS` `DBSIZE` `RANDOMKEY` `FLUSHDB` `FLUSHALL` go through the 256 partitions. A flush
//!   deletes key by key, also with `ASYNC`. After a failure in between, some keys are deleted.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;
use core::mem::take;

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::{self, Plan, Step};

use super::errors::{MAX_REPLY_BYTES, after_writes, is_refusal, reply_too_large, without_effect};

/// A plan in progress. Its error promises that nothing has changed only if no request has written.
pub struct Execution<'a> {
    plan: Plan<'a>,
    awaited: VecDeque<AwaitedCall>,
    /// The replies of the current step, once there is one.
    replies: Option<Vec<Reply>>,
    bytes: usize,
    has_written: bool,
}

struct AwaitedCall {
    commands: usize,
    may_change: bool,
}

impl<'a> Execution<'a> {
    /// Begins a plan.
    pub fn new(plan: Plan<'a>) -> Execution<'a> {
        Execution { plan, awaited: VecDeque::new(), replies: None, bytes: 0, has_written: false }
    }

    /// Returns the next step.
    pub fn step(&mut self) -> Step {
        assert!(self.awaited.is_empty(), "A step begins after all calls of the last one.");
        let step = match take(&mut self.replies) {
            Some(replies) => self.plan.resume(replies),
            None => self.plan.start(),
        };
        match step {
            Step::Done(reply) if self.has_written => Step::Done(after_writes(reply)),
            Step::Done(reply) => Step::Done(reply),
            Step::Ask(calls) => {
                self.replies = Some(Vec::new());
                self.awaited.extend(calls.iter().map(|call| AwaitedCall {
                    commands: call.commands.len(),
                    may_change: call.commands.iter().any(|words| may_change(words)),
                }));
                Step::Ask(calls)
            }
        }
    }

    /// Takes the result of the next call of this step.
    ///
    /// # Errors
    /// The command has read too much, and ends with this reply.
    pub fn record(&mut self, result: Result<Vec<Reply>, Reply>) -> Result<(), Reply> {
        let call = self.awaited.pop_front().expect("Each result belongs to a call.");
        let result = if call.may_change { result } else { result.map_err(without_effect) };
        self.has_written |= call.may_change && !result.as_ref().is_err_and(is_refusal);
        let replies = result.unwrap_or_else(|error| vec![error; call.commands]);
        self.bytes += replies.iter().map(Reply::bytes).sum::<usize>();
        if self.bytes > MAX_REPLY_BYTES {
            return Err(reply_too_large());
        }
        self.replies.get_or_insert_default().extend(replies);
        Ok(())
    }
}

fn may_change(words: &[Bytes]) -> bool {
    commands::writes(words) && !commands::is_barrier(words)
}
