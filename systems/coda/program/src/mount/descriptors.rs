//! Tells the last `close` of a file from that of a copy of its descriptor, which FUSE does not.

use std::fs;

use coda::version::Id;

/// Returns whether a thread has just closed the last descriptor that can write a file. Returns
/// false if `/proc` does not tell. It may look at every process, so it is slow.
pub fn is_last_close(file: Id, thread: u32) -> bool {
    if can_write(thread, file) != Some(false) {
        return false;
    }
    let Ok(entries) = fs::read_dir("/proc") else { return false };
    let processes = entries.filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok());
    // A copy is most likely in a young process.
    Vec::from_iter(processes).into_iter().rev().all(|it| can_write(it, file) != Some(true))
}

/// Returns whether a process has a descriptor that can write an inode of this number.
fn can_write(process: u32, file: Id) -> Option<bool> {
    for entry in fs::read_dir(format!("/proc/{process}/fdinfo")).ok()? {
        // The process may have closed it meanwhile.
        let Ok(text) = entry.and_then(|it| fs::read_to_string(it.path())) else { continue };
        let field = |name: &str| text.lines().find_map(|it| it.strip_prefix(name)).map(str::trim);
        let flags = i32::from_str_radix(field("flags:")?, 8).ok()?;
        // Linux shows the inode from 5.14 on.
        if field("ino:")?.parse() == Ok(file.0) && flags & libc::O_ACCMODE != libc::O_RDONLY {
            return Some(true);
        }
    }
    Some(false)
}
