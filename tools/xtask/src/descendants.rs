//! Kills the processes that a process has started. A process group would not do: nodes have groups
//! of their own, and Ctrl-C would not reach it.

use std::{fs, io, process, thread};

use rustix::process::{Pid, Signal, getpid, kill_process};
use signal_hook::consts::SIGTERM;
use signal_hook::iterator::Signals;

/// The exit code that a shell reports for a process that SIGTERM has ended.
const TERMINATED: i32 = 128 + SIGTERM;

/// Lets SIGTERM end the descendants of this process too. Unlike Ctrl-C, it reaches only this one.
pub fn kill_on_termination() -> io::Result<()> {
    let mut signals = Signals::new([SIGTERM])?;
    thread::spawn(move || {
        signals.forever().next();
        // While the tests are only stopped, the threads that wait for them start no others.
        let mut stopped = Vec::new();
        stop_descendants(getpid(), &mut stopped);
        kill_all(&stopped);
        process::exit(TERMINATED);
    });
    Ok(())
}

/// Kills a process and its descendants.
pub fn kill_tree(root: Pid) {
    let mut stopped = Vec::new();
    stop(root, &mut stopped);
    kill_all(&stopped);
}

/// Stops a process, so that it starts no further child, and then its descendants.
fn stop(process: Pid, stopped: &mut Vec<Pid>) {
    // A signal fails only if the process is gone.
    let _ = kill_process(process, Signal::STOP);
    stopped.push(process);
    stop_descendants(process, stopped);
}

fn stop_descendants(parent: Pid, stopped: &mut Vec<Pid>) {
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let pid = entry.file_name().to_str().and_then(|name| Pid::from_raw(name.parse().ok()?));
        if let Some(pid) = pid
            && parent_of(pid) == Some(parent)
        {
            stop(pid, stopped);
        }
    }
}

/// Kills children before their parents, because Linux continues a stopped group that is orphaned.
fn kill_all(stopped: &[Pid]) {
    for process in stopped.iter().rev() {
        let _ = kill_process(*process, Signal::KILL);
    }
}

fn parent_of(pid: Pid) -> Option<Pid> {
    let status = fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero())).ok()?;
    let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"))?;
    Pid::from_raw(parent.trim().parse().ok()?)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    use super::*;
    use crate::process::command;

    const NESTED_SHELLS: &str = "( (echo started; sleep 60; echo survived); true ); true";

    /// With this variable, a test plays the process that is terminated.
    const IS_TERMINATED: &str = "XTASK_IS_TERMINATED";

    fn assert_no_survivor(ancestor: &mut Command, end: fn(Pid)) {
        let mut ancestor = ancestor.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(ancestor.stdout.take().unwrap()).lines().map(Result::unwrap);
        assert!(lines.any(|line| line.ends_with("started")));
        end(Pid::from_child(&ancestor));
        ancestor.wait().unwrap();
        assert!(!lines.any(|line| line == "survived"));
    }

    #[test]
    fn no_descendant_survives() {
        assert_no_survivor(command("sh", "-c").arg(NESTED_SHELLS), kill_tree);
    }

    #[test]
    fn no_descendant_survives_a_termination() {
        if std::env::var_os(IS_TERMINATED).is_some() {
            kill_on_termination().unwrap();
            command("sh", "-c").arg(NESTED_SHELLS).status().unwrap();
            return;
        }
        let mut test = command(std::env::current_exe().unwrap(), "survives_a_termination");
        let terminate = |pid| kill_process(pid, Signal::TERM).unwrap();
        assert_no_survivor(test.env(IS_TERMINATED, "1"), terminate);
    }
}
