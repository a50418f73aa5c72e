//! Proxies and example services as children of this program.

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use children::{Output, Process};
use commands::failure::Failure;

/// The time that a child gets to open its ports on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs this program with some arguments, and waits until it listens. `on_line` gets its output.
pub fn start(
    arguments: &[&str],
    mut on_line: impl FnMut(String) + Send + 'static,
) -> Result<Process, Failure> {
    let failed = |why: String| Failure::new(format!("cannot start {}: {why}", arguments.join(" ")));
    let program = std::env::current_exe().map_err(|error| failed(error.to_string()))?;
    let all = Vec::from_iter(arguments.iter().chain(&["--with-parent"]).map(|it| it.to_string()));
    let (sender, started) = mpsc::channel();
    let process = Process::spawn(&program, &all, move |output| match output {
        Output::Line(line) if line.contains("listening") => _ = sender.send(Ok(())),
        Output::Line(line) => on_line(line),
        Output::Exited(exit) => _ = sender.send(Err(exit.to_string())),
    });
    let process = process.map_err(|error| failed(error.to_string()))?;
    started
        .recv_timeout(START_TIMEOUT)
        .unwrap_or(Err("it does not listen".into()))
        .map_err(failed)?;
    Ok(process)
}

/// Writes the file of a proxy, and starts the proxy.
pub fn start_proxy(file: &Path, config: &str) -> Result<Process, Failure> {
    let written = node::private::write(file, config);
    written
        .map_err(|error| commands::file::fail(file, format_args!("cannot be written: {error}")))?;
    start(&["proxy", "--config", &file.to_string_lossy()], drop)
}
