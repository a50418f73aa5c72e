//! The messages after a login: MIC tokens and wrap tokens (RFC 4121, 4.2).

use alloc::vec::Vec;

use crate::crypto::{Entropy, Key, is_same};
use crate::refusal::{Refusal, code, require};

const MIC: [u8; 2] = [4, 4];
const WRAP: [u8; 2] = [5, 4];

const SENT_BY_ACCEPTOR: u8 = 1;
const SEALED: u8 = 2;
const ACCEPTOR_SUBKEY: u8 = 4;

/// The uses of the key for the wrap tokens of each side. Those for its MIC tokens are one higher.
const ACCEPTOR_SEAL: u32 = 22;
const INITIATOR_SEAL: u32 = 24;

/// A type, flags, a filler, two numbers of two bytes, and the sequence number.
type Header = [u8; 16];

/// The two numbers of a wrap token: the count of extra bytes, and the rotation.
const EXTRA: core::ops::Range<usize> = 4..6;
const ROTATION: core::ops::Range<usize> = 6..8;

/// One side of a security context. It accepts the tokens of the other side once, and in order.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Context {
    key: Key,
    /// The flags of all tokens that this side sends.
    flags: u8,
    next_sent: u64,
    /// It is `None` if the application protects itself against replays.
    next_received: Option<u64>,
    entropy: Entropy,
}

/// What the two sides have agreed on. Sequence numbers are as a message has them.
pub(crate) struct Agreement {
    pub key: Key,
    pub is_key_of_acceptor: bool,
    pub initiator_sequence: Option<i64>,
    pub acceptor_sequence: Option<i64>,
}

impl Agreement {
    /// Returns the context of one side.
    pub fn context(&self, is_acceptor: bool, entropy: &mut Entropy) -> Context {
        // Some clients encode the 32 bits of a sequence number with a sign.
        let first = |sequence: Option<i64>| u64::from(sequence.unwrap_or(0) as u32);
        let mut context = Context {
            key: self.key,
            flags: if self.is_key_of_acceptor { ACCEPTOR_SUBKEY } else { 0 },
            next_sent: first(self.initiator_sequence),
            next_received: Some(first(self.acceptor_sequence)),
            entropy: Entropy::new(entropy.bytes()),
        };
        if is_acceptor {
            context.flags |= SENT_BY_ACCEPTOR;
            context.next_sent = first(self.acceptor_sequence);
            context.next_received = Some(first(self.initiator_sequence));
        }
        context
    }
}

impl Context {
    /// Stops checking the order of tokens, for a protocol that numbers its messages itself.
    pub fn allow_any_order(&mut self) {
        self.next_received = None;
    }

    /// Returns the MIC token of a message: `GSS_GetMIC`.
    pub fn sign(&mut self, message: &[u8]) -> Vec<u8> {
        let header = self.next_header(MIC, self.flags, [0xff; 4]);
        let checksum = self.key.checksum(usage(self.flags) + 1, &[message, &header].concat());
        [&header, &checksum.value[..]].concat()
    }

    /// Checks the MIC token of a message: `GSS_VerifyMIC`.
    ///
    /// # Errors
    /// Fails unless it is the other side's next token, for this message.
    pub fn verify(&mut self, message: &[u8], token: &[u8]) -> Result<(), Refusal> {
        let (header, found) = self.split(MIC, token).ok_or_else(forged)?;
        let expected = self.key.checksum(usage(header[2]) + 1, &[message, &header].concat());
        if !is_same(found, &expected.value) {
            return Err(forged());
        }
        self.check_order(&header)
    }

    /// Returns the wrap token of a message: `GSS_Wrap`. Unless it is sealed, anybody can read it.
    pub fn wrap(&mut self, message: &[u8], is_sealed: bool) -> Vec<u8> {
        let flags = if is_sealed { self.flags | SEALED } else { self.flags };
        let mut header = self.next_header(WRAP, flags, [0; 4]);
        let covered = [message, &header].concat();
        if is_sealed {
            let sealed = self.key.cipher(usage(flags)).encrypt(self.entropy.bytes(), &covered);
            return [&header, &sealed[..]].concat();
        }
        let checksum = self.key.checksum(usage(flags), &covered).value;
        header[EXTRA].copy_from_slice(&(checksum.len() as u16).to_be_bytes());
        [&header, message, &checksum].concat()
    }

    /// Returns the message in a wrap token, and whether it was sealed: `GSS_Unwrap`.
    ///
    /// # Errors
    /// Fails unless it is the other side's next token.
    pub fn unwrap(&mut self, token: &[u8]) -> Result<(Vec<u8>, bool), Refusal> {
        let (header, body) = self.split(WRAP, token).ok_or_else(forged)?;
        let message = self.open(header, body).ok_or_else(forged)?;
        self.check_order(&header)?;
        Ok((message, header[2] & SEALED != 0))
    }

    fn open(&self, mut header: Header, body: &[u8]) -> Option<Vec<u8>> {
        let number = |bytes: &[u8]| usize::from(u16::from_be_bytes([bytes[0], bytes[1]]));
        let extra = number(&header[EXTRA]);
        let mut text = body.to_vec();
        text.rotate_left(number(&header[ROTATION]).checked_rem(body.len())?);
        header[ROTATION].fill(0);
        let usage = usage(header[2]);
        if header[2] & SEALED != 0 {
            let mut plain = self.key.cipher(usage).decrypt(&text)?;
            let padded = plain.strip_suffix(&header)?.len();
            plain.truncate(padded.checked_sub(extra)?);
            return Some(plain);
        }
        header[EXTRA].fill(0);
        let found = text.split_off(text.len().checked_sub(extra)?);
        let expected = self.key.checksum(usage, &[&text[..], &header].concat());
        is_same(&found, &expected.value).then_some(text)
    }

    fn next_header(&mut self, kind: [u8; 2], flags: u8, numbers: [u8; 4]) -> Header {
        let mut header = [0xff; 16];
        header[..2].copy_from_slice(&kind);
        header[2] = flags;
        header[4..8].copy_from_slice(&numbers);
        header[8..].copy_from_slice(&self.next_sent.to_be_bytes());
        self.next_sent += 1;
        header
    }

    /// Returns the header and the rest of a token, unless this side has sent it.
    fn split<'a>(&self, kind: [u8; 2], token: &'a [u8]) -> Option<(Header, &'a [u8])> {
        let (header, rest) = token.split_first_chunk::<16>()?;
        let is_of_other_side = (header[2] ^ self.flags) & SENT_BY_ACCEPTOR != 0;
        (header[..2] == kind && is_of_other_side).then_some((*header, rest))
    }

    fn check_order(&mut self, header: &Header) -> Result<(), Refusal> {
        if let Some(next) = &mut self.next_received {
            let is_next = header[8..] == next.to_be_bytes();
            require(is_next, code::BADORDER, "the message is a duplicate, or out of order")?;
            *next += 1;
        }
        Ok(())
    }
}

fn usage(flags: u8) -> u32 {
    if flags & SENT_BY_ACCEPTOR != 0 { ACCEPTOR_SEAL } else { INITIATOR_SEAL }
}

fn forged() -> Refusal {
    Refusal::new(code::MODIFIED, "the message is forged or damaged")
}
