//! XDR, the encoding of ONC RPC (RFC 4506).
//!
//! Every value takes a multiple of four bytes, in big-endian order, and carries no type. Both sides
//! know the types from an interface file, which `rpc-stubs` turns into calls of this module.
//!
//! Opaque data is never copied: an [`Encoder`] refers to it, and a [`Decoder`] returns slices of
//! its input.
//!
//! Invariant: memory grows with the received bytes, never with an announced length.

mod decoder;
mod encoder;
mod error;
mod text;

// Generated code reaches these here, so that it needs neither `std` nor `alloc`.
pub use alloc::boxed::Box;
pub use alloc::vec::Vec;

pub use bytes::Bytes;
pub use decoder::{Decoder, MAX_DEPTH};
pub use encoder::{Encoded, Encoder};
pub use error::Error;
pub use text::Text;

/// A type that has an encoding.
pub trait Xdr: Sized {
    /// Appends the value. The encoder remembers an error until [`Encoder::finish`].
    fn encode(&self, output: &mut Encoder);

    /// Reads a value.
    ///
    /// # Errors
    /// Fails if the input does not begin with one.
    fn decode(input: &mut Decoder) -> Result<Self, Error>;
}

/// Encodes a value.
///
/// # Errors
/// Fails if the value breaks a limit of its type.
pub fn encode(value: &impl Xdr) -> Result<Encoded, Error> {
    let mut output = Encoder::default();
    value.encode(&mut output);
    output.finish()
}

/// Decodes the value at the start of `bytes`. It ignores what follows, as the C libraries do.
///
/// # Errors
/// Fails if the bytes do not begin with such a value.
pub fn decode<T: Xdr>(bytes: Bytes) -> Result<T, Error> {
    T::decode(&mut Decoder::new(bytes))
}

macro_rules! integers {
    ($($integer:ty),*) => {$(
        impl Xdr for $integer {
            #[inline]
            fn encode(&self, output: &mut Encoder) {
                output.fixed(&self.to_be_bytes());
            }

            #[inline]
            fn decode(input: &mut Decoder) -> Result<Self, Error> {
                input.fixed().map(Self::from_be_bytes)
            }
        }
    )*};
}

integers!(i32, u32, i64, u64);

impl Xdr for bool {
    fn encode(&self, output: &mut Encoder) {
        u32::from(*self).encode(output);
    }

    fn decode(input: &mut Decoder) -> Result<bool, Error> {
        match u32::decode(input)? {
            0 => Ok(false),
            1 => Ok(true),
            value => Err(Error::NoSuchCase { of: "bool", value: value.into() }),
        }
    }
}

impl Xdr for () {
    fn encode(&self, _: &mut Encoder) {}

    fn decode(_: &mut Decoder) -> Result<(), Error> {
        Ok(())
    }
}

/// Returns the number of zeros that follow `length` bytes.
const fn padding(length: usize) -> usize {
    length.wrapping_neg() % 4
}
