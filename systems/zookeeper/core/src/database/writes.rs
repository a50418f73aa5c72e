//! The writes of the database. Each checks everything before it changes anything, and checks it in
//! ZooKeeper's order, because clients see only the first error.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Change, Database, Znode, keys};
use crate::acl::{ADMIN, Acl, CREATE, DELETE, Identity, READ, WRITE};
use crate::path;
use crate::request::{ANY_VERSION, Create, Lifetime, Write};
use crate::response::{Content, Error, Event, EventKind, Outcome, Response, SessionId};

/// The longest time to live in milliseconds, as in ZooKeeper: 34 years.
pub const MAX_TTL: i64 = (1 << 40) - 1;

/// The milliseconds for which a container outlives its last child. The next holder of a lock then
/// usually finds it.
pub const CONTAINER_DELAY: u64 = 1000;

/// The bytes of stats and access control lists that one transaction may go through. The largest
/// request has 45,000 writes, and each reads about 50 bytes unless its znode or the parent has a
/// long list.
const MAX_MULTI_WORK: usize = 8 << 20;

/// The circumstances of a transaction.
pub(super) struct Context<'a> {
    pub session: SessionId,
    pub client: &'a Identity,
    /// The time of the log.
    pub time: u64,
    pub time_of_day: i64,
}

impl Database {
    /// Executes all writes or none.
    pub(super) fn write_all(&mut self, writes: &[Write], context: &Context<'_>) -> Vec<Outcome> {
        let (totals, tree) = (self.totals, self.tree.clone());
        let changes = self.changes.as_ref().map_or(0, Vec::len);
        let mut results = Vec::with_capacity(writes.len());
        let mut work = 0;
        for write in writes {
            let paths =
                write.path().into_iter().flat_map(|path| path::with_ancestors(path).take(2));
            let entries = paths.filter_map(|path| self.entry(&keys::znode(path)));
            work += entries.map(|entry| entry.attributes.len()).sum::<usize>();
            let allowed = (work <= MAX_MULTI_WORK).then_some(()).ok_or(Error::QuotaExceeded);
            let error = match allowed.and_then(|()| self.write(write, context)) {
                Ok(response) => {
                    results.push(Ok(response));
                    continue;
                }
                Err(error) => error,
            };
            (self.totals, self.tree) = (totals, tree);
            self.changes.iter_mut().for_each(|later| later.truncate(changes));
            results.fill(Err(Error::RolledBack));
            results.push(Err(error));
            results.resize(writes.len(), Err(Error::Skipped));
            break;
        }
        results
    }

    /// Executes one write of the current transaction.
    pub(super) fn write(&mut self, write: &Write, context: &Context<'_>) -> Outcome {
        match write {
            Write::Create(create) => self.create(create, context),
            Write::Delete(path, version) => self.delete(path, *version, context),
            Write::SetData(path, data, version) => self.set_data(path, data, *version, context),
            Write::SetAcl(path, acl, version) => self.set_acl(path, acl, *version, context),
            Write::Check(path, version) => {
                let znode = self.find(path, context, READ)?;
                check_version(znode.version, *version).map(|()| Response::Done)
            }
            Write::Refuse(error) => Err(*error),
        }
    }

    fn create(&mut self, create: &Create, context: &Context<'_>) -> Outcome {
        let Create { data, lifetime, .. } = create;
        if matches!(lifetime, Lifetime::Ttl(ttl) if !(1..=MAX_TTL).contains(ttl)) {
            return Err(Error::BadArguments);
        }
        let parent_path = parent_of(&create.path)?;
        let acl = context.client.resolve(&create.acl)?;
        let parent = self.znode(parent_path).ok_or(Error::NoNode)?;
        context.client.check(&parent.acl, CREATE)?;
        let path = match create.is_sequential {
            true => format!("{}{:010}", create.path, parent.created_children),
            false => create.path.clone(),
        };
        if !path::is_valid(&path) {
            return Err(Error::BadArguments);
        }
        if self.znode(&path).is_some() {
            return Err(Error::NodeExists);
        }
        if parent.owner != 0 {
            return Err(Error::NoChildrenForEphemerals);
        }
        let (bytes, zxid) = (data.as_deref().unwrap_or_default(), self.totals.zxid);
        self.check_quota(&path, 1, bytes.len() as i64)?;
        let znode = Znode {
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: context.time_of_day,
            mtime: context.time_of_day,
            lifetime: *lifetime,
            owner: if *lifetime == Lifetime::Ephemeral { context.session } else { 0 },
            expiry: end_of_ttl(*lifetime, context.time),
            acl,
            length: data.as_ref().map(|data| data.len()),
            ..Znode::default()
        };
        self.add_znode(&path, &znode, bytes);
        self.report(EventKind::Created, &path, &znode);
        self.count_child(parent_path, 1, context.time);
        self.begin_quota(&path);
        self.use_quota(&path, 1, bytes.len() as i64);
        Ok(Response::Created(path, znode.stat()))
    }

    fn delete(&mut self, path: &str, version: i32, context: &Context<'_>) -> Outcome {
        if path::is_built_in(path) {
            return Err(Error::BadArguments);
        }
        let parent = self.znode(parent_of(path)?).ok_or(Error::NoNode)?;
        context.client.check(&parent.acl, DELETE)?;
        let znode = self.znode(path).ok_or(Error::NoNode)?;
        check_version(znode.version, version)?;
        if znode.children > 0 {
            return Err(Error::NotEmpty);
        }
        self.unlink(path, &znode, context.time);
        Ok(Response::Done)
    }

    /// Deletes a znode that has no children.
    pub(super) fn unlink(&mut self, path: &str, znode: &Znode, time: u64) {
        assert!(znode.children == 0, "A znode must outlive its children.");
        self.remove_znode(path, znode);
        self.report(EventKind::Deleted, path, znode);
        path::parent(path).inspect(|parent| self.count_child(parent, -1, time));
        self.use_quota(path, -1, -(znode.length.unwrap_or(0) as i64));
    }

    fn set_data(&mut self, path: &str, data: &Content, version: i32, at: &Context<'_>) -> Outcome {
        let mut znode = self.find(path, at, WRITE)?;
        let bytes = data.as_deref().unwrap_or_default();
        let growth = bytes.len() as i64 - znode.length.unwrap_or(0) as i64;
        self.check_quota(path, 0, growth)?;
        check_version(znode.version, version)?;
        let old = znode.footprint();
        // The clocks of two nodes differ, and a znode should not seem to get older.
        (znode.mzxid, znode.mtime) = (self.totals.zxid, at.time_of_day.max(znode.mtime));
        znode.version = self.next_version(znode.version);
        znode.length = data.as_ref().map(|data| data.len());
        znode.expiry = end_of_ttl(znode.lifetime, at.time).or(znode.expiry);
        self.replace_znode(path, old, &znode, bytes);
        self.report(EventKind::DataChanged, path, &znode);
        self.use_quota(path, 0, growth);
        Ok(Response::Stat(znode.stat()))
    }

    fn set_acl(&mut self, path: &str, acl: &[Acl], version: i32, at: &Context<'_>) -> Outcome {
        if !path::is_valid(path) {
            return Err(Error::BadArguments);
        }
        let acl = at.client.resolve(acl)?;
        let old = self.find(path, at, ADMIN)?.aversion;
        check_version(old, version)?;
        let aversion = self.next_version(old);
        let change = |it: &mut Znode| (it.acl, it.aversion) = (acl, aversion);
        self.change_znode(path, change).map(|it| Response::Stat(it.stat())).ok_or(Error::NoNode)
    }

    /// Returns the version after this one. A client that has read -1 could not write on condition
    /// of it, because that number matches any version.
    fn next_version(&self, version: i32) -> i32 {
        let next = version.wrapping_add(1);
        if next == ANY_VERSION && self.skips_any_version() { 0 } else { next }
    }

    pub(super) fn skips_any_version(&self) -> bool {
        self.entry(keys::SKIPS_ANY_VERSION).is_some()
    }

    pub(super) fn skip_any_version(&mut self) {
        self.insert(keys::SKIPS_ANY_VERSION, &[], &[]);
    }

    /// Writes the members into `/zookeeper/config`, unless it has these or later ones.
    pub(super) fn configure(&mut self, changes: u64, servers: &str) {
        let Some((mut znode, old)) = self.znode_with_data(path::CONFIG) else { return };
        if changes <= self.totals.configuration {
            return;
        }
        self.totals.configuration = changes;
        self.remove(keys::INTENT);
        let text: String = format!("{servers}version=");
        if old.is_some_and(|old| old.starts_with(text.as_bytes())) {
            return;
        }
        self.totals.zxid += 1;
        let (text, old) = (format!("{text}{:x}", self.totals.zxid), znode.footprint());
        (znode.mzxid, znode.version, znode.length) = (self.totals.zxid, -1, Some(text.len()));
        self.replace_znode(path::CONFIG, old, &znode, text.as_bytes());
        self.report(EventKind::DataChanged, path::CONFIG, &znode);
    }

    /// Returns a znode for which the client has this permission.
    fn find(&self, path: &str, context: &Context<'_>, permission: i32) -> Result<Znode, Error> {
        if !path::is_valid(path) {
            return Err(Error::BadArguments);
        }
        let znode = self.znode(path).ok_or(Error::NoNode)?;
        context.client.check(&znode.acl, permission).map(|()| znode)
    }

    /// Notes that a znode has one child more, or one less.
    fn count_child(&mut self, path: &str, difference: i32, time: u64) {
        let zxid = self.totals.zxid;
        let parent = self.change_znode(path, |parent| {
            parent.children += difference;
            parent.created_children = parent.created_children.wrapping_add(difference.max(0));
            parent.pzxid = zxid;
            if parent.lifetime == Lifetime::Container {
                parent.expiry = Some(time + CONTAINER_DELAY);
            }
        });
        parent.inspect(|parent| self.report(EventKind::ChildrenChanged, path, parent));
    }

    fn report(&mut self, kind: EventKind, path: &str, znode: &Znode) {
        let Some(changes) = &mut self.changes else { return };
        // Many changes in a row concern the children of one parent, and share the copies of lists.
        let recent = changes.iter().rev().take(2).find_map(|change| match change {
            Change::Znode(_, Some(list)) if **list == znode.acl[..] => Some(list.clone()),
            _ => None,
        });
        let list = recent.or_else(|| (!znode.acl.is_empty()).then(|| znode.acl[..].into()));
        changes
            .push(Change::Znode(Event { kind, path: path.into(), zxid: self.totals.zxid }, list));
    }
}

fn parent_of(path: &str) -> Result<&str, Error> {
    path::parent(path).filter(|_| !path.contains('\0')).ok_or(Error::BadArguments)
}

fn check_version(actual: i32, expected: i32) -> Result<(), Error> {
    (expected == ANY_VERSION || expected == actual).then_some(()).ok_or(Error::BadVersion)
}

/// Returns the expiry of a znode whose data is set at this time. Times are rounded down, so the
/// additional millisecond keeps it from being early.
pub(super) fn end_of_ttl(lifetime: Lifetime, time: u64) -> Option<u64> {
    if let Lifetime::Ttl(ttl) = lifetime { Some(time + ttl as u64 + 1) } else { None }
}
