//! Several disks below one chunkserver.

use files::{Files, Image, MemoryFiles, Space};
use gfs::Version;
use gfs::disk::{DiskArray, Done, Fault, Format, Health, Job, PROBE, probe};

const FORMAT: Format = Format { block: 3, hole_map: 0, checksum: |sum, _| sum, mutant: None };
const VERSION: Version = Version { epoch: 1, count: 1 };
const RESERVE: u64 = 100;

struct Computer {
    array: DiskArray,
    disks: Vec<MemoryFiles>,
}

impl Computer {
    fn new(free: &[u64]) -> Computer {
        let mut array = DiskArray::new(free.iter().map(|_| true), RESERVE);
        for (disk, free) in free.iter().enumerate() {
            let space = Space { capacity: 1000, free: *free };
            array.note_probe(disk, Health::Suspect, (space, Health::Sound));
        }
        Computer { array, disks: vec![MemoryFiles::new(512, &Image::new()); free.len()] }
    }

    fn run(&mut self, job: Job) -> Result<Done, Fault> {
        let disk = self.array.begin(1, &job)?;
        let result = job.run(&mut self.disks[disk], FORMAT);
        assert!(self.array.finish(1, &result));
        result
    }

    fn create(&mut self, chunk: u64) {
        self.run(Job::Create { chunk, version: VERSION, replaces: None, original: None }).unwrap();
    }

    fn counts(&self) -> Vec<usize> {
        self.disks.iter().map(|disk| disk.list().unwrap().len()).collect()
    }
}

fn write(chunk: u64, data: &'static str) -> Job {
    Job::Write { replica: (chunk, VERSION), writes: vec![(0, data.into())], mutations: 1 }
}

fn read(chunk: u64) -> Job {
    Job::Read { replica: (chunk, VERSION), offset: 0, length: 9 }
}

#[test]
fn disks_with_room_take_turns_and_each_keeps_its_reserve() {
    let mut computer = Computer::new(&[900, 120, 700]);
    (1..=6).for_each(|chunk| computer.create(chunk));
    assert_eq!(computer.counts(), [3, 0, 3]);
    assert_eq!(computer.array.space(), Space { capacity: 3000, free: 800 + 20 + 600 + RESERVE });
    let almost_full = Space { capacity: 1000, free: RESERVE / 2 };
    computer.array.note_probe(0, Health::Sound, (almost_full, Health::Sound));
    assert_eq!(computer.run(write(1, "a")), Ok(Done::Length(1)));
    assert_eq!(computer.run(write(2, "a")), Err(Fault::Full));
}

#[test]
fn a_failed_disk_loses_only_its_replicas_and_returns_no_older_one() {
    let mut computer = Computer::new(&[900, 900]);
    (1..=4).for_each(|chunk| computer.create(chunk));
    computer.run(write(1, "old")).unwrap();
    assert_eq!(computer.array.begin(7, &read(3)), Ok(1));
    assert_eq!(computer.array.fail(1), [7]);
    assert!(!computer.array.finish(7, &Ok(Done::Length(0))));
    assert_eq!(
        computer.array.measure(),
        Done::Lost(vec![1, 3], Space { capacity: 1000, free: 900 })
    );
    assert_eq!(computer.run(read(1)), Err(Fault::lost_disk()));
    assert!(computer.run(read(2)).is_ok());

    computer.run(Job::Receive { chunk: 1, offset: 0, data: "new".into() }).unwrap();
    computer.run(Job::Install { chunk: 1, version: VERSION, replaces: Some(VERSION) }).unwrap();
    let mut restarted = Computer { disks: computer.disks, ..Computer::new(&[900, 900]) };
    let list = |disk: &mut MemoryFiles| match Job::List.run(disk, FORMAT) {
        Ok(Done::Listed(names)) => names,
        other => panic!("{other:?}"),
    };
    let listed = restarted.disks.iter_mut().map(list).collect();
    let all = restarted.array.merge(listed, &mut restarted.disks, FORMAT);
    assert_eq!(all, Done::Listed((1..=4).map(|chunk| (chunk, VERSION)).collect()));
    assert_eq!(restarted.run(read(1)), Ok(Done::Read("new".into())));
    assert_eq!(restarted.counts(), [3, 1]);
}

#[test]
fn a_probe_tells_a_full_disk_from_one_that_is_gone() {
    let mut disk = MemoryFiles::new(512, &Image::new());
    disk.is_full = true;
    let (space, health) = probe(&mut disk, Health::Suspect).unwrap();
    assert_eq!((space.free, health), (0, Health::Suspect));
    disk.is_full = false;
    assert_eq!(probe(&mut disk, Health::Suspect).unwrap().1, Health::Sound);
    disk.remove(PROBE).unwrap();
    assert!(probe(&mut disk, Health::Sound).is_err());
}
