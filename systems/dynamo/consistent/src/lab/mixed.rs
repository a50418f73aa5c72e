//! The calls outside the history. They have many kinds of commands, and the audit checks them.

use dynamo_types::Reply;
use dynamo_types::channels::{Space, Topic};
use dynamo_types::commands::DATABASES;
use model::Random;

use super::commands::{Vocabulary, action};
use crate::{Action, Batch, Call, Notifications, Outcome, Store, Watch};

/// The first of their two databases, which no other call uses.
pub const FIRST_DATABASE: u8 = 3;

/// The start of a tag. It is reserved: the audit checks the rest of an `ECHO` that begins so.
pub const TAG_PREFIX: &str = "lab#";

/// The keys have all types, so some commands fail. W is a value that is too long to be packed.
pub const FORMS: &[&str] = &[
    "set S V",
    "set S 1 px T",
    "set S W px T",
    "set S V keepttl",
    "set S V get",
    "mset a V b W",
    "append S W",
    "setrange S 3000 V",
    "incr S",
    "set S V pxat 1",
    "mset a V a W",
    "setbit S 7 1",
    "ltrim L 0 1",
    "rpoplpush L L",
    "xadd K maxlen 1 * field V",
    "keys ?",
    "time",
    "getex S px T",
    "getex S persist",
    "getdel S",
    "del K K",
    "pexpire K T",
    "pexpire K 1",
    "pexpire K 0",
    "persist K",
    "rename K K",
    "renamenx K K",
    "copy K K",
    "copy K K db 4 replace",
    "move K 4",
    "rpush L V W",
    "lpop L",
    "lmove L L left right",
    "lmpop 2 p q right",
    "sadd K S L",
    "smove K K S",
    "sunionstore K K K",
    "sunionstore K set other",
    "sadd set S",
    "zadd K 1 V",
    "zadd K incr 1 S",
    "zpopmin K",
    "hset h S W",
    "hdel h S",
    "hsetex h fields 2 S V L V px T",
    "hpexpire h T fields 1 K",
    "hpersist h fields 1 K",
    "pexpire h T",
    "rename h K",
    "hgetall h",
    "hpttl h fields 1 K",
    "get S",
    "mget a b",
    "pttl K",
    "dbsize",
    "select 3",
    "select 4",
    "publish other V",
    "spublish other V",
    "pubsub numsub other",
];

/// The commands on whole databases. The last one needs a run without a history.
pub const SWEEPING_FORMS: &[&str] =
    &["swapdb 3 4", "swapdb 4 3", "swapdb 3 3", "flushdb async", "flushall"];

/// A Redis can renew a field after the time at which it has expired for its follower.
pub const FOLLOWED_FIELDS: &[&str] = &["hsetex f fields 1 x V px T", "hpersist f fields 1 x"];

/// The values of the setting for keyspace notifications.
const LETTERS: &[&str] = &["KEAnm", "KEAnm", "KA", "Egxn", "K$lm", "Eszhte", "Am"];

/// The milliseconds by which the position of a follower is behind at most.
const MAX_FOLLOWER_LAG: u64 = 400;

/// Returns the end of the tag of a call that begins in this way.
pub fn circumstances(database: u8, lacks_room: bool) -> String {
    format!(":{database}:{}", u8::from(lacks_room))
}

/// Draws the batch of the call with a number. Its first command echoes a tag.
pub fn batch(id: u64, has_history: bool, words: &mut Vocabulary<'_>) -> Batch {
    let database = FIRST_DATABASE + u8::from(words.random.chance(1, 4));
    let lacks_room = words.random.chance(1, 8);
    let mut lines = vec![format!("echo {TAG_PREFIX}{id}{}", circumstances(database, lacks_room))];
    for _ in 0..=words.random.below(4) {
        lines.push(if words.random.chance(1, 10) {
            let calls = [(); 3].map(|()| line(has_history, words));
            format!("calls {}", calls.join(" ; "))
        } else {
            line(has_history, words)
        });
    }
    let mut batch = Batch::new(database, lines.iter().map(|line| action(line)).collect());
    batch.is_transaction = words.random.chance(1, 5);
    batch.lacks_room = lacks_room;
    batch
}

/// Checks that the call with a number gets its own replies to its batch.
pub fn check(id: u64, actions: usize, outcome: &Outcome) -> Result<(), String> {
    let Outcome::Done { replies, .. } = outcome else { return Ok(()) };
    let tag = format!("{TAG_PREFIX}{id}:");
    match replies.first() {
        Some(Reply::Bulk(it)) if it.starts_with(tag.as_bytes()) && replies.len() <= actions => {
            Ok(())
        }
        _ => Err(format!("#{id} gets replies of another call: {outcome}.")),
    }
}

/// Draws a change of the setting for keyspace notifications.
pub fn configure(words: &mut Vocabulary<'_>) -> Batch {
    let letters = LETTERS[words.random.below(LETTERS.len() as u64) as usize];
    let set = action(&format!("set {} {letters}", Notifications::NAME));
    Batch::new(DATABASES, vec![set])
}

/// Draws a count of a node's subscribers, who listen to notifications or to another channel.
pub fn count(random: &mut Random) -> (Topic, u32) {
    let (space, name) = match random.below(4) {
        0 => (Space::Channel, "other"),
        1 => (Space::Shard, "other"),
        _ => (Space::Pattern, "__key*"),
    };
    (Topic { space, name: name.into() }, random.below(3) as u32)
}

/// Returns the call with which a follower of a Redis watches its position.
pub fn watch_position() -> Call {
    Call::Execute(Batch::new(DATABASES, vec![Action::Version(Store::FOLLOWING_KEY.into())]))
}

/// Returns the watch that the outcome of that call gives.
pub fn position_in(outcome: &Outcome) -> Option<Watch> {
    let Outcome::Done { replies, writes } = outcome else { return None };
    let [Reply::Integer(version)] = replies[..] else { return None };
    Some(Watch::new(DATABASES, Store::FOLLOWING_KEY.into(), version as u64, *writes))
}

/// Draws the next transaction of a follower, at a time in milliseconds since 1970.
pub fn follow(position: Watch, now: u64, words: &mut Vocabulary<'_>) -> Batch {
    let key = Store::FOLLOWING_KEY;
    let time = now - words.random.below(MAX_FOLLOWER_LAG);
    let store = |value: String| Action::Command(vec!["set".into(), key.into(), value.into()]);
    let first = match words.random.below(8) {
        0 => action(&format!("del {key}")),
        1 => store(format!("{} {time}", Store::FOLLOWING_LOADING)),
        _ => store(format!("at {time}")),
    };
    let mut actions = vec![first, action(&format!("select {FIRST_DATABASE}"))];
    actions.extend([(); 2].map(|()| action(&line(false, words))));
    actions.push(action(&words.draw(FOLLOWED_FIELDS)));
    let mut batch = Batch::new(DATABASES, actions);
    batch.is_transaction = true;
    batch.watches.push(position);
    batch
}

fn line(has_history: bool, words: &mut Vocabulary<'_>) -> String {
    if words.random.chance(1, 32) {
        words.draw(&SWEEPING_FORMS[..SWEEPING_FORMS.len() - usize::from(has_history)])
    } else {
        words.draw(FORMS)
    }
}
