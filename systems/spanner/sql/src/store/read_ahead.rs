//! Reads the pages of a long scan before its reader asks for them.
//!
//! The scan is cut into parts at the starts of ranges. Each of the first parts has a call in
//! flight, so several nodes work while the session does. The reader still gets the pages in order.
//!
//! Only a scan of a fixed time, without locks, reads ahead. Its pages are then right whenever they
//! are read, and can be dropped. After any failure the scan goes on with ordinary calls, which
//! handle fences and report errors.
//!
//! Four ranges are read at once, and each holds about 1 MiB. A transaction that may still write at
//! `SERIALIZABLE` does not read ahead.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Mutex;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Page, Read, Refusal, Request, Response, Scan, Span, Timestamp, View};
use spanner_values::Result;

use super::buffer::Budget;
use super::cursor::{Cursor, Entry};
use super::transaction::{Mode, Transaction};
use crate::Task;
use crate::sync::lock;

/// The parts that read at the same time: one for each of three nodes, and one more because
/// neighbouring ranges may have the same leader.
const ACTIVE_PARTS: usize = 4;

/// The bytes of pages above which a part waits for the reader.
const PART_BYTES: usize = 1 << 20;

/// The parts of a scan that its reader has not finished.
pub struct ReadAhead {
    time: Timestamp,
    parts: VecDeque<Part>,
    memory: Budget,
}

struct Part {
    /// The pages that the reader has not taken. Each `rest` reaches only to the end of the part.
    pages: VecDeque<Page>,
    bytes: usize,
    /// The keys after those pages.
    rest: Option<Span>,
    end: Option<Bytes>,
    /// The read of `rest`. The mutex only makes the session `Sync`.
    call: Option<Mutex<Task<'static, Result<Response, Refusal>>>>,
}

impl Transaction {
    /// Prepares to read a cursor ahead, if the transaction may.
    pub async fn begin_read_ahead(&self, cursor: &Cursor) -> Result<Option<ReadAhead>> {
        let Cursor::Scan(scan) = cursor else { return Ok(None) };
        let Some(time) = self.time_to_read_ahead(scan) else { return Ok(None) };
        let call = self.database.map.call(Request::RangeStarts(scan.span.clone()));
        let Ok(Response::RangeStarts(starts)) = self.race(call).await? else { return Ok(None) };
        let mut parts = VecDeque::new();
        let mut start = scan.span.start.clone();
        for end in starts {
            if start < end && scan.span.end.as_ref().is_none_or(|last| end < *last) {
                parts.push_back(Part::new(Span { start, end: Some(end.clone()) }));
                start = end;
            }
        }
        parts.push_back(Part::new(Span { start, end: scan.span.end.clone() }));
        Ok(Some(ReadAhead { time, parts, memory: self.database.budget(usize::MAX) }))
    }

    /// Advances a cursor by one page. Returns `None` if the scan can no longer read ahead. A page
    /// may have been read with an earlier filter of the cursor.
    pub async fn fetch_ahead(
        &mut self,
        ahead: &mut ReadAhead,
        cursor: &mut Cursor,
    ) -> Result<Option<Vec<Entry>>> {
        let Cursor::Scan(scan) = &*cursor else { return Ok(None) };
        if self.time_to_read_ahead(scan) != Some(ahead.time) {
            return Ok(None);
        }
        let next = poll_fn(|context| ahead.poll_page(self, scan, context));
        let Some((rows, end)) = self.race(Box::pin(next)).await? else { return Ok(None) };
        *cursor = match end {
            Some(start) => {
                Cursor::scan(Span { start, end: scan.span.end.clone() }, false, scan.filter.clone())
            }
            None => Cursor::Done,
        };
        self.reads += 1;
        // The node gets the new calls only once this thread pauses.
        self.pause(Duration::ZERO).await?;
        Ok(Some(rows))
    }

    /// Returns the time of the queries' reads, if it is fixed and nothing else affects a scan. A
    /// call of a session with locks could be part of a deadlock although nobody waits for it.
    fn time_to_read_ahead(&self, scan: &Scan) -> Option<Timestamp> {
        let is_cleared = self.buffer.is_cleared(&scan.span.start);
        if self.has_locks || self.is_lost || is_cleared || !self.may_summarize(scan) {
            return None;
        }
        match self.mode {
            Mode::At(time) => Some(time),
            Mode::Committed => self.statement_time,
            Mode::Locking | Mode::Strong => None,
        }
    }
}

impl ReadAhead {
    /// Keeps the calls going. Returns the rows of the next page and the key at which that ends, or
    /// `None` after a failure.
    fn poll_page(
        &mut self,
        transaction: &Transaction,
        scan: &Scan,
        context: &mut Context<'_>,
    ) -> Poll<Option<(Vec<Entry>, Option<Bytes>)>> {
        for part in self.parts.iter_mut().take(ACTIVE_PARTS) {
            while part.bytes < PART_BYTES
                && let Some(span) = &part.rest
            {
                let is_new = part.call.is_none();
                if is_new {
                    let scan = Scan { span: span.clone(), ..scan.clone() };
                    part.call = Some(Mutex::new(begin_call(transaction, self.time, scan)));
                }
                let Poll::Ready(outcome) = part.poll_call(context) else { break };
                let Some(page) = outcome else { return Poll::Ready(None) };
                if self.memory.take(bytes_of(&page)).is_err() {
                    return Poll::Ready(None);
                }
                part.bytes += bytes_of(&page);
                part.rest = page.rest.clone();
                part.pages.push_back(page);
                // A map that answers at once gains nothing from a head start.
                if is_new {
                    break;
                }
            }
        }
        let Some(first) = self.parts.front_mut() else { return Poll::Ready(None) };
        let Some(page) = first.pages.pop_front() else { return Poll::Pending };
        first.bytes -= bytes_of(&page);
        self.memory.shrink(self.memory.used - bytes_of(&page));
        let end = match page.rest {
            Some(rest) => Some(rest.start),
            None => self.parts.pop_front().and_then(|part| part.end),
        };
        Poll::Ready(Some((page.rows, end)))
    }
}

impl Part {
    fn new(span: Span) -> Part {
        Part {
            pages: VecDeque::new(),
            bytes: 0,
            end: span.end.clone(),
            rest: Some(span),
            call: None,
        }
    }

    /// Returns the page of its call, or `None` if that has failed.
    fn poll_call(&mut self, context: &mut Context<'_>) -> Poll<Option<Page>> {
        let call = self.call.as_ref().expect("A part polls only a call that it has begun.");
        let outcome = ready!(lock(call).as_mut().poll(context));
        self.call = None;
        match outcome {
            Ok(Response::Read { mut pages, .. }) => Poll::Ready(pages.pop()),
            _ => Poll::Ready(None),
        }
    }
}

fn begin_call(
    transaction: &Transaction,
    time: Timestamp,
    scan: Scan,
) -> Task<'static, Result<Response, Refusal>> {
    let request = Request::Read {
        view: View::Unlocked(transaction.id.session, Some(time)),
        known: transaction.snapshot.known,
        reads: vec![Read::Scan(Scan { limit: transaction.page_rows() as u32, ..scan })],
    };
    let map = transaction.database.map.clone();
    Box::pin(async move { map.call(request).await })
}

fn bytes_of(page: &Page) -> usize {
    let rows = page.rows.iter().map(|(key, value)| size_of::<Entry>() + key.len() + value.len());
    size_of::<Page>() + rows.sum::<usize>()
}
