//! The parsers of this program, for the fuzzer and for seeded tests.

use coda::interface::{Command, Founding, Reply};
use coda::object::Access;
use coda::transaction::{Change, Transaction};
use coda::venus::Settings;
use coda::{Venus, Volume};
use files::{Image, MemoryFiles};
use replica::{Machine, Operation};

use crate::cli::records;
use crate::mount::{parse_size, table};
use crate::wire::{Request, Response};

/// Gives the same bytes to every parser, and merges the changes that they stand for.
///
/// # Panics
/// Panics only if it has found a bug.
pub fn decode(input: &[u8]) {
    _ = postcard::from_bytes::<Result<Response, String>>(input);
    if let Ok(mut backup) = archive::Reader::new(std::io::Cursor::new(input), &records::FORMAT) {
        _ = records::read_objects(&mut backup);
    }
    _ = table::parse(input);
    _ = parse_size(&String::from_utf8_lossy(input));
    let image = Image::from([("journal".into(), input.to_vec())]);
    _ = Venus::recover(MemoryFiles::new(512, &image), Settings::new(1 << 20));
    let (mut volume, access) = (Volume::default(), Access { mode: 0, owner: 0, group: 0 });
    let Reply::Registered(identity) =
        volume.apply(Command::Register(Founding { volume: 1, access, now: 0 }), 0)
    else {
        panic!("An empty volume refuses its first client.");
    };
    match postcard::from_bytes(input) {
        Ok(Request::Call(Operation::Update(command))) => _ = volume.apply(command, 0),
        Ok(Request::Call(Operation::Read(query))) => _ = volume.query(&query),
        Ok(Request::Upload(_, piece, _) | Request::Download(_, piece)) => _ = piece.size(),
        _ => {}
    }
    let mut number = 1;
    for changes in postcard::from_bytes::<Vec<Vec<Change>>>(input).unwrap_or_default() {
        let transaction = Transaction::new(identity, number, changes, usize::MAX);
        transaction.stage(0).into_iter().for_each(|stage| _ = volume.apply(stage, 0));
        let commit = Command::Merge { id: transaction.id, comparisons: Vec::new() };
        number += u64::from(volume.apply(commit, 0) == Reply::Committed);
        assert_eq!(volume.names().check(), Ok(()));
    }
}
