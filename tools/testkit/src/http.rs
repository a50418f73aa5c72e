//! One request of HTTP to a server that a test has started.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::Value;

use crate::DEADLINE;

/// Sends a request such as `GET /status` with further headers. Returns the JSON of its response,
/// or `None` if there is none.
pub fn request_json(address: &str, request: &str, headers: &[&str], body: &str) -> Option<Value> {
    serde_json::from_str(&request_text(address, request, headers, body)?).ok()
}

/// Sends such a request, and returns the body of its response.
pub fn request_text(address: &str, request: &str, headers: &[&str], body: &str) -> Option<String> {
    let (mut stream, mut response) = (TcpStream::connect(address).ok()?, String::new());
    let own = format!("{request} HTTP/1.0\r\nhost: localhost\r\ncontent-length: {}", body.len());
    let text = [&[&own[..]], headers, &["", body]].concat().join("\r\n");
    stream
        .set_read_timeout(Some(DEADLINE))
        .and_then(|()| stream.write_all(text.as_bytes()))
        .ok()?;
    stream.read_to_string(&mut response).ok()?;
    Some(response.split_once("\r\n\r\n")?.1.into())
}
