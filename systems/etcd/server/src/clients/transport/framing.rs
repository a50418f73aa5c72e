//! The compression of messages, with the errors of Go's library.

use std::io::{Read, Write};

use api::etcd::MESSAGE_HEADER;
use bytes::Bytes;
use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;
use grpc::prefix::with_length;
use tonic::Status;

/// Returns a complete message without compression. Both have their headers.
///
/// # Errors
/// Fails if the message is malformed, or if it inflates to more than `limit` bytes.
pub fn inflate(message: Bytes, has_gzip: bool, limit: usize) -> Result<Bytes, Status> {
    let problem = match (message[0], has_gzip) {
        (0, _) => return Ok(message),
        (1, false) => "compressed flag set with identity or empty encoding".into(),
        (1, true) => {
            let mut inflated = vec![0; MESSAGE_HEADER];
            let decoder = MultiGzDecoder::new(&message[MESSAGE_HEADER..]);
            match decoder.take(limit as u64 + 1).read_to_end(&mut inflated) {
                Ok(length) if length <= limit => return Ok(with_length(inflated).into()),
                Ok(_) => {
                    return Err(Status::resource_exhausted(format!(
                        "grpc: received message after decompression larger than max {limit}"
                    )));
                }
                Err(error) => format!("failed to decompress the message: {error}"),
            }
        }
        (format, _) => format!("received unexpected payload format {format}"),
    };
    Err(Status::internal(format!("grpc: {problem}")))
}

/// Compresses a complete message. Both have their headers.
pub fn deflate(message: &[u8]) -> Bytes {
    let mut encoder = GzEncoder::new(vec![1, 0, 0, 0, 0], Compression::fast());
    let deflated = encoder.write_all(&message[MESSAGE_HEADER..]).and_then(|()| encoder.finish());
    with_length(deflated.expect("A vector grows.")).into()
}
