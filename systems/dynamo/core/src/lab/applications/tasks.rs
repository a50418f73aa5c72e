//! Concurrent futures without wakers: the driver polls all applications after each event.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

/// Runs futures at the same time, and returns their results in order.
pub async fn all<T>(futures: impl IntoIterator<Item = impl Future<Output = T>>) -> Vec<T> {
    let mut tasks = Vec::from_iter(futures.into_iter().map(|it| (Box::pin(it), None)));
    poll_fn(|context| {
        for (future, result) in tasks.iter_mut().filter(|(_, result)| result.is_none()) {
            if let Poll::Ready(value) = future.as_mut().poll(context) {
                *result = Some(value);
            }
        }
        if tasks.iter().any(|(_, result)| result.is_none()) {
            return Poll::Pending;
        }
        Poll::Ready(tasks.drain(..).filter_map(|(_, result)| result).collect())
    })
    .await
}

/// Returns the result of some work, once a task that runs beside it has ended too.
pub async fn beside<T>(task: impl Future<Output = ()>, work: impl Future<Output = T>) -> T {
    let mut task = pin!(task);
    let mut work = pin!(work);
    match within(task.as_mut(), work.as_mut()).await {
        Some(value) => {
            task.await;
            value
        }
        None => work.await,
    }
}

/// Returns the result of some work, unless a timeout ends first.
pub async fn within<T>(timeout: impl Future, work: impl Future<Output = T>) -> Option<T> {
    let mut timeout = pin!(timeout);
    let mut work = pin!(work);
    poll_fn(|context| match work.as_mut().poll(context) {
        Poll::Ready(value) => Poll::Ready(Some(value)),
        Poll::Pending => timeout.as_mut().poll(context).map(|_| None),
    })
    .await
}
