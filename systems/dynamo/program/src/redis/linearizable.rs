//! The requests of a connection in the consistent mode. Each is one batch of the state machine.

use std::time::Duration;

use bytes::Bytes;
use dynamo::connection::blocking;
use dynamo::connection::errors::too_large;
use dynamo::key::Key;
use dynamo_consistent::{Action, Batch, Call, Outcome, Response, Watch, has_command, is_read};
use dynamo_types::Reply;
use dynamo_types::commands::{database, find, grows, is, rdb};

use super::caller::{Caller, MAX_NAME_BYTES, name_too_long};
use super::cluster::Cluster;
use super::decoder::Words;
use super::errors::{explain_refusal, unexpected};
use super::following::Following;
use super::scripts;
use super::table::Known;

/// The most keys that a connection watches. With the longest names they fill half a message.
const MAX_WATCH_BYTES: usize = 16 << 20;

/// The memory that a watch takes besides the name of its key.
const WATCH_BYTES: usize = size_of::<Watch>();

/// The time without a leader after which a node refuses requests at once. A request waits as long,
/// so a failover causes no such error.
const LEADER_TIMEOUT: Duration = Duration::from_secs(7);

const NO_LEADER: &str = "TRYAGAIN Nothing has changed: this node reaches no leader. Try again, or \
    use another node.";

/// Returns whether the state machine executes a command.
pub fn is_replicated(known: Known) -> bool {
    match known {
        Known::Keys(_) => true,
        Known::Own(name) => has_command(name) || scripts::is_command(name),
    }
}

/// Returns whether a command names a key beyond the limit.
pub fn has_long_name(known: Known, words: &[Bytes]) -> bool {
    let Known::Keys(command) = known else { return false };
    command.keys_of(words).any(|name| name.len() > MAX_NAME_BYTES)
}

/// Returns whether a command is `RESTORE`, whose payload may need a translation.
pub fn is_restore(known: Known) -> bool {
    matches!(known, Known::Keys(command) if command.name == "restore")
}

/// Returns the action of a command for which [`is_replicated`] is true.
pub fn action(known: Known, mut words: Words) -> Result<Action, Reply> {
    if has_long_name(known, &words) {
        return Err(name_too_long());
    }
    if matches!(known, Known::Own(name) if scripts::is_command(name)) {
        return Ok(Action::Script(words, Bytes::new()));
    }
    if is_restore(known)
        && let Some(payload) = rdb::translate(&words[3])?
    {
        words[3] = payload;
    }
    Ok(Action::Command(words))
}

fn may_write(action: &Action) -> bool {
    match action {
        Action::Command(words) => !is_read(words),
        Action::Version(_) => false,
        _ => true,
    }
}

impl Caller<'_> {
    /// Executes one command.
    pub async fn run_replicated(&self, known: Known, words: Words) -> Reply {
        match action(known, words) {
            Ok(action) => self.run_pipeline(&[action]).await.swap_remove(0),
            Err(error) => error,
        }
    }

    /// Executes the first commands of a pipeline, at least one, and returns their replies.
    pub async fn run_pipeline(&self, actions: &[Action]) -> Vec<Reply> {
        let send = |actions: &[Action]| self.send(Batch::new(self.database, actions.to_vec()));
        let replies = match send(actions).await {
            Ok(replies) => replies,
            // A cluster that follows a Redis has run nothing, and refuses only the writes.
            Err(Reply::Error(text)) if text.starts_with("READONLY ") => {
                let begins_with_write = may_write(&actions[0]);
                let is_alike = |action: &&Action| may_write(action) == begins_with_write;
                let count = actions.iter().take_while(is_alike).count();
                if begins_with_write {
                    vec![Reply::Error(text); count]
                } else {
                    send(&actions[..count]).await.unwrap_or_else(|error| vec![error; count])
                }
            }
            Err(error) => vec![error; actions.len()],
        };
        for (action, reply) in actions.iter().zip(&replies) {
            self.wake_for(action, reply);
        }
        replies
    }

    /// Executes a transaction. Returns a reply for each action, or the reply to `EXEC`.
    pub async fn run_transaction(
        &mut self,
        actions: Vec<Action>,
        watches: Vec<Watch>,
    ) -> Result<Vec<Reply>, Reply> {
        let mut batch = Batch::new(self.database, actions.clone());
        batch.is_transaction = true;
        batch.watches = watches;
        let replies = self.send(batch).await?;
        for (action, reply) in actions.iter().zip(&replies) {
            if let Action::Command(words) = action
                && is(&words[0], "select")
            {
                self.database = database(&words[1]).unwrap_or(self.database);
            }
            self.wake_for(action, reply);
        }
        Ok(replies)
    }

    /// Executes `WATCH`. A key that is watched already keeps its first version.
    pub async fn watch(&self, names: &[Bytes], watches: &mut Vec<Watch>) -> Result<Reply, Reply> {
        let known = watches.iter().map(|watch| &watch.name);
        if known.chain(names).map(|name| WATCH_BYTES + name.len()).sum::<usize>() > MAX_WATCH_BYTES
        {
            let why =
                format!("A connection watches at most {} MiB of keys.", MAX_WATCH_BYTES >> 20);
            return Err(too_large(why));
        }
        let mut batch =
            Batch::new(self.database, names.iter().cloned().map(Action::Version).collect());
        batch.is_transaction = true;
        let versions = self.send(batch).await?;
        for (name, version) in names.iter().zip(versions) {
            let Reply::Integer(version) = version else { return Err(unexpected()) };
            // A word shares its memory with others.
            let name = Bytes::copy_from_slice(name);
            watches.push(Watch::new(self.database, name, version as u64, self.writes.get()));
        }
        Ok(Reply::ok())
    }

    /// Executes `DYNAMO.FOLLOW`.
    pub async fn read_position(&self, arguments: &[Bytes]) -> Result<Reply, Reply> {
        let question = Following::question(arguments)?;
        // If it fails, the earlier guard stays.
        let earlier = self.following.take();
        let replies = self.send(question).await;
        self.following.replace(earlier);
        let (following, position) = Following::new(arguments, replies?, self.writes.get())?;
        self.following.replace(Some(following));
        Ok(position)
    }

    /// Waits until a key may have changed since the last reply, or for a second.
    pub async fn wait_for_change(&self, key: Key) -> Result<(), Reply> {
        let call = Call::Wait { database: key.database, name: key.name, since: self.writes.get() };
        self.call(call, 0, false).await.map(drop)
    }

    /// Returns whether a blocked client of this node waits for a key to which a command adds.
    pub fn is_awaited(&self, action: &Action) -> bool {
        self.front.waiting.count() > 0
            && self.pushed_keys(action).any(|key| self.front.waiting.is_awaited(&key))
    }

    /// Sends a batch. Returns the replies of the actions that have run, or the one for all of them.
    pub async fn send(&self, mut batch: Batch) -> Result<Vec<Reply>, Reply> {
        batch.lacks_room = self.front.cluster.status().health().check_room().is_err();
        for action in &mut batch.actions {
            if let Action::Script(_, rights) = action {
                *rights = self.rights();
            }
        }
        let writes = batch.actions.iter().any(may_write);
        let added = self.following.borrow_mut().as_mut().map_or(0, |it| it.guard(&mut batch));
        let bytes = batch.bytes();
        match self.call(Call::Execute(batch), bytes, writes).await? {
            Response::Outcome(Outcome::Done { mut replies, writes }) => {
                replies.drain(..added);
                self.writes.set(writes);
                Ok(replies)
            }
            Response::Outcome(Outcome::Aborted(reply)) => Err(reply),
            _ => Err(unexpected()),
        }
    }

    pub async fn call(&self, call: Call, bytes: usize, writes: bool) -> Result<Response, Reply> {
        let Cluster::Consistent(node) = &self.front.cluster else {
            unreachable!("Only a consistent cluster gets batches.");
        };
        if node.status().time_without_leader().is_some_and(|time| time >= LEADER_TIMEOUT) {
            return Err(Reply::Error(NO_LEADER.into()));
        }
        node.call(call, bytes).await.map_err(|why| explain_refusal(why, writes))
    }

    /// Lets the blocked clients of this node look at a write before the next command runs.
    fn wake_for(&self, action: &Action, reply: &Reply) {
        // A rotation that has found nothing would wake itself for ever.
        if self.front.waiting.count() > 0 && !blocking::is_empty(reply) && !reply.is_error() {
            self.pushed_keys(action).for_each(|key| self.wake(&key));
        }
    }

    fn pushed_keys(&self, action: &Action) -> impl Iterator<Item = Key> {
        let names = match action {
            Action::Command(words) if grows(words) => find(&words[0]).map(|it| it.keys_of(words)),
            _ => None,
        };
        names.into_iter().flatten().map(|name| self.key(name))
    }
}
