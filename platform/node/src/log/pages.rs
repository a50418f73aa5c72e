//! Writes and reads past the page cache of the operating system.
//!
//! The log writes every byte once and does not read it while it is open. In the page cache, that
//! byte would be copied, its page marked, and searched for by the next sync. Without it, a sync
//! only tells the disk to flush its own cache. Such writes cover whole pages of a file and begin at
//! an aligned address, so the end of the last page is kept and written again.

use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::format::PAGE;

/// The number of bytes written at once: 3,000 frames of 300 bytes, more than a usual batch.
const WRITTEN_AT_ONCE: usize = 1 << 20;

/// Bytes that begin at an aligned address.
#[derive(Debug)]
pub(super) struct Pages {
    bytes: Vec<u8>,
    start: usize,
}

impl Pages {
    /// Returns this many bytes of zeros, in whole pages.
    pub fn new(size: usize) -> Pages {
        let bytes = vec![0; size.next_multiple_of(PAGE) + PAGE];
        let start = bytes.as_ptr().align_offset(PAGE);
        Pages { bytes, start }
    }

    /// Returns the first bytes.
    pub fn first(&mut self, size: usize) -> &mut [u8] {
        &mut self.bytes[self.start..][..size]
    }
}

/// Opens a file for writes past the page cache, if the file system allows that, as most do.
#[cfg(target_os = "linux")]
pub(super) fn open(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;

    let direct = options.custom_flags(rustix::fs::OFlags::DIRECT.bits() as i32).open(path);
    match direct {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            options.custom_flags(0).open(path)
        }
        opened => opened,
    }
}

/// Opens a file for writes past the page cache. A sync is as necessary as on Linux; the standard
/// library makes it with `F_FULLFSYNC`, which also flushes the cache of the disk.
#[cfg(target_os = "macos")]
pub(super) fn open(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    let file = options.open(path)?;
    _ = rustix::fs::fcntl_nocache(&file, true); // A failure only costs speed.
    Ok(file)
}

/// Writes whole pages to a file that [`open`] has opened.
pub(super) fn write_at(file: &File, pages: &[u8], position: u64) -> io::Result<()> {
    transfer(file, || file.write_all_at(pages, position))
}

/// Makes a read or a write, if necessary through the page cache. Some file systems on machines with
/// pages of 16 or 64 KiB open a file for direct access, and then refuse multiples of [`PAGE`].
fn transfer<T>(file: &File, mut attempt: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    match attempt() {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            // `O_DIRECT` is the only flag of these files that this call can clear.
            rustix::fs::fcntl_setfl(file, rustix::fs::OFlags::empty())?;
            attempt()
        }
        result => result,
    }
}

/// Appends to a file whose bytes after the end are zeros.
#[derive(Debug)]
pub(super) struct PageWriter {
    file: File,
    /// The position of the next write.
    end: u64,
    /// Begins with the last page, if that is written in part.
    pages: Pages,
}

impl PageWriter {
    /// Continues at a position of a file that [`open`] has opened.
    pub fn new(file: File, end: u64) -> io::Result<PageWriter> {
        let mut pages = Pages::new(WRITTEN_AT_ONCE);
        let in_page = end % PAGE as u64;
        if in_page > 0 {
            transfer(&file, || file.read_exact_at(pages.first(PAGE), end - in_page))?;
        }
        Ok(PageWriter { file, end, pages })
    }

    /// Appends bytes. They survive a crash of the process, and after [`sync`](Self::sync) also a
    /// crash of the machine.
    pub fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let begin = (self.end % PAGE as u64) as usize;
            let (part, rest) = bytes.split_at(bytes.len().min(WRITTEN_AT_ONCE - begin));
            let end = begin + part.len();
            let written = self.pages.first(end.next_multiple_of(PAGE));
            written[begin..end].copy_from_slice(part);
            written[end..].fill(0);
            write_at(&self.file, written, self.end - begin as u64)?;
            written.copy_within(end / PAGE * PAGE.., 0);
            self.end += part.len() as u64;
            bytes = rest;
        }
        Ok(())
    }

    /// Makes everything durable that was written.
    pub fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// Removes the zeros after the end, and makes the file durable.
    pub fn finish(self) -> io::Result<()> {
        self.file.set_len(self.end)?;
        self.file.sync_all()
    }
}

/// Reads a file once. The page cache would allocate memory for all of it.
#[derive(Debug)]
pub(super) struct PageReader {
    file: File,
    /// The number of bytes that were not fetched from the file yet.
    remaining: u64,
    pages: Pages,
    unread: Range<usize>,
}

impl PageReader {
    pub fn open(path: &Path) -> io::Result<PageReader> {
        let file = open(OpenOptions::new().read(true), path)?;
        let remaining = file.metadata()?.len();
        let pages = Pages::new(remaining.min(WRITTEN_AT_ONCE as u64) as usize);
        Ok(PageReader { file, remaining, pages, unread: 0..0 })
    }
}

impl io::Read for PageReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.unread.is_empty() && self.remaining > 0 {
            let wanted = self.remaining.min(WRITTEN_AT_ONCE as u64) as usize;
            let pages = self.pages.first(wanted.next_multiple_of(PAGE));
            self.unread = 0..transfer(&self.file, || (&self.file).read(pages))?;
            self.remaining = self.remaining.saturating_sub(self.unread.end as u64);
        }
        let count = (&self.pages.first(self.unread.end)[self.unread.start..]).read(buffer)?;
        self.unread.start += count;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_that_is_not_aligned_for_the_file_system_goes_through_the_cache() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("file");
        let file = open(OpenOptions::new().write(true).create(true), &path).expect("opens");
        write_at(&file, b"abc", 1).expect("writes");
        assert_eq!(std::fs::read(&path).expect("reads"), b"\0abc");
    }

    #[test]
    fn appended_bytes_follow_each_other_in_a_file_of_zeros() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("file");
        let size = 3 * WRITTEN_AT_ONCE;
        std::fs::write(&path, vec![0; size]).expect("a file of zeros");
        let mut expected = Vec::new();
        let open = || open(OpenOptions::new().read(true).write(true), &path).expect("opens");
        let mut writer = PageWriter::new(open(), 0).expect("an empty file");
        // Sizes around a page and around the limit of a write, and one that reopens the file.
        for (index, length) in
            [1, PAGE - 2, 1, 1, PAGE, WRITTEN_AT_ONCE + 5, 0, 700].into_iter().enumerate()
        {
            let part = vec![index as u8 + 1; length];
            writer.write(&part).expect("writes");
            expected.extend_from_slice(&part);
            if index % 3 == 2 {
                writer = PageWriter::new(open(), expected.len() as u64).expect("continues");
            }
        }
        expected.resize(size, 0);
        assert!(std::fs::read(&path).expect("reads") == expected);
    }
}
