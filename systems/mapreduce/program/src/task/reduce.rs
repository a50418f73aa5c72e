//! A reduce: it merges the runs of its partition, and runs the reducer on them.

use std::io;

use mapreduce::streaming::record::Record;

use super::aggregate::Aggregator;
use super::context::Context;
use super::output::Output;
use super::program::{self, Feed};
use super::runs::{Run, RunWriter, merge};
use crate::extras::BuiltInReducer;

/// The number of bytes between two reports of progress.
const REPORT_INTERVAL: u64 = 256 << 10;

/// Writes the part of a partition whose runs are on this worker's disk.
pub fn run(context: &Context<'_>, mut runs: Vec<Run>) -> io::Result<()> {
    let (plan, mut output) = (context.plan, Output::new(context, None));
    while runs.len() > plan.fan_in {
        runs = merge_once(context, &runs)?;
    }
    match (&plan.reducer, &plan.extras.reducer) {
        (None, None) => read(context, &runs, |record| output.write((record.key, record.value)))?,
        (None, Some(BuiltInReducer::Aggregate)) => {
            let mut aggregator = Aggregator::reducer();
            let mut emit = |pair: (&[u8], &[u8])| output.write(pair);
            read(context, &runs, |record| aggregator.add(record, &mut emit))?;
            aggregator.finish(&mut emit)?;
        }
        (None, Some(BuiltInReducer::Select(selection))) => read(context, &runs, |record| {
            match selection.select(&[record.key, selection.separator(), record.value].concat()) {
                (Some(key), Some(value)) => output.write((&key, &value)),
                (Some(text), None) | (None, Some(text)) => output.write_key(&text),
                (None, None) => Ok(()),
            }
        })?,
        (Some(reducer), _) => {
            let fill = |feed: &mut Feed<'_>| {
                read(context, &runs, |record| feed.write_record(plan, record))
            };
            program::run(context, ("reducer", reducer), fill, |line| match runs.is_empty() {
                // Hadoop discards what a reducer prints without any input.
                true => Ok(()),
                false => output.write(plan.reduce_fields.divide(line)),
            })?;
        }
    }
    output.close("Reduce output records")
}

/// Merges neighbouring runs, but no more than needed to bring their number down to the fan-in.
fn merge_once(context: &Context<'_>, mut runs: &[Run]) -> io::Result<Vec<Run>> {
    let (fan_in, mut merged) = (context.plan.fan_in, Vec::new());
    while merged.len() + runs.len() > fan_in && runs.len() > 1 {
        let needed = merged.len() + runs.len() - fan_in + 1;
        let (group, rest) = runs.split_at(needed.min(fan_in).min(runs.len()));
        let mut writer = RunWriter::new(context.job.folder())?;
        merge(group, context.plan.memory, |_, encoded| {
            writer.write(encoded).and_then(|()| context.tracker.advance())
        })?;
        merged.push(Run { extent: writer.end_run()?, file: writer.file(), origin: None });
        runs = rest;
    }
    Ok([&merged, runs].concat())
}

fn read(
    context: &Context<'_>,
    runs: &[Run],
    mut take: impl FnMut(Record<'_>) -> io::Result<()>,
) -> io::Result<()> {
    let total = runs.iter().map(|run| run.extent.length).sum();
    let (mut records, mut bytes, mut reported) = (0, 0, 0);
    let mut groups = 0;
    let mut last = Vec::new();
    merge(runs, context.plan.memory, |record, encoded| {
        if groups == 0 || last != record.order() {
            groups += 1;
            record.order().clone_into(&mut last);
        }
        (records, bytes) = (records + 1, bytes + encoded.len() as u64);
        if bytes - reported >= REPORT_INTERVAL {
            context.tracker.advance_to(bytes, total)?;
            reported = bytes;
        }
        take(record)
    })?;
    context.tracker.count("Reduce input groups", groups);
    context.tracker.count("Reduce input records", records);
    context.tracker.count("Reduce shuffle bytes", total);
    context.tracker.advance_to(1, 1)
}
