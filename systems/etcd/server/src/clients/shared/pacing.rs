//! Makes the messages of a long response as fast as the client reads them, without a thread that
//! waits for the client.

use api::etcd::Error;
use futures_util::Stream;
use futures_util::stream::try_unfold;
use tokio::runtime::Handle;
use tonic::Status;

use super::service::EtcdService;
use super::tasks::spawn;
use super::workers::Workers;
use crate::clients::transport::response_memory::{Reservation, ResponseMemory};

impl EtcdService {
    /// Returns messages of about this many bytes as a stream. A message counts as unread until the
    /// next one is polled, which a connection does only after it has sent this one.
    pub(crate) fn paced<T: Send + 'static, I>(
        &self,
        bytes: usize,
        messages: I,
    ) -> impl Stream<Item = Result<T, Status>> + Send + use<T, I>
    where
        I: Iterator<Item = Result<T, Status>> + Send + 'static,
    {
        let (memory, workers) = (self.memory.clone(), self.workers.clone());
        let source = Source { messages: Some(messages), unread: None, memory, workers };
        try_unfold(source, move |mut source| async move {
            let message = source.next(bytes).await?.transpose()?;
            Ok(message.map(|message| (message, source)))
        })
    }
}

struct Source<I: Send + 'static> {
    /// The remaining messages, unless a worker has them.
    messages: Option<I>,
    unread: Option<Reservation>,
    memory: ResponseMemory,
    workers: Workers,
}

impl<I: Iterator<Item: Send> + Send + 'static> Source<I> {
    async fn next(&mut self, bytes: usize) -> Result<Option<I::Item>, Error> {
        self.unread = None;
        self.unread = Some(self.memory.reserve(bytes).await);
        let Some(mut messages) = self.messages.take() else { return Ok(None) };
        let next = self.workers.run(move || Some((messages.next()?, messages))).await?;
        let message;
        (message, self.messages) = next.unzip();
        Ok(message)
    }
}

impl<I: Send + 'static> Drop for Source<I> {
    /// Drops the messages on another thread: they may be the last owner of an old state.
    fn drop(&mut self) {
        if let (Some(messages), Ok(_)) = (self.messages.take(), Handle::try_current()) {
            let workers = self.workers.clone();
            spawn(async move { _ = workers.run(move || drop(messages)).await });
        }
    }
}
