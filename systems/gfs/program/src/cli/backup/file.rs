//! The file of a backup: a first line with its format, then frames, the last of which is empty.
//!
//! A frame has its length and a CRC-32C, both big-endian, and then its bytes. Each checksum
//! continues the one before, so a missing frame shows, too. The first frame holds the path of the
//! tree. Then each file or folder has a frame with its [`Entry`] as JSON, followed by frames with
//! its content. A folder comes before its entries.

use std::io::{self, ErrorKind, Read, Write};

use serde::{Deserialize, Serialize};

/// The version of this format.
pub const FORMAT: u64 = 2;

const FIRST_LINE: &[u8] = b"Synod gfs backup 2\n";

/// The first line of format 1, which has neither links nor special files.
const OLD_FIRST_LINE: &[u8] = b"Synod gfs backup 1\n";

/// The largest frame. The largest entry has 32 attributes of 16 KiB, which take 1 MiB as digits.
const MAX_FRAME_BYTES: usize = 4 << 20;

/// A file or a folder, without its content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its path below the tree. It is empty for the top, and otherwise begins with a slash.
    pub path: String,
    pub owner: String,
    pub group: String,
    pub permission: u16,
    /// The entries of its ACL that the permission does not hold.
    pub acl: Vec<String>,
    /// The names of its extended attributes, and their values in hexadecimal.
    pub attributes: Vec<(String, String)>,
    pub modified: u64,
    pub accessed: u64,
    /// The replication and the chunk size of a regular file.
    pub layout: Option<(u8, u64)>,
    pub length: u64,
    /// What it is, if it is a symbolic link or a special file.
    #[serde(default)]
    pub special: Option<String>,
    /// The path of an earlier entry that is the same file. Nothing else of this entry counts then.
    #[serde(default)]
    pub same_as: Option<String>,
    /// The set-ID bits: 4 for the user, plus 2 for the group.
    #[serde(default)]
    pub set_id: u32,
}

/// Writes a backup. After each entry, `write` takes exactly its content.
pub struct Saver<W> {
    file: W,
    checksum: u32,
}

impl<W: Write> Saver<W> {
    /// Begins the backup of a tree.
    pub fn new(mut file: W, tree: &str) -> io::Result<Saver<W>> {
        file.write_all(FIRST_LINE)?;
        let mut saver = Saver { file, checksum: 0 };
        saver.frame(tree.as_bytes()).map(|()| saver)
    }

    /// Begins a file or a folder.
    pub fn add(&mut self, entry: &Entry) -> io::Result<()> {
        self.frame(&serde_json::to_vec(entry)?)
    }

    /// Ends the backup.
    pub fn finish(mut self) -> io::Result<W> {
        self.frame(&[]).map(|()| self.file)
    }

    fn frame(&mut self, bytes: &[u8]) -> io::Result<()> {
        assert!(bytes.len() <= MAX_FRAME_BYTES, "The limits of the namespace bound an entry.");
        self.checksum = crc32c::crc32c_append(self.checksum, bytes);
        let head = [bytes.len() as u32, self.checksum].map(u32::to_be_bytes);
        self.file.write_all(head.as_flattened())?;
        self.file.write_all(bytes)
    }
}

impl<W: Write> Write for Saver<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = bytes.len().min(MAX_FRAME_BYTES);
        if count == 0 { Ok(0) } else { self.frame(&bytes[..count]).map(|()| count) }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Reads a backup. After each entry, `read` returns its content.
pub struct Loader<R> {
    /// The path that the tree had.
    pub tree: String,
    file: R,
    checksum: u32,
    frame: io::Cursor<Vec<u8>>,
    /// The bytes of the current content in later frames.
    remaining: u64,
    has_top: bool,
}

impl<R: Read> Loader<R> {
    /// Reads the beginning of a backup.
    pub fn new(mut file: R) -> io::Result<Loader<R>> {
        let mut line = Vec::new();
        (&mut file).take(FIRST_LINE.len() as u64).read_to_end(&mut line)?;
        if line != FIRST_LINE && line != OLD_FIRST_LINE {
            return Err(io::Error::other("it is no backup of GFS, or one of a later version"));
        }
        let (tree, frame) = Default::default();
        let mut loader = Loader { tree, file, checksum: 0, frame, remaining: 0, has_top: false };
        loader.tree = String::from_utf8(loader.next_frame()?).map_err(|_| damaged())?;
        gfs_names::path::split(&loader.tree).map_err(|_| damaged())?;
        Ok(loader)
    }

    /// Returns the next entry, or `None` at the end. It checks the content that was not read.
    pub fn next_entry(&mut self) -> io::Result<Option<Entry>> {
        while self.remaining > 0 {
            self.next_content()?;
        }
        self.frame = io::Cursor::default();
        let frame = self.next_frame()?;
        if frame.is_empty() {
            let is_whole = self.has_top && self.file.read(&mut [0])? == 0;
            return if is_whole { Ok(None) } else { Err(damaged()) };
        }
        let entry: Entry = serde_json::from_slice(&frame).map_err(|_| damaged())?;
        let is_below_top =
            |path: &String| gfs_names::path::split(path).is_ok_and(|it| !it.is_empty());
        let is_in_place = match std::mem::replace(&mut self.has_top, true) {
            true => entry.same_as.iter().chain([&entry.path]).all(is_below_top),
            false => entry.path.is_empty() && entry.same_as.is_none(),
        };
        self.remaining = entry.length;
        if is_in_place { Ok(Some(entry)) } else { Err(damaged()) }
    }

    fn next_content(&mut self) -> io::Result<()> {
        let frame = self.next_frame()?;
        let rest = self.remaining.checked_sub(frame.len() as u64).filter(|_| !frame.is_empty());
        (self.remaining, self.frame) = (rest.ok_or_else(damaged)?, io::Cursor::new(frame));
        Ok(())
    }

    fn next_frame(&mut self) -> io::Result<Vec<u8>> {
        let ended =
            |it: io::Error| if it.kind() == ErrorKind::UnexpectedEof { damaged() } else { it };
        let mut head = [[0; 4]; 2];
        self.file.read_exact(head.as_flattened_mut()).map_err(ended)?;
        let [length, checksum] = head.map(u32::from_be_bytes);
        if length as usize > MAX_FRAME_BYTES {
            return Err(damaged());
        }
        let mut bytes = vec![0; length as usize];
        self.file.read_exact(&mut bytes).map_err(ended)?;
        self.checksum = crc32c::crc32c_append(self.checksum, &bytes);
        if self.checksum == checksum { Ok(bytes) } else { Err(damaged()) }
    }
}

impl<R: Read> Read for Loader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.frame.position() == self.frame.get_ref().len() as u64 && self.remaining > 0 {
            self.next_content()?;
        }
        self.frame.read(buffer)
    }
}

/// Panics if a loader mishandles a backup whose frames are the lines of `input`. Their checksums
/// are right, so that a fuzzer reaches the entries.
pub fn check_backup(input: &[u8]) {
    let mut saver = Saver { file: FIRST_LINE.to_vec(), checksum: 0 };
    for line in input.split(|byte| *byte == b'\n') {
        _ = saver.frame(&line[..line.len().min(MAX_FRAME_BYTES)]);
    }
    let Ok(mut loader) = Loader::new(&saver.file[..]) else { return };
    while let Ok(Some(entry)) = loader.next_entry() {
        assert!(entry.path.split('/').all(|name| name != ".."), "a path leaves the tree");
        let Ok(length) = io::copy(&mut loader, &mut io::sink()) else { return };
        assert_eq!(length, entry.length);
    }
}

fn damaged() -> io::Error {
    io::Error::other("it is incomplete or damaged: use another backup")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn save(entries: &[(Entry, Vec<u8>)]) -> Vec<u8> {
        let mut saver = Saver::new(Vec::new(), "/tree").unwrap();
        for (entry, content) in entries {
            saver.add(entry).unwrap();
            content.chunks(2).for_each(|part| saver.write_all(part).unwrap());
        }
        saver.finish().unwrap()
    }

    fn load(bytes: &[u8]) -> io::Result<Vec<(Entry, Vec<u8>)>> {
        let (mut loader, mut entries) = (Loader::new(bytes)?, Vec::new());
        while let Some(entry) = loader.next_entry()? {
            let mut content = Vec::new();
            loader.read_to_end(&mut content)?;
            entries.push((entry, content));
        }
        Ok(entries)
    }

    fn tree(path: &str, length: u64) -> [(Entry, Vec<u8>); 2] {
        let file = Entry { path: path.into(), layout: Some((3, 64)), length, ..Entry::default() };
        [(Entry::default(), Vec::new()), (file, b"abc".into())]
    }

    #[test]
    fn every_changed_bit_and_every_cut_is_refused() {
        let bytes = save(&tree("/a", 3));
        assert_eq!(load(&bytes).unwrap(), tree("/a", 3));
        for bit in 0..8 * bytes.len() {
            let mut changed = bytes.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert!(load(&changed).is_err() && load(&bytes[..bit / 8]).is_err(), "{bit}");
        }
    }

    #[test]
    fn frames_in_any_order_keep_the_properties() {
        let entries = [tree("/a", 3), tree("/..", 5)].concat();
        let mut frames =
            Vec::from_iter(entries.iter().map(|it| serde_json::json!(it.0).to_string()));
        frames.extend(["", "ab", "c"].map(String::from));
        for seed in 0..2000 {
            let mut random = model::Random::new(seed);
            let drawn = (0..6).map(|_| &*frames[random.below(frames.len() as u64) as usize]);
            check_backup(
                format!("/\n{}\n{}", frames[0], Vec::from_iter(drawn).join("\n")).as_bytes(),
            );
        }
    }

    #[test]
    fn a_wrong_length_and_a_path_outside_the_tree_are_refused() {
        for (path, length) in [("/a", 1), ("/a", 4), ("/../a", 3), ("a", 3), ("", 3), ("/", 3)] {
            assert!(load(&save(&tree(path, length))).is_err(), "{path} {length}");
        }
    }
}
