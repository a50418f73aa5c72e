//! Replies to the kernel.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use coda::Venus;
use coda::venus::{Error, Invalidations};
use coda::version::Id;
use fuser::{FileAttr, Generation, INodeNo, ReplyAttr, ReplyEmpty, ReplyEntry};

use super::client::{Client, Failed};
use super::disk::Disk;
use super::posix::{TTL, errno, stat};

pub fn forget_attributes(client: &Client, node: INodeNo, are_stale: bool) {
    if let Some(kernel) = client.kernel.get().filter(|_| are_stale) {
        _ = kernel.inval_inode(node, -1, 0);
    }
}

/// Makes the kernel forget attributes and names. It drops the pages of a file at the next `open`.
pub fn invalidate(client: &Client, changed: &Invalidations) {
    let Some(kernel) = client.kernel.get() else { return };
    // An error means that the kernel does not know the object.
    changed.objects.iter().for_each(|id| _ = kernel.inval_inode(client.nodes.node(*id), -1, 0));
    for link in &changed.links {
        _ = kernel.inval_entry(client.nodes.node(link.parent), OsStr::from_bytes(&link.name));
    }
}

pub fn confirm(reply: ReplyEmpty, result: Result<(), impl Into<Failed>>) {
    match result {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(errno(error)),
    }
}

/// Replies with the node to which a name leads. `is_locked` says whether a program locks it.
pub fn enter(
    client: &Client,
    venus: &mut Venus<Disk>,
    reply: ReplyEntry,
    found: Result<Id, Error>,
    is_locked: bool,
) {
    let id = match found {
        Ok(id) => id,
        Err(error) => return reply.error(errno(error)),
    };
    // All programs share the version of a file that is locked.
    if venus.is_outdated(id) && !is_locked {
        client.nodes.detach_readers(venus, id);
    }
    let node = client.nodes.node(id);
    let name_ttl = if venus.is_outdated(id) { Duration::ZERO } else { TTL };
    // This reply has one field for the node and the inode number. `stat` must ask for the latter.
    let ttl = if node.0 == id.0 { name_ttl } else { Duration::ZERO };
    match stat(venus, id) {
        Ok(it) => {
            reply.entry_with_ttls(&ttl, &name_ttl, &FileAttr { ino: node, ..it }, Generation(0))
        }
        Err(error) => reply.error(errno(error)),
    }
}

pub fn describe(reply: ReplyAttr, result: Result<FileAttr, Failed>) {
    match result {
        Ok(attributes) => reply.attr(&TTL, &attributes),
        Err(failed) => reply.error(errno(failed)),
    }
}
