//! The state that all waiting clients of one query share.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};

use node::request_queue::lock;

/// The feeds by their queries. A feed ends with its last client.
pub struct Feeds<T>(Mutex<HashMap<String, Weak<T>>>);

impl<T> Feeds<T> {
    pub fn new() -> Feeds<T> {
        Feeds(Mutex::default())
    }

    /// Returns the feed of a query. `create` makes it for the first client.
    pub fn join(&self, query: String, create: impl FnOnce() -> T) -> Arc<T> {
        let feeds = &mut *lock(&self.0);
        if let Some(feed) = feeds.get(&query).and_then(Weak::upgrade) {
            return feed;
        }
        // Room for as many again keeps the cost of these sweeps constant for each new feed.
        if feeds.len() == feeds.capacity() {
            feeds.retain(|_, feed| feed.strong_count() > 0);
            feeds.reserve(feeds.len());
        }
        let feed = Arc::new(create());
        feeds.insert(query, Arc::downgrade(&feed));
        feed
    }
}
