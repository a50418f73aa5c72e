//! The difference of a file from an earlier one, in memory that does not grow with either.
//!
//! A table has the hashes of evenly spaced samples of the old file. The new file is read once.
//! Where its next bytes equal a sample, or the bytes that the last match leads to, the match grows
//! in both directions as far as the files agree. So a changed row costs about its changed bytes,
//! wherever the rows around it have moved, as long as unchanged stretches are longer than the space
//! between samples: a 2,000,000th of the file.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};
use std::os::unix::fs::FileExt;

use serde::{Deserialize, Serialize};

use crate::source::damaged;

/// The bytes of a sample, and so of the shortest match.
const SAMPLE_BYTES: usize = 32;

/// The most samples. Their table has twice as many slots of eight bytes: 32 MiB.
const MAX_SAMPLES: u64 = 1 << 21;

/// The bytes of the new file that are compared at once.
const BLOCK_BYTES: u64 = 1 << 20;

/// The bytes of the old file that are read at once.
const CACHE_BYTES: u64 = 16 << 10;

/// New bytes, and then bytes of the old file. A difference has a list of steps for each block,
/// after its length in four little-endian bytes.
#[derive(Serialize, Deserialize)]
struct Step<'a> {
    new: &'a [u8],
    /// How far the copy begins behind the end of the last one, apart from the new bytes since.
    shift: i64,
    copied: u64,
}

/// The old file.
struct Old<'a> {
    file: &'a File,
    length: u64,
    cached_from: u64,
    cached: Vec<u8>,
    /// The offset that corresponds to the next byte of the new file, if nothing has moved.
    next: u64,
}

struct Samples {
    spacing: u64,
    slots: Vec<Slot>,
}

#[derive(Clone, Copy, Default)]
struct Slot {
    /// The number of the sample from 1, or 0.
    number: u32,
    /// The half of its hash that has not chosen the slot.
    check: u32,
}

/// A function that learns how many bytes a block of the new file has.
pub type Progress<'a> = &'a dyn Fn(u64) -> io::Result<()>;

/// Writes the difference of `new` from `old`.
pub fn encode(old: &File, mut new: &File, output: &File, progress: Progress) -> io::Result<()> {
    let mut old = Old::new(old)?;
    let samples = Samples::of(&mut old)?;
    let mut output = BufWriter::new(output);
    let mut block = Vec::new();
    new.rewind()?;
    while new.take(BLOCK_BYTES).read_to_end(&mut block)? > 0 {
        let steps = postcard::to_vec(&compare(&mut old, &samples, &block)?);
        let steps = steps.map_err(io::Error::other)?;
        output.write_all(&(steps.len() as u32).to_le_bytes())?;
        output.write_all(&steps)?;
        progress(block.len() as u64)?;
        block.clear();
    }
    output.flush()
}

/// Writes the file that has this difference from `old`.
pub fn apply(
    old: &File,
    mut delta: &File,
    mut output: &File,
    progress: Progress,
) -> io::Result<()> {
    let mut old = Old::new(old)?;
    delta.rewind()?;
    let mut delta = BufReader::new(delta);
    while !delta.fill_buf()?.is_empty() {
        let mut length = [0; 4];
        delta.read_exact(&mut length)?;
        let mut steps = Vec::new();
        delta.by_ref().take(u32::from_le_bytes(length).into()).read_to_end(&mut steps)?;
        let mut block = Vec::new();
        for step in postcard::from_bytes::<Vec<Step>>(&steps).map_err(|_| damaged())? {
            block.extend(step.new);
            let from = old.next.wrapping_add(step.new.len() as u64).wrapping_add_signed(step.shift);
            let length = step.copied.min(BLOCK_BYTES.saturating_sub(block.len() as u64));
            let copied = old.read(from, length)?;
            if copied.len() as u64 != step.copied {
                return Err(damaged());
            }
            block.extend(copied);
            old.next = from + step.copied;
        }
        output.write_all(&block)?;
        progress(block.len() as u64)?;
    }
    Ok(())
}

fn compare<'a>(old: &mut Old, samples: &Samples, block: &'a [u8]) -> io::Result<Vec<Step<'a>>> {
    let mut steps = Vec::new();
    let mut unmatched = 0;
    let mut at = 0;
    while let Some(sample) = block[at..].first_chunk() {
        let in_place = old.next + (at - unmatched) as u64;
        let found = match samples.find(sample) {
            _ if old.read(in_place, SAMPLE_BYTES as u64)? == sample => in_place,
            Some(offset) if old.read(offset, SAMPLE_BYTES as u64)? == sample => offset,
            _ => {
                at += 1;
                continue;
            }
        };
        let before = old.agreement_before(found, &block[unmatched..at])?;
        let after = old.agreement_from(found, &block[at..])?;
        steps.push(Step {
            new: &block[unmatched..at - before],
            shift: found.wrapping_sub(in_place) as i64,
            copied: (before + after) as u64,
        });
        old.next = found + after as u64;
        at += after;
        unmatched = at;
    }
    steps.push(Step { new: &block[unmatched..], shift: 0, copied: 0 });
    old.next += (block.len() - unmatched) as u64;
    Ok(steps)
}

impl Old<'_> {
    fn new(file: &File) -> io::Result<Old<'_>> {
        Ok(Old {
            file,
            length: file.metadata()?.len(),
            cached_from: 0,
            cached: Vec::new(),
            next: 0,
        })
    }

    /// Returns that many bytes from an offset, or fewer at the end of the file.
    fn read(&mut self, offset: u64, length: u64) -> io::Result<&[u8]> {
        let length = length.min(self.length.saturating_sub(offset));
        if length == 0 {
            return Ok(&[]);
        }
        let cached_end = self.cached_from + self.cached.len() as u64;
        if offset < self.cached_from || offset + length > cached_end {
            self.cached.resize(length.max(CACHE_BYTES).min(self.length - offset) as usize, 0);
            self.file.read_exact_at(&mut self.cached, offset)?;
            self.cached_from = offset;
        }
        Ok(&self.cached[(offset - self.cached_from) as usize..][..length as usize])
    }

    /// Returns how many of the last bytes of `new` the file has before an offset.
    fn agreement_before(&mut self, offset: u64, new: &[u8]) -> io::Result<usize> {
        let length = offset.min(new.len() as u64);
        let old = self.read(offset - length, length)?;
        Ok(old.iter().rev().zip(new.iter().rev()).take_while(|(old, new)| old == new).count())
    }

    /// Returns how many of the first bytes of `new` the file has from an offset on.
    fn agreement_from(&mut self, offset: u64, new: &[u8]) -> io::Result<usize> {
        let mut agreed = 0;
        for new in new.chunks(CACHE_BYTES as usize / 16) {
            let old = self.read(offset + agreed as u64, new.len() as u64)?;
            if old != new {
                return Ok(agreed + old.iter().zip(new).take_while(|(old, new)| old == new).count());
            }
            agreed += new.len();
        }
        Ok(agreed)
    }
}

impl Samples {
    fn of(old: &mut Old) -> io::Result<Samples> {
        let spacing = old.length.div_ceil(MAX_SAMPLES).max(SAMPLE_BYTES as u64);
        let count = old.length / spacing;
        let slots = vec![Slot::default(); (2 * count as usize).next_power_of_two()];
        let mut samples = Samples { spacing, slots };
        for number in 1..=count {
            let sample = old.read((number - 1) * spacing, SAMPLE_BYTES as u64)?;
            let (slot, check) = samples.locate(sample.first_chunk().expect("It is in the file."));
            samples.slots[slot] = Slot { number: number as u32, check };
        }
        Ok(samples)
    }

    /// Returns the offset of a sample that probably has these bytes.
    fn find(&self, bytes: &[u8; SAMPLE_BYTES]) -> Option<u64> {
        let (slot, check) = self.locate(bytes);
        let slot = self.slots[slot];
        let index = slot.number.checked_sub(1)?;
        (slot.check == check).then(|| u64::from(index) * self.spacing)
    }

    fn locate(&self, bytes: &[u8; SAMPLE_BYTES]) -> (usize, u32) {
        const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
        let mut hash = 0;
        for word in bytes.as_chunks().0 {
            hash = (hash ^ u64::from_le_bytes(*word)).wrapping_mul(GOLDEN_RATIO);
            hash ^= hash >> 32;
        }
        (hash as usize & (self.slots.len() - 1), (hash >> 32) as u32)
    }
}
