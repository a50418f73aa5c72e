//! A volume and its clients in one thread, with a small language for what programs do.

use std::cell::Cell;
use std::collections::BTreeMap;

use coda::interface::{BlobPair, Command, Founding};
use coda::object::{Access, Blob, Kind, Link, Piece};
use coda::server::{Request, Response};
use coda::transaction::TransactionId;
use coda::venus::{AttributeChange, Error, Goal, OpenMode, Replacement, Settings, Step};
use coda::version::Id;
use coda::{Venus, Volume};
use files::{Image, MemoryFiles};
use replica::{Machine, Operation};

pub const ACCESS: Access = Access { mode: 0o644, owner: 0, group: 0 };

/// The process that reads files.
pub const READER: u32 = 7;

pub type Client = Venus<MemoryFiles>;

#[derive(Default)]
pub struct Servers {
    pub volume: Volume,
    pub gfs: BTreeMap<Piece, Vec<u8>>,
    pub time: u64,
    /// The bytes of all layers that clients have fetched.
    pub fetched: Cell<usize>,
}

impl Servers {
    pub fn client(&mut self) -> Client {
        self.client_with(Settings::new(1 << 20))
    }

    pub fn client_with(&mut self, settings: Settings) -> Client {
        let mut client = Venus::recover(MemoryFiles::new(512, &Image::new()), settings).unwrap();
        self.sync(&mut client).unwrap();
        client
    }

    pub fn sync(&mut self, client: &mut Client) -> Result<(), Error> {
        client.doubt();
        while self.step(client)? {}
        Ok(())
    }

    /// Takes the steps of a client before its merge. Returns the fields of that command.
    pub fn stage(&mut self, client: &mut Client) -> (TransactionId, Vec<(BlobPair, bool)>) {
        loop {
            match client.clone().step(true).unwrap() {
                Step::Call(Operation::Update(Command::Merge { id, comparisons })) => {
                    return (id, comparisons);
                }
                _ => assert!(self.step(client).unwrap()),
            }
        }
    }

    /// Takes one step of a client. Returns whether there was one.
    pub fn step(&mut self, client: &mut Client) -> Result<bool, Error> {
        let reply = match client.step(true)? {
            Step::Wait if client.holds_pull() => {
                let awaited = client.awaited().next();
                match awaited {
                    Some((id, blob)) => self.fetch(client, id, blob)?,
                    None => _ = client.resume_pull()?,
                }
                return Ok(true);
            }
            Step::Compare(_, pairs) => {
                let [one, other] = pairs[0].map(|blob| blob.pieces().map(|it| &self.gfs[&it]));
                client.note_compared(pairs[0], one.eq(other));
                return Ok(true);
            }
            Step::Wait => return Ok(false),
            Step::Sync => return client.sync().map(|()| true),
            Step::Upload(_, pieces) => {
                self.gfs.insert(pieces[0], client.read_piece(pieces[0])?);
                client.note_uploaded(pieces[0]);
                return Ok(true);
            }
            Step::Register => self
                .volume
                .apply(Command::Register(Founding { volume: 7, access: ACCESS, now: 0 }), 0),
            Step::Call(Operation::Update(command)) => self.volume.apply(command, self.time),
            Step::Call(Operation::Read(query) | Operation::LocalRead(query)) => {
                self.volume.query(&query)
            }
        };
        client.receive(reply).map(|_| true)
    }

    /// Returns every path of the volume, with the contents of a file, and `!` for each conflict.
    pub fn describe(&self) -> String {
        let (names, mut paths) = (self.volume.names(), Vec::new());
        names.check().unwrap();
        for object in names.objects() {
            let pieces = object.contents.blob().into_iter().flat_map(|it| it.pieces());
            let text = String::from_iter(pieces.map(|it| self.gfs[&it].escape_ascii().to_string()));
            let end = if object.is_folder() { "/".into() } else { format!("={text}") };
            let flags = "!".repeat(object.conflicts.len());
            paths.extend(
                object
                    .links
                    .iter()
                    .map(|it| format!("{}{end}{flags}", names.path(it).escape_ascii())),
            );
        }
        paths.sort();
        paths.join(" ")
    }

    pub fn download(&self, client: &mut Client, path: &str) -> Result<(), Error> {
        let id = id(client, path);
        let blob = client.names().get(id).unwrap().contents.blob().unwrap();
        self.fetch(client, id, blob)
    }

    pub fn fetch_part(
        &self,
        client: &mut Client,
        id: Id,
        blob: Blob,
        goal: Goal,
    ) -> Result<(), Error> {
        let mut fetch = client.begin_fetch(id, blob, goal);
        let mut run = || {
            while let Some(request) = client.advance(&mut fetch)? {
                fetch.receive(match request {
                    Request::Call(Operation::Read(query)) => {
                        Response::Reply(self.volume.query(&query))
                    }
                    Request::DownloadLayer(_, layer) => {
                        self.fetched.set(self.fetched.get() + layer.size as usize);
                        Response::Piece(self.gfs[&layer.piece].clone().into())
                    }
                    other => panic!("{other:?}"),
                })?;
            }
            Ok(())
        };
        let result = run();
        client.end_fetch(fetch);
        result
    }

    fn fetch(&self, client: &mut Client, id: Id, blob: Blob) -> Result<(), Error> {
        if !client.is_small(&blob) {
            return self.fetch_part(client, id, blob, Goal::Whole);
        }
        let mut download = client.begin_download(id, blob)?;
        while let Some(piece) = download.next_piece() {
            download.add(client.files_mut(), &self.gfs[&piece])?;
        }
        client.end_download(download)
    }
}

pub fn id(client: &Client, path: &str) -> Id {
    client.names().resolve(path.as_bytes()).unwrap_or_else(|| panic!("{path} is missing"))
}

pub fn link(client: &Client, path: &str) -> Link {
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    Link::new(id(client, folder), name.as_bytes())
}

pub fn read(client: &mut Client, path: &str) -> Result<String, Error> {
    let id = id(client, path);
    client.open(id, OpenMode::Read, 0)?;
    client.note_reader(id, &READER);
    let bytes = client.read(id, 0, 1 << 20)?;
    client.close(id, OpenMode::Read).map(|_| String::from_utf8(bytes).unwrap())
}

/// Runs commands such as `mkdir d; write d/f text; mv d e`.
pub fn run(client: &mut Client, script: &str) -> Result<(), Error> {
    for command in script.split(';') {
        match Vec::from_iter(command.split_whitespace())[..] {
            [] => {}
            [verb @ ("write" | "append"), path, text] => {
                let link = link(client, path);
                let id = client
                    .lookup(&link)?
                    .map_or_else(|| client.create(link, Kind::File, ACCESS, 0), Ok)?;
                let mode = if verb == "write" { OpenMode::Truncate } else { OpenMode::Write };
                client.open(id, mode, 0)?;
                let written = client.write(id, None, text.as_bytes(), 0);
                client.close(id, mode).and(written)?;
            }
            ["mkdir", path] => _ = client.create(link(client, path), Kind::Folder, ACCESS, 0)?,
            [verb @ ("rm" | "rmdir"), path] => {
                client.remove(&link(client, path), verb == "rmdir", 0)?
            }
            ["mv", from, to] => {
                client.rename(&link(client, from), &link(client, to), Replacement::Replace, 0)?
            }
            ["ln", from, to] => client.link(id(client, from), link(client, to), 0)?,
            ["chmod", path, mode] => {
                let change = AttributeChange {
                    mode: u16::from_str_radix(mode, 8).ok(),
                    ..Default::default()
                };
                client.set_attributes(id(client, path), change, 0)?;
            }
            ["touch", path, time] => {
                let change = AttributeChange { modified: time.parse().ok(), ..Default::default() };
                client.set_attributes(id(client, path), change, 0)?;
            }
            ["tag", path, name, value] => {
                client.set_xattr(id(client, path), name.as_bytes(), Some(value.as_bytes()), 0)?
            }
            ["untag", path, name] => {
                client.set_xattr(id(client, path), name.as_bytes(), None, 0)?
            }
            ["create", path] => _ = client.create(link(client, path), Kind::File, ACCESS, 0)?,
            ["symlink", path, target] => {
                let kind = Kind::Symlink(target.to_string().into());
                client.create(link(client, path), kind, ACCESS, 0)?;
            }
            _ => panic!("{command} is no command"),
        }
    }
    Ok(())
}

/// Returns servers with `d/ d/g=g e/ f=f`, the client that has written that, and another one.
pub fn two_clients() -> (Servers, Client, Client) {
    let mut servers = Servers::default();
    servers.volume.apply(Command::Upgrade, 0);
    let mut earlier = servers.client();
    run(&mut earlier, "mkdir d; mkdir e; write d/g g; write f f").unwrap();
    servers.sync(&mut earlier).unwrap();
    let later = servers.client();
    (servers, earlier, later)
}
