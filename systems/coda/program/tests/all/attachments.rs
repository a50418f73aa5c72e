//! Small files travel in the log, also in a volume that had an earlier format.

use std::fs;

use crate::stored::sample;
use crate::support::{Site, has_fuse};

/// Writes 80,000 bytes in small files, and reads them at the other mount. Returns whether they have
/// entered the log of the first server. That is masked, so only its growth tells.
fn attaches(site: &Site, writer: &str, reader: &str) -> bool {
    let logged_bytes = || {
        let log = fs::read(site.servers.newest_segment(0)).unwrap();
        log.iter().filter(|byte| **byte != 0).count()
    };
    let before = logged_bytes();
    site.shell(&format!("head -c 80000 /dev/urandom > all; split -b 4000 all {writer}/part"));
    site.sync(&format!("{writer} {reader}"));
    site.shell(&format!("cat {reader}/part* | cmp - all"));
    logged_bytes() - before > 70_000
}

#[test]
fn a_majority_with_logs_of_format_7_takes_attachments_at_once() {
    if !has_fuse() {
        return;
    }
    // Two of three members start on the kept logs of format 7.
    let mut site = Site::new(3);
    site.servers.stop();
    let (kept, data) = (sample("../v7/cluster"), site.servers.data());
    fs::remove_dir_all(&data).unwrap();
    site.shell(&format!("cp -r '{}' '{}'", kept.display(), data.display()));
    site.servers.restart(0).unwrap();
    site.servers.restart(1).unwrap();
    site.servers.leader_after(0);
    let _mounts = [site.mount("a", &[]), site.mount("b", &[])];
    assert!(attaches(&site, "a", "b"));
}
