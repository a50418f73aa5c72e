//! Carries out the steps of a stream at the end of a file.

use std::collections::VecDeque;
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use gfs::PIECE;
use gfs::metadata::{Applied, Command};
use gfs::node::Call;
use gfs::stream::{Step, Stream, Window};
use gfs_names::FileId;

use super::{Failure, FileSystem, Pending, unexpected};

/// The pieces in flight. While some are synced, the others travel.
const WINDOW: Window = Window { piece: PIECE, pieces: 32 };

/// The silence after which another client may take the file. HDFS has the same limit.
const IDLE: Duration = Duration::from_secs(60);

/// The time after which a stream tells the master how far it has come.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The only writer of a file. Dropping it ends the file where the master has last heard of it.
pub struct Writer {
    files: FileSystem,
    stream: Stream,
    /// The pieces in flight, oldest first.
    pieces: VecDeque<Pending>,
    reported: Instant,
}

impl FileSystem {
    /// Creates a file. Returns its writer too if the same command has opened its stream.
    pub async fn create_to_write(
        &self,
        create: gfs_names::Command,
    ) -> Result<(gfs_names::Reply, Option<Writer>), Failure> {
        self.require_format().await?;
        let idle = IDLE.as_millis() as u64;
        match self.command(Command::CreateAndOpen { create: Box::new(create), idle }).await? {
            Applied::CreatedAndOpened { file, stream, length } => {
                let writer = Writer::new(self.clone(), Stream::new(file, stream, length, WINDOW));
                Ok((gfs_names::Reply::Created(file), Some(writer)))
            }
            Applied::Names(reply, _) => Ok((reply, None)),
            other => Err(unexpected(&other)),
        }
    }
}

impl Writer {
    pub(super) async fn open(files: FileSystem, file: FileId) -> Result<Writer, Failure> {
        let opened = files.command(Command::Open { file, idle: IDLE.as_millis() as u64 }).await?;
        let Applied::Opened(id, length) = opened else { return Err(unexpected(&opened)) };
        Ok(Writer::new(files, Stream::new(file, id, length, WINDOW)))
    }

    fn new(files: FileSystem, stream: Stream) -> Writer {
        Writer { files, stream, pieces: VecDeque::new(), reported: Instant::now() }
    }

    /// Adds bytes. It waits while too many are in flight.
    pub async fn write(&mut self, data: Bytes) -> Result<(), Failure> {
        self.stream.write(data);
        self.run().await?;
        if self.reported.elapsed() >= PROGRESS_INTERVAL {
            self.reported = Instant::now();
            self.stream.report();
            self.run().await?;
        }
        Ok(())
    }

    /// Makes all bytes durable and visible, and returns the length of the file.
    pub async fn close(mut self) -> Result<u64, Failure> {
        self.stream.close();
        self.run().await?;
        Ok(self.stream.final_length().expect("A stream that closes is idle only at its end."))
    }

    async fn run(&mut self) -> Result<(), Failure> {
        loop {
            match self.stream.step(node::admin::millis(SystemTime::now()))? {
                Step::Send(file, target, piece) => {
                    self.pieces.push_back(self.files.mutate(file, target, piece, PIECE).await?);
                }
                Step::AwaitPiece => {
                    let oldest = self.pieces.pop_front().expect("A piece is in flight.");
                    self.stream.note_piece(oldest.wait().await.map(drop));
                }
                Step::Log(command) => {
                    self.stream.note_logged(self.files.command(command).await.map(drop));
                }
                Step::Idle => return Ok(()),
            }
        }
    }
}

impl Drop for Writer {
    /// Lets other clients write the file. If the command is lost, they wait for `IDLE`.
    fn drop(&mut self) {
        if self.stream.final_length().is_none() {
            self.files.0.node.queue().submit(Call::command(self.stream.abandon()), 0, drop);
        }
    }
}
