//! The limit of a collector's disk. Its directory remembers it, because a start with a lower limit
//! deletes spans.

use std::fs;
use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::path::Path;

use commands::failure::Failure;
use commands::file;

/// The file with the last `--max-disk-mib`, in decimal.
const FILE: &str = "max-disk-mib";

/// The limits that a collector takes: up to 1 TiB.
pub const LIMITS_MIB: RangeInclusive<u64> = 4..=1 << 20;

/// The limit of a new directory.
const USUAL_MIB: u64 = 1024;

/// Returns the limit in MiB for a start without the flag. Fails if that would delete spans.
pub fn recall(directory: &Path) -> Result<u64, Failure> {
    let mib = read(directory).map_err(|why| file::fail(&directory.join(FILE), why))?;
    let mib = mib.unwrap_or(USUAL_MIB);
    let stored = segment_bytes(directory).map_err(|why| file::fail(directory, why))?;
    let stored_mib = stored.div_ceil(1 << 20);
    if stored_mib > mib {
        let why = format!(
            "it has {stored_mib} MiB of spans, and the limit of {mib} MiB would delete the oldest: \
             name the limit with --max-disk-mib"
        );
        return Err(file::fail(directory, why));
    }
    Ok(mib)
}

/// Stores the limit for later starts.
pub fn remember(directory: &Path, mib: u64) -> io::Result<()> {
    if read(directory).is_ok_and(|known| known == Some(mib)) {
        return Ok(());
    }
    let partial = directory.join(FILE).with_extension("partial");
    let mut file = node::private::create(&partial)?;
    writeln!(file, "{mib}")?;
    file.sync_all()?;
    fs::rename(partial, directory.join(FILE))?;
    fs::File::open(directory)?.sync_all()
}

fn read(directory: &Path) -> io::Result<Option<u64>> {
    let text = match fs::read_to_string(directory.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text?,
    };
    match text.trim().parse() {
        Ok(mib) if LIMITS_MIB.contains(&mib) => Ok(Some(mib)),
        _ => Err(io::Error::other("it is damaged: name the limit with --max-disk-mib")),
    }
}

fn segment_bytes(directory: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in directory.read_dir()? {
        let entry = entry?;
        if entry.path().extension().is_some_and(|extension| extension == "spans") {
            bytes += entry.metadata()?.len();
        }
    }
    Ok(bytes)
}
