//! Consecutive reads of a pipeline that share their rounds, in the leaderless mode.

use std::ops::Range;

use dynamo::connection::{Observation, Window};
use dynamo::key::Key;
use dynamo::request::Action;
use dynamo_types::Reply;
use futures_util::{StreamExt, stream};

use super::client::Client;
use super::decoder::{Words, size};
use super::series::Shared;
use super::table::Known;

/// The size at which it is full: about a thousand short commands.
const MAX_BYTES: usize = 128 << 10;

/// The requests that a round has in flight.
const CONCURRENCY: usize = 64;

/// Reads of single keys that have arrived together.
#[derive(Default)]
pub struct Reads {
    all: Vec<Read>,
    bytes: usize,
    answered: usize,
    /// The number of replies of the last window.
    last_count: Option<usize>,
}

struct Read {
    key: Key,
    words: Words,
}

impl Reads {
    /// Takes the words of the next command if that can join the others. Returns whether it has. It
    /// begins with the only read of `shared`, which the next command cannot join.
    pub fn take(&mut self, client: &Client<'_>, words: &mut Words, shared: &mut Shared) -> bool {
        let may_join = if self.all.is_empty() { shared.is_one_read() } else { !self.is_full() };
        if !may_join {
            return false;
        }
        let Some(Known::Keys(command)) = client.admit_in_group(words) else { return false };
        let Some(name) = Window::key_of(command, words) else { return false };
        let key = client.caller.key(name);
        if let Some((name, words)) = std::mem::take(shared).into_first() {
            self.push(Read { key: client.caller.key(&name), words });
        }
        self.push(Read { key, words: std::mem::take(words) });
        true
    }

    /// Returns whether no read waits for its reply.
    pub fn is_empty(&self) -> bool {
        self.answered == self.all.len()
    }

    /// Executes its next reads, which share their time, and returns their replies.
    pub async fn advance(&mut self, client: &Client<'_>) -> Vec<Reply> {
        let began = client.show_activity(&self.all[self.answered].words);
        // Reads in turn are the cheapest for a busy node.
        let last_count = if client.caller.is_node_busy() { Some(1) } else { self.last_count };
        let mut window = Window::new(self.answered..self.all.len(), last_count);
        self.run(client, window.reads(), |it| window.record(it)).await;
        let mut confirmation = window.confirm();
        self.run(client, confirmation.reads(), |it| confirmation.record(it)).await;
        let replies = confirmation.into_replies();
        let share = began.elapsed() / replies.len() as u32;
        for (read, reply) in self.all[self.answered..].iter().zip(&replies) {
            client.record(&read.words, reply, share);
        }
        self.answered += replies.len();
        self.last_count = Some(replies.len());
        replies
    }

    /// Runs one round, for as long as `record` wants its results.
    async fn run(
        &self,
        client: &Client<'_>,
        reads: Range<usize>,
        mut record: impl FnMut(Observation) -> bool,
    ) {
        let requests = self.all[reads].iter().map(|Read { key, words }| {
            client.caller.request(key.clone(), Action::Commands(vec![words.clone()]))
        });
        let concurrency = if client.caller.is_node_busy() { 1 } else { CONCURRENCY };
        let mut results = stream::iter(requests).buffered(concurrency);
        while let Some(result) = results.next().await {
            if !record(Observation::new(result)) {
                return;
            }
        }
    }

    fn push(&mut self, read: Read) {
        self.bytes += size(&read.words);
        self.all.push(read);
    }

    fn is_full(&self) -> bool {
        self.bytes >= MAX_BYTES
    }
}
