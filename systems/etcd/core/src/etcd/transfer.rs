//! The state as parts, for nodes that receive it and for checkpoints.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use replica::Directory;
use serde::{Deserialize, Serialize};

use super::Etcd;
use super::alarms::Alarm;
use super::auth::Auth;
use super::change_list::ChangeList;
use super::leases::Lease;
use super::replies::KeptReply;
use super::rewrites;
use super::store::{Steps, Store};
use super::version::Version;
use super::version_list::{IndexedVersionList, VersionList};
use storage::tree::{Position, RunWriter};

/// The size at which a part is complete, in bytes. The item that reaches it is still included. On a
/// network of 1 Gbit/s, a part takes 2 ms, so that it hardly delays a heartbeat.
pub(super) const PART_SIZE: usize = 256 << 10;

/// The approximate size of the numbers of an item, in bytes.
const ITEM_SIZE: usize = 16;

/// The place of the alarms, which follow all other items.
const ALARMS: &[u8] = &[4];

/// The first byte of a place among the rewrites.
const REWRITES: u8 = 5;

/// A part of the state of an etcd store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Part {
    /// The members of the cluster. Every part has them, because they are few.
    directory: Directory,
    /// The users and roles in the last part, and none in the others. A receiver keeps those of the
    /// last part, so it also understands a sender that repeats them in every part.
    auth: Auth,
    store: StorePart,
}

/// A part of the versions of all keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct StorePart {
    revision: i64,
    compacted: i64,
    steps: Steps,
    content: Content,
}

/// The items of a part: versions come first, then changes, rewrites, leases and replies.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Content {
    /// Versions of keys, including deletions.
    Versions(VersionList),
    /// Changes since the last compaction, or [rewrites](super::rewrites) in the form of changes.
    Changes(ChangeList),
    /// Leases: the id, the time for which it was granted, and the time at which it expires. Their
    /// keys are known from the versions.
    Leases(Vec<(i64, i64, i64)>),
    /// Versions of which some were not the first change of their revision.
    IndexedVersions(IndexedVersionList),
    /// The replies to commands with idempotency keys.
    Replies(Vec<KeptReply>),
    /// The alarms. This part exists only while there are any.
    Alarms(Vec<Alarm>),
}

/// The place of an item in the state, as bytes: one for the kind, the revision, and the rest of the
/// position.
fn place(kind: u8, revision: i64, rest: &[u8]) -> Bytes {
    let mut bytes = Vec::from([kind]);
    bytes.extend_from_slice(&revision.to_be_bytes());
    bytes.extend_from_slice(rest);
    bytes.into()
}

impl Etcd {
    /// Returns the part that begins at a place, and the place of the next one. The item that
    /// reaches `size`, in bytes, completes the part.
    pub fn part_of_size(&self, from: &[u8], size: usize) -> (Part, Option<Bytes>) {
        let (mut store, mut next) = self.store.part(from, size);
        if from == ALARMS {
            (store.content, next) = (Content::Alarms(self.alarms.iter().copied().collect()), None);
        } else if next.is_none() && !self.alarms.is_empty() {
            next = Some(Bytes::from_static(ALARMS));
        }
        let auth = if next.is_none() { self.auth.clone() } else { Auth::default() };
        (Part { directory: self.directory.clone(), auth, store }, next)
    }

    /// Returns the same store for a new cluster: without members, and with leases that begin anew.
    #[must_use]
    pub fn without_members(mut self) -> Etcd {
        self.directory = Directory::default();
        self.alarms.clear();
        self.store.replies = Default::default();
        let leases: Vec<i64> = self.store.leases.from(0).map(|lease| lease.id).collect();
        leases.into_iter().for_each(|id| _ = self.store.leases.renew(id, 0));
        self
    }

    /// Adds a part to a state that has received all parts before it.
    pub(super) fn add(&mut self, part: Part) {
        (self.directory, self.auth) = (part.directory, part.auth);
        if let Content::Alarms(alarms) = &part.store.content {
            self.alarms.extend(alarms);
        }
        self.store.add_part(part.store);
    }
}

impl Store {
    /// Returns the part that begins at a place, and the place of the next one.
    pub fn part(&self, from: &[u8], size: usize) -> (StorePart, Option<Bytes>) {
        let (kind, from) = from.split_first().unwrap_or((&0, &[]));
        let (revision, rest) = from.split_first_chunk().unwrap_or((&[0; 8], &[]));
        let revision = i64::from_be_bytes(*revision);
        let index = rest.first_chunk().map_or(0, |index| i64::from_be_bytes(*index));
        let (content, next) = match (kind, from.is_empty()) {
            (0, true) => self.versions_from(Position::FIRST, size),
            (0, false) => self.versions_from(Position { name: rest, revision }, size),
            (3, _) => self.replies_from(Position { name: rest, revision }, size),
            (2, _) => self.leases_from(revision, size),
            (&REWRITES, _) => self.rewrites_from(revision, index, size),
            _ => self.changes_from(revision, index, size),
        };
        let Store { revision, compacted, steps, .. } = *self;
        (StorePart { revision, compacted, steps, content }, next)
    }

    fn versions_from(&self, position: Position<'_>, limit: usize) -> (Content, Option<Bytes>) {
        let (mut versions, mut has_indices, mut size) = (RunWriter::default(), false, 0);
        let mut next = place(1, 0, &[]);
        for entry in self.versions.from(position) {
            let version = Version::from(entry);
            if size >= limit {
                next = place(0, version.mod_revision, version.key);
                break;
            }
            size += ITEM_SIZE + version.key.len() + version.value.len();
            has_indices |= version.index != 0;
            versions.push(entry.into());
        }
        let versions = VersionList(versions.finish());
        let content = match has_indices {
            true => Content::IndexedVersions(IndexedVersionList(versions)),
            false => Content::Versions(versions),
        };
        (content, Some(next))
    }

    fn changes_from(&self, revision: i64, index: i64, limit: usize) -> (Content, Option<Bytes>) {
        let (mut changes, mut size) = (ChangeList::default(), 0);
        for change in self.changes.starting_at(revision, index) {
            if size >= limit {
                let next = place(1, change.revision, &change.index.to_be_bytes());
                return (Content::Changes(changes), Some(next));
            }
            size += ITEM_SIZE + change.key.len();
            changes.push(change.revision, change.index, &change.key);
        }
        let (_, next) = self.rewrites_from(0, 0, 0);
        (Content::Changes(changes), next)
    }

    fn rewrites_from(&self, revision: i64, index: i64, limit: usize) -> (Content, Option<Bytes>) {
        let mut events = ChangeList::default();
        let mut size = 0;
        for (index, event) in self.rewrites.starting_at(revision, index) {
            if size >= limit {
                let next = place(REWRITES, event.mod_revision, &index.to_be_bytes());
                return (Content::Changes(events), Some(next));
            }
            size += ITEM_SIZE + event.key.len() + event.value.len();
            rewrites::add_to_list(&mut events, index, &event);
        }
        let has_leases = self.leases.from(0).next().is_some();
        (Content::Changes(events), has_leases.then(|| place(2, 0, &[])).or(self.first_reply()))
    }

    fn leases_from(&self, id: i64, size: usize) -> (Content, Option<Bytes>) {
        let mut leases = self.leases.from(id);
        let part = leases.by_ref().take((size / ITEM_SIZE).max(1));
        let part = part.map(|Lease { id, ttl, expires_at }| (id, ttl, expires_at)).collect();
        let next = leases.next().map(|lease| place(2, lease.id, &[]));
        (Content::Leases(part), next.or(self.first_reply()))
    }

    /// Returns the place of the first reply, if there is one.
    fn first_reply(&self) -> Option<Bytes> {
        self.replies_from(Position::FIRST, 0).1
    }

    fn replies_from(&self, position: Position<'_>, limit: usize) -> (Content, Option<Bytes>) {
        let (mut replies, mut size) = (Vec::new(), 0);
        for reply in self.replies.from(position) {
            if size >= limit {
                return (Content::Replies(replies), Some(place(3, reply.expires_at, &reply.key)));
            }
            size += ITEM_SIZE + reply.key.len() + reply.encoded.len();
            replies.push(reply);
        }
        (Content::Replies(replies), None)
    }

    /// Adds a part to a store that has received all parts before it.
    pub fn add_part(&mut self, part: StorePart) {
        (self.revision, self.compacted, self.steps) = (part.revision, part.compacted, part.steps);
        match part.content {
            Content::Versions(versions)
            | Content::IndexedVersions(IndexedVersionList(versions)) => {
                self.insert_versions(versions)
            }
            Content::Changes(list) if rewrites::are_in_list(&list) => self.rewrites.extend(&list),
            Content::Changes(changes) => self.changes.extend(&changes),
            Content::Leases(leases) => leases.into_iter().for_each(|(id, ttl, expires_at)| {
                self.leases.insert(Lease { id, ttl, expires_at });
            }),
            Content::Replies(replies) => replies.iter().for_each(|kept| self.replies.insert(kept)),
            Content::Alarms(_) => {}
        }
        let oldest = self.changes.from(0).next();
        self.is_compacting = oldest.is_some_and(|change| change.revision < self.compacted);
    }

    /// Inserts the versions of a part.
    fn insert_versions(&mut self, versions: VersionList) {
        let leased: Vec<_> =
            versions.iter().filter(|kv| kv.lease != 0).map(Version::to_kv).collect();
        self.versions.extend(versions.0);
        for kv in leased {
            // The latest version of a key comes first, so no later part has it.
            let latest = self.find(&kv.key, i64::MAX).map(|latest| latest.mod_revision);
            if latest == Some(kv.mod_revision) {
                self.leases.move_key(&kv.key, 0, kv.lease);
            }
        }
    }
}

impl Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.store.content {
            Content::Versions(versions)
            | Content::IndexedVersions(IndexedVersionList(versions)) => {
                write!(f, "{} versions", versions.0.len())?
            }
            Content::Changes(list) if rewrites::are_in_list(list) => {
                write!(f, "{} events", list.iter().len())?
            }
            Content::Changes(changes) => write!(f, "{} changes", changes.iter().len())?,
            Content::Leases(leases) => write!(f, "{} leases", leases.len())?,
            Content::Replies(replies) => write!(f, "{} replies", replies.len())?,
            Content::Alarms(alarms) => write!(f, "{} alarms", alarms.len())?,
        }
        write!(f, " at revision {}", self.store.revision)
    }
}
