//! The processes that send requests. FUSE names only the thread.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::sync::Mutex;

use coda::Venus;
use coda::venus::{Caller, Error, OpenFlags, Process};
use coda::version::Id;
use node::request_queue::lock;
use rustix::fs::{AtFlags, statat};
use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};

use super::disk::Disk;
use super::posix;
use crate::remote::now;

/// The number of threads whose processes are cached. Each takes a descriptor.
const MAX_THREADS: usize = 32;

/// The place of the start time among the fields after the name in `/proc/PID/stat`.
const START_FIELD: usize = 19;

/// The threads that have called last, the latest first.
#[derive(Default)]
pub struct Threads(Mutex<VecDeque<Thread>>);

struct Thread {
    id: u32,
    /// Its directory in `/proc`. That stays empty once it has ended, even if another gets its id.
    directory: File,
    process: Process,
}

/// A process of this machine.
#[derive(Clone, Copy)]
pub struct Program(Process);

impl Threads {
    /// Returns the process of a thread that waits for a reply. A thread that `/proc` does not show
    /// counts as a process of its own.
    pub fn program(&self, id: u32) -> Program {
        let mut threads = lock(&self.0);
        let known = threads.iter().position(|it| it.id == id).and_then(|it| threads.remove(it));
        let Some(thread) = known.filter(Thread::is_alive).or_else(|| Thread::find(id)) else {
            return Program(Process { id, started: 0 });
        };
        let program = Program(thread.process);
        threads.push_front(thread);
        threads.truncate(MAX_THREADS);
        program
    }
}

impl Thread {
    fn find(id: u32) -> Option<Thread> {
        // The name of a program need not be UTF-8.
        let read = |path: String| Some(String::from_utf8_lossy(&fs::read(path).ok()?).into_owned());
        let directory = File::open(format!("/proc/{id}")).ok()?;
        let status = read(format!("/proc/{id}/status"))?;
        let group = status.lines().find_map(|it| it.strip_prefix("Tgid:"))?.trim().parse().ok()?;
        let stat = read(format!("/proc/{group}/stat"))?;
        let started = stat.rsplit_once(')')?.1.split_whitespace().nth(START_FIELD)?.parse().ok()?;
        Some(Thread { id, directory, process: Process { id: group, started } })
    }

    fn is_alive(&self) -> bool {
        statat(&self.directory, "stat", AtFlags::empty()).is_ok()
    }
}

impl Program {
    /// Opens a file with these flags. Returns whether the kernel must drop its pages.
    pub fn open(self, venus: &mut Venus<Disk>, id: Id, flags: i32) -> Result<bool, Error> {
        let flags = OpenFlags {
            mode: posix::open_mode(flags),
            reads: flags & libc::O_ACCMODE != libc::O_WRONLY,
            appends: flags & libc::O_APPEND != 0,
        };
        venus.open_for(id, flags, &self, now())
    }
}

impl Caller for Program {
    fn process(&self) -> Process {
        self.0
    }

    /// Goes by the id alone. Reading the start time of another process waits for its `exec`, which
    /// may in turn wait for this mount.
    fn is_alive(&self, other: Process) -> bool {
        Pid::from_raw(other.id.cast_signed())
            .is_none_or(|id| test_kill_process(id) != Err(Errno::SRCH))
    }
}
