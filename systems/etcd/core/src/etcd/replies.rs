//! The replies to recent commands that their clients may repeat.
//!
//! A client that gets no response does not know whether its command has taken effect. If the
//! command has an idempotency key, the client can send it again, to any node: the store finds the
//! key and returns the first reply instead of executing the command twice (Ongaro's dissertation,
//! §6.3). Replies expire by the time of the log, so all nodes forget them at the same command.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::reply::{Error, Reply};
use storage::tree::{NewEntry, Numbers, Position, Tree, take_number};

/// The time for which a reply is kept, in milliseconds: eight attempts that each time out.
pub const REPLY_TTL: u64 = 60_000;

/// The memory of all replies in bytes at which further keys are refused. Dropping a reply early
/// would break the guarantee instead. The reply to a put takes about 80 bytes, so 64 MiB allow
/// 14,000 of them a second.
const MAX_SIZE: u64 = if cfg!(test) { 1 << 10 } else { 64 << 20 };

/// The weight in bytes of the largest reply that is kept: a thousandth of [`MAX_SIZE`].
const MAX_REPLY: usize = 64 << 10;

/// The number of expired replies that one command removes. It adds at most one.
const REMOVED_AT_ONCE: usize = 16;

/// The maximum size of a block in bytes. Entries are small, and every write copies a block.
const BLOCK_SIZE: usize = 1024;

/// A reply as a part of a transferred state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct KeptReply {
    pub key: Bytes,
    pub expires_at: i64,
    pub encoded: Bytes,
}

/// The replies by idempotency key. Invariant: both trees have the same keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Replies {
    /// The encoded replies. The revision of an entry is the time at which it expires.
    by_key: Tree<BLOCK_SIZE>,
    /// The time at which a reply expires, followed by its key.
    by_time: Tree<BLOCK_SIZE>,
}

impl Replies {
    /// Returns the reply to an earlier command with this key, or `None` if the command is new.
    ///
    /// # Errors
    /// Returns `TooManyRequests` if the command is new and there is no room for its reply.
    pub fn find(&mut self, key: &[u8], now: u64) -> Result<Option<Reply>, Error> {
        self.remove_expired(now as i64);
        let latest = self.by_key.from(Position { name: key, revision: i64::MAX }).next();
        match latest.filter(|entry| entry.name == key && entry.revision > now as i64) {
            Some(entry) => postcard::from_bytes(entry.value).map(Some).or(Err(Error::ReplyNotKept)),
            None if self.by_key.size() + self.by_time.size() < MAX_SIZE => Ok(None),
            None => Err(Error::TooManyRequests),
        }
    }

    /// Keeps the reply to a new command.
    pub fn keep(&mut self, key: Bytes, reply: &Reply, now: u64) {
        let not_kept = Reply::Refused(Error::ReplyNotKept);
        let reply = if reply.weight() <= MAX_REPLY { reply } else { &not_kept };
        let encoded = postcard::to_vec(reply).expect("Every sequence has a known length.");
        let expires_at = now.saturating_add(REPLY_TTL) as i64;
        self.insert(&KeptReply { key, expires_at, encoded: encoded.into() });
    }

    /// Adds a reply.
    pub fn insert(&mut self, KeptReply { key, expires_at, encoded }: &KeptReply) {
        let position = Position { name: key, revision: *expires_at };
        self.by_key.insert(NewEntry { value: encoded, ..NewEntry::bound(position) });
        let name = [&Numbers::from([*expires_at]), &key[..]].concat();
        self.by_time.insert(NewEntry::bound(Position { name: &name, revision: 0 }));
    }

    /// Returns the replies from a key and a time of expiry on.
    pub fn from(&self, position: Position<'_>) -> impl Iterator<Item = KeptReply> {
        self.by_key.from(position).map(|entry| KeptReply {
            key: entry.share(entry.name),
            expires_at: entry.revision,
            encoded: entry.share(entry.value),
        })
    }

    fn remove_expired(&mut self, now: i64) {
        let oldest = self.by_time.from(Position::FIRST).take(REMOVED_AT_ONCE);
        let expired = oldest.take_while(|entry| take_number(&mut &*entry.name) <= now);
        for name in expired.map(|entry| entry.share(entry.name)).collect::<Vec<_>>() {
            let mut key = &name[..];
            let revision = take_number(&mut key);
            self.by_key.remove(Position { name: key, revision });
            self.by_time.remove(Position { name: &name, revision: 0 });
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::etcd::{Command, Etcd, Put};
    use replica::Machine;

    fn put(etcd: &mut Etcd, key: u8, size: usize, time: u64) -> Reply {
        let put = Put { prev_kv: true, ..Put::new("a".into(), vec![0; size].into()) };
        let command = Command::Put(put).into();
        etcd.apply(Command::Once { key: vec![key].into(), command }, time)
    }

    #[test]
    fn a_full_table_refuses_new_keys_until_old_ones_expire() {
        let (mut etcd, full) = (Etcd::default(), Reply::Refused(Error::TooManyRequests));
        let first = put(&mut etcd, 0, 1, 0);
        let refused = (1..100).find(|key| put(&mut etcd, *key, 1, 0) == full).expect("a limit");
        assert_eq!(put(&mut etcd, 0, 1, REPLY_TTL - 1), first);
        assert_eq!(etcd.revision(), 1 + i64::from(refused));
        put(&mut etcd, refused, 1, REPLY_TTL);
        put(&mut etcd, 0, 1, REPLY_TTL);
        assert_eq!(etcd.revision(), 3 + i64::from(refused));
    }

    #[test]
    fn a_command_with_a_large_reply_is_not_repeated_either() {
        let mut etcd = Etcd::default();
        put(&mut etcd, 0, MAX_REPLY, 0);
        assert!(matches!(put(&mut etcd, 1, 1, 0), Reply::Put(_)));
        assert_eq!(put(&mut etcd, 1, 1, 0), Reply::Refused(Error::ReplyNotKept));
        assert_eq!(etcd.revision(), 3);
    }
}
