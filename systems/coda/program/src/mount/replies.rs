//! Replies to the kernel.

use std::time::Duration;

use coda::Venus;
use coda::venus::Error;
use coda::version::Id;
use fuser::{FileAttr, Generation, INodeNo, ReplyAttr, ReplyEmpty, ReplyEntry};

use super::client::{Client, Failed};
use super::disk::Disk;
use super::posix::{TTL, errno, stat};
use super::table;

pub fn forget_attributes(client: &Client, node: INodeNo, are_stale: bool) {
    if let Some(kernel) = client.kernel.get().filter(|_| are_stale) {
        _ = kernel.inval_inode(node, -1, 0);
    }
}

pub fn confirm(reply: ReplyEmpty, result: Result<(), Error>) {
    match result {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(errno(error)),
    }
}

/// Replies with the node to which a name leads.
pub fn enter(
    client: &Client,
    venus: &mut Venus<Disk>,
    reply: ReplyEntry,
    found: Result<Id, Error>,
) {
    let id = match found {
        Ok(id) => id,
        Err(error) => return reply.error(errno(error)),
    };
    // The kernel keeps locks by node, so a second node would grant a lock twice.
    if venus.is_outdated(id)
        && !table::has_lock(client.disk.root(), [id.0, client.nodes.node(id).0])
    {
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
