//! The messages between clients, chunkservers and the master.
//!
//! Control and data travel apart (§3.2): a [`Message`] is small, and a [`Bulk`] has the bytes.
//! Only a small new chunk travels with its first version, which saves a sync at each replica.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use bytes::Bytes;
use files::Space;
use gfs_names::{FileId, inodes};
use model::NodeId;
use serde::{Deserialize, Serialize};

use crate::chunk::{ChunkId, Version, Watermark};
use crate::metadata::FirstWrite;

/// One step of a read, a write or a copy. A retry is another attempt.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Attempt {
    /// The node that makes it.
    pub node: NodeId,
    /// The number that this node has drawn at its start.
    pub boot: u32,
    /// Its number since then.
    pub number: u64,
}

/// A message of control.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A message to the master.
    Master(ToMaster),
    /// A message to a chunkserver.
    Chunkserver(ToChunkserver),
    /// The answer to an attempt of a client.
    Agent(Attempt, ToAgent),
}

/// A message to the master.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ToMaster {
    /// A chunkserver is alive.
    Heartbeat(Heartbeat),
    /// It has exactly these replicas from the chunk `from` on, up to `next` or to the end.
    #[allow(missing_docs)]
    Inventory { boot: u32, from: ChunkId, next: Option<ChunkId>, replicas: Replicas },
    /// It has no mutation of this chunk in flight, and orders no further one under that version.
    Yielded(ChunkId, Version),
    /// It has taken this version of a chunk, or it cannot.
    Advanced(ChunkId, Version, Result<(), Refusal>),
    /// Its copy of a chunk at this version has made progress, or has ended.
    Copying(ChunkId, Version, CopyProgress),
    /// Its replica of a chunk is damaged.
    Damaged(ChunkId),
    /// A client asks for the primary of a chunk.
    Lease(Attempt, LeaseRequest),
    /// A client asks where chunks are.
    Locate(Attempt, Vec<ChunkId>),
    /// A client asks for the chunkservers.
    Survey(Attempt),
    /// A chunkserver has read its whole replica of a chunk.
    Verified(Attempt, ChunkId, Verdict),
    /// A client asks whether any chunk from this one on needs a member.
    CheckRemoval(Attempt, NodeId, ChunkId),
    /// An older node can read format 3 of the log. The master ignores it.
    CanUpgrade,
    /// A node can read format 4 of the log, which the cluster does not use yet.
    CanUpgradeTo4,
    /// A chunkserver's disk is full, but chunks may still take a part of its reserve.
    HasReserve,
    /// A client asks for a lease whose mutations may use the reserve.
    LeaseInReserve(Attempt, LeaseRequest),
    /// A worker asks whether the repairs that were due at its start are done.
    AwaitRepairs(Attempt),
    /// A chunkserver's disk is much slower than most others.
    SlowDisk,
    /// The sender's bytes have not got through to this node for seconds, although its messages do.
    LinkStalled(NodeId),
    /// A stream asks for a lease on a new chunk, whose replicas may begin with its last bytes. It
    /// needs format 11.
    Fill(Attempt, ChunkId, Bytes),
    /// A chunkserver's replica had this length when it took this version.
    Measured(ChunkId, Version, u64),
    /// Like `Fill`, for a write of NFS. The master also commits it, and records its result.
    FillAndRecord(Attempt, Box<FirstWrite>, Bytes),
}

/// A message to a chunkserver.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ToChunkserver {
    /// The master asks for the replicas from this chunk on.
    List(ChunkId),
    /// The master asks to finish the mutations of this version, and to order no further one.
    Yield(ChunkId, Version),
    /// The master offers a version to `servers`. The first is the primary if a lease follows. A
    /// chunkserver that has restarted since `boot` ignores it, because it may have lost its disk.
    Advance { boot: u32, chunk: ChunkId, version: Version, origin: Origin, servers: Vec<NodeId> },
    /// The master orders a copy of a chunk, from replicas that have at least this version. It may
    /// replace a damaged replica up to `offered`, the last version that the master has offered.
    Copy { chunk: ChunkId, version: Version, offered: Version, sources: Vec<NodeId> },
    /// The master orders to delete each of these replicas if it is below the version.
    Delete(Vec<(ChunkId, Version)>),
    /// A client asks the primary to apply pushed bytes. It has given up attempts below `oldest`.
    Mutate { attempt: Attempt, oldest: u64, chunk: ChunkId, version: Version, at: Position },
    /// The primary gives pushed bytes their place in the order.
    Apply { attempt: Attempt, chunk: ChunkId, version: Version, serial: u64, offset: u64 },
    /// A client has given up the attempt for which it has pushed bytes.
    Discard(Attempt),
    /// A secondary has synced this many mutations of a version, or has ended the lease.
    Applied(ChunkId, Version, Result<u64, Refusal>),
    /// A client or a chunkserver asks for bytes.
    Fetch(Attempt, Fetch),
    /// The master asks to read a whole replica, which must have at least this version.
    Verify(Attempt, ChunkId, Version),
    /// The master ends the quarantine of a replica, unless its node has restarted since `boot`.
    Trust { boot: u32, chunk: ChunkId },
    /// The master lets the mutations of this version use the reserve.
    UseReserve(ChunkId, Version),
    /// A chunkserver whose syncs take long asks how long those of another take.
    AskSyncTime,
    /// The answer: their recent median.
    SyncTime(Duration),
    /// Like `Advance`, for the first version of a chunk with this content. It needs format 11.
    AdvanceWith {
        boot: u32,
        chunk: ChunkId,
        version: Version,
        origin: Origin,
        servers: Vec<NodeId>,
        content: Content,
    },
    /// The master asks for the length of a replica that has just taken this version.
    Measure(ChunkId, Version),
}

/// The bytes with which a new replica begins.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Content {
    /// These, in a chunk that would be empty.
    Given(Bytes),
    /// Only this many of its parent's.
    Prefix(u64),
}

/// The answer to an attempt of a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ToAgent {
    /// The master names the primary and the secondaries.
    Granted(Lease),
    /// The last chunkserver of the pipeline has the bytes, so all have them.
    Pushed,
    /// All replicas have synced the bytes at this offset of the chunk.
    Mutated(u64),
    /// The master names the holders of each chunk.
    Located(Vec<Holders>),
    /// The master describes the chunkservers.
    Surveyed(Vec<Survey>),
    /// The attempt has failed.
    Refused(Refusal),
    /// The master says whether a member may be removed.
    Checked(Removal),
    /// All replicas have synced the bytes. It replaces `Mutated` from table format 4 on.
    Synced(Receipt),
    /// The master tells a worker the restarts of a lease's chunkservers, just before that lease.
    Restarts(Vec<(NodeId, u64)>),
    /// No chunk waits for a copy that the master could make.
    Repaired,
    /// The log has a version whose replicas have all begun with the bytes of the attempt.
    Filled,
    /// It also has the commit of these bytes, and has recorded this result.
    Recorded(Box<inodes::Reply>),
}

/// The place of a mutation in its chunk, and in that chunk's history.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Receipt {
    pub(crate) offset: u64,
    pub(crate) watermark: Watermark,
    /// Whether the primary had bytes at that offset.
    pub(crate) is_overwrite: bool,
}

/// The result of reading a whole replica.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Verdict {
    /// Its checksums and its length are right.
    Sound,
    /// They are right, but only other replicas can show whether it has every mutation.
    #[allow(missing_docs)]
    Quarantined { length: u64, digest: u64 },
    /// It is damaged, stale or missing.
    Unusable,
    /// It is sound and quarantined, and has a tail up to this mutation.
    Tail(Watermark),
}

/// Whether a member may be removed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Removal {
    /// No chunk needs it now.
    Safe,
    /// It runs or may return, so it must be drained first.
    NeedsDrain,
    /// It is being drained, and still has this many replicas.
    Draining(u64),
    /// It is down, and may have the last sound replica of this chunk.
    Loses(ChunkId),
    /// No chunk before this one needs it. The caller asks again from there.
    SafeBefore(ChunkId),
    /// No chunk needs it, and it gets none while any of its removals up to this number is open.
    SafeAfter(u64),
    /// The cluster has no other member.
    OnlyMember,
}

/// A message with bytes of a file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Bulk {
    /// The attempt that they belong to.
    pub attempt: Attempt,
    /// Their purpose.
    pub purpose: Purpose,
    /// The bytes.
    pub data: Bytes,
}

/// The purpose of a message with bytes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Purpose {
    /// The receiver keeps them for a mutation, and passes them on to these chunkservers in turn.
    Push(Vec<NodeId>),
    /// They answer a client's fetch, from a replica with this version.
    Read(Result<Version, Refusal>),
    /// They answer a fetch for a copy of this chunk.
    Copy(ChunkId, Result<(), Refusal>),
    /// They pass through the leader, and have this purpose at their destination.
    Relayed(Leg, Box<Purpose>),
}

/// A part of the way between two nodes whose link may be cut.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Leg {
    /// The link itself.
    Direct,
    /// The way to the leader, which passes the message on to this node.
    To(NodeId),
    /// The way from the leader, which has the message from this node.
    From(NodeId),
}

/// What travels on a [`Leg`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Cargo {
    /// Asks for an echo on the same way.
    Probe,
    /// The answer.
    Echo,
    /// A message about chunks.
    Chunks(Message),
}

/// The status that a chunkserver sends in each tick.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The number that it has drawn at its start.
    pub boot: u32,
    /// Its rack.
    pub rack: String,
    /// Its disk. Nothing is free if it counts as full.
    pub space: Space,
    /// The number of its replicas, with stale ones.
    pub replicas: u64,
}

/// Replicas in the order of their chunks.
pub type Replicas = Vec<(ChunkId, Replica)>;

/// The state of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Replica {
    /// Its version.
    pub version: Version,
    /// Whether some of it could not be read, or it is quarantined. The other blocks of a damaged
    /// replica are still served.
    pub is_damaged: bool,
}

/// Where the bytes of a new version come from.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Origin {
    /// The chunk is new, and empty.
    Empty,
    /// They are those of the replica, which must have at least this version.
    Own(Version),
    /// The chunk is a local copy of this one, which must have at least this version (§3.4).
    Parent(ChunkId, Version),
}

/// How far a copy has come.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum CopyProgress {
    /// It goes on.
    Running,
    /// The replica is durable.
    Done,
    /// No source has some block, or the disk has failed.
    Failed,
}

/// Where in a chunk a mutation goes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Position {
    /// At this offset.
    At(u64),
    /// At the end of the primary's replica, if the chunk then has at most this size (§3.3).
    End(u64),
    /// At this offset, unless the primary has ordered a mutation of the same range since the push.
    Unchanged(u64),
    /// Like `Unchanged`, and only if the lease has had no mutation for a request with this digest.
    #[allow(missing_docs)]
    Once { offset: u64, request: u64 },
}

/// The place of a chunk in a file that may change it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Owner {
    /// The file.
    pub file: FileId,
    /// The offset of the chunk in it.
    pub start: u64,
}

/// A request for a lease.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct LeaseRequest {
    /// The chunk.
    pub chunk: ChunkId,
    /// The file whose bytes the client overwrites. Bytes after the end of a chunk need none,
    /// because no snapshot sees them.
    pub owner: Option<Owner>,
    /// The version under which an attempt has failed. The lease must have a higher one, so that the
    /// attempt cannot take effect after its retry.
    pub failed: Version,
}

/// The right of a primary to order the mutations of a chunk (§3.1).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Lease {
    /// The chunk.
    pub chunk: ChunkId,
    /// Its version.
    pub version: Version,
    /// The file that may overwrite it.
    pub owner: Option<Owner>,
    /// The primary, and then the secondaries.
    pub servers: Vec<NodeId>,
}

/// A request for bytes of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Fetch {
    /// The chunk.
    pub chunk: ChunkId,
    /// The lowest version that is current.
    pub version: Version,
    /// The offset in the chunk.
    pub offset: u64,
    /// The number of bytes.
    pub length: u32,
    /// Whether it is for a copy. It then ends the lease, and may go past the end of the replica.
    pub is_copy: bool,
}

/// The chunkservers that have a current replica of a chunk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Holders {
    /// The live ones whose replica is sound.
    pub sound: Vec<NodeId>,
    /// The live ones whose replica is damaged.
    pub damaged: Vec<NodeId>,
    /// Those that are silent, but not for long.
    pub silent: Vec<NodeId>,
}

/// A chunkserver as the master sees it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Survey {
    /// Its number.
    pub node: NodeId,
    /// Whether its heartbeats arrive.
    pub is_alive: bool,
    /// The last of them.
    pub heartbeat: Heartbeat,
}

model::named! {
    /// The reason why a chunkserver or the master refuses.
    pub enum Refusal {
        /// It has no current replica, or no lease of this version.
        Stale,
        /// Its replica is damaged.
        Damaged,
        /// Too few disks have room.
        NoSpace,
        /// The record does not fit into the chunk.
        ChunkFull,
        /// The chunk no longer belongs to the file, or a snapshot shares it.
        Changed,
        /// It cannot do this now.
        Busy,
        /// The primary has ordered another copy of the request under this lease.
        Repeated,
    }
}

impl Position {
    /// Returns the offset, unless the primary chooses it.
    #[cfg(feature = "lab")]
    pub(crate) fn offset(self) -> Option<u64> {
        match self {
            Position::At(offset) | Position::Unchanged(offset) | Position::Once { offset, .. } => {
                Some(offset)
            }
            Position::End(_) => None,
        }
    }

    /// Returns whether its range must be unchanged since the push.
    pub(crate) fn is_conditional(self) -> bool {
        matches!(self, Position::Unchanged(_) | Position::Once { .. })
    }
}

impl Lease {
    /// Returns whether this lease satisfies a request.
    pub fn satisfies(&self, request: &LeaseRequest) -> bool {
        self.chunk == request.chunk
            && self.version > request.failed
            && (request.owner.is_none() || request.owner == self.owner)
    }
}

impl Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.node, self.number)
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Master(message) => message.fmt(f),
            Message::Chunkserver(message) => message.fmt(f),
            Message::Agent(attempt, ToAgent::Granted(Lease { chunk, version, servers, .. })) => {
                write!(f, "Granted {attempt} c{chunk} {version}{}", Nodes(servers))
            }
            Message::Agent(attempt, ToAgent::Filled) => write!(f, "Filled {attempt}"),
            Message::Agent(attempt, ToAgent::Recorded(_)) => write!(f, "Recorded {attempt}"),
            Message::Agent(attempt, ToAgent::Pushed) => write!(f, "Pushed {attempt}"),
            Message::Agent(
                attempt,
                ToAgent::Mutated(at) | ToAgent::Synced(Receipt { offset: at, .. }),
            ) => write!(f, "Mutated {attempt} at {at}"),
            Message::Agent(attempt, ToAgent::Located(all)) => {
                write!(f, "Located {attempt}")?;
                all.iter().try_for_each(|holders| Nodes(&holders.sound).fmt(f))
            }
            Message::Agent(attempt, ToAgent::Restarts(_)) => write!(f, "Restarts {attempt}"),
            Message::Agent(attempt, ToAgent::Repaired) => write!(f, "Repaired {attempt}"),
            Message::Agent(attempt, ToAgent::Surveyed(_)) => write!(f, "Surveyed {attempt}"),
            Message::Agent(attempt, ToAgent::Checked(it)) => write!(f, "Checked {attempt} {it:?}"),
            Message::Agent(attempt, ToAgent::Refused(why)) => write!(f, "Refused {attempt} {why}"),
        }
    }
}

impl Display for ToMaster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ToMaster::Heartbeat(_) => f.write_str("Heartbeat"),
            ToMaster::CanUpgrade => f.write_str("CanUpgrade"),
            ToMaster::CanUpgradeTo4 => f.write_str("CanUpgradeTo4"),
            ToMaster::LinkStalled(to) => write!(f, "LinkStalled to {to}"),
            ToMaster::SlowDisk => f.write_str("SlowDisk"),
            ToMaster::HasReserve => f.write_str("HasReserve"),
            ToMaster::Inventory { replicas, .. } => {
                f.write_str("Inventory")?;
                replicas.iter().take(8).try_for_each(|(id, it)| write!(f, " c{id}:{}", it.version))
            }
            ToMaster::Advanced(chunk, version, Ok(())) => write!(f, "Advanced c{chunk} {version}"),
            ToMaster::Advanced(chunk, _, Err(why)) => write!(f, "Not advanced c{chunk} {why}"),
            ToMaster::Copying(chunk, _, progress) => write!(f, "Copy c{chunk} {progress:?}"),
            ToMaster::Yielded(chunk, _) => write!(f, "Yielded c{chunk}"),
            ToMaster::Measured(chunk, _, length) => write!(f, "Measured c{chunk} {length} bytes"),
            ToMaster::Damaged(chunk) => write!(f, "Damaged c{chunk}"),
            ToMaster::Lease(attempt, request) => write!(f, "Lease {attempt} c{}", request.chunk),
            ToMaster::Fill(attempt, chunk, _) => write!(f, "Fill {attempt} c{chunk}"),
            ToMaster::FillAndRecord(attempt, write, _) => {
                write!(f, "Fill {attempt} c{} and record", write.commit.chunk)
            }
            ToMaster::LeaseInReserve(attempt, request) => {
                write!(f, "LeaseInReserve {attempt} c{}", request.chunk)
            }
            ToMaster::Locate(attempt, chunks) => {
                write!(f, "Locate {attempt}")?;
                chunks.iter().take(8).try_for_each(|chunk| write!(f, " c{chunk}"))
            }
            ToMaster::AwaitRepairs(attempt) => write!(f, "AwaitRepairs {attempt}"),
            ToMaster::Survey(attempt) => write!(f, "Survey {attempt}"),
            ToMaster::Verified(_, chunk, Verdict::Quarantined { length, .. }) => {
                write!(f, "Verified c{chunk} Quarantined {length} bytes")
            }
            ToMaster::Verified(_, chunk, verdict) => write!(f, "Verified c{chunk} {verdict:?}"),
            ToMaster::CheckRemoval(attempt, node, _) => write!(f, "CheckRemoval {attempt} {node}"),
        }
    }
}

impl Display for ToChunkserver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ToChunkserver::List(from) => write!(f, "List from c{from}"),
            ToChunkserver::Advance { chunk, version, servers, .. }
            | ToChunkserver::AdvanceWith { chunk, version, servers, .. } => {
                write!(f, "Advance c{chunk} {version}{}", Nodes(servers))
            }
            ToChunkserver::Measure(chunk, version) => write!(f, "Measure c{chunk} {version}"),
            ToChunkserver::Yield(chunk, _) => write!(f, "Yield c{chunk}"),
            ToChunkserver::Copy { chunk, version, sources, .. } => {
                write!(f, "Copy c{chunk} {version} from{}", Nodes(sources))
            }
            ToChunkserver::Delete(replicas) => {
                f.write_str("Delete")?;
                replicas.iter().take(8).try_for_each(|(chunk, _)| write!(f, " c{chunk}"))
            }
            ToChunkserver::Mutate { attempt, chunk, version, at, .. } => match at {
                Position::At(at) | Position::Unchanged(at) | Position::Once { offset: at, .. } => {
                    write!(f, "Write {attempt} c{chunk} {version} at {at}")
                }
                Position::End(_) => write!(f, "Append {attempt} c{chunk} {version}"),
            },
            ToChunkserver::Apply { attempt, chunk, serial, offset, .. } => {
                write!(f, "Apply {attempt} c{chunk} serial={serial} at {offset}")
            }
            ToChunkserver::Verify(_, chunk, version) => write!(f, "Verify c{chunk} {version}"),
            ToChunkserver::Trust { chunk, .. } => write!(f, "Trust c{chunk}"),
            ToChunkserver::UseReserve(chunk, _) => write!(f, "UseReserve c{chunk}"),
            ToChunkserver::AskSyncTime => f.write_str("AskSyncTime"),
            ToChunkserver::SyncTime(time) => write!(f, "SyncTime {time:?}"),
            ToChunkserver::Discard(attempt) => write!(f, "Discard {attempt}"),
            ToChunkserver::Applied(chunk, _, Ok(count)) => write!(f, "Applied c{chunk} {count}"),
            ToChunkserver::Applied(chunk, _, Err(why)) => write!(f, "Not applied c{chunk} {why}"),
            ToChunkserver::Fetch(attempt, Fetch { chunk, version, offset, length, .. }) => {
                write!(f, "Fetch {attempt} c{chunk} {version} {offset}+{length}")
            }
        }
    }
}

impl Display for Bulk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (attempt, length) = (self.attempt, self.data.len());
        match self.purpose {
            Purpose::Push(_) => write!(f, "Push {attempt} {length} bytes"),
            Purpose::Relayed(..) => write!(f, "Relayed {attempt} {length} bytes"),
            Purpose::Read(Err(why)) | Purpose::Copy(_, Err(why)) => {
                write!(f, "No piece {attempt} {why}")
            }
            _ => write!(f, "Piece {attempt} {length} bytes"),
        }
    }
}

/// Shows each node after a space.
struct Nodes<'a>(&'a [NodeId]);

impl Display for Nodes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|node| write!(f, " {node}"))
    }
}
