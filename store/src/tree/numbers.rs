//! Numbers of variable length, which sort as bytes the same way as they do as numbers.
//!
//! The number of leading one bits in the first byte is the number of bytes that follow. The other
//! bits are the number, the highest first, in as few bytes as possible: 7 bits take 1 byte, 14 bits
//! take 2, and 64 bits take 9.

use core::ops::Deref;

/// The maximum number of bytes of a number.
const MAX_SIZE: usize = 9;

/// Up to four numbers, encoded one after the other.
#[derive(Clone, Copy)]
pub struct Numbers {
    bytes: [u8; 4 * MAX_SIZE],
    len: usize,
}

impl<const N: usize> From<[i64; N]> for Numbers {
    fn from(numbers: [i64; N]) -> Self {
        const { assert!(N <= 4) };
        let mut encoded = Self { bytes: [0; _], len: 0 };
        for number in numbers {
            encoded.push(number as u64);
        }
        encoded
    }
}

impl Numbers {
    fn push(&mut self, number: u64) {
        let size = number_size(number);
        // A copy of fixed size is one instruction. It leaves zeros after the number.
        let bytes = &mut self.bytes[self.len..][..MAX_SIZE];
        match size {
            MAX_SIZE => bytes[1..].copy_from_slice(&number.to_be_bytes()),
            _ => bytes[..8].copy_from_slice(&(number << (64 - 8 * size)).to_be_bytes()),
        }
        bytes[0] |= !(0xff_u16 >> (size - 1)) as u8;
        self.len += size;
    }
}

impl Deref for Numbers {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

/// Removes a number from the front of `bytes` and returns it.
#[inline]
pub fn take_number(bytes: &mut &[u8]) -> i64 {
    let Some((&first, rest)) = bytes.split_first() else { return 0 };
    if first < 0x80 {
        *bytes = rest;
        return first.into();
    }
    let following = first.leading_ones();
    let (following_bytes, rest) = rest.split_at(following as usize);
    *bytes = rest;
    let highest = u64::from(first) & (0x7f >> following);
    following_bytes.iter().fold(highest, |number, &byte| number << 8 | u64::from(byte)) as i64
}

/// Returns the number of bytes of an encoded number.
pub fn number_size(number: u64) -> usize {
    let bits = 64 - (number | 1).leading_zeros() as usize;
    bits.div_ceil(7).min(MAX_SIZE)
}
