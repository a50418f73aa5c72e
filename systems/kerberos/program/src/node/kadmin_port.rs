//! The connections of MIT's `kadmin`. Its records of ONC RPC begin with a bit that no request of
//! Kerberos has, so they need no port of their own.

use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use kerberos::kdc::MAX_REQUEST;
use kerberos::kdc::kadmin::Connection;
use onc::record::{self, Reader};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use super::centre::Centre;
use crate::secrets::entropy;

/// The time in which a client must log in, and take a reply.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The time for which an administrator may think.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3600);

/// The size of the shortest call in bytes. The extensions of RFC 5021 have the same bit.
const MIN_CALL: usize = 40;

/// Returns whether the first four bytes of a connection begin a call.
pub fn is_call(first: u32) -> bool {
    (MIN_CALL..=MAX_REQUEST).contains(&((first ^ 1 << 31) as usize))
}

/// Answers the calls of a connection, whose first four bytes have been read.
pub async fn serve(
    first: u32,
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    client: IpAddr,
    centre: &Centre,
) -> io::Result<()> {
    let mut connection = Connection::new(client, entropy());
    let mut reader = Reader::new(MAX_REQUEST);
    reader.space()[..4].copy_from_slice(&first.to_be_bytes());
    reader.filled(4);
    loop {
        let patience = if connection.has_client() { IDLE_TIMEOUT } else { TIMEOUT };
        let call = timeout(patience, read(&mut reader, &mut stream)).await??;
        let Some(reply) = centre.call(&mut connection, call, centre.clock().seconds).await else {
            return Ok(());
        };
        let framed = [&record::mark(reply.len())[..], &reply].concat();
        timeout(TIMEOUT, stream.write_all(&framed)).await??;
    }
}

async fn read(reader: &mut Reader, stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Bytes> {
    loop {
        if let Some(record) = reader.next_record().map_err(io::Error::other)? {
            return Ok(record);
        }
        match stream.read(reader.space()).await? {
            0 => return Err(ErrorKind::UnexpectedEof.into()),
            count => reader.filled(count),
        }
    }
}
