//! Universal addresses (RFC 5665 §5.2.3): an IP address, and the two bytes of a port.

use alloc::format;
use alloc::string::String;
use core::net::SocketAddr;

/// Returns `127.0.0.1.0.111` for 127.0.0.1:111.
pub fn to_universal(address: SocketAddr) -> String {
    format!("{}.{}.{}", address.ip(), address.port() >> 8, address.port() & 0xff)
}

/// Returns the socket address that a universal address stands for.
pub fn from_universal(text: &str) -> Option<SocketAddr> {
    let (rest, low) = text.rsplit_once('.')?;
    let (ip, high) = rest.rsplit_once('.')?;
    let port = u16::from_be_bytes([high.parse().ok()?, low.parse().ok()?]);
    Some(SocketAddr::new(ip.parse().ok()?, port))
}
