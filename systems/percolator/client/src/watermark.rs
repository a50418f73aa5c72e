//! Lets the concurrent runs of a worker share the advances of its table's watermark.

use std::sync::atomic::{AtomicU64, Ordering};

use percolator::watermark::WatermarkCheck;
use tokio::sync::Mutex;

use crate::{Client, Error, Observer};

#[derive(Default)]
pub(crate) struct Watermark {
    /// The number of advances that have begun.
    begun: AtomicU64,
    /// The number and the result of the last advance that has ended. One runs at a time.
    last: Mutex<Option<(u64, Result<(), Error>)>>,
}

impl Watermark {
    /// Returns the result of an advance that begins after this call.
    pub async fn advance(&self, client: &Client, observer: &Observer) -> Result<(), Error> {
        let earlier = self.begun.load(Ordering::SeqCst);
        let mut last = self.last.lock().await;
        if let Some((number, result)) = &*last
            && *number > earlier
        {
            return result.clone();
        }
        let number = self.begun.fetch_add(1, Ordering::SeqCst) + 1;
        let result = client.run(WatermarkCheck::new(observer.clone(), true)).await;
        *last = Some((number, result.clone()));
        result
    }
}
