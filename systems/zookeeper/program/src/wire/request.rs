//! Decodes requests.

use zookeeper::reconfiguration::Reconfiguration;
use zookeeper::request::{Create, Lifetime, Read, Request, Transaction, WatchKind, Write};
use zookeeper::response::Error;

use super::jute::{Malformed, Reader};
use super::opcode as op;

/// What the response to a request must repeat, and what decides its form.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Header {
    /// The number that the client has given the request.
    pub xid: i32,
    /// Its kind.
    pub opcode: i32,
    /// The kinds of its parts, if it has several.
    pub parts: Vec<i32>,
    /// The buffer with which the response begins: the path of a `sync`, or a token of SASL.
    pub echo: Option<Vec<u8>>,
}

/// The content of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Body<'a> {
    /// A request that the server takes as it is.
    Request(Request),
    /// A scheme, and credentials of that scheme.
    Auth(&'a str, &'a [u8]),
    /// The next token of an exchange of SASL.
    Sasl(&'a [u8]),
}

/// Decodes a frame after the handshake. A body that is malformed becomes a request that fails.
///
/// # Errors
/// Fails if the frame is too short for a header, so that no response could name it.
pub fn decode_request(frame: &[u8]) -> Result<(Header, Body<'_>), Malformed> {
    let mut reader = Reader(frame);
    let mut header = Header { xid: reader.int()?, opcode: reader.int()?, ..Header::default() };
    let body = body(&mut header, &mut reader);
    Ok((header, body.unwrap_or(Body::Request(Request::Refuse(Error::Malformed)))))
}

fn body<'a>(header: &mut Header, reader: &mut Reader<'a>) -> Result<Body<'a>, Malformed> {
    if let Some(read) = read(header.opcode, reader)? {
        return Ok(Body::Request(Request::Read(read)));
    }
    if let Some(mut write) = write(header.opcode, reader)? {
        // Outside a `multi`, the mode alone makes no container. ZooKeeper keeps such a znode.
        if let Write::Create(create) = &mut write
            && create.lifetime == Lifetime::Container
            && header.opcode != op::CREATE_CONTAINER
        {
            create.lifetime = Lifetime::Persistent;
        }
        return Ok(Body::Request(write.into()));
    }
    Ok(Body::Request(match header.opcode {
        op::AUTH => {
            let (_, scheme, credentials) = (reader.int()?, reader.text()?, reader.buffer()?);
            return Ok(Body::Auth(scheme, credentials.unwrap_or_default()));
        }
        op::SASL => return Ok(Body::Sasl(reader.buffer()?.unwrap_or_default())),
        op::PING => Request::Ping,
        op::WHO_AM_I => Request::WhoAmI,
        op::CLOSE_SESSION => Request::Transaction(Transaction::Close),
        op::SYNC => {
            header.echo = Some(reader.path()?.into());
            Request::Sync
        }
        op::MULTI => {
            let write = |opcode, it: &mut Reader<'_>| match opcode {
                op::SET_ACL => Ok(None),
                _ => write(opcode, it),
            };
            Request::Transaction(Transaction::Multi(parts(header, reader, write)?))
        }
        op::MULTI_READ => {
            let read = |opcode, it: &mut Reader<'_>| match opcode {
                op::GET_DATA | op::GET_CHILDREN => read(opcode, it),
                _ => Ok(None),
            };
            Request::MultiRead(parts(header, reader, read)?)
        }
        op::SET_WATCHES | op::SET_WATCHES2 => restored_watches(header.opcode, reader)?,
        op::ADD_WATCH | op::CHECK_WATCHES | op::REMOVE_WATCHES => watch(header.opcode, reader)?,
        op::RECONFIG => Request::Reconfigure(Box::new(Reconfiguration {
            joining: reader.text()?.into(),
            leaving: reader.text()?.into(),
            members: reader.text()?.into(),
            version: reader.long()?,
        })),
        _ => Request::Refuse(Error::Unimplemented),
    }))
}

fn read(opcode: i32, reader: &mut Reader<'_>) -> Result<Option<Read>, Malformed> {
    Ok(Some(match opcode {
        op::EXISTS => Read::Exists(reader.path()?, reader.bool()?),
        op::GET_DATA => Read::GetData(reader.path()?, reader.bool()?),
        op::GET_CHILDREN | op::GET_CHILDREN2 => Read::GetChildren(reader.path()?, reader.bool()?),
        op::GET_ACL => Read::GetAcl(reader.path()?),
        op::GET_ALL_CHILDREN_NUMBER => Read::CountDescendants(reader.path()?),
        op::GET_EPHEMERALS => Read::GetEphemerals(reader.path()?),
        _ => return Ok(None),
    }))
}

fn write(opcode: i32, reader: &mut Reader<'_>) -> Result<Option<Write>, Malformed> {
    Ok(Some(match opcode {
        op::CREATE | op::CREATE2 | op::CREATE_CONTAINER | op::CREATE_TTL => create(opcode, reader)?,
        op::DELETE => Write::Delete(reader.path()?, reader.int()?),
        op::SET_DATA => Write::SetData(reader.path()?, reader.content()?, reader.int()?),
        op::SET_ACL => Write::SetAcl(reader.path()?, reader.acl()?, reader.int()?),
        op::CHECK => Write::Check(reader.path()?, reader.int()?),
        _ => return Ok(None),
    }))
}

fn create(opcode: i32, reader: &mut Reader<'_>) -> Result<Write, Malformed> {
    let (path, data, acl) = (reader.path()?, reader.content()?, reader.acl()?);
    let (mode, ttl) = (reader.int()?, if opcode == op::CREATE_TTL { reader.long()? } else { -1 });
    let lifetime = match mode {
        5 | 6 => Lifetime::Ttl(ttl),
        0..=4 if opcode == op::CREATE_CONTAINER => Lifetime::Container,
        0 | 2 if ttl < 0 => Lifetime::Persistent,
        1 | 3 if ttl < 0 => Lifetime::Ephemeral,
        4 if ttl < 0 => Lifetime::Container,
        _ => return Ok(Write::Refuse(Error::BadArguments)),
    };
    Ok(Write::Create(Create {
        path,
        data,
        acl,
        lifetime,
        is_sequential: matches!(mode, 2 | 3 | 6),
    }))
}

/// Reads the parts of a request. Each has a header of its own, and one more header ends them.
fn parts<T>(
    header: &mut Header,
    reader: &mut Reader<'_>,
    part: impl Fn(i32, &mut Reader<'_>) -> Result<Option<T>, Malformed>,
) -> Result<Vec<T>, Malformed> {
    let mut parts = Vec::new();
    while let (opcode, false, _) = (reader.int()?, reader.bool()?, reader.int()?) {
        header.parts.push(opcode);
        parts.push(part(opcode, reader)?.ok_or(Malformed)?);
    }
    Ok(parts)
}

fn restored_watches(opcode: i32, reader: &mut Reader<'_>) -> Result<Request, Malformed> {
    use WatchKind::{Absent, Children, Data, Persistent, Recursive};
    let (seen, mut watches) = (reader.long()?, Vec::new());
    let lists = if opcode == op::SET_WATCHES { 3 } else { 5 };
    for kind in [Data, Absent, Children, Persistent, Recursive].into_iter().take(lists) {
        watches.extend(reader.list(|it| Ok((it.path()?, kind)))?);
    }
    Ok(Request::RestoreWatches(seen, watches))
}

fn watch(opcode: i32, reader: &mut Reader<'_>) -> Result<Request, Malformed> {
    let (path, number) = (reader.path()?, reader.int()?);
    let kind = match (opcode, number) {
        (op::ADD_WATCH, 0) => return Ok(Request::AddWatch(path, WatchKind::Persistent)),
        (op::ADD_WATCH, 1) => return Ok(Request::AddWatch(path, WatchKind::Recursive)),
        (op::ADD_WATCH, _) | (_, ..=0 | 6..) => return Err(Malformed),
        (_, 1) => Some(WatchKind::Children),
        (_, 2) => Some(WatchKind::Data),
        (_, 3) => None,
        (_, 4) => Some(WatchKind::Persistent),
        (_, 5) => Some(WatchKind::Recursive),
    };
    Ok(match opcode {
        op::CHECK_WATCHES => Request::CheckWatch(path, kind),
        _ => Request::RemoveWatch(path, kind),
    })
}
