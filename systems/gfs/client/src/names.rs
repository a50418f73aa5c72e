//! The operations on names and attributes, which the master serves.

use std::ops::Range;

use crate::client::{Client, extract};
use crate::error::Error;
use crate::request::{Method, Request};
use crate::status::{Acl, Chunk, Deleted, FileStatus, Summary};

impl Client {
    /// Returns the attributes of a file or a directory.
    pub fn status(&self, path: &str) -> Result<FileStatus, Error> {
        self.fetch(&Request::new(Method::GET, path, "GETFILESTATUS"), "/FileStatus")
    }

    /// Returns whether a path exists.
    pub fn exists(&self, path: &str) -> Result<bool, Error> {
        match self.status(path) {
            Err(error) if error.is_not_found() => Ok(false),
            status => status.map(|_| true),
        }
    }

    /// Returns the entries of a directory in the order of their names. For a file it returns that
    /// file, with an empty name. A long listing takes several requests, and so is not atomic.
    pub fn list(&self, path: &str) -> Result<Vec<FileStatus>, Error> {
        let mut entries: Vec<FileStatus> = Vec::new();
        loop {
            let request = Request::new(Method::GET, path, "LISTSTATUS_BATCH");
            let after = entries.last().map(|last| &last.name);
            let mut response = self.call(&request.with_some("startAfter", after))?;
            let pointer = "/DirectoryListing/partialListing/FileStatuses/FileStatus";
            let batch: Vec<FileStatus> = extract(&mut response, pointer)?;
            let remaining: u64 = extract(&mut response, "/DirectoryListing/remainingEntries")?;
            let is_last = remaining == 0 || batch.is_empty();
            entries.extend(batch);
            if is_last {
                return Ok(entries);
            }
        }
    }

    /// Returns the totals of a tree.
    pub fn summary(&self, path: &str) -> Result<Summary, Error> {
        self.fetch(&Request::new(Method::GET, path, "GETCONTENTSUMMARY"), "/ContentSummary")
    }

    /// Creates a directory and its parents, unless they exist.
    pub fn mkdirs(&self, path: &str) -> Result<(), Error> {
        let request = Request::new(Method::PUT, path, "MKDIRS").repeatable();
        self.call(&self.add_mode(request, 0o777)).map(drop)
    }

    /// Renames a file or a tree atomically. `to` must not exist, and its parent must.
    pub fn rename(&self, from: &str, to: &str) -> Result<(), Error> {
        self.rename_with(from, to, "NONE")
    }

    /// Renames atomically, and replaces the file or the empty directory at `to` if there is one.
    pub fn replace(&self, from: &str, to: &str) -> Result<(), Error> {
        self.rename_with(from, to, "OVERWRITE")
    }

    /// Deletes a file or an empty directory, or any tree if `is_recursive`. The cluster keeps it
    /// for three days. Returns whether the path existed.
    pub fn delete(&self, path: &str, is_recursive: bool) -> Result<bool, Error> {
        let request = Request::new(Method::DELETE, path, "DELETE");
        self.fetch(&request.with("recursive", is_recursive), "/boolean")
    }

    /// Deletes like [`Client::delete`], but for good, and frees the space at once.
    pub fn purge(&self, path: &str, is_recursive: bool) -> Result<bool, Error> {
        let request = Request::new(Method::DELETE, path, "DELETE").with("purge", true);
        self.fetch(&request.with("recursive", is_recursive), "/boolean")
    }

    /// Returns what this user has deleted at or below a path, and is still kept.
    pub fn list_deleted(&self, path: &str) -> Result<Vec<Deleted>, Error> {
        let mut all: Vec<Deleted> = Vec::new();
        loop {
            let request = Request::new(Method::GET, path, "LISTDELETED");
            let request = request.with_some("startafter", all.last().map(|last| last.id));
            match self.fetch::<Vec<Deleted>>(&request, "/Deleted") {
                Ok(batch) if batch.is_empty() => return Ok(all),
                Ok(batch) => all.extend(batch),
                // The last entry was purged or restored meanwhile. Go on from the one before it.
                Err(error) if error.is_not_found() && !all.is_empty() => _ = all.pop(),
                // A node before log format 5 says so only in words.
                Err(Error::Refused { message, .. })
                    if message.contains("is not kept") && !all.is_empty() =>
                {
                    all.pop();
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Frees what was deleted at or below a path.
    pub fn purge_deleted(&self, path: &str) -> Result<(), Error> {
        self.call(&Request::new(Method::DELETE, path, "PURGE")).map(drop)
    }

    /// Restores what was last deleted at a path, or the entry `id` of [`Client::list_deleted`]. It
    /// gets its old path, unless `to` names another.
    pub fn undelete(&self, path: &str, id: Option<u64>, to: Option<&str>) -> Result<(), Error> {
        let request = Request::new(Method::PUT, path, "UNDELETE").with_some("id", id);
        self.call(&request.with_some("destination", to)).map(drop)
    }

    /// Makes a writable copy of a file or a tree atomically, which the paper calls a snapshot. Both
    /// share their chunks until one of them is written.
    pub fn clone_to(&self, from: &str, to: &str) -> Result<(), Error> {
        self.call(&Request::new(Method::PUT, from, "CLONE").with("destination", to)).map(drop)
    }

    /// Gives a file the further path `to`, whose parent must exist.
    pub fn link(&self, path: &str, to: &str) -> Result<(), Error> {
        self.call(&Request::new(Method::PUT, path, "LINK").with("destination", to)).map(drop)
    }

    /// Creates a symbolic link or a special file, in the form of [`FileStatus::special`].
    pub fn make_special(&self, path: &str, special: &str) -> Result<(), Error> {
        self.call(&Request::new(Method::PUT, path, "MKNOD").with("special", special)).map(drop)
    }

    /// Allows or forbids read-only snapshots of a directory. Only the superuser may.
    pub fn allow_snapshots(&self, directory: &str, allows: bool) -> Result<(), Error> {
        let operation = if allows { "ALLOWSNAPSHOT" } else { "DISALLOWSNAPSHOT" };
        self.call(&Request::new(Method::PUT, directory, operation)).map(drop)
    }

    /// Takes a read-only snapshot of a directory, and returns its path: `DIRECTORY/.snapshot/NAME`.
    pub fn create_snapshot(&self, directory: &str, name: &str) -> Result<String, Error> {
        let request = Request::new(Method::PUT, directory, "CREATESNAPSHOT");
        self.fetch(&request.with("snapshotname", name), "/Path")
    }

    /// Deletes a read-only snapshot.
    pub fn delete_snapshot(&self, directory: &str, name: &str) -> Result<(), Error> {
        let request = Request::new(Method::DELETE, directory, "DELETESNAPSHOT");
        self.call(&request.with("snapshotname", name)).map(drop)
    }

    /// Shortens a file.
    pub fn truncate(&self, path: &str, length: u64) -> Result<(), Error> {
        self.call(&Request::new(Method::POST, path, "TRUNCATE").with("newlength", length)).map(drop)
    }

    /// Sets the permission bits, such as `0o640`.
    pub fn set_permission(&self, path: &str, permission: u16) -> Result<(), Error> {
        let request = Request::new(Method::PUT, path, "SETPERMISSION");
        self.call(&request.with("permission", format_args!("{permission:o}"))).map(drop)
    }

    /// Sets the owner and the group. Only the superuser may change the owner.
    pub fn set_owner(&self, path: &str, owner: &str, group: &str) -> Result<(), Error> {
        let request = Request::new(Method::PUT, path, "SETOWNER");
        self.call(&request.with("owner", owner).with("group", group)).map(drop)
    }

    /// Sets the times of the last change and the last access, in milliseconds since 1970.
    pub fn set_times(&self, path: &str, modification: u64, access: u64) -> Result<(), Error> {
        let request = Request::new(Method::PUT, path, "SETTIMES").with("accesstime", access);
        self.call(&request.with("modificationtime", modification)).map(drop)
    }

    /// Returns the ACL of a path.
    pub fn acl(&self, path: &str) -> Result<Acl, Error> {
        self.fetch(&Request::new(Method::GET, path, "GETACLSTATUS"), "/AclStatus")
    }

    /// Replaces the ACL of a path. `entries` is in the syntax of `setfacl --set`.
    pub fn set_acl(&self, path: &str, entries: &str) -> Result<(), Error> {
        self.call(&Request::new(Method::PUT, path, "SETACL").with("aclspec", entries)).map(drop)
    }

    /// Returns the chunks that overlap a range of a file, with their servers.
    pub fn chunks(&self, path: &str, range: Range<u64>) -> Result<Vec<Chunk>, Error> {
        let (mut chunks, mut offset) = (Vec::new(), range.start);
        while offset < range.end {
            let batch = self.first_chunks(path, offset..range.end)?;
            let end = batch.last().map(|last| last.start.saturating_add(last.length));
            let Some(end) = end.filter(|end| *end > offset) else { break };
            chunks.extend(batch);
            offset = end;
        }
        Ok(chunks)
    }

    /// Returns as many chunks of a range as one response holds.
    pub(crate) fn first_chunks(&self, path: &str, range: Range<u64>) -> Result<Vec<Chunk>, Error> {
        // The numbers of WebHDFS are Java's, which have a sign.
        let length = range.end.min(i64::MAX as u64).saturating_sub(range.start);
        let request = Request::new(Method::GET, path, "GETCHUNKS").with("offset", range.start);
        self.fetch(&request.with("length", length), "/Chunks")
    }

    fn rename_with(&self, from: &str, to: &str, option: &str) -> Result<(), Error> {
        // Without an option, HDFS answers `false` for most failures, and moves into a directory.
        let request = Request::new(Method::PUT, from, "RENAME").with("destination", to);
        self.call(&request.with("renameoptions", option)).map(drop)
    }
}
