//! Writes an archive, which appears whole or not at all.

use std::fmt::Display;
use std::io::{self, Seek};

use archive::{Format, Writer};

use super::failover::fail_over;
use super::flags::BackupFlags;
use super::metered::MeteredFile;
use super::summary::Summary;
use crate::failure::Failure;
use crate::file::{BackupFile, can_write_all};

/// The archive that a backup fills.
pub type Output = Writer<MeteredFile>;

impl BackupFlags {
    /// Writes a new file with the records that `fill` appends, and prints the result.
    ///
    /// # Errors
    /// Fails if the file exists or cannot be written, or if `fill` fails.
    pub fn save(
        &self,
        format: &Format,
        fill: impl FnOnce(&mut Output) -> io::Result<Summary>,
    ) -> Result<(), Failure> {
        self.publish(format, |backup| attempt(backup, format, fill))
    }

    /// Writes a new file from the first endpoint that delivers all records, and prints the result.
    ///
    /// # Errors
    /// Fails if the file exists or cannot be written, or if `fill` fails for every endpoint.
    pub fn save_from<E: Display>(
        &self,
        endpoints: &[E],
        format: &Format,
        mut fill: impl FnMut(&E, &mut Output) -> io::Result<Summary>,
    ) -> Result<(), Failure> {
        let write = |backup: &BackupFile| {
            fail_over(endpoints, |endpoint| attempt(backup, format, |out| fill(endpoint, out)))
        };
        self.publish(format, write)
    }

    /// Begins the file of a backup. Dropping it changes nothing.
    ///
    /// # Errors
    /// Fails if it cannot be written, or would replace something without `--replace`.
    pub fn create(&self, system: &'static str) -> io::Result<BackupFile> {
        BackupFile::succeed(&self.file, system, self.replace)
    }

    fn publish(
        &self,
        format: &Format,
        write: impl FnOnce(&BackupFile) -> io::Result<Summary>,
    ) -> Result<(), Failure> {
        if !self.file.exists() {
            can_write_all([Some(&*self.file)])?;
        }
        self.run(format.system, || {
            let backup = self.create(format.system)?;
            let summary = write(&backup)?;
            backup.finish()?;
            Ok(summary)
        })
    }
}

/// Writes the whole archive, in the place of what an earlier attempt has left.
fn attempt(
    backup: &BackupFile,
    format: &Format,
    fill: impl FnOnce(&mut Output) -> io::Result<Summary>,
) -> io::Result<Summary> {
    let mut file = backup.file().try_clone()?;
    file.set_len(0)?;
    file.rewind()?;
    let mut output = Writer::new(MeteredFile::new(file, "saved")?, format)?;
    let summary = fill(&mut output)?;
    output.finish(&[summary.omission.as_slice(), &summary.warnings].concat())?;
    Ok(summary)
}

#[cfg(test)]
mod tests {
    use std::fs::File;

    use super::*;

    #[test]
    fn an_endpoint_that_fails_halfway_leaves_nothing_behind() {
        let format = Format::new("queue", 1, 1 << 20);
        let directory = tempfile::tempdir().unwrap();
        let flags =
            BackupFlags { file: directory.path().join("monday"), replace: false, json: false };
        let fill = |endpoint: &&str, output: &mut Output| {
            if *endpoint == "healthy" {
                return output.append(b"all").map(|()| Summary::default());
            }
            output.append(&[7; 100_000])?;
            output.append(b"buffered")?;
            Err(io::Error::other("reset"))
        };
        let error = flags.save_from(&["a", "b"], &format, fill).unwrap_err().to_string();
        assert!(error.ends_with("a: reset; b: reset"), "{error}");
        assert_eq!(directory.path().read_dir().unwrap().count(), 0);

        flags.save_from(&["a", "healthy"], &format, fill).unwrap();
        let mut reader = archive::Reader::new(File::open(&flags.file).unwrap(), &format).unwrap();
        assert_eq!(reader.expect_record().unwrap(), b"all");
        assert_eq!(reader.next_record().unwrap(), None);
    }
}
