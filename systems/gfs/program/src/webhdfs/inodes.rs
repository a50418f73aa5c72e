//! `INODES`, the operation with which gateways of NFS reach files by number.
//!
//! The response has one reply, or two for a write. Each is its length in four bytes, and then its
//! encoding. The bytes of a read follow.

use std::time::SystemTime;

use bytes::{Bytes, BytesMut};
use futures_util::stream::{self, StreamExt};
use gfs::{PIECE, usable_bytes};
use gfs_names::inodes::{
    Change, Command, Error as Refusal, Operation, Outcome, Query, Read, Reply, Request, RequestId,
    Scope,
};
use gfs_names::{FileId, Layout};
use hyper::body::Incoming;
use hyper::header::CONTENT_LENGTH;

use super::call::Call;
use super::error::{Error, Result};
use super::response::{self, BYTES, Response};
use super::transfer::next;
use crate::cluster::{Failure, FileState, FileSystem};

/// A file, and the user for whom a gateway asks.
struct Target {
    files: FileSystem,
    scope: Scope,
    file: FileId,
    layout: Layout,
}

pub async fn execute(
    call: &Call,
    Request { scope, file, operation }: Request,
    layout: Layout,
    mut body: Incoming,
) -> Result<Response> {
    // The request names its user, and passes through no directory.
    call.caller.check_superuser("inodes")?;
    call.files.require_format().await?;
    let count = if let Operation::Write(.., count) = operation { count as usize } else { 0 };
    let data = receive(call, &mut body, count).await?;
    let turn = call.files.take_turn(file, &operation).await;
    let target = Target { files: call.files.clone(), scope, file, layout };
    let reply = match operation {
        Operation::Query(Read::Mount(path)) => target.mount(call, path).await?,
        Operation::Query(Read::Space) => target.space().await?,
        Operation::Query(read @ (Read::Lookup(_) | Read::List { .. } | Read::MayDefer(..))) => {
            target.find(read).await?
        }
        Operation::Query(read) => target.query(read).await?,
        Operation::Change(id, Change::Zero(offset, count)) => {
            target.zero(id, offset, count).await?
        }
        Operation::Change(id, change) => target.change(id, change).await?,
        Operation::Read(offset, count) => return target.read(offset, count).await,
        Operation::Write(id, offset, _) => match target.admit(id, offset).await? {
            accepted if accepted.result == Ok(Outcome::Accepted) => {
                // The gateway may now answer its client, so the write must outlive the connection.
                let writing = tokio::spawn(async move {
                    let _turn = turn;
                    target.write(id, Change::Wrote, offset, data).await
                });
                let last = async {
                    let reply =
                        writing.await.map_err(|why| Error::unknown_outcome(why.to_string()));
                    Ok(encode(reply??))
                };
                let replies = stream::iter([Ok(encode(accepted))]).chain(stream::once(last));
                return Ok(response::streamed(BYTES, replies));
            }
            other => target.conclude(id, other).await?,
        },
    };
    Ok(response::whole(BYTES, encode(reply)))
}

impl Target {
    async fn query(&self, read: Read) -> Result<Reply> {
        Ok(self
            .files
            .read_inode(Query { scope: self.scope.clone(), file: self.file, read })
            .await?)
    }

    /// Finds files in a directory. Their attributes reflect the writes that this node has accepted
    /// before, so the query runs again if it finds a file that had one in progress.
    async fn find(&self, read: Read) -> Result<Reply> {
        let mut written = self.files.written_files();
        loop {
            let mut reply = self.query(read.clone()).await?;
            let outdated = reply.take_found(&mut written);
            if outdated.is_empty() {
                return Ok(reply);
            }
            self.files.wait_for_writes(&outdated).await;
        }
    }

    fn command(&self, id: RequestId, change: Change) -> Command {
        let now = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as u64);
        let (scope, file, layout) = (self.scope.clone(), self.file, self.layout);
        Command { scope, file, id, now, layout, change }
    }

    async fn change(&self, id: RequestId, change: Change) -> Result<Reply> {
        match self.files.change_inode(self.command(id, change)).await {
            Err(Failure::NoSpace) => Ok(Refusal::NoSpace.into()),
            reply => Ok(reply?),
        }
    }

    async fn mount(&self, call: &Call, path: String) -> Result<Reply> {
        let mut reply = self.query(Read::Mount(path.clone())).await?;
        if reply.result == Ok(Outcome::NeedsUpgrade) {
            call.change(gfs_names::Change::Upgrade).await?;
            reply = self.query(Read::Mount(path)).await?;
        }
        match reply.result {
            Ok(Outcome::Mounted(0)) => Err(Error::retriable("The cluster has had no master yet.")),
            _ => Ok(reply),
        }
    }

    async fn space(&self) -> Result<Reply> {
        let mut reply = self.query(Read::Space).await?;
        if let Ok(Outcome::Space(space)) = &mut reply.result {
            let mut servers = self.files.servers().await?;
            servers.retain(|server| server.is_alive);
            let sizes = Vec::from_iter(servers.iter().map(|server| server.capacity));
            let free = Vec::from_iter(servers.iter().map(|server| server.free));
            space.bytes = usable_bytes(&sizes, self.layout.replication);
            space.free_bytes = usable_bytes(&free, self.layout.replication);
        }
        Ok(reply)
    }

    /// Reads the attributes before the bytes, so that the bytes are at least as new.
    async fn read(&self, offset: u64, count: u32) -> Result<Response> {
        let mut reply = self.query(Read::MayRead).await?;
        let mut data = Bytes::new();
        if let (Ok(_), Some(attributes)) = (&reply.result, &reply.own.after)
            && let rest = attributes.length.saturating_sub(offset)
            && let count @ 1.. = rest.min(count.into()).min(PIECE as u64)
        {
            let state = FileState { file: self.file, changed: attributes.changed };
            match self.files.read_at(state, offset, count as u32).await {
                Ok(bytes) => data = bytes,
                Err(failure) => reply.result = Err(refusal(failure)?),
            }
        }
        let head = encode(reply);
        let length = head.len() + data.len();
        let pieces = [head, data].into_iter().filter(|piece| !piece.is_empty()).map(Ok);
        let mut response = response::streamed(BYTES, stream::iter(pieces));
        response.headers_mut().insert(CONTENT_LENGTH, length.into());
        Ok(response)
    }

    async fn admit(&self, id: RequestId, offset: u64) -> Result<Reply> {
        match self.query(Read::MayWrite(id, offset)).await? {
            Reply { result: Ok(Outcome::NeedsPreparation), .. } => {
                self.change(id, Change::Prepare(offset)).await
            }
            reply => Ok(reply),
        }
    }

    async fn zero(&self, id: RequestId, offset: u64, count: u32) -> Result<Reply> {
        if count as usize > PIECE {
            return Err(Error::argument("A request writes at most 1 MiB of zeros."));
        }
        // The admission of a later offset could lengthen the file.
        let admitted = self.admit(id, 0).await?;
        if admitted.result != Ok(Outcome::Accepted) {
            return self.conclude(id, admitted).await;
        }
        self.write(id, Change::Zero(offset, count), offset, vec![0; count as usize].into()).await
    }

    async fn write(
        &self,
        id: RequestId,
        record: Change,
        offset: u64,
        data: Bytes,
    ) -> Result<Reply> {
        let reply = match self.files.write_patiently(self.command(id, record), offset, data).await {
            Ok(reply) => reply,
            Err(failure) => refusal(failure)?.into(),
        };
        self.conclude(id, reply).await
    }

    /// Returns the last reply to a write, after it has recorded a failure.
    async fn conclude(&self, id: RequestId, reply: Reply) -> Result<Reply> {
        let Some(record) = reply.record_of_failure() else { return Ok(reply) };
        Ok(reply.after_record(self.change(id, record).await?))
    }
}

/// Returns a body that has exactly this length.
async fn receive(call: &Call, body: &mut Incoming, length: usize) -> Result<Bytes> {
    let wrong = || Error::argument("The body must have the bytes of the write, and at most 1 MiB.");
    if length > PIECE {
        return Err(wrong());
    }
    let mut data = BytesMut::with_capacity(length);
    while let Some(piece) = next(call, body).await? {
        if data.len() + piece.len() > length {
            return Err(wrong());
        }
        data.extend_from_slice(&piece);
    }
    if data.len() == length { Ok(data.freeze()) } else { Err(wrong()) }
}

/// Returns the refusal that a failure stands for, unless another attempt may succeed.
fn refusal(failure: Failure) -> Result<Refusal> {
    Ok(match failure {
        Failure::Unavailable(_) | Failure::Unknown(_) => return Err(failure.into()),
        Failure::Sealed | Failure::OnlyRecords => Refusal::ReadOnly,
        Failure::NoSuchFile => Refusal::Stale,
        Failure::Busy | Failure::WriterExpired => Refusal::Busy,
        Failure::NoSpace => Refusal::NoSpace,
        Failure::Missing(_) => Refusal::Missing,
        Failure::TooLarge(_) => Refusal::TooLarge,
    })
}

fn encode(reply: Reply) -> Bytes {
    let bytes = reply.encode();
    [&(bytes.len() as u32).to_be_bytes()[..], &bytes].concat().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_that_meets_a_seal_or_a_log_is_not_repeated() {
        for failure in [Failure::Sealed, Failure::OnlyRecords] {
            assert_eq!(refusal(failure).ok(), Some(Refusal::ReadOnly));
        }
    }
}
