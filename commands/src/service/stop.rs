//! Requests to stop: signals, and the exit of the parent process.

use std::io::Read;
use std::thread;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

use crate::failure::Failure;

/// Returns a channel that receives a value on SIGINT, on SIGTERM and, with a parent, at the end of
/// standard input.
pub fn watch_for_stop(with_parent: bool) -> Result<oneshot::Receiver<()>, Failure> {
    let (stop, stopped) = oneshot::channel();
    let failure = |error| Failure::new(format!("cannot handle signals: {error}"));
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failure)?;
    // This precedes the caller's runtime, which would drop a signal that has no subscriber yet.
    let subscribe = |kind| {
        let _context = runtime.enter();
        signal(kind).map_err(failure)
    };
    let mut interrupt = subscribe(SignalKind::interrupt())?;
    let mut terminate = subscribe(SignalKind::terminate())?;
    let (parent_exited, parent) = oneshot::channel();
    if with_parent {
        thread::spawn(move || {
            // An error also means that the parent can no longer send a request to stop.
            let _ = std::io::stdin().read_to_end(&mut Vec::new());
            let _ = parent_exited.send(());
        });
    } else {
        std::mem::forget(parent_exited);
    }
    thread::spawn(move || {
        runtime.block_on(async {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
                _ = parent => {}
            }
            let _ = stop.send(());
            // A second signal exits at once, even if the disk hangs.
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
            }
            std::process::exit(130);
        });
    });
    Ok(stopped)
}
