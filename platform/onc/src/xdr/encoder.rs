//! Turns values into bytes.

use alloc::vec::Vec;

use bytes::Bytes;

use super::{Error, MAX_DEPTH, Xdr, padding};

/// The size in bytes from which opaque data is not copied. Below it, a copy costs less than another
/// piece in a vectored write.
const MIN_SHARED: usize = 1024;

/// The first capacity of a buffer in bytes: enough for a header and a few arguments.
const FIRST_CAPACITY: usize = 128;

/// Encoded values: a buffer, and the large payloads that belong between its bytes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Encoded {
    buffer: Vec<u8>,
    /// Each payload with its position in `buffer`, in order.
    payloads: Vec<(usize, Bytes)>,
}

impl Encoded {
    /// Returns the number of bytes.
    pub fn len(&self) -> usize {
        self.buffer.len() + self.payloads.iter().map(|(_, bytes)| bytes.len()).sum::<usize>()
    }

    /// Returns whether there are no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the bytes in pieces, none of which is empty.
    pub fn chunks(&self) -> impl Iterator<Item = &[u8]> {
        let mut start = 0;
        let pairs = self.payloads.iter().flat_map(move |(end, payload)| {
            [&self.buffer[core::mem::replace(&mut start, *end)..*end], &payload[..]]
        });
        let last = self.payloads.last().map_or(0, |(end, _)| *end);
        pairs.chain([&self.buffer[last..]]).filter(|chunk| !chunk.is_empty())
    }

    /// Copies the bytes into one piece.
    pub fn to_vec(&self) -> Vec<u8> {
        let mut all = Vec::with_capacity(self.len());
        self.chunks().for_each(|chunk| all.extend_from_slice(chunk));
        all
    }
}

/// The output of [`Xdr::encode`].
#[derive(Debug, Default)]
pub struct Encoder {
    output: Encoded,
    error: Option<Error>,
    depth: u32,
}

impl Encoder {
    /// Returns the bytes.
    ///
    /// # Errors
    /// Returns the first error.
    pub fn finish(self) -> Result<Encoded, Error> {
        self.error.map_or(Ok(self.output), Err)
    }

    /// Notes that a value has no encoding.
    pub fn fail(&mut self, error: Error) {
        self.error.get_or_insert(error);
    }

    /// Appends values that are already encoded.
    pub fn append(&mut self, encoded: &Encoded) {
        let start = self.output.buffer.len();
        self.output.buffer.extend_from_slice(&encoded.buffer);
        let moved = encoded.payloads.iter().map(|(at, bytes)| (start + at, bytes.clone()));
        self.output.payloads.extend(moved);
    }

    /// Appends `opaque[N]`.
    #[inline]
    pub fn fixed(&mut self, bytes: &[u8]) {
        let buffer = &mut self.output.buffer;
        if buffer.capacity() == 0 {
            buffer.reserve(FIRST_CAPACITY);
        }
        buffer.extend_from_slice(bytes);
        buffer.extend_from_slice(&[0; 3][..padding(bytes.len())]);
    }

    /// Appends `opaque[length]` for a length that is too large for the stack.
    pub fn fixed_bytes(&mut self, bytes: &Bytes, length: u32) {
        self.expect_length(bytes.len(), length);
        self.share(bytes);
    }

    /// Appends `opaque<limit>` or `string<limit>`.
    pub fn opaque(&mut self, bytes: &Bytes, limit: u32) {
        self.length(bytes.len(), limit);
        self.share(bytes);
    }

    /// Appends `T[length]`.
    pub fn fixed_array<T>(&mut self, items: &[T], length: u32, encode: impl Fn(&T, &mut Self)) {
        self.expect_length(items.len(), length);
        self.nested(|output| items.iter().for_each(|item| encode(item, output)));
    }

    /// Appends `T<limit>`.
    pub fn array<T>(&mut self, items: &[T], limit: u32, encode: impl Fn(&T, &mut Self)) {
        self.length(items.len(), limit);
        self.nested(|output| items.iter().for_each(|item| encode(item, output)));
    }

    /// Appends `T*`.
    pub fn optional<T>(&mut self, item: Option<&T>, encode: impl Fn(&T, &mut Self)) {
        item.is_some().encode(self);
        if let Some(item) = item {
            self.nested(|output| encode(item, output));
        }
    }

    /// Appends a pointer to a linked list.
    pub fn list<T: Xdr>(&mut self, items: &[T]) {
        (!items.is_empty()).encode(self);
        if !items.is_empty() {
            self.nonempty_list(items);
        }
    }

    /// Appends a linked list whose first element stands in place, without a pointer.
    pub fn nonempty_list<T: Xdr>(&mut self, items: &[T]) {
        if items.is_empty() {
            self.fail(Error::WrongLength { length: 0, expected: 1 });
        }
        self.nested(|output| {
            for (index, item) in items.iter().enumerate() {
                item.encode(output);
                (index + 1 < items.len()).encode(output);
            }
        });
    }

    /// Appends a value that may contain its own type. It refuses what a decoder would refuse.
    pub fn nested(&mut self, encode: impl FnOnce(&mut Self)) {
        if self.depth == MAX_DEPTH {
            return self.fail(Error::TooDeep);
        }
        self.depth += 1;
        encode(self);
        self.depth -= 1;
    }

    fn share(&mut self, bytes: &Bytes) {
        if bytes.len() < MIN_SHARED {
            return self.fixed(bytes);
        }
        let Encoded { buffer, payloads } = &mut self.output;
        payloads.push((buffer.len(), bytes.clone()));
        buffer.extend_from_slice(&[0; 3][..padding(bytes.len())]);
    }

    fn length(&mut self, length: usize, limit: u32) {
        match u32::try_from(length) {
            Ok(length) if length <= limit => length.encode(self),
            _ => self.fail(Error::TooLong { length, limit }),
        }
    }

    fn expect_length(&mut self, length: usize, expected: u32) {
        if length != expected as usize {
            self.fail(Error::WrongLength { length, expected });
        }
    }
}
