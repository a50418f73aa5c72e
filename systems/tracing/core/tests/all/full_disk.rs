//! The deletion of old segments on a full copy-on-write disk, where even overwriting needs room.

use dapper::TraceId;
use dapper::batch::Batch;
use dapper::draft::{Draft, export};
use dapper::question::Question;
use dapper::store::{Bounds, Store, file_name};
use files::{Error, Files, Image, MemoryFiles, Space};

const LARGE: Bounds = Bounds { disk_bytes: 1 << 20, segment_bytes: 2_000, index_bytes: u64::MAX };
const SMALL: Bounds = Bounds { disk_bytes: 4_000, ..LARGE };

/// The syncs of a start that deletes a few segments, at most.
const SYNCS: u32 = 30;

/// A disk that can only shrink while it is full. A snapshot keeps it full.
struct CopyOnWrite(MemoryFiles);

impl CopyOnWrite {
    fn check_room(&self) -> Result<(), Error> {
        if self.0.is_full { Err(Error::Full) } else { Ok(()) }
    }
}

impl Files for CopyOnWrite {
    fn list(&self) -> Result<Vec<String>, Error> {
        self.0.list()
    }

    fn create(&mut self, name: &str) -> Result<(), Error> {
        self.check_room().and_then(|()| self.0.create(name))
    }

    fn read(&self, name: &str, offset: u64, length: usize) -> Result<Vec<u8>, Error> {
        self.0.read(name, offset, length)
    }

    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), Error> {
        self.check_room().and_then(|()| self.0.write(name, offset, bytes))
    }

    fn truncate(&mut self, name: &str, length: u64) -> Result<(), Error> {
        self.0.truncate(name, length)
    }

    fn sync(&mut self, name: &str) -> Result<(), Error> {
        self.0.sync(name)
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), Error> {
        self.check_room().and_then(|()| self.0.rename(from, to))
    }

    fn remove(&mut self, name: &str) -> Result<(), Error> {
        self.0.remove(name)
    }

    fn sync_name(&mut self, name: &str) -> Result<(), Error> {
        self.0.sync_name(name)
    }

    fn space(&self) -> Result<Space, Error> {
        self.0.space()
    }
}

fn add(store: &mut Store, disk: &mut CopyOnWrite, trace: u128) {
    let batch = Batch::of(&export(&[Draft { trace, id: 1, ..Draft::default() }])).unwrap();
    store.append(disk, &batch.blocks).unwrap();
}

/// Returns a store that exceeds the small bounds, and its disk, which is full.
fn full_store() -> (Store, CopyOnWrite) {
    let mut disk = CopyOnWrite(MemoryFiles::new(512, &Image::new()));
    let mut store = Store::open(&mut disk, LARGE, None).unwrap();
    (1..=50).for_each(|trace| add(&mut store, &mut disk, trace));
    disk.0.is_full = true;
    (store, disk)
}

/// Returns the damaged bytes that a start reports.
fn damage(image: &Image) -> u64 {
    let store = Store::open(&mut MemoryFiles::new(512, image), LARGE, None).unwrap();
    store.index().totals().damaged
}

#[test]
fn a_segment_that_is_deleted_on_a_full_disk_is_no_loss_whenever_the_power_fails() {
    for syncs in 0..=SYNCS {
        let (before, mut disk) = full_store();
        disk.0.plan_power_cut(syncs, syncs.into());
        let mut store = Store::open(&mut disk, SMALL, None).unwrap();
        assert!(store.index().totals().bytes <= SMALL.disk_bytes);
        assert_eq!(damage(&disk.0.durable()), 0);
        let read = Question::Spans(TraceId(1)).answer(before.index(), &disk).unwrap();
        assert_eq!((read.bytes.len(), read.damaged), (0, 0));

        disk.0.is_full = false;
        add(&mut store, &mut disk, 51);
        match disk.0.take_power_cut() {
            Some(image) => assert_eq!(damage(&image), 0, "after {syncs} syncs"),
            None => return,
        }
    }
    panic!("The last syncs were not reached.");
}

#[test]
fn a_real_loss_is_still_reported_after_a_deletion_on_a_full_disk() {
    let (_, mut disk) = full_store();
    let mut store = Store::open(&mut disk, SMALL, None).unwrap();
    let without = |disk: &CopyOnWrite, segment| {
        let mut image = disk.0.durable();
        image.remove(&file_name(segment)).unwrap();
        image
    };
    let lost = store.index().segments().last().unwrap();
    assert_eq!(damage(&without(&disk, lost.number)), lost.totals.bytes);

    disk.0.is_full = false;
    add(&mut store, &mut disk, 51);
    let lost = store.index().segments().next().unwrap();
    assert_eq!(damage(&without(&disk, lost.number)), lost.totals.bytes);
}
