//! The rules while a cluster follows a Redis. Only that changes and expires its keys then.
//!
//! A key of the servers' own database exists for that time, and holds the position of the
//! follower. Its last word is a time of the Redis up to which the cluster has all changes. The log
//! goes by that time, because a renewal arrives late, and must still find its key.

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::{DATABASES, integer, is};

use crate::batch::{Action, Batch, Outcome};
use crate::keyspace::{self, Keyspace, Name, is_read};

/// The name of that key.
pub const KEY: &str = "following";

/// Its value after a change of the Redis has failed here.
pub const FAILED: &str = "failed";

/// The first word of that value while the keys of a snapshot arrive.
pub const LOADING: &str = "loading";

/// The commands whose replies do not depend on the keys.
const KEYLESS: [&str; 5] = ["ping", "echo", "time", "select", "pubsub"];

const IS_LOADING: &str = "LOADING This cluster is loading the snapshot of a Redis.";

const READ_ONLY: &str =
    "READONLY This cluster follows a Redis, until `synod-dynamo take-over` ends that.";

pub fn is_active(keyspace: &Keyspace) -> bool {
    keyspace.get(DATABASES, &Name::new(KEY.into())).is_some()
}

/// Returns the time of the log for its next entry, if the cluster follows a Redis.
pub fn time(keyspace: &Keyspace) -> Option<u64> {
    let position = position(keyspace)?;
    let last_word = position.rsplit(|byte| *byte == b' ').next();
    let stored = last_word.and_then(|word| u64::try_from(integer(word).ok()?).ok());
    Some(keyspace.clock.now.max(stored.unwrap_or(0)))
}

/// Fails for the writes of a client, and for its reads while keys are missing. The batches of the
/// follower begin in the servers' database.
pub fn admit(keyspace: &Keyspace, batch: &Batch) -> Result<(), Reply> {
    if !is_active(keyspace) || batch.database >= DATABASES {
        return Ok(());
    }
    if batch.has_script() || !batch.commands().all(|words| is_read(words)) {
        return Err(Reply::Error(READ_ONLY.into()));
    }
    let is_keyless = |name: &Bytes| KEYLESS.iter().any(|known| is(name, known));
    let needs_keys = |action: &Action| match action {
        Action::Command(words) => !words.first().is_none_or(is_keyless),
        Action::Script(..) | Action::Version(_) => true,
    };
    if batch.actions.iter().any(needs_keys) { check_loaded(keyspace) } else { Ok(()) }
}

/// Fails while the keys of a snapshot arrive.
pub fn check_loaded(keyspace: &Keyspace) -> Result<(), Reply> {
    if position(keyspace).is_some_and(|position| position.starts_with(LOADING.as_bytes())) {
        return Err(Reply::Error(IS_LOADING.into()));
    }
    Ok(())
}

/// Returns whether a batch comes from the follower.
fn is_guarded(batch: &Batch) -> bool {
    batch.watches.iter().any(|watch| watch.database == DATABASES && watch.name == KEY)
}

/// Drops the position that a transaction has stored, if one of its commands has failed. The
/// follower may never get that reply.
pub fn review(keyspace: &mut Keyspace, batch: &Batch, outcome: &Outcome) {
    let Outcome::Done { replies, .. } = outcome else { return };
    if batch.is_transaction && is_guarded(batch) && replies.iter().any(Reply::is_error) {
        let words = ["set".into(), KEY.into(), FAILED.into()];
        keyspace::write(keyspace, &mut DATABASES.clone(), &words, 0);
    }
}

fn position(keyspace: &Keyspace) -> Option<Bytes> {
    let slot = keyspace.get(DATABASES, &Name::new(KEY.into()))?;
    Some(slot.value.string().cloned().unwrap_or_default())
}
