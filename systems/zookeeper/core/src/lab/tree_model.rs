//! ZooKeeper's tree as a plain map, for the requests of the simulated clients. It shares no logic
//! with the database, and counts where that keeps lists and totals.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::acl::{ADMIN, Acl, CREATE, DELETE, Id, Identity, READ, WRITE};
use crate::database::CONTAINER_DELAY;
use crate::path::{CONFIG, QUOTA};
use crate::request::{ANY_VERSION, Create, Lifetime, Read, Write};
use crate::response::{Content, Error, Event, EventKind, Outcome, Response, SessionId, Stat, Zxid};

/// The only path that gets a quota, the znode with its use, and its hard limits.
pub const LIMITED: &str = "/t";
pub const USAGE: &str = "/zookeeper/quota/t/zookeeper_stats";
pub const MAX_ZNODES: i32 = 5;
pub const MAX_BYTES: i32 = 2_500;

/// The paths that clients try, although no znode may have them.
pub const INVALID_PATHS: [&str; 4] = ["/t/", "/t/.", "/t/..", "/t/\u{1}"];

/// The ids that they try, although no list may have them.
pub fn invalid_ids() -> [Id; 4] {
    [Id::Unknown, Id::Super, Id::Digest("one".into()), Id::Ip("10.0.0.0/33".into())]
}

/// The state after one transaction.
#[derive(Clone)]
pub struct Tree {
    pub zxid: Zxid,
    pub znodes: BTreeMap<Rc<str>, Rc<Znode>>,
    /// The events of that transaction, each with the list of its znode.
    pub events: Vec<(Event, Vec<Acl>)>,
}

#[derive(Clone, Default)]
pub struct Znode {
    pub data: Content,
    pub stat: Stat,
    acl: Vec<Acl>,
    lifetime: Lifetime,
    sequence: i32,
    /// The times of the log at which its data and its children last changed.
    written_at: u64,
    used_at: Option<u64>,
}

/// The circumstances of a write.
pub struct Author<'a> {
    pub session: SessionId,
    pub client: &'a Identity,
    pub time: u64,
    pub time_of_day: i64,
}

/// Returns whether a list gives one of these permissions.
pub fn allows(list: &[Acl], client: &Identity, permissions: i32) -> bool {
    let address = || client.address.map(|it| it.to_string()).unwrap_or_default();
    let own = list.iter().filter(|entry| match &entry.id {
        Id::Anyone => true,
        Id::Ip(name) => match name.strip_suffix("0/24") {
            Some(network) => address().starts_with(network),
            None => address() == *name,
        },
        login => client.logins.contains(login),
    });
    client.logins.contains(&Id::Super)
        || own.fold(0, |all, it| all | it.permissions) & permissions != 0
}

/// Returns the path of the parent, and the name.
pub fn split(path: &str) -> (&str, &str) {
    let slash = path.rfind('/').unwrap_or(0);
    (&path[..slash.max(1)], &path[slash + 1..])
}

/// Returns whether a path is at or below another.
pub fn is_within(path: &str, top: &str) -> bool {
    top == "/" || path.strip_prefix(top).is_some_and(|it| it.is_empty() || it.starts_with('/'))
}

impl Znode {
    pub fn deadline(&self) -> Option<u64> {
        match self.lifetime {
            _ if self.stat.num_children > 0 => None,
            Lifetime::Ttl(ttl) => Some(self.written_at + ttl as u64 + 1),
            Lifetime::Container => self.used_at.map(|time| time + CONTAINER_DELAY),
            Lifetime::Persistent | Lifetime::Ephemeral => None,
        }
    }

    fn store(&mut self, data: Content) {
        self.stat.data_length = length(&data);
        self.data = data;
    }
}

impl Default for Tree {
    fn default() -> Tree {
        let mut tree = Tree { zxid: 1 << 32, znodes: BTreeMap::new(), events: Vec::new() };
        for (path, num_children) in [("/", 1), ("/zookeeper", 2), (QUOTA, 0), (CONFIG, 0)] {
            let stat = Stat { num_children, cversion: -num_children, ..Stat::default() };
            let znode =
                Znode { data: Some("".into()), stat, acl: vec![Acl::OPEN], ..Znode::default() };
            tree.znodes.insert(path.into(), znode.into());
        }
        let config = tree.edit(CONFIG);
        config.stat.aversion = -1;
        config.acl[0].permissions = READ;
        tree
    }
}

impl Tree {
    pub fn read(&self, read: &Read, session: SessionId, client: &Identity) -> Outcome {
        let find = |path| self.find(path, client, READ);
        Ok(match read {
            Read::Exists(path, _) => Response::Stat(find(path)?.stat),
            Read::GetData(path, _) => Response::Data(find(path)?.data.clone(), find(path)?.stat),
            Read::GetChildren(path, _) => {
                let parts = self.znodes.keys().map(|it| split(it));
                let children = parts.filter(|(parent, name)| parent == path && !name.is_empty());
                Response::Children(children.map(|it| it.1.into()).collect(), find(path)?.stat)
            }
            Read::GetAcl(path) => {
                let znode = self.find(path, client, READ | ADMIN)?;
                let mut list = znode.acl.clone();
                for entry in &mut list {
                    if let Id::Digest(name) = &mut entry.id
                        && !allows(&znode.acl, client, ADMIN)
                    {
                        name.replace_range(name.find(':').unwrap_or(0).., ":x");
                    }
                }
                Response::Acl(list, znode.stat)
            }
            Read::CountDescendants(path) => {
                find(path).map(|_| Response::Count(self.usage(path).0 - 1))?
            }
            Read::GetEphemerals(prefix) => {
                let mut paths = self.ephemerals(session);
                paths.retain(|path| path.starts_with(prefix));
                Response::Paths(paths)
            }
        })
    }

    pub fn ephemerals(&self, session: SessionId) -> Vec<String> {
        let owned = self.znodes.iter().filter(|(_, it)| it.stat.ephemeral_owner == session);
        owned.map(|(path, _)| path.to_string()).collect()
    }

    pub fn write_all(&mut self, writes: &[Write], author: &Author<'_>) -> Vec<Outcome> {
        let mut trial = self.clone();
        let mut results = Vec::from_iter(writes.iter().map(|write| trial.write(write, author)));
        match results.iter().position(Result::is_err) {
            Some(failed) => {
                results[..failed].fill(Err(Error::RolledBack));
                results[failed + 1..].fill(Err(Error::Skipped));
            }
            None => *self = trial,
        }
        results
    }

    pub fn write(&mut self, write: &Write, author: &Author<'_>) -> Outcome {
        let zxid = self.zxid;
        let find = |path, permission| self.find(path, author.client, permission).map(|it| it.stat);
        match write {
            Write::Create(create) => self.create(create, author),
            Write::SetData(path, ..) | Write::SetAcl(path, ..) | Write::Check(path, _)
                if INVALID_PATHS.contains(&path.as_str()) =>
            {
                Err(Error::BadArguments)
            }
            Write::Delete(path, version) => {
                require(![QUOTA, CONFIG].contains(&path.as_str()), Error::BadArguments)?;
                find(split(path).0, DELETE)?;
                let stat = self.znodes.get(&**path).ok_or(Error::NoNode)?.stat;
                expect_version(stat.version, *version)?;
                require(stat.num_children == 0, Error::NotEmpty)?;
                self.delete(path, author.time);
                Ok(Response::Done)
            }
            Write::SetData(path, data, version) => {
                let old = find(path, WRITE)?;
                self.check_quota(path, 0, length(data) - old.data_length)?;
                expect_version(old.version, *version)?;
                let znode = self.edit(path);
                let mtime = old.mtime.max(author.time_of_day);
                znode.stat = Stat { mzxid: zxid, mtime, version: old.version + 1, ..old };
                znode.written_at = author.time;
                znode.store(data.clone());
                Ok(Response::Stat(self.report(EventKind::DataChanged, path)))
            }
            Write::SetAcl(path, list, version) => {
                let list = resolve(list, &author.client.logins)?;
                expect_version(find(path, ADMIN)?.aversion, *version)?;
                let znode = self.edit(path);
                znode.acl = list;
                znode.stat.aversion += 1;
                Ok(Response::Stat(znode.stat))
            }
            Write::Check(path, version) => {
                expect_version(find(path, READ)?.version, *version).map(|()| Response::Done)
            }
            Write::Refuse(error) => Err(*error),
        }
    }

    pub fn delete(&mut self, path: &str, time: u64) {
        self.report(EventKind::Deleted, path);
        self.znodes.remove(path);
        self.change_children(split(path).0, -1, time);
    }

    pub fn configure(&mut self, servers: &str) {
        let zxid = self.zxid;
        let config = self.edit(CONFIG);
        config.stat = Stat { mzxid: zxid, version: -1, ..config.stat };
        config.store(Some(format!("{servers}version={zxid:x}").into()));
        self.report(EventKind::DataChanged, CONFIG);
    }

    fn create(&mut self, create: &Create, author: &Author<'_>) -> Outcome {
        let parent_path = split(&create.path).0;
        require(!matches!(create.lifetime, Lifetime::Ttl(..=0)), Error::BadArguments)?;
        let acl = resolve(&create.acl, &author.client.logins)?;
        let parent = self.find(parent_path, author.client, CREATE)?;
        let mut path = create.path.clone();
        if create.is_sequential {
            path += &format!("{:010}", parent.sequence);
        }
        let is_invalid = INVALID_PATHS.contains(&path.as_str()) || path.contains(char::is_control);
        require(!is_invalid, Error::BadArguments)?;
        require(!self.znodes.contains_key(&*path), Error::NodeExists)?;
        require(parent.lifetime != Lifetime::Ephemeral, Error::NoChildrenForEphemerals)?;
        self.check_quota(&path, 1, length(&create.data))?;
        let Create { lifetime, .. } = *create;
        let stat = Stat {
            czxid: self.zxid,
            mzxid: self.zxid,
            pzxid: self.zxid,
            ctime: author.time_of_day,
            mtime: author.time_of_day,
            ephemeral_owner: if lifetime == Lifetime::Ephemeral { author.session } else { 0 },
            data_length: length(&create.data),
            ..Stat::default()
        };
        let data = create.data.clone();
        let znode =
            Znode { data, stat, acl, lifetime, written_at: author.time, ..Znode::default() };
        self.znodes.insert(path.as_str().into(), znode.into());
        self.report(EventKind::Created, &path);
        self.edit(parent_path).sequence += 1;
        self.change_children(parent_path, 1, author.time);
        Ok(Response::Created(path, stat))
    }

    fn change_children(&mut self, path: &str, difference: i32, time: u64) {
        let zxid = self.zxid;
        let parent = self.edit(path);
        parent.stat.num_children += difference;
        parent.stat.cversion += 1;
        parent.stat.pzxid = zxid;
        parent.used_at = Some(time);
        self.report(EventKind::ChildrenChanged, path);
    }

    /// Notes an event, counts the use of the quota again, and returns the stat of the znode.
    fn report(&mut self, kind: EventKind, path: &str) -> Stat {
        if self.znodes.contains_key(USAGE) {
            let (count, bytes) = self.usage(LIMITED);
            self.edit(USAGE).store(Some(format!("count={count},bytes={bytes}").into()));
        }
        let znode = &self.znodes[path];
        self.events.push((Event { kind, path: path.into(), zxid: self.zxid }, znode.acl.clone()));
        znode.stat
    }

    fn check_quota(&self, path: &str, znodes: i32, bytes: i32) -> Result<(), Error> {
        let (used_znodes, used_bytes) = self.usage(LIMITED);
        let fits = (znodes == 0 || used_znodes + znodes <= MAX_ZNODES)
            && (bytes == 0 || used_bytes + bytes <= MAX_BYTES);
        let is_limited = self.znodes.contains_key(USAGE) && is_within(path, LIMITED);
        require(fits || !is_limited, Error::QuotaExceeded)
    }

    /// Returns the znodes and the bytes at and below a path.
    fn usage(&self, top: &str) -> (i32, i32) {
        let within = self.znodes.iter().filter(|(path, _)| is_within(path, top));
        within.fold((0, 0), |(count, bytes), (_, it)| (count + 1, bytes + it.stat.data_length))
    }

    fn find(&self, path: &str, client: &Identity, permissions: i32) -> Result<&Znode, Error> {
        let znode = self.znodes.get(path).ok_or(Error::NoNode)?;
        require(allows(&znode.acl, client, permissions), Error::NoAuth).map(|()| &**znode)
    }

    fn edit(&mut self, path: &str) -> &mut Znode {
        Rc::make_mut(self.znodes.get_mut(path).expect("The caller has found the znode."))
    }
}

fn resolve(list: &[Acl], logins: &[Id]) -> Result<Vec<Acl>, Error> {
    let mut resolved = Vec::new();
    for (index, entry) in list.iter().enumerate() {
        require(!invalid_ids().contains(&entry.id), Error::InvalidAcl)?;
        if list[..index].contains(entry) {
            continue;
        }
        if entry.id == Id::Creator {
            let users = Vec::from_iter(logins.iter().filter(|id| **id != Id::Super).cloned());
            require(!users.is_empty(), Error::InvalidAcl)?;
            resolved.extend(users.into_iter().map(|id| Acl { id, ..*entry }));
        } else {
            resolved.push(entry.clone());
        }
    }
    require(!resolved.is_empty(), Error::InvalidAcl).map(|()| resolved)
}

fn length(data: &Content) -> i32 {
    data.as_ref().map_or(0, |data| data.len() as i32)
}

fn expect_version(actual: i32, expected: i32) -> Result<(), Error> {
    require([ANY_VERSION, actual].contains(&expected), Error::BadVersion)
}

fn require(holds: bool, error: Error) -> Result<(), Error> {
    if holds { Ok(()) } else { Err(error) }
}
