//! Consecutive commands of a pipeline that share one request, in the leaderless mode.

use bytes::Bytes;
use dynamo::connection::{Bundling, Series};
use dynamo_types::Reply;
use dynamo_types::commands::Command;

use super::client::Client;
use super::decoder::Words;
use super::table::Known;

/// The most commands. Their replies wait in memory.
const MAX_COMMANDS: usize = 1_024;

/// Commands on one key that have arrived together.
#[derive(Default)]
pub struct Shared {
    series: Option<Series>,
    commands: Vec<(&'static Command, Words)>,
}

impl Shared {
    /// Takes the words of the next command if that can join the others. Returns whether it has. The
    /// first command is taken only if `has_more` input follows it.
    pub fn take(&mut self, client: &Client<'_>, words: &mut Words, has_more: bool) -> bool {
        let caller = &client.caller;
        let is_open = if self.is_empty() { has_more } else { self.commands.len() < MAX_COMMANDS };
        if !is_open || client.overlaps || caller.front.cluster.is_consistent() {
            return false;
        }
        let Some(Known::Keys(command)) = client.admit_in_group(words) else { return false };
        let is_taken = match &mut self.series {
            None => {
                self.series = Series::begin(command, &mut words.clone());
                self.series.is_some()
            }
            Some(series) => series.add(command, &mut words.clone()),
        };
        if is_taken {
            self.commands.push((command, std::mem::take(words)));
        }
        is_taken
    }

    pub fn is_empty(&self) -> bool {
        self.commands.is_empty()
    }

    pub fn is_long(&self) -> bool {
        self.commands.len() > 1
    }

    pub fn is_one_read(&self) -> bool {
        self.commands.len() == 1 && self.series.as_ref().is_some_and(|it| !it.writes())
    }

    pub fn is_one_set(&self) -> bool {
        let [(command, words)] = &self.commands[..] else { return false };
        Bundling::key_of(command, words).is_some()
    }

    /// Returns the key and the words of its first command.
    pub fn into_first(self) -> Option<(Bytes, Words)> {
        let (_, words) = self.commands.into_iter().next()?;
        Some((self.series?.key().clone(), words))
    }

    /// Executes the commands, and returns their replies. The reply to a repeated read is copied
    /// only when its turn has come, because it may be large.
    pub async fn run(self, client: &Client<'_>) -> impl Iterator<Item = Reply> + use<> {
        let Shared { series: Some(series), commands } = self else {
            return Series::spread(Vec::new(), 0);
        };
        let caller = &client.caller;
        let count = commands.len();
        let began = client.show_activity(&commands[count - 1].1);
        let may_fail_together = series.may_fail_together();
        let result = caller.execute(caller.key(series.key()), series.into_commands()).await;
        let mut replies = result.unwrap_or_else(|error| vec![error]);
        if may_fail_together {
            replies = Series::spread(replies, count).collect();
            for (reply, (command, words)) in replies.iter_mut().zip(&commands) {
                if reply.is_error() {
                    *reply = caller.run(command, words.clone()).await;
                }
            }
        }
        let time = began.elapsed() / count as u32;
        for (reply, (_, words)) in replies.iter().cycle().zip(&commands) {
            client.record(words, reply, time);
        }
        Series::spread(replies, count)
    }
}
