//! Blocks that are read before a sequential reader asks for them.
//!
//! A block carries the time of change that its file had before the block was read. Every READ asks
//! GFS for the current one, and uses a block only if the two are equal. So a block is never stale.

use alloc::collections::VecDeque;
use core::ops::Range;

use bytes::Bytes;
use gfs_names::FileId;

/// The number of readers that are followed at once. With their windows they hold 80 blocks.
/// With blocks of 1 MiB, a gateway therefore reads at most 80 MiB ahead.
pub const MAX_STREAMS: usize = 16;

/// The number of blocks ahead of a reader. A reader of GFS has as many pieces in flight.
const WINDOW: u64 = 4;

/// The number of reads by which one may arrive early or late. Linux sends them from several
/// threads, and with `nconnect` over several connections.
const MAX_DISPLACEMENT: u64 = 8;

/// The readers, from the one that has waited longest.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ReadAhead(VecDeque<Stream>);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Stream {
    file: FileId,
    /// The bytes from the reader's first read to its furthest one.
    read: Range<u64>,
    /// The number of those that it has skipped. Only these can arrive late: any other read among
    /// them begins a second pass.
    skipped: u64,
    /// The size of its last read.
    step: u32,
    blocks: VecDeque<Block>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Block {
    pub range: Range<u64>,
    /// The request that reads it.
    pub ticket: u64,
    /// The time of change and the bytes, once they have arrived.
    pub content: Option<(u64, Bytes)>,
    /// The number of its bytes that the reader has not asked for.
    unread: u64,
}

impl ReadAhead {
    /// Notes a read, and returns the block that has all of it. It follows at most `max_streams`
    /// readers.
    pub fn begin(
        &mut self,
        file: FileId,
        offset: u64,
        count: u32,
        max_streams: usize,
    ) -> Option<Block> {
        let end = offset.saturating_add(count.into());
        let reach = MAX_DISPLACEMENT * u64::from(count);
        let of_file = self.0.iter().enumerate().filter(|(_, stream)| stream.file == file);
        let fitting = of_file.filter(|(_, it)| offset >= it.read.end || it.skipped >= count.into());
        let nearest = fitting.map(|(index, it)| (it.read.end.abs_diff(offset), index)).min();
        let known = match nearest {
            Some((distance, index)) if distance <= reach => self.0.remove(index),
            _ => None,
        };
        let mut stream = known.unwrap_or_else(|| Stream {
            file,
            read: offset..offset,
            skipped: 0,
            step: count,
            blocks: VecDeque::new(),
        });
        if offset >= stream.read.end {
            stream.skipped += offset - stream.read.end;
        } else {
            stream.skipped -= u64::from(count);
        }
        stream.read = stream.read.start.min(offset)..stream.read.end.max(end);
        stream.step = count;
        let block = stream.blocks.iter().find(|it| it.range.start <= offset && end <= it.range.end);
        let block = block.cloned();
        for it in &mut stream.blocks {
            let overlap = end.min(it.range.end).saturating_sub(offset.max(it.range.start));
            it.unread = it.unread.saturating_sub(overlap);
        }
        let oldest = stream.read.end.saturating_sub(reach);
        stream.blocks.retain(|it| it.unread > 0 && it.range.end > oldest);
        if self.0.len() == max_streams {
            self.0.pop_front();
        }
        self.0.push_back(stream);
        block
    }

    /// Returns the next block for the reader that has read at this offset, and notes the ticket
    /// under which it is read. The window grows with what the reader has read before its last read.
    pub fn next(
        &mut self,
        (file, offset): (FileId, u64),
        length: u64,
        block_size: u32,
        ticket: u64,
    ) -> Option<Range<u64>> {
        let stream = self.0.iter_mut().rfind(|it| it.file == file && it.read.contains(&offset))?;
        let (step, block_size) = (u64::from(stream.step), u64::from(block_size));
        let earlier = (stream.read.end - stream.read.start).saturating_sub(step);
        let window = WINDOW.min(4 * earlier.min(block_size) / block_size);
        let start = stream.blocks.back().map_or(0, |last| last.range.end).max(stream.read.end);
        if stream.blocks.len() as u64 >= window || start >= length || step == 0 {
            return None;
        }
        // A reader that keeps its step never crosses the end of a block.
        let range = start..start + (block_size / step).max(1) * step;
        let unread = range.end.min(length) - start;
        stream.blocks.push_back(Block { range: range.clone(), ticket, content: None, unread });
        Some(range)
    }

    /// Stores the content of a block. Without one, the block is dropped.
    pub fn arrive(&mut self, ticket: u64, content: Option<&(u64, Bytes)>) {
        for blocks in self.0.iter_mut().map(|stream| &mut stream.blocks) {
            blocks.retain(|block| block.ticket != ticket || content.is_some());
            let found = blocks.iter_mut().filter(|block| block.ticket == ticket);
            found.for_each(|block| block.content = content.cloned());
        }
    }

    /// Forgets the readers of a file that has changed.
    pub fn forget(&mut self, file: FileId) {
        self.0.retain(|stream| stream.file != file);
    }

    /// Returns the bytes of the blocks that have arrived.
    pub fn bytes(&self) -> usize {
        let blocks = self.0.iter().flat_map(|stream| &stream.blocks);
        blocks.filter_map(|block| block.content.as_ref()).map(|it| it.1.len()).sum()
    }
}

impl Block {
    /// Returns the time of change, and the bytes of a read within the block.
    pub fn slice(&self, offset: u64, count: u32) -> Option<(u64, Bytes)> {
        let end = offset.saturating_add(count.into());
        assert!(
            self.range.start <= offset && end <= self.range.end,
            "The block has all of a read."
        );
        let (changed, bytes) = self.content.as_ref()?;
        let start = ((offset - self.range.start) as usize).min(bytes.len());
        Some((*changed, bytes.slice(start..bytes.len().min(start + count as usize))))
    }
}
