//! The commands, queries and replies of the volume.

use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::claim::{Claim, Grant, LockMode};
use crate::layout::{Derivation, Recipe, Summary};
use crate::listing::Listing;
use crate::object::{Access, Blob, Link, Object, Piece, Time};
use crate::transaction::{Change, Identity, TransactionId};
use crate::trash::{Removed, Restoration};
use crate::version::{ClientId, Id};

/// A change of the volume. Each may be repeated.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Asks for the number of a new cache. The first one founds the volume.
    Register(Founding),
    /// Stores a part of a transaction, which nobody sees yet.
    Stage {
        /// The transaction.
        id: TransactionId,
        /// The number of parts before it.
        index: u32,
        /// Its changes.
        changes: Vec<Change>,
    },
    /// Does what [`Command::Merge`] does, by the rules of format 1: equal changes conflict.
    Commit(TransactionId),
    /// Forgets old tombstones, and releases old garbage for collection.
    Expire,
    /// Notes that GFS no longer has the garbage up to this sequence number.
    Collected(u64),
    /// Does what [`Command::Merge`] does, by the rules of format 2: a save by rename does not
    /// conflict with a removal.
    Reintegrate {
        /// The transaction.
        id: TransactionId,
        /// The pairs of the last [`Reply::Compare`], each with whether its bytes are equal.
        comparisons: Vec<(BlobPair, bool)>,
    },
    /// Does what [`Command::Merge`] does, by the rules of format 3: a repaired flag stays if it
    /// mentions a directory that has joined another.
    MergeFormat3 {
        /// The transaction.
        id: TransactionId,
        /// The pairs of the last [`Reply::Compare`], each with whether its bytes are equal.
        comparisons: Vec<(BlobPair, bool)>,
    },
    /// Does what [`Command::Merge`] does, by the rules of format 4: a file whose hard links both
    /// sides have removed returns beside a new file of its name.
    MergeFormat4 {
        /// The transaction.
        id: TransactionId,
        /// The pairs of the last [`Reply::Compare`], each with whether its bytes are equal.
        comparisons: Vec<(BlobPair, bool)>,
    },
    /// Does what [`Command::Merge`] does, by the rules of format 5: a second repair of a conflict
    /// removes what the first one has kept.
    MergeFormat5 {
        /// The transaction.
        id: TransactionId,
        /// The pairs of the last [`Reply::Compare`], each with whether its bytes are equal.
        comparisons: Vec<(BlobPair, bool)>,
    },
    /// Merges a transaction whose parts are staged and whose blobs are in GFS.
    Merge {
        /// The transaction.
        id: TransactionId,
        /// The pairs of the last [`Reply::Compare`], each with whether its bytes are equal.
        comparisons: Vec<(BlobPair, bool)>,
    },
    /// Raises the format to 7. A server proposes it once all members know the commands below.
    Upgrade,
    /// Adds to the layout of a blob of a staged transaction.
    Derive(TransactionId, Derivation),
    /// Replaces the versions that stay for a client because it has only parts of them.
    Hold {
        /// The client.
        identity: Identity,
        /// One more than that of its last such command. Any other number gets
        /// [`Reply::Superseded`], so a late duplicate has no effect.
        serial: u64,
        /// The versions, each with its file.
        blobs: Vec<(Id, Blob)>,
    },
    /// Replaces the claims of a client, and renews its lease.
    Claim {
        /// The client.
        identity: Identity,
        /// One more than that of its last such command, as in [`Command::Hold`].
        serial: u64,
        /// All files that it has or wants.
        claims: Vec<Claim>,
    },
    /// Brings removed objects back, in this order, at this time of day.
    Undelete(Identity, Vec<Restoration>, Time),
    /// Raises the format to 8. A server proposes it once all members know the command below.
    UpgradeToFormat8,
    /// Offers the bytes of small blobs of a staged transaction, which then need no upload.
    Attach(TransactionId, Vec<(Blob, Bytes)>),
}

/// Two blobs with one size and one checksum. A CRC does not prove that their bytes are equal.
pub type BlobPair = [Blob; 2];

/// The values with which a volume begins.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Founding {
    /// A random number, which names the volume.
    pub volume: u64,
    /// The owner and the permissions of the root.
    pub access: Access,
    /// The time of the root.
    pub now: Time,
}

/// A question to the volume.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Query {
    /// Asks for the version of the volume, which grows with every change.
    Version,
    /// The [`Query::Changes`] of a client that is too old. Servers refuse it.
    RetiredChanges(Identity, Cursor),
    /// Asks how many parts of a transaction are staged.
    Progress(TransactionId),
    /// Asks for the object with a name, without its extended attributes.
    Lookup(Link),
    /// Asks for blobs that GFS may delete.
    Garbage,
    /// Asks for the next page of changes.
    Changes(Identity, Cursor),
    /// Asks whether [`Command::Upgrade`] has taken effect.
    IsUpgraded,
    /// Asks for the pieces of a blob from an index on.
    Layout(Blob, u32),
    /// Asks for the places of the bytes of a piece.
    Recipe(Piece),
    /// Asks whether another client than this one excludes a claim.
    Rival(ClientId, Claim),
    /// Asks for the removed objects at, below and above a path, from an id on.
    Removed(Bytes, Id),
    /// Asks for the directory at a path, from a name on. A server asks only its own replica.
    List(Bytes, Bytes),
    /// Asks whether [`Command::UpgradeToFormat8`] has taken effect.
    HasFormat8,
    /// Asks for the bytes of a blob, if the volume keeps them.
    Attachment(Blob),
}

/// The place of a client in the changes of the volume.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Cursor {
    /// The version up to which it has all changes. At 0, it gets every object.
    pub after: u64,
    /// The version after which it must not miss a removal. A client without objects has none.
    pub floor: Option<u64>,
}

/// The objects that have changed after some version. Once a client has the last page, the latest
/// state of each object in all pages is that of one moment.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Page {
    /// The objects, or `None` for those that are removed.
    pub objects: Vec<(Id, Option<Object>)>,
    /// The cursor after this page.
    pub next: Cursor,
    /// Whether no change follows.
    pub is_last: bool,
    /// The number of transactions that the client has committed.
    pub transactions: u64,
}

/// The reply to a command or a query.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The cache has this identity.
    Registered(Identity),
    /// The volume has this many parts of the transaction.
    Staged(u32),
    /// The transaction has taken effect.
    Committed,
    /// The volume has this version.
    Version(u64),
    /// These objects have changed.
    Page(Page),
    /// The volume has forgotten a removal that the client needs. It must read every object again.
    TooOld,
    /// The name leads to this object.
    Found(Option<Object>),
    /// The volume with this number no longer needs these blobs, each with its sequence number.
    Garbage(u64, Vec<(u64, Blob)>),
    /// The clean-up is noted.
    Done,
    /// Nothing has changed.
    Refused(Refusal),
    /// The transaction stays open until the client has compared these blobs.
    Compare(Vec<BlobPair>),
    /// The volume has the format in question, or not yet.
    Upgraded(bool),
    /// The client must upload these ranges of the pieces with these indexes.
    Derived(Vec<(u32, Vec<Range<u32>>)>),
    /// The volume no longer has the origin of a derivation.
    Gone,
    /// These are pieces of a blob, and this is the index of the next one.
    Layout(Vec<Summary>, Option<u32>),
    /// The piece has this recipe.
    Recipe(Recipe),
    /// Nothing has changed, because the client's last command of this kind had this serial number.
    Superseded(u64),
    /// These blobs stay for the client.
    Held(Vec<Blob>),
    /// The volume has this version, and gives these answers to the claims.
    Granted(u64, Vec<Grant>),
    /// Another client has the file in this mode.
    Rival(Option<LockMode>),
    /// These objects are removed. The search goes on at this id.
    Removed(Vec<Removed>, Option<Id>),
    /// This many objects are in their places.
    Undeleted(u64),
    /// Does what [`Reply::Garbage`] does, and also names single layers.
    Layers {
        /// The number of the volume.
        volume: u64,
        /// The last sequence number of all this garbage.
        last: u64,
        /// The plain blobs.
        blobs: Vec<Blob>,
        /// The pieces that name the layers.
        layers: Vec<Piece>,
    },
    /// The directory has these entries.
    Listing(Listing),
    /// The volume keeps these of the offered blobs. The others must be uploaded.
    Attached(Vec<Blob>),
    /// The blob has these bytes, unless it is in GFS.
    Attachment(Option<Bytes>),
}

/// The reason why the volume refuses a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Refusal {
    /// The volume does not know the cache.
    OtherVolume,
    /// The volume and the cache remember different transactions.
    Forked,
    /// The volume has too many objects or clients.
    Full,
    /// No correct client sends this.
    Malformed,
}

impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Refusal::OtherVolume => {
                "the cache belongs to other servers, or they have lost their data: check \
                 --endpoints, or mount with a new --cache and copy your changes there"
            }
            Refusal::Forked => {
                "the cache or the servers' data is an old copy: mount with a new --cache, and copy \
                 your changes there"
            }
            Refusal::Full => "the volume is full: remove files through another mount",
            Refusal::Malformed => "the request is malformed",
        })
    }
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Register(_) => f.write_str("Register"),
            Command::Stage { id, index, changes } => {
                write!(f, "Stage #{} {}/{}", id.number, u64::from(*index) + 1, id.parts)?;
                changes.iter().try_for_each(|change| match (&change.before, &change.after) {
                    (before, after) if before == after => Ok(()),
                    (_, Some(after)) => describe(f, "", after),
                    (before, None) => before.iter().try_for_each(|it| describe(f, "-", it)),
                })
            }
            Command::Commit(id)
            | Command::Reintegrate { id, .. }
            | Command::MergeFormat3 { id, .. }
            | Command::MergeFormat4 { id, .. }
            | Command::MergeFormat5 { id, .. }
            | Command::Merge { id, .. } => {
                write!(f, "Commit #{}", id.number)
            }
            Command::Expire => f.write_str("Expire"),
            Command::Collected(number) => write!(f, "Collected {number}"),
            Command::Upgrade => f.write_str("Upgrade"),
            Command::UpgradeToFormat8 => f.write_str("Upgrade format=8"),
            Command::Attach(id, blobs) => write!(f, "Attach #{} blobs={}", id.number, blobs.len()),
            Command::Derive(_, derivation) => write!(f, "Derive {}", derivation.blob.id),
            Command::Hold { serial, blobs, .. } => {
                write!(f, "Hold #{serial} blobs={}", blobs.len())
            }
            Command::Claim { serial, claims, .. } => {
                write!(f, "Claim #{serial} files={}", claims.len())
            }
            Command::Undelete(_, places, _) => write!(f, "Undelete objects={}", places.len()),
        }
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Query::Version => f.write_str("Version"),
            Query::Changes(_, cursor) | Query::RetiredChanges(_, cursor) => {
                write!(f, "Pull after={}", cursor.after)
            }
            Query::Progress(id) => write!(f, "Progress #{}", id.number),
            Query::Lookup(link) => write!(f, "Lookup {}", link.name.escape_ascii()),
            Query::Garbage => f.write_str("Garbage"),
            Query::IsUpgraded => f.write_str("IsUpgraded"),
            Query::HasFormat8 => f.write_str("HasFormat8"),
            Query::Attachment(blob) => write!(f, "Attachment {}", blob.id),
            Query::Layout(blob, _) => write!(f, "Layout {}", blob.id),
            Query::Recipe(piece) => write!(f, "Recipe {} piece={}", piece.blob.id, piece.index),
            Query::Rival(_, claim) => write!(f, "Rival {}", claim.object),
            Query::List(path, _) => write!(f, "List {}", path.escape_ascii()),
            Query::Removed(path, _) => write!(f, "Removed {}", path.escape_ascii()),
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Registered(identity) => write!(f, "Registered {}", identity.client),
            Reply::Staged(parts) => write!(f, "Staged {parts}"),
            Reply::Committed => f.write_str("Committed"),
            Reply::Version(version) => write!(f, "Version {version}"),
            Reply::Page(page) => {
                write!(f, "Changes version={}", page.next.after)?;
                page.objects.iter().try_for_each(|(id, object)| match object {
                    Some(object) => describe(f, "", object),
                    None => write!(f, " -{id}"),
                })
            }
            Reply::TooOld => f.write_str("TooOld"),
            Reply::Found(object) => {
                f.write_str("Found")?;
                object.iter().try_for_each(|object| describe(f, "", object))
            }
            Reply::Garbage(_, blobs) => write!(f, "Garbage blobs={}", blobs.len()),
            Reply::Compare(pairs) => write!(f, "Compare pairs={}", pairs.len()),
            Reply::Done => f.write_str("Done"),
            Reply::Refused(refusal) => write!(f, "Refused {refusal:?}"),
            Reply::Upgraded(is_upgraded) => write!(f, "Upgraded {is_upgraded}"),
            Reply::Derived(pieces) => write!(f, "Derived pieces={}", pieces.len()),
            Reply::Attached(blobs) => write!(f, "Attached blobs={}", blobs.len()),
            Reply::Attachment(bytes) => write!(f, "Attachment found={}", bytes.is_some()),
            Reply::Gone => f.write_str("Gone"),
            Reply::Layout(pieces, _) => write!(f, "Layout pieces={}", pieces.len()),
            Reply::Recipe(recipe) => write!(f, "Recipe layers={}", recipe.layers.len()),
            Reply::Superseded(serial) => write!(f, "Superseded #{serial}"),
            Reply::Held(blobs) => write!(f, "Held blobs={}", blobs.len()),
            Reply::Granted(_, grants) => write!(f, "Granted files={}", grants.len()),
            Reply::Rival(mode) => write!(f, "Rival {mode:?}"),
            Reply::Removed(all, _) => write!(f, "Removed objects={}", all.len()),
            Reply::Listing(_) => f.write_str("Listing"),
            Reply::Undeleted(count) => write!(f, "Undeleted {count}"),
            Reply::Layers { blobs, layers, .. } => {
                write!(f, "Garbage blobs={} layers={}", blobs.len(), layers.len())
            }
        }
    }
}

/// Writes the name of an object, with the version of a file, and `!` if it has a conflict.
fn describe(f: &mut fmt::Formatter<'_>, sign: &str, object: &Object) -> fmt::Result {
    let name = object.links.first().map_or(&[][..], |link| &link.name).escape_ascii();
    let flag = if object.conflicts.is_empty() { "" } else { "!" };
    match object.is_folder() {
        true => write!(f, " {sign}{name}/{flag}"),
        false => write!(f, " {sign}{name}{}{flag}", object.contents.version),
    }
}
