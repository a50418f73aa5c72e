//! Consecutive `SET`s of a pipeline that share their rounds, in the leaderless mode.

use std::collections::HashSet;
use std::ops::Range;

use bytes::Bytes;
use dynamo::connection::{Bundling, MAX_BUNDLE_BYTES, MAX_BUNDLE_WRITES, NextWrites};
use dynamo_types::Reply;
use dynamo_types::commands::Command;

use super::client::Client;
use super::decoder::Words;
use super::series::Shared;
use super::table::Known;

/// `SET`s of different keys that have arrived together.
#[derive(Default)]
pub struct Writes {
    all: Vec<Write>,
    names: HashSet<Bytes>,
    bytes: usize,
}

struct Write {
    command: &'static Command,
    name: Bytes,
    words: Words,
}

impl Writes {
    /// Takes the words of the next command if that can join the others. Returns whether it has. It
    /// begins with the only `SET` of `shared`, which the next command cannot join.
    pub fn take(&mut self, client: &Client<'_>, words: &mut Words, shared: &mut Shared) -> bool {
        if self.is_empty() && !shared.is_one_set() {
            return false;
        }
        let Some(Known::Keys(command)) = client.admit_in_group(words) else { return false };
        let Some(name) = Bundling::key_of(command, words).cloned() else { return false };
        if let Some((name, words)) = std::mem::take(shared).into_first() {
            self.push(Write { command, name, words });
        }
        let has_room =
            self.all.len() < MAX_BUNDLE_WRITES && self.bytes + bytes_of(words) <= MAX_BUNDLE_BYTES;
        if !has_room || self.names.contains(&name) {
            return false;
        }
        self.push(Write { command, name, words: std::mem::take(words) });
        true
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Executes the commands in their order, and returns their replies. Each step checks the
    /// client's rights again, and none follows the closing of its connection.
    pub async fn run(self, client: &Client<'_>) -> Vec<Reply> {
        let mut replies = Vec::new();
        let mut bundling = Bundling::new(self.all.len());
        while let Some(next) = bundling.advance() {
            if client.profile.mailbox.is_closed() {
                break;
            }
            let first = replies.len();
            let began = client.show_activity(&self.all[first].words);
            match next {
                NextWrites::Alone(index) => {
                    let Write { command, words, .. } = &self.all[index];
                    if let Err(refusal) = client.admit(words) {
                        replies.push(client.reject(words, refusal));
                        continue;
                    }
                    replies.push(client.caller.run(command, words.clone()).await);
                }
                NextWrites::Offer(range) => {
                    replies.extend(self.offer(client, range).await);
                    bundling.record(replies.len() - first);
                }
            }
            let share = began.elapsed() / (replies.len() - first).max(1) as u32;
            for (write, reply) in self.all[first..].iter().zip(&replies[first..]) {
                client.record(&write.words, reply, share);
            }
        }
        replies
    }

    async fn offer(&self, client: &Client<'_>, range: Range<usize>) -> Vec<Reply> {
        let admitted = self.all[range].iter().take_while(|it| client.admit(&it.words).is_ok());
        let sets = admitted.map(|it| (client.caller.key(&it.name), it.words.clone()));
        client.caller.offer_bundle(sets).await
    }

    fn push(&mut self, write: Write) {
        self.bytes += bytes_of(&write.words);
        self.names.insert(write.name.clone());
        self.all.push(write);
    }
}

fn bytes_of(words: &Words) -> usize {
    words.iter().map(Bytes::len).sum()
}
