//! The requests that a node answers from its own state.

use alloc::string::String;
use alloc::vec::Vec;

use replica::Directory;

use super::interface::ConnectionId;
use super::watches::Watches;
use crate::acl::{Id, Identity, READ, WRITE};
use crate::database::Database;
use crate::path::CONFIG;
use crate::reconfiguration::{Plan, lists};
use crate::request::{Read, Request, WatchKind};
use crate::response::{Error, Event, EventKind, Outcome, Response, SessionId, Zxid};

/// The maximum number of logins of a connection. Each of its commands carries all of them.
pub const MAX_LOGINS: usize = 32;

/// The maximum size of the response to several reads, in bytes of data and names. ZooKeeper's
/// clients accept 1 MiB by default.
pub const MAX_MULTI_READ_BYTES: usize = 16 << 20;

/// The memory of a name in addition to its letters. An entry of a list counts as much.
const NAME_COST: usize = 56;

/// What a request of one connection reads and changes.
pub(super) struct Local<'a> {
    pub database: &'a Database,
    pub directory: Option<&'a Directory>,
    pub watches: &'a mut Watches,
    pub connection: ConnectionId,
    pub session: SessionId,
    pub identity: &'a mut Identity,
}

impl Local<'_> {
    /// Executes a request. `missed` gets the events that the client must have before the response.
    pub fn execute(&mut self, request: Request, missed: &mut Vec<Event>) -> Outcome {
        let found = |is_found: bool| is_found.then_some(()).ok_or(Error::NoWatcher);
        let done = match request {
            Request::Read(read) => return self.read(&read),
            Request::MultiRead(reads) => return Ok(self.read_all(&reads)),
            Request::WhoAmI => return Ok(Response::Identity(self.identity.clone())),
            Request::Reconfigure(wanted) => {
                let (znode, text) = self.database.znode_with_data(CONFIG).ok_or(Error::NoNode)?;
                self.identity.check(&znode.acl, WRITE)?;
                let text = String::from_utf8_lossy(text.as_deref().unwrap_or_default());
                let members = self.directory.filter(|members| lists(&text, members));
                let members = members.ok_or(Error::ReconfigInProgress)?;
                let changes = wanted.changes(&text, members)?;
                return Ok(Response::Plan(Plan { base: znode.mzxid, changes }));
            }
            Request::Sync | Request::Ping => Ok(()),
            Request::Login(logins) => logins.into_iter().try_for_each(|login| self.log_in(login)),
            Request::AddWatch(path, kind) => self.watches.add(self.connection, &path, kind),
            Request::RestoreWatches(seen, watches) => watches
                .into_iter()
                .try_for_each(|(path, kind)| self.restore(path, kind, seen, missed)),
            Request::CheckWatch(path, kind) => {
                found(self.watches.has(self.connection, &path, kind))
            }
            Request::RemoveWatch(path, kind) => {
                found(self.watches.remove(self.connection, &path, kind))
            }
            Request::Refuse(error) => Err(error),
            // Only a read-only connection does not send its transactions to the leader.
            Request::Transaction(_) => Err(Error::NotReadOnly),
        };
        done.map(|()| Response::Done)
    }

    fn read(&mut self, read: &Read) -> Outcome {
        let outcome = self.database.read(read, self.session, self.identity);
        let (path, kind) = match (read, &outcome) {
            (Read::Exists(path, true), Ok(_) | Err(Error::NoNode))
            | (Read::GetData(path, true), Ok(_)) => (path, WatchKind::Data),
            (Read::GetChildren(path, true), Ok(_)) => (path, WatchKind::Children),
            _ => return outcome,
        };
        self.watches.add(self.connection, path, kind).and(outcome)
    }

    fn read_all(&mut self, reads: &[Read]) -> Response {
        let mut bytes = 0;
        let results = reads.iter().map(|read| {
            if bytes > MAX_MULTI_READ_BYTES {
                return Err(Error::QuotaExceeded);
            }
            let (Read::GetData(path, _) | Read::GetChildren(path, _)) = read else {
                return Err(Error::BadArguments);
            };
            bytes += self.database.znode(path).map_or(0, |znode| NAME_COST * znode.acl.len());
            self.read(read).inspect(|response| match response {
                Response::Data(_, stat) => bytes += stat.data_length as usize,
                Response::Children(names, _) => {
                    bytes += names.iter().map(|name| NAME_COST + name.len()).sum::<usize>();
                }
                _ => {}
            })
        });
        Response::Multi(results.collect())
    }

    fn log_in(&mut self, login: Id) -> Result<(), Error> {
        let logins = &mut self.identity.logins;
        match logins.contains(&login) {
            true => {}
            false if logins.len() < MAX_LOGINS => logins.push(login),
            false => return Err(Error::AuthFailed),
        }
        Ok(())
    }

    /// Adds a watch of an earlier connection, unless it would have fired after the zxid `seen`.
    ///
    /// A watch on a znode that the client may not read is always added. Otherwise a client could
    /// try values of `seen`, and learn from the event or the missing watch when the znode changed.
    fn restore(
        &mut self,
        path: String,
        watch: WatchKind,
        seen: Zxid,
        missed: &mut Vec<Event>,
    ) -> Result<(), Error> {
        let znode = self.database.znode(&path);
        if znode.as_ref().is_some_and(|it| self.identity.check(&it.acl, READ).is_err()) {
            return self.watches.add(self.connection, &path, watch);
        }
        let kind = match (watch, znode) {
            (WatchKind::Data | WatchKind::Children, None) => EventKind::Deleted,
            (WatchKind::Data, Some(znode)) if znode.mzxid > seen => EventKind::DataChanged,
            (WatchKind::Children, Some(znode)) if znode.pzxid > seen => EventKind::ChildrenChanged,
            (WatchKind::Absent, Some(_)) => EventKind::Created,
            _ => return self.watches.add(self.connection, &path, watch),
        };
        missed.push(Event { kind, path, zxid: -1 });
        Ok(())
    }
}
