//! A small object as one string of bytes, which is kept while nothing uses it. No file stores it.
//!
//! The bytes are a [`Summary`], the number of versions, the size of their names and values, and the
//! versions. Each version is a header, its write, its name and its content, and leaves out what
//! the one before it shows. So the elements of one command have their dot and stamp once.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::{Buf, Bytes, BytesMut};
use model::Named;

use super::{Object, VERSION_BYTES, Versions, bases, has_orphan, measure, resolve};
use crate::causality::{Actor, Dot};
use crate::compact::{Sink, take_number};
use crate::entry::{Content, Field, Kind, Stamp, Version};
use crate::markers::hash;
use crate::tree::Tree;

/// The bits of a header that have the kind.
const KIND: u8 = 0b111;
const _: () = assert!(Kind::ALL.len() <= KIND as usize + 1);

/// The dot or the stamp differs from that of the version before.
const NEW_WRITE: u8 = 1 << 3;

/// The name begins with the hash of its rest, which is left out.
const HASHED: u8 = 1 << 4;

/// The name is a position at an end of a list: one word, and the actor of its write.
const POSITION: u8 = 1 << 5;

/// The content is a value that is not empty, or else a part of a counter.
const VALUE: u8 = 1 << 6;
const COUNTER: u8 = 1 << 7;

const WORD_BYTES: usize = size_of::<u64>();

/// The names and values that share an allocation. One that moves to another key keeps all of it.
const SHARED_BYTES: usize = 256;

const OWN: &str = "The bytes come from `Object::pack`.";

/// The facts about an object that a pass over many keys needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Summary {
    /// Its type until it expires.
    pub kind: Option<Kind>,
    /// The last millisecond of its life.
    pub expiry: Option<u64>,
    /// Whether it may have markers, which can change its type or hold its writers.
    pub has_markers: bool,
}

/// The version before the current one. The numbers of the current one are relative to it.
#[derive(Default)]
struct Previous {
    dot: Dot,
    stamp: Stamp,
    position: u64,
}

/// Allocates the names and values of an object.
struct Texts {
    buffer: BytesMut,
    /// The size of those that are still to come.
    left: usize,
}

impl Summary {
    /// Returns the summary of a packed object, in constant time.
    pub fn of_packed(mut packed: &[u8]) -> Summary {
        Summary::take(&mut packed)
    }

    /// Returns the type that shows at a time in milliseconds, if the summary suffices to tell.
    pub fn certain_kind(self, now: u64) -> Option<Kind> {
        let has_expired = self.expiry.is_some_and(|expiry| expiry < now);
        if self.has_markers || has_expired { None } else { self.kind }
    }

    fn take(input: &mut &[u8]) -> Summary {
        let (kind, expiry, has_markers) = take_value(input);
        Summary { kind, expiry, has_markers }
    }
}

impl Object {
    /// Returns its summary.
    pub fn summary(&self) -> Summary {
        let first_marker = Field { kind: Kind::Expiry, name: Bytes::from_static(&[0]) };
        Summary {
            kind: self.kind(0),
            expiry: self.expiry(),
            has_markers: self.orphans > 0 || self.first_from(&first_marker).is_some(),
        }
    }

    /// Appends its packed form.
    pub fn pack(&self, out: &mut Vec<u8>) {
        let Summary { kind, expiry, has_markers } = self.summary();
        put_value(out, &(kind, expiry, has_markers));
        let count: usize = self.fields.iter().map(|(_, versions)| versions.len()).sum();
        out.put_number(count as u64);
        out.put_number((self.bytes - count * VERSION_BYTES) as u64);
        let mut previous = Previous::default();
        for (field, version) in self.iter() {
            previous.put_next(out, field, version);
        }
    }

    /// Returns the object of a packed form.
    ///
    /// # Panics
    /// Panics if the bytes do not come from [`Object::pack`].
    pub fn unpack(mut packed: &[u8]) -> Object {
        let input = &mut packed;
        Summary::take(input);
        let count = take_number(input) as usize;
        let mut texts = Texts { buffer: BytesMut::new(), left: take_number(input) as usize };
        let mut previous = Previous::default();
        let mut fields = Vec::<(Field, Versions)>::with_capacity(count);
        for _ in 0..count {
            let (field, version) = previous.take_next(input, &mut texts);
            match fields.last_mut() {
                Some((last, versions)) if *last == field => {
                    versions.insert(versions.len(), version);
                }
                _ => fields.push((field, Versions::One(version))),
            }
        }
        assert!(input.is_empty(), "{OWN}");
        Object::of_sorted(fields)
    }

    /// Returns the object that inserting these fields would make, without a search for each.
    fn of_sorted(fields: Vec<(Field, Versions)>) -> Object {
        let mut object = Object::default();
        let mut scores = Vec::new();
        for (field, versions) in &fields {
            for version in versions.iter() {
                object.latest_time.include(field.kind, version.stamp);
                object.count_in(measure(field, version));
            }
            object.orphans += u32::from(has_orphan(versions));
            if let Some(length) = object.lengths.get_mut(field.kind as usize) {
                *length += u32::from(bases(versions).next().is_some());
            }
            if field.kind == Kind::SortedSet
                && let Some(score) = resolve(versions)
            {
                scores.push(((score, field.name.slice(field.name.len().min(WORD_BYTES)..)), ()));
            }
        }
        if !scores.is_empty() {
            scores.sort_unstable();
            scores.dedup();
            object.scores = Some(Box::new(Tree::of_sorted(scores)));
        }
        object.fields = Tree::of_sorted(fields);
        object
    }
}

impl Previous {
    fn put_next(&mut self, out: &mut Vec<u8>, field: &Field, version: &Version) {
        let Version { dot, stamp, ref content } = *version;
        let start = out.len();
        let mut header = field.kind as u8;
        out.push(header);
        if dot != self.dot || stamp != self.stamp {
            header |= NEW_WRITE;
            out.put_number(dot.actor.0 ^ self.dot.actor.0);
            put_difference(out, self.dot.count, dot.count);
            put_difference(out, self.stamp.time, stamp.time);
            put_difference(out, self.stamp.tag, stamp.tag);
            self.dot = dot;
            self.stamp = stamp;
        }
        match field.name.split_first_chunk() {
            Some((word, rest)) if rest == last_word(dot.actor) => {
                header |= POSITION;
                let position = u64::from_be_bytes(*word);
                put_difference(out, self.position, position);
                self.position = position;
            }
            Some((word, rest)) if *word == hash(rest).to_be_bytes() => {
                header |= HASHED;
                put_text(out, rest);
            }
            _ => put_text(out, &field.name),
        }
        match content {
            Content::Value(value) if value.is_empty() => {}
            Content::Value(value) => {
                header |= VALUE;
                put_text(out, value);
            }
            _ => {
                header |= COUNTER;
                put_value(out, content);
            }
        }
        out[start] = header;
    }

    fn take_next(&mut self, input: &mut &[u8], texts: &mut Texts) -> (Field, Version) {
        let header = input.get_u8();
        if header & NEW_WRITE != 0 {
            self.dot.actor.0 ^= take_number(input);
            self.dot.count = take_difference(input, self.dot.count);
            self.stamp.time = take_difference(input, self.stamp.time);
            self.stamp.tag = take_difference(input, self.stamp.tag);
        }
        let name = if header & POSITION != 0 {
            self.position = take_difference(input, self.position);
            texts.join(&self.position.to_be_bytes(), &last_word(self.dot.actor))
        } else if header & HASHED != 0 {
            let rest = take_text(input);
            texts.join(&hash(rest).to_be_bytes(), rest)
        } else {
            texts.join(&[], take_text(input))
        };
        let content = if header & VALUE != 0 {
            Content::Value(texts.join(&[], take_text(input)))
        } else if header & COUNTER != 0 {
            take_value(input)
        } else {
            Content::Value(Bytes::new())
        };
        let field = Field { kind: Kind::ALL[usize::from(header & KIND)], name };
        (field, Version { dot: self.dot, stamp: self.stamp, content })
    }
}

impl Texts {
    fn join(&mut self, head: &[u8], tail: &[u8]) -> Bytes {
        let length = head.len() + tail.len();
        if length == 0 {
            return Bytes::new();
        }
        if self.buffer.capacity() < length {
            self.buffer = BytesMut::with_capacity(self.left.min(SHARED_BYTES).max(length));
        }
        self.left -= length;
        self.buffer.extend_from_slice(head);
        self.buffer.extend_from_slice(tail);
        self.buffer.split().freeze()
    }
}

/// Returns the word with which the positions of an actor end.
fn last_word(actor: Actor) -> [u8; WORD_BYTES] {
    actor.0.wrapping_add(1).to_be_bytes()
}

/// Appends a number in few bytes if it is near an earlier one, on either side.
fn put_difference(out: &mut Vec<u8>, earlier: u64, number: u64) {
    let difference = number.wrapping_sub(earlier) as i64;
    out.put_number(((difference << 1) ^ (difference >> (i64::BITS - 1))) as u64);
}

fn take_difference(input: &mut &[u8], earlier: u64) -> u64 {
    let code = take_number(input);
    earlier.wrapping_add((code >> 1) ^ (code & 1).wrapping_neg())
}

fn put_text(out: &mut Vec<u8>, text: &[u8]) {
    out.put_number(text.len() as u64);
    out.extend_from_slice(text);
}

fn take_text<'a>(input: &mut &'a [u8]) -> &'a [u8] {
    let length = take_number(input) as usize;
    input.split_off(..length).expect(OWN)
}

fn put_value(out: &mut Vec<u8>, value: &impl serde::Serialize) {
    postcard::serialize_with_flavor(value, out).expect("A vector has room.");
}

fn take_value<T: serde::de::DeserializeOwned>(input: &mut &[u8]) -> T {
    let (value, rest) = postcard::take_from_bytes(input).expect(OWN);
    *input = rest;
    value
}
