//! Passes finished spans on, and keeps the last ones of this process.

use std::collections::VecDeque;
use std::sync::Mutex;

use crate::mutex::lock;
use crate::record::Record;

/// The number of spans that are kept for the console: 60 traces of a write to three nodes.
const MAX_RECENT: usize = 1024;

static RECENT: Mutex<VecDeque<Record>> = Mutex::new(VecDeque::new());

impl Record {
    /// Passes the span to the console, and to the exporter if its trace is sampled.
    pub fn finish(self) {
        #[cfg(feature = "export")]
        if self.context.is_sampled {
            crate::export::push(&self);
        }
        self.remember();
    }

    /// Passes the span only to the console, because another process exports it.
    pub fn remember(self) {
        let mut recent = lock(&RECENT);
        if recent.len() == MAX_RECENT {
            recent.pop_front();
        }
        recent.push_back(self);
    }
}

/// Returns the last spans that have finished, oldest first.
pub fn recent() -> Vec<Record> {
    lock(&RECENT).iter().cloned().collect()
}
