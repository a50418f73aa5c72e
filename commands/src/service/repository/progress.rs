//! Shows the work on a repository, and stops it at a signal.

use std::sync::{Arc, Mutex};

use archive::repository::{Observer, Transfer};
use node::request_queue::lock;

use crate::backup::check_interrupt;
use crate::cluster::top::bytes;
use crate::watch::ProgressLine;

#[derive(Default)]
struct Totals {
    line: ProgressLine,
    sent: u64,
    received: u64,
    compared: u64,
    removed: u64,
}

/// Returns an observer with a line on the terminal, which ends when the observer is dropped.
pub fn observer() -> Observer {
    let totals = Mutex::new(Totals::default());
    Arc::new(move |step| {
        lock(&totals).add(step);
        check_interrupt()
    })
}

impl Totals {
    fn add(&mut self, step: Transfer) {
        match step {
            Transfer::Sent(count) => self.sent += count,
            Transfer::Received(count) => self.received += count,
            Transfer::Compared(count) => self.compared += count,
            _ => self.removed += 1,
        }
        let [received, compared, sent] = [self.received, self.compared, self.sent].map(bytes);
        let removed = self.removed;
        self.line.show(format_args!(
            "{received} downloaded, {compared} compared, {sent} uploaded, {removed} objects removed"
        ));
    }
}

impl Drop for Totals {
    fn drop(&mut self) {
        self.line.clear();
    }
}
