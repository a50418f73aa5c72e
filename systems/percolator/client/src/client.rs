//! The client, which drives the tasks of the crate `percolator`.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bigtable_rows::Name;
use bytes::Bytes;
use futures_util::future::join_all;
use percolator::cleanup::{Decision, Patience};
use percolator::collection::{Collection, LockListing};
use percolator::observer::{ObserverListing, Registration, Removal};
use percolator::oracle::{Grant, Oracle};
use percolator::tables::{Creation, Deletion, TableCheck, TableListing};
use percolator::watermark::WatermarkCheck;
use percolator::{Answer, Call, Context, Replies, Reply, Step, Task};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

use crate::link::{Link, Waiter};
use crate::{
    Bigtable, Collected, Error, Fate, Listed, LockedCell, Observer, Operation, Timestamp,
    Transaction, TransactionId, Worker,
};

/// The longest pause between two attempts of a transaction, in milliseconds.
const MAX_BACKOFF: u64 = 256;

/// A function that sees each request before it is sent.
pub type Tracer = Arc<dyn Fn(&Operation) + Send + Sync>;

/// The settings of a [`Client`]. Clients with different times work together.
#[derive(Clone)]
pub struct Settings {
    /// The instance, as `projects/P/instances/I`. A transaction stays within one.
    pub instance: String,
    /// The time after which others may roll back a commit that makes no progress. They wait as long
    /// if this client dies.
    pub lock_ttl: Duration,
    /// The time for which other workers leave a change to this one, and after which an observer
    /// that has failed runs again.
    pub lease: Duration,
    /// How often [`Client::transact`] tries a transaction.
    pub attempts: u32,
    /// Sees each request.
    pub tracer: Option<Tracer>,
}

/// A client. Its clones share the connection and the batches of timestamps.
#[derive(Clone)]
pub struct Client(Arc<Shared>);

struct Shared {
    link: Link,
    oracle: mpsc::UnboundedSender<Waiter>,
    commit_oracle: mpsc::UnboundedSender<Waiter>,
    settings: Settings,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            instance: "projects/synod/instances/local".into(),
            lock_ttl: Duration::from_secs(3),
            lease: Duration::from_secs(10),
            attempts: 50,
            tracer: None,
        }
    }
}

impl Client {
    /// Returns a client.
    ///
    /// # Panics
    /// It is called outside a runtime of Tokio.
    pub fn new(bigtable: Bigtable, settings: Settings) -> Client {
        let prefix = format!("{}/tables/", settings.instance);
        let link = Link { bigtable, prefix, tracer: settings.tracer.clone() };
        let [oracle, commit_oracle] =
            [Oracle::new(None), Oracle::for_commits(None)].map(|oracle| {
                let (sender, waiters) = mpsc::unbounded_channel();
                tokio::spawn(link.clone().serve_timestamps(oracle, waiters));
                sender
            });
        Client(Arc::new(Shared { link, oracle, commit_oracle, settings }))
    }

    /// Begins a transaction. It sees every commit that has returned before this call.
    pub async fn begin(&self) -> Result<Transaction, Error> {
        let buffer = percolator::transaction::Transaction::new(self.timestamp().await?);
        Ok(Transaction { client: self.clone(), buffer })
    }

    /// Runs a function in a transaction, and commits that. Both are repeated after a conflict, so
    /// the function should have no other effects. Returns its result and the commit timestamp.
    pub async fn transact<T>(
        &self,
        mut body: impl AsyncFnMut(&mut Transaction) -> Result<T, Error>,
    ) -> Result<(T, Timestamp), Error> {
        let mut attempt = 0;
        loop {
            attempt += 1;
            let mut transaction = self.begin().await?;
            let result = match body(&mut transaction).await {
                Ok(output) => transaction.commit().await.map(|commit| (output, commit)),
                Err(error) => Err(error),
            };
            if attempt >= self.0.settings.attempts
                || !result.as_ref().is_err_and(Error::is_retryable)
            {
                return result;
            }
            let longest = 2u64.saturating_pow(attempt).min(MAX_BACKOFF);
            sleep(Duration::from_millis(random() % longest)).await;
        }
    }

    /// Returns a new timestamp. It is above that of every earlier transaction's start, and at or
    /// above that of every commit that has returned.
    pub async fn timestamp(&self) -> Result<Timestamp, Error> {
        Ok(grant(&self.0.oracle).await?.timestamp)
    }

    /// Settles a transaction whose commit has returned [`Error::Unknown`]: it is rolled back unless
    /// it has committed. After a collection, the result can be [`Fate::Forgotten`].
    pub async fn resolve(&self, transaction: TransactionId) -> Result<Fate, Error> {
        self.run(Decision::new(transaction, Patience::RollBack)).await
    }

    /// Creates the tables that do not exist yet, and returns their names.
    pub async fn create_tables(&self, names: &[&str]) -> Result<Vec<Name>, Error> {
        self.run(Creation::new(names)?).await
    }

    /// Deletes a table, after it has finished or undone the commits that it decides. Stop its
    /// writers first.
    pub async fn delete_table(&self, name: &str) -> Result<(), Error> {
        self.run(Deletion::new(name)).await
    }

    /// Returns the tables with transactions.
    pub async fn tables(&self) -> Result<Vec<Name>, Error> {
        Ok(self.run(TableListing::default()).await?.transactional)
    }

    /// Refuses a table that transactions cannot use: it is missing, lacks their families, or has
    /// rules of garbage collection. Reads and commits do not check that.
    pub async fn check_table(&self, table: &str) -> Result<(), Error> {
        self.run(TableCheck::new(table)).await
    }

    /// Returns some locks of a table from a row on, and the row at which to go on.
    pub async fn locks(
        &self,
        table: &str,
        first: Bytes,
    ) -> Result<(Vec<LockedCell>, Option<Bytes>), Error> {
        self.run(LockListing::new(table.into(), first, Timestamp::MAX)).await
    }

    /// Deletes the versions that no snapshot from `before` on reads, in all tables. Transactions
    /// that began earlier can then fail with [`Error::TooOld`]. `progress` is called at each step.
    pub async fn collect(
        &self,
        before: Timestamp,
        mut progress: impl FnMut(Collected),
    ) -> Result<Collected, Error> {
        if before > self.timestamp().await? {
            let why = format!("The oracle has not reached {before}. Use one of its timestamps.");
            return Err(Error::Invalid(why));
        }
        let watch = |collection: &Collection| progress(collection.progress());
        self.drive(Collection::new(before), self.0.settings.lease, watch, |it| self.call(it)).await
    }

    /// Registers an observer unless it exists, and returns a worker for it. A new observer is
    /// notified of all cells of its column. It fails if the table was replaced since the last run.
    pub async fn observe(&self, observer: Observer) -> Result<Worker, Error> {
        self.run(Registration::new(observer.clone())).await?;
        self.run(WatermarkCheck::new(observer.clone(), false)).await?;
        Ok(Worker::new(self.clone(), observer))
    }

    /// Returns the registered observers.
    pub async fn observers(&self) -> Result<Vec<Listed>, Error> {
        self.run(ObserverListing::default()).await
    }

    /// Removes an observer and its notifications. Stop its workers first.
    pub async fn remove_observer(&self, name: &str) -> Result<(), Error> {
        self.run(Removal::new(name)?).await
    }

    pub(crate) async fn run<T: Task>(&self, task: T) -> Result<T::Output, Error> {
        self.run_with(task, |call| self.call(call)).await
    }

    /// Runs a task whose calls a function carries out.
    pub(crate) async fn run_with<T: Task, F: Future<Output = Reply>>(
        &self,
        task: T,
        call: impl Fn(Call) -> F,
    ) -> Result<T::Output, Error> {
        self.drive(task, self.0.settings.lease, |_| {}, call).await
    }

    pub(crate) async fn drive<T: Task, F: Future<Output = Reply>>(
        &self,
        mut task: T,
        lease: Duration,
        mut watch: impl FnMut(&T),
        call: impl Fn(Call) -> F,
    ) -> Result<T::Output, Error> {
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let (lock_ttl, lease) = (millis(self.0.settings.lock_ttl), millis(lease));
        let mut replies = Replies::default();
        loop {
            let now = millis(UNIX_EPOCH.elapsed().unwrap_or_default());
            let context = Context { now, lock_ttl, lease, max_batch: usize::MAX, mutant: None };
            let calls = match task.step(replies, context)? {
                Step::Calls(calls) => calls,
                Step::Done(output) => return Ok(output),
            };
            watch(&task);
            replies = join_all(calls.into_iter().map(&call)).await.into();
        }
    }

    pub(crate) async fn call(&self, call: Call) -> Reply {
        match call {
            Call::Bigtable(operation) => self.0.link.send(operation).await,
            Call::Timestamp => grant(&self.0.oracle).await.map(Answer::Grant),
            Call::CommitTime => grant(&self.0.commit_oracle).await.map(Answer::Grant),
            Call::Pause(millis) => {
                sleep(Duration::from_millis(millis)).await;
                Ok(Answer::Resumed)
            }
        }
    }
}

async fn grant(oracle: &mpsc::UnboundedSender<Waiter>) -> Result<Grant, Error> {
    let (waiter, grant) = oneshot::channel();
    // If the oracle's task is gone, so is the waiter, and the next line says so.
    _ = oracle.send(waiter);
    let why = "The runtime in which this client was created has ended. Create a new client.";
    grant.await.unwrap_or_else(|_| Err(Error::Invalid(why.into())))
}

pub(crate) fn random() -> u64 {
    RandomState::new().hash_one(())
}
