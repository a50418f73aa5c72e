//! The parts of gRPC that the server and the client share: messages on a stream, and statuses.

use bigtable_rows::{Code, Error};
use bytes::Bytes;
use h2::RecvStream;
use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode, utf8_percent_encode};

use crate::budget::Claim;
use crate::wire::PREFIX_BYTES;

pub const CONTENT: HeaderValue = HeaderValue::from_static("application/grpc");
pub static TIMEOUT: HeaderName = HeaderName::from_static("grpc-timeout");
pub static TRACEPARENT: HeaderName = HeaderName::from_static(spans::HEADER);
/// The header with a client's `FeatureFlags`, in Base64.
pub static FEATURES: HeaderName = HeaderName::from_static("bigtable-features");
/// The value of the header `server`. It promises that `UNAVAILABLE` means "not executed".
pub const SYNOD: HeaderValue = HeaderValue::from_static("synod");
/// The bytes of a request that always find room, so that large requests cannot starve small ones.
const SMALL_REQUEST_BYTES: usize = 64 << 10;

static STATUS: HeaderName = HeaderName::from_static("grpc-status");
static MESSAGE: HeaderName = HeaderName::from_static("grpc-message");
const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');

/// Adds the status of a call to its last headers.
pub fn write_status(headers: &mut HeaderMap, status: &Result<(), Error>) {
    let Err(error) = status else {
        headers.insert(&STATUS, HeaderValue::from_static("0"));
        return;
    };
    headers.insert(&STATUS, (error.code as u16).into());
    // Clients take 8 KiB of headers, and an escaped byte takes three.
    let message = &error.message[..error.message.floor_char_boundary(2_000)];
    if let Ok(value) = utf8_percent_encode(message.trim(), ESCAPED).to_string().try_into() {
        headers.insert(&MESSAGE, value);
    }
}

/// Returns the status in headers, if they have one.
pub fn read_status(headers: &HeaderMap) -> Option<Result<(), Error>> {
    let number = headers.get(&STATUS)?.to_str().ok()?.parse().ok()?;
    let message = headers.get(&MESSAGE).map_or(&[][..], HeaderValue::as_bytes);
    let message = percent_decode(message).decode_utf8_lossy();
    Some(if number == 0 { Ok(()) } else { Err(Error::new(Code::from_number(number), message)) })
}

/// Returns the error of a stream that has failed.
pub fn broken(error: h2::Error) -> Error {
    match error.reason() {
        Some(h2::Reason::REFUSED_STREAM) => Error::not_executed("The server has refused the call."),
        _ => Error::new(Code::Unknown, format!("The connection has failed: {error}.")),
    }
}

/// Adds the bytes that have arrived to the claim of a request, or refuses the request.
pub fn admit(claim: &mut Claim, bytes: usize) -> Result<(), Error> {
    if claim.grow(bytes) || claim.bytes() <= SMALL_REQUEST_BYTES {
        return Ok(());
    }
    Err(Error::not_executed("The server holds too many large requests. Try again."))
}

/// The messages that arrive on a stream.
pub struct Messages {
    pub body: RecvStream,
    /// The rest of the last frame.
    rest: Bytes,
    /// The memory of a request.
    pub claim: Option<Claim>,
}

impl Messages {
    pub fn new(body: RecvStream, claim: Option<Claim>) -> Messages {
        Messages { body, rest: Bytes::new(), claim }
    }

    /// Returns the next message, and whether it is compressed.
    pub async fn next(&mut self, limit: usize) -> Result<Option<(Bytes, bool)>, Error> {
        if !self.has_more().await? {
            return Ok(None);
        }
        let prefix = self.take(PREFIX_BYTES).await?;
        let length = u32::from_be_bytes([prefix[1], prefix[2], prefix[3], prefix[4]]) as usize;
        if length > limit {
            return Err(too_large(limit));
        }
        Ok(Some((self.take(length).await?, prefix[0] != 0)))
    }

    /// Waits for more bytes, or for the end of the stream.
    pub async fn has_more(&mut self) -> Result<bool, Error> {
        while self.rest.is_empty() {
            let Some(frame) = self.body.data().await else { return Ok(false) };
            self.rest = frame.map_err(broken)?;
            self.body.flow_control().release_capacity(self.rest.len()).map_err(broken)?;
            if let Some(claim) = &mut self.claim {
                admit(claim, self.rest.len())?;
            }
        }
        Ok(true)
    }

    async fn take(&mut self, length: usize) -> Result<Bytes, Error> {
        if length <= self.rest.len() {
            return Ok(self.rest.split_to(length));
        }
        // A length that is only announced reserves little.
        let mut bytes = Vec::with_capacity(length.min(4 << 20));
        while bytes.len() < length {
            if !self.has_more().await? {
                return Err(Error::new(Code::Internal, "The stream ends within a message."));
            }
            bytes.extend_from_slice(&self.rest.split_to(self.rest.len().min(length - bytes.len())));
        }
        Ok(bytes.into())
    }
}

pub fn too_large(limit: usize) -> Error {
    let message = format!("The message has more than {limit} bytes. Send smaller ones.");
    Error::new(Code::ResourceExhausted, message)
}
