//! The volume as a replicated state machine: the dispatch of commands, and checkpoints.

use alloc::vec::Vec;

use bytes::Bytes;
use replica::Machine;

use super::{Header, MAX_CLIENTS, Part, Volume};
use crate::interface::{Command, Query, Refusal, Reply};
use crate::listing::Listing;
use crate::merge::Rules;
use crate::object::Object;
use crate::rows::encode;
use crate::transaction::PART_BYTES;

/// The numbers of caches that a survivor leaves out: 1/4096 of all.
const SKIPPED_CLIENTS: u32 = 1 << 12;

/// The versions that it leaves out: more than a hundred changes of every object.
const SKIPPED_CHANGES: u64 = 1 << 28;

/// The number of pieces whose rows take about a millisecond.
const QUICK_PIECES: u32 = 500;

impl Machine for Volume {
    type Command = Command;
    type Query = Query;
    type Reply = Reply;
    type Part = Part;

    fn apply(&mut self, command: Command, time: u64) -> Reply {
        let reply = match command {
            Command::Register(founding) => self.register(founding),
            Command::Stage { id, index, changes } => self.stage(id, index, &changes),
            Command::Commit(id) => self.commit(id, Rules::Format1, &[], time),
            Command::Reintegrate { id, comparisons } => {
                self.commit(id, Rules::Format2, &comparisons, time)
            }
            Command::MergeFormat3 { id, comparisons } => {
                self.commit(id, Rules::Format3, &comparisons, time)
            }
            Command::MergeFormat4 { id, comparisons } => {
                self.commit(id, Rules::Format4, &comparisons, time)
            }
            Command::MergeFormat5 { id, comparisons } => {
                self.commit(id, Rules::Format5, &comparisons, time)
            }
            Command::Merge { id, comparisons } => {
                self.commit(id, Rules::Current, &comparisons, time)
            }
            Command::Expire => {
                self.expire(time);
                Ok(Reply::Done)
            }
            Command::Collected(number) => {
                self.note_collected(number);
                Ok(Reply::Done)
            }
            Command::Upgrade => {
                self.header.clients.is_upgraded = true;
                Ok(Reply::Done)
            }
            Command::UpgradeToFormat8 => {
                self.header.clients.is_upgraded = true;
                self.header.clients.takes_attachments = true;
                Ok(Reply::Done)
            }
            Command::Attach(id, blobs) => self.attach(id, blobs),
            Command::Derive(id, derivation) => self.derive(id, &derivation, time),
            Command::Hold { identity, serial, blobs } => self.hold(identity, serial, &blobs, time),
            Command::Claim { identity, serial, claims } => {
                self.claim(identity, serial, &claims, time)
            }
            Command::Undelete(identity, places, now) => self.undelete(identity, &places, now),
        };
        let Header { version, horizon, garbage, released, collected, .. } = self.header;
        assert!(horizon <= version, "The volume forgets only removals that have happened.");
        assert!(
            collected <= released && released <= garbage,
            "Garbage is deleted only after its grace."
        );
        reply.unwrap_or_else(Reply::Refused)
    }

    fn skip_lost_history(&mut self, _: u64) -> Option<&'static str> {
        let header = &mut self.header;
        // The first client founds the volume.
        if header.clients.count > 0 {
            header.clients.count = MAX_CLIENTS.min(header.clients.count + SKIPPED_CLIENTS);
            header.counters.skip(SKIPPED_CHANGES);
            header.version += SKIPPED_CHANGES;
            // A cache may have lost objects, which only a complete pull removes.
            header.horizon = header.version;
        }
        Some(
            "every cache fetches all names again. One whose own changes are lost is refused: \
             copy its files into a mount with a new cache",
        )
    }

    fn query(&self, query: &Query) -> Reply {
        let reply = match query {
            Query::Version => Ok(Reply::Version(self.header.version)),
            Query::Changes(identity, cursor) => self.changes(*identity, *cursor),
            Query::RetiredChanges(..) => Err(Refusal::Malformed),
            Query::Progress(id) => {
                self.progress(*id).map(|it| it.map_or(Reply::Committed, Reply::Staged))
            }
            Query::Lookup(link) => {
                let found = self.names.lookup(link).and_then(|id| self.names.get(id));
                Ok(Reply::Found(found.map(Object::without_xattrs)))
            }
            Query::Garbage => Ok(self.garbage()),
            Query::IsUpgraded => Ok(Reply::Upgraded(self.header.clients.is_upgraded)),
            Query::HasFormat8 => Ok(Reply::Upgraded(self.header.clients.takes_attachments)),
            Query::Attachment(blob) => Ok(Reply::Attachment(self.attachment(*blob))),
            Query::Layout(blob, from) => Ok(self.summaries(*blob, *from)),
            Query::Recipe(piece) => Ok(Reply::Recipe(self.recipe(*piece))),
            Query::Rival(client, claim) => Ok(Reply::Rival(self.rival(*client, *claim))),
            Query::List(path, first) => Ok(Reply::Listing(Listing::new(&self.names, path, first))),
            Query::Removed(path, from) => Ok(self.removed(path, *from)),
        };
        reply.unwrap_or_else(Reply::Refused)
    }

    fn part(&self, from: &Bytes) -> (Part, Option<Bytes>) {
        let (mut part, mut size) = (Part { header: self.header.clone(), rows: Vec::new() }, 0);
        for (key, value) in self.names.rows.from(from) {
            if size >= PART_BYTES || part.rows.len() >= self.policy.max_batch {
                return (part, Some(Bytes::copy_from_slice(key)));
            }
            size += key.len() + value.len();
            part.rows.push((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
        }
        (part, None)
    }

    fn add_part(&mut self, part: Part) {
        self.header = part.header;
        part.rows.iter().for_each(|(key, value)| self.rows().put_bytes(key, value));
    }

    fn is_long(&self, command: &Command) -> bool {
        match command {
            Command::Commit(id)
            | Command::Reintegrate { id, .. }
            | Command::MergeFormat3 { id, .. }
            | Command::MergeFormat4 { id, .. }
            | Command::MergeFormat5 { id, .. }
            | Command::Merge { id, .. } => id.parts > 1,
            Command::Derive(_, derivation) => derivation.blob.piece_count() > QUICK_PIECES,
            Command::Undelete(..) => true,
            _ => false,
        }
    }

    fn is_long_read(&self, query: &Query) -> bool {
        match query {
            Query::Layout(blob, _) => blob.piece_count() > QUICK_PIECES,
            _ => matches!(query, Query::Removed(..)),
        }
    }

    /// Waits a tenth of the grace longer than it must, so that one command serves many blobs.
    fn due(&self) -> Option<(u64, Command)> {
        let times = self.oldest_removal().map(|it| it.0).into_iter().chain(self.next_release());
        let cleanup = times.min().map(|time| time + self.policy.grace / 10);
        Some((cleanup.into_iter().chain(self.next_lease_end()).min()?, Command::Expire))
    }

    fn weight(command: &Command) -> usize {
        match command {
            Command::Stage { changes, .. } => encode(changes).len(),
            Command::Reintegrate { comparisons, .. }
            | Command::MergeFormat3 { comparisons, .. }
            | Command::MergeFormat4 { comparisons, .. }
            | Command::MergeFormat5 { comparisons, .. }
            | Command::Merge { comparisons, .. } => 32 + encode(comparisons).len(),
            Command::Derive(..)
            | Command::Attach(..)
            | Command::Hold { .. }
            | Command::Claim { .. }
            | Command::Undelete(..) => encode(command).len(),
            _ => 32,
        }
    }

    fn size(&self) -> u64 {
        self.names.rows.size()
    }

    fn gauges(&self) -> Vec<(&'static str, &'static str, i64)> {
        let (totals, header) = (self.names.totals(), &self.header);
        let gauges = [
            ("coda_objects", "Files, directories and links in the volume.", totals.objects),
            ("coda_bytes", "Bytes in the current versions of all files.", totals.bytes),
            ("coda_attached_bytes", "Bytes of small files in memory.", self.attached_bytes()),
            ("coda_conflicts", "Conflicts that nobody has repaired.", totals.conflicts),
            ("coda_clients", "Caches that have ever registered.", header.clients.count.into()),
            ("coda_version", "Changes of objects so far.", header.version),
            ("coda_tombstones", "Removed objects that are remembered.", header.tombstones),
            ("coda_garbage", "Old versions that GFS still has.", header.garbage - header.collected),
        ];
        gauges.map(|(name, help, value)| (name, help, value as i64)).into()
    }
}
