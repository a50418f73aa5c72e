//! The threads that serve clients. A connection stays on the one that had the fewest at its start.
//!
//! The first is the thread that accepts connections. It also wakes the event loop and hands out its
//! replies, so its own connections cost the least.
//!
//! A script without keys delays the connections of its thread. Commands that arrive on different
//! open connections can run in either order, but a leaderless write follows those of the
//! connections that their clients have closed before it.

use std::sync::Arc;
use std::{io, panic, thread};

use tokio::net::TcpStream;
use tokio::runtime;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{self, LocalSet};

/// Spawns the task of a connection.
type Spawner = Box<dyn FnOnce() + Send>;

/// The threads of a node. Dropping it ends all but the first.
pub struct ClientThreads(Vec<Thread>);

#[derive(Default)]
struct Thread {
    /// The first thread has none. `--max-clients` bounds its length.
    queue: Option<mpsc::UnboundedSender<Spawner>>,
    /// Each of its connections holds a clone.
    load: Arc<()>,
}

impl ClientThreads {
    /// Adds threads to the current one, up to a total or until the operating system refuses one.
    pub fn start(count: usize, stack_bytes: usize) -> ClientThreads {
        let mut threads = vec![Thread::default()];
        while threads.len() < count {
            match Thread::start(threads.len(), stack_bytes) {
                Ok(thread) => threads.push(thread),
                Err(why) => {
                    tracing::warn!("clients have only {} of {count} threads: {why}", threads.len());
                    break;
                }
            }
        }
        ClientThreads(threads)
    }

    /// Serves a connection on the thread with the fewest, and waits for its end.
    pub async fn run<F>(
        &self,
        stream: TcpStream,
        serve: impl FnOnce(TcpStream) -> F + Send + 'static,
    ) -> io::Result<()>
    where
        F: Future<Output = io::Result<()>> + 'static,
    {
        let chosen = self.0.iter().min_by_key(|thread| Arc::strong_count(&thread.load));
        let Thread { queue, load } = chosen.expect("There is a first thread.");
        let _share = load.clone();
        let Some(queue) = queue else { return serve(stream).await };
        let stream = stream.into_std()?;
        let (sender, spawned) = oneshot::channel();
        let spawn = move || {
            let task = task::spawn_local(async move { serve(TcpStream::from_std(stream)?).await });
            _ = sender.send(task);
        };
        queue.send(Box::new(spawn)).expect("A thread runs for as long as its queue exists.");
        let task = spawned.await.expect("A thread empties its queue.");
        // Connections share state, so a panic on any thread ends the node.
        task.await.unwrap_or_else(|error| panic::resume_unwind(error.into_panic()))
    }
}

impl Thread {
    fn start(number: usize, stack_bytes: usize) -> io::Result<Thread> {
        let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
        let (queue, mut spawners) = mpsc::unbounded_channel::<Spawner>();
        let work = async move {
            while let Some(spawn) = spawners.recv().await {
                spawn();
            }
        };
        thread::Builder::new()
            .name(format!("clients-{number}"))
            .stack_size(stack_bytes)
            .spawn(move || LocalSet::new().block_on(&runtime, work))?;
        Ok(Thread { queue: Some(queue), load: Arc::default() })
    }
}
