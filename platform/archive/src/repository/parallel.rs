//! Runs requests at the same time, because each takes 100 to 200 ms in a bucket.

use std::{io, thread};

/// The requests for small objects that run at once. At 150 ms each, the 29,000 segments of a busy
/// day take 136 s.
pub const SMALL_REQUESTS: usize = 32;

/// The blocks that are transferred at once. Each takes up to 24 MiB: plain, packed and sealed.
pub const BLOCKS: usize = 4;

/// Does the work for all items at once, and returns the results in their order.
pub fn all<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let Some((first, others)) = items.split_first() else { return Vec::new() };
    thread::scope(|scope| {
        let threads = Vec::from_iter(others.iter().map(|item| scope.spawn(|| work(item))));
        let mut results = vec![work(first)];
        results.extend(threads.into_iter().map(|it| it.join().expect("The work does not panic.")));
        results
    })
}

/// Makes a small request for each item, and returns the results in their order.
pub fn try_map<T: Sync, R: Send>(
    items: &[T],
    request: impl Fn(&T) -> io::Result<R> + Sync,
) -> io::Result<Vec<R>> {
    items.chunks(SMALL_REQUESTS).flat_map(|items| all(items, &request)).collect()
}
