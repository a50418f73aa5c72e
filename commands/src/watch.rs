//! Progress on the terminal, and Ctrl-C.

#[cfg(feature = "progress")]
mod progress;

use std::io;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use tokio::signal::unix::{SignalKind, signal};

#[cfg(feature = "progress")]
pub use progress::ProgressLine;

/// Returns a flag that the first Ctrl-C sets. The second Ctrl-C ends the program.
pub fn interrupt() -> &'static AtomicBool {
    static WATCH: Once = Once::new();
    // Without a handler, the first Ctrl-C ends the program.
    WATCH.call_once(|| drop(watch_signals()));
    &INTERRUPTED
}

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

fn watch_signals() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    // Tokio installs its handler first and subscribes afterwards, and a signal in between is lost.
    // The thread exists only after both steps, so a test can wait for its name.
    let mut interrupts = {
        let _context = runtime.enter();
        signal(SignalKind::interrupt())?
    };
    thread::Builder::new().name("interrupts".into()).spawn(move || {
        // Another thread may set the flag for the same signal.
        if runtime.block_on(interrupts.recv()).is_some() {
            INTERRUPTED.store(true, Ordering::Relaxed);
        }
        if runtime.block_on(interrupts.recv()).is_some() {
            std::process::exit(130);
        }
    })?;
    Ok(())
}
