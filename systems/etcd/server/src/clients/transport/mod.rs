//! Connections, TLS, framing and the limits on memory. Nothing here knows a method of the API.
//!
//! # Limits for slow or hostile clients
//!
//! - Request headers have at most 16 KiB over HTTP/2, and 64 KiB over HTTP/1.1. Larger ones get the
//!   status 431.
//! - A message has at most `--max-request-bytes` plus 512 KiB, also after gzip, and twice as much
//!   as JSON. A larger one gets `received message larger than max`.
//! - Half-sent requests above 4 KiB take at most 64 MiB a connection, and 192 MiB a node. Further
//!   ones get `too many requests`.
//! - A request must arrive within 60 s, or it gets `DeadlineExceeded` or loses its connection.
//!   While a node holds more than 128 MiB of half-sent ones, it must arrive within 5 s, without a
//!   pause of half a second.
//! - Unread responses above 4 KiB take at most 64 MiB a connection, or one larger response, and
//!   256 MiB a node. Beyond that, other reads wait for up to 30 s, and a client that reads nothing
//!   for 5 s meanwhile is disconnected.
//! - Unread events take at most 1 MiB a stream (16 MiB in fragments), and 128 MiB a connection.
//!   Beyond that, its watchers wait and catch up later.
//! - A connection has at most 16,384 pending or unread keep-alives. Beyond that, the stream waits.
//! - At most 1,024 logins a node wait for a check. Further ones get `too many requests`.

pub mod authority;
pub mod connections;
pub mod framing;
pub mod grpc;
pub mod handshake;
pub mod http_response;
pub mod origins;
pub mod outgoing;
pub mod request_memory;
pub mod response_memory;
#[cfg(target_os = "linux")]
pub mod scheduling;
