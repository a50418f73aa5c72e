//! Reads a file of bbolt, and checks its structure. No page is read twice and no two elements share
//! a byte, so time and memory are linear in the size of any file.

use bytes::Bytes;

use super::{
    BRANCH, BUCKET_HEADER, ELEMENT, IS_BUCKET, LEAF, MAGIC, META_FIELDS, PAGE_HEADER, VERSION,
    meta_checksum,
};
use crate::backup::source::Source;

/// The highest tree that is read. Even with two elements on each page, it would have 2^40 pages.
const MAX_HEIGHT: u32 = 40;

/// The sizes of pages are powers of two with these exponents: from 512 bytes to 16 MiB.
const PAGE_BITS: std::ops::RangeInclusive<u32> = 9..=24;

type Result<T> = std::result::Result<T, String>;

/// An open file.
pub struct Reader<'a> {
    source: &'a Source,
    meta: Meta,
    /// Whether the other meta page is invalid. It may have been the later one.
    pub has_invalid_meta: bool,
    /// Whether each page belongs to a node that was read.
    is_read: Vec<bool>,
}

/// The content of a meta page.
#[derive(Clone, Copy)]
struct Meta {
    transaction: u64,
    page_size: u64,
    root: u64,
    /// The number of pages in use.
    pages: u64,
}

/// An element of a leaf.
struct Element {
    is_bucket: bool,
    key: Bytes,
    value: Bytes,
}

impl<'a> Reader<'a> {
    /// Opens a file. Returns `None` if it has no meta page.
    pub fn open(source: &'a Source) -> Result<Option<Reader<'a>>> {
        let first = Meta::read(source, 0);
        let sizes = PAGE_BITS.map(|bits| 1 << bits);
        let mut sizes = sizes.filter(|size| first.is_none_or(|meta| meta.page_size == *size));
        let second = sizes.find_map(|size| Meta::read(source, size));
        let Some(meta) = [second, first].into_iter().flatten().max_by_key(|it| it.transaction)
        else {
            return Ok(None);
        };
        let (found, expected) = (source.size(), meta.pages.saturating_mul(meta.page_size));
        if found < expected {
            return Err(format!("it is incomplete: it has {found} of {expected} bytes"));
        }
        let has_invalid_meta = first.is_none() || second.is_none();
        let is_read = vec![false; meta.pages as usize];
        Ok(Some(Reader { source, meta, has_invalid_meta, is_read }))
    }

    /// Returns the name of each bucket, with the value that [`Reader::rows`] needs.
    pub fn buckets(&mut self) -> Result<Vec<(Bytes, Bytes)>> {
        let (root, mut buckets) = (self.node(self.meta.root)?, Vec::new());
        self.walk(&root, 0, &mut None, &mut |Element { is_bucket, key, value }| {
            buckets.push((key, value));
            if is_bucket { Ok(()) } else { Err(damaged("the root has a key that is no bucket")) }
        })?;
        Ok(buckets)
    }

    /// Calls `visit` for every key and value of a bucket, in order.
    pub fn rows(
        &mut self,
        bucket: &Bytes,
        mut visit: impl FnMut(Bytes, Bytes) -> Result<()>,
    ) -> Result<()> {
        let root = match u64_at(bucket, 0)? {
            // A small bucket has no page of its own: its leaf follows its header.
            0 => bucket.slice(BUCKET_HEADER.min(bucket.len())..),
            page => self.node(page)?,
        };
        self.walk(&root, 0, &mut None, &mut |element| match element.is_bucket {
            true => Err("it has a bucket within a bucket, which etcd never writes".into()),
            false => visit(element.key, element.value),
        })
    }

    /// Reads the node that begins at a page.
    fn node(&mut self, page: u64) -> Result<Bytes> {
        let Meta { pages, page_size, .. } = self.meta;
        if !(2..pages).contains(&page) {
            return Err(damaged(&format!("page {page} is outside the database")));
        }
        let first = self.source.read(page * page_size, page_size)?;
        if u64_at(&first, 0)? != page {
            return Err(damaged(&format!("page {page} has the content of another one")));
        }
        let count = u64::from(u32_at(&first, 12)?) + 1;
        let is_read = self.is_read.get_mut(page as usize..(page + count) as usize);
        let is_read = is_read.filter(|is_read| !is_read.contains(&true));
        is_read.ok_or_else(|| damaged(&format!("page {page} overlaps another one")))?.fill(true);
        if count == 1 { Ok(first) } else { self.source.read(page * page_size, count * page_size) }
    }

    /// Calls `visit` for every element below a node. `last` is the key before them.
    fn walk(
        &mut self,
        node: &Bytes,
        depth: u32,
        last: &mut Option<Bytes>,
        visit: &mut dyn FnMut(Element) -> Result<()>,
    ) -> Result<()> {
        let (kind, count) = (u16_at(node, 8)?, usize::from(u16_at(node, 10)?));
        let mut elements = (0..count).map(|index| PAGE_HEADER + index * ELEMENT);
        // The keys and values follow the elements without a gap.
        let mut end = PAGE_HEADER + count * ELEMENT;
        let mut take = |start: usize, length: usize| {
            let bytes = node.get(start..start + length).filter(|_| start == end);
            end = start + length;
            bytes.map(|bytes| node.slice_ref(bytes)).ok_or_else(|| damaged("a key is misplaced"))
        };
        let size_at = |at| u32_at(node, at).map(|size| size as usize);
        match kind {
            _ if depth > MAX_HEIGHT => Err(damaged("a tree is too high")),
            _ if count == 0 && (depth > 0 || kind == BRANCH) => Err(damaged("a page is empty")),
            BRANCH => elements.try_for_each(|at| {
                take(at + size_at(at)?, size_at(at + 4)?)?;
                let child = self.node(u64_at(node, at + 8)?)?;
                self.walk(&child, depth + 1, last, visit)
            }),
            LEAF => elements.try_for_each(|at| {
                let (start, key_size) = (at + size_at(at + 4)?, size_at(at + 8)?);
                let key = take(start, key_size)?;
                let value = take(start + key_size, size_at(at + 12)?)?;
                if last.replace(key.clone()).is_some_and(|last| last >= key) {
                    return Err(damaged("its keys are not in order"));
                }
                visit(Element { is_bucket: u32_at(node, at)? & IS_BUCKET != 0, key, value })
            }),
            kind => Err(damaged(&format!("a page has the unknown kind {kind}"))),
        }
    }
}

impl Meta {
    /// Reads the meta page at this offset. Returns `None` if it is not valid.
    fn read(source: &Source, offset: u64) -> Option<Meta> {
        let bytes = &source.read(offset + PAGE_HEADER as u64, META_FIELDS as u64 + 8).ok()?;
        let page_size = u64::from(u32_at(bytes, 8).ok()?);
        let is_valid = (u32_at(bytes, 0), u32_at(bytes, 4)) == (Ok(MAGIC), Ok(VERSION))
            && u64_at(bytes, META_FIELDS) == Ok(meta_checksum(&bytes[..META_FIELDS]))
            && PAGE_BITS.map(|bits| 1 << bits).any(|size| size == page_size)
            && (offset == 0 || offset == page_size);
        let [root, pages, transaction] = [16, 40, 48].map(|at| u64_at(bytes, at).ok());
        is_valid.then_some(Meta {
            transaction: transaction?,
            page_size,
            root: root?,
            pages: pages?,
        })
    }
}

fn damaged(what: &str) -> String {
    format!("it is damaged: {what}")
}

fn chunk<const N: usize>(bytes: &[u8], at: usize) -> Result<[u8; N]> {
    let chunk = bytes.get(at..).and_then(<[u8]>::first_chunk);
    chunk.copied().ok_or_else(|| damaged("a page is too short"))
}

fn u16_at(bytes: &[u8], at: usize) -> Result<u16> {
    chunk(bytes, at).map(u16::from_le_bytes)
}

fn u32_at(bytes: &[u8], at: usize) -> Result<u32> {
    chunk(bytes, at).map(u32::from_le_bytes)
}

fn u64_at(bytes: &[u8], at: usize) -> Result<u64> {
    chunk(bytes, at).map(u64::from_le_bytes)
}
