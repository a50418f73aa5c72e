//! What a session does between its transactions, and while its client is silent.

use std::future::{pending, poll_fn};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use spanner_values::{Error, Result};

use super::Session;
use super::control::Block;
use crate::run::CONFIRMED_AT_ONCE;
use crate::store::{Signal, first_of};
use crate::{Client, Database, Encoding, Message, Task};

/// The time between two confirmations of the advisory locks of an idle session.
const CONFIRMATION_PERIOD: Duration = Duration::from_millis(500);

/// The way from a session's queue of notifications to its client.
struct Delivery {
    database: Database,
    signal: Arc<Signal>,
    encoding: Encoding,
}

impl Session {
    /// Looks after the session's locks. Poll it while the client is silent, and drop it at any
    /// moment. It returns only if the session must end, with the reason.
    pub async fn idle(&mut self) -> Error {
        let signal = self.context.transaction.signal.clone();
        if self.context.advisory.is_empty() && self.context.transaction.time_to_unlock().is_none() {
            return signal.terminated().await;
        }
        first_of(Box::pin(signal.terminated()), self.keep_locks_boxed()).await
    }

    /// Works like [`Self::idle`], and also sends notifications as they arrive.
    pub async fn idle_with(&mut self, client: &mut dyn Client) -> Error {
        if self.block != Block::Closed || self.context.channels.names.is_empty() {
            return self.idle().await;
        }
        let delivery = self.delivery();
        first_of(Box::pin(self.idle()), Box::pin(delivery.run(client))).await
    }

    /// Returns whether [`Self::send_news`] has anything to send.
    pub fn has_news(&self) -> bool {
        let is_listening = !self.context.channels.names.is_empty();
        let session = self.context.transaction.signal.session;
        self.block == Block::Closed
            && (!self.login_warnings.is_empty()
                || is_listening && self.database.listeners.count(session) > 0)
    }

    /// Sends what is due before ReadyForQuery: the warnings of the login, and between transactions
    /// the notifications. After an error, the session must end.
    pub async fn send_news(&mut self, client: &mut dyn Client) -> Result<()> {
        for warning in std::mem::take(&mut self.login_warnings) {
            client.send(Message::Notice("WARNING", &warning));
        }
        if self.block == Block::Closed { self.delivery().send_queued(client).await } else { Ok(()) }
    }

    #[inline(never)]
    fn keep_locks_boxed(&mut self) -> Task<'_, Error> {
        Box::pin(self.keep_locks())
    }

    async fn keep_locks(&mut self) -> Error {
        let context = &mut self.context;
        if let Some(time) = context.transaction.time_to_unlock() {
            self.database.map.sleep(time).await;
            let found = context.transaction.find_snapshot().await;
            context.transaction.unlock_reads(found);
        }
        while !context.advisory.is_empty() {
            if let Err(reason) = context.advisory.check() {
                return reason;
            }
            // An error cannot wait for the downgrades that it causes.
            context.advisory.downgrade().await;
            self.database.map.sleep(CONFIRMATION_PERIOD).await;
            // The next statement reports the loss of a transaction's lock.
            _ = context.confirm_advisory_locks(CONFIRMED_AT_ONCE).await;
        }
        pending().await
    }

    fn delivery(&self) -> Delivery {
        Delivery {
            database: self.database.clone(),
            signal: self.context.transaction.signal.clone(),
            encoding: self.encoding(),
        }
    }
}

impl Delivery {
    async fn run(&self, client: &mut dyn Client) -> Error {
        loop {
            // An earlier call may have been dropped within this.
            if let Err(error) = client.flush().await {
                return error;
            }
            poll_fn(|context| {
                self.signal.watch(context.waker());
                match self.database.listeners.count(self.signal.session) {
                    0 => Poll::Pending,
                    _ => Poll::Ready(()),
                }
            })
            .await;
            if let Err(error) = self.send_queued(client).await {
                return error;
            }
        }
    }

    /// Sends the notifications that are queued now. Later ones must not keep it from returning.
    async fn send_queued(&self, client: &mut dyn Client) -> Result<()> {
        let listeners = &self.database.listeners;
        let mut unflushed = 0;
        for _ in 0..listeners.count(self.signal.session) {
            let Some(queued) = listeners.pop(self.signal.session) else { break };
            let notification = &queued.notification;
            self.encoding.check(&notification.channel)?;
            self.encoding.check(&notification.payload)?;
            client.send(Message::Notification {
                process_id: notification.process_id,
                channel: &notification.channel,
                payload: &notification.payload,
            });
            unflushed += notification.size();
            if unflushed >= self.database.sizes.packet_bytes {
                unflushed = 0;
                client.flush().await?;
            }
        }
        Ok(())
    }
}
