//! Makes a node return the memory that it no longer needs.

use std::time::Duration;

use mimalloc as _;

/// The interval at which free memory is returned.
pub const RELEASE_INTERVAL: Duration = Duration::from_secs(3);

#[expect(unsafe_code, reason = "the crate mimalloc does not wrap this function")]
unsafe extern "C" {
    /// Any thread may call it at any time.
    safe fn mi_collect(force: bool);
}

/// Turns huge pages off for this process. The kernel would otherwise fill the gaps between the
/// blocks in use, and an idle node would grow. Until the store is loaded, they save page faults.
/// Only Linux does that.
pub fn use_small_pages() {
    // A failure only costs memory.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

/// Returns free memory to the system. The allocator does that by itself only while it is busy.
pub fn release() {
    mi_collect(true);
}
