//! The input of a connection: frames, each after its length.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use crate::front::Front;

/// The bytes that are read or written at once, unless one frame has more.
pub const CHUNK: usize = 16 << 10;

/// The length of the number before a frame.
pub const PREFIX: usize = size_of::<u32>();

/// Splits input into frames.
pub struct Frames<'a, R> {
    front: &'a Front,
    reader: R,
    buffer: BytesMut,
    /// The bytes at the front of the buffer that belong to the last frame.
    taken: usize,
    remote: SocketAddr,
}

impl<'a, R: AsyncRead + Unpin> Frames<'a, R> {
    pub fn new(front: &'a Front, reader: R, remote: SocketAddr) -> Self {
        Frames { front, reader, buffer: BytesMut::new(), taken: 0, remote }
    }

    /// Returns the first bytes of the input, which stay unread.
    pub async fn peek<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        self.fill(N).await?;
        Ok(*self.buffer.first_chunk().expect("The buffer was just filled."))
    }

    async fn fill(&mut self, length: usize) -> io::Result<()> {
        while self.buffer.len() < length {
            self.buffer.reserve(CHUNK / 4);
            if self.reader.read_buf(&mut self.buffer).await? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(())
    }

    pub async fn next(&mut self) -> io::Result<&[u8]> {
        self.buffer.advance(self.taken);
        if std::mem::take(&mut self.taken) > CHUNK && self.buffer.is_empty() {
            self.buffer = BytesMut::new(); // An idle connection keeps no large buffer.
        }
        self.fill(PREFIX).await?;
        let length = (&self.buffer[..]).get_u32() as usize;
        let limit = self.front.flags.max_request_bytes as usize;
        if length > limit {
            let why =
                format_args!("its request has {length} bytes, and --max-request-bytes is {limit}");
            self.front.count(|it| it.large_requests += 1);
            self.front.log_refusal(self.remote, why);
            return Err(ErrorKind::InvalidData.into());
        }
        self.fill(PREFIX + length).await?;
        self.taken = PREFIX + length;
        Ok(&self.buffer[PREFIX..self.taken])
    }

    /// Closes the connection. A close with unread input would reset it, and the client could miss
    /// the last responses.
    pub async fn linger(mut self, mut writer: impl AsyncWrite + Unpin) -> io::Result<()> {
        let close = async {
            writer.shutdown().await?;
            tokio::io::copy(&mut self.reader, &mut tokio::io::sink()).await.map(drop)
        };
        timeout(Duration::from_secs(1), close).await?
    }
}
