//! The open connections of a node, as others see them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use dynamo_types::Reply;
use dynamo_types::channels::{Space, Topic};
use tokio::sync::oneshot;

use super::acl::logins::Login;
use super::acl::user::User;
use super::decoder::Words;
use super::encoder::Version;
use super::mailbox::{Mailbox, lock};

/// The connections by their numbers.
#[derive(Default)]
pub struct Registry(Mutex<BTreeMap<u64, Arc<Profile>>>);

/// The socket of a connection.
#[derive(Clone, Copy)]
pub struct Socket {
    pub remote: SocketAddr,
    pub local: SocketAddr,
    pub descriptor: i32,
}

/// One connection.
pub struct Profile {
    pub id: u64,
    pub socket: Socket,
    pub since: Instant,
    pub mailbox: Mailbox,
    details: Mutex<Details>,
}

/// What changes while a connection is open.
pub struct Details {
    pub name: String,
    pub library: String,
    pub library_version: String,
    pub user: Arc<User>,
    /// The login that must stay valid. A client that has not logged in has none.
    pub login: Option<Login>,
    pub topics: Topics,
    pub blockage: Option<Blockage>,
    pub is_monitor: bool,
    pub activity: Activity,
    pub buffers: Buffers,
}

/// The subscriptions of a connection.
#[derive(Default)]
pub struct Topics {
    all: BTreeSet<Topic>,
    /// Their number in each [`Space`].
    counts: [usize; 3],
}

/// A command that waits for a key.
pub struct Blockage {
    pub words: Words,
    pub has_timeout: bool,
    /// Ends it with a reply.
    pub unblock: oneshot::Sender<Reply>,
}

/// The state of a connection at its last command.
#[derive(Clone, Copy)]
pub struct Activity {
    pub time: Instant,
    pub command: &'static str,
    pub command_bytes: usize,
    pub database: u8,
    pub version: Version,
    /// The number and the size of the commands in its transaction.
    pub transaction: Option<(usize, usize)>,
}

/// The used and the allocated bytes of a connection's buffers.
#[derive(Clone, Copy, Default)]
pub struct Buffers {
    pub input: (usize, usize),
    pub output: (usize, usize),
}

impl Registry {
    pub fn add(&self, profile: Arc<Profile>) {
        lock(&self.0).insert(profile.id, profile);
    }

    pub fn remove(&self, id: u64) {
        lock(&self.0).remove(&id);
    }

    pub fn get(&self, id: u64) -> Option<Arc<Profile>> {
        lock(&self.0).get(&id).cloned()
    }

    /// Returns the connections that nobody has closed.
    pub fn open(&self) -> Vec<Arc<Profile>> {
        lock(&self.0).values().filter(|it| !it.mailbox.is_closed()).cloned().collect()
    }
}

impl Profile {
    pub fn new(id: u64, socket: Socket, user: Arc<User>) -> Profile {
        let since = Instant::now();
        let activity = Activity {
            time: since,
            command: "NULL",
            command_bytes: 0,
            database: 0,
            version: Version::Resp2,
            transaction: None,
        };
        let details = Details {
            name: String::new(),
            library: String::new(),
            library_version: String::new(),
            user,
            login: None,
            topics: Topics::default(),
            blockage: None,
            is_monitor: false,
            activity,
            buffers: Buffers::default(),
        };
        Profile { id, socket, since, mailbox: Mailbox::default(), details: Mutex::new(details) }
    }

    pub fn details(&self) -> MutexGuard<'_, Details> {
        lock(&self.details)
    }

    /// Returns the bytes of its buffers, its commands and its mail.
    pub fn memory(&self) -> usize {
        let Details { activity, buffers, .. } = *self.details();
        let queued = activity.transaction.map_or(0, |(_, bytes)| bytes);
        buffers.input.1 + buffers.output.1 + activity.command_bytes + queued + self.mailbox.load().1
    }

    /// Returns its line in `CLIENT LIST`.
    pub fn line(&self) -> String {
        let memory = self.memory();
        let (pushes, push_bytes) = self.mailbox.load();
        let details = self.details();
        let Details { name, library, library_version, topics, activity, buffers, .. } = &*details;
        let Socket { remote, local, descriptor } = self.socket;
        let Activity { command, command_bytes, database, version, transaction, time } = *activity;
        let Buffers { input: (unread, input_room), output: (unsent, output_room) } = *buffers;
        let [channels, patterns, shards] = topics.counts;
        format!(
            "id={} addr={remote} laddr={local} fd={descriptor} name={name} age={} idle={} flags={} \
             db={database} sub={channels} psub={patterns} ssub={shards} multi={} qbuf={unread} \
             qbuf-free={} argv-mem={command_bytes} multi-mem={} rbs={output_room} \
             rbp={output_room} obl={unsent} oll={pushes} omem={push_bytes} tot-mem={memory} \
             events=r cmd={command} user={} redir=-1 resp={} \
             lib-name={library} lib-ver={library_version}\n",
            self.id,
            self.since.elapsed().as_secs(),
            time.elapsed().as_secs(),
            details.flags(),
            transaction.map_or(-1, |(count, _)| count as i64),
            input_room - unread,
            transaction.map_or(0, |(_, bytes)| bytes),
            String::from_utf8_lossy(&details.user.name),
            version as u8,
        )
    }
}

impl Details {
    /// Ends its blocked command with a reply. Returns whether it had one.
    pub fn unblock(&mut self, reply: Reply) -> bool {
        self.blockage.take().is_some_and(|it| it.unblock.send(reply).is_ok())
    }

    fn flags(&self) -> String {
        let flags = [
            ('O', self.is_monitor),
            ('P', !self.topics.is_empty()),
            ('x', self.activity.transaction.is_some()),
            ('b', self.blockage.is_some()),
        ];
        let set = String::from_iter(flags.iter().filter(|it| it.1).map(|(flag, _)| flag));
        if set.is_empty() { "N".into() } else { set }
    }
}

impl Topics {
    /// Adds or removes a topic. Returns whether that has changed anything.
    pub fn set(&mut self, topic: &Topic, is_wanted: bool) -> bool {
        let count = &mut self.counts[topic.space as usize];
        if is_wanted && self.all.insert(topic.clone()) {
            *count += 1;
        } else if !is_wanted && self.all.remove(topic) {
            *count -= 1;
        } else {
            return false;
        }
        true
    }

    /// Returns the number that acknowledges a change of this kind.
    pub fn count(&self, space: Space) -> usize {
        let shards = self.counts[Space::Shard as usize];
        if space == Space::Shard { shards } else { self.all.len() - shards }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Topic> {
        self.all.iter()
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }
}
