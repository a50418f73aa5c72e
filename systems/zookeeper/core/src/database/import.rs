//! Takes over the znodes and sessions of another ZooKeeper, with their stats and counters.
//!
//! An import passes through the log in steps, and clients are refused until its last one. Each step
//! may be repeated, and an import that was interrupted begins again.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::writes::{CONTAINER_DELAY, MAX_TTL, end_of_ttl};
use super::{Database, Password, Session, Znode, keys};
use crate::path::{self, CONFIG, QUOTA};
use crate::request::Lifetime;
use crate::response::{Error, SessionId, Zxid};

/// A step of an import.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Import {
    /// Begins an import whose last transaction is this one. Clients must not have created a znode.
    Begin(Zxid),
    /// Adds sessions, each with its password and its timeout.
    Sessions(Vec<(SessionId, Password, u32)>),
    /// Adds znodes, each after its parent and its session, and with the beginning of its data.
    Znodes(Vec<(String, Znode, Bytes)>),
    /// Adds to the data of a znode that has so many bytes.
    Data(String, usize, Bytes),
    /// Ends the import if the database has so many znodes and sessions.
    Finish(u64, u64),
}

impl Import {
    pub(super) fn weight(&self) -> usize {
        match self {
            Import::Begin(_) | Import::Finish(..) => 0,
            Import::Sessions(sessions) => size_of_val(&sessions[..]),
            Import::Znodes(znodes) => {
                let content = znodes.iter().map(|(path, _, data)| path.len() + data.len());
                size_of_val(&znodes[..]) + content.sum::<usize>()
            }
            Import::Data(path, _, data) => path.len() + data.len(),
        }
    }
}

impl Database {
    /// Executes a step of an import.
    pub(super) fn import(&mut self, step: &Import, time: u64) -> Result<(), Error> {
        let totals = self.totals;
        match step {
            Import::Begin(_)
                if !totals.is_importing && totals.znodes > Database::default().totals.znodes =>
            {
                return Err(Error::NotEmpty);
            }
            // The new state is not followed, so every node closes its connections.
            Import::Begin(zxid) => {
                let was_upgraded = self.is_upgraded();
                let skipped_any_version = self.skips_any_version();
                *self = Database::default().with_limits(self.limits);
                if was_upgraded {
                    self.upgrade();
                }
                if skipped_any_version {
                    self.skip_any_version();
                }
                (self.totals.zxid, self.totals.is_importing) = (totals.zxid.max(*zxid), true);
            }
            _ if !totals.is_importing => return Err(Error::BadVersion),
            Import::Sessions(sessions) => {
                for &(id, password, timeout) in sessions {
                    if id != 0 && self.session(id).is_none() {
                        self.totals.sessions += 1;
                        self.renew(
                            id,
                            Session { password, timeout, generation: 0, deadline: 0 },
                            time,
                        );
                    }
                }
            }
            Import::Znodes(znodes) => {
                return znodes
                    .iter()
                    .try_for_each(|(path, it, data)| self.adopt(path, it, data, time));
            }
            Import::Data(path, offset, more) => {
                let (mut znode, data) = self.znode_with_data(path).ok_or(Error::NoNode)?;
                let data =
                    [data.unwrap_or_default().get(..*offset).ok_or(Error::BadArguments)?, more]
                        .concat();
                let old = znode.footprint();
                znode.length = Some(data.len());
                self.replace_znode(path, old, &znode, &data);
            }
            Import::Finish(znodes, sessions)
                if (*znodes, *sessions) == (totals.znodes, totals.sessions) =>
            {
                self.finish_import(time);
            }
            Import::Finish(..) => return Err(Error::BadArguments),
        }
        Ok(())
    }

    /// Adds a znode, or gives a built-in one its stat. Its children count themselves.
    fn adopt(&mut self, path: &str, given: &Znode, data: &[u8], time: u64) -> Result<(), Error> {
        let is_sound = match given.lifetime {
            Lifetime::Persistent => given.owner == 0,
            _ if path::is_built_in(path) => false,
            Lifetime::Ephemeral => self.session(given.owner).is_some(),
            Lifetime::Container => given.owner == 0,
            Lifetime::Ttl(ttl) => given.owner == 0 && (1..=MAX_TTL).contains(&ttl),
        };
        let parent = path::parent(path).filter(|_| is_sound && path::is_valid(path));
        let parent = parent.ok_or(Error::BadArguments)?;
        self.znode(parent).filter(|parent| parent.owner == 0).ok_or(Error::NoNode)?;
        let is_used = given.lifetime == Lifetime::Container && given.created_children != 0;
        let expiry = end_of_ttl(given.lifetime, time).or(is_used.then_some(time + CONTAINER_DELAY));
        let length = given.length.map(|_| data.len());
        let znode = Znode { children: 0, expiry, length, ..given.clone() };
        match self.znode(path) {
            None => {
                self.add_znode(path, &znode, data);
                self.change_znode(parent, |parent| parent.children += 1);
            }
            // The members are those of this cluster, but the list says who may change them.
            Some(_) if path == CONFIG => _ = self.change_znode(path, |it| it.acl = znode.acl),
            Some(old) if path::is_built_in(path) => {
                self.replace_znode(
                    path,
                    old.footprint(),
                    &Znode { children: old.children, ..znode },
                    data,
                );
            }
            Some(_) => {} // The step was repeated.
        }
        Ok(())
    }

    /// Lets the timeouts of all sessions begin now, and counts the use of all quotas.
    fn finish_import(&mut self, time: u64) {
        (self.totals.is_importing, self.totals.is_imported) = (false, true);
        for id in Vec::from_iter(self.sessions()) {
            self.session(id).into_iter().for_each(|session| self.renew(id, session, time));
        }
        let [_, deeper] = keys::below(QUOTA);
        for path in Vec::from_iter(self.entries(&deeper).map(|entry| keys::path(entry.name))) {
            self.begin_quota(&path);
        }
    }
}

impl Display for Import {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Import::Begin(zxid) => write!(f, "begin an import up to {zxid:#x}"),
            Import::Sessions(sessions) => write!(f, "import {} sessions", sessions.len()),
            Import::Znodes(znodes) => write!(f, "import {} znodes", znodes.len()),
            Import::Data(path, ..) => write!(f, "import data of {path}"),
            Import::Finish(..) => f.write_str("finish the import"),
        }
    }
}
