//! The state of an Apache ZooKeeper, as its snapshot and its transactions describe it.
//!
//! A snapshot is written while transactions go on, so it may already have some that follow its
//! zxid. Each transaction states its result, so applying all of them again gives the exact state.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use zookeeper::acl::Acl;
use zookeeper::database::{MAX_TTL, Znode};
use zookeeper::path;
use zookeeper::request::Lifetime;
use zookeeper::response::{Content, SessionId, Zxid};

use crate::wire::jute::{Malformed, Reader, Writer};
use crate::wire::opcode as op;

/// The owner by which ZooKeeper marks a container.
const CONTAINER_OWNER: i64 = i64::MIN;

/// The bits of an owner that holds a time to live.
const TTL_OWNER: i64 = -1 << 56;

/// The number of the list that allows everything to everybody.
pub const OPEN_LIST: i64 = -1;

/// The version of the digest that ends each transaction since ZooKeeper 3.6.
const DIGEST_VERSION: i32 = 2;

/// The znodes and the sessions after a transaction.
#[derive(Default)]
pub struct Tree {
    pub zxid: Zxid,
    /// The znodes by their paths, so each comes after its parent.
    pub znodes: BTreeMap<String, (Znode, Bytes)>,
    /// The timeout of each session.
    pub sessions: BTreeMap<SessionId, u32>,
    /// The paths at which each session has had ephemeral znodes.
    ephemerals: BTreeMap<SessionId, BTreeSet<String>>,
    /// The digest of the znodes that the last transaction states.
    digest: Option<u64>,
}

/// The header of a transaction.
#[derive(Clone, Copy)]
pub struct Header {
    session: SessionId,
    pub zxid: Zxid,
    time: i64,
    opcode: i32,
}

impl Header {
    pub fn read(reader: &mut Reader<'_>) -> Result<Header, Malformed> {
        let (session, _xid) = (reader.long()?, reader.int()?);
        Ok(Header { session, zxid: reader.long()?, time: reader.long()?, opcode: reader.int()? })
    }
}

impl Tree {
    /// Returns the state before the first transaction.
    pub(super) fn initial() -> Tree {
        let mut tree = Tree::default();
        for path in ["/", "/zookeeper", path::QUOTA] {
            tree.insert(path, Znode::default(), Some(Bytes::new()));
        }
        tree
    }

    /// Reads the content of a snapshot: sessions, access control lists, and znodes.
    pub fn read(reader: &mut Reader<'_>, zxid: Zxid) -> Result<Tree, Malformed> {
        let sessions = reader.list(|it| Ok((it.long()?, it.int()?.max(0) as u32)))?;
        let mut tree = Tree { zxid, sessions: sessions.into_iter().collect(), ..Tree::default() };
        let lists = BTreeMap::from_iter(reader.list(|it| Ok((it.long()?, it.acl()?)))?);
        loop {
            let path = match reader.text()? {
                "/" => return Ok(tree),
                "" => "/",
                path => path,
            };
            let data = reader.content()?;
            let acl = match reader.long()? {
                OPEN_LIST => Vec::new(),
                // A list is missing if it came into use while the snapshot was written. A
                // transaction then sets it. Until then, the znode gets a list that no import
                // accepts.
                number => lists.get(&number).cloned().unwrap_or_else(unknown_list),
            };
            let znode = Znode {
                czxid: reader.long()?,
                mzxid: reader.long()?,
                ctime: reader.long()?,
                mtime: reader.long()?,
                version: reader.int()?,
                created_children: reader.int()?,
                aversion: reader.int()?,
                owner: reader.long()?,
                pzxid: reader.long()?,
                acl,
                ..Znode::default()
            };
            let (lifetime, owner) = match znode.owner {
                0 => (Lifetime::Persistent, 0),
                CONTAINER_OWNER => (Lifetime::Container, 0),
                owner if owner & !MAX_TTL == TTL_OWNER => (Lifetime::Ttl(owner & MAX_TTL), 0),
                owner => (Lifetime::Ephemeral, owner),
            };
            tree.insert(path, Znode { lifetime, owner, ..znode }, data);
        }
    }

    /// Applies a transaction.
    pub fn apply(&mut self, header: Header, body: &mut Reader<'_>) -> Result<(), Malformed> {
        self.zxid = header.zxid;
        match header.opcode {
            op::CREATE_SESSION => {
                _ = self.sessions.insert(header.session, body.int()?.max(0) as u32)
            }
            op::CLOSE_SESSION => {
                self.sessions.remove(&header.session);
                // Since version 3.6, the transaction lists the znodes that it has deleted.
                for path in body.list(Reader::text).unwrap_or_default() {
                    self.delete(path);
                }
                for path in self.ephemerals.remove(&header.session).unwrap_or_default() {
                    if self.znodes.get(&path).is_some_and(|(it, _)| it.owner == header.session) {
                        self.delete(&path);
                    }
                }
            }
            op::CREATE | op::CREATE2 | op::CREATE_CONTAINER | op::CREATE_TTL => {
                self.create(header, body)?
            }
            op::DELETE | op::DELETE_CONTAINER => self.delete(body.text()?),
            op::SET_DATA | op::RECONFIG => {
                let (path, data, version) = (body.text()?, body.content()?, body.int()?);
                if let Some((znode, _)) = self.znodes.remove(path) {
                    let (mzxid, mtime) = (header.zxid, header.time);
                    self.insert(path, Znode { mzxid, mtime, version, ..znode }, data);
                }
            }
            op::SET_ACL => {
                let (path, acl, version) = (body.text()?, body.acl()?, body.int()?);
                if let Some((znode, _)) = self.znodes.get_mut(path) {
                    (znode.acl, znode.aversion) = (acl, version);
                }
            }
            op::MULTI => {
                let parts = body.list(|it| Ok((it.int()?, it.buffer()?.unwrap_or_default())))?;
                if parts.iter().any(|(opcode, _)| [op::ERROR, op::MULTI].contains(opcode)) {
                    return Ok(());
                }
                for (opcode, part) in parts {
                    self.apply(Header { opcode, ..header }, &mut Reader(part))?;
                }
            }
            // A failed request may state no digest, and the earlier one still holds.
            op::ERROR | op::CHECK => return Ok(()),
            _ => return Err(Malformed),
        }
        self.digest = match body.0.split_last_chunk() {
            Some((rest, digest)) if rest.ends_with(&DIGEST_VERSION.to_be_bytes()) => {
                Some(u64::from_be_bytes(*digest))
            }
            _ => None,
        };
        Ok(())
    }

    /// Returns whether the last transaction states a digest, and the znodes have another one.
    pub fn contradicts_digest(&self) -> bool {
        let covered = self.znodes.iter().filter(|(path, _)| !path.starts_with("/zookeeper/"));
        let checksums = covered.map(|(path, (znode, data))| u64::from(checksum(path, znode, data)));
        self.digest.is_some_and(|stated| stated != checksums.fold(0, u64::wrapping_add))
    }

    fn create(&mut self, header: Header, body: &mut Reader<'_>) -> Result<(), Malformed> {
        let (path, data, acl) = (body.text()?, body.content()?, body.acl()?);
        let is_ephemeral = matches!(header.opcode, op::CREATE | op::CREATE2) && body.bool()?;
        let created_children = body.int()?;
        let (lifetime, owner) = match header.opcode {
            op::CREATE_CONTAINER => (Lifetime::Container, 0),
            op::CREATE_TTL => (Lifetime::Ttl(body.long()?), 0),
            _ if is_ephemeral => (Lifetime::Ephemeral, header.session),
            _ => (Lifetime::Persistent, 0),
        };
        let Header { zxid, time, .. } = header;
        let times = Znode {
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: time,
            mtime: time,
            ..Znode::default()
        };
        self.insert(path, Znode { lifetime, owner, acl, ..times }, data);
        if let Some(parent) = self.parent(path) {
            (parent.created_children, parent.pzxid) = (created_children, zxid);
        }
        Ok(())
    }

    fn insert(&mut self, path: &str, znode: Znode, data: Content) {
        if znode.owner != 0 {
            self.ephemerals.entry(znode.owner).or_default().insert(path.into());
        }
        let znode = Znode { length: data.as_ref().map(Bytes::len), ..znode };
        self.znodes.insert(path.into(), (znode, data.unwrap_or_default()));
    }

    fn delete(&mut self, path: &str) {
        let zxid = self.zxid;
        self.znodes.remove(path);
        if let Some(parent) = self.parent(path) {
            parent.pzxid = parent.pzxid.max(zxid);
        }
    }

    fn parent(&mut self, path: &str) -> Option<&mut Znode> {
        self.znodes.get_mut(path::parent(path)?).map(|(znode, _)| znode)
    }
}

/// Returns the owner of a znode as ZooKeeper stores it, which also encodes its lifetime.
pub fn stored_owner(znode: &Znode) -> i64 {
    match znode.lifetime {
        Lifetime::Persistent | Lifetime::Ephemeral => znode.owner,
        Lifetime::Container => CONTAINER_OWNER,
        Lifetime::Ttl(ttl) => TTL_OWNER | ttl,
    }
}

/// Returns a znode's term in the digest. The root has the empty path there.
fn checksum(path: &str, znode: &Znode, data: &[u8]) -> u32 {
    let mut bytes = [path.trim_end_matches('/').as_bytes(), data].concat();
    let stat = &mut Writer(&mut bytes);
    stat.long(znode.czxid).long(znode.mzxid).long(znode.pzxid).long(znode.ctime).long(znode.mtime);
    stat.int(znode.version).int(znode.created_children).int(znode.aversion);
    stat.long(stored_owner(znode));
    crc32fast::hash(&bytes)
}

fn unknown_list() -> Vec<Acl> {
    vec![Acl { permissions: 0, id: zookeeper::acl::Id::Unknown }]
}
