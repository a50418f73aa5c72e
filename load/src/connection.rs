//! A connection to a server, shared by many clients.

use std::future::poll_fn;

use bytes::{BufMut, Bytes, BytesMut};
use h2::client::SendRequest;
use http::{HeaderMap, Request};
use percent_encoding::percent_decode_str;
use tokio::net::TcpStream;

/// The number of bytes that a server may send before a client has read them.
const WINDOW: u32 = 8 << 20;

/// A connection in HTTP/2.
#[derive(Clone)]
pub struct Connection {
    address: String,
    requests: SendRequest<Bytes>,
}

/// Why a request failed.
#[derive(Debug)]
pub enum Failure {
    /// The server has refused it, for this reason.
    Refused(String),
    /// The connection is broken.
    Broken(String),
}

impl Connection {
    pub async fn open(address: &str) -> Result<Connection, Failure> {
        let broken = |error: &dyn std::fmt::Display| {
            Failure::Broken(format!("cannot connect to {address}: {error}"))
        };
        let stream = TcpStream::connect(address).await.map_err(|error| broken(&error))?;
        stream.set_nodelay(true).map_err(|error| broken(&error))?;
        let mut builder = h2::client::Builder::new();
        builder.initial_window_size(WINDOW).initial_connection_window_size(WINDOW);
        let opened = builder.handshake(stream).await;
        let (requests, connection) = opened.map_err(|error| broken(&error))?;
        // The requests that fail report its error.
        tokio::spawn(connection);
        Ok(Connection { address: address.into(), requests })
    }

    /// Calls a method of the KV service, and waits until its whole response has arrived.
    pub async fn call(&self, method: &str, message: &[u8]) -> Result<(), Failure> {
        let status = self.exchange(method, message).await.map_err(|error| {
            Failure::Broken(format!("the connection to {} broke: {error}", self.address))
        })?;
        match status.get("grpc-status").map(|status| status.as_bytes()) {
            Some(b"0") => Ok(()),
            _ => {
                let message = status.get("grpc-message").and_then(|text| text.to_str().ok());
                let message = percent_decode_str(message.unwrap_or("the response has no status"));
                Err(Failure::Refused(message.decode_utf8_lossy().into()))
            }
        }
    }

    /// Returns the headers that hold the status.
    async fn exchange(&self, method: &str, message: &[u8]) -> Result<HeaderMap, h2::Error> {
        let mut requests = self.requests.clone().ready().await?;
        let request = Request::post(format!("http://{}/etcdserverpb.KV/{method}", self.address))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())
            .expect("The address was connected to, so it is valid.");
        let (response, mut stream) = requests.send_request(request, false)?;
        let mut body = BytesMut::with_capacity(5 + message.len());
        body.put_u8(0); // It is not compressed.
        body.put_u32(message.len() as u32);
        body.put_slice(message);
        stream.send_data(body.freeze(), true)?;
        let (head, mut body) = response.await?.into_parts();
        while let Some(piece) = body.data().await {
            body.flow_control().release_capacity(piece?.len())?;
        }
        let trailers = poll_fn(|context| body.poll_trailers(context)).await?;
        Ok(trailers.unwrap_or(head.headers))
    }
}
