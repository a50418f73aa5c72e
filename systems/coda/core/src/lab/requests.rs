//! The requests of random runs.

use model::{Random, named};

use super::interface::{COLLIDING, COMMON, Request};
use crate::conflict::Side;
use crate::object::{Access, Kind};

/// The paths. They are few, so that clients meet. `@N` and `%N` stand for objects that exist.
const FILES: &[&str] = &["f", "f", "g", "d/f", "d/g", "e/f", "%0/f", "%2/f", "@0", "@1", "@2"];
const FOLDERS: &[&str] = &["d", "e", "g", "d/e", "e/d", "%0/d", "%1/e", "%2/d", "%3/e"];
const EXISTING_FOLDERS: &[&str] = &["%0", "%1", "%2", "%3", "%4"];

const MODES: &[u16] = &[0o700, 0o700, 0o702, 0o750, 0o750, 0o755, 0o2755];

named! {
    /// The kind of requests that a run makes most. Rare conflicts need several of one kind.
    pub enum Focus {
        /// All kinds alike.
        Everything,
        /// Directories are made, moved and removed.
        Directories,
        /// Programs keep one file open.
        Handles,
        /// Files are hoarded, and move with their directories.
        Hoard,
        /// Clients make equal files, and give them further names.
        Twins,
        /// Trees of several levels are written, and removed as a whole.
        Trees,
    }
}

exhibit::words!(Focus);

/// Draws a request, which may write this number.
pub fn draw(focus: Focus, number: u64, random: &mut Random) -> Request {
    let kind = match random.below(16) {
        0..9 if focus != Focus::Everything => focus,
        0..2 => Focus::Directories,
        2..6 => Focus::Handles,
        6 | 7 => Focus::Hoard,
        8 => Focus::Twins,
        9..12 => return draw_event(number, random),
        _ => Focus::Everything,
    };
    match kind {
        Focus::Everything => draw_for_file(number, random),
        Focus::Directories => draw_for_directory(random),
        Focus::Handles => draw_for_handle(number, random),
        Focus::Hoard => draw_for_hoard(number, random),
        Focus::Twins => draw_twin(random),
        Focus::Trees => draw_for_tree(number, random),
    }
}

/// Draws a step of a user, or of the machine.
fn draw_event(number: u64, random: &mut Random) -> Request {
    match random.below(21) {
        0..3 => Request::Repair(pick(&[None, Some(Side::Earlier), Some(Side::Later)], random)),
        3 => Request::MergeFolders,
        4..8 => Request::Disconnect,
        8 => Request::Fsync,
        9 | 10 => {
            let request = Box::new(draw_for_file(number, random));
            Request::DuringSync { request, is_early: random.chance(1, 2) }
        }
        11 | 12 => Request::OnFullDisk(Box::new(draw_for_file(number, random))),
        13 | 14 => Request::Kill { syncs: random.below(6) as u32, seed: random.below(1000) },
        15 => Request::Rot(random.below(1000)),
        _ => Request::PowerCut {
            syncs: random.below(8).saturating_sub(2) as u32,
            seed: random.below(1000),
        },
    }
}

fn draw_for_file(number: u64, random: &mut Random) -> Request {
    let (file, other) = (path(FILES, random), path(FILES, random));
    let any = if random.chance(1, 3) { path(EXISTING_FOLDERS, random) } else { file.clone() };
    match random.below(43) {
        40.. => tag(any, random),
        0..7 => Request::Write(file, number),
        32 | 33 => Request::Edit(file, number),
        34 => Request::Install(file, number),
        35 => Request::Chmod(file, pick(MODES, random)),
        36 => Request::Write("~255".into(), number),
        37 | 38 => Request::AppendAndSave("!".into(), number),
        39 => Request::Read("f".into()),
        7 | 8 => Request::Save(file, number),
        9..12 => Request::Append(file, number),
        12 => Request::Patch(file, random.below(8), number),
        13 => Request::Resize(file, random.below(8)),
        14..17 => Request::Read(file),
        17..21 => Request::Remove(file),
        21..24 => Request::Move(file, other),
        24 => Request::Move(file, "f".into()),
        25 => Request::MoveToNew(any, other),
        26 => Request::Exchange(any, other),
        27 => Request::Link(any, other),
        28 => Request::Chmod(any, pick(MODES, random)),
        29 => Request::Chown(any, random.below(2) as u32, random.below(2) as u32),
        30 => Request::Touch(any, number as i64),
        _ => {
            let devices = [Kind::CharacterDevice(1), Kind::BlockDevice(2)];
            let kinds =
                [Kind::Symlink(other.into()), Kind::Pipe, Kind::Socket, pick(&devices, random)];
            Request::Mknod(file, pick(&kinds, random))
        }
    }
}

fn draw_for_directory(random: &mut Random) -> Request {
    let (old, new) = (path(EXISTING_FOLDERS, random), path(FOLDERS, random));
    let below = format!("{}/{}", path(EXISTING_FOLDERS, random), path(&["d", "e"], random));
    let (owner, group) = (random.below(2) as u32, random.below(2) as u32);
    let access = Access { mode: pick(MODES, random), owner, group };
    match random.below(21) {
        0 | 1 => Request::Mkdir(new),
        16..19 => Request::MkdirAs(path(&["g", "h", "d/e"], random), access),
        19 => Request::Chmod(old, access.mode),
        20 => Request::Mkdir(path(&["g", "g", "g/d", "g/d", "~256"], random)),
        2..4 => Request::Mkdir(below),
        4 | 5 => Request::Remove(old),
        6 => Request::Move("d".into(), "e/d".into()),
        7 => Request::Move("e".into(), "d/e".into()),
        8 => Request::Move(old, new),
        9..12 => Request::Move(old, below),
        _ => Request::MoveOut(old, below),
    }
}

fn draw_for_handle(number: u64, random: &mut Random) -> Request {
    let file = if random.chance(3, 4) { "f".into() } else { path(FILES, random) };
    match random.below(56) {
        0..4 => Request::Open(file),
        32 | 33 => Request::Modify(file, random.below(3)),
        34 | 35 => Request::Install(file, number),
        36 => Request::Touch(file, number as i64),
        37 => Request::Unmount,
        38 | 39 => Request::Modify("!".into(), random.below(3)),
        40 | 41 => Request::Install("!".into(), number),
        42 => Request::Remove("!".into()),
        43 | 44 => Request::Read("f".into()),
        45 | 46 => Request::Append("!".into(), number),
        47 | 50 => Request::AppendAndSave("!".into(), number),
        51..54 => Request::ReadAndSave("!".into(), number),
        54 | 55 => Request::Rework(file, number),
        48 => Request::Save("!".into(), number),
        49 => Request::Patch("!".into(), 0, number),
        4..6 => Request::Redirect(file),
        6..9 => Request::Finish(number),
        9 => Request::Put(random.below(8), number),
        10 => Request::Cut(random.below(6)),
        11 => Request::Flush,
        12..17 => Request::View(file),
        17 if random.chance(1, 2) => Request::Stat(file),
        17 => Request::Release,
        18..21 => Request::RemoveOutdated,
        21..24 => Request::Read(file),
        24..27 => Request::Write(file, number),
        27 | 28 => Request::Save(file, number),
        29 => Request::Patch(file, 0, number),
        _ => Request::Move(path(FILES, random), file),
    }
}

fn draw_for_hoard(number: u64, random: &mut Random) -> Request {
    let file = path(&["f", "d/f", "e/f", "%2/f"], random);
    match random.below(16) {
        0..5 => Request::Hoard(path(&["f", "f", "d", "d", "e", ""], random)),
        5 if random.chance(1, 2) => Request::Unhoard,
        5 | 6 => Request::Mkdir(path(FOLDERS, random)),
        7..10 => Request::Move(path(EXISTING_FOLDERS, random), path(FOLDERS, random)),
        10 => Request::Append(file, number),
        _ => Request::Write(file, number),
    }
}

fn draw_twin(random: &mut Random) -> Request {
    let names = ["f", "g", "h", "d/f"];
    let (file, other) = (path(&names, random), path(&names, random));
    match random.below(16) {
        14.. => tag(file, random),
        0..4 => Request::Write(file, COMMON),
        10..13 => Request::Write("f".into(), pick(&COLLIDING, random)),
        13 => Request::Chmod(file, pick(MODES, random)),
        4..7 => Request::Link(file, other),
        _ => Request::Remove(file),
    }
}

fn draw_for_tree(number: u64, random: &mut Random) -> Request {
    match random.below(12) {
        0..7 => Request::Unpack(path(&["d/e/f", "d/e/f", "d/e/g", "d/e/d/f"], random), number),
        7..10 => Request::RemoveTree(path(&["d", "d", "d", "d/e"], random)),
        10 => Request::Move("f".into(), "d/e/f".into()),
        _ => Request::Disconnect,
    }
}

fn tag(path: String, random: &mut Random) -> Request {
    Request::Tag(path, pick(&[0, 0, 1], random), pick(&[None, Some(0), Some(1), Some(2)], random))
}

fn path(all: &[&str], random: &mut Random) -> String {
    pick(all, random).into()
}

fn pick<T: Clone>(all: &[T], random: &mut Random) -> T {
    all[random.below(all.len() as u64) as usize].clone()
}
