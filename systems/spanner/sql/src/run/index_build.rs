//! Sorts the entries of a new index, and packs them.
//!
//! The buffer, the commit and the logs pass the packed blocks on, and never handle a single entry.

use std::hint::black_box;

use spanner_keys::{KeyWrite, Packed, Packer};
use spanner_values::{Result, Value};

use super::SessionState;
use super::backfill::MOST_BUFFERED_BYTES;
use crate::INDEX_PREFIX_BYTES;
use crate::catalog::index_prefix;
use crate::logical::Rules;
use crate::store::{Entry, PAGE_ROWS, WRITE_BYTES};

/// The entries that are sorted without a pause.
const RUN_ENTRIES: usize = 64 * PAGE_ROWS;

/// The size at which a block ends, as the map counts it. With a further entry of two keys of 16 KiB
/// it still fits into a piece of a commit, which has 256 KiB.
const BLOCK_BYTES: usize = 220 << 10;

/// The place of an entry among the unsorted bytes: its key, and then the key of its row.
#[derive(Clone, Copy)]
struct Place {
    /// The first bytes after the index's prefix, which decide most comparisons.
    head: u128,
    start: usize,
    key_bytes: u32,
    value_bytes: u32,
}

impl Place {
    /// Appends an entry whose key has two parts, and returns its place.
    fn append(key: [&[u8]; 2], row_key: &[u8], bytes: &mut Vec<u8>) -> Place {
        let start = bytes.len();
        key.iter().for_each(|part| bytes.extend_from_slice(part));
        let mut head = [0; size_of::<u128>()];
        for (place, byte) in head.iter_mut().zip(&bytes[start + INDEX_PREFIX_BYTES..]) {
            *place = *byte;
        }
        let key_bytes = (bytes.len() - start) as u32;
        bytes.extend_from_slice(row_key);
        Place {
            head: u128::from_be_bytes(head),
            start,
            key_bytes,
            value_bytes: row_key.len() as u32,
        }
    }

    fn key(self, bytes: &[u8]) -> &[u8] {
        &bytes[self.start..][..self.key_bytes as usize]
    }

    fn row_key(self, bytes: &[u8]) -> &[u8] {
        &bytes[self.start + self.key_bytes as usize..][..self.value_bytes as usize]
    }
}

impl SessionState {
    /// Fills an index that was just cleared, and returns whether it has. It frees the rows first,
    /// so that the entries reuse their memory. It leaves an index with duplicates or with deferred
    /// checks to the caller, which goes row by row.
    pub async fn write_sorted_index(
        &mut self,
        rules: &Rules,
        position: usize,
        rows: &mut Vec<Entry>,
    ) -> Result<bool> {
        if rules.indexes[position].is_deferrable {
            return Ok(false);
        }
        let Some((bytes, mut places)) = self.unsorted_entries(rules, position, rows).await? else {
            return Ok(false);
        };
        let order = |a: &Place, b: &Place| {
            a.head.cmp(&b.head).then_with(|| a.key(&bytes).cmp(b.key(&bytes)))
        };
        for run in places.chunks_mut(RUN_ENTRIES) {
            run.sort_unstable_by(order);
            self.tick(run.len()).await?;
        }
        places.sort_by(order);
        if places.windows(2).any(|pair| order(&pair[0], &pair[1]).is_eq()) {
            return Ok(false);
        }
        *rows = Vec::new();
        let blocks = self.pack_entries(&bytes, &places).await?;
        drop((bytes, places));
        self.write_blocks(rules, position, blocks).await?;
        Ok(true)
    }

    async fn pack_entries(&mut self, bytes: &[u8], places: &[Place]) -> Result<Vec<Packed>> {
        let mut blocks = Vec::new();
        let mut packer = Packer::default();
        let mut size = 0;
        for places in places.chunks(self.transaction.page_rows()) {
            // The entries are scattered. This short loop lets their cache misses overlap.
            black_box(places.iter().fold(0, |all, place| all | bytes[place.start]));
            for place in places {
                let (key, row_key) = (place.key(bytes), place.row_key(bytes));
                packer.push(KeyWrite { key, value: Some(row_key), is_insert: false });
                size += WRITE_BYTES + key.len() + row_key.len();
                if size >= BLOCK_BYTES {
                    blocks.extend(packer.finish());
                    size = 0;
                }
            }
            self.tick(places.len()).await?;
        }
        blocks.extend(packer.finish());
        Ok(blocks)
    }

    /// Gives the entries to the buffer. They stay packed unless it would soon move them to a file,
    /// or they are so few that they should share a piece of the commit with the definition.
    async fn write_blocks(
        &mut self,
        rules: &Rules,
        position: usize,
        blocks: Vec<Packed>,
    ) -> Result<()> {
        let buffer = &self.transaction.buffer;
        let is_temporary = self.transaction.snapshot.catalog.is_temporary(&rules.table.properties);
        let count: usize = blocks.iter().map(|block| block.summary().count).sum();
        let are_many = count >= self.transaction.page_rows();
        if are_many && !is_temporary && buffer.may_pack(&blocks, self.spill_limit()) {
            let prefix = index_prefix(rules.table.oid, rules.indexes[position].number);
            return self.transaction.buffer.write_packed(&prefix, blocks);
        }
        for block in blocks {
            for (key, row_key) in block.unpack().into_shared(|key, row_key, _| (key, row_key)) {
                self.transaction.buffer.write(key, row_key, false)?;
                self.relieve_buffer().await?;
                self.tick(1).await?;
            }
        }
        Ok(())
    }

    /// Returns the entries in the order of their rows, unless they are too large.
    async fn unsorted_entries(
        &mut self,
        rules: &Rules,
        position: usize,
        rows: &[Entry],
    ) -> Result<Option<(Vec<u8>, Vec<Place>)>> {
        let columns = &rules.table.columns;
        let index = &rules.indexes[position];
        let mut is_needed = vec![false; columns.len()];
        for column in index.columns() {
            is_needed[column] = true;
        }
        let mut row = vec![Value::Null; columns.len()];
        let limit = self.transaction.database.limits.transaction_bytes.min(2 * MOST_BUFFERED_BYTES);
        let mut bytes = Vec::new();
        let mut places = Vec::with_capacity(rows.len());
        for entry @ (row_key, _) in rows {
            self.tick(1).await?;
            row.fill(Value::Null);
            self.decode_row(&rules.table, entry, |column| is_needed[column], &mut row).await?;
            if let Some((key, is_unique)) = self.index_key(rules, index, &row)? {
                let suffix = if is_unique { &[] } else { &row_key[INDEX_PREFIX_BYTES..] };
                places.push(Place::append([&key, suffix], row_key, &mut bytes));
            }
            let postings = self.postings(rules, index, row_key, &row)?;
            places
                .extend(postings.iter().map(|key| Place::append([key, &[]], row_key, &mut bytes)));
            self.tick(postings.len()).await?;
            if bytes.len() > limit {
                return Ok(None);
            }
        }
        Ok(Some((bytes, places)))
    }
}
