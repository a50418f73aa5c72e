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
    fn next(&mut self) -> Result<Option<Version<'a>>, Missing>;

    /// Moves to a position after the last version that it has returned.
    fn seek(&mut self, to: Position<'_>) -> Result<(), Missing>;
}

/// A cursor over several layers. Of equal positions it returns that of the newest layer.
pub(super) struct Merged<'a, 'r> {
    /// The newest is first.
    layers: Vec<Layer<'a>>,
    /// The next version of each layer that has one, with the layer's index, in ascending order.
    heads: Vec<(Version<'a>, usize)>,
    /// Whether the first head was returned. It moves on only when the next is needed, so no
    /// missing block holds back the version before it.
    is_taken: bool,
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
        Ok(Merged { layers, heads, is_taken: false, reader })
    }

    /// Replaces the first head by the next version of its layer.
    #[inline]
    fn advance(&mut self) -> Result<(), Missing> {
        let index = self.heads[0].1;
        let Some(version) = self.layers[index].next(self.reader)? else {
            self.heads.remove(0);
            return Ok(());
        };
        self.heads[0].0 = version;
        let own = (version.position(), index);
        for later in 1..self.heads.len() {
            let (other, its_index) = &self.heads[later];
            if own < (other.position(), *its_index) {
                break;
            }
            self.heads.swap(later - 1, later);
        }
        Ok(())
    }
}

impl<'a> Cursor<'a> for Merged<'a, '_> {
    #[inline]
    fn next(&mut self) -> Result<Option<Version<'a>>, Missing> {
        if self.is_taken {
            let Position { name, revision } = self.heads[0].0.position();
            self.advance()?;
            let is_copy =
                |(it, _): &(Version<'_>, _)| it.revision() == revision && it.key() == name;
            while self.layers.len() > 1 && self.heads.first().is_some_and(is_copy) {
                self.advance()?;
            }
        }
        let head = self.heads.first().map(|(version, _)| *version);
        self.is_taken = head.is_some();
        Ok(head)
    }

    fn seek(&mut self, to: Position<'_>) -> Result<(), Missing> {
        self.is_taken = false;
        while let Some((version, index)) = self.heads.first()
            && version.position() < to
        {
            match &mut self.layers[*index] {
                Layer::Memtable(cursor, _) => cursor.seek(to),
                Layer::File(cursor) => cursor.seek(to, self.reader)?,
            }
            self.advance()?;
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

/// The cursor of a tree that is only a memtable, and the key before which it ends.
pub(super) struct Single<'a>(pub MemtableCursor<'a>, pub Option<&'a [u8]>);

impl<'a> Cursor<'a> for Single<'a> {
    #[inline]
    fn next(&mut self) -> Result<Option<Version<'a>>, Missing> {
        Ok(next_before(&mut self.0, self.1))
    }

    fn seek(&mut self, to: Position<'_>) -> Result<(), Missing> {
        self.0.seek(to);
        Ok(())
    }
}

#[inline]
fn next_before<'a>(cursor: &mut MemtableCursor<'a>, end: Option<&[u8]>) -> Option<Version<'a>> {
    let entry = cursor.next()?;
    end.is_none_or(|end| entry.name < end).then(|| Version::in_memtable(entry))
}
