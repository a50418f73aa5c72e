//! Progress on the terminal, and Ctrl-C.

#[cfg(feature = "lab")]
mod progress;

use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use tokio::signal::unix::{SignalKind, signal};

#[cfg(feature = "lab")]
pub use progress::ProgressLine;

/// Returns a flag that the first Ctrl-C sets. The second Ctrl-C ends the program.
pub fn interrupt() -> &'static AtomicBool {
    static WATCH: Once = Once::new();
    WATCH.call_once(|| drop(thread::spawn(watch_signals)));
    &INTERRUPTED
}

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

fn watch_signals() {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else {
        return; // Without a handler, the first Ctrl-C ends the program.
    };
    runtime.block_on(async {
        let Ok(mut interrupts) = signal(SignalKind::interrupt()) else {
            return;
        };
        while interrupts.recv().await.is_some() {
            if INTERRUPTED.swap(true, Ordering::Relaxed) {
                std::process::exit(130);
            }
        }
    });
}
