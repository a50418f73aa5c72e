//! The life of a file of several pieces, on a volume of its own. Each step of a run copies its
//! disks, so the files of its clients must stay small.

use bytes::Bytes;
use files::{Image, MemoryFiles};
use gfs_model::FileSystem;
use model::Random;
use replica::{Machine, Operation};

use super::server::FOLDER;
use super::{VOLUME, storage};
use crate::interface::{Command, Founding};
use crate::object::{Access, Kind, Link, MAX_TARGET_BYTES, PIECE_BYTES};
use crate::server::{self, Job, Outcome, Paths, Request, Response, Server};
use crate::transaction::PART_BYTES;
use crate::venus::{Error, OpenMode, Settings, Step};
use crate::version::Id;
use crate::{Venus, Volume};

/// More steps and attempts than any correct job or client needs.
const MAX_STEPS: usize = 200;

const ACCESS: Access = Access { mode: 0o755, owner: 0, group: 0 };

type Client = Venus<MemoryFiles>;

/// A server whose calls of GFS sometimes fail.
struct Servers {
    volume: Volume,
    files: FileSystem,
    server: Server,
    random: Random,
}

/// Writes a file, changes it in place, reads it at another client, and removes it. Symbolic links
/// beside it fill several parts of its transaction and of a checkpoint.
pub fn check(seed: u64) -> Result<(), Error> {
    let mut random = Random::new(seed);
    let size = PIECE_BYTES + [0, 1, random.below(PIECE_BYTES), PIECE_BYTES][seed as usize % 4];
    let mut bytes = vec![0; size as usize];
    bytes.iter_mut().step_by(999).for_each(|byte| *byte = random.bits() as u8);
    let (volume, files) = Default::default();
    let mut servers = Servers { volume, files, server: Server::new(Paths::new(FOLDER)), random };
    let (mut writer, link) = (servers.mount()?, Link::new(Id::ROOT, b"large"));
    let id = writer.create(link.clone(), Kind::File, ACCESS, 0)?;
    for written in [&bytes[..], &bytes[..1]] {
        writer.open(id, OpenMode::Write, 0)?;
        writer.write(id, Some(0), written, 0)?;
        writer.close(id, OpenMode::Write)?;
    }
    let target = Kind::Symlink(vec![b'x'; MAX_TARGET_BYTES].into());
    for number in 0..PART_BYTES / MAX_TARGET_BYTES + 2 {
        writer.create(
            Link::new(Id::ROOT, number.to_string().as_bytes()),
            target.clone(),
            ACCESS,
            0,
        )?;
    }
    servers.sync(&mut writer)?;
    servers.restart()?;
    let mut reader = servers.mount()?;
    let blob = reader.names().get(id).and_then(|it| it.contents.blob()).ok_or(Error::NotFound)?;
    let mut download = reader.begin_download(id, blob)?;
    while let Some(piece) = download.next_piece() {
        let Response::Piece(part) = servers.ask(&Request::Download(VOLUME, piece))? else {
            return Err(Error::NotCached(blob));
        };
        download.add(reader.files_mut(), &part)?;
    }
    reader.end_download(download)?;
    reader.open(id, OpenMode::Read, 0)?;
    if reader.read(id, 0, usize::MAX)? != bytes {
        return Err(Error::Disk("it arrives with other bytes".into()));
    }
    writer.remove(&link, false, 0)?;
    servers.sync(&mut writer)?;
    servers.collect_all()
}

impl Servers {
    fn mount(&mut self) -> Result<Client, Error> {
        let disk = MemoryFiles::new(512, &Image::new());
        let mut client = Venus::recover(disk, Settings::new(8 * PIECE_BYTES))?;
        self.sync(&mut client).map(|()| client)
    }

    fn sync(&mut self, client: &mut Client) -> Result<(), Error> {
        let founding = Founding { volume: VOLUME, access: ACCESS, now: 0 };
        for _ in 0..MAX_STEPS {
            let request = match client.step(true)? {
                Step::Wait | Step::Compare(..) => return Ok(()),
                Step::Sync => {
                    client.sync()?;
                    continue;
                }
                Step::Register => Request::Call(Operation::Update(Command::Register(founding))),
                Step::Call(operation) => Request::Call(operation),
                Step::Upload(id, pieces) => {
                    Request::Upload(id, pieces[0], Some(client.read_piece(pieces[0])?.into()))
                }
            };
            match (self.ask(&request)?, request) {
                (Response::Stored, Request::Upload(_, piece, _)) => client.note_uploaded(piece),
                (Response::Reply(reply), Request::Call(_)) => _ = client.receive(reply)?,
                _ => {}
            }
        }
        Err(Error::Disk("its reintegration does not end".into()))
    }

    /// Recovers the volume from a checkpoint, which has several parts.
    fn restart(&mut self) -> Result<(), Error> {
        let (mut copy, mut next) = (Volume::default(), Some(Bytes::new()));
        while let Some((part, after)) = next.map(|place| self.volume.part(&place)) {
            copy.add_part(part);
            next = after;
        }
        if !copy.names().rows.from(&[]).eq(self.volume.names().rows.from(&[])) {
            return Err(Error::Disk("a checkpoint loses rows".into()));
        }
        self.volume = copy;
        Ok(())
    }

    /// Lets all time pass, and checks that GFS is empty after a collection.
    fn collect_all(&mut self) -> Result<(), Error> {
        for _ in 0..MAX_STEPS {
            if let Some((time, command)) = self.volume.due() {
                self.volume.apply(command, time);
            } else if self.run(self.server.collect()).is_some() {
                break;
            }
        }
        match storage::list_files(&self.files, FOLDER).first() {
            Some(file) => Err(Error::Disk(format!("GFS keeps {file} after its removal"))),
            None => Ok(()),
        }
    }

    fn ask(&mut self, request: &Request) -> Result<Response, Error> {
        let mut nonces = 0..MAX_STEPS as u64;
        let response = nonces.find_map(|nonce| self.run(self.server.begin(request.clone(), nonce)));
        response.ok_or(Error::Disk("a request always fails".into()))
    }

    fn run(&mut self, (mut job, mut step): (Job, server::Step)) -> Option<Response> {
        for _ in 0..MAX_STEPS {
            let result = match step {
                server::Step::Respond(response) => return response.ok(),
                server::Step::AwaitVersion(_) => return None,
                server::Step::Files(call) if self.random.chance(1, 6) => {
                    Err(storage::fail(&mut self.files, call, &mut self.random))
                }
                server::Step::Files(call) => storage::execute(&mut self.files, call),
                server::Step::Volume(Operation::Update(command)) => {
                    Ok(Outcome::Reply(self.volume.apply(command, 0)))
                }
                server::Step::Volume(Operation::Read(query) | Operation::LocalRead(query)) => {
                    Ok(Outcome::Reply(self.volume.query(&query)))
                }
            };
            step = self.server.resume(&mut job, result);
        }
        None
    }
}
