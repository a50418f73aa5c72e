//! Turns bytes into values.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;

use super::{Error, Xdr, padding};

/// The depth to which pointers and arrays may be nested. A linked list counts once, however long it
/// is. At 10 KiB of stack for a level, half of a thread's 2 MiB remains.
pub const MAX_DEPTH: u32 = 100;

/// The input of [`Xdr::decode`]. Memory grows with the bytes that are there, never with a length
/// that they announce. Every method fails if the input does not continue with its value.
#[derive(Clone, Debug)]
pub struct Decoder {
    bytes: Bytes,
    position: usize,
    depth: u32,
}

impl Decoder {
    /// Begins at the start of these bytes.
    pub fn new(bytes: Bytes) -> Decoder {
        Decoder { bytes, position: 0, depth: 0 }
    }

    /// Returns the bytes that have not been read.
    pub fn rest(self) -> Bytes {
        let Decoder { mut bytes, position, .. } = self;
        bytes::Buf::advance(&mut bytes, position);
        bytes
    }

    /// Reads a value.
    #[inline]
    pub fn value<T: Xdr>(&mut self) -> Result<T, Error> {
        T::decode(self)
    }

    /// Reads `opaque[N]`.
    #[inline]
    pub fn fixed<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        let start = self.skip(N)?;
        self.bytes[start..].first_chunk().copied().ok_or(Error::Truncated)
    }

    /// Reads `opaque[length]` as a slice of the input.
    pub fn fixed_bytes(&mut self, length: u32) -> Result<Bytes, Error> {
        let start = self.skip(length as usize)?;
        Ok(self.bytes.slice(start..start + length as usize))
    }

    /// Reads `opaque<limit>` or `string<limit>` as a slice of the input.
    pub fn opaque(&mut self, limit: u32) -> Result<Bytes, Error> {
        let length = self.length(limit)?;
        self.fixed_bytes(length)
    }

    /// Reads `T[N]`.
    pub fn fixed_array<T, const N: usize>(
        &mut self,
        decode: impl Fn(&mut Self) -> Result<T, Error>,
    ) -> Result<[T; N], Error> {
        self.items(N as u32, decode)?.try_into().map_err(|_| Error::Truncated)
    }

    /// Reads `T[length]` for a length that is too large for the stack.
    pub fn items<T>(
        &mut self,
        length: u32,
        decode: impl Fn(&mut Self) -> Result<T, Error>,
    ) -> Result<Vec<T>, Error> {
        if length as usize > (self.bytes.len() - self.position) / 4 {
            return Err(Error::Truncated);
        }
        self.nested(|input| (0..length).map(|_| decode(input)).collect())
    }

    /// Reads `T<limit>`.
    pub fn array<T>(
        &mut self,
        limit: u32,
        decode: impl Fn(&mut Self) -> Result<T, Error>,
    ) -> Result<Vec<T>, Error> {
        let length = self.length(limit)?;
        self.items(length, decode)
    }

    /// Reads `T*`.
    pub fn optional<T>(
        &mut self,
        decode: impl Fn(&mut Self) -> Result<T, Error>,
    ) -> Result<Option<Box<T>>, Error> {
        if self.value()? { Ok(Some(Box::new(self.nested(decode)?))) } else { Ok(None) }
    }

    /// Reads a pointer to a linked list, without recursion.
    pub fn list<T: Xdr>(&mut self) -> Result<Vec<T>, Error> {
        if self.value()? { self.nonempty_list() } else { Ok(Vec::new()) }
    }

    /// Reads a linked list whose first element stands in place, without a pointer.
    pub fn nonempty_list<T: Xdr>(&mut self) -> Result<Vec<T>, Error> {
        self.nested(|input| {
            let mut items = Vec::from([input.value()?]);
            while input.value()? {
                items.push(input.value()?);
            }
            Ok(items)
        })
    }

    /// Reads a value that may contain its own type.
    pub fn nested<T>(
        &mut self,
        decode: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        if self.depth == MAX_DEPTH {
            return Err(Error::TooDeep);
        }
        self.depth += 1;
        let value = decode(self);
        self.depth -= 1;
        value
    }

    fn length(&mut self, limit: u32) -> Result<u32, Error> {
        let length = self.value()?;
        if length > limit {
            return Err(Error::TooLong { length: length as usize, limit });
        }
        Ok(length)
    }

    /// Skips bytes with their padding, and returns their position. Some clients do not clear the
    /// padding, so it may hold anything.
    #[inline]
    fn skip(&mut self, length: usize) -> Result<usize, Error> {
        let (start, padded) = (self.position, length.saturating_add(padding(length)));
        if padded > self.bytes.len() - start {
            return Err(Error::Truncated);
        }
        self.position += padded;
        Ok(start)
    }
}
