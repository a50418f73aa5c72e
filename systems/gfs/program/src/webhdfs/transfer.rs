//! The operations that move the bytes of a file, in bounded memory.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::stream::{self, StreamExt};
use gfs_names::{FileId, Read, Status};
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper::body::{Body, Incoming};
use hyper::header::CONTENT_LENGTH;
use model::NodeId;
use serde_json::json;
use tokio::time::timeout;

use super::call::{Call, unexpected};
use super::checksum::Checksum;
use super::error::{Error, Result};
use super::request::{Span, Transfer};
use super::response::{self, BYTES, JSON, Response};
use crate::cluster::Writer;

/// The time for which a client may neither send nor read in the middle of a file. A task of Spark
/// keeps its streams open while it computes.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(600);

/// The maximum size of a record in bytes. A quarter of the chunk size is a second limit.
const MAX_RECORD: u64 = 16 << 20;

/// The maximum size of one write at an offset, in bytes.
const MAX_WRITE: usize = 1 << 20;

/// The number of bytes after which a checksum shows its client that it is still at work.
const PROGRESS_INTERVAL: u64 = 256 << 20;

pub async fn execute(call: &Call, transfer: Transfer, mut body: Incoming) -> Result<Response> {
    match transfer {
        Transfer::Create { change, returns_id } => {
            let has_body = !body.is_end_stream();
            let (reply, writer) = if has_body {
                call.create_to_write(change).await?
            } else {
                (call.change(change).await?, None)
            };
            let file = reply.file().ok_or_else(|| unexpected(&reply))?;
            if let Some(writer) = writer {
                stream(call, writer, &mut body).await?;
            } else if has_body {
                append(call, file, &mut body).await.map_err(Error::after_change)?;
            }
            let mut response = if returns_id {
                response::json(&json!({ "long": file }))
            } else {
                response::empty()
            };
            *response.status_mut() = StatusCode::CREATED;
            Ok(response)
        }
        Transfer::Append(id) => {
            append(call, open_to_append(call, id).await?.file, &mut body).await?;
            Ok(response::empty())
        }
        Transfer::AppendRecord(id) => {
            let status = open_to_append(call, id).await?;
            let record = read_record(call, &status, &mut body).await?;
            let offset = call.files.append_record(status.file, record).await?;
            Ok(response::json(&json!({ "long": offset })))
        }
        Transfer::AppendToLog(id) => {
            let status = open_to_append(call, id).await?;
            let record = read_record(call, &status, &mut body).await?;
            call.files.require_format().await?;
            let offset = call.files.append_to_log(status.file, record).await?;
            Ok(response::json(&json!({ "long": offset })))
        }
        Transfer::Write { offset } => write(call, offset, &mut body).await,
        Transfer::Open(span, replica) => open(call, span, replica).await,
        Transfer::Checksum => checksum(call).await,
    }
}

/// Seals a file. The response has no length, because the caller's next query shows the final one.
pub async fn seal(call: &Call) -> Result<Response> {
    let file = call.status(Read::OpenToWrite).await?.file;
    call.files.require_format().await?;
    call.files.seal(file).await?;
    Ok(response::empty())
}

/// Returns the status of the file at the path, unless the client expects another file there.
async fn open_to_append(call: &Call, id: Option<FileId>) -> Result<Status> {
    let status = call.status(Read::OpenToWrite).await?;
    if id.is_some_and(|id| id != status.file) {
        return Err(Error::not_found(format!("{} was replaced by another file.", call.path)));
    }
    Ok(status)
}

async fn append(call: &Call, file: FileId, body: &mut Incoming) -> Result<()> {
    stream(call, call.files.writer(file).await?, body).await
}

/// Appends a body to a file. If the client fails, the bytes received so far stay in the file.
async fn stream(call: &Call, mut writer: Writer, body: &mut Incoming) -> Result<()> {
    let written = async {
        let end = loop {
            match next(call, body).await {
                Ok(Some(piece)) => writer.write(piece).await?,
                end => break end,
            }
        };
        writer.close().await?;
        end.map(drop)
    };
    written.await.map_err(Error::after_change)
}

async fn read_record(call: &Call, status: &Status, body: &mut Incoming) -> Result<Bytes> {
    let limit = status.layout.map_or(0, |layout| layout.chunk_size / 4).min(MAX_RECORD);
    let mut record = BytesMut::new();
    loop {
        if body.size_hint().lower().saturating_add(record.len() as u64) > limit {
            return Err(Error::argument(format!(
                "A record of this file has at most {limit} bytes: a quarter of a chunk, and 16 MiB."
            )));
        }
        let Some(piece) = next(call, body).await? else { break };
        record.extend_from_slice(&piece);
    }
    if record.is_empty() {
        return Err(Error::argument("The record is empty. Send it as the body of the request."));
    }
    Ok(record.freeze())
}

async fn write(call: &Call, start: u64, body: &mut Incoming) -> Result<Response> {
    let file = call.status(Read::OpenToWrite).await?.file;
    let (mut offset, mut buffer) = (start, BytesMut::new());
    loop {
        let piece = next(call, body).await?;
        buffer.extend_from_slice(piece.as_deref().unwrap_or_default());
        while buffer.len() >= MAX_WRITE || (piece.is_none() && !buffer.is_empty()) {
            let length = buffer.len().min(MAX_WRITE);
            let written = call.files.write_at(file, offset, buffer.split_to(length).freeze()).await;
            let explain = if offset == start { |error| error } else { Error::after_change };
            written.map_err(|failure| explain(failure.into()))?;
            offset += length as u64;
        }
        if piece.is_none() {
            return Ok(response::empty());
        }
    }
}

async fn open(call: &Call, span: Span, replica: Option<NodeId>) -> Result<Response> {
    let status = call.status(Read::OpenToRead).await?;
    if span.offset > status.length {
        return Err(Error::end_of_file());
    }
    let range = span.within(status.length);
    let length = range.end - range.start;
    if length == 0 {
        return Ok(response::empty());
    }
    // Only an error before the first byte can be told to the client.
    let mut reader = call.files.reader(status.file, range, replica);
    let first = reader.next().await?.unwrap_or_default();
    if first.len() as u64 == length {
        return Ok(response::whole(BYTES, first));
    }
    let rest = stream::try_unfold(reader, async |mut reader| {
        Ok(reader.next().await?.map(|piece| (piece, reader)))
    });
    let mut response = response::streamed(BYTES, stream::iter([Ok(first)]).chain(rest));
    response.headers_mut().insert(CONTENT_LENGTH, length.into());
    Ok(response)
}

/// Reads a whole file for its checksum. The JSON for a large file begins with spaces, which keep
/// the client from timing out.
async fn checksum(call: &Call) -> Result<Response> {
    let status = call.status(Read::OpenToRead).await?;
    let checksum = Checksum::new(status.layout.map_or(1, |layout| layout.chunk_size));
    let state = Some((call.files.reader(status.file, 0..status.length, None), checksum));
    let pieces = stream::try_unfold(state, async |state| {
        let Some((mut reader, mut checksum)) = state else { return Ok(None) };
        let mut length = 0;
        while let Some(piece) = reader.next().await? {
            checksum.add(&piece);
            length += piece.len() as u64;
            if length >= PROGRESS_INTERVAL {
                return Ok(Some((Bytes::from(" "), Some((reader, checksum)))));
            }
            tokio::task::yield_now().await;
        }
        Ok::<_, Error>(Some((checksum.finish().to_string().into(), None)))
    });
    let mut pieces = Box::pin(pieces);
    let first = pieces.next().await.transpose()?;
    Ok(response::streamed(JSON, stream::iter(first.map(Ok)).chain(pieces)))
}

/// Returns the next bytes of a body. Fails if the caller's rights were revoked meanwhile.
pub async fn next(call: &Call, body: &mut Incoming) -> Result<Option<Bytes>> {
    let frame = timeout(STALL_TIMEOUT, body.frame()).await;
    if let Some(grant) = &call.grant {
        grant.check()?;
    }
    match frame {
        Ok(None) => Ok(None),
        Ok(Some(Ok(frame))) => Ok(frame.into_data().ok()),
        Ok(Some(Err(error))) => Err(Error::io(format!("The body is incomplete: {error}."))),
        Err(_) => {
            let seconds = STALL_TIMEOUT.as_secs();
            Err(Error::io(format!("The client has sent nothing for {seconds} seconds.")))
        }
    }
}
