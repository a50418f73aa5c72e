//! Redis' RDB files: reads them for `restore`, and writes them for `backup --format rdb`.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind, Read, Seek, Write};
use std::path::Path;

use bytes::Bytes;
use commands::backup::check_interrupt;
use commands::cluster::top::bytes;
use commands::file::{BackupFile, is_standard_input};
use commands::watch::ProgressLine;
use dynamo_types::Text;
use dynamo_types::commands::DATABASES;
use dynamo_types::commands::rdb::{Event, Fault, FileWriter, Source, is_file, read_file};

use super::contents::Contents;
use super::file::{Destination, Label, Record};
use super::loading::{Loader, Obstacle};

/// The bytes that are read or written at once.
const BUFFER_BYTES: usize = 256 << 10;

/// The bytes that tell an RDB file from any other.
const HEADING_BYTES: usize = 6;

const FUNCTIONS: &str = "it has libraries of Redis' functions, which are not restored";

/// A file that is being written.
pub struct RdbOutput<'a> {
    file: BufWriter<Metered<'a>>,
    writer: FileWriter,
}

/// A file whose reads and writes show progress, and stop at Ctrl-C.
struct Metered<'a> {
    file: &'a File,
    line: ProgressLine,
    /// The words after the number of bytes.
    text: String,
    done: u64,
}

struct RdbInput<'a>(BufReader<Metered<'a>>);

/// An error of a read or a fault of the file.
struct ReadError(io::Error);

/// Opens a file or standard input, if it begins as an RDB file does. The caller reports any other
/// fault of the path.
pub fn open(path: &Path) -> io::Result<Option<File>> {
    if is_standard_input(path) {
        // This leaves the bytes in the buffer, for whoever reads them.
        if !is_file(io::stdin().lock().fill_buf()?) {
            return Ok(None);
        }
        let mut copy = tempfile::tempfile()?;
        io::copy(&mut io::stdin(), &mut copy)?;
        return Ok(Some(copy));
    }
    let mut beginning = [0; HEADING_BYTES];
    if path.is_file()
        && let Ok(mut file) = File::open(path)
        && file.read_exact(&mut beginning).is_ok()
        && is_file(&beginning)
    {
        return Ok(Some(file));
    }
    Ok(None)
}

/// Reads a whole file, and returns what it has.
pub fn check(file: &File) -> io::Result<Contents> {
    let mut contents = Contents::default();
    let mut foreign = None;
    let result = read(file, "checked", |event| {
        match event {
            Event::Key { .. } => contents.keys += 1,
            Event::Functions => contents.warnings = vec![FUNCTIONS.into()],
            Event::Foreign { database, name } => {
                foreign = Some(format!("The first is `{}` in database {database}", Text(&name)));
            }
            _ => {}
        }
        Ok(())
    });
    match (result, foreign) {
        (Err(why), Some(key)) => {
            Err(io::Error::other(format!("{}. {key}", why.to_string().trim_end_matches('.'))))
        }
        (result, _) => result.map(|()| contents),
    }
}

pub fn load(file: &File, loader: &mut Loader) -> io::Result<()> {
    read(file, "restored", |event| match event {
        Event::Key { database, name, .. } if database >= DATABASES.into() => {
            loader.skip(&name, Obstacle::Database)
        }
        Event::Key { database, name, expiry, piece } => {
            // 0 would mean that the key never expires.
            let expiry = expiry.map_or(0, |time| time.max(1));
            loader.take(Record::Key(Label { database: database as u8, expiry, name }, piece))
        }
        Event::Piece(piece) => loader.take(Record::Piece(piece)),
        _ => Ok(()),
    })
}

/// Writes a whole file, in the place of what an earlier attempt has left.
pub fn write(
    backup: &BackupFile,
    fill: impl FnOnce(&mut RdbOutput) -> io::Result<Contents>,
) -> io::Result<Contents> {
    backup.file().set_len(0)?;
    let file = BufWriter::with_capacity(BUFFER_BYTES, Metered::new(backup.file(), "saved".into())?);
    let mut output = RdbOutput { file, writer: FileWriter::default() };
    let contents = fill(&mut output)?;
    output.file.write_all(&output.writer.finish())?;
    output.file.flush()?;
    Ok(contents)
}

impl Destination for RdbOutput<'_> {
    fn put_key(&mut self, label: &Label, pieces: &[Bytes]) -> io::Result<()> {
        let expiry = if label.expiry == 0 { None } else { Some(label.expiry) };
        let bytes = self.writer.key(label.database, &label.name, expiry, pieces);
        self.file.write_all(&bytes.map_err(|why| io::Error::other(why.to_string()))?)
    }

    fn put_sibling(&mut self, _: &[u8]) -> io::Result<bool> {
        Ok(false)
    }

    fn put_user(&mut self, _: &[u8]) -> io::Result<bool> {
        Ok(false)
    }
}

impl<'a> Metered<'a> {
    /// Begins at the start of a file.
    fn new(mut file: &'a File, text: String) -> io::Result<Metered<'a>> {
        file.rewind()?;
        Ok(Metered { file, line: ProgressLine::new(), text, done: 0 })
    }

    fn advance(&mut self, count: usize) -> io::Result<usize> {
        self.done += count as u64;
        self.line.show(format_args!("{} {}", bytes(self.done), self.text));
        check_interrupt().map(|()| count)
    }
}

impl Read for Metered<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.advance(count)
    }
}

impl Write for Metered<'_> {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        // Without these words, a full disk here would pass for that of the endpoint.
        let local = |why: io::Error| io::Error::new(why.kind(), format!("the local file: {why}"));
        let count = self.file.write(buffer).map_err(local)?;
        self.advance(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for Metered<'_> {
    fn drop(&mut self) {
        self.line.clear();
    }
}

impl Source for RdbInput<'_> {
    type Error = ReadError;

    fn fill(&mut self, buffer: &mut [u8]) -> Result<(), ReadError> {
        self.0.read_exact(buffer).map_err(|why| match why.kind() {
            ErrorKind::UnexpectedEof => Fault::Damaged.into(),
            _ => ReadError(why),
        })
    }
}

impl From<Fault> for ReadError {
    fn from(fault: Fault) -> ReadError {
        ReadError(io::Error::other(fault))
    }
}

fn read(file: &File, verb: &str, mut take: impl FnMut(Event) -> io::Result<()>) -> io::Result<()> {
    let text = format!("of {} {verb}", bytes(file.metadata()?.len()));
    let mut input = RdbInput(BufReader::with_capacity(BUFFER_BYTES, Metered::new(file, text)?));
    read_file(&mut input, |event| take(event).map_err(ReadError)).map_err(|why| why.0)?;
    if !input.0.fill_buf()?.is_empty() {
        let why = "it goes on after its end, as an append-only file does. SAVE writes an RDB file";
        return Err(io::Error::other(why));
    }
    Ok(())
}
