//! Rows in responses: the chunks of `ReadRowsResponse`, and the message `Row`.

use std::mem::take;

use bigtable_rows::{Cell, Code, Error, Name, Row};
use bytes::Bytes;

use crate::wire::{Field, Reader, Writer};

/// The bytes of a message with several rows. A client decodes one message while the next arrives.
const MESSAGE_BYTES: usize = 256 << 10;

/// Returns rows as messages of the type `ReadRowsResponse`.
///
/// The API lets a row span messages, but Google's client for Go fails if one does.
pub fn write_chunks(mut rows: &[Row]) -> Vec<Vec<u8>> {
    // The tags, lengths and label of a chunk take about 24 bytes more than `Row::size` counts.
    let size = |row: &Row| row.size() + 24 * row.cells.len();
    let mut messages = Vec::new();
    while let [first, later @ ..] = rows {
        let (mut count, mut bytes) = (1, size(first));
        while let Some(more) =
            later.get(count - 1).map(size).filter(|it| bytes + it <= MESSAGE_BYTES)
        {
            (count, bytes) = (count + 1, bytes + more);
        }
        let mut out = Writer::new(bytes);
        for row in &rows[..count] {
            (0..row.cells.len()).for_each(|at| out.message(1, |out| write_cell(out, row, at)));
        }
        messages.push(out.finish());
        rows = &rows[count..];
    }
    messages
}

/// Writes a chunk, without what its cell has in common with the one before it.
fn write_cell(out: &mut Writer, row: &Row, index: usize) {
    let (cell, before) = (&row.cells[index], row.cells[..index].last());
    if before.is_none() {
        out.bytes(1, &row.key);
    }
    if before.is_none_or(|before| before.family != cell.family) {
        out.message(2, |out| out.text(1, &cell.family));
    }
    if before.is_none_or(|before| !before.has_column_of(cell)) {
        out.message(3, |out| out.bytes(1, &cell.qualifier));
    }
    out.int(4, cell.timestamp);
    if let Some(label) = &cell.label {
        out.text(5, label);
    }
    out.bytes(6, &cell.value);
    if index + 1 == row.cells.len() {
        out.int(9, 1);
    }
}

/// Assembles rows from chunks.
#[derive(Default)]
pub struct RowReader {
    /// The rows that are complete.
    pub rows: Vec<Row>,
    /// Their bytes.
    pub size: usize,
    /// The last key that the server has finished with.
    pub last_key: Option<Bytes>,
    row: Row,
    family: Name,
    qualifier: Bytes,
    /// The pieces so far of the last cell's value, if more follow.
    pieces: Option<Vec<u8>>,
}

impl RowReader {
    /// Reads a `ReadRowsResponse`.
    pub fn push(&mut self, message: &Bytes) -> Result<(), Error> {
        let (mut message, mut scanned) = (Reader::new(message), None);
        while let Some(field) = message.next()? {
            match field.number {
                1 => self.read_chunk(field.message()?)?,
                2 => scanned = Some(field.bytes()?).filter(|key| !key.is_empty()),
                _ => {}
            }
        }
        self.last_key = scanned.or(self.last_key.take());
        Ok(())
    }

    /// Refuses the end of a stream within a row.
    pub fn finish(&self) -> Result<(), Error> {
        if self.row.cells.is_empty() { Ok(()) } else { Err(broken_row()) }
    }

    fn read_chunk(&mut self, mut chunk: Reader) -> Result<(), Error> {
        let (mut timestamp, mut label, mut value) = (0, None, Bytes::new());
        let (mut has_more, mut is_reset, mut is_commit) = (false, false, false);
        while let Some(field) = chunk.next()? {
            match field.number {
                1 if !field.slice()?.is_empty() => self.row.key = field.bytes()?,
                2 => {
                    let name = field.message()?.find(1)?.map_or(Ok(""), Field::text)?;
                    if *name != *self.family {
                        self.family = name.into();
                    }
                }
                3 => self.qualifier = bytes_at(field.message()?, 1)?,
                4 => timestamp = field.int()?,
                5 => label = Some(field.text()?.into()),
                6 => value = field.bytes()?,
                7 => has_more = field.flag()?,
                8 => is_reset = field.flag()?,
                9 => is_commit = field.flag()?,
                _ => {}
            }
        }
        if is_reset {
            (self.row, self.pieces) = (Row::default(), None);
            return Ok(());
        }
        if let (Some(mut pieces), Some(cell)) = (self.pieces.take(), self.row.cells.last_mut()) {
            pieces.extend_from_slice(&value);
            if has_more { self.pieces = Some(pieces) } else { cell.value = pieces.into() }
        } else {
            self.pieces = has_more.then(|| value.to_vec());
            let (family, qualifier) = (self.family.clone(), self.qualifier.clone());
            self.row.cells.push(Cell { family, qualifier, timestamp, value, label });
        }
        if self.row.key.is_empty() || (is_commit && has_more) {
            return Err(broken_row());
        }
        if is_commit {
            let row = sorted(take(&mut self.row));
            (self.size, self.last_key) = (self.size + row.size(), Some(row.key.clone()));
            self.rows.push(row);
        }
        Ok(())
    }
}

/// Writes a `Row`.
pub fn write_row(out: &mut Writer, row: &Row) {
    let write_column = |out: &mut Writer, versions: &[Cell]| {
        out.bytes(1, &versions[0].qualifier);
        for cell in versions {
            out.message(2, |out| {
                out.int(1, cell.timestamp);
                out.bytes(2, &cell.value);
            });
        }
    };
    out.bytes(1, &row.key);
    for family in row.cells.chunk_by(|a, b| a.family == b.family) {
        out.message(2, |out| {
            out.text(1, &family[0].family);
            for versions in family.chunk_by(Cell::has_column_of) {
                out.message(2, |out| write_column(out, versions));
            }
        });
    }
}

/// Reads a `Row`.
pub fn read_row(message: Reader) -> Result<Row, Error> {
    let mut cells = Vec::new();
    for family in children(message)? {
        let name: Name = family.find(1)?.map_or(Ok(""), Field::text)?.into();
        for column in children(family)? {
            for cell in children(column)? {
                cells.push(Cell {
                    family: name.clone(),
                    qualifier: bytes_at(column, 1)?,
                    timestamp: cell.find(1)?.map_or(Ok(0), Field::int)?,
                    value: bytes_at(cell, 2)?,
                    label: None,
                });
            }
        }
    }
    Ok(sorted(Row { key: bytes_at(message, 1)?, cells }))
}

/// Returns the families of a row, the columns of a family, or the cells of a column.
fn children(mut message: Reader) -> Result<Vec<Reader>, Error> {
    let mut found = Vec::new();
    while let Some(field) = message.next()? {
        if field.number == 2 {
            found.push(field.message()?);
        }
    }
    Ok(found)
}

/// Returns a field of bytes, which is empty if it is missing.
pub fn bytes_at(message: Reader, number: u32) -> Result<Bytes, Error> {
    message.find(number)?.map_or(Ok(Bytes::new()), Field::bytes)
}

/// Sorts the families of a row, whose order the API leaves open.
fn sorted(mut row: Row) -> Row {
    row.cells.sort_by(|a, b| a.family.cmp(&b.family));
    row
}

fn broken_row() -> Error {
    Error::new(Code::Internal, "The server has sent chunks that do not form a row.")
}
