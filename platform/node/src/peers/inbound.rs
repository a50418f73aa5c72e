//! A connection that a peer opened. This node receives frames on it, and sends only its hello.

use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::time::Instant;

use model::NodeId;

use super::access::Access;
use super::format::{
    CloseReason, HELLO, Hello, MAX_FRAME, MAX_QUESTION, decode_frames, encode_frame,
    is_hello_prefix,
};
use super::proof::{self, Block, DENIAL, Listener, OFFER};
use super::stream::PeerStream;

/// The number of bytes read from one connection before other connections are served: the work of
/// about a millisecond.
const READ_BUDGET: usize = 1 << 20;

/// The number of bytes requested in one read.
pub(super) const READ_SIZE: usize = 64 << 10;

/// The capacity in bytes that the buffer keeps after a large frame.
const RETAINED_CAPACITY: usize = 2 * READ_SIZE;

/// The result of reading from a connection.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ReadResult {
    /// All available bytes were read.
    Drained,
    /// More bytes may be available, but the read budget is used up.
    BudgetExhausted,
    /// A complete hello arrived. Unless it begins a question, its sender has proven a required
    /// token. Reading stopped after it.
    Hello(Hello),
    /// A complete question arrived.
    Question(Vec<u8>),
}

/// The progress of the handshake that may come before the hello.
#[derive(Debug)]
enum Handshake {
    NotBegun,
    AwaitingOffer(Listener),
    /// If the sender has proven a key, this has the digest of its request.
    Over(Option<Block>),
}

#[derive(Debug)]
pub(super) struct InboundConnection {
    pub stream: PeerStream,
    pub address: SocketAddr,
    /// The peer, once its hello was accepted.
    pub peer: Option<NodeId>,
    /// Whether the sender has proven a secret for its hello, or for its question.
    pub is_proven: bool,
    /// The time at which the hello must be complete. The next tick sets it.
    pub deadline: Option<Instant>,
    /// The number of connections accepted before this one.
    pub order: u64,
    /// The start of an incomplete frame or hello. It grows with the received bytes, not with the
    /// length that a header announces.
    buffer: Vec<u8>,
    pub frames: u64,
    /// Whether its last bytes have completed no frame, until somebody takes that news.
    pub has_partial_frame: bool,
    /// The hello, if it has announced a question.
    asking: Option<Hello>,
    handshake: Handshake,
}

impl InboundConnection {
    pub fn new(stream: PeerStream, address: SocketAddr, order: u64) -> InboundConnection {
        InboundConnection {
            stream,
            address,
            peer: None,
            is_proven: false,
            deadline: None,
            order,
            buffer: Vec::new(),
            frames: 0,
            has_partial_frame: false,
            asking: None,
            handshake: Handshake::NotBegun,
        }
    }

    /// Reads the available bytes through `chunk`, and passes complete frames to `deliver`.
    /// `is_closed` says whether the peer has closed the connection after them.
    pub fn read(
        &mut self,
        is_closed: bool,
        access: &Access,
        chunk: &mut [u8],
        deliver: &mut impl FnMut(NodeId, &[u8]),
    ) -> Result<ReadResult, CloseReason> {
        let mut budget = READ_BUDGET;
        while budget > 0 || self.stream.has_decrypted() {
            if let Some(question) = self.question(access)? {
                return Ok(question);
            }
            let wanted = match self.handshake {
                _ if self.peer.is_some() || self.asking.is_some() => chunk.len(),
                Handshake::AwaitingOffer(_) => OFFER - self.buffer.len(),
                Handshake::NotBegun | Handshake::Over(_) => HELLO - self.buffer.len(),
            };
            let count = match self.stream.read(&mut chunk[..wanted]) {
                Ok(0) => return Err(CloseReason::ClosedByPeer),
                Ok(count) => count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    return Ok(ReadResult::Drained);
                }
                Err(error) => return Err(CloseReason::Io(error.to_string())),
            };
            budget = budget.saturating_sub(count);
            match self.peer {
                Some(peer) => {
                    let earlier = self.frames;
                    self.decode(&chunk[..count], |payload| deliver(peer, payload))?;
                    self.has_partial_frame = self.frames == earlier;
                    // The socket had no more bytes, and the poll reports later ones.
                    if count < wanted && !is_closed && !self.stream.has_tls() {
                        return Ok(ReadResult::Drained);
                    }
                }
                None if self.asking.is_some() => self.buffer.extend_from_slice(&chunk[..count]),
                None => {
                    self.buffer.extend_from_slice(&chunk[..count]);
                    if let Some(hello) = self.identify(access)? {
                        return Ok(ReadResult::Hello(hello));
                    }
                }
            }
        }
        Ok(ReadResult::BudgetExhausted)
    }

    /// Accepts the peer's hello by sending this node's own. All following bytes are frames.
    pub fn accept_hello(&mut self, peer: NodeId, own: Hello) -> Result<(), CloseReason> {
        self.buffer.clear();
        self.peer = Some(peer);
        self.stream.write_short(&own.encode())
    }

    /// Continues the handshake with the bytes so far. Returns the hello once it is complete.
    fn identify(&mut self, access: &Access) -> Result<Option<Hello>, CloseReason> {
        if let Handshake::AwaitingOffer(listener) = &self.handshake {
            if let Some(offer) = self.buffer.first_chunk() {
                let (response, request) = listener.check(&access.keys(), offer);
                self.respond(&response, Handshake::Over(request))?;
            }
            return Ok(None);
        }
        let is_opening = matches!(self.handshake, Handshake::NotBegun)
            && self.buffer.iter().zip(proof::MAGIC).all(|(byte, magic)| *byte == magic);
        if !is_opening && !is_hello_prefix(&self.buffer) {
            return Err(CloseReason::NotAPeer);
        }
        let Some(block) = self.buffer.first_chunk() else { return Ok(None) };
        if is_opening {
            let challenge = proof::random();
            let listener = Listener { opening: *block, challenge };
            self.respond(&challenge, Handshake::AwaitingOffer(listener))?;
            return Ok(None);
        }
        let hello = Hello::decode(block)?;
        // Nothing that a hello claims may count before its sender is proven.
        if !hello.is_question() {
            self.stream.check_member(hello.from)?;
            self.is_proven = self.has_proven(&hello, &[]);
            if access.requires_token() && !self.is_proven {
                return Err(self.deny(proof::NO_TOKEN));
            }
        }
        Ok(Some(hello))
    }

    fn respond(&mut self, response: &Block, next: Handshake) -> Result<(), CloseReason> {
        self.buffer.clear();
        self.handshake = next;
        self.stream.write_short(response)
    }

    fn has_proven(&self, hello: &Hello, question: &[u8]) -> bool {
        matches!(self.handshake, Handshake::Over(Some(it)) if it == proof::digest(hello, question))
    }

    /// Tells the sender that it lacks a secret, and returns the reason for the log.
    pub fn deny(&mut self, reason: &str) -> CloseReason {
        _ = self.stream.write_short(&DENIAL); // The connection is closed in any case.
        CloseReason::Io(reason.into())
    }

    /// Takes the next frame for a question. Without a frame, the question is empty.
    pub fn expect_question(&mut self, hello: Hello) {
        self.buffer.clear();
        self.asking = Some(hello);
        if hello.port == 0 {
            encode_frame(&mut self.buffer, 0, |_| {});
        }
    }

    /// Returns the question once it is complete. Only the empty one needs no token.
    fn question(&mut self, access: &Access) -> Result<Option<ReadResult>, CloseReason> {
        let Some(hello) = self.asking else { return Ok(None) };
        let mut question = None;
        decode_frames(&self.buffer, MAX_QUESTION, |frame| question = Some(frame.to_vec()))?;
        let Some(bytes) = question else { return Ok(None) };
        self.is_proven = self.has_proven(&hello, &bytes);
        if access.requires_token() && !self.is_proven && !bytes.is_empty() {
            return Err(self.deny(proof::NO_TOKEN));
        }
        Ok(Some(ReadResult::Question(bytes)))
    }

    /// Sends a hello that refuses the peer. If it is lost, the peer connects again.
    pub fn refuse(&mut self, refusal: Hello) {
        _ = self.stream.write(&refusal.encode());
    }

    /// Decodes the frames in newly received bytes. Does not copy frames that arrive in one piece.
    fn decode(&mut self, bytes: &[u8], deliver: impl FnMut(&[u8])) -> Result<(), CloseReason> {
        if self.buffer.is_empty() {
            let (frames, used) = decode_frames(bytes, MAX_FRAME, deliver)?;
            self.frames += frames;
            self.buffer.extend_from_slice(&bytes[used..]);
            return Ok(());
        }
        self.buffer.extend_from_slice(bytes);
        let (frames, used) = decode_frames(&self.buffer, MAX_FRAME, deliver)?;
        self.frames += frames;
        self.buffer.drain(..used);
        if self.buffer.len() <= RETAINED_CAPACITY {
            self.buffer.shrink_to(RETAINED_CAPACITY);
        }
        Ok(())
    }
}
