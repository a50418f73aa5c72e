//! Finds the keys of rows in inverted indexes.
//!
//! A search reads the entries of all its terms side by side, twice as many in each round. It stops
//! once the terms that it has read to their ends leave few candidates, so a common word beside a
//! rare one costs little.
//!
//! The candidates depend only on spans that it has read to their ends. In a serializable
//! transaction those are then locked, so no other row can begin to match.

use bytes::Bytes;
use spanner_keys::Lock;
use spanner_values::{Need, Result, Value};

use super::Context;
use super::postings::term_prefix;
use super::scan::{CALL_ROWS, CALL_WORK, CURSOR_BYTES, is_data_error};
use crate::plan::{InvertedScan, Scan};
use crate::store::{Access, Cursor, prefix_span};

/// The entries of each term that the first round reads.
const FIRST_ENTRIES: usize = 64;

/// The cost of reading and testing a row, in entries.
const ROW_COST: usize = 8;

/// The cost of reading a row by its key, in rows of a plain scan.
const LOOKUP_COST: usize = 2;

/// A search takes at most a quarter of the statement's memory.
const MEMORY_SHARE: usize = 4;

/// A [`Need`] whose terms are numbered.
enum Node {
    Term(usize),
    AtLeast(usize, Vec<Node>),
}

/// The read of each term, and the keys of the rows that it has found so far.
#[derive(Default)]
struct Terms {
    cursors: Vec<Cursor>,
    rows: Vec<Vec<Bytes>>,
}

impl Terms {
    fn add(&mut self, need: Need, prefix_of: &dyn Fn(&[u8]) -> Vec<u8>) -> Node {
        match need {
            Need::Term(term) => {
                self.cursors.push(Cursor::scan(prefix_span(&prefix_of(&term)), false, None));
                self.rows.push(Vec::new());
                Node::Term(self.rows.len() - 1)
            }
            Need::AtLeast(count, parts) => {
                Node::AtLeast(count, parts.into_iter().map(|it| self.add(it, prefix_of)).collect())
            }
        }
    }

    /// Returns the different rows that may pass a condition in their order, unless any row may.
    fn candidates(&self, node: &Node) -> Option<Vec<&Bytes>> {
        let (mut rows, count) = match node {
            Node::Term(term) if self.cursors[*term].is_done() => {
                (Vec::from_iter(&self.rows[*term]), 1)
            }
            Node::Term(_) => return None,
            Node::AtLeast(count, parts) => {
                let known = Vec::from_iter(parts.iter().filter_map(|it| self.candidates(it)));
                let unknown = parts.len() - known.len();
                if unknown >= *count {
                    return None;
                }
                (known.concat(), count - unknown)
            }
        };
        rows.sort();
        Some(rows.chunk_by(|a, b| a == b).filter(|it| it.len() >= count).map(|it| it[0]).collect())
    }
}

impl Context {
    /// Returns the reads of all rows of a table that may pass a search. It gives up if the operands
    /// rule out no row, if its fallback is cheaper, or if there are too many entries.
    pub(super) async fn inverted_cursors(
        &mut self,
        scan: &Scan,
        (table, search): (u32, &InvertedScan),
        row: &[Value],
    ) -> Result<Option<Vec<Cursor>>> {
        let mut terms = Terms::default();
        let mut parts = Vec::new();
        for it in &search.conditions {
            let operand = match self.evaluate(std::slice::from_ref(&it.operand), row).await {
                // The predicate fails in its turn, if a row gets that far.
                Err(error) if is_data_error(&error) => continue,
                values => values?.remove(0),
            };
            let need = it.class.need(it.test, &operand, &self.environment);
            if !need.is_trivial() {
                parts.push(terms.add(need, &|term| term_prefix(table, &it.index, it.place, term)));
            }
        }
        if parts.is_empty() {
            return Ok(None);
        }
        let root = Node::AtLeast(parts.len(), parts);
        let limit = self.transaction.database.limits.statement_bytes / MEMORY_SHARE;
        let mut memory = self.transaction.database.budget(limit);
        let most_rows = search
            .fallback_cost
            .map_or(usize::MAX, |it| it as usize / LOOKUP_COST)
            .max(FIRST_ENTRIES);
        let mut quota = FIRST_ENTRIES;
        loop {
            let mut is_full = false;
            let mut read = 0;
            while read < quota && !is_full && !terms.cursors.iter().all(Cursor::is_done) {
                let open = terms.cursors.iter().filter(|it| !it.is_done()).count();
                let each =
                    (quota - read).min(CALL_ROWS / open).clamp(1, self.transaction.page_rows());
                is_full = memory.take(self.read_terms(scan, &mut terms, each).await?).is_err();
                read += each;
            }
            let is_last = is_full || quota / ROW_COST > most_rows;
            quota *= 2;
            let open = terms.cursors.iter().filter(|it| !it.is_done()).count();
            match terms.candidates(&root) {
                Some(rows) if is_last || open == 0 || rows.len() * ROW_COST <= open * quota => {
                    let is_cheaper = rows.len() <= most_rows;
                    return Ok(
                        is_cheaper.then(|| rows.into_iter().cloned().map(Cursor::Key).collect())
                    );
                }
                None if is_last => return Ok(None),
                _ => assert!(open > 0, "All terms together decide a condition."),
            }
        }
    }

    /// Reads a page of each term. Returns the memory that those take.
    async fn read_terms(&mut self, scan: &Scan, terms: &mut Terms, limit: usize) -> Result<usize> {
        // A writer locks its rows, and leaves the terms to the other readers.
        let access = match self.scan_access(scan) {
            Access::Locked(_) => Access::Locked(Lock::Shared),
            Access::Tried(_) => Access::Tried(Lock::Shared),
            other => other,
        };
        self.frame.kept.computed.check_unwritten(&scan.table)?;
        let call = self.transaction.page_rows();
        let mut bytes = 0;
        for (cursors, rows) in terms.cursors.chunks_mut(call).zip(terms.rows.chunks_mut(call)) {
            self.enter_view(scan);
            let pages = self.transaction.fetch(cursors, limit, access).await;
            self.transaction.buffer.set_view(None);
            let mut count = 0;
            for (found, page) in rows.iter_mut().zip(pages?) {
                count += page.len();
                bytes += page.iter().map(|(_, key)| CURSOR_BYTES + key.len()).sum::<usize>();
                found.extend(page.iter().map(|(_, key)| Bytes::copy_from_slice(key)));
            }
            self.frame.kept.work += CALL_WORK + count;
            self.tick(count).await?;
        }
        Ok(bytes)
    }
}
