//! The operations on both file systems that only `hadoop fs` needs.

use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use gfs_client::{Client, FileStatus};

use crate::storage::modes::PERMISSION_BITS;
use crate::storage::{Location, Storage, if_present};

/// The attributes of a file or a directory.
#[derive(Clone)]
pub struct Attributes {
    pub is_directory: bool,
    /// Whether it is reached through a local symbolic link.
    pub is_link: bool,
    pub length: u64,
    pub permission: u16,
    pub has_acl: bool,
    pub replication: u8,
    pub block_size: u64,
    pub owner: String,
    pub group: String,
    /// Milliseconds since 1970.
    pub modified: u64,
}

impl Attributes {
    fn local(path: &Path) -> io::Result<Attributes> {
        let own = path.symlink_metadata()?;
        let file = path.metadata().unwrap_or_else(|_| own.clone());
        Ok(Attributes {
            is_directory: file.is_dir(),
            is_link: own.is_symlink(),
            length: if file.is_dir() { 0 } else { file.len() },
            permission: file.mode() as u16 & PERMISSION_BITS,
            has_acl: false,
            replication: 1,
            block_size: file.blksize(),
            owner: file.uid().to_string(),
            group: file.gid().to_string(),
            modified: (file.mtime() * 1000 + file.mtime_nsec() / 1_000_000).max(0) as u64,
        })
    }

    fn remote(file: FileStatus) -> Attributes {
        Attributes {
            is_directory: file.is_directory(),
            is_link: false,
            length: file.length,
            permission: file.permission,
            has_acl: file.has_acl,
            replication: file.replication,
            block_size: file.chunk_size,
            owner: file.owner,
            group: file.group,
            modified: file.modification_time,
        }
    }
}

pub fn attributes(storage: &Storage, at: &Location) -> io::Result<Option<Attributes>> {
    let remote = |client: &Client, path: &str| client.status(path).map(Attributes::remote);
    if_present(storage.at(at, Attributes::local, remote))
}

/// Returns the entries of a directory, sorted by name.
pub fn entries(storage: &Storage, at: &Location) -> io::Result<Vec<(String, Attributes)>> {
    let local = |path: &Path| {
        let entry = |name: String| Attributes::local(&path.join(&name)).map(|it| (name, it));
        storage.list(at)?.into_iter().map(entry).collect()
    };
    storage.at(at, local, |client, path| {
        let files = client.list(path)?.into_iter();
        Ok(files.map(|file| (file.name.clone(), Attributes::remote(file))).collect())
    })
}

/// Opens all of a file. A local one may be a pipe.
pub fn open(storage: &Storage, at: &Location) -> io::Result<Box<dyn Read>> {
    let local = |path: &Path| Ok(Box::new(File::open(path)?) as Box<dyn Read>);
    storage.at(at, local, |client, path| Ok(Box::new(client.open(path, ..)?)))
}

/// Renames a file atomically, and replaces the one at `to`.
pub fn replace(storage: &Storage, from: &Location, to: &Location) -> io::Result<()> {
    let local = |path: &Path| fs::rename(path, &to.path);
    storage.at(from, local, |client, path| client.replace(path, &to.path))
}

/// Appends to a file that exists, and makes that durable.
pub fn append(storage: &Storage, at: &Location, source: &mut dyn Read) -> io::Result<()> {
    if !at.is_in_gfs {
        let mut file = File::options().append(true).open(&at.path).map_err(|it| at.explain(it))?;
        return io::copy(source, &mut file).and_then(|_| file.sync_all());
    }
    let mut writer = storage.in_gfs(at, Client::append)?;
    io::copy(source, &mut writer)?;
    writer.close().map_err(|error| at.explain(error))
}

pub fn set_permission(storage: &Storage, at: &Location, permission: u16) -> io::Result<()> {
    let local = |path: &Path| fs::set_permissions(path, Permissions::from_mode(permission.into()));
    storage.at(at, local, |client, path| client.set_permission(path, permission))
}
