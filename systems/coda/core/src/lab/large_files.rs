//! The life of a file of several whole pieces, on a volume of its own. Each step of a run copies
//! its disks, so the files of its clients must stay small.

use bytes::Bytes;
use replica::Machine;

use super::VOLUME;
use super::site::{ACCESS, Site};
use crate::Volume;
use crate::object::{Kind, Link, MAX_TARGET_BYTES, PIECE_BYTES};
use crate::server::{Request, Response};
use crate::transaction::PART_BYTES;
use crate::venus::{Error, OpenMode, Settings};
use crate::version::Id;
use crate::volume::Policy;

/// Writes a file, changes it in place, downloads it piece by piece, and removes it.
/// Symbolic links beside it fill several parts of its transaction and of a checkpoint.
pub fn check(seed: u64) -> Result<(), Error> {
    let mut site = Site::new(Policy::default(), seed);
    let more = [0, 1, site.random.below(PIECE_BYTES), PIECE_BYTES][seed as usize % 4];
    let mut bytes = vec![0; (PIECE_BYTES + more) as usize];
    bytes.iter_mut().step_by(999).for_each(|byte| *byte = site.random.bits() as u8);
    let settings = Settings::new(8 * PIECE_BYTES);
    let (mut writer, link) = (site.mount(settings)?, Link::new(Id::ROOT, b"large"));
    let id = writer.create(link.clone(), Kind::File, ACCESS, 0)?;
    let target = Kind::Symlink(vec![b'x'; MAX_TARGET_BYTES].into());
    for number in 0..PART_BYTES / MAX_TARGET_BYTES + 2 {
        writer.create(
            Link::new(Id::ROOT, number.to_string().as_bytes()),
            target.clone(),
            ACCESS,
            0,
        )?;
    }
    for length in [bytes.len(), 1] {
        bytes[0] ^= 1;
        writer.open(id, OpenMode::Write, 0)?;
        writer.write(id, Some(0), &bytes[..length], 0)?;
        writer.close(id, OpenMode::Write)?;
        site.sync(&mut writer)?;
    }
    site.volume = restart(&site.volume)?;
    let mut reader = site.mount(settings)?;
    let blob = reader.names().get(id).and_then(|it| it.contents.blob()).ok_or(Error::NotFound)?;
    let mut download = reader.begin_download(id, blob)?;
    while let Some(piece) = download.next_piece() {
        let Response::Piece(part) = site.ask(&Request::Download(VOLUME, piece))? else {
            return Err(Error::NotCached(blob));
        };
        download.add(reader.files_mut(), &part)?;
    }
    reader.end_download(download)?;
    reader.open(id, OpenMode::Read, 0)?;
    if reader.read(id, 0, usize::MAX)? != bytes || blob.checksum != crc32c::crc32c(&bytes) {
        return Err(Error::Disk("it arrives with other bytes".into()));
    }
    writer.remove(&link, false, 0)?;
    site.sync(&mut writer)?;
    site.check_empty()
}

/// Recovers a volume from a checkpoint, which has several parts.
fn restart(volume: &Volume) -> Result<Volume, Error> {
    let (mut copy, mut next) = (Volume::default(), Some(Bytes::new()));
    while let Some((part, after)) = next.map(|place| volume.part(&place)) {
        copy.add_part(part);
        next = after;
    }
    if !copy.names().rows.from(&[]).eq(volume.names().rows.from(&[])) {
        return Err(Error::Disk("a checkpoint loses rows".into()));
    }
    Ok(copy)
}
