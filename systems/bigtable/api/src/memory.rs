//! A store for tests.

use std::sync::{Arc, Mutex};
use std::time::UNIX_EPOCH;

use bigtable_rows::{Error, Request, Response, Tables};

use crate::Store;

/// The reference model with the machine's clock. Clones share their tables.
#[derive(Clone, Debug, Default)]
pub struct MemoryStore(Arc<Mutex<Tables>>);

impl Store for MemoryStore {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64;
        self.0.lock().expect("The model does not panic.").execute(&request, now)
    }
}
