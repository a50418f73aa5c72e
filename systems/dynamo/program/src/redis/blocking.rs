//! Blocking pops and reads. The clients of a node that wait for one key get their turns in the
//! order of their arrival.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use dynamo::connection::blocking::{Next, after_retry};
use dynamo::connection::errors::too_large;
use dynamo::connection::queues::queues_of;
use dynamo_types::Reply;
use dynamo_types::commands::{Command, Keys};
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::{Instant, sleep, sleep_until};

use super::caller::Caller;
use super::decoder::Words;
use super::mailbox::lock;
use super::streams::explain_lost_group;
use super::waiting::Ticket;

/// The most keys for which one command waits. Each takes a place in the node's queue of requests.
const MAX_KEYS: usize = 1024;

/// The pause after a wait that has ended in vain, because the key has another type or a node fails.
const PAUSE: Duration = Duration::from_millis(100);

/// A command that has found nothing.
pub struct Blocked {
    pub command: &'static Command,
    pub words: Words,
    pub deadline: Option<Instant>,
}

impl Blocked {
    /// Repeats the command until it pops an element or times out, or until `interrupt` gives the
    /// result. An attempt always runs to its end, because it may hold an element.
    pub async fn finish(
        self,
        caller: &Caller<'_>,
        interrupt: impl Future<Output = Option<Reply>>,
    ) -> Option<Reply> {
        let Blocked { command, words, deadline } = self;
        let queues = queues_of(command, &words, caller.database);
        if queues.len() > MAX_KEYS {
            return Some(too_large(format!("A command waits for at most {MAX_KEYS} keys.")));
        }
        let waiting = &caller.front.waiting;
        let ticket = match command.keys {
            Keys::Streams => waiting.join_readers(queues, command.group_of(&words).cloned()),
            _ => waiting.join(queues),
        };
        caller.waiter.replace(Arc::downgrade(&ticket.waiter));
        let mut interrupt = pin!(interrupt);
        let mut is_paused = false;
        loop {
            let woken = async {
                if is_paused {
                    sleep(PAUSE).await;
                }
                wait(&ticket, caller).await
            };
            let has_failed = tokio::select! {
                biased;
                result = &mut interrupt => return result,
                () = async { sleep_until(deadline.unwrap_or_else(Instant::now)).await },
                    if deadline.is_some() => return Some(Reply::NullArray),
                has_failed = woken => has_failed,
            };
            // An element that was pushed after the client has left must stay for the next one.
            if caller.turn.has_departed() {
                return None;
            }
            let seen = lock(&ticket.waiter.pushes).len();
            is_paused = match after_retry(command, caller.run(command, words.clone()).await) {
                Next::Wait => has_failed,
                Next::Pause => true,
                Next::Reply(reply) => {
                    return Some(explain_lost_group(caller, command, &words, reply).await);
                }
            };
            lock(&ticket.waiter.pushes).drain(..seen);
        }
    }
}

/// Waits until a key for which a client is the first may exist. Returns whether that has failed.
async fn wait(ticket: &Ticket<'_>, caller: &Caller<'_>) -> bool {
    while lock(&ticket.waiter.pushes).is_empty() {
        let waits = ticket.leading().into_iter().map(|key| caller.wait_for_change(key));
        let mut waits = FuturesUnordered::from_iter(waits);
        tokio::select! {
            Some(answer) = waits.next() => return answer.is_err(),
            () = ticket.waiter.changed.notified() => {}
        }
    }
    false
}
