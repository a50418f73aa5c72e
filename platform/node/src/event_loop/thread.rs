//! The thread of an event loop.

use std::thread::{self, JoinHandle};

use tokio::sync::oneshot;

use crate::error::Error;

/// A thread whose end an asynchronous task can wait for.
#[derive(Debug)]
pub struct LoopThread {
    thread: JoinHandle<Result<(), Error>>,
    /// Closed when the thread returns or panics.
    end: oneshot::Receiver<()>,
}

impl LoopThread {
    /// Starts the thread.
    ///
    /// # Errors
    /// Fails if the operating system does.
    pub fn start(
        run: impl FnOnce() -> Result<(), Error> + Send + 'static,
    ) -> Result<LoopThread, Error> {
        let (sender, end) = oneshot::channel();
        let thread = thread::Builder::new().name("event-loop".into()).spawn(move || {
            let _sender = sender;
            run()
        });
        Ok(LoopThread { thread: thread.map_err(Error::System)?, end })
    }

    /// Waits until the event loop has ended.
    pub async fn ended(&mut self) {
        if !self.end.is_terminated() {
            _ = (&mut self.end).await; // Nothing is ever sent.
        }
    }

    /// Blocks until the event loop has ended.
    ///
    /// # Errors
    /// Fails if the event loop has failed or panicked.
    pub fn join(self) -> Result<(), Error> {
        self.thread.join().unwrap_or(Err(Error::Panicked))
    }
}
