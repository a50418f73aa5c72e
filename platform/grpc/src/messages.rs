//! Splits the bytes of a stream into messages.

use bytes::Bytes;
use grpc_codec::prefix::{PREFIX_BYTES, announced_length};
use h2::RecvStream;

use crate::budget::Claim;
use crate::error::Error;

/// The bytes that are reserved for a message whose length is only announced.
const MAX_RESERVED_BYTES: usize = 4 << 20;

/// The messages that arrive on a stream. A caller may stop waiting for one, and ask again.
pub struct Messages {
    pub(crate) body: RecvStream,
    /// The memory of a request.
    pub claim: Option<Claim>,
    /// The unread bytes of the last piece that has arrived.
    rest: Bytes,
    /// The prefix of the next message, once it is complete.
    prefix: Option<Bytes>,
    /// The beginning of a prefix or a message that arrives in several pieces.
    begun: Vec<u8>,
}

/// A message without its prefix.
pub struct Message {
    /// A slice of the connection's buffer, if it has arrived in one piece.
    pub bytes: Bytes,
    /// Whether it has the compression that the call's headers name.
    pub is_compressed: bool,
}

impl Messages {
    /// Begins to read a stream. All bytes that arrive are added to the claim.
    pub fn new(body: RecvStream, claim: Option<Claim>) -> Messages {
        Messages { body, claim, rest: Bytes::new(), prefix: None, begun: Vec::new() }
    }

    /// Returns the next message, which may have `limit` bytes, or `None` at the end of the stream.
    pub async fn next(&mut self, limit: usize) -> Result<Option<Message>, Error> {
        if self.prefix.is_none() {
            if self.begun.is_empty() && !self.has_more().await? {
                return Ok(None);
            }
            self.prefix = Some(self.take(PREFIX_BYTES).await?);
        }
        let prefix = self.prefix.as_deref().unwrap_or_default();
        let length = announced_length(prefix).expect("The prefix has arrived.");
        let is_compressed = prefix[0] != 0;
        if length > limit {
            return Err(Error::TooLarge(limit));
        }
        let bytes = self.take(length).await?;
        self.prefix = None;
        Ok(Some(Message { bytes, is_compressed }))
    }

    /// Waits for more bytes, or for the end of the stream.
    pub async fn has_more(&mut self) -> Result<bool, Error> {
        while self.rest.is_empty() {
            let Some(piece) = self.body.data().await else { return Ok(false) };
            self.rest = piece?;
            self.body.flow_control().release_capacity(self.rest.len())?;
            if let Some(claim) = &mut self.claim {
                claim.admit(self.rest.len())?;
            }
        }
        Ok(true)
    }

    /// Returns the next bytes whatever messages they hold, or `None` at the end of the stream.
    pub(crate) async fn next_piece(&mut self) -> Result<Option<Bytes>, Error> {
        Ok(self.has_more().await?.then(|| std::mem::take(&mut self.rest)))
    }

    async fn take(&mut self, length: usize) -> Result<Bytes, Error> {
        if self.begun.is_empty() {
            if length <= self.rest.len() {
                return Ok(self.rest.split_to(length));
            }
            self.begun.reserve_exact(length.min(MAX_RESERVED_BYTES));
        }
        while self.begun.len() < length {
            if !self.has_more().await? {
                return Err(Error::Truncated);
            }
            let count = self.rest.len().min(length - self.begun.len());
            self.begun.extend_from_slice(&self.rest.split_to(count));
        }
        Ok(std::mem::take(&mut self.begun).into())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use grpc_codec::prefix;
    use h2::SendStream;
    use tokio::io::{BufWriter, duplex};

    use super::*;
    use crate::{client, server};

    /// Returns both ends of the requests of a call. The client's stream keeps bytes until it is
    /// flushed, as TLS does, and its socket is soon full.
    async fn call() -> (SendStream<Bytes>, Messages) {
        let (near, far) = duplex(64);
        let near = Box::new(BufWriter::with_capacity(1 << 16, near));
        let (sender, driver) = client::open(near, &client::settings(), Some(16)).await.unwrap();
        tokio::spawn(driver);
        let head = client::head("http://server/a.B/C".parse().unwrap());
        let (_, requests) = client::send(sender, head, Bytes::new(), false).await.unwrap();
        let settings = h2::server::Builder::new();
        let mut connection = server::Connection::open(far, &settings, 16).await.unwrap();
        let (request, _) = connection.accept().await.unwrap();
        tokio::spawn(async move { connection.accept().await });
        (requests, Messages::new(request.into_body(), None))
    }

    #[tokio::test]
    async fn a_flush_that_waits_for_the_socket_is_completed() {
        let exchange = async {
            let (mut requests, mut messages) = call().await;
            requests.send_data(prefix::prepend(&[7; 5_000]).into(), false).unwrap();
            messages.next(5_000).await.unwrap().unwrap().bytes
        };
        let received = tokio::time::timeout(Duration::from_secs(30), exchange).await;
        assert_eq!(received.expect("The end of the message stays unsent."), [7; 5_000][..]);
    }

    #[tokio::test]
    async fn a_reader_that_stops_waiting_after_every_byte_loses_nothing() {
        let (mut requests, mut messages) = call().await;
        for message in [&b"first"[..], b"", b"third"] {
            let mut received = None;
            for byte in prefix::prepend(message) {
                requests.send_data(vec![byte].into(), false).unwrap();
                assert!(received.is_none() && messages.has_more().await.unwrap());
                tokio::select! {
                    biased;
                    next = messages.next(5) => received = next.unwrap(),
                    () = async {} => {}
                }
            }
            assert_eq!(received.unwrap().bytes, message);
        }
    }
}
