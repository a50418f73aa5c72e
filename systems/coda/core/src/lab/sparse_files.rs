//! Two clients that change one file of several pieces, on a volume of its own.
//!
//! The file has bytes only near the borders of its pieces, so it is cheap, and yet too large for a
//! tiny cache. The clients go offline and lose power, and the servers collect all garbage.
//! Every version must keep the bytes of a reference, and GFS must end up empty.

use std::collections::BTreeMap;

use files::MemoryFiles;

use super::site::{ACCESS, Client, SECTOR, Site};
use crate::object::{Blob, Kind, Link, PIECE_BYTES};
use crate::venus::{Error, Goal, OpenMode, Settings};
use crate::version::Id;
use crate::volume::Policy;
use crate::{Mutant, Venus};

const STEPS: usize = 80;

/// The number of pieces, and the distance from their borders up to which bytes are written.
const PIECES: u64 = 4;
const MARGIN: u64 = 8;

/// More downloads than any call needs.
const MAX_ATTEMPTS: usize = 12;

/// The contents of a file, as a local disk would have them.
#[derive(Clone, Default)]
struct Reference {
    size: u64,
    bytes: BTreeMap<u64, u8>,
}

struct Machine {
    client: Client,
    settings: Settings,
    is_online: bool,
    /// The contents of the open file.
    open: Option<Reference>,
    /// Whether the servers may have dropped its version before they heard that it is open.
    may_be_lost: bool,
}

struct Run {
    site: Site,
    file: Id,
    versions: BTreeMap<Blob, Reference>,
}

/// Runs the clients with the calls and faults that a seed chooses.
pub fn check(seed: u64, max_batch: usize, mutant: Option<Mutant>) -> Result<(), Error> {
    let mut site =
        Site::new(Policy { small_layer: 0, max_batch, mutant, ..Policy::default() }, seed);
    let mut machines = Vec::new();
    for _ in 0..2 {
        let limit = [16, 24, 1000][site.random.below(3) as usize];
        let journal_slack = site.random.below(2) << 20;
        let window = 8 * MARGIN;
        let settings =
            Settings { small_bytes: 0, window, journal_slack, max_batch, ..Settings::new(limit) };
        let client = site.mount(settings)?;
        machines.push(Machine {
            client,
            settings,
            is_online: true,
            open: None,
            may_be_lost: false,
        });
    }
    let file = machines[0].client.create(Link::new(Id::ROOT, b"f"), Kind::File, ACCESS, 0)?;
    machines
        .iter_mut()
        .try_for_each(|it| site.sync(&mut it.client).and_then(|()| it.client.sync()))?;
    let mut run = Run { site, file, versions: BTreeMap::new() };
    for _ in 0..STEPS {
        let machine = &mut machines[run.site.random.below(2) as usize];
        match run.step(machine) {
            Ok(()) | Err(Error::NoSpace) => {}
            Err(Error::NotCached(_) | Error::NotFetched(_) | Error::NotHeld)
                if !machine.is_online => {}
            Err(Error::Lost) if machine.may_be_lost => {}
            Err(error) => return Err(error),
        }
        machine.client.check_cache().map_err(Error::Disk)?;
    }
    for machine in &mut machines {
        run.close(machine)?;
        run.site.sync(&mut machine.client)?;
    }
    run.site.collect();
    run.check_and_remove_all()
}

impl Run {
    fn step(&mut self, machine: &mut Machine) -> Result<(), Error> {
        let choice = self.site.random.below(24);
        match choice {
            0 | 1 => machine.is_online = !machine.is_online,
            2 | 3 => self.site.collect(),
            4 => return self.cut_power(machine),
            5 if machine.is_online => return self.site.step(&mut machine.client).map(drop),
            5..8 if machine.is_online => return self.site.sync(&mut machine.client),
            8..11 => return self.close(machine),
            _ => {
                self.open(machine)?;
                return match choice {
                    11 => self.store(machine),
                    12 | 13 => self.compare(machine, self.file),
                    _ => self.edit(machine),
                };
            }
        }
        Ok(())
    }

    fn open(&mut self, machine: &mut Machine) -> Result<(), Error> {
        if machine.open.is_some() {
            return Ok(());
        }
        if machine.is_online {
            self.site.sync(&mut machine.client)?;
        }
        let file = self.file;
        machine.may_be_lost = !machine.is_online;
        self.insist(machine, file, |client| client.open(file, OpenMode::Write, 0))?;
        machine.open = Some(self.reference(&machine.client, file));
        if machine.is_online { self.site.sync(&mut machine.client) } else { Ok(()) }
    }

    fn edit(&mut self, machine: &mut Machine) -> Result<(), Error> {
        let (file, random) = (self.file, &mut self.site.random);
        let mut position = || {
            (random.below(PIECES) * PIECE_BYTES + random.below(MARGIN + 2)).saturating_sub(MARGIN)
        };
        let (start, other) = (position(), position());
        let bytes = Vec::from_iter((0..=random.below(MARGIN - 2)).map(|_| random.bits() as u8));
        let mut reference = machine.open.clone().expect("The file is open.");
        match random.below(12) {
            0 => {
                self.insist(machine, file, |client| client.truncate(file, start, 0))?;
                reference.size = start;
                reference.bytes.split_off(&start);
            }
            1 => {
                let range = start.min(other)..start.max(other);
                self.insist(machine, file, |client| client.punch_hole(file, range.clone(), 0))?;
                reference.bytes.retain(|offset, _| !range.contains(offset));
            }
            _ => {
                self.insist(machine, file, |client| client.write(file, Some(start), &bytes, 0))?;
                reference.size = reference.size.max(start + bytes.len() as u64);
                reference.bytes.extend((start..).zip(bytes));
            }
        }
        machine.open = Some(reference);
        Ok(())
    }

    fn store(&mut self, machine: &mut Machine) -> Result<(), Error> {
        machine.client.store(self.file)?;
        self.note_version(machine);
        Ok(())
    }

    fn close(&mut self, machine: &mut Machine) -> Result<(), Error> {
        if machine.open.is_some() {
            self.store(machine)?;
            machine.client.close(self.file, OpenMode::Write)?;
            machine.open = None;
        }
        Ok(())
    }

    fn cut_power(&mut self, machine: &mut Machine) -> Result<(), Error> {
        let mut files = machine.client.files().clone();
        if self.site.random.chance(1, 2) {
            files = MemoryFiles::new(SECTOR, &files.after_power_cut(&mut self.site.random));
        }
        machine.client = Venus::recover(files, machine.settings)?;
        machine.open = None;
        Ok(())
    }

    /// Compares an open file with its reference, around every border.
    fn compare(&mut self, machine: &mut Machine, id: Id) -> Result<(), Error> {
        let reference = machine.open.clone().expect("The file is open.");
        for border in (0..PIECES).map(|index| index * PIECE_BYTES) {
            for range in [border.saturating_sub(MARGIN)..border, border..border + MARGIN] {
                let length = range.clone().count();
                let read =
                    self.insist(machine, id, |client| client.read(id, range.start, length))?;
                let offsets = range.start..range.end.min(reference.size);
                if !offsets.map(|it| reference.bytes.get(&it).copied().unwrap_or(0)).eq(read) {
                    return Err(Error::Disk(format!("{id} has other bytes at {range:?}")));
                }
            }
        }
        Ok(())
    }

    /// Checks every file of the volume at a new client, and that nothing outlasts their removal.
    fn check_and_remove_all(&mut self) -> Result<(), Error> {
        let settings = Settings { small_bytes: 0, ..Settings::new(1000) };
        let client = self.site.mount(settings)?;
        let mut machine =
            Machine { client, settings, is_online: true, open: None, may_be_lost: false };
        for object in Vec::from_iter(machine.client.names().objects().filter(|it| !it.is_folder()))
        {
            let id = object.id;
            self.insist(&mut machine, id, |client| client.open(id, OpenMode::Read, 0))?;
            machine.open = Some(self.reference(&machine.client, id));
            self.compare(&mut machine, id)?;
            machine.client.close(id, OpenMode::Read)?;
            object.links.iter().try_for_each(|link| machine.client.remove(link, false, 0))?;
        }
        self.site.sync(&mut machine.client)?;
        self.site.check_empty()
    }

    /// Repeats a call after it has provided what that lacks, as a mount does.
    fn insist<T>(
        &mut self,
        machine: &mut Machine,
        id: Id,
        call: impl Fn(&mut Client) -> Result<T, Error>,
    ) -> Result<T, Error> {
        for _ in 0..MAX_ATTEMPTS {
            let client = &mut machine.client;
            let provided = match call(client) {
                Err(error) if !machine.is_online => return Err(error),
                Err(Error::NotCached(blob)) => self.site.fetch(client, id, blob, Goal::Opening),
                Err(Error::NotFetched(it)) => {
                    self.site.fetch(client, id, it.blob, Goal::Piece(it.index))
                }
                Err(Error::NotHeld) => self.site.sync(client),
                Err(Error::NoSpace) => Err(Error::NoSpace),
                result => return result,
            };
            if provided != Err(Error::NoSpace) {
                provided?;
                continue;
            }
            if !client.spill(id)? && client.is_clean() && client.are_holds_current() {
                return Err(Error::NoSpace);
            }
            self.note_version(machine);
            self.site.sync(&mut machine.client)?;
        }
        Err(Error::Disk("a call lacks something after every download".into()))
    }

    /// Notes the contents of the open file as those of its version, if it has just been stored.
    fn note_version(&mut self, machine: &Machine) {
        let blob = machine.client.names().get(self.file).and_then(|it| it.contents.blob());
        if let (Some(blob), Some(reference)) = (blob, &machine.open) {
            self.versions.entry(blob).or_insert_with(|| reference.clone());
        }
    }

    fn reference(&self, client: &Client, id: Id) -> Reference {
        let blob = client.attributes(id).and_then(|it| it.contents.blob());
        blob.map(|blob| self.versions[&blob].clone()).unwrap_or_default()
    }
}
