//! One call, from its headers to its status.

use std::hash::{BuildHasher, RandomState};
use std::io::Read as _;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bigtable_rows::{Code, Error, Page, Read, Request, Response, Row};
use bytes::Bytes;
use flate2::bufread::MultiGzDecoder;
use grpc::{Claim, Message, Messages};
use h2::RecvStream;
use http::request::Parts;
use spans::Span;
use spans::responses::{self, Outcome};
use tokio::time::{Instant, timeout};

use super::responder::Responder;
use super::{ARRIVAL_TIMEOUT, SMALL_PAGE_BYTES, Shared, headers, procedures};
use crate::messages::GET_DATABASE;
use crate::messages::calls::{Call, decoder};
use crate::messages::chunks::write_chunks;
use crate::messages::responses::{Shape, mismatch};
use crate::messages::schemas::write_duration;
use crate::transport::{TRACEPARENT, api_error};
use crate::wire::{Reader, encode};

/// The ranges of a read that one request to the store has. Each page repeats the ranges that are
/// left, so a read of 100,000 keys would otherwise take quadratic time.
const RANGES_IN_REQUEST: usize = 1_024;

pub async fn serve(shared: Arc<Shared>, request: http::Request<RecvStream>, mut out: Responder) {
    let (head, body) = request.into_parts();
    if !headers::is_grpc(&head) {
        return out.refuse_content();
    }
    let name = head.uri.path().trim_start_matches('/');
    let mut span = Span::server(name, head.headers.get(&TRACEPARENT).map(AsRef::as_ref));
    let is_known = decoder(head.uri.path()).is_ok();
    if !is_known {
        span.rename("unknown method");
    }
    let expired = || Error::unknown_outcome("The deadline of the call has passed.");
    let status = match headers::timeout(&head.headers) {
        Ok(Some(Duration::ZERO)) => Err(expired()),
        Ok(limit) => {
            let executed = pin!(execute(&shared, &head, body, &mut out));
            let limit = limit.unwrap_or(Duration::MAX);
            timeout(limit, span.around(executed)).await.unwrap_or_else(|_| Err(expired()))
        }
        Err(error) => Err(error),
    };
    if let Err(error) = &status {
        span.fail(format_args!("{:?}", error.code));
    }
    let outcome = match &status {
        Ok(()) => Outcome::Ok,
        Err(error) => Outcome::of_grpc(error.code as i32),
    };
    let method = if is_known { name.rsplit('/').next() } else { None };
    responses::count(method.unwrap_or(responses::OTHER), outcome);
    out.finish(&status);
}

async fn execute(
    shared: &Arc<Shared>,
    head: &Parts,
    body: RecvStream,
    out: &mut Responder,
) -> Result<(), Error> {
    headers::authenticate(&head.headers, shared.token.as_ref())?;
    if head.uri.path() == GET_DATABASE
        && let Some(number) = shared.store.number()
    {
        return out.send(vec![encode(|out| out.int(1, number.cast_signed()))]).await;
    }
    let (decode, has_gzip) = (decoder(head.uri.path())?, headers::has_gzip(&head.headers)?);
    let late = |_| Error::not_executed("The message of the call has not arrived in time.");
    let received = timeout(ARRIVAL_TIMEOUT, receive(shared, body, has_gzip));
    let (message, _claim) = received.await.map_err(late)??;
    let Call { request, shape } = decode(Reader::new(&message))?;
    drop(message);
    let messages = match (request, shape) {
        (Some(Request::ReadRows(read)), Shape::Rows { has_stats }) => {
            let has_progress = headers::takes_last_scanned_row(&head.headers)?;
            return read_rows(shared, read, has_progress, has_stats, out).await;
        }
        (Some(request), shape) => {
            if matches!(request, Request::ReadModifyWriteRow { .. }) {
                out.unless_cancelled(out.unsent.clone().wait_for_room()).await?;
            }
            // It is boxed, because the task of every read would otherwise be as large.
            out.unless_cancelled(Box::pin(procedures::execute(shared, request, shape))).await??
        }
        (None, shape) => shape.encode("", Response::Done, &[])?,
    };
    out.send(messages).await
}

/// Returns the only message of a call, and the claim to its memory.
async fn receive(
    shared: &Shared,
    body: RecvStream,
    has_gzip: bool,
) -> Result<(Bytes, Option<Claim>), Error> {
    let limit = shared.max_request_bytes;
    let mut messages = Messages::new(body, Some(shared.requests.claim(0)));
    let first = messages.next(limit).await.map_err(api_error)?;
    let has_more = messages.has_more().await.map_err(api_error)?;
    let (Some(Message { bytes: message, is_compressed, .. }), false) = (first, has_more) else {
        return Err(Error::unimplemented("The call must have exactly one message."));
    };
    if !is_compressed {
        return Ok((message, messages.claim));
    }
    if !has_gzip {
        return Err(Error::new(Code::Internal, "A compressed message needs grpc-encoding."));
    }
    let mut claim = shared.requests.claim(0);
    let (mut inflater, mut plain) = (MultiGzDecoder::new(&message[..]), Vec::new());
    loop {
        let read = inflater.by_ref().take(1 << 20).read_to_end(&mut plain);
        match read.map_err(|_| Error::invalid("The message is not valid gzip."))? {
            _ if plain.len() > limit => return Err(api_error(grpc::Error::TooLarge(limit))),
            0 => return Ok((plain.into(), Some(claim))),
            count => claim.admit(count).map_err(api_error)?,
        }
        // A megabyte takes milliseconds, and other calls share the thread.
        tokio::task::yield_now().await;
    }
}

async fn read_rows(
    shared: &Shared,
    mut read: Read,
    has_progress: bool,
    has_stats: bool,
    out: &mut Responder,
) -> Result<(), Error> {
    let (started, mut stats) = (has_stats.then(Instant::now), [0; 4]);
    read.seed = RandomState::new().hash_one(0);
    let first = read.rows.take_first(RANGES_IN_REQUEST, read.is_reversed);
    let mut later = std::mem::replace(&mut read.rows, first);
    loop {
        let page = fetch(shared, &read, out).await?;
        let cells = page.rows.iter().map(|row| row.cells.len() as u64).sum();
        // The cells that were seen include those returned, and so the duplicates of an interleave.
        let counts = [page.seen_rows, page.rows.len() as u64, page.seen_cells.max(cells), cells];
        stats.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
        if !read.advance(&page) {
            read.rows = later.take_first(RANGES_IN_REQUEST, read.is_reversed);
        }
        let is_last = read.limit == 0 || read.rows.is_empty();
        let mut messages = write_chunks(&page.rows);
        if let Some(key) = page.last_dropped.filter(|_| has_progress && !is_last) {
            messages.push(encode(|out| out.bytes(2, &key)));
        }
        drop(page.rows);
        messages.extend(started.filter(|_| is_last).map(|it| write_stats(stats, it.elapsed())));
        out.send(messages).await?;
        if is_last {
            return Ok(());
        }
        // A store that answers at once would otherwise keep the thread, and outlast the deadline.
        tokio::task::yield_now().await;
    }
}

/// Returns the next page of a read, once the connection has room for it.
async fn fetch(shared: &Shared, read: &Read, out: &mut Responder) -> Result<Page, Error> {
    loop {
        let fetched = shared.store.start(Request::ReadRows(read.clone()));
        let Response::Page(page) = out.unless_cancelled(fetched).await?? else {
            return Err(mismatch());
        };
        let is_small = || page.rows.iter().map(Row::size).sum::<usize>() <= SMALL_PAGE_BYTES;
        if !out.unsent.is_exceeded() || is_small() {
            return Ok(page);
        }
        // A read can be repeated, so the page need not wait in memory.
        drop(page);
        out.unless_cancelled(out.unsent.clone().wait_for_room()).await?;
    }
}

/// Returns a response with `RequestStats`. `counts` are the fields of `ReadIterationStats`.
fn write_stats(counts: [u64; 4], latency: Duration) -> Vec<u8> {
    let micros = latency.as_micros().max(1) as i64;
    encode(|out| {
        out.message(3, |out| {
            out.message(1, |out| {
                out.message(1, |out| (1..).zip(counts).for_each(|(at, n)| out.int(at, n as i64)));
                out.message(2, |out| out.message(1, |out| write_duration(out, micros)));
            });
        });
    })
}
