//! The threads that send requests.

use std::path::Path;

use coda::Venus;
use coda::venus::{Caller, Error, OpenFlags};
use coda::version::Id;

use super::disk::Disk;
use super::posix;
use crate::remote::now;

/// A thread of this machine.
#[derive(Clone, Copy)]
pub struct Thread(pub u32);

impl Thread {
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

impl Caller for Thread {
    fn thread(&self) -> u32 {
        self.0
    }

    fn is_sibling(&self, thread: u32) -> bool {
        Path::new(&format!("/proc/{}/task/{thread}", self.0)).exists()
    }

    fn is_alive(&self, thread: u32) -> bool {
        Path::new(&format!("/proc/{thread}")).exists()
    }
}
