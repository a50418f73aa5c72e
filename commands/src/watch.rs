//! Progress on the terminal, and Ctrl-C.

use std::fmt::Arguments;
use std::io::{IsTerminal, Write, stderr};
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use tokio::signal::unix::{SignalKind, signal};

/// The shortest time between two updates of a progress line.
const UPDATE_INTERVAL: Duration = Duration::from_millis(200);

/// A progress line on a terminal. Prints nothing elsewhere.
pub struct ProgressLine {
    is_terminal: bool,
    last: Option<Instant>,
}

impl ProgressLine {
    /// Returns an empty line.
    pub fn new() -> ProgressLine {
        ProgressLine { is_terminal: stderr().is_terminal(), last: None }
    }

    /// Updates the line if the interval has passed.
    pub fn show(&mut self, text: Arguments<'_>) {
        if self.is_terminal && self.last.is_none_or(|last| last.elapsed() >= UPDATE_INTERVAL) {
            self.last = Some(Instant::now());
            // If standard error is closed, the work continues without a progress line.
            let _ = write!(stderr(), "\r\x1b[K{} (Ctrl-C stops)", crate::print::visible(text));
        }
    }

    /// Removes the line.
    pub fn clear(&mut self) {
        if self.last.take().is_some() {
            let _ = write!(stderr(), "\r\x1b[K");
        }
    }
}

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
