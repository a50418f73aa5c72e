//! The commands that print the content of files.

use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};

use super::files;
use super::session::{Item, Session, refusal};
use crate::formats::codec::Codec;
use crate::formats::sequence::{MAGIC, SequenceReader};
use crate::formats::writable::Form;
use crate::formats::{Pair, Records};

/// The bytes that `-head` and `-tail` print.
const EXCERPT: u64 = 1024;

/// The bytes that are copied at once.
pub const BLOCK: usize = 256 << 10;

pub fn cat(session: &Session) -> io::Result<()> {
    print_each(session, |item, out| io::copy(&mut open(session, item)?, out).map(drop))
}

pub fn head(session: &Session) -> io::Result<()> {
    print_each(session, |item, out| {
        io::copy(&mut open(session, item)?.take(EXCERPT), out).map(drop)
    })
}

pub fn tail(session: &Session) -> io::Result<()> {
    print_each(session, |Item { location, attributes, .. }, out| {
        let range = attributes.length.saturating_sub(EXCERPT)..attributes.length;
        io::copy(&mut session.storage.open(location, range)?, out).map(drop)
    })
}

/// Prints compressed files and sequence files as text.
pub fn text(session: &Session) -> io::Result<()> {
    print_each(session, |item, out| {
        let mut source = open(session, item)?;
        let mut start = Vec::new();
        source.by_ref().take(MAGIC.len() as u64 + 1).read_to_end(&mut start)?;
        // No text has the version of a sequence file after these letters.
        let is_sequence = matches!(start.strip_prefix(MAGIC), Some([version]) if *version < b'\t');
        let mut source = (&start[..]).chain(source);
        if !is_sequence {
            return match Codec::of(&item.location) {
                Some(codec) => io::copy(&mut codec.decoder(source)?, out).map(drop),
                None => io::copy(&mut source, out).map(drop),
            };
        }
        let mut records = SequenceReader::new(source, Form::Printed)?;
        loop {
            let mut pair = Pair::default();
            if !records.next(&mut pair)? {
                return Ok(());
            }
            out.write_all(&[&pair.key[..], b"\t", &pair.value, b"\n"].concat())?;
        }
    })
}

pub fn open(session: &Session, item: &Item) -> io::Result<impl BufRead + use<>> {
    Ok(BufReader::with_capacity(BLOCK, files::open(&session.storage, &item.location)?))
}

fn print_each(
    session: &Session,
    print: impl Fn(&Item, &mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    let mut out = BufWriter::with_capacity(BLOCK, io::stdout().lock());
    let mut is_closed = false;
    session.each(&session.operands, |item| {
        if is_closed {
            return Ok(());
        }
        if item.attributes.is_directory {
            return Err(refusal(&item.shown, "Is a directory"));
        }
        let printed = print(item, &mut out).and_then(|()| out.flush());
        is_closed = printed.as_ref().is_err_and(|it| it.kind() == io::ErrorKind::BrokenPipe);
        printed.map_err(|error| match is_closed {
            true => io::Error::other("Unable to write to output stream."),
            false => refusal(&item.shown, &error.to_string()),
        })
    });
    Ok(())
}
