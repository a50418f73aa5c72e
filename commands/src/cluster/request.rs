//! One request to the console of a node, over HTTP/1.1.

use std::io;
use std::time::Duration;

use serde_json::Value;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

/// The time that a node has to answer. It waits for a second for the other members.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum size of a response in bytes. The state has a few hundred KiB with its history.
const MAX_RESPONSE: u64 = 16 << 20;

/// A request whose response is JSON.
pub struct Request<'a> {
    /// The host and the port of the node.
    pub host: &'a str,
    /// The path of the page.
    pub path: &'a str,
    /// The value of the header `authorization`.
    pub token: Option<&'a str>,
    /// The body of a POST. Without it, the request is a GET.
    pub body: Option<&'a Value>,
}

/// Why a request has no response.
pub enum NoResponse {
    /// The node did not answer in time.
    Timeout,
    /// The connection ended without a response in HTTP.
    Closed,
    /// The connection could not be opened, or it failed.
    Failed(io::Error),
}

impl Request<'_> {
    /// Opens a connection, and returns the status and the JSON of the response.
    pub async fn send<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        connect: impl Future<Output = io::Result<S>>,
    ) -> Result<(u16, Value), NoResponse> {
        let Request { host, path, token, body } = self;
        let token = token.map(|token| format!("authorization: {token}\r\n")).unwrap_or_default();
        let (method, body) = body.map_or(("GET", String::new()), |body| ("POST", body.to_string()));
        let request = format!(
            "{method} {path} HTTP/1.1\r\nhost: {host}\r\n{token}content-type: application/json\r\n\
             content-length: {}\r\nconnection: close\r\n\r\n{body}",
            body.len()
        );
        let mut response = Vec::new();
        let exchange = async {
            let mut stream = connect.await?;
            stream.write_all(request.as_bytes()).await?;
            stream.flush().await?;
            stream.take(MAX_RESPONSE).read_to_end(&mut response).await
        };
        let ended = timeout(TIMEOUT, exchange).await.map_err(|_| NoResponse::Timeout)?;
        parse(&response).ok_or_else(|| match ended {
            Err(error) if error.kind() != io::ErrorKind::ConnectionReset => {
                NoResponse::Failed(error)
            }
            _ => NoResponse::Closed,
        })
    }
}

fn parse(response: &[u8]) -> Option<(u16, Value)> {
    let (head, body) = str::from_utf8(response).ok()?.split_once("\r\n\r\n")?;
    Some((head.split(' ').nth(1)?.parse().ok()?, serde_json::from_str(body).unwrap_or_default()))
}
