//! A map: it runs the mapper on a split, and sorts what that prints into runs.

use std::io;

use mapreduce::streaming::buffer::SortBuffer;
use mapreduce::streaming::record::Record;
use node::request_queue::lock;

use super::aggregate::Aggregator;
use super::context::Context;
use super::input::{feed_split, read_split, read_types};
use super::output::Output;
use super::program::{self, Feed};
use super::runs::{Extent, MapOutput, RunWriter};
use crate::extras::{BuiltInMapper, BuiltInReducer};
use crate::formats::input::Shown;
use crate::plan::{FileSplit, Plan};

const OUTPUT_RECORDS: &str = "Map output records";

/// Records in memory.
struct Collector {
    buffer: SortBuffer,
    rank: Vec<u8>,
    /// The number of records since the last spill.
    count: u64,
}

/// The runs of a map on the disk.
struct Spills {
    writer: RunWriter,
    extents: Vec<(u16, Extent)>,
}

pub fn run(context: &Context<'_>, splits: &[FileSplit]) -> io::Result<()> {
    let plan = context.plan;
    if plan.reduces == 0 {
        let copied = read_types(context, splits)?;
        let mut output = Output::new(context, copied);
        run_mapper(context, splits, |pair| match copied {
            Some(types) => output.copy(types, pair),
            None => output.write(pair),
        })?;
        return output.close(OUTPUT_RECORDS);
    }
    let mut spills = Spills { writer: RunWriter::new(context.job.folder())?, extents: Vec::new() };
    let combines =
        plan.combiner.is_some() || plan.extras.reducer == Some(BuiltInReducer::Aggregate);
    let for_combiner = if combines { plan.memory / 4 } else { 0 };
    let (mut mapped, mut combined) =
        (Collector::new(plan.memory - for_combiner), Collector::new(for_combiner));
    let mut spill = |full: &mut Collector| {
        context.tracker.count(OUTPUT_RECORDS, full.count);
        match combines {
            true => combine(context, full, &mut combined, &mut spills),
            false => spills.write(context, full),
        }
    };
    run_mapper(context, splits, |pair| mapped.collect(plan, None, pair, &mut spill))?;
    spill(&mut mapped)?;
    let output = MapOutput::new(spills.writer.file(), spills.extents);
    lock(&context.job.outputs).insert(context.id, output.into());
    Ok(())
}

/// Runs the mapper, and passes on each key with its value.
pub fn run_mapper(
    context: &Context<'_>,
    splits: &[FileSplit],
    mut take: impl FnMut((&[u8], &[u8])) -> io::Result<()>,
) -> io::Result<()> {
    let plan = context.plan;
    let Some(built_in) = &plan.extras.mapper else {
        let fill = |feed: &mut Feed<'_>| {
            splits.iter().try_for_each(|split| feed_split(context, split, feed))
        };
        let command = ("mapper", &plan.mapper[..]);
        return program::run(context, command, fill, |line| take(plan.map_fields.divide(line)));
    };
    let mut map = |(key, value): (&[u8], &[u8])| {
        let BuiltInMapper::Select(selection) = built_in else { return take((key, value)) };
        // Hadoop puts nothing between a key and its value here.
        let key = if plan.extras.input.shown == Shown::Value { &[] } else { key };
        match selection.select(&[key, value].concat()) {
            (Some(key), value) => take((&key, &value.unwrap_or_default())),
            (None, value) => take((&value.unwrap_or_default(), b"")),
        }
    };
    splits.iter().try_for_each(|split| read_split(context, split, &mut map))
}

/// Runs the combiner on each partition of a full buffer. Its output stays in that partition,
/// whatever keys it has, and is sorted again.
fn combine(
    context: &Context<'_>,
    full: &mut Collector,
    combined: &mut Collector,
    spills: &mut Spills,
) -> io::Result<()> {
    let plan = context.plan;
    if full.buffer.is_empty() {
        return Ok(());
    }
    full.buffer.sort();
    let mut spill = |it: &mut Collector| {
        context.tracker.count("Combine output records", it.count);
        spills.write(context, it)
    };
    for partition in full.buffer.partitions() {
        let mut emit =
            |pair: (&[u8], &[u8])| combined.collect(plan, Some(partition), pair, &mut spill);
        if let Some(combiner) = &plan.combiner {
            let fill = |feed: &mut Feed<'_>| {
                full.buffer.each_in(partition, |record| feed.write_record(plan, record))
            };
            let take = |line: &[u8]| emit(plan.reduce_fields.divide(line));
            program::run(context, ("combiner", combiner), fill, take)?;
        } else {
            let mut aggregator = Aggregator::combiner();
            full.buffer.each_in(partition, |record| aggregator.add(record, &mut emit))?;
            aggregator.finish(&mut emit)?;
        }
    }
    context.tracker.count("Combine input records", full.clear());
    spill(combined)
}

impl Collector {
    fn new(memory: usize) -> Collector {
        Collector { buffer: SortBuffer::new(memory), rank: Vec::new(), count: 0 }
    }

    /// Adds a record to a partition, or else to that of its key. `spill` empties a full buffer.
    #[inline]
    fn collect(
        &mut self,
        plan: &Plan,
        partition: Option<u16>,
        (key, value): (&[u8], &[u8]),
        spill: &mut impl FnMut(&mut Collector) -> io::Result<()>,
    ) -> io::Result<()> {
        if let Some(order) = &plan.order {
            self.rank.clear();
            order.append_rank(key, &mut self.rank);
        }
        if !self.buffer.has_room(&Record { rank: &self.rank, key, value }) {
            spill(self)?;
        }
        let record = Record { rank: &self.rank, key, value };
        let partition = partition.unwrap_or_else(|| {
            plan.partitioner.partition(key, record.order(), plan.reduces) as u16
        });
        self.buffer.push(partition, record);
        self.count += 1;
        Ok(())
    }

    /// Empties the buffer, and returns the number of its records.
    fn clear(&mut self) -> u64 {
        self.buffer.clear();
        std::mem::take(&mut self.count)
    }
}

impl Spills {
    /// Moves the records of a buffer to the disk, as one run for each partition.
    fn write(&mut self, context: &Context<'_>, full: &mut Collector) -> io::Result<()> {
        full.buffer.sort();
        let mut open = None;
        full.buffer.each(|partition, _, encoded| {
            if let Some(ended) = open.replace(partition).filter(|it| *it != partition) {
                self.extents.push((ended, self.writer.end_run()?));
            }
            self.writer.write(encoded)
        })?;
        if let Some(last) = open {
            self.extents.push((last, self.writer.end_run()?));
            context.tracker.count("Spills", 1);
        }
        full.clear();
        context.tracker.advance()
    }
}
