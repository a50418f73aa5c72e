//! Finds ranges of keys that give all reduces about the same amount of work.

use std::io;

use mapreduce::names::{AttemptId, JobId, Stage};
use mapreduce::streaming::keys::Partitioner;
use model::Random;

use super::inputs::InputFile;
use crate::formats::input::Framing;
use crate::plan::{FileSplit, Plan};
use crate::storage::Storage;
use crate::task::context::{Context, LocalJob};
use crate::task::map::run_mapper;
use crate::task::tracker::Tracker;

/// The number of pieces of the input on which the mapper runs. They are evenly spaced.
const PIECES: u64 = 32;

/// The size of a piece in bytes.
const PIECE_SIZE: u64 = 64 << 10;

/// The number of keys that are kept: 50 for each of the most reduces.
const KEPT_KEYS: u64 = 100_000;

/// The bytes that are kept of a key's rank. Any bytes are a valid bound.
const KEPT_BYTES: usize = 256;

/// Runs the mapper on samples in this process, and returns the ranges of its keys.
pub fn find_ranges(plan: &Plan, files: &[InputFile], storage: &Storage) -> io::Result<Partitioner> {
    // A sample may lack what every split has, such as a match of grep. The maps judge exit codes.
    let mut lenient = Plan { checks_exit_code: false, ..plan.clone() };
    if let Framing::CountedLines(_) = plan.extras.input.framing {
        // A piece does not begin with a line.
        lenient.extras.input.framing = Framing::Lines;
    }
    let job = LocalJob::new(lenient, storage.clone(), &std::path::absolute(std::env::temp_dir())?)?;
    let (mut ranks, mut seen, mut random) = (Vec::new(), 0, Random::new(0));
    for (index, piece) in (0..).zip(pieces(files, &plan.extras.input.framing)) {
        let splits = [piece];
        let (id, tracker) = (AttemptId::new(JobId(0), Stage::Map, index, 0), Tracker::default());
        let sampled =
            run_mapper(&Context::new(&job, id, &splits, &tracker)?, &splits, |(key, _)| {
                let mut rank = Vec::new();
                match &plan.order {
                    Some(order) => order.append_rank(key, &mut rank),
                    None => rank.extend(key),
                }
                let rank = rank[..rank.len().min(KEPT_BYTES)].to_vec();
                seen += 1;
                if seen <= KEPT_KEYS {
                    ranks.push(rank);
                } else if let Some(replaced) = ranks.get_mut(random.below(seen) as usize) {
                    *replaced = rank;
                }
                Ok(())
            });
        sampled.map_err(|it| io::Error::other(tracker.describe(format!("cannot sample: {it}"))))?;
    }
    Ok(Partitioner::from_sample(ranks, plan.reduces))
}

fn pieces(files: &[InputFile], framing: &Framing) -> Vec<FileSplit> {
    let total: u64 = files.iter().map(|file| file.length).sum();
    let (step, mut next, mut pieces) = (total.div_ceil(PIECES).max(1), 0, Vec::new());
    for file @ InputFile { location, length, identity, .. } in files {
        let is_splittable = file.is_splittable(framing);
        let mut count = 0;
        let mut add = |range| {
            pieces.push(FileSplit {
                file: location.clone(),
                file_length: *length,
                identity: *identity,
                range: Some(range),
                fingerprint: None,
            })
        };
        while next < *length {
            if is_splittable {
                add(next..next + step.min(PIECE_SIZE));
            }
            (next, count) = (next + step, count + 1);
        }
        // Any other file can only be read from its start.
        if !is_splittable && count > 0 {
            add(0..count * PIECE_SIZE);
        }
        next -= length;
    }
    pieces
}
