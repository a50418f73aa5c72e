//! Benchmarks, their contenders and their sizes.

pub mod counts;
mod samples;

use std::ops::RangeInclusive;
use std::path::PathBuf;

use anyhow::Result;
use clap::{Args, value_parser};
use regex_lite::Regex;

pub use samples::Samples;

/// A figure from fewer rounds is rough.
pub const RELIABLE_ROUNDS: u32 = 3;

/// A rate from shorter rounds is rough.
pub const USUAL_SECONDS: u64 = 5;

const USUAL_WRITES: u64 = 1_000_000;

/// The data of the benchmarks that exceed a server's memory, and its multiple of that memory.
const USUAL_LARGE_MIB: u64 = 3072;
const DATA_PER_MEMORY: u64 = 12;

/// The bounds of that memory. Bigtable refuses less.
const MEMORY_MIB: RangeInclusive<u64> = 16..=256;

/// A benchmark of a system.
pub struct Benchmark {
    pub name: &'static str,
    /// One line for the help text.
    pub about: &'static str,
    /// Whether the peer takes part. Some benchmarks use what only Synod has.
    pub has_peer: bool,
    /// Measures every contender once.
    pub round: fn(&Round, &mut Samples) -> Result<()>,
}

/// What one round measures.
pub struct Round<'a> {
    /// The servers, in the order in which they take their turns.
    pub contenders: Vec<&'a Contender>,
    /// The program that generates the load for all of them.
    pub generator: &'a PathBuf,
    pub size: &'a Size,
    /// Whether the user wants no other product. It concerns a benchmark that starts its own.
    pub no_peer: bool,
}

/// A server that is measured.
pub struct Contender {
    /// The title of its column.
    pub name: &'static str,
    pub program: PathBuf,
    /// Whether it is the other product, and no build of Synod.
    pub is_peer: bool,
}

/// How much a round measures.
#[derive(Args)]
pub struct Size {
    /// How long each rate is measured, after one second that does not count
    #[arg(long, default_value_t = USUAL_SECONDS, value_parser = value_parser!(u64).range(1..))]
    pub seconds: u64,
    /// Measure only the rates whose names match this regular expression
    #[arg(long, value_name = "REGEX", value_parser = Regex::new)]
    pub points: Option<Regex>,
    /// The number of writes in the benchmarks that fill a store
    #[arg(long, default_value_t = USUAL_WRITES, value_parser = value_parser!(u64).range(1..))]
    pub writes: u64,
    /// The MiB of data in the benchmarks that write much: 4096 for GFS, 1024 for MapReduce, and
    /// 3072 for Bigtable, Spanner and Dynamo
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    pub mib: Option<u64>,
}

impl Size {
    /// Returns whether a rate is to be measured.
    pub fn includes(&self, point: &str) -> bool {
        self.points.as_ref().is_none_or(|points| points.is_match(point))
    }

    /// Returns the MiB of data in a benchmark that exceeds a server's memory.
    pub fn large_mib(&self) -> u64 {
        self.mib.unwrap_or(USUAL_LARGE_MIB)
    }

    /// Returns the MiB of memory that each server gets for that data.
    pub fn memory_mib(&self) -> u64 {
        (self.large_mib() / DATA_PER_MEMORY).clamp(*MEMORY_MIB.start(), *MEMORY_MIB.end())
    }

    /// Returns the flags that differ from their defaults, each after a space.
    pub fn flags(&self) -> String {
        let mut flags = String::new();
        if self.seconds != USUAL_SECONDS {
            flags += &format!(" --seconds {}", self.seconds);
        }
        if self.writes != USUAL_WRITES {
            flags += &format!(" --writes {}", self.writes);
        }
        if let Some(mib) = self.mib {
            flags += &format!(" --mib {mib}");
        }
        if let Some(points) = &self.points {
            flags += &format!(" --points '{points}'");
        }
        flags
    }
}

/// Returns the line above a table, which says how far its figures can be trusted.
pub fn caption(rounds: u16) -> String {
    let basis = match rounds {
        1 => "A single round".to_string(),
        _ => format!("Medians of {rounds} rounds"),
    };
    let is_rough = u32::from(rounds) < RELIABLE_ROUNDS;
    let warning = if is_rough { ", so the figures are rough" } else { "" };
    format!("*{basis}{warning}.*")
}

/// Returns a number with its noun, such as `1 node` or `1,000 nodes`.
pub fn counted(number: u64, noun: &str) -> String {
    let ending = if number == 1 { "" } else { "s" };
    format!("{} {noun}{ending}", grouped(number, ','))
}

/// Returns a number with a separator between thousands.
pub fn grouped(number: u64, separator: char) -> String {
    match number {
        0..1000 => number.to_string(),
        _ => format!("{}{separator}{:03}", grouped(number / 1000, separator), number % 1000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fewer_than_three_rounds_are_called_rough() {
        assert_eq!(caption(1), "*A single round, so the figures are rough.*");
        assert_eq!(caption(2), "*Medians of 2 rounds, so the figures are rough.*");
        assert_eq!(caption(3), "*Medians of 3 rounds.*");
    }
}
