//! The cost of changes to large files, and their bytes beside a reference.

use coda::Venus;
use coda::interface::Command;
use coda::object::{Blob, MAX_FILE_BYTES, PIECE_BYTES};
use coda::venus::{Error, Goal, OpenMode, Settings};
use coda::volume::Policy;
use files::Files;
use model::Random;
use replica::Machine;

use crate::support::{Client, Servers, id, run};

const PIECE: usize = PIECE_BYTES as usize;

fn patch(client: &mut Client, offset: usize, bytes: &[u8]) {
    let file = id(client, "f");
    client.open(file, OpenMode::Write, 0).unwrap();
    client.write(file, Some(offset as u64), bytes, 0).unwrap();
    client.close(file, OpenMode::Write).unwrap();
}

fn blob(client: &Client, path: &str) -> Blob {
    client.names().get(id(client, path)).unwrap().contents.blob().unwrap()
}

fn contents(client: &mut Client, path: &str) -> Vec<u8> {
    let file = id(client, path);
    client.open(file, OpenMode::Read, 0).unwrap();
    let bytes = client.read(file, 0, usize::MAX).unwrap();
    client.close(file, OpenMode::Read).unwrap();
    bytes
}

fn stored(servers: &Servers) -> usize {
    servers.gfs.values().map(Vec::len).sum()
}

/// Returns servers, two clients that have cached the file `f`, and its bytes.
fn with_file(size: usize) -> (Servers, [Client; 2], Vec<u8>) {
    let mut servers = Servers::default();
    let mut clients = [(); 2].map(|()| servers.client_with(Settings::new(1 << 30)));
    let mut bytes = vec![7; size];
    bytes.iter_mut().step_by(1001).zip(0..).for_each(|(byte, count): (_, u64)| *byte = count as u8);
    run(&mut clients[0], "create f").unwrap();
    patch(&mut clients[0], 0, &bytes);
    clients.iter_mut().for_each(|client| servers.sync(client).unwrap());
    servers.download(&mut clients[1], "f").unwrap();
    (servers, clients, bytes)
}

#[test]
fn a_change_costs_what_it_changes_in_the_cache_at_the_servers_and_for_a_reader() {
    for is_hoarded in [false, true] {
        let (mut servers, [mut writer, mut reader], mut bytes) = with_file(2 * PIECE - 1000);
        if is_hoarded {
            reader.set_hoard(["f".into()].into()).unwrap();
        }
        let size = bytes.len();
        for offset in [0, size, PIECE - 2, size + 5, 100] {
            patch(&mut writer, offset, b"patch");
            bytes.resize(bytes.len().max(offset + 5), 0);
            bytes[offset..][..5].copy_from_slice(b"patch");
            servers.sync(&mut writer).and(servers.sync(&mut reader)).unwrap();
            servers.download(&mut reader, "f").unwrap();
        }
        assert_eq!(blob(&reader, "f").checksum, crc32c::crc32c(&bytes));
        assert!(contents(&mut reader, "f") == bytes);
        let [cached, copied] = [&writer, &reader].map(|it| it.usage().bytes as usize);
        for total in [cached, copied, stored(&servers), servers.fetched.get()] {
            assert!((size..size + 100).contains(&total), "{total} for {size}");
        }
    }
}

#[test]
fn many_small_writes_keep_their_bytes_and_leave_few_layers_and_few_dead_bytes() {
    let (mut servers, [mut writer, mut reader], mut bytes) = with_file(200_000);
    let mut random = Random::new(1);
    for round in 0..700 {
        let (offset, length) = (random.below(199_000) as usize, 1 + random.below(600) as usize);
        bytes[offset..][..length].fill(round as u8);
        patch(&mut writer, offset, &bytes[offset..][..length]);
        assert!(writer.usage().bytes <= 300_000);
        if round % 7 == 0 {
            servers.sync(&mut writer).and(servers.sync(&mut reader)).unwrap();
            servers.download(&mut reader, "f").unwrap();
            assert!(contents(&mut reader, "f") == bytes, "round {round}");
            let piece = blob(&reader, "f").pieces().next().unwrap();
            assert!(servers.volume.recipe(piece).layers().len() <= 5);
        }
    }
    let mut writer = Venus::recover(writer.files().clone(), Settings::new(1 << 30)).unwrap();
    assert!(contents(&mut writer, "f") == bytes);
}

#[test]
fn holes_take_no_room_anywhere() {
    let mut servers = Servers::default();
    let [mut writer, mut reader] = [(); 2].map(|()| servers.client());
    run(&mut writer, "create f").unwrap();
    let end = MAX_FILE_BYTES as usize - 3;
    patch(&mut writer, end, b"end");
    servers.sync(&mut writer).and(servers.sync(&mut reader)).unwrap();
    servers.download(&mut reader, "f").unwrap();
    let file = id(&reader, "f");
    reader.open(file, OpenMode::Write, 0).unwrap();
    assert_eq!(reader.read(file, end as u64 - 2, 9).unwrap(), b"\0\0end");
    assert_eq!(reader.next_run(file, 0), Ok(Some(end as u64..MAX_FILE_BYTES)));
    assert_eq!((writer.usage().bytes, reader.usage().bytes, stored(&servers)), (3, 3, 3));
    assert_eq!(reader.write(file, None, b"!", 0), Err(Error::TooLarge));
}

#[test]
fn an_offline_change_is_sent_whole_once_its_origin_is_gone() {
    let (mut servers, [mut other, mut absent], mut bytes) = with_file(100_000);
    patch(&mut absent, 5, b"x");
    bytes[5] = b'x';
    run(&mut other, "write f new").and(servers.sync(&mut other)).unwrap();
    servers.volume.apply(Command::Expire, Policy::default().grace);
    servers.gfs.retain(|piece, _| piece.blob.size < 10);
    servers.sync(&mut absent).and(servers.sync(&mut other)).unwrap();
    servers.download(&mut other, "f").unwrap();
    assert!(contents(&mut other, "f") == bytes);
}

#[test]
fn a_piece_with_other_bytes_is_refused_before_the_rest_has_arrived() {
    let (mut servers, _, _) = with_file(PIECE + 1);
    servers.gfs.values_mut().for_each(|bytes| bytes[0] ^= 1);
    let mut reader = servers.client();
    let (file, blob) = (id(&reader, "f"), blob(&reader, "f"));
    servers.fetch_part(&mut reader, file, blob, Goal::Opening).unwrap();
    let fetched = servers.fetch_part(&mut reader, file, blob, Goal::Piece(1));
    assert!(matches!(fetched, Err(Error::Disk(_))), "{fetched:?}");
}

#[test]
fn the_cache_gives_way_when_other_programs_fill_its_disk() {
    let (_, [mut client, _], _) = with_file(100);
    client.sync().unwrap();
    client.files_mut().is_full = true;
    client.watch_disk().and(client.sync()).unwrap();
    assert_eq!(client.files().list().unwrap(), ["journal"]);
}

#[test]
fn sparse_files_and_locks_survive_faults() {
    for seed in 0..if budget::is_long() { 3000 } else { 100 } {
        assert_eq!(coda::lab::check_side_runs(seed), Ok(()), "seed {seed}");
    }
}
