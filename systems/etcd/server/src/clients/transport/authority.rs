//! Accepts the `:authority` that clients of etcd 3.4 send.
//!
//! If such a client is given the endpoint `http://127.0.0.1:2379`, it sends this URL as the name of
//! the host. That is no valid name, and `h2` refuses the request. etcd ignores the name, and so
//! does this server. This reader therefore replaces every name that begins with `http` by a valid
//! one of the same length. If the first request of a connection has another name, it checks no
//! further.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::connections::Slot;

/// The first bytes of a connection in HTTP/2.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The size of the header of a frame.
const FRAME_HEADER: usize = 9;

/// The kind of frame that begins a request.
const HEADERS: u8 = 1;

/// Flags of such a frame: padding, and a priority, come before the headers.
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;

/// The size of the largest frame that `h2` accepts.
const MAX_FRAME: usize = 16 << 10;

/// The number of bytes that are read at once.
const CHUNK: usize = 16 << 10;

/// A connection whose input was partly read.
#[derive(Debug)]
pub struct Connection<S> {
    stream: S,
    /// The bytes that were read but not passed on.
    buffer: Vec<u8>,
    /// The number of bytes at the front of the buffer that can be passed on.
    checked: usize,
    check: Check,
    /// It is kept here, because a WebSocket outlives the task that has accepted it.
    pub slot: Option<Slot>,
}

/// What is checked in the input.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Check {
    /// The first request decides whether there is anything to check.
    Undecided,
    /// Every request.
    All,
    Nothing,
}

impl<S: AsyncRead + Unpin> Connection<S> {
    /// Reads the first bytes of a connection. Returns whether the client speaks HTTP/2.
    ///
    /// # Errors
    /// Fails if the connection ends before that is clear.
    pub async fn open(mut stream: S) -> io::Result<(Connection<S>, bool)> {
        use tokio::io::AsyncReadExt;
        let mut buffer = Vec::new();
        while buffer.len() < PREFACE.len() && PREFACE.starts_with(&buffer) {
            if stream.read_buf(&mut buffer).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        let is_http2 = buffer.starts_with(PREFACE);
        let check = if is_http2 { Check::Undecided } else { Check::Nothing };
        let checked = if is_http2 { PREFACE.len() } else { buffer.len() };
        let mut connection = Connection { stream, buffer, checked, check, slot: None };
        connection.check_frames();
        Ok((connection, is_http2))
    }
}

impl<S> Connection<S> {
    /// Checks the frames that have arrived. Each is passed on when it is complete.
    fn check_frames(&mut self) {
        while self.check != Check::Nothing {
            let rest = &mut self.buffer[self.checked..];
            let Some(header) = rest.first_chunk::<FRAME_HEADER>() else { return };
            let length = u32::from_be_bytes([0, header[0], header[1], header[2]]) as usize;
            let (kind, flags) = (header[3], header[4]);
            let Some(frame) = rest.get_mut(..FRAME_HEADER + length) else {
                if length > MAX_FRAME {
                    self.check = Check::Nothing; // `h2` will refuse it.
                }
                return;
            };
            if kind == HEADERS {
                let is_replaced = replace_authority(&mut frame[FRAME_HEADER..], flags);
                if self.check == Check::Undecided {
                    self.check = if is_replaced { Check::All } else { Check::Nothing };
                }
            }
            self.checked += FRAME_HEADER + length;
        }
        self.checked = self.buffer.len();
    }
}

/// Replaces the name of the host in the headers of a request if it begins with `http`. Returns
/// whether it did. Malformed headers stay as they are.
fn replace_authority(payload: &mut [u8], flags: u8) -> bool {
    find_authority(payload, flags).is_some_and(|(start, length, is_huffman)| {
        let Some(name) = payload.get_mut(start..start + length) else { return false };
        // With Huffman's code, `http` has 22 bits.
        let is_url = match is_huffman {
            true => name.starts_with(&[0x9d, 0x29]) && name.get(2).is_some_and(|b| b >> 2 == 0x2b),
            false => name.starts_with(b"http"),
        };
        if is_url {
            // The code of `X` has 8 bits, so the new name is as long, and not longer when decoded.
            name.fill(if is_huffman { 0xfc } else { b'X' });
        }
        is_url
    })
}

/// Returns the place of the name of the host in the headers: its start, its length, and whether it
/// is in Huffman's code (RFC 7541, §6).
fn find_authority(payload: &[u8], flags: u8) -> Option<(usize, usize, bool)> {
    let padding = usize::from(flags & PADDED != 0);
    let mut at = padding + if flags & PRIORITY != 0 { 5 } else { 0 };
    loop {
        let first = *payload.get(at)?;
        let (prefix, has_value) = match first {
            0x80.. => (7, false),
            0x40.. => (6, true),
            0x20.. => (5, false),
            _ => (4, true),
        };
        let name = read_number(payload, &mut at, prefix)?;
        if !has_value {
            continue;
        }
        if name == 0 {
            let length = read_number(payload, &mut at, 7)?;
            at = at.checked_add(length)?;
        }
        let is_huffman = *payload.get(at)? & 0x80 != 0;
        let length = read_number(payload, &mut at, 7)?;
        if name == 1 {
            return Some((at, length, is_huffman));
        }
        at = at.checked_add(length)?;
    }
}

/// Reads a number that begins with the last bits of a byte (RFC 7541, §5.1).
fn read_number(bytes: &[u8], at: &mut usize, prefix: u32) -> Option<usize> {
    let highest = (1 << prefix) - 1;
    let mut number = usize::from(*bytes.get(*at)?) & highest;
    *at += 1;
    if number < highest {
        return Some(number);
    }
    // Three further bytes are more than any valid length needs.
    for shift in [0, 7, 14] {
        let byte = *bytes.get(*at)?;
        *at += 1;
        number += usize::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}

impl<S: AsyncRead + Unpin> AsyncRead for Connection<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.checked == 0 {
            if self.check == Check::Nothing {
                return Pin::new(&mut self.stream).poll_read(context, buffer);
            }
            let mut chunk = [0; CHUNK];
            let mut read = ReadBuf::new(&mut chunk);
            ready!(Pin::new(&mut self.stream).poll_read(context, &mut read))?;
            if read.filled().is_empty() {
                return Poll::Ready(Ok(())); // The client has closed the connection.
            }
            self.buffer.extend_from_slice(read.filled());
            self.check_frames();
        }
        let count = self.checked.min(buffer.remaining());
        buffer.put_slice(&self.buffer[..count]);
        self.buffer.drain(..count);
        self.checked -= count;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Connection<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// Passes a connection's input on in pieces. Its length must not change.
#[cfg(feature = "fuzzing")]
pub fn fuzz(input: &[u8]) {
    let stream = ();
    let (size, rest) = input.split_first().unwrap_or((&1, &[]));
    let (buffer, check) = (PREFACE.to_vec(), Check::Undecided);
    let mut connection = Connection { stream, buffer, checked: PREFACE.len(), check, slot: None };
    for piece in rest.chunks(usize::from(*size).max(1)) {
        connection.buffer.extend_from_slice(piece);
        connection.check_frames();
        assert!(connection.checked <= connection.buffer.len());
    }
    assert_eq!(connection.buffer.len(), PREFACE.len() + rest.len());
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;

    use super::*;

    /// Returns a frame that begins a request with these headers.
    fn request(headers: &[u8]) -> Vec<u8> {
        let mut frame = vec![0, 0, headers.len() as u8, HEADERS, 0x04, 0, 0, 0, 1];
        frame.extend_from_slice(headers);
        frame
    }

    /// Passes bytes through a connection, some at a time.
    async fn pass(input: &[u8], at_once: usize) -> Vec<u8> {
        let (mut client, server) = tokio::io::duplex(at_once);
        let input = input.to_vec();
        let writer = tokio::spawn(async move {
            use tokio::io::AsyncWriteExt;
            client.write_all(&input).await.expect("The server reads everything.");
        });
        let (mut connection, is_http2) = Connection::open(server).await.expect("It sends bytes.");
        assert!(is_http2);
        let mut output = Vec::new();
        connection.read_to_end(&mut output).await.expect("The client sends everything.");
        writer.await.expect("The client does not panic.");
        output
    }

    #[tokio::test]
    async fn a_url_is_replaced_by_a_name_of_the_same_length() {
        // POST, http, a path that is a literal, and the name of the host.
        let begin = &b"\x83\x86\x44\x02/a"[..];
        let raw =
            |name: &str| request(&[begin, &[0x41, name.len() as u8][..], name.as_bytes()].concat());
        let coded =
            |name: &[u8]| request(&[begin, &[0x41, 0x80 | name.len() as u8][..], name].concat());
        // `http://` in Huffman's code, padded with ones.
        let http = coded(&[0x9d, 0x29, 0xae, 0xe3, 0x0c, 0x7f]);
        let data = b"\0\0\x03\0\0\0\0\0\x01abc";
        let url = [PREFACE, &raw("http://a:1"), data, &http].concat();
        let valid = [PREFACE, &raw("XXXXXXXXXX"), data, &coded(&[0xfc; 6])].concat();
        let host = [PREFACE, &raw("a:1"), data, &raw("http://a:1")].concat();
        for at_once in [1, 7, 40, 1000] {
            assert_eq!(pass(&url, at_once).await, valid);
            assert_eq!(pass(&host, at_once).await, host, "Only the first request decides.");
        }
    }
}
