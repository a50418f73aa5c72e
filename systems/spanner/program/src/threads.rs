//! The threads that serve clients. A connection stays on the one that had the fewest when it began.
//!
//! The node's own thread is the first of them. It also passes all calls to the event loop and all
//! replies back, so its own connections need no further wake-up.

use std::io;
use std::sync::Arc;
use std::thread;

use spanner_sql::STACK_BYTES;
use tokio::net::TcpStream;
use tokio::runtime;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{self, LocalSet};

/// Starts a connection on the thread that calls it.
type Job = Box<dyn FnOnce() + Send>;

/// The threads of a node. The further ones end when this is dropped.
pub struct Threads(Vec<Thread>);

struct Thread {
    /// The way to it, unless it is the node's own.
    jobs: Option<mpsc::UnboundedSender<Job>>,
    /// Each of its connections holds a clone.
    connections: Arc<()>,
}

impl Threads {
    /// Starts threads until there are this many, or until the operating system refuses one.
    pub fn start(count: usize) -> Threads {
        let mut threads = vec![Thread { jobs: None, connections: Arc::default() }];
        for number in 1..count {
            match start_thread(number) {
                Ok(jobs) => threads.push(Thread { jobs: Some(jobs), connections: Arc::default() }),
                Err(error) => {
                    tracing::warn!("clients have only {number} of {count} threads: {error}");
                    break;
                }
            }
        }
        Threads(threads)
    }

    /// Runs `serve` for a connection, and waits for its end.
    pub async fn run<F>(
        &self,
        stream: TcpStream,
        serve: impl FnOnce(TcpStream) -> F + Send + 'static,
    ) -> io::Result<()>
    where
        F: Future<Output = io::Result<()>> + 'static,
    {
        let least_busy = self.0.iter().min_by_key(|it| Arc::strong_count(&it.connections));
        let thread = least_busy.expect("The node's own thread is among them.");
        let _counted = thread.connections.clone();
        let Some(jobs) = &thread.jobs else { return serve(stream).await };
        let stream = stream.into_std()?;
        let (started, connection) = oneshot::channel();
        let job = move || {
            let served = async move { serve(TcpStream::from_std(stream)?).await };
            _ = started.send(task::spawn_local(served));
        };
        jobs.send(Box::new(job)).expect("The thread runs until this is dropped.");
        match connection.await.expect("The thread runs each job.").await {
            Ok(result) => result,
            // The sessions share state, so a panic ends the node on whichever thread it occurs.
            Err(error) => std::panic::resume_unwind(error.into_panic()),
        }
    }
}

fn start_thread(number: usize) -> io::Result<mpsc::UnboundedSender<Job>> {
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    // `--max-clients` bounds the jobs.
    let (sender, mut jobs) = mpsc::unbounded_channel::<Job>();
    let serve = async move {
        while let Some(job) = jobs.recv().await {
            job();
        }
    };
    let builder = thread::Builder::new().name(format!("clients-{number}")).stack_size(STACK_BYTES);
    builder.spawn(move || LocalSet::new().block_on(&runtime, serve))?;
    Ok(sender)
}
