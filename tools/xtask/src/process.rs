//! Runs other programs, in the foreground or in the background.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use wait_timeout::ChildExt;

/// The time that a server may take to stop. A node stops within seconds.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// The time between two looks at a condition of which a process gives no notice.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The unit of the times in `/proc/PID/stat`.
const SECONDS_PER_TICK: f64 = 0.01;

/// Returns a command with arguments that are separated by spaces. Add paths with `arg`.
pub fn command(program: impl AsRef<OsStr>, words: &str) -> Command {
    let mut command = Command::new(program);
    command.args(words.split_whitespace()).stdin(Stdio::null());
    // Cargo describes this crate in the environment. Some build scripts watch these variables, and
    // would run again whenever `cargo` and `cargo xtask` take turns.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(name);
        }
    }
    // Cargo sets this for the compiler, but it would also change a peer with jemalloc, as Redis.
    command.env_remove("MALLOC_CONF");
    command
}

/// Returns a line of the shell that finds the programs of a directory first, and uses no proxy.
pub fn shell(programs: &Path, line: &str) -> Command {
    let mut path = programs.as_os_str().to_owned();
    path.push(":");
    path.push(std::env::var_os("PATH").unwrap_or_default());
    let mut shell = command("sh", "-ec");
    shell.arg(line).env("PATH", path).env("no_proxy", "*").env("NO_PROXY", "*");
    shell
}

/// Ways to run a command, with errors that name it.
pub trait Run {
    /// Prints the command and runs it. Fails if it does.
    fn run(&mut self) -> Result<()>;
    /// Returns the standard output. Fails if the command does.
    fn read(&mut self) -> Result<String>;
    /// Returns the exit status and both outputs, also of a command that fails.
    fn capture(&mut self) -> Result<Captured>;
    /// Starts the command in the background.
    fn start(&mut self) -> Result<Background>;
}

/// The result of a command that may fail.
pub struct Captured {
    pub status: ExitStatus,
    pub out: String,
    pub err: String,
}

impl Run for Command {
    fn run(&mut self) -> Result<()> {
        let line = describe(self);
        println!("$ {line}");
        let status = self.status().with_context(|| format!("cannot start `{line}`"))?;
        ensure!(status.success(), "`{line}` failed ({status})");
        Ok(())
    }

    fn read(&mut self) -> Result<String> {
        let Captured { status, out, err } = self.capture()?;
        ensure!(status.success(), "`{}` failed ({status}):\n{out}{err}", describe(self));
        Ok(out)
    }

    fn capture(&mut self) -> Result<Captured> {
        let output = self.output().with_context(|| format!("cannot start `{}`", describe(self)))?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Ok(Captured { status: output.status, out: text(&output.stdout), err: text(&output.stderr) })
    }

    fn start(&mut self) -> Result<Background> {
        let line = describe(self);
        let child = self.spawn().with_context(|| format!("cannot start `{line}`"))?;
        Ok(Background { child, line })
    }
}

/// A process in the background. Dropping it stops it.
pub struct Background {
    pub child: Child,
    line: String,
}

impl Background {
    /// Lets the process run for some time. Fails as soon as it exits.
    pub fn keep_running(&mut self, time: Duration) -> Result<()> {
        match self.child.wait_timeout(time)? {
            Some(status) => bail!("`{}` has exited ({status})", self.line),
            None => Ok(()),
        }
    }

    /// Repeats an attempt until it succeeds. Fails if the process exits or the time is over.
    pub fn wait_for<T>(
        &mut self,
        timeout: Duration,
        mut attempt: impl FnMut() -> Result<T>,
    ) -> Result<T> {
        let began = Instant::now();
        loop {
            match attempt() {
                Err(_) if began.elapsed() < timeout => self.keep_running(POLL_INTERVAL)?,
                last => return last.with_context(|| format!("`{}` is not ready", self.line)),
            }
        }
    }

    /// Returns the memory that the process has in use.
    pub fn resident_mib(&self) -> Result<f64> {
        resident_mib(self.child.id().into())
    }

    /// Returns the most memory that the process has had since the last call, in MiB.
    pub fn take_peak_mib(&self) -> Result<f64> {
        take_peak_mib(self.child.id().into())
    }

    /// Returns the CPU time that the process has used.
    pub fn cpu_seconds(&self) -> Result<f64> {
        cpu_seconds(format!("/proc/{}", self.child.id()).as_ref())
    }

    /// Returns the CPU time that its running threads have used, by their names.
    pub fn cpu_seconds_by_thread(&self) -> Result<BTreeMap<String, f64>> {
        let mut times = BTreeMap::new();
        for thread in std::fs::read_dir(format!("/proc/{}/task", self.child.id()))? {
            let thread = thread?.path();
            // A thread may end at any time.
            if let Ok(name) = std::fs::read_to_string(thread.join("comm"))
                && let Ok(seconds) = cpu_seconds(&thread)
            {
                *times.entry(name.trim_end().into()).or_default() += seconds;
            }
        }
        Ok(times)
    }

    /// Sends SIGTERM, and returns the exit status.
    pub fn terminate(&mut self) -> Result<ExitStatus> {
        // The number of a process that was waited for may belong to another one by now.
        if self.child.try_wait()?.is_none() {
            kill_process(Pid::from_child(&self.child), Signal::TERM)?;
        }
        let status = self.child.wait_timeout(STOP_TIMEOUT)?;
        status.with_context(|| format!("`{}` does not stop", self.line))
    }

    /// Sends SIGTERM. Fails unless the process exits with the code 0.
    pub fn stop(&mut self) -> Result<()> {
        let status = self.terminate()?;
        ensure!(status.success(), "`{}` failed ({status})", self.line);
        Ok(())
    }

    /// Sends SIGKILL, and waits until the process is gone.
    pub fn kill(&mut self) {
        // Both fail only if the process is gone already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        if self.terminate().is_err() {
            self.kill();
        }
    }
}

/// Returns the memory that any process has in use.
pub fn resident_mib(pid: u64) -> Result<f64> {
    status_mib(pid, "VmRSS:")
}

/// Returns the most memory that any process has had since the last call, in MiB.
pub fn take_peak_mib(pid: u64) -> Result<f64> {
    const RESET_PEAK: &str = "5";
    let peak = status_mib(pid, "VmHWM:")?;
    std::fs::write(format!("/proc/{pid}/clear_refs"), RESET_PEAK)?;
    Ok(peak)
}

/// Returns the CPU time of a process or a thread, given its directory below /proc.
fn cpu_seconds(directory: &Path) -> Result<f64> {
    let stat = std::fs::read_to_string(directory.join("stat"));
    let stat = stat.context("CPU time is read from /proc, which only Linux has")?;
    // The times in user and kernel mode are the 12th and 13th fields after the name.
    let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ').skip(11).take(2);
    Ok(fields.map(str::parse::<f64>).sum::<Result<f64, _>>()? * SECONDS_PER_TICK)
}

fn status_mib(pid: u64, label: &str) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(label)?.strip_suffix("kB"));
    Ok(line.context("the process has no memory")?.trim().parse::<f64>()? / 1024.0)
}

fn describe(command: &Command) -> String {
    let words = [command.get_program()].into_iter().chain(command.get_args());
    words.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_command_and_has_its_output() {
        let error = command("sh", "-c").arg("echo $((40 + 2)) >&2; exit 3").read().unwrap_err();
        let error = error.to_string();
        assert!(error.contains("`sh -c echo") && error.ends_with("3):\n42\n"), "{error}");
    }

    #[test]
    fn waiting_ends_when_the_process_exits() {
        let mut process = command("false", "").start().unwrap();
        let result: Result<()> = process.wait_for(Duration::from_secs(60), || bail!("not yet"));
        assert!(result.unwrap_err().to_string().starts_with("`false` has exited"));
    }
}
