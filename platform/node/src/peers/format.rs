//! The byte layout of the connections between peers: hellos and frames.
//!
//! All numbers are little-endian.
//!
//! ```text
//! hello, 32 bytes, the first message in each direction
//!  0        8         12     14     16        24     26     28    32
//! +--------+---------+------+------+---------+------+------+-----+
//! |SYNODPER|version  |from  |to    |cluster  |port  |engine|crc  |
//! |        |u32 = 1  |u16   |u16   |u64      |u16   |u16   |u32  |
//! +--------+---------+------+------+---------+------+------+-----+
//!  engine: the system (high byte; 0 is etcd) and its protocol (low byte; 0 is Raft,
//!          1 is Multi-Paxos, 2 is Zab, 3 is Viewstamped Replication, 4 is PBFT, 5 is HotStuff,
//!          255 its own)
//!  crc: CRC32C of bytes 0..28
//!
//! frame
//!  0     4        8                   8 + length
//! +-----+--------+-------------------+
//! |crc  |length  |payload            |
//! |u32  |u32     |                   |
//! +-----+--------+-------------------+
//!  crc: CRC32C of length and payload
//! ```
//!
//! Each end checks every field of the other's hello. After that, only the connecting node sends. No
//! frame precedes the response, so a wrong address never reveals one node's frames to another.
//! Frames have a checksum because TCP's misses about one in 65,536 corrupted segments.
//!
//! A hello names its sender's port, so that a lagging node can connect back to a member that it
//! does not know yet. In a response, the port is 1 if the sender proves the secret of its logins
//! when it connects, and otherwise 0. A removed member, or a node of another system, gets a
//! response with the recipient 65535, and so learns why it is refused.
//!
//! A node closes a connection at the first invalid byte, and logs why. Buffers grow with the
//! received bytes, not with an announced length.
//!
//! # Trailers
//!
//! The payload of a frame is one message in postcard's format. A message that belongs to a trace is
//! followed by a trailer: the byte 1, and a list of tags in the same format, of at most 64 KiB. A
//! tag begins an exchange with its context, or ends one with the spans of its sender.
//!
//! Every 100 ms, the sender's vitals follow that list, which may be empty: whether its disk is
//! full, which member's disk stops all writes, whether it doubts its clock, its time, and the
//! median of its syncs. Its [statement](served::Statement) about versions comes last. A node
//! ignores what it cannot read after a message, so trailers need no new version.

use std::fmt;

use model::NodeId;

use crate::engine::Engine;

/// The largest payload of a frame in bytes. An Append can carry everything that one frame of the
/// log holds.
pub const MAX_FRAME: usize = crate::log::MAX_FRAME;

/// The largest question in bytes, and the largest answer: 1 KiB for each possible member.
pub const MAX_QUESTION: usize = 64 << 10;

/// The size of a hello in bytes.
pub(super) const HELLO: usize = 32;

/// The size of a frame's header in bytes.
pub(super) const HEADER: usize = 8;

/// The recipient in the response to the hello of a node that was removed.
pub(super) const NO_MEMBER: NodeId = NodeId(u16::MAX);

/// The port in the response of a node that proves the secret of its logins when it connects.
pub(super) const PROVES_LOGINS: u16 = 1;

const MAGIC: [u8; 8] = *b"SYNODPER";
/// The version of the protocol between peers. A node refuses a peer with another one.
pub const VERSION: u32 = 1;

/// The first message on a connection in each direction. It identifies sender and recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Hello {
    pub cluster: u64,
    pub from: NodeId,
    pub to: NodeId,
    /// The port at which the sender listens for peers. A node that does not know the sender yet,
    /// because it joined later, needs it to reply. A response has 0 or [`PROVES_LOGINS`].
    pub port: u16,
    /// The number of the [`Engine`] whose messages the sender understands.
    pub order: u16,
}

/// The reason why a connection was rejected or closed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CloseReason {
    /// The first bytes were not a hello.
    NotAPeer,
    /// The peer uses another version of the format.
    WrongVersion(u32),
    /// The peer belongs to another cluster.
    WrongCluster(u64),
    /// The peer orders commands by the protocol with this number.
    WrongOrder(u16),
    /// The peer is not a member of the cluster, or not the expected one.
    WrongSender(NodeId),
    /// The peer was removed from the cluster.
    Removed(NodeId),
    /// This peer says that this node was removed from the cluster.
    RemovedBy(NodeId),
    /// The hello was addressed to another node.
    WrongRecipient(NodeId),
    /// No complete hello arrived in time.
    HelloTimeout,
    /// Too many connections had not sent a hello, and this was the oldest of them.
    TooManyUnidentified,
    /// A header announced a frame of this many bytes, more than [`MAX_FRAME`].
    FrameTooLarge(usize),
    /// A frame had a wrong checksum.
    WrongChecksum,
    /// The peer sent data on a connection on which it only receives.
    UnexpectedData,
    /// The peer closed the connection.
    ClosedByPeer,
    /// The same peer opened a new connection.
    Replaced,
    /// The peer accepted no data for too long.
    Stalled,
    /// The operating system reported this error.
    Io(String),
}

impl Hello {
    pub fn encode(&self) -> [u8; HELLO] {
        let mut bytes = [0; HELLO];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..12].copy_from_slice(&VERSION.to_le_bytes());
        bytes[12..14].copy_from_slice(&self.from.0.to_le_bytes());
        bytes[14..16].copy_from_slice(&self.to.0.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.cluster.to_le_bytes());
        bytes[24..26].copy_from_slice(&self.port.to_le_bytes());
        bytes[26..28].copy_from_slice(&self.order.to_le_bytes());
        let sum = crc32c::crc32c(&bytes[..HELLO - 4]);
        bytes[HELLO - 4..].copy_from_slice(&sum.to_le_bytes());
        bytes
    }

    pub fn decode(bytes: &[u8; HELLO]) -> Result<Hello, CloseReason> {
        let u16_at = |at: usize| u16::from_le_bytes([bytes[at], bytes[at + 1]]);
        if bytes[..8] != MAGIC || crc32c::crc32c(&bytes[..HELLO - 4]) != u32_at(bytes, HELLO - 4) {
            return Err(CloseReason::NotAPeer);
        }
        if u32_at(bytes, 8) != VERSION {
            return Err(CloseReason::WrongVersion(u32_at(bytes, 8)));
        }
        let cluster = u64::from_le_bytes(std::array::from_fn(|i| bytes[16 + i]));
        let (from, to) = (NodeId(u16_at(12)), NodeId(u16_at(14)));
        Ok(Hello { cluster, from, to, port: u16_at(24), order: u16_at(26) })
    }

    /// Returns whether this hello begins a question; see `inquiry.rs`.
    pub fn is_question(&self) -> bool {
        (self.cluster, self.from, self.to) == (0, NO_MEMBER, NO_MEMBER)
    }

    /// Checks that the sender of this hello runs the system of this engine.
    pub fn check_system(&self, engine: u16) -> Result<(), CloseReason> {
        let ([theirs, _], [ours, _]) = (self.order.to_be_bytes(), engine.to_be_bytes());
        if theirs != ours {
            return Err(CloseReason::Io(format!(
                "it runs another system (number {theirs}; this one has {ours}): check the \
                 addresses of the peers"
            )));
        }
        Ok(())
    }

    /// Checks that the sender of this hello belongs to a cluster and uses its protocol.
    pub fn check_cluster(&self, cluster: u64, order: u16) -> Result<(), CloseReason> {
        self.check_system(order)?;
        if self.cluster != cluster {
            return Err(CloseReason::WrongCluster(self.cluster));
        }
        if self.order != order {
            return Err(CloseReason::WrongOrder(self.order));
        }
        Ok(())
    }
}

/// Returns whether a hello can start with `bytes`. Other data is rejected at its first wrong byte.
pub(super) fn is_hello_prefix(bytes: &[u8]) -> bool {
    bytes.iter().zip(MAGIC).all(|(byte, magic)| *byte == magic)
}

/// Appends a frame to `out`; `encode` appends its payload. If the payload is larger than `limit`
/// bytes, removes it and returns `false`.
pub(super) fn encode_frame(
    out: &mut Vec<u8>,
    limit: usize,
    encode: impl FnOnce(&mut Vec<u8>),
) -> bool {
    let start = out.len();
    out.resize(start + HEADER, 0);
    encode(out);
    let length = out.len().checked_sub(start + HEADER);
    let length = length.expect("`encode` only appends.");
    if length > limit {
        out.truncate(start);
        return false;
    }
    let frame = &mut out[start..];
    frame[4..8].copy_from_slice(&(length as u32).to_le_bytes());
    let sum = crc32c::crc32c(&frame[4..]);
    frame[..4].copy_from_slice(&sum.to_le_bytes());
    true
}

/// Passes the payload of every complete frame at the start of `bytes` to `deliver`. Returns the
/// number of frames and their total size in bytes.
pub(super) fn decode_frames(
    bytes: &[u8],
    limit: usize,
    mut deliver: impl FnMut(&[u8]),
) -> Result<(u64, usize), CloseReason> {
    let (mut frames, mut at) = (0, 0);
    while let Some(header) = bytes[at..].first_chunk::<HEADER>() {
        let length = u32_at(header, 4) as usize;
        if length > limit {
            return Err(CloseReason::FrameTooLarge(length));
        }
        let Some(frame) = bytes[at..].get(4..HEADER + length) else {
            break;
        };
        if crc32c::crc32c(frame) != u32_at(header, 0) {
            return Err(CloseReason::WrongChecksum);
        }
        deliver(&frame[4..]);
        frames += 1;
        at += HEADER + length;
    }
    Ok((frames, at))
}

/// Returns the number of frames that end at or before `limit`, and the end of the last one. `bytes`
/// must consist of frames written by [`encode_frame`].
pub(super) fn frames_before(bytes: &[u8], limit: usize) -> (u64, usize) {
    let (mut frames, mut end) = (0, 0);
    while end < limit {
        let next = end + HEADER + u32_at(bytes, end + 4) as usize;
        if next > limit {
            break;
        }
        frames += 1;
        end = next;
    }
    (frames, end)
}

/// Decodes a hello and frames from the input, as it is and with correct checksums.
#[cfg(feature = "fuzzing")]
pub fn fuzz(input: &[u8], deliver: &mut dyn FnMut(&[u8])) {
    if let Some(hello) = input.first_chunk() {
        let _ = Hello::decode(hello).map(|decoded| assert_eq!(decoded.encode(), *hello));
    }
    let _ = decode_frames(input, MAX_FRAME, &mut *deliver);
    let mut frames = Vec::new();
    for payload in input.split(|byte| *byte == 0xff) {
        encode_frame(&mut frames, MAX_FRAME, |out| out.extend_from_slice(payload));
    }
    let decoded = decode_frames(&frames, MAX_FRAME, deliver);
    assert_eq!(decoded.map(|(_, size)| size), Ok(frames.len()));
}

impl fmt::Display for CloseReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CloseReason::NotAPeer => write!(f, "it does not use the peer protocol"),
            CloseReason::WrongVersion(v) => {
                write!(f, "it uses protocol version {v}, but this program uses version {VERSION}")
            }
            CloseReason::WrongCluster(cluster) => write!(f, "it belongs to cluster {cluster:016x}"),
            CloseReason::WrongOrder(number) => match Engine::from_number(*number) {
                Some(Engine { protocol, .. }) => {
                    write!(f, "it runs with --order {protocol}: all nodes need the same")
                }
                None => write!(f, "it orders commands by an unknown protocol ({number})"),
            },
            CloseReason::WrongSender(node) => write!(f, "it is {node}, which is not expected here"),
            CloseReason::RemovedBy(_) => f.write_str("it says that this node was removed"),
            CloseReason::Removed(node) => write!(f, "{node} was removed from the cluster"),
            CloseReason::WrongRecipient(node) => {
                write!(f, "it expected {node}: check the addresses of the peers")
            }
            CloseReason::HelloTimeout => write!(f, "it sent no hello in time"),
            CloseReason::TooManyUnidentified => {
                write!(f, "too many connections had not sent a hello")
            }
            CloseReason::FrameTooLarge(bytes) => write!(f, "it announced a frame of {bytes} bytes"),
            CloseReason::WrongChecksum => write!(f, "a frame had a wrong checksum"),
            CloseReason::UnexpectedData => write!(f, "it sent unexpected data"),
            CloseReason::ClosedByPeer => write!(f, "it closed the connection"),
            CloseReason::Replaced => write!(f, "it opened a new connection"),
            CloseReason::Stalled => write!(f, "it accepted no data for too long"),
            CloseReason::Io(error) => write!(f, "{error}"),
        }
    }
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(std::array::from_fn(|i| bytes[at + i]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hello_survives_encoding_and_detects_flipped_bits() {
        let (from, to) = (NodeId(1), NodeId(2));
        let hello = Hello { cluster: 0xfeed, from, to, port: 2380, order: 1 };
        let bytes = hello.encode();
        assert_eq!(Hello::decode(&bytes), Ok(hello));
        for bit in 0..HELLO * 8 {
            let mut flipped = bytes;
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Hello::decode(&flipped), Err(CloseReason::NotAPeer), "bit {bit}");
        }
    }

    #[test]
    fn frames_are_decoded_from_any_prefix() {
        let mut out = Vec::new();
        let payloads = [&b"one"[..], b"", b"three"];
        for payload in payloads {
            assert!(encode_frame(&mut out, 5, |out| out.extend_from_slice(payload)));
        }
        assert!(!encode_frame(&mut out, 5, |out| out.extend_from_slice(b"too long")));
        for cut in 0..=out.len() {
            let mut found = Vec::new();
            let (frames, used) =
                decode_frames(&out[..cut], 5, |payload| found.push(payload.to_vec())).unwrap();
            assert_eq!(found, payloads[..frames as usize]);
            assert_eq!(frames_before(&out, cut), (frames, used));
        }
    }

    #[test]
    fn a_frame_with_a_flipped_bit_is_not_delivered() {
        let mut out = Vec::new();
        assert!(encode_frame(&mut out, 64, |out| out.extend_from_slice(b"payload")));
        for bit in 0..out.len() * 8 {
            let mut flipped = out.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let result = decode_frames(&flipped, 64, |_| panic!("bit {bit} was delivered"));
            // With a longer length the frame is incomplete, and its checksum is not checked yet.
            assert!(matches!(result, Err(_) | Ok((0, 0))), "bit {bit}");
        }
    }
}
