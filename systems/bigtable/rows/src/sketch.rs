//! HyperLogLog++ sketches (Heule et al. 2013), which estimate the number of distinct integers.
//!
//! A cell holds the protobuf message of Google's library ZetaSketch, with its hash and its default
//! precisions. Clients read the estimate with that library. The union of sketches has the same
//! bytes in any order and grouping, so a compaction may unite any inputs of a cell.
//!
//! A sketch has at most about 32 KiB. Other precisions are refused; Google does not say which ones
//! its service uses.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use grpc_codec::protobuf::Content::{self, Varint};
use grpc_codec::protobuf::{put_varint, take_field, take_varint};

use crate::Error;

/// The bits of a hash that choose one of the registers.
const PRECISION: u32 = 15;
/// The bits of a hash that an entry of a sparse sketch keeps.
const SPARSE_PRECISION: u32 = 20;
/// The bits that an entry has beyond those of its register.
const EXTRA_BITS: u32 = SPARSE_PRECISION - PRECISION;
/// Marks an entry whose extra bits are zero. It has its register, and a rank in six bits.
const HAS_RANK: u32 = 1 << (PRECISION + 6);
/// The entries above which a sketch has registers. They then take three quarters of those bytes.
const MAX_ENTRIES: usize = 22_000;

/// The number of the algorithm, and of the field with its state.
const ALGORITHM: u32 = 112;
const ENCODING_VERSION: u64 = 2;
/// The types of values that are hashed as eight bytes. The library writes the unsigned one.
const INT64: u64 = 4;
const UINT64: u64 = 8;

/// The union of some integers and sketches.
#[derive(Clone, Debug, Default)]
pub struct Sketch {
    /// The number of inputs, with repetitions.
    inputs: u64,
    /// Entries in any order, with repetitions.
    entries: Vec<u32>,
    /// The highest rank for each register. It is empty until a sketch with registers is merged.
    registers: Vec<u8>,
}

impl Sketch {
    /// Adds an integer.
    pub fn add(&mut self, input: i64) {
        let hash = fingerprint(input as u64);
        let index = (hash >> (64 - SPARSE_PRECISION)) as u32;
        self.inputs = self.inputs.saturating_add(1);
        let entry = match index % (1 << EXTRA_BITS) {
            0 => HAS_RANK | index >> EXTRA_BITS << 6 | rank(hash, 64 - SPARSE_PRECISION),
            _ => index,
        };
        assert!(is_entry(entry), "Every sketch that is written can be read.");
        self.entries.push(entry);
    }

    /// Adds an encoded sketch. After an error, this sketch has a part of it.
    pub fn merge(&mut self, encoded: &[u8]) -> Result<(), Error> {
        self.read(encoded).ok_or_else(|| {
            Error::invalid(
                "The state must be a HyperLogLog++ sketch of ZetaSketch for 64-bit integers, with \
                 the precision 15 and the sparse precision 20.",
            )
        })
    }

    /// Returns the message `AggregatorStateProto`.
    pub fn encode(mut self) -> Bytes {
        self.entries.sort_unstable_by(|a, b| b.cmp(a));
        self.entries.dedup_by_key(|it| if *it < HAS_RANK { *it } else { *it | 63 });
        let is_sparse = self.registers.is_empty() && self.entries.len() <= MAX_ENTRIES;
        let mut state = Vec::new();
        if is_sparse && !self.entries.is_empty() {
            Varint(self.entries.len() as u64).put(2, &mut state);
        }
        Varint(PRECISION.into()).put(3, &mut state);
        Varint(SPARSE_PRECISION.into()).put(4, &mut state);
        if is_sparse {
            let (mut differences, mut last) = (Vec::new(), 0);
            for entry in self.entries.into_iter().rev() {
                assert!(entry > last, "The entries of a sparse sketch ascend.");
                put_varint((entry - last).into(), &mut differences);
                last = entry;
            }
            Content::Bytes(&differences).put(6, &mut state);
        } else {
            self.registers.resize(1 << PRECISION, 0);
            for (index, rank) in self.entries.into_iter().map(register_of) {
                self.registers[index] = self.registers[index].max(rank);
            }
            Content::Bytes(&self.registers).put(5, &mut state);
        }
        let inputs = self.inputs.min(i64::MAX as u64);
        let mut out = Vec::with_capacity(state.len() + 24);
        for (field, number) in (1..).zip([ALGORITHM.into(), inputs, ENCODING_VERSION, UINT64]) {
            Varint(number).put(field, &mut out);
        }
        Content::Bytes(&state).put(ALGORITHM, &mut out);
        out.into()
    }

    fn read(&mut self, encoded: &[u8]) -> Option<()> {
        let ([algorithm, inputs, version, kind], [state]) = fields(encoded, [ALGORITHM])?;
        let ([_, _, precision, sparse_precision], [registers, mut sparse]) = fields(state, [5, 6])?;
        let is_known = (algorithm, version) == (ALGORITHM.into(), ENCODING_VERSION)
            && matches!(kind, 0 | INT64 | UINT64)
            && precision == PRECISION.into()
            && (sparse.is_empty() || sparse_precision == SPARSE_PRECISION.into())
            && [0, 1 << PRECISION].contains(&registers.len())
            && registers.iter().all(|rank| u32::from(*rank) <= 65 - PRECISION);
        if !is_known {
            return None;
        }
        self.inputs = self.inputs.saturating_add(i64::try_from(inputs).ok()? as u64);
        if self.registers.len() < registers.len() {
            self.registers = vec![0; registers.len()];
        }
        self.registers.iter_mut().zip(registers).for_each(|(own, other)| *own = *other.max(own));
        let mut entry = 0_u32;
        while !sparse.is_empty() {
            // The entries ascend, and so there are at most four million.
            let difference = u32::try_from(take_varint(&mut sparse)?).ok().filter(|it| *it > 0)?;
            entry = entry.checked_add(difference).filter(|entry| is_entry(*entry))?;
            self.entries.push(entry);
        }
        Some(())
    }
}

fn is_entry(entry: u32) -> bool {
    match entry / HAS_RANK {
        0 => entry < 1 << SPARSE_PRECISION && !entry.is_multiple_of(1 << EXTRA_BITS),
        1 => (1..=65 - SPARSE_PRECISION).contains(&(entry % 64)),
        _ => false,
    }
}

/// Returns the register of an entry, and its rank there.
fn register_of(entry: u32) -> (usize, u8) {
    let (index, rank) = match entry.checked_sub(HAS_RANK) {
        Some(rest) => (rest >> 6, rest % 64 + EXTRA_BITS),
        None => (entry >> EXTRA_BITS, rank(entry.into(), EXTRA_BITS)),
    };
    (index as usize, rank as u8)
}

/// Returns the position of the first 1 in the last `bits` bits of a number, from 1.
fn rank(number: u64, bits: u32) -> u32 {
    (number << (64 - bits)).leading_zeros().min(bits) + 1
}

/// Returns Google's hash Fingerprint2011 of eight bytes: MurmurHash64A, and one more mix.
fn fingerprint(word: u64) -> u64 {
    const PRIME: u64 = 0xa5b8_5c5e_198e_d849;
    const SEED: u64 = PRIME ^ 0x8d58_ac26_afe1_2e47 ^ 0xc47b_6e9e_3a97_0ed3;
    let multiply = |number: u64| number.wrapping_mul(0xc6a4_a793_5bd1_e995);
    let mix = |number: u64| multiply(number) ^ multiply(number) >> 47;
    let murmur = mix(SEED ^ multiply(8) ^ multiply(mix(word)));
    let high = mix(murmur).wrapping_add(PRIME);
    match multiply(mix(high ^ mix(high ^ word))) {
        reserved @ (0 | 1) => reserved.wrapping_sub(2),
        hash => hash,
    }
}

/// Returns the numbers in the first four fields of a message, and the bytes of the fields `wanted`.
/// Refuses all other fields.
fn fields<const N: usize>(mut message: &[u8], wanted: [u32; N]) -> Option<([u64; 4], [&[u8]; N])> {
    let (mut numbers, mut strings) = ([0; 4], [&[][..]; N]);
    while !message.is_empty() {
        match take_field(&mut message)? {
            (field @ 1..=4, Varint(number)) => numbers[field as usize - 1] = number,
            (field, Content::Bytes(bytes)) => {
                strings[wanted.iter().position(|it| u64::from(*it) == field)?] = bytes;
            }
            _ => return None,
        }
    }
    Some((numbers, strings))
}
