//! The file of a replica under power cuts and rot.

use files::{Files, Image, MemoryFiles};
use gfs::disk::{Done, Fault, Format, Job, Name, file_name};
use gfs::{Mutant, Version};
use model::Random;

const SECTOR: usize = 66;
const FORMAT: Format =
    Format { block: 7, hole_map: 2, checksum: crc32c::crc32c_append, mutant: None };
const REPLICA: Name = (5, Version { epoch: 1, count: 1 });

fn create() -> MemoryFiles {
    let (mut files, (chunk, version)) = (MemoryFiles::new(SECTOR, &Image::new()), REPLICA);
    Job::Create { chunk, version, replaces: None, original: None }.run(&mut files, FORMAT).unwrap();
    files
}

fn write(offset: usize, data: &[u8]) -> Job {
    Job::Write {
        replica: REPLICA,
        writes: vec![(offset as u64, data.to_vec().into())],
        mutations: 1,
    }
}

fn read(files: &mut MemoryFiles, offset: usize, length: usize) -> Result<Vec<u8>, Fault> {
    let job = Job::Read { replica: REPLICA, offset: offset as u64, length: length as u32 };
    let Done::Read(bytes) = job.run(files, FORMAT)? else { panic!("A read returns bytes.") };
    Ok(bytes.into())
}

/// Cuts the power within random writes. Returns a seed after which the replica has neither its old
/// nor its new bytes.
fn find_torn_write(mutant: Option<Mutant>) -> Option<u64> {
    (0..150).find(|seed| {
        let (mut random, mut files, mut old) = (Random::new(*seed), create(), Vec::new());
        (1..=8).any(|letter| {
            let (offset, length) = (random.below(old.len() as u64 + 40), 1 + random.below(40));
            let (range, mut new) = (offset as usize..(offset + length) as usize, old.clone());
            new.resize(new.len().max(range.end), 0);
            new[range.clone()].fill(letter);
            files.plan_power_cut(random.below(5) as u32, *seed);
            write(range.start, &new[range]).run(&mut files, Format { mutant, ..FORMAT }).unwrap();
            let cut = files.take_power_cut();
            let may_be_old = cut.is_some();
            files = MemoryFiles::new(SECTOR, &cut.unwrap_or_else(|| files.durable()));
            let Ok(found) = read(&mut files, 0, 1000) else { return true };
            let is_whole = found == new || (may_be_old && found == old);
            old = found;
            !is_whole
        })
    })
}

#[test]
fn a_power_cut_leaves_the_old_or_the_new_bytes() {
    assert_eq!(find_torn_write(None), None);
    assert!(find_torn_write(Some(Mutant::NoJournal)).is_some());
    assert!(find_torn_write(Some(Mutant::NoSync)).is_some());
}

#[test]
fn every_range_is_read() {
    let (mut files, bytes) = (create(), Vec::from_iter(0..23));
    write(0, &bytes).run(&mut files, FORMAT).unwrap();
    for (offset, length) in (0..26).flat_map(|offset| (0..26).map(move |it| (offset, it))) {
        let expected = &bytes[offset.min(23)..(offset + length).min(23)];
        assert_eq!(read(&mut files, offset, length).unwrap(), expected);
    }
}

#[test]
fn every_flipped_bit_and_every_lost_tail_is_noticed_even_after_further_writes() {
    let (mut files, name) = (create(), file_name(REPLICA.0, Some(REPLICA.1)));
    write(0, &[1; 17]).run(&mut files, FORMAT).unwrap();
    let stored = files.read(&name, 0, 1000).unwrap();
    let flipped = (0..stored.len() * 8).map(|bit| {
        let mut bytes = stored.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        bytes
    });
    for bytes in flipped.chain((0..stored.len()).map(|length| stored[..length].to_vec())) {
        let mut files = MemoryFiles::new(SECTOR, &Image::from([(name.clone(), bytes)]));
        for job in [write(17, &[2; 9]), write(8, &[3])] {
            _ = job.run(&mut files, FORMAT);
            assert!(matches!(read(&mut files, 0, 100), Err(Fault::Damaged(_))));
        }
    }
}

#[test]
fn a_full_disk_leaves_the_replica_sound() {
    let mut files = create();
    write(0, b"kept").run(&mut files, FORMAT).unwrap();
    files.is_full = true;
    for job in [write(4, b"more"), write(0, b"lost")] {
        assert_eq!(job.run(&mut files, FORMAT), Err(Fault::Full));
        assert_eq!(read(&mut files, 0, 100).unwrap(), b"kept");
    }
}

#[test]
fn a_hole_is_not_written_and_stays_one_in_a_copy() {
    let (mut files, version) = (create(), REPLICA.1);
    for (offset, data) in [(0, b"a"), (70, b"z"), (36, b"m")] {
        write(offset, data).run(&mut files, FORMAT).unwrap();
    }
    let data = read(&mut files, 0, 100).unwrap();
    assert_eq!(data, [&b"a"[..], &[0; 35], b"m", &[0; 33], b"z"].concat());
    let jobs = [
        Job::Create { chunk: 6, version, replaces: None, original: Some(REPLICA) },
        Job::Receive { chunk: 7, offset: 0, data: data.into() },
        Job::Install { chunk: 7, version, replaces: None },
    ];
    jobs.into_iter().for_each(|job| _ = job.run(&mut files, FORMAT).unwrap());
    for chunk in 5..=7 {
        let stored = files.read(&file_name(chunk, Some(version)), SECTOR as u64, 1000).unwrap();
        let written = stored.chunks(7 + 4).filter(|block| block.iter().any(|byte| *byte != 0));
        assert_eq!(written.count(), 3, "c{chunk}");
    }
}

#[test]
fn a_block_that_the_disk_has_wiped_is_no_hole() {
    let (mut files, name) = (create(), file_name(REPLICA.0, Some(REPLICA.1)));
    for offset in [21, 8] {
        write(offset, b"x").run(&mut files, FORMAT).unwrap();
    }
    files.write(&name, SECTOR as u64, &[0; 33]).unwrap();
    assert_eq!(read(&mut files, 0, 7).unwrap(), [0; 7]);
    assert!(matches!(read(&mut files, 7, 7), Err(Fault::Damaged(_))));
}

#[test]
fn a_listing_keeps_the_latest_version_and_other_files() {
    let (old, new) = (Version { epoch: 1, count: 9 }, Version { epoch: 2, count: 1 });
    let ours = [Some(old), Some(new), None].map(|version| file_name(5, version));
    let names = ours.iter().cloned().chain(["05/notes.txt".into()]);
    let mut files = MemoryFiles::new(SECTOR, &names.map(|name| (name, Vec::new())).collect());
    assert_eq!(Job::List.run(&mut files, FORMAT), Ok(Done::Listed(vec![(5, new)])));
    assert_eq!(files.list().unwrap(), [ours[1].as_str(), "05/notes.txt"]);
}

#[test]
fn a_copy_that_has_lost_a_piece_takes_no_further_one() {
    let receive = |offset| Job::Receive { chunk: 1, offset, data: "abc".into() };
    let mut files = MemoryFiles::new(SECTOR, &Image::new());
    receive(0).run(&mut files, FORMAT).unwrap();
    assert!(matches!(receive(6).run(&mut files, FORMAT), Err(Fault::Damaged(_))));
}
