//! Connections, TLS, framing and the limits on memory. Nothing here knows a method of the API.

pub mod authority;
pub mod connections;
pub mod framing;
pub mod grpc;
pub mod handshake;
pub mod http_response;
pub mod origins;
pub mod outgoing;
pub mod output;
pub mod request_memory;
pub mod response_memory;
#[cfg(target_os = "linux")]
pub mod scheduling;
