//! Extended attributes.

use coda::conflict::Side;
use coda::object::MAX_XATTR_BYTES;
use coda::venus::{Error, Keep};

use crate::support::{Client, id, run, two_clients};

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
