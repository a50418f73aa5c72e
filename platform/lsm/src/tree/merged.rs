//! The versions of several layers in one order.

use alloc::vec::Vec;

use storage::tree::Position;

use super::file::File;
use super::file_cursor::FileCursor;
use super::memtable::{Memtable, MemtableCursor};
use super::reader::{Missing, Reader};
use super::version::Version;

/// Versions in their order. After an error it is of no further use.
pub(super) trait Cursor<'a> {
    /// Returns the current version, unless it has ended.
    fn head(&self) -> Option<&Version<'a>>;

    /// Moves to the next version.
    fn advance(&mut self) -> Result<(), Missing>;

    /// Moves to a position after the current version.
    fn seek(&mut self, to: Position<'_>) -> Result<(), Missing>;
}

/// A cursor over several layers. Of equal positions it returns that of the newest layer.
pub(super) struct Merged<'a, 'r> {
    /// The newest is first.
    layers: Vec<Layer<'a>>,
    /// The next version of each layer that has one, with the layer's index, in ascending order.
    heads: Vec<(Version<'a>, usize)>,
    reader: &'r mut Reader<'a>,
}

enum Layer<'a> {
    Memtable(MemtableCursor<'a>, Option<&'a [u8]>),
    File(FileCursor<'a>),
}

impl<'a, 'r> Merged<'a, 'r> {
    /// Opens layers, the newest first, for the versions from a position on and before a key.
    pub fn open(
        memtables: impl Iterator<Item = &'a Memtable>,
        files: impl Iterator<Item = &'a File>,
        from: Position<'_>,
        end: Option<&'a [u8]>,
        reader: &'r mut Reader<'a>,
    ) -> Result<Self, Missing> {
        let mut layers = Vec::from_iter(memtables.map(|it| Layer::Memtable(it.cursor(from), end)));
        // Every file is asked, so that all missing blocks are fetched at once.
        let mut result = Ok(());
        for file in files {
            match FileCursor::open(file, from, end, reader) {
                Ok(cursor) => layers.extend(cursor.map(Layer::File)),
                Err(missing) => result = Err(missing),
            }
        }
        result?;
        let mut heads = Vec::with_capacity(layers.len());
        for (index, layer) in layers.iter_mut().enumerate() {
            heads.extend(layer.next(reader)?.map(|version| (version, index)));
        }
        heads.sort_unstable_by_key(|(version, index)| (version.position(), *index));
        Ok(Merged { layers, heads, reader })
    }

    /// Replaces the first head by the next version of its layer.
    #[inline]
    fn replace_head(&mut self) -> Result<(), Missing> {
        let (head, index) = &mut self.heads[0];
        let Some(version) = self.layers[*index].next(self.reader)? else {
            self.heads.remove(0);
            return Ok(());
        };
        *head = version;
        let order = |(version, index): &(Version<'a>, usize)| (version.position(), *index);
        for later in 1..self.heads.len() {
            if order(&self.heads[later - 1]) < order(&self.heads[later]) {
                break;
            }
            self.heads.swap(later - 1, later);
        }
        Ok(())
    }
}

impl<'a> Cursor<'a> for Merged<'a, '_> {
    #[inline]
    fn head(&self) -> Option<&Version<'a>> {
        self.heads.first().map(|(version, _)| version)
    }

    #[inline]
    fn advance(&mut self) -> Result<(), Missing> {
        let Position { name, revision } = self.heads[0].0.position();
        let has_rivals = self.heads.len() > 1;
        self.replace_head()?;
        let is_copy = |other: &Version<'_>| other.revision() == revision && other.key() == name;
        while has_rivals && self.head().is_some_and(is_copy) {
            self.replace_head()?;
        }
        Ok(())
    }

    fn seek(&mut self, to: Position<'_>) -> Result<(), Missing> {
        while let Some((version, index)) = self.heads.first()
            && version.position() < to
        {
            match &mut self.layers[*index] {
                Layer::Memtable(cursor, _) => cursor.seek(to),
                Layer::File(cursor) => cursor.seek(to, self.reader)?,
            }
            self.replace_head()?;
        }
        Ok(())
    }
}

impl<'a> Layer<'a> {
    #[inline]
    fn next(&mut self, reader: &mut Reader<'a>) -> Result<Option<Version<'a>>, Missing> {
        match self {
            Layer::Memtable(cursor, end) => Ok(next_before(cursor, *end)),
            Layer::File(cursor) => cursor.next(reader),
        }
    }
}

/// The cursor of a tree that is only a memtable.
pub(super) struct Single<'a> {
    rest: MemtableCursor<'a>,
    end: Option<&'a [u8]>,
    head: Option<Version<'a>>,
}

impl<'a> Single<'a> {
    /// Opens a memtable for the versions from a position on and before a key.
    #[inline]
    pub fn open(memtable: &'a Memtable, from: Position<'_>, end: Option<&'a [u8]>) -> Self {
        let mut rest = memtable.cursor(from);
        let head = next_before(&mut rest, end);
        Single { rest, end, head }
    }
}

impl<'a> Cursor<'a> for Single<'a> {
    #[inline]
    fn head(&self) -> Option<&Version<'a>> {
        self.head.as_ref()
    }

    #[inline]
    fn advance(&mut self) -> Result<(), Missing> {
        self.head = next_before(&mut self.rest, self.end);
        Ok(())
    }

    #[inline]
    fn seek(&mut self, to: Position<'_>) -> Result<(), Missing> {
        self.rest.seek(to);
        self.advance()
    }
}

#[inline]
fn next_before<'a>(cursor: &mut MemtableCursor<'a>, end: Option<&[u8]>) -> Option<Version<'a>> {
    let entry = cursor.next()?;
    end.is_none_or(|end| entry.name < end).then(|| Version::in_memtable(entry))
}
