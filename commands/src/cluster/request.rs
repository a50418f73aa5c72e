//! One request to the console of a node, over HTTP/1.1.

use std::io::{self, ErrorKind};
use std::time::Duration;

use hyper::Method;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use net::http::{Client, JSON};
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

/// The time that a node has to answer. It waits for a second for the other members.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum size of a response in bytes. The state has a few hundred KiB with its history.
const MAX_RESPONSE: usize = 16 << 20;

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
        let (status, body) = self.fetch(connect).await?;
        Ok((status, serde_json::from_slice(&body).unwrap_or_default()))
    }

    /// Does the same, and returns the body as it is.
    pub async fn fetch<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        connect: impl Future<Output = io::Result<S>>,
    ) -> Result<(u16, Vec<u8>), NoResponse> {
        let request = self.to_http().map_err(|it| NoResponse::Failed(io::Error::other(it)))?;
        let exchange =
            async { Client::over(connect.await?).await?.fetch(request, MAX_RESPONSE).await };
        let response = timeout(TIMEOUT, exchange).await.map_err(|_| NoResponse::Timeout)?;
        let response = response.map_err(|error| match error.kind() {
            ErrorKind::ConnectionReset | ErrorKind::UnexpectedEof | ErrorKind::Unsupported => {
                NoResponse::Closed
            }
            _ => NoResponse::Failed(error),
        })?;
        Ok((response.status().as_u16(), response.into_body().into()))
    }

    fn to_http(&self) -> hyper::http::Result<hyper::Request<String>> {
        let method = if self.body.is_some() { Method::POST } else { Method::GET };
        let head = hyper::Request::builder().method(method).uri(self.path);
        let mut head = head.header(HOST, self.host).header(CONTENT_TYPE, JSON);
        if let Some(token) = self.token {
            head = head.header(AUTHORIZATION, token);
        }
        head.body(self.body.map(Value::to_string).unwrap_or_default())
    }
}
