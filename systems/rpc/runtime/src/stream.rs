//! Records over a blocking connection.

use std::io::{self, IoSlice, Read, Write};
use std::net::TcpStream;
use std::time::Instant;

use bytes::Bytes;
use rpc::record::{self, Reader};
use xdr::Encoded;

/// Returns a mark and its message, for a vectored write.
pub fn pieces<'a>(mark: &'a [u8; 4], message: &'a Encoded) -> impl Iterator<Item = IoSlice<'a>> {
    std::iter::once(&mark[..]).chain(message.chunks()).map(IoSlice::new)
}

/// Writes one record. The stream has a timeout for writes, after which it looks at the deadline.
pub fn write(mut stream: &TcpStream, message: &Encoded, deadline: Instant) -> io::Result<()> {
    let mark = record::mark(message.len());
    let mut pieces = Vec::from_iter(pieces(&mark, message));
    let mut unsent = &mut pieces[..];
    loop {
        match stream.write_vectored(unsent) {
            Ok(count) => IoSlice::advance_slices(&mut unsent, count),
            Err(error) if is_silence(&error) => {}
            Err(error) => return Err(error),
        }
        if unsent.is_empty() {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(io::ErrorKind::TimedOut.into());
        }
    }
}

/// Returns the next record. It reads at most once, so that the caller can watch its deadline.
pub fn read(mut stream: &TcpStream, reader: &mut Reader) -> io::Result<Option<Bytes>> {
    if let Some(record) = reader.next_record().map_err(io::Error::other)? {
        return Ok(Some(record));
    }
    match stream.read(reader.space()) {
        Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
        Ok(count) => reader.filled(count),
        Err(error) if is_silence(&error) => {}
        Err(error) => return Err(error),
    }
    reader.next_record().map_err(io::Error::other)
}

/// Returns whether an error only means that nothing has happened yet.
pub fn is_silence(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted)
}

/// Returns whether the other side has closed a connection that no other thread uses.
pub fn is_closed(stream: &TcpStream) -> bool {
    let peeked = stream.set_nonblocking(true).and_then(|()| stream.peek(&mut [0]));
    let is_closed = peeked.map_or_else(|error| !is_silence(&error), |count| count == 0);
    stream.set_nonblocking(false).is_err() || is_closed
}
