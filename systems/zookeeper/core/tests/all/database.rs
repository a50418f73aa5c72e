//! The database without a cluster: its limits, its deadlines, and its parts.

use std::sync::Arc;

use bytes::Bytes;
use replica::Machine;
use zookeeper::Database;
use zookeeper::acl::{ALL, Acl, Id, Identity};
use zookeeper::database::{
    Applied, Batch, CONTAINER_DELAY, Command, GRACE, Handshake, Import, Ownership, Znode,
};
use zookeeper::request::{ANY_VERSION, Create, Lifetime, Transaction, Write};
use zookeeper::response::{Error, Outcome, Response};

const TIMEOUT: u32 = 60_000;

/// A database with one session, at a time of the log.
struct Example {
    database: Database,
    owner: Ownership,
    time: u64,
}

impl Example {
    fn new() -> Example {
        let mut example =
            Example { database: Database::default(), owner: Ownership::default(), time: 0 };
        example.owner = example.connect();
        example
    }

    fn connect(&mut self) -> Ownership {
        let handshake =
            Handshake { session: self.owner.session, password: [1; 16], timeout: TIMEOUT, seen: 0 };
        match self.database.apply(Command::Connect(handshake), self.time) {
            Applied::Connected(owner) => owner,
            other => panic!("{other}"),
        }
    }

    fn execute(&mut self, transaction: Transaction) -> Outcome {
        let (owner, identity, transactions) = (self.owner, Identity::default(), vec![transaction]);
        let batch = Batch { owner, identity, renews: false, time_of_day: 0, transactions };
        match self.database.apply(Command::Batch(Arc::new(batch)), self.time) {
            Applied::Executed(mut results) => results.remove(0).1,
            Applied::Refused(error) => Err(error),
            other => panic!("{other}"),
        }
    }

    fn write(&mut self, write: Write) {
        self.execute(Transaction::One(write)).unwrap();
    }

    fn create(&mut self, path: &str, lifetime: Lifetime) {
        self.write(Write::Create(Create { lifetime, ..Create::new(path, None) }));
    }

    /// Returns the children of the root after a sweep at this time.
    fn sweep(&mut self, time: u64) -> String {
        self.time = time;
        self.database.apply(Command::Sweep, time);
        self.database.children("/", "", 10).join(" ")
    }
}

#[test]
fn each_lifetime_ends_at_its_time_and_not_before() {
    let mut it = Example::new();
    it.create("/box", Lifetime::Container);
    it.create("/box/ttl", Lifetime::Ttl(100));
    it.create("/lock", Lifetime::Ephemeral);
    it.create("/ttl", Lifetime::Ttl(10));
    it.create("/ttl/child", Lifetime::Persistent);
    it.time = 50;
    it.write(Write::SetData("/box/ttl".into(), None, ANY_VERSION));
    it.sweep(150);
    assert!(it.database.znode("/box/ttl").is_some());
    it.sweep(151);
    assert_eq!(it.sweep(150 + CONTAINER_DELAY), "box lock ttl zookeeper");
    it.write(Write::Delete("/ttl/child".into(), ANY_VERSION));
    assert_eq!(it.sweep(151 + CONTAINER_DELAY), "lock zookeeper");
    assert_eq!(it.sweep(u64::from(TIMEOUT) + GRACE), "lock zookeeper");
    assert_eq!(it.sweep(it.time + 1), "zookeeper");
    assert!(it.database.due().is_none());
}

#[test]
fn a_late_write_of_an_earlier_connection_has_no_effect() {
    let mut it = Example::new();
    it.connect();
    let late = Transaction::One(Write::Create(Create::new("/late", None)));
    assert_eq!(it.execute(late), Err(Error::SessionMoved));
    assert_eq!(it.sweep(0), "zookeeper");
}

#[test]
fn data_of_any_size_survives_children_and_a_transfer_and_leaves_nothing_behind() {
    let mut it = Example::new();
    it.create("/a", Lifetime::Persistent);
    it.write(Write::Delete("/a".into(), ANY_VERSION));
    let empty = it.database.size();
    it.create("/a", Lifetime::Persistent);
    for length in [1_024, 1_025, 600_000, 0, 300_000] {
        let data = Some(Bytes::from(vec![length as u8; length]));
        it.write(Write::SetData("/a".into(), data.clone(), ANY_VERSION));
        it.create("/a/child", Lifetime::Persistent);
        it.write(Write::Delete("/a/child".into(), ANY_VERSION));
        assert!(it.database.size() < empty + length as u64 + 200, "{length}");
        let (mut copy, mut next) = (Database::default(), Some(Bytes::new()));
        while let Some((part, later)) = next.map(|from| it.database.part(&from)) {
            copy.add_part(part);
            next = later;
        }
        assert!(copy == it.database && copy.znode_with_data("/a").unwrap().1 == data, "{length}");
    }
    it.write(Write::Delete("/a".into(), ANY_VERSION));
    assert_eq!(it.database.size(), empty);
}

#[test]
fn long_lists_are_limited_and_so_is_their_use_in_one_transaction() {
    let mut it = Example::new();
    let list = |count, length| {
        let entry = |index| Acl { permissions: ALL, id: Id::Sasl(format!("{index:length$}")) };
        Vec::from_iter([Acl::OPEN].into_iter().chain((1..count).map(entry)))
    };
    let set = |list| Transaction::One(Write::SetAcl("/".into(), list, ANY_VERSION));
    assert_eq!(it.execute(set(list(257, 3))), Err(Error::InvalidAcl));
    assert_eq!(it.execute(set(list(2, 20_000))), Err(Error::InvalidAcl));
    it.execute(set(list(2, 16_000))).unwrap();
    let writes = vec![Write::SetData("/".into(), None, ANY_VERSION); 1_000];
    let Ok(Response::Multi(results)) = it.execute(Transaction::Multi(writes)) else { panic!() };
    assert!(results.contains(&Err(Error::QuotaExceeded)));
    assert_eq!(it.database.znode("/").unwrap().version, 0);
}

#[test]
fn the_line_of_a_handshake_shows_all_but_its_password() {
    let line =
        |session, seen| Handshake { session, password: [7; 16], timeout: 9, seen }.to_string();
    assert_eq!(line(0, 0), "open a session of 9ms");
    assert_eq!(line(0, 16), "open a session of 9ms after 0x10");
    assert_eq!(line(1, 16), "resume session 0x1 for 9ms after 0x10");
}

#[test]
fn a_survivor_expires_all_sessions_and_is_ahead_of_every_lost_zxid() {
    let mut it = Example::new();
    it.create("/kept", Lifetime::Persistent);
    it.create("/lock", Lifetime::Ephemeral);
    let survivor = it.database.clone();
    it.create("/lost", Lifetime::Ephemeral);
    let lost = std::mem::replace(&mut it.database, survivor);
    it.database.skip_lost_history(0);
    assert!(it.database.totals().zxid > lost.totals().zxid);
    assert_eq!(it.execute(Transaction::Close), Err(Error::SessionExpired));
    assert_eq!(it.sweep(0), "kept zookeeper");
}

#[test]
fn a_survivor_is_ahead_of_every_lost_version_and_sequence_number() {
    let mut it = Example::new();
    let paths = ["/", "/locks", "/locks/a", "/locks/a/b"];
    paths[1..].iter().for_each(|path| it.create(path, Lifetime::Persistent));
    let before = it.database.clone();
    it.database.skip_lost_history(0);
    for path in paths {
        let [(old, _), (new, _)] =
            [&before, &it.database].map(|it| it.znode_with_data(path).unwrap());
        assert_eq!(new.version - old.version, 1 << 24, "{path}");
        assert_eq!(new.created_children - old.created_children, 1 << 24, "{path}");
    }
    let mut worn = Znode { version: -3, created_children: i32::MAX - 4, ..Znode::default() };
    worn.skip_lost_numbers("/worn");
    assert_eq!((worn.version, worn.created_children), (-3, i32::MAX - 2));
}

#[test]
fn versions_skip_the_wildcard_once_all_members_do() {
    for (skips, expected) in [(false, ANY_VERSION), (true, 0)] {
        let mut database = Database::default();
        if skips {
            database.apply(Command::SkipAnyVersion, 0);
        }
        let znode = Znode { version: -2, aversion: -2, ..Znode::default() };
        let znodes = Import::Znodes(vec![("/old".into(), znode, Bytes::new())]);
        let finish = Import::Finish(database.totals().znodes + 1, 0);
        for step in [Import::Begin(1), znodes, finish] {
            assert_eq!(database.apply(Command::Import(Arc::new(step)), 0), Applied::Done);
        }
        let mut it = Example { database, owner: Ownership::default(), time: 0 };
        it.owner = it.connect();
        it.write(Write::SetData("/old".into(), None, -2));
        it.write(Write::SetAcl("/old".into(), vec![Acl::OPEN], -2));
        let znode = it.database.znode("/old").unwrap();
        assert_eq!((znode.version, znode.aversion), (expected, expected));
    }
}

#[test]
fn leading_zeros_in_an_address_are_decimal() {
    let client = Identity { address: Some([10, 8, 0, 1].into()), logins: Vec::new() };
    let list = |name| client.resolve(&[Acl { permissions: ALL, id: Id::new("ip", name) }]);
    for name in ["010.008.000.001", "010.008.0.0/016", "+10.8.-0.1", "1.2.3.4/-0"] {
        assert_eq!(client.check(&list(name).unwrap(), ALL), Ok(()));
    }
    assert_eq!(client.check(&list("012.8.0.1").unwrap(), ALL), Err(Error::NoAuth));
    for name in ["010.8.0.256", "10.8.0.-1", "10.8.1", "10.8.0.1/033", "10.8.0.1/"] {
        assert_eq!(list(name), Err(Error::InvalidAcl), "{name}");
    }
}
