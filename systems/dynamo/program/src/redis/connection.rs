//! The loop of one connection. It executes the commands of a pipeline in order, unless its
//! client lets them overlap, and writes many replies at once.

use std::io::{self, ErrorKind};
use std::time::Duration;

use dynamo_types::Reply;
use dynamo_types::commands::error;
use futures_util::StreamExt;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::oneshot;

use super::batch::Batch;
use super::blocking::Blocked;
use super::client::Client;
use super::decoder::{Decoder, MAX_ANONYMOUS_BYTES, MAX_COMMAND_BYTES, Words};
use super::departures::Turn;
use super::dispatch::{Next, dispatch};
use super::encoder::{Version, encode, encode_push};
use super::errors::is_closed;
use super::front::Front;
use super::input::{BATCH_BYTES, Input};
use super::mailbox::lock;
use super::pipeline::Pipeline;
use super::reads::Reads;
use super::registry::{Blockage, Buffers, Profile};
use super::series::Shared;
use super::subscribing::Subscribing;
use super::writes::Writes;

const ABANDONED: &str = "TRYAGAIN The connection has ended while this node was paused. The \
    commands without a reply have not run: send them again.";

/// The next command, if it is complete, or what is wrong with it.
type Decoded = Result<Option<Words>, String>;

/// Both halves of a connection.
struct Wire<'a, R, W> {
    input: Input<'a, R>,
    writer: W,
    output: Vec<u8>,
    /// The bytes of the output that are written already.
    written: usize,
    front: &'a Front,
}

/// Commands that run together. At most one of its parts has any.
#[derive(Default)]
struct Group {
    batch: Batch,
    pipeline: Pipeline,
    shared: Shared,
    reads: Reads,
    writes: Writes,
    subscribing: Subscribing,
}

/// What follows a turn of the loop.
enum Flow {
    Continue,
    /// The connection ends, after this reply if there is one.
    Close(Option<Reply>),
    /// The client has left.
    Left,
}

/// Serves a client until it leaves.
pub async fn serve(
    mut client: Client<'_>,
    reader: impl AsyncRead + Unpin,
    writer: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    let front = client.caller.front;
    let input = Input::new(reader, &client);
    let mut wire = Wire { input, writer, output: Vec::new(), written: 0, front };
    let mut decoder = Decoder::new(front.cluster.is_consistent());
    // The command that has ended a group, and may begin the next one.
    let mut undecided = None;
    let last = loop {
        wire.deliver(&client.profile, client.version).await?;
        if client.profile.mailbox.is_closed() {
            break None;
        }
        let input = &mut wire.input;
        input.limit = if client.is_authenticated { MAX_COMMAND_BYTES } else { MAX_ANONYMOUS_BYTES };
        let mut group = Group::default();
        let mut decoded: Decoded =
            undecided.take().unwrap_or_else(|| decoder.next(&mut input.buffer, input.limit));
        while let Ok(Some(words)) = &mut decoded
            && group.take(&client, words, !input.buffer.is_empty())
        {
            decoded = decoder.next(&mut input.buffer, input.limit);
        }
        if !group.is_empty() {
            let Group { batch, pipeline, shared, reads, writes, subscribing } = group;
            if !subscribing.is_empty() {
                Box::pin(wire.subscribe(subscribing, &client)).await?;
            } else if !shared.is_empty() {
                Box::pin(wire.share(shared, &client)).await?;
            } else if !reads.is_empty() {
                Box::pin(wire.read(reads, &client)).await?;
            } else if !writes.is_empty() {
                Box::pin(wire.write(writes, &client)).await?;
            } else if batch.is_empty() {
                wire.replicate(pipeline, &client).await?;
            } else {
                Box::pin(wire.overlap(batch, &client)).await?;
            }
            // Writing may have read further input.
            if !matches!(decoded, Ok(None)) {
                undecided = Some(decoded);
            }
            continue;
        }
        let flow = match decoded {
            Ok(Some(words)) => wire.execute(&mut client, words).await?,
            Ok(None) => wire.wait(&client.profile, client.caller.turn).await?,
            Err(why) => Flow::Close(Some(error(format!("Protocol error: {why}")))),
        };
        match flow {
            Flow::Continue => {}
            Flow::Close(last) => break last,
            Flow::Left => return Ok(()),
        }
    };
    if let Some(reply) = last {
        wire.reply(&reply, client.version).await?;
    }
    wire.flush().await?;
    wire.writer.shutdown().await
}

impl Group {
    /// Takes the words of the next command if that can join the others. Returns whether it has.
    fn take(&mut self, client: &Client<'_>, words: &mut Words, has_more: bool) -> bool {
        if !self.subscribing.is_empty() {
            return self.subscribing.take(client, words);
        }
        if !self.reads.is_empty() {
            return self.reads.take(client, words, &mut self.shared);
        }
        if !self.writes.is_empty() {
            return self.writes.take(client, words, &mut self.shared);
        }
        self.pipeline.take(client, words)
            || self.batch.take(client, words)
            || self.shared.take(client, words, has_more)
            || self.reads.take(client, words, &mut self.shared)
            || self.writes.take(client, words, &mut self.shared)
            || self.is_empty() && self.subscribing.take(client, words)
    }

    fn is_empty(&self) -> bool {
        self.batch.is_empty()
            && self.pipeline.is_empty()
            && self.shared.is_empty()
            && self.reads.is_empty()
            && self.writes.is_empty()
            && self.subscribing.is_empty()
    }
}

impl<R: AsyncRead + Unpin, W: AsyncWrite + Unpin> Wire<'_, R, W> {
    /// Executes one command.
    async fn execute(&mut self, client: &mut Client<'_>, words: Words) -> io::Result<Flow> {
        self.show_buffers(&client.profile);
        let version = client.version;
        let reply = match self.input.watch(dispatch(client, words)).await {
            Next::Reply(reply) => reply,
            Next::Posted => return Ok(Flow::Continue),
            Next::Close(last) => return Ok(Flow::Close(last)),
            Next::Send(mut file) => {
                while let Some(part) = file.recv().await {
                    self.output.extend(part);
                    self.flush().await?;
                }
                return Ok(Flow::Close(None));
            }
            Next::Block(blocked, time) => {
                match Box::pin(self.block(client, blocked, time)).await? {
                    Some(reply) => reply,
                    None => return Ok(Flow::Left),
                }
            }
        };
        // A message that has arrived before `RESET` must not follow its reply.
        self.deliver(&client.profile, version).await?;
        if !client.is_muted {
            self.reply(&reply, client.version).await?;
        }
        Ok(Flow::Continue)
    }

    /// Writes the output if there is any, and else waits for input or mail.
    async fn wait(&mut self, profile: &Profile, turn: &Turn) -> io::Result<Flow> {
        if !self.output.is_empty() {
            return self.flush().await.map(|()| Flow::Continue);
        }
        self.show_buffers(profile);
        turn.set_awaits_input(true);
        let has_read = tokio::select! {
            biased;
            has_read = self.input.read() => Some(has_read),
            () = profile.mailbox.changed() => None,
        };
        turn.set_awaits_input(false);
        let Some(has_read) = has_read else { return Ok(Flow::Continue) };
        if !has_read? {
            return Ok(Flow::Left);
        }
        // A client that has given up during a pause may have written elsewhere since.
        if self.front.pauses.is_recent() && self.input.has_ended() {
            return Ok(Flow::Close(Some(Reply::Error(ABANDONED.into()))));
        }
        Ok(Flow::Continue)
    }

    /// Returns the reply of a command whose first attempt has taken `time` and found nothing, or
    /// `None` if the connection ends first.
    async fn block(
        &mut self,
        client: &Client<'_>,
        blocked: Blocked,
        time: Duration,
    ) -> io::Result<Option<Reply>> {
        self.flush().await?;
        let words = blocked.words.clone();
        let (unblock, unblocked) = oneshot::channel();
        let has_timeout = blocked.deadline.is_some();
        let blockage = Blockage { words: words.clone(), has_timeout, unblock };
        client.profile.details().blockage = Some(blockage);
        // The rights may have changed since the command was admitted. A later change unblocks it.
        if let Err(refusal) = client.admit(&words) {
            client.profile.details().blockage = None;
            return Ok(Some(client.reject(&words, refusal)));
        }
        let interrupt = async {
            tokio::select! {
                _ = self.listen(client) => None,
                reply = unblocked => reply.ok(),
            }
        };
        let reply = blocked.finish(&client.caller, interrupt).await;
        client.profile.details().blockage = None;
        if let Some(reply) = &reply {
            client.record(&words, reply, time);
        }
        Ok(reply)
    }

    /// Passes mail on until the connection ends.
    async fn listen(&mut self, client: &Client<'_>) -> io::Result<()> {
        while !client.profile.mailbox.is_closed() {
            self.deliver(&client.profile, client.version).await?;
            self.flush().await?;
            tokio::select! {
                () = self.input.fill() => break,
                () = client.profile.mailbox.changed() => {}
            }
        }
        Ok(())
    }

    /// Executes a pipeline of the consistent mode.
    async fn replicate(&mut self, mut pipeline: Pipeline, client: &Client<'_>) -> io::Result<()> {
        if pipeline.is_long() {
            // A large read makes a large batch.
            self.input.buffer.reserve(BATCH_BYTES);
        }
        while !pipeline.is_empty() {
            for reply in pipeline.advance(client).await {
                self.reply(&reply, client.version).await?;
            }
        }
        Ok(())
    }

    /// Executes a batch of the leaderless mode.
    async fn overlap(&mut self, batch: Batch, client: &Client<'_>) -> io::Result<()> {
        let mut replies = batch.run(client);
        while let Some(reply) = self.input.watch(replies.next()).await {
            client.caller.turn.set_awaits_output(true);
            self.reply(&reply, client.version).await?;
            client.caller.turn.set_awaits_output(false);
        }
        // A large read makes a large batch.
        self.input.buffer.reserve(BATCH_BYTES);
        Ok(())
    }

    /// Executes commands that share a request in the leaderless mode.
    async fn share(&mut self, shared: Shared, client: &Client<'_>) -> io::Result<()> {
        if shared.is_long() {
            // A large read makes a long series.
            self.input.buffer.reserve(BATCH_BYTES);
        }
        for reply in self.input.watch(shared.run(client)).await {
            self.reply(&reply, client.version).await?;
        }
        Ok(())
    }

    /// Executes reads of different keys in the leaderless mode.
    async fn read(&mut self, mut reads: Reads, client: &Client<'_>) -> io::Result<()> {
        // A large read makes a wide window.
        self.input.buffer.reserve(BATCH_BYTES);
        while !reads.is_empty() {
            for reply in self.input.watch(reads.advance(client)).await {
                self.reply(&reply, client.version).await?;
            }
        }
        Ok(())
    }

    /// Executes `SET`s of different keys in the leaderless mode.
    async fn write(&mut self, writes: Writes, client: &Client<'_>) -> io::Result<()> {
        // A large read makes a long bundle.
        self.input.buffer.reserve(BATCH_BYTES);
        for reply in self.input.watch(writes.run(client)).await {
            self.reply(&reply, client.version).await?;
        }
        Ok(())
    }

    /// Executes commands that change the subscriptions.
    async fn subscribe(&mut self, commands: Subscribing, client: &Client<'_>) -> io::Result<()> {
        let Err(error) = self.input.watch(commands.run(client)).await else { return Ok(()) };
        self.deliver(&client.profile, client.version).await?;
        self.reply(&error, client.version).await
    }

    /// Adds a reply to the output. It ends the connection at the first command that a stopping node
    /// has not run, because clients connect again after that, but pass an error on.
    async fn reply(&mut self, reply: &Reply, version: Version) -> io::Result<()> {
        if is_closed(reply) {
            self.flush().await?;
            self.writer.shutdown().await?;
            return Err(ErrorKind::ConnectionAborted.into());
        }
        encode(reply, version, &mut self.output);
        if self.output.len() >= BATCH_BYTES { self.flush().await } else { Ok(()) }
    }

    /// Adds the mail that has arrived so far to the output.
    async fn deliver(&mut self, profile: &Profile, version: Version) -> io::Result<()> {
        let (count, _) = profile.mailbox.load();
        for push in (0..count).map_while(|_| profile.mailbox.take()) {
            encode_push(&push, version, &mut self.output);
            if self.output.len() >= BATCH_BYTES {
                self.flush().await?;
            }
        }
        Ok(())
    }

    /// Writes the output. It reads meanwhile, because many clients send a whole pipeline before
    /// they read anything. If it is cancelled, the next call writes the rest.
    async fn flush(&mut self) -> io::Result<()> {
        while self.written < self.output.len() {
            let count = tokio::select! {
                biased;
                written = self.writer.write(&self.output[self.written..]) => written?,
                error = self.input.stall() => return Err(error),
            };
            if count == 0 {
                return Err(ErrorKind::WriteZero.into());
            }
            self.written += count;
            let mut statistics = lock(&self.front.statistics);
            statistics.writes += 1;
            statistics.totals.output_bytes += count as u64;
        }
        tokio::select! {
            biased;
            flushed = self.writer.flush() => flushed?,
            error = self.input.stall() => return Err(error),
        }
        self.written = 0;
        self.output.clear();
        self.output.shrink_to(2 * BATCH_BYTES);
        Ok(())
    }

    fn show_buffers(&self, profile: &Profile) {
        profile.details().buffers = Buffers {
            input: (self.input.buffer.len(), self.input.buffer.capacity()),
            output: (self.output.len(), self.output.capacity()),
        };
    }
}
