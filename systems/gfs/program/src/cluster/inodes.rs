//! Files by number: their commands, their queries, and the order of their requests at this node.

use std::collections::HashMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use bytes::Bytes;
use gfs::metadata::{Applied, Command, Query};
use gfs::task::{Outcome, Read, Task};
use gfs_names::FileId;
use gfs_names::inodes::{self, Operation, Reply, Turns};
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::hints::{FileState, Hints};
use super::{Failure, FileSystem, lock, unexpected};

/// The time for which writes wait for room. A purge of deleted files frees it within seconds, and
/// a gateway waits for 15.
const PURGE_TIME: Duration = Duration::from_secs(8);

/// The time without a write that lacks room, after which a shortage has ended.
const SHORTAGE_END: Duration = Duration::from_secs(2);

/// The pause of a request that waits for room.
const PAUSE: Duration = Duration::from_millis(200);

/// The requests that have a turn, the means to wake those that wait, and what else they wait for.
#[derive(Default)]
pub struct Queues {
    turns: Turns,
    last: u64,
    waiting: HashMap<u64, oneshot::Sender<()>>,
    hints: Hints,
    /// The first and the last moment at which a write has lacked room.
    shortage: Option<Range<Instant>>,
}

/// The place of a request among those for its file. Dropping it lets later ones begin.
pub struct Turn {
    files: FileSystem,
    file: FileId,
    number: u64,
}

impl FileSystem {
    /// Waits until the earlier writes that a request overlaps have ended at this node. The gateway
    /// that has sent them may be gone, so it cannot keep this order.
    pub async fn take_turn(&self, file: FileId, operation: &Operation) -> Turn {
        self.wait_in_turn(file, |turns, number| turns.enter_request(file, number, operation)).await
    }

    /// Waits until the present writes of some files have ended at this node.
    pub async fn wait_for_writes(&self, files: &[FileId]) {
        if let Some(first) = files.first() {
            self.wait_in_turn(*first, |turns, number| turns.enter_all(files, number)).await;
        }
    }

    /// Returns the files that have a write in progress at this node.
    pub fn written_files(&self) -> Vec<FileId> {
        lock(&self.0.queues).turns.written_files()
    }

    async fn wait_in_turn(
        &self,
        file: FileId,
        enter: impl FnOnce(&mut Turns, u64) -> bool,
    ) -> Turn {
        let (number, start) = {
            let Queues { turns, last, waiting, .. } = &mut *lock(&self.0.queues);
            *last += 1;
            let start = (!enter(turns, *last)).then(|| {
                let (sender, start) = oneshot::channel();
                waiting.insert(*last, sender);
                start
            });
            (*last, start)
        };
        let turn = Turn { files: self.clone(), file, number };
        if let Some(start) = start {
            _ = start.await;
        }
        turn
    }

    /// Changes a file.
    pub async fn change_inode(&self, command: inodes::Command) -> Result<Reply, Failure> {
        reply(self.command(Command::Inodes(Box::new(command))).await?)
    }

    /// Reads the attributes or the entries of a file.
    pub async fn read_inode(&self, query: inodes::Query) -> Result<Reply, Failure> {
        reply(self.ask(Query::Inodes(Box::new(query))).await?)
    }

    /// Writes as [`FileSystem::write_once`] does, and tries again early in a shortage of room. A
    /// client of NFS cannot see the deleted files that fill the disks, or wait for their purge.
    pub(crate) async fn write_patiently(
        &self,
        record: inodes::Command,
        offset: u64,
        data: Bytes,
    ) -> Result<Reply, Failure> {
        let began = Instant::now();
        loop {
            match self.write_once(record.clone(), offset, data.clone()).await {
                Err(Failure::NoSpace) if self.note_shortage().max(began.elapsed()) < PURGE_TIME => {
                    sleep(PAUSE).await;
                }
                result => return result,
            }
        }
    }

    /// Notes that a write lacks room, and returns for how long writes have lacked it.
    fn note_shortage(&self) -> Duration {
        let (now, shortage) = (Instant::now(), &mut lock(&self.0.queues).shortage);
        let start = match shortage {
            Some(lasting) if now - lasting.end < SHORTAGE_END => lasting.start,
            _ => now,
        };
        *shortage = Some(start..now);
        now - start
    }

    /// Writes at most one piece, unless a retry of the request at another node has finished first.
    /// Returns the reply to the command that records the result.
    async fn write_once(
        &self,
        record: inodes::Command,
        offset: u64,
        data: Bytes,
    ) -> Result<Reply, Failure> {
        let permit = self.reserve(&data).await;
        let task = Task::WriteAndRecord(Box::new(record.clone()), offset, data);
        match self.begin(task, permit).wait().await? {
            Outcome::Recorded(reply) => Ok(*reply),
            Outcome::Written(_) => self.change_inode(record).await,
            other => Err(unexpected(&other)),
        }
    }

    /// Reads at most one piece. It is shorter if the file ends.
    pub async fn read_at(
        &self,
        state: FileState,
        offset: u64,
        length: u32,
    ) -> Result<Bytes, Failure> {
        let hint = lock(&self.0.queues).hints.get(state);
        let read = Read { file: state.file, offset, length, only: None, hint };
        match self.begin(Task::Read(read), None).wait().await? {
            Outcome::Read(bytes, hint) => {
                if let Some(source) = hint {
                    lock(&self.0.queues).hints.note(state, source);
                }
                Ok(bytes)
            }
            other => Err(unexpected(&other)),
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let Queues { turns, waiting, .. } = &mut *lock(&self.files.0.queues);
        waiting.remove(&self.number);
        // A request starts when its sender is dropped.
        turns.leave(self.file, self.number).iter().for_each(|next| drop(waiting.remove(next)));
    }
}

fn reply(applied: Applied) -> Result<Reply, Failure> {
    match applied {
        Applied::Inodes(reply) => Ok(*reply),
        other => Err(unexpected(&other)),
    }
}
