//! OTLP: an export over gRPC, or over HTTP in protobuf or JSON, and its response. Spans in
//! Zipkin's formats take the same way.

use std::borrow::Cow;
use std::io::Read;

use bytes::Bytes;
use dapper::batch::Batch;
use dapper::wire::{Content, put_message};
use flate2::bufread::{MultiGzDecoder, ZlibDecoder};
use grpc::headers::{ACCEPT_ENCODING, CONTENT, ENCODING, write_failure, write_success};
use grpc::prefix::{self, PREFIX_BYTES};
use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Response, StatusCode};
use serde_json::json;

use super::body::{Body, MAX_EXPORT_BYTES, too_large};
use crate::copies::Export;
use crate::refusal::{Refusal, Result};
use crate::{json_export, zipkin};

/// The path of exports over HTTP.
pub const TRACES: &str = "/v1/traces";

/// The path of exports over gRPC.
pub const GRPC_TRACES: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

/// The path of Zipkin's API v2, and that of its predecessor, which is refused.
pub const ZIPKIN: &str = "/api/v2/spans";
pub const OLD_ZIPKIN: &str = "/api/v1/spans";

pub const PROTOBUF: &str = "application/x-protobuf";
pub const JSON: &str = "application/json";

/// The protocol and the encoding of an export. Its response has the same.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Grpc,
    Protobuf,
    Json,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Compression {
    None,
    Gzip,
    Deflate,
    Zstd,
}

impl Format {
    /// Returns the format that a request names.
    pub fn of(request: &Parts) -> Option<Format> {
        let kind = request.headers.get(CONTENT_TYPE)?.to_str().ok()?.split(';').next()?;
        match &*kind.trim().to_ascii_lowercase() {
            "application/grpc" | "application/grpc+proto" => Some(Format::Grpc),
            PROTOBUF | "application/protobuf" => Some(Format::Protobuf),
            JSON => Some(Format::Json),
            _ => None,
        }
    }

    /// Returns the compression that a request names.
    pub fn compression(self, request: &Parts) -> Result<Compression> {
        let name = if self == Format::Grpc { &ENCODING } else { &CONTENT_ENCODING };
        match request.headers.get(name).map(|it| it.as_bytes().to_ascii_lowercase()).as_deref() {
            None | Some(b"" | b"identity") => Ok(Compression::None),
            Some(b"gzip" | b"x-gzip") => Ok(Compression::Gzip),
            Some(b"deflate") => Ok(Compression::Deflate),
            Some(b"zstd") => Ok(Compression::Zstd),
            Some(_) => Err(unsupported("The compression must be gzip, deflate, zstd or none.")),
        }
    }

    /// Returns a valid body as a peer takes it at `path`.
    pub fn for_peer(self, path: &'static str, compression: Compression, body: Bytes) -> Export {
        let content_type = if self == Format::Json { JSON } else { PROTOBUF };
        let mut export = Export { path, content_type, encoding: compression.name(), body };
        if self == Format::Grpc {
            let prefix = export.body.split_to(PREFIX_BYTES);
            if prefix[0] == 0 {
                export.encoding = Compression::None.name();
            }
        }
        export
    }

    /// Checks a body, and packs its spans.
    pub fn decode(self, compression: Compression, body: &[u8]) -> Result<Batch> {
        let (is_compressed, message) =
            if self == Format::Grpc { split_grpc(body)? } else { (false, body) };
        let message = match (self, is_compressed, compression) {
            (Format::Grpc, false, _) => Cow::Borrowed(message),
            (_, true, Compression::None) => {
                return Err(Refusal::invalid("A compressed message needs grpc-encoding."));
            }
            _ => compression.expand(message)?,
        };
        let batch = match self {
            Format::Json => json_export::translate(&message).and_then(|it| Batch::of(&it)),
            _ => Batch::of(&message),
        };
        batch.map_err(Refusal::invalid)
    }

    /// Does the same for a body of Zipkin. It has no partial success, so one invalid span is a
    /// reason to refuse all.
    pub fn decode_zipkin(self, compression: Compression, body: &[u8]) -> Result<Batch> {
        let translate =
            if self == Format::Json { zipkin::from_json } else { zipkin::from_protobuf };
        let batch = translate(&compression.expand(body)?).and_then(|export| Batch::of(&export));
        let batch = batch.map_err(Refusal::invalid)?;
        batch.reason.map_or(Ok(batch), |why| Err(Refusal::invalid(why)))
    }

    /// Returns an `ExportTraceServiceResponse`, with the number of invalid spans and a reason.
    pub fn accept(self, rejected: Option<(u64, &str)>) -> Response<Body> {
        let mut message = Vec::new();
        match (self, rejected) {
            (Format::Json, None) => message.extend(b"{}"),
            (Format::Json, Some((count, why))) => {
                let partial = json!({ "rejectedSpans": count.to_string(), "errorMessage": why });
                message = json!({ "partialSuccess": partial }).to_string().into();
            }
            (_, None) => {}
            (_, Some((count, why))) => put_message(1, &mut message, |out| {
                Content::Varint(count).put(1, out);
                Content::Bytes(why.as_bytes()).put(2, out);
            }),
        }
        if self != Format::Grpc {
            return self.response(Body { bytes: message.into(), trailers: None });
        }
        let mut trailers = HeaderMap::with_capacity(1);
        write_success(&mut trailers);
        self.response(Body { bytes: prefix::prepend(&message).into(), trailers: Some(trailers) })
    }

    /// Returns a status of gRPC, or a message `google.rpc.Status`.
    pub fn refuse(self, refusal: &Refusal) -> Response<Body> {
        let (code, text, mut message) = (refusal.grpc_code(), &refusal.text, Vec::new());
        match self {
            Format::Grpc => {
                let mut response = self.response(Body::default());
                write_failure(response.headers_mut(), code, text);
                return response;
            }
            Format::Json => {
                message = json!({ "code": code as u8, "message": text }).to_string().into()
            }
            Format::Protobuf => {
                Content::Varint(code as u64).put(1, &mut message);
                Content::Bytes(text.as_bytes()).put(2, &mut message);
            }
        }
        let mut response = self.response(Body { bytes: message.into(), trailers: None });
        *response.status_mut() = refusal.status;
        response
    }

    fn response(self, body: Body) -> Response<Body> {
        let head = match self {
            Format::Grpc => Response::builder()
                .header(CONTENT_TYPE, CONTENT)
                .header(&ACCEPT_ENCODING, "gzip,deflate,zstd,identity"),
            Format::Protobuf => Response::builder().header(CONTENT_TYPE, PROTOBUF),
            Format::Json => Response::builder().header(CONTENT_TYPE, JSON),
        };
        head.body(body).expect("The headers are valid.")
    }
}

impl Compression {
    fn name(self) -> &'static str {
        match self {
            Compression::None => "identity",
            Compression::Gzip => "gzip",
            Compression::Deflate => "deflate",
            Compression::Zstd => "zstd",
        }
    }

    /// Decompresses a message, up to the limit of an export.
    pub fn expand(self, bytes: &[u8]) -> Result<Cow<'_, [u8]>> {
        let failed = |why| Refusal::invalid(format!("The body cannot be decompressed: {why}."));
        let reader: Box<dyn Read> = match self {
            Compression::None => return Ok(bytes.into()),
            Compression::Gzip => Box::new(MultiGzDecoder::new(bytes)),
            Compression::Deflate => Box::new(ZlibDecoder::new(bytes)),
            Compression::Zstd => Box::new(zstd::Decoder::with_buffer(bytes).map_err(failed)?),
        };
        let mut expanded = Vec::new();
        match reader.take(MAX_EXPORT_BYTES as u64 + 1).read_to_end(&mut expanded) {
            Ok(0..=MAX_EXPORT_BYTES) => Ok(expanded.into()),
            Ok(_) => Err(too_large()),
            Err(why) => Err(failed(why)),
        }
    }
}

pub fn unsupported(why: &str) -> Refusal {
    Refusal::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, why)
}

/// Returns whether the only message of a call is compressed, and its bytes.
pub fn split_grpc(body: &[u8]) -> Result<(bool, &[u8])> {
    match (body.split_first_chunk::<PREFIX_BYTES>(), prefix::announced_length(body)) {
        (Some(([flag @ 0..=1, ..], message)), Some(length)) if length == message.len() => {
            Ok((*flag == 1, message))
        }
        _ => Err(Refusal::invalid("The call must have exactly one whole message.")),
    }
}
