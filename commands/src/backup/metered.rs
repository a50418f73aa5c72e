//! A file whose reads and writes show progress, and stop at Ctrl-C.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};

use super::stop::check_interrupt;
use crate::cluster::top::bytes;
use crate::watch::ProgressLine;

/// The file of a backup, with a progress line on a terminal.
pub struct MeteredFile {
    file: File,
    line: Option<ProgressLine>,
    verb: &'static str,
    done: u64,
    /// The size of a file that is read, or 0.
    total: u64,
}

impl MeteredFile {
    /// Removes the line until the next pass, for a command that shows its own.
    pub fn hide_progress(&mut self) {
        if let Some(mut line) = self.line.take() {
            line.clear();
        }
    }

    pub(crate) fn new(file: File, verb: &'static str) -> io::Result<MeteredFile> {
        let total = file.metadata()?.len();
        Ok(MeteredFile { file, line: Some(ProgressLine::new()), verb, done: 0, total })
    }

    pub(super) fn begin_pass(&mut self, verb: &'static str) {
        self.line.get_or_insert_default();
        self.verb = verb;
        self.done = 0;
    }

    fn advance(&mut self, count: usize) -> usize {
        self.done += count as u64;
        let MeteredFile { verb, done, total, .. } = *self;
        match &mut self.line {
            None => {}
            Some(line) if total == 0 => line.show(format_args!("{} {verb}", bytes(done))),
            Some(line) => {
                line.show(format_args!("{} of {} {verb}", bytes(done.min(total)), bytes(total)));
            }
        }
        count
    }
}

impl Read for MeteredFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        check_interrupt()?;
        let count = self.file.read(buffer)?;
        Ok(self.advance(count))
    }
}

impl Write for MeteredFile {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        check_interrupt()?;
        // Without these words, a full disk here would pass for that of the endpoint.
        let local = |why: io::Error| io::Error::new(why.kind(), format!("the local file: {why}"));
        let count = self.file.write(buffer).map_err(local)?;
        Ok(self.advance(count))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Seek for MeteredFile {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.file.seek(position)
    }
}

impl Drop for MeteredFile {
    fn drop(&mut self) {
        self.hide_progress();
    }
}
