//! Runs NOTIFY, LISTEN and UNLISTEN, and keeps the channels of a session.

use std::collections::BTreeSet;
use std::time::Duration;

use spanner_keys::{SessionNumber, Timestamp};
use spanner_syntax::ast::ChannelCommand;
use spanner_values::{Result, fail};

use super::SessionState;
use crate::Database;
use crate::store::{Notification, refusal_error, within};

/// PostgreSQL's limits, in bytes.
const MAX_CHANNEL_BYTES: usize = 63;
const MAX_PAYLOAD_BYTES: usize = 7999;

const MAX_CHANNELS: usize = 10_000;

/// The time for which a commit waits for the notifications that it has sent to its own session.
const OWN_PATIENCE: Duration = Duration::from_secs(1);

/// The channels on which a session listens. Dropping it ends that.
pub struct Channels {
    pub names: BTreeSet<String>,
    /// Whether the node's listeners may have other channels for it, because of an open transaction.
    is_changing: bool,
    database: Database,
    session: SessionNumber,
}

impl Channels {
    pub fn new(database: &Database, session: SessionNumber) -> Channels {
        Channels { names: BTreeSet::new(), is_changing: false, database: database.clone(), session }
    }
}

impl Drop for Channels {
    fn drop(&mut self) {
        if self.is_changing || !self.names.is_empty() {
            self.database.listeners.retain(self.session, &BTreeSet::new());
        }
    }
}

impl SessionState {
    /// Runs a command, and returns its tag. It takes effect with the commit.
    pub fn run_channel_command(&mut self, command: &ChannelCommand) -> Result<&'static str> {
        match command {
            ChannelCommand::Notify { channel, payload } => {
                self.send_notification(channel, payload).map(|()| "NOTIFY")
            }
            ChannelCommand::Listen(channel) => {
                self.transaction.pending.listen(channel).map(|()| "LISTEN")
            }
            ChannelCommand::Unlisten(channel) => {
                self.transaction.pending.unlisten(channel.as_deref()).map(|()| "UNLISTEN")
            }
        }
    }

    pub(super) fn send_notification(&mut self, channel: &str, payload: &str) -> Result<()> {
        if channel.is_empty() {
            fail!(INVALID_PARAMETER, "channel name cannot be empty");
        } else if channel.len() > MAX_CHANNEL_BYTES {
            fail!(INVALID_PARAMETER, "channel name too long");
        } else if payload.len() > MAX_PAYLOAD_BYTES {
            fail!(INVALID_PARAMETER, "payload string too long");
        }
        let transaction = &mut self.transaction;
        // A deletion with a trigger that notifies must still free room, so it is not refused.
        if !transaction.is_writer
            && let Some(why) = transaction.database.map.lack_of_room()
        {
            fail!(DISK_FULL, "{why}");
        }
        transaction.pending.send(Notification {
            database: transaction.database.login.database,
            process_id: self.settings.process_id(),
            channel: channel.into(),
            payload: payload.into(),
        })
    }

    /// Begins to listen on the new channels before the commit, so that it misses none of its own.
    pub async fn begin_listening(&mut self) -> Result<()> {
        let SessionState { database, transaction, channels, .. } = self;
        let Some(wanted) = transaction.pending.changed_channels(&channels.names) else {
            return Ok(());
        };
        if wanted.len() > MAX_CHANNELS {
            fail!(LIMIT_EXCEEDED, "a session may listen on at most {MAX_CHANNELS} channels");
        }
        channels.is_changing = true;
        let new = Vec::from_iter(wanted.difference(&channels.names));
        if !new.is_empty() {
            let now = transaction.race(Box::pin(transaction.pass_present())).await?;
            let since = now.map_err(refusal_error)?;
            database.listeners.add(&transaction.signal, database.login.database, &new, since);
        }
        Ok(())
    }

    /// Makes the changes of the channels final, or takes them back. The transaction ends.
    pub fn settle_channels(&mut self, has_committed: bool) {
        let channels = &mut self.channels;
        if !std::mem::take(&mut channels.is_changing) {
            return;
        }
        if has_committed
            && let Some(names) = self.transaction.pending.changed_channels(&channels.names)
        {
            channels.names = names;
        }
        channels.database.listeners.retain(channels.session, &channels.names);
    }

    /// Returns whether the transaction may notify its own session.
    pub fn notifies_itself(&self) -> bool {
        let Channels { names, is_changing, .. } = &self.channels;
        let mut sent = self.transaction.pending.notifications().iter();
        sent.any(|it| *is_changing || names.contains(&it.channel))
    }

    /// Waits until the notifications of a commit are queued, which its client expects. After a
    /// failure they come later.
    pub async fn await_notifications(&self, commit: Timestamp) {
        let database = &self.database;
        let read = async {
            while database.listeners.position() < commit
                && database.read_notifications().await == Ok(true)
            {}
        };
        within(&*database.map, OWN_PATIENCE, Box::pin(read)).await;
    }
}
