//! Measures how long a node takes to write each checkpoint: from the creation of its file to the
//! last write. A file system that keeps no times of creation gives no samples.

use std::fs::{self, Metadata};
use std::path::Path;
use std::time::{Duration, SystemTime};

use super::statistics::millis;
use crate::front::Front;

/// The pause between two looks at the directory.
const INTERVAL: Duration = Duration::from_secs(1);

/// Counts each new checkpoint, forever.
pub async fn follow(front: &Front) {
    let mut known = Vec::from_iter(files(&front.config.data, "checkpoint").filter_map(times));
    loop {
        tokio::time::sleep(INTERVAL).await;
        let current = Vec::from_iter(files(&front.config.data, "checkpoint").filter_map(times));
        for (created, written) in current.iter().filter(|it| !known.contains(it)) {
            let time = written.duration_since(*created).unwrap_or_default();
            front.count(|it| it.checkpoint_times.add(millis(time)));
        }
        known = current;
    }
}

/// Describes the files in a directory that have this extension.
pub fn files(directory: &Path, extension: &str) -> impl Iterator<Item = Metadata> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let chosen = entries.filter(move |it| it.path().extension().is_some_and(|it| it == extension));
    chosen.filter_map(|entry| entry.metadata().ok())
}

fn times(file: Metadata) -> Option<(SystemTime, SystemTime)> {
    file.created().ok().zip(file.modified().ok())
}
