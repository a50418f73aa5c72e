//! Extended attributes, also beside clients that do not know them.

use coda::conflict::Side;
use coda::interface::{Command, Cursor, Founding, Query, Reply};
use coda::object::{MAX_XATTR_BYTES, Object};
use coda::server::{Outcome, Paths, Peer, Request, Server, Step};
use coda::transaction::{Change, Transaction};
use coda::venus::{Error, Keep};
use replica::{Machine, Operation};

use crate::support::{ACCESS, Client, id, run, two_clients};

fn tags(client: &Client, path: &str) -> String {
    let object = client.names().get(id(client, path)).unwrap();
    let all = object
        .xattrs
        .iter()
        .map(|(name, value)| format!("{}={}", name.escape_ascii(), value.escape_ascii()));
    Vec::from_iter(all).join(" ") + &"!".repeat(object.conflicts.len())
}

#[test]
fn each_attribute_merges_on_its_own() {
    for [first, second, path, expected] in [
        ["tag f a 1", "tag f b 2", "f", "a=1 b=2 old=0"],
        ["tag f a 1", "tag f a 1; untag f old", "f", "a=1"],
        ["tag f a 1", "write f new; mv f h", "h", "a=1 old=0"],
        ["tag f old 1", "tag f old 2", "f", "old=2!"],
        ["tag f old 1", "untag f old", "f", "!"],
        ["mkdir n; tag n a 1", "mkdir n; tag n b 2", "n", "a=1 b=2"],
        ["write n 1; tag n a 1", "write n 1; tag n b 2", "n", "a=1 b=2"],
    ] {
        let (mut servers, mut earlier, mut later) = two_clients();
        run(&mut earlier, "tag f old 0").and(servers.sync(&mut earlier)).unwrap();
        servers
            .sync(&mut later)
            .and(run(&mut earlier, first))
            .and(run(&mut later, second))
            .unwrap();
        servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
        assert_eq!(tags(&later, path), expected, "{first}, and later {second}");
        for (id, conflict) in later.conflicts_at(path.as_bytes()) {
            later.repair(id, &conflict, Keep::Only(Side::Earlier), 0).unwrap();
            assert_eq!(tags(&later, path), "old=1");
        }
    }
}

#[test]
fn the_attributes_of_an_object_have_a_limit() {
    let (_, mut client, _) = two_clients();
    let file = id(&client, "f");
    client.set_xattr(file, b"a", Some(&vec![0; MAX_XATTR_BYTES - 1]), 0).unwrap();
    assert_eq!(client.set_xattr(file, b"b", Some(b""), 0), Err(Error::NoSpace));
}

#[test]
fn an_older_client_sees_no_attributes_and_its_changes_keep_them() {
    let (mut servers, mut client, old) = two_clients();
    run(&mut client, "tag f a 1").and(servers.sync(&mut client)).unwrap();
    let (identity, file) = (old.identity().unwrap(), id(&old, "f"));
    let pull = Query::ChangesFormat6(identity, Cursor { after: old.version(), floor: None });
    let Reply::Page(page) = servers.volume.query(&pull) else { panic!() };
    let before = page.objects.into_iter().find(|it| it.0 == file).unwrap().1.unwrap();
    let after = Some(Object { accessed: 5, ..before.clone() });
    let transaction = Transaction::new(identity, 1, [Change { before: Some(before), after }], 1);
    let stage = transaction.stage(0).unwrap();
    assert!(!stage.needs_upgrade());
    servers.volume.apply(stage, 0);
    servers.volume.apply(Command::Commit(transaction.id), 0);
    servers.sync(&mut client).unwrap();
    assert_eq!((client.attributes(file).unwrap().accessed, tags(&client, "f")), (5, "a=1".into()));
}

#[test]
fn an_older_backup_is_refused_once_it_would_lack_attributes_and_an_older_mount_is_not() {
    let (mut servers, mut client, old) = two_clients();
    let register = Command::Register(Founding { volume: 7, access: ACCESS, now: 0 });
    let pull = Query::ChangesFormat6(old.identity().unwrap(), Cursor { after: 0, floor: None });
    let mount = [Operation::Read(Query::Version), Operation::Update(register)];
    let backup = &mount[1..];
    for (script, earlier_requests, is_served) in
        [("", backup, true), ("tag f a 1", backup, false), ("", &mount[..], true), ("", &[], true)]
    {
        run(&mut client, script).and(servers.sync(&mut client)).unwrap();
        let (mut server, mut peer) = (Server::new(Paths::new("/coda")), Peer::default());
        for operation in earlier_requests {
            server.begin_for(&mut peer, Request::Call(operation.clone()), 0);
        }
        let begun = server.begin_for(&mut peer, Request::Call(Operation::Read(pull.clone())), 0);
        let (mut job, Step::Volume(Operation::Read(query))) = begun else { panic!() };
        let last = server.resume(&mut job, Ok(Outcome::Reply(servers.volume.query(&query))));
        let Step::Respond(Ok(coda::server::Response::Reply(reply))) = last else { panic!() };
        assert_eq!(matches!(reply, Reply::Page(_)), is_served, "{earlier_requests:?}");
    }
}
