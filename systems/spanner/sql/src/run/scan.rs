//! Reads a table through an index.

use std::collections::{BTreeMap, HashSet, VecDeque};

use bytes::Bytes;
use spanner_keys::Span;
use spanner_syntax::ast::{LockStrength, LockWait};
use spanner_values::stored::{ABSENT, encode_key, has_pointers};
use spanner_values::{Comparison, Error, Expr, Result, Row, Value, error, like_prefix};

use super::entry_filter::make_covered_rows;
use super::last_reads::Read;
use super::rows::is_row_key;
use super::{Context, Operator, null_row};
use crate::catalog::{Table, index_prefix};
use crate::plan::{Bound, KeyValue, Partitions, Path, Scan};
use crate::store::{
    Access, Cursor, Entry, Mode, PAGE_ROWS, ReadAhead, after_prefix, encode_filter, is_summary,
    key_lock,
};

/// The most rows that the cursors of one call ask for together.
pub(super) const CALL_ROWS: usize = 16 * PAGE_ROWS;

/// The costs of a call and of each read in it, in rows of a plain scan.
pub(super) const CALL_WORK: usize = 32;
const READ_WORK: usize = 2;

/// The pages that a scan reads with ordinary calls. Its reader has then chosen its filter.
const PLAIN_PAGES: usize = 2;

/// The memory of a cursor, and that of a key in a set besides its bytes.
pub(super) const CURSOR_BYTES: usize = 200;
const SEEN_KEY_BYTES: usize = 64;

#[derive(Default)]
pub struct ScanState {
    pub(super) cursors: VecDeque<Cursor>,
    /// The summaries that replicas have sent in place of rows.
    pub(super) summaries: Vec<Bytes>,
    /// The stored rows that wait because some have large values. Few are decoded at a time.
    pub(super) waiting: VecDeque<Entry>,
    /// The rows read so far. Each page is at least as large, so a long scan needs few calls.
    count: usize,
    /// In a union, the number of arms that have begun, and the keys of their rows so far.
    arms: usize,
    seen: HashSet<Bytes>,
    /// A further predicate for the replicas or a system table, until the scan begins.
    pub(super) first_predicate: Option<Expr>,
    /// Rows that its reader has given back. Only the scan's columns may have values.
    pub(super) spare: Vec<Row>,
    /// The whole pages that it has asked for.
    pages: usize,
    ahead: Option<Box<ReadAhead>>,
    /// Whether it belongs to a probe, whose next run may ask for the same rows.
    pub(super) is_probe: bool,
    /// What it has read so far, while it may keep that for the next run.
    read: Option<Read>,
}

/// The reads of one index for each row of a batch, which is their owner.
#[derive(Default)]
pub struct Lookups {
    cursors: Vec<Cursor>,
    owners: Vec<usize>,
    pub owner_count: usize,
}

impl Operator {
    pub(super) async fn scan(
        &mut self,
        scan: &Scan,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        if self.scan.waiting.is_empty() {
            self.read_next_pages(scan, context, want).await?;
        }
        if !self.scan.waiting.is_empty() {
            let rows = Box::pin(context.next_large_rows(scan, &mut self.scan.waiting)).await?;
            self.output.extend(rows);
        }
        let ScanState { waiting, cursors, arms, .. } = &self.scan;
        self.is_done = waiting.is_empty() && cursors.is_empty() && *arms == scan.path.arms.len();
        if self.is_done
            && let Some(read) = self.scan.read.take()
            && context.try_to_keep(read.bytes)
        {
            let replaced = context.frame.kept.last_reads.replace(&self.plan, read);
            context.release_kept(replaced);
        }
        Ok(())
    }

    async fn read_next_pages(
        &mut self,
        scan: &Scan,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        let state = &mut self.scan;
        let is_union = !scan.path.arms.is_empty();
        if is_union && state.cursors.is_empty() {
            state.begin_arms(scan, context).await?;
        } else if !self.has_started {
            state.cursors = context.cursors(scan, &scan.path, &[]).await?.into();
            if let Some(predicate) = state.first_predicate.take() {
                state.narrow(scan, &predicate, context);
            }
            if state.is_probe && scan.path.is_secondary() && scan.partitions.is_none() {
                let cursors = Vec::from(std::mem::take(&mut state.cursors));
                if let Some(last) = context.frame.kept.last_reads.find(&self.plan, &cursors) {
                    let page = last.to_vec();
                    context.frame.kept.work += page.len();
                    let rows =
                        context.passing_rows(scan, page, &mut state.waiting, &mut state.spare);
                    self.output = rows.await?.into();
                    return Ok(());
                }
                state.cursors = cursors.clone().into();
                state.read = Some(Read::begin(cursors));
            }
        }
        let path = if is_union { &scan.path.arms[state.arms - 1] } else { &scan.path };
        let limit = want.max(state.count).min(PAGE_ROWS);
        // Several spans at once would mix their rows, and read far more than a LIMIT needs.
        let has_keys = matches!(state.cursors.front(), Some(Cursor::Key(_)));
        let is_batched = has_keys || !path.is_ordered && limit >= context.transaction.page_rows();
        let count = if is_batched { limit } else { 1 }.min(state.cursors.len());
        let each = limit.min(CALL_ROWS / count.max(1));
        state.pages += usize::from(want >= context.transaction.page_rows());
        let mut page_ahead = None;
        if state.pages > PLAIN_PAGES {
            page_ahead = Box::pin(state.read_ahead(scan, context)).await?;
        }
        let cursors = &mut state.cursors.make_contiguous()[..count];
        let pages = match page_ahead {
            Some(page) => vec![page],
            None => context.read(scan, path, cursors, each).await?,
        };
        for mut page in pages {
            state.summaries.extend(page.pop_if(|it| is_summary(it)).map(|it| it.1));
            state.read = state.read.take().and_then(|read| read.with_page(&page));
            if is_union {
                page.retain(|(key, _)| state.seen.insert(key.clone()));
                let bytes = page.iter().map(|(key, _)| SEEN_KEY_BYTES + key.len());
                context.frame.budget.take(bytes.sum())?;
            }
            let rows =
                context.passing_rows(scan, page, &mut state.waiting, &mut state.spare).await?;
            if self.output.is_empty() {
                self.output = rows.into();
            } else {
                self.output.extend(rows);
            }
        }
        state.count += limit;
        let open = Vec::from_iter(state.cursors.drain(..count).filter(|it| !it.is_done()));
        open.into_iter().rev().for_each(|cursor| state.cursors.push_front(cursor));
        Ok(())
    }
}

impl ScanState {
    /// Lets the replicas also drop the rows that fail a predicate, if they can test it.
    pub fn narrow(&mut self, scan: &Scan, predicate: &Expr, context: &Context) {
        if !scan.path.has_replica_filter() || scan.partitions.is_some() {
            return;
        }
        let filter = context.replica_filter(scan, &scan.table, Some(predicate));
        for cursor in self.cursors.iter_mut().take(PAGE_ROWS) {
            if let Cursor::Scan(read) = cursor {
                read.filter = filter.clone();
            }
        }
    }

    /// Returns the next page if the scan reads ahead. It tries to begin that only once.
    async fn read_ahead(
        &mut self,
        scan: &Scan,
        context: &mut Context,
    ) -> Result<Option<Vec<Entry>>> {
        let is_plain =
            scan.path.has_replica_filter() && scan.partitions.is_none() && scan.lock.is_none();
        let ([cursor], true) = (self.cursors.make_contiguous(), is_plain) else { return Ok(None) };
        if self.pages == PLAIN_PAGES + 1 && self.ahead.is_none() {
            self.ahead = context.transaction.begin_read_ahead(cursor).await?.map(Box::new);
        }
        let Some(mut ahead) = self.ahead.take() else { return Ok(None) };
        context.frame.kept.computed.check_unwritten(&scan.table)?;
        let page = context.transaction.fetch_ahead(&mut ahead, cursor).await?;
        if page.is_some() {
            self.ahead = Some(ahead);
            context.frame.kept.work += CALL_WORK + context.transaction.page_rows();
        }
        Ok(page)
    }

    /// Begins the next arm of a union, and those after it that one call can read with it.
    async fn begin_arms(&mut self, scan: &Scan, context: &mut Context) -> Result<()> {
        let kind = |path: &Path| (path.is_point(), path.is_secondary());
        let rest = &scan.path.arms[self.arms..];
        for arm in rest.iter().take_while(|arm| kind(arm) == kind(&rest[0])) {
            self.cursors.extend(context.cursors(scan, arm, &[]).await?);
            self.arms += 1;
        }
        Ok(())
    }
}

impl Lookups {
    /// Adds the reads of a scan whose bounds depend on a row, or on the current slots.
    pub async fn add(
        &mut self,
        scan: &Scan,
        owner: usize,
        row: &[Value],
        context: &mut Context,
    ) -> Result<()> {
        self.cursors.extend(context.cursors(scan, &scan.path, row).await?);
        self.owners.resize(self.cursors.len(), owner);
        self.owner_count += 1;
        context.frame.budget.check(self.cursors.len() * CURSOR_BYTES)
    }

    /// Advances some reads by a page of at most `limit` rows each. Returns the pages with their
    /// owners, or `None` at the end.
    pub async fn next_pages(
        &mut self,
        scan: &Scan,
        limit: usize,
        context: &mut Context,
    ) -> Result<Option<Vec<(usize, Vec<Entry>)>>> {
        // The reads are taken from the end, so that those which are done are cheap to remove.
        while self.cursors.pop_if(|cursor| cursor.is_done()).is_some() {}
        let first = self.cursors.len().saturating_sub(context.transaction.page_rows());
        let cursors = &mut self.cursors[first..];
        let open = cursors.iter().filter(|it| !it.is_done()).count();
        if open == 0 {
            return Ok(None);
        }
        let pages = context.read(scan, &scan.path, cursors, limit.min(CALL_ROWS / open)).await?;
        context.tick(open).await?;
        Ok(Some(self.owners[first..].iter().copied().zip(pages).collect()))
    }

    pub fn is_done(&self) -> bool {
        self.cursors.iter().all(Cursor::is_done)
    }

    /// Returns the reads that are not done, for each owner that has any.
    pub fn into_unfinished(self) -> BTreeMap<usize, Lookups> {
        let mut by_owner = BTreeMap::<usize, Lookups>::new();
        for (cursor, owner) in
            self.cursors.into_iter().zip(self.owners).filter(|it| !it.0.is_done())
        {
            let own = by_owner.entry(owner).or_default();
            own.cursors.push(cursor);
            own.owners.push(owner);
        }
        by_owner
    }

    /// Ends the reads of the owners that need no more rows.
    pub fn end_where(&mut self, is_satisfied: &[bool]) {
        for (cursor, owner) in self.cursors.iter_mut().zip(&self.owners) {
            if is_satisfied[*owner] {
                *cursor = Cursor::Done;
            }
        }
    }
}

impl Context {
    /// Returns the wide rows of a page that pass a scan's predicates. It reuses the `spare` rows of
    /// the same scan, and adds the rejected ones to them. A page with large values goes to
    /// `waiting` instead, for [`Self::next_large_rows`], and so does every page after it.
    pub(super) async fn passing_rows(
        &mut self,
        scan: &Scan,
        page: Vec<Entry>,
        waiting: &mut VecDeque<Entry>,
        spare: &mut Vec<Row>,
    ) -> Result<Vec<Row>> {
        if !waiting.is_empty() || page.iter().any(|(_, row)| has_pointers(row)) {
            waiting.extend(page);
            return Ok(Vec::new());
        }
        let (first, last) = (scan.columns.start, scan.columns.end - 1);
        let used = &scan.used[first..last];
        let end = first + used.iter().rposition(|is_used| *is_used).map_or(0, |column| column + 1);
        // Only system columns make a predicate read the key, so most rejected rows need no copy.
        let reads_key = |it: &Expr| it.contains(&mut |part| *part == Expr::Column(last));
        let tests_key = scan.used[last] && scan.predicates.iter().any(reads_key);
        let mut rows = Vec::with_capacity(page.len());
        for (key, value) in &page {
            let mut row = spare.pop().unwrap_or_else(|| null_row(scan.used.len()));
            let own = &mut row[first..end];
            match &scan.partitions {
                Some(it) => {
                    own.fill(Value::Null);
                    it.family.decode((key, value), |column| used[column], own)?;
                }
                None => scan.table.decode(value, |column| used[column], own)?,
            }
            if tests_key {
                row[last] = Value::Bytes(key[..].into());
            }
            if scan.predicates.is_empty() || self.passes(&scan.predicates, &row).await? {
                if scan.used[last] && !tests_key {
                    row[last] = Value::Bytes(key[..].into());
                }
                rows.push(row);
            } else {
                spare.push(row);
            }
        }
        Ok(rows)
    }

    /// Returns the reads of a path in its order. Its bounds may depend on a row of other tables.
    async fn cursors(&mut self, scan: &Scan, path: &Path, row: &[Value]) -> Result<Vec<Cursor>> {
        if let Some(partitions) = &scan.partitions {
            return Box::pin(self.partition_cursors(scan, partitions, row)).await;
        } else if scan.table.materialized.as_ref().is_some_and(|it| !it.is_populated) {
            Box::pin(self.meet_fence(&scan.table, false)).await?;
            let error = error!(
                PREREQUISITE,
                "materialized view \"{}\" has not been populated", scan.table.name
            );
            return Err(error.with_hint("Use the REFRESH MATERIALIZED VIEW command."));
        }
        self.table_cursors(scan, (&scan.table, path), row, true).await
    }

    async fn partition_cursors(
        &mut self,
        scan: &Scan,
        partitions: &Partitions,
        row: &[Value],
    ) -> Result<Vec<Cursor>> {
        self.meet_fence(&scan.table, scan.lock.is_some_and(|it| it.is_current)).await?;
        let mut cursors = Vec::new();
        for place in self.needed_partitions(partitions, row).await? {
            let member = &partitions.family.members[place];
            let read = (&*member.table, &partitions.paths[place]);
            cursors.extend(self.table_cursors(scan, read, row, member.has_layout_of_root()).await?);
        }
        Ok(cursors)
    }

    /// Returns the reads of one table. Its replicas test predicates only if it `has_scan_layout`.
    async fn table_cursors(
        &mut self,
        scan: &Scan,
        (table, mut path): (&Table, &Path),
        row: &[Value],
        has_scan_layout: bool,
    ) -> Result<Vec<Cursor>> {
        if let Some(search) = &path.search {
            match Box::pin(self.inverted_cursors(scan, (table.oid, search), row)).await? {
                Some(cursors) => return Ok(cursors),
                None => path = &search.fallback,
            }
        }
        if path.index.as_ref().is_some_and(|it| it.is_of_addresses()) {
            return Box::pin(self.address_cursors(table.oid, path, row)).await;
        }
        let mut prefixes =
            vec![index_prefix(table.oid, path.index.as_ref().map_or(0, |it| it.number))];
        for wanted in &path.equal {
            let values = match self.key_values(wanted, row).await {
                Err(error) if is_data_error(&error) && self.is_ruled_out(scan) => Vec::new(),
                values => values?,
            };
            let longer = |prefix: &Vec<u8>| {
                values.iter().map(|value| extended(prefix, value)).collect::<Vec<_>>()
            };
            prefixes = prefixes.iter().flat_map(longer).collect();
        }
        if path.is_reversed {
            prefixes.reverse();
        }
        if path.is_point() {
            return Ok(prefixes.into_iter().map(|key| Cursor::Key(key.into())).collect());
        }
        let mut bounds = Vec::new();
        for (bound, expr) in &path.bounds {
            bounds.push((*bound, self.evaluate(std::slice::from_ref(expr), row).await?.remove(0)));
        }
        let is_filtered = has_scan_layout && !path.is_secondary();
        let filter = if is_filtered { self.replica_filter(scan, table, None) } else { None };
        let cursor =
            |it: &Vec<u8>| Cursor::scan(span(it, &bounds), path.is_reversed, filter.clone());
        Ok(prefixes.iter().map(cursor).collect())
    }

    /// Returns whether a predicate that reads no column rejects all rows of a scan.
    fn is_ruled_out(&self, scan: &Scan) -> bool {
        let mut guards = scan.predicates.iter().filter(|it| it.columns().is_empty());
        guards.any(|it| self.attempt(it, &[], &[]).is_ok_and(|value| !value.is_true()))
    }

    /// Returns the values of one key in their order.
    pub(super) async fn key_values(
        &mut self,
        wanted: &KeyValue,
        row: &[Value],
    ) -> Result<Vec<Value>> {
        let (KeyValue::One(expr) | KeyValue::Many(expr)) = wanted else {
            return Ok(vec![Value::Null]);
        };
        let mut values = self.evaluate(std::slice::from_ref(expr), row).await?;
        if let KeyValue::Many(_) = wanted {
            values = values[0].elements().to_vec();
            values.sort();
            values.dedup();
        }
        values.retain(|value| !value.is_null());
        Ok(values)
    }

    /// Returns the value of an expression that reads no column, and has no effect.
    pub(super) fn fixed_value(&self, expr: &Expr) -> Option<Value> {
        if expr.columns().is_empty() { self.attempt(expr, &[], &[]).ok() } else { None }
    }

    /// Returns the filter for a table that holds rows of a scan.
    pub(super) fn replica_filter(
        &self,
        scan: &Scan,
        table: &Table,
        extra: Option<&Expr>,
    ) -> Option<Bytes> {
        let value_of = |expr: &Expr| self.fixed_value(expr);
        encode_filter(scan.predicates.iter().chain(extra), table, scan.columns.start, &value_of)
    }

    /// Advances each cursor by a page, and returns the stored rows as the statement sees them.
    async fn read(
        &mut self,
        scan: &Scan,
        path: &Path,
        cursors: &mut [Cursor],
        limit: usize,
    ) -> Result<Vec<Vec<Entry>>> {
        self.enter_view(scan);
        let pages = self.read_pages(scan, path, cursors, limit).await;
        self.transaction.buffer.set_view(None);
        pages
    }

    /// Hides the buffered writes that a scan must not see, until the view is reset.
    pub(super) fn enter_view(&mut self, scan: &Scan) {
        if scan.lock.is_none_or(|it| !it.is_current) {
            self.state.transaction.buffer.set_view(self.frame.view);
        }
    }

    async fn read_pages(
        &mut self,
        scan: &Scan,
        path: &Path,
        cursors: &mut [Cursor],
        limit: usize,
    ) -> Result<Vec<Vec<Entry>>> {
        self.frame.kept.computed.check_unwritten(&scan.table)?;
        let access = self.scan_access(scan);
        let locks_keys = scan
            .lock
            .is_some_and(|it| it.strength == LockStrength::Update && self.locks_in_scan(it));
        let is_row = |it: &Cursor| matches!(it, Cursor::Key(key) if is_row_key(key));
        let mut pages = if locks_keys && cursors.iter().any(is_row) {
            self.fetch_with_key_locks(cursors, limit, access).await?
        } else {
            self.transaction.fetch(cursors, limit, access).await?
        };
        let page_rows = self.transaction.page_rows();
        self.frame.kept.work += CALL_WORK;
        for (cursor, page) in cursors.iter().zip(&pages) {
            // A page that ends early has passed many rows that the replica has dropped.
            let is_cut = !cursor.is_done() && page.len() < limit.min(page_rows);
            self.frame.kept.work += READ_WORK + if is_cut { page_rows } else { page.len() };
        }
        if path.is_secondary() || scan.partitions.is_some() {
            self.drop_failing_entries(scan, path, &mut pages);
            make_covered_rows(scan, path, &mut pages);
            self.follow(&mut pages, access, locks_keys).await?;
        }
        Ok(pages)
    }

    pub(super) fn scan_access(&self, scan: &Scan) -> Access {
        let Some(lock) = scan.lock else { return Access::Query };
        match self.locks_in_scan(lock) {
            true if lock.wait == LockWait::NoWait => Access::Tried(lock.mode()),
            true => Access::Locked(lock.mode()),
            false if self.frame.locks_found_row => Access::Present(lock.mode()),
            false if lock.is_current || self.transaction.mode == Mode::Locking => Access::Statement,
            false => Access::Query,
        }
    }

    /// Reads single rows, and takes their key locks in the same call.
    async fn fetch_with_key_locks(
        &mut self,
        cursors: &mut [Cursor],
        limit: usize,
        access: Access,
    ) -> Result<Vec<Vec<Entry>>> {
        let mut all = cursors.to_vec();
        for cursor in &*cursors {
            if let Cursor::Key(key) = cursor
                && is_row_key(key)
            {
                all.push(Cursor::Key(key_lock(key)));
            }
        }
        let mut pages = self.transaction.fetch(&mut all, limit, access).await?;
        pages.truncate(cursors.len());
        cursors.swap_with_slice(&mut all[..pages.len()]);
        Ok(pages)
    }

    /// Replaces the entries of a secondary index by their rows.
    pub(super) async fn follow(
        &mut self,
        pages: &mut [Vec<Entry>],
        access: Access,
        locks_keys: bool,
    ) -> Result<()> {
        let mut entries =
            Vec::from_iter(pages.iter_mut().flatten().filter(|it| !is_row_key(&it.0)));
        let mut keys = Vec::from_iter(entries.iter().map(|entry| entry.1.clone()));
        if locks_keys {
            keys.extend(Vec::from_iter(keys.iter().map(|key| key_lock(key))));
        }
        let values = self.transaction.get_all(&keys, access).await?;
        if values.iter().take(entries.len()).any(Option::is_none) {
            // After the loss of a lock, its own writes may not fit the stored entries.
            self.transaction.confirm_kept_locks().await?;
        }
        for (entry, (key, value)) in entries.iter_mut().zip(keys.into_iter().zip(values)) {
            **entry =
                (key, value.ok_or_else(|| error!(DATA_CORRUPTED, "an index entry has no row"))?);
        }
        Ok(())
    }
}

/// Returns whether an error is due to a value, such as a failed cast or a division by zero.
pub(super) fn is_data_error(error: &Error) -> bool {
    error.code.starts_with("22")
}

fn extended(prefix: &[u8], value: &Value) -> Vec<u8> {
    let mut key = Vec::with_capacity(prefix.len() + 16);
    key.extend_from_slice(prefix);
    encode_key(value, &mut key);
    key
}

fn span(prefix: &[u8], bounds: &[(Bound, Value)]) -> Span {
    let after = |key: &[u8]| after_prefix(key).unwrap_or_default();
    let mut start = Bytes::copy_from_slice(prefix);
    let mut end =
        if bounds.is_empty() { after(prefix) } else { [prefix, &[ABSENT]].concat().into() };
    for (bound, value) in bounds {
        let key = Bytes::from(extended(prefix, value));
        match bound {
            _ if value.is_null() => end = Bytes::new(),
            Bound::Compare(Comparison::Greater) => start = start.max(after(&key)),
            Bound::Compare(Comparison::GreaterOrEqual) => start = start.max(key),
            Bound::Compare(Comparison::Less) => end = end.min(key),
            Bound::Compare(_) => end = end.min(after(&key)),
            Bound::Pattern => {
                let key = key.slice(..prefix.len() + 1 + like_prefix(value.text()).len());
                (end, start) = (end.min(after(&key)), start.max(key));
            }
        }
    }
    Span { start, end: Some(end) }
}
