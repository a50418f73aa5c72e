//! Checksums of parts of a file, from which the CRC-32C of the whole file follows.
//!
//! A CRC is the remainder of a division of polynomials, so it is linear in the bytes. A write thus
//! changes it by a value that depends only on the old and the new bytes, and zeros add nothing.

use core::ops::BitXor;

use serde::{Deserialize, Serialize};

/// The polynomial of CRC-32C, and the polynomial 1. The highest bit has the lowest power.
const POLYNOMIAL: u32 = 0x82f6_3b78;
const ONE: u32 = 1 << 31;

/// The factors that move a remainder forward or back by 2^n bytes.
const FORWARD: [u32; 64] = powers(ONE >> 1);
const BACK: [u32; 64] = powers((ONE ^ POLYNOMIAL) << 1 | 1);

/// The share that some bytes have in the checksum of their file. Shares add up by `^`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Sum(u32);

impl Sum {
    /// Returns the share of the bytes at an offset.
    pub fn of(offset: u64, bytes: &[u8]) -> Sum {
        let remainder = !crc32c::crc32c_append(u32::MAX, bytes);
        Sum(shift(remainder, offset + bytes.len() as u64, &BACK))
    }

    /// Returns the sum of a whole file with this size and CRC-32C.
    pub fn from_checksum(size: u64, checksum: u32) -> Sum {
        Sum(!shift(!checksum, size, &BACK))
    }

    /// Returns the CRC-32C of a file with this sum and size.
    pub fn checksum(self, size: u64) -> u32 {
        !shift(!self.0, size, &FORWARD)
    }
}

impl BitXor for Sum {
    type Output = Sum;

    fn bitxor(self, other: Sum) -> Sum {
        Sum(self.0 ^ other.0)
    }
}

fn shift(mut value: u32, mut bytes: u64, factors: &[u32; 64]) -> u32 {
    while bytes != 0 {
        value = multiply(value, factors[bytes.trailing_zeros() as usize]);
        bytes &= bytes - 1;
    }
    value
}

/// Returns the factors for 1, 2, 4 and more bytes, given the one for a bit.
const fn powers(bit: u32) -> [u32; 64] {
    let two_bits = multiply(bit, bit);
    let four_bits = multiply(two_bits, two_bits);
    let mut all = [multiply(four_bits, four_bits); 64];
    let mut index = 1;
    while index < all.len() {
        all[index] = multiply(all[index - 1], all[index - 1]);
        index += 1;
    }
    all
}

const fn multiply(mut one: u32, mut other: u32) -> u32 {
    let mut product = 0;
    while one != 0 {
        if one & ONE != 0 {
            product ^= other;
        }
        one <<= 1;
        other = if other & 1 == 0 { other >> 1 } else { other >> 1 ^ POLYNOMIAL };
    }
    product
}
