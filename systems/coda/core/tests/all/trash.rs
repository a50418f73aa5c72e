//! Removed objects that a user restores.

use coda::interface::{Command, Query, Reply};
use coda::trash::plan;
use coda::version::Id;
use coda::volume::Policy;
use replica::Machine;

use crate::support::{Client, Servers, run, two_clients};

fn undelete(servers: &Servers, client: &Client, path: &'static str, target: &str) -> Command {
    let Reply::Removed(all, None) = servers.volume.query(&Query::Removed(path.into(), Id::ROOT))
    else {
        panic!()
    };
    let places = plan(servers.volume.names(), &all, path.as_bytes(), target.as_bytes());
    Command::Undelete(client.identity().unwrap(), places, 0)
}

#[test]
fn a_removed_file_returns_with_the_directories_that_it_needs() {
    for [script, path, target, expected] in [
        ["rm f", "f", "f", "d/ d/g=g e/ f=f"],
        ["rm f; rm d/g; rmdir d", "d/g", "d/g", "d/ d/g=g e/"],
        ["rm f; rm d/g; rmdir d", "", "", "d/ d/g=g e/ f=f"],
        ["rm d/g; rmdir d", "d", "e/n", "e/ e/n/ e/n/g=g f=f"],
        ["rm d/g; rmdir d; mkdir d", "d", "d", "d/ d/g=g e/ f=f"],
        ["rm d/g; mv d e/d", "e", "e", "e/ e/d/ e/d/g=g f=f"],
        ["write t 1; mv t f", "f", "f", "d/ d/g=g e/ f=1"],
        ["write t 1; mv t f; write t 2; mv t f", "f", "old", "d/ d/g=g e/ f=2 old=1"],
        ["rm d/g; rmdir d", "d/other", "d/other", "e/ f=f"],
    ] {
        let (mut servers, mut client, mut other) = two_clients();
        for call in script.split(';') {
            run(&mut client, call).and(servers.sync(&mut client)).unwrap();
        }
        servers.volume.apply(undelete(&servers, &client, path, target), 0);
        assert_eq!(servers.describe(), expected, "{script}");
        servers.sync(&mut other).unwrap();
        assert!(other.names().objects().eq(servers.volume.names().objects()));
    }
}

#[test]
fn a_restored_file_is_no_garbage_and_a_late_duplicate_undoes_no_later_removal() {
    let (mut servers, mut client, _) = two_clients();
    run(&mut client, "rm f").and(servers.sync(&mut client)).unwrap();
    let command = undelete(&servers, &client, "f", "f");
    assert_eq!(servers.volume.apply(command.clone(), 0), Reply::Undeleted(1));
    assert_eq!(servers.volume.due(), None);
    servers.sync(&mut client).and(run(&mut client, "rm f")).and(servers.sync(&mut client)).unwrap();
    assert_eq!(servers.volume.apply(command, 0), Reply::Undeleted(0));
    let command = undelete(&servers, &client, "f", "f");
    servers.volume.apply(Command::Expire, Policy::default().retention);
    assert_eq!(servers.volume.apply(command, 0), Reply::Undeleted(0));
}
