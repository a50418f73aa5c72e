//! What a continuous backup needs: a connection to a member's journal, and a backup of a store.

use std::io::{self, ErrorKind, Write};
use std::path::Path;
use std::time::Duration;

use node::private;
use node::tls::Tls;
use store::etcd::Etcd;
use tokio::runtime::Runtime;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use super::export;
use super::fetch::{explain, log_in, signed};
use crate::channel::open_channel;

/// The limit of the channel itself. Each call has a shorter one.
const CHANNEL_TIMEOUT: Duration = Duration::from_secs(120);

const NO_JOURNAL: &str = "it has no continuous backups. Upgrade it to this release of Synod";

/// A connection to the journal of a member; see [`replica::journal`].
pub struct JournalLink {
    channel: Channel,
    token: Option<AsciiMetadataValue>,
    pieces: Option<Streaming<Vec<u8>>>,
    runtime: Runtime,
}

/// Writes a store to a private file as a backup.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn write_backup(state: Etcd, path: &Path) -> io::Result<()> {
    let mut file = private::options().write(true).create(true).truncate(true).open(path)?;
    export::write(state).try_for_each(|(piece, _)| file.write_all(&piece))
}

impl JournalLink {
    /// Logs in at the member with this URL, as the user with this name and password.
    ///
    /// # Errors
    /// Fails if the member refuses, or does not respond in time.
    pub fn open(
        url: &str,
        tls: &Tls,
        user: Option<&(String, String)>,
        timeout: Duration,
    ) -> io::Result<JournalLink> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let channel = runtime.block_on(async { open_channel(tls, url, CHANNEL_TIMEOUT) });
        let channel = channel.map_err(|why| io::Error::other(why.to_string()))?;
        let token = wait(&runtime, timeout, log_in(channel.clone(), user))?;
        Ok(JournalLink { channel, token, pieces: None, runtime })
    }

    /// Sends a question, and returns the first piece of its response.
    ///
    /// # Errors
    /// Fails if the member refuses, or does not respond in time.
    pub fn ask(&mut self, question: &[u8], timeout: Duration) -> io::Result<Vec<u8>> {
        let call = calls::journal(self.channel.clone(), signed(question.to_vec(), &self.token));
        self.pieces = Some(wait(&self.runtime, timeout, call)?.into_inner());
        self.next_piece(timeout)
    }

    /// Returns the next piece.
    ///
    /// # Errors
    /// Fails if none comes in time.
    pub fn next_piece(&mut self, timeout: Duration) -> io::Result<Vec<u8>> {
        let pieces = self.pieces.as_mut().ok_or(ErrorKind::UnexpectedEof)?;
        let piece = wait(&self.runtime, timeout, pieces.message())?;
        let piece = piece.ok_or(ErrorKind::UnexpectedEof)?;
        if piece.is_empty() {
            // A stream that is dropped before its end is reset, and a server limits resets.
            wait(&self.runtime, timeout, pieces.message())?;
        }
        Ok(piece)
    }
}

fn wait<T>(
    runtime: &Runtime,
    timeout: Duration,
    call: impl Future<Output = Result<T, Status>>,
) -> io::Result<T> {
    match runtime.block_on(async { tokio::time::timeout(timeout, call).await }) {
        Ok(Ok(result)) => Ok(result),
        Ok(Err(status)) if status.code() == Code::Unimplemented => {
            Err(io::Error::other(NO_JOURNAL))
        }
        Ok(Err(status)) => Err(io::Error::other(explain(&status))),
        Err(_) => Err(io::Error::new(ErrorKind::TimedOut, "it is silent, or reaches no leader")),
    }
}
