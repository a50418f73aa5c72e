//! The two file systems: local folders, and GFS.

mod default_fs;
pub mod modes;

use std::fmt::{self, Display};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;

use gfs_beside::{GfsAccount, GfsFlags};
use gfs_client::{Client, CreateOptions, Error, Method, Request};
use node::atomic_file::sync_name;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};

pub use default_fs::DefaultFs;
use default_fs::{Home, split_scheme};
use modes::{OWNER_ALL, Umask};

/// The kind of an error after which the same operation may succeed, or may have taken effect.
pub const UNAVAILABLE: ErrorKind = ErrorKind::NetworkDown;

/// Permission bits. The last ones are those of the group and of all other users.
const OWNER_READ: u16 = 0o400;
const OTHERS_WRITE: u16 = 0o022;

/// An absolute path in one of the file systems. It does not end with a slash, so the root is empty.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Location {
    pub is_in_gfs: bool,
    pub path: String,
}

/// What is at a location.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Entry {
    File {
        length: u64,
        chunk_size: Option<u64>,
        identity: Identity,
    },
    Folder,
    /// A pipe, a socket or a device.
    Special,
}

/// What tells a file from all others, also after a rename: its number and, because a local file
/// system uses that again, its time of modification in seconds and nanoseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Identity(u64, i64, i64);

/// What becomes of a file that is deleted in GFS. A local one is gone in both cases.
#[derive(Clone, Copy)]
pub enum Deletion {
    /// It goes to the trash.
    Recoverable,
    Final,
}

/// Both file systems.
#[derive(Clone, Default)]
pub struct Storage {
    pub gfs: Option<Client>,
    /// Without it, local files get the umask of this process.
    umask: Option<Umask>,
}

/// A new file. Its errors name it.
pub struct NewFile(Location, Sink);

enum Sink {
    Local(File),
    Gfs(Box<gfs_client::Writer>),
}

impl Identity {
    fn local(file: &fs::Metadata) -> Identity {
        Identity(file.ino(), file.mtime(), file.mtime_nsec())
    }

    pub fn number(self) -> u64 {
        self.0
    }

    /// Returns whether they differ at most in the time of modification.
    pub fn has_number_of(self, other: Identity) -> bool {
        self.0 == other.0
    }
}

impl Location {
    /// Parses a local path, `file:///PATH`, or `gfs:///PATH`. `hdfs:///PATH` means the same.
    pub fn parse(text: &str) -> Result<Location, String> {
        let (is_in_gfs, path) = match split_scheme(text) {
            None => {
                let path = std::path::absolute(text).map_err(|it| format!("{text:?}: {it}"))?;
                (false, path.to_str().ok_or("the current directory is not UTF-8")?.to_string())
            }
            Some((scheme @ ("file" | "gfs" | "hdfs"), path))
                if path.starts_with("//") || !path.starts_with('/') =>
            {
                (scheme != "file", path.to_string())
            }
            Some(_) => {
                return Err(format!(
                    "{text} is neither a local path nor gfs:///PATH; --gfs names the nodes of GFS"
                ));
            }
        };
        let names = path.split('/').filter(|name| !["", "."].contains(name));
        Ok(Location { is_in_gfs, path: names.flat_map(|name| ["/", name]).collect() })
    }

    pub fn join(&self, name: impl Display) -> Location {
        Location { path: format!("{}/{name}", self.path), ..*self }
    }

    pub fn parent(&self) -> Location {
        Location { path: self.path.rsplit_once('/').unwrap_or_default().0.into(), ..*self }
    }

    pub fn name(&self) -> &str {
        self.path.rsplit_once('/').unwrap_or_default().1
    }

    /// Returns whether its name has an ending such as `.gz`, in any case, as Hadoop compares it.
    pub fn has_ending(&self, ending: &str) -> bool {
        self.name().to_ascii_lowercase().ends_with(ending)
    }

    /// Returns it as Hadoop shows it to programs.
    pub fn url(&self) -> String {
        format!("{}{}", if self.is_in_gfs { "gfs://" } else { "file:" }, self.full())
    }

    /// Returns an error that names this location.
    pub fn explain(&self, error: impl Into<io::Error>) -> io::Error {
        let error: io::Error = error.into();
        let kind = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(Error::Unavailable(_) | Error::Unknown(_)) => UNAVAILABLE,
            _ => error.kind(),
        };
        io::Error::new(kind, format!("{self}: {error}"))
    }

    fn full(&self) -> &str {
        if self.path.is_empty() { "/" } else { &self.path }
    }
}

impl Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_in_gfs { "gfs://" } else { "" }, self.full())
    }
}

impl Storage {
    /// Returns the local folders, and the GFS that the flags or else `usual` name.
    pub fn from_flags(flags: &GfsFlags, usual: GfsAccount) -> Result<Storage, String> {
        Ok(Storage { gfs: flags.client(usual)?, umask: None })
    }

    /// Returns the same file systems. Their new files and folders get this umask, if there is one.
    pub fn with_umask(&self, umask: Option<Umask>) -> Storage {
        let Some(bits) = umask.map(Umask::bits) else { return self.clone() };
        Storage { gfs: self.gfs.as_ref().map(|client| client.with_umask(bits)), umask }
    }

    /// Calls the function for the file system of a location.
    pub fn at<T>(
        &self,
        at: &Location,
        local: impl FnOnce(&Path) -> io::Result<T>,
        remote: impl FnOnce(&Client, &str) -> Result<T, Error>,
    ) -> io::Result<T> {
        let result = match (&self.gfs, at.is_in_gfs) {
            (_, false) => local(Path::new(at.full())),
            (Some(client), true) => remote(client, at.full()).map_err(io::Error::from),
            (None, true) => Err(io::Error::other("no GFS is known: name its nodes with --gfs")),
        };
        result.map_err(|error| at.explain(error))
    }

    pub fn in_gfs<T>(
        &self,
        at: &Location,
        remote: impl FnOnce(&Client, &str) -> Result<T, Error>,
    ) -> io::Result<T> {
        self.at(at, |_| Err(ErrorKind::Unsupported.into()), remote)
    }

    pub fn entry(&self, at: &Location) -> io::Result<Option<Entry>> {
        let local = |path: &Path| {
            fs::metadata(path).map(|it| match it.is_file() {
                true => Entry::File {
                    length: it.len(),
                    chunk_size: None,
                    identity: Identity::local(&it),
                },
                false if it.is_dir() => Entry::Folder,
                false => Entry::Special,
            })
        };
        let remote = |client: &Client, path: &str| {
            client.status(path).map(|it| match it.is_directory() {
                true => Entry::Folder,
                false => Entry::File {
                    length: it.length,
                    chunk_size: Some(it.chunk_size),
                    identity: Identity(it.file_id, 0, 0),
                },
            })
        };
        if_present(self.at(at, local, remote))
    }

    /// Returns the identity of the regular file at a location, if there is one.
    pub fn identity(&self, at: &Location) -> io::Result<Option<Identity>> {
        Ok(match self.entry(at)? {
            Some(Entry::File { identity, .. }) => Some(identity),
            _ => None,
        })
    }

    /// Returns the time of modification in milliseconds of a file in GFS.
    pub fn gfs_modification_time(&self, at: &Location) -> io::Result<u64> {
        self.in_gfs(at, |client, path| Ok(client.status(path)?.modification_time))
    }

    /// Returns the names in a folder, sorted.
    pub fn list(&self, at: &Location) -> io::Result<Vec<String>> {
        let local = |path: &Path| {
            let invalid = |name| io::Error::other(format!("the name {name:?} is not UTF-8"));
            fs::read_dir(path)?.map(|it| it?.file_name().into_string().map_err(invalid)).collect()
        };
        let mut names: Vec<String> = self.at(at, local, |client, path| {
            Ok(client.list(path)?.into_iter().map(|it| it.name).collect())
        })?;
        names.sort_unstable();
        Ok(names)
    }

    /// Returns the start of each chunk of a file, with the hosts that have it.
    pub fn hosts(&self, at: &Location, length: u64) -> io::Result<Vec<(u64, Vec<String>)>> {
        let remote = |client: &Client, path: &str| {
            let servers = client.servers()?;
            let hosts = |chunk: &gfs_client::Chunk| {
                let holders = servers.iter().filter(|it| chunk.servers.contains(&it.node));
                let addresses = holders.filter_map(|it| it.address.parse::<node::Address>().ok());
                let mut hosts = Vec::from_iter(addresses.map(|address| address.host));
                hosts.dedup();
                (chunk.start, hosts)
            };
            Ok(client.chunks(path, 0..length)?.iter().map(hosts).collect())
        };
        self.at(at, |_| Ok(Vec::new()), remote)
    }

    /// Opens a range of a file. The reader's errors do not name it.
    pub fn open(&self, at: &Location, range: Range<u64>) -> io::Result<Box<dyn Read + Send>> {
        let local = |path: &Path| {
            let mut file = File::open(path)?;
            file.seek(SeekFrom::Start(range.start))?;
            Ok(Box::new(file.take(range.end - range.start)) as Box<dyn Read + Send>)
        };
        self.at(at, local, |client, path| Ok(Box::new(client.open(path, range.clone())?)))
    }

    /// Creates a file that does not exist, in a folder that does.
    pub fn create(&self, at: &Location) -> io::Result<NewFile> {
        self.create_replicated(at, None)
    }

    /// Creates such a file, which in GFS may have another number of replicas than the default.
    pub fn create_replicated(&self, at: &Location, replication: Option<u8>) -> io::Result<NewFile> {
        let options = CreateOptions { needs_parent: true, replication, ..CreateOptions::default() };
        let remote =
            |client: &Client, path: &str| Ok(Sink::Gfs(client.create(path, options)?.into()));
        let local = |path: &Path| match self.umask {
            Some(umask) => umask.create_file(path).map(Sink::Local),
            None => File::create_new(path).map(Sink::Local),
        };
        let sink = self.at(at, local, remote)?;
        Ok(NewFile(at.clone(), sink))
    }

    /// Creates a folder and its parents.
    pub fn create_folder(&self, at: &Location) -> io::Result<()> {
        let local = |path: &Path| {
            let new = path.ancestors().take_while(|it| !it.exists()).count();
            match self.umask {
                Some(umask) => umask.create_directories(path)?,
                None => fs::create_dir_all(path)?,
            }
            path.ancestors().take(new).try_for_each(sync_name)
        };
        self.at(at, local, Client::mkdirs)
    }

    /// Gives a new file or folder to the owner of another, who could otherwise not read it under
    /// the umask. Only a superuser can. Any other creator shares a group or an ACL with that owner.
    pub fn hand_over(&self, at: &Location, owned: &Location) -> io::Result<()> {
        if self.umask.is_none() {
            return Ok(());
        }
        let local = |path: &Path| chown(path, Some(fs::metadata(owned.full())?.uid()), None);
        let remote = |client: &Client, path: &str| {
            let owner = client.status(owned.full())?.owner;
            let request = Request::new(Method::PUT, path, "SETOWNER").with("owner", owner);
            client.call(&request.repeatable()).map(drop)
        };
        match self.at(at, local, remote) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
            result => result,
        }
    }

    /// Creates a folder in GFS that only its owner may enter.
    pub fn create_private_folder(&self, at: &Location) -> io::Result<()> {
        self.in_gfs(at, |client, path| {
            client.mkdirs(path)?;
            client.set_permission(path, OWNER_ALL)
        })
    }

    /// Returns whether only its owner may write in a folder of GFS. With an ACL, the bits of the
    /// group are the most that any entry grants.
    pub fn is_written_by_owner_only(&self, at: &Location) -> io::Result<bool> {
        self.in_gfs(at, |client, path| Ok(client.status(path)?.permission & OTHERS_WRITE == 0))
    }

    /// Takes a snapshot of a file in GFS, unless that exists. Returns its length.
    pub fn snapshot(&self, from: &Location, to: &Location) -> io::Result<u64> {
        self.in_gfs(from, |client, path| {
            match client.clone_to(path, to.full()) {
                Err(error) if error.is_already_present() => {}
                cloned => cloned?,
            }
            let status = client.status(to.full())?;
            // Its new owner may have read the original as a member of a group.
            if status.permission & OWNER_READ == 0 {
                client.set_permission(to.full(), OWNER_READ)?;
            }
            Ok(status.length)
        })
    }

    /// Renames atomically. Returns false if the source is missing or the target exists.
    pub fn rename(&self, from: &Location, to: &Location) -> io::Result<bool> {
        let local = |path: &Path| {
            let target = Path::new(to.full());
            match renameat_with(CWD, path, CWD, target, RenameFlags::NOREPLACE) {
                // NFS lacks that flag. A plain rename replaces at most an empty folder.
                Err(Errno::INVAL) if target.try_exists()? => Err(ErrorKind::AlreadyExists.into()),
                Err(Errno::INVAL) => fs::rename(path, target),
                renamed => Ok(renamed?),
            }
        };
        match self.at(from, local, |client, path| client.rename(path, to.full())) {
            Err(it) if [ErrorKind::NotFound, ErrorKind::AlreadyExists].contains(&it.kind()) => {
                Ok(false)
            }
            renamed => renamed.map(|()| true),
        }
    }

    /// Makes the names in a folder durable, if it exists.
    pub fn sync_folder(&self, at: &Location) -> io::Result<()> {
        ignore_missing(self.at(at, |path| File::open(path)?.sync_all(), |_, _| Ok(())))
    }

    /// Removes a folder with its content, if it exists.
    pub fn remove(&self, at: &Location) -> io::Result<()> {
        let remote = |client: &Client, path: &str| client.purge(path, true).map(drop);
        ignore_missing(self.at(at, |path| fs::remove_dir_all(path), remote))
    }

    /// Deletes a file or a tree, if it exists. It follows no link.
    pub fn delete(&self, at: &Location, deletion: Deletion) -> io::Result<()> {
        let local = |path: &Path| match path.symlink_metadata()?.is_dir() {
            true => fs::remove_dir_all(path),
            false => fs::remove_file(path),
        };
        ignore_missing(self.at(at, local, |client, path| match deletion {
            Deletion::Recoverable => client.delete(path, true).map(drop),
            Deletion::Final => client.purge(path, true).map(drop),
        }))
    }
}

impl Home for Storage {
    fn home(&self) -> io::Result<String> {
        let root = Location { is_in_gfs: true, path: String::new() };
        let request = Request::new(Method::GET, "/", "GETHOMEDIRECTORY");
        let reply = self.in_gfs(&root, |client, _| client.call(&request))?;
        reply["Path"].as_str().map(String::from).ok_or_else(|| root.explain(ErrorKind::InvalidData))
    }

    fn has_node(&self, address: &str) -> bool {
        self.gfs.iter().flat_map(|client| &client.config().nodes).any(|node| node == address)
    }
}

impl NewFile {
    /// Makes the file durable.
    pub fn close(self) -> io::Result<()> {
        let NewFile(at, sink) = self;
        let closed = match sink {
            Sink::Local(file) => file.sync_all().and_then(|()| sync_name(Path::new(&at.path))),
            Sink::Gfs(writer) => writer.close().map_err(io::Error::from),
        };
        closed.map_err(|error| at.explain(error))
    }
}

impl Write for NewFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = match &mut self.1 {
            Sink::Local(file) => file.write(bytes),
            Sink::Gfs(writer) => writer.write(bytes),
        };
        written.map_err(|error| self.0.explain(error))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(it) if [ErrorKind::NotFound, ErrorKind::NotADirectory].contains(&it.kind()) => Ok(None),
        found => found.map(Some),
    }
}

fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
