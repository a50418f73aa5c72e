//! A lock service that has lost keys or runs from an older copy, and `--recover`.

use std::path::Path;

use store_client::pb::{DeleteRangeRequest, DeleteRangeResponse};
use testkit::Running;

use crate::support::{Caller, Services, run, serve, start_locks, tablets, values, write_request};

fn start(data: &Path, flags: &[String]) -> (Running, Caller, String) {
    let (mut server, [clients, peers]) = serve(data, flags);
    server.wait_for("\"serving\"");
    (server, Caller::new(&clients), peers)
}

fn refusal(data: &Path, flags: &[String]) -> String {
    let exit = serve(data, flags).0.wait_for_exit();
    assert_eq!(exit.code, Some(3), "{exit}");
    exit.stderr
}

/// Returns the flag that a refusal advises.
fn advised(refusal: &str) -> String {
    format!("--recover={}", &refusal.split_once("--recover ").expect(refusal).1[..16])
}

#[test]
fn a_lost_or_older_root_is_refused_and_the_rows_are_recovered_from_gfs() {
    let (mut services, folder) = (Services::start(), tempfile::tempdir().unwrap());
    let data = folder.path().join("a");
    let (server, caller, peers) = start(&data, &services.flags());
    caller.create(&["row003"]);
    caller.write(&values(6, 1));
    run(&["compact", "t", "--endpoints", &peers]).unwrap();
    tablets(&peers, "SSTables", |all| all.iter().all(|it| it["files"] == 1));
    services.stop(server);
    let older = services.durable_keys();
    let (server, caller, _) = start(&data, &services.flags());
    caller.write(&values(2, 2));
    services.stop(server);
    let mut rows = values(6, 1);
    rows.extend(values(2, 2));

    let key = older.iter().find(|(key, _)| key.ends_with(b"/root")).unwrap().0.clone();
    let _: DeleteRangeResponse =
        services.call("KV", "DeleteRange", &DeleteRangeRequest { key, ..Default::default() });
    assert!(refusal(&data, &services.flags()).contains("has lost the key"));

    // Other users of the lock service have raised its revision above those of all logs.
    services.locks = start_locks();
    services.put(&older);
    services.put(&vec![("other".into(), "".into()); 30]);
    let refused = refusal(&data, &services.flags());
    assert!(refused.contains("an older copy"), "{refused}");
    let first = advised(&refused);
    assert!(refusal(&data, &services.and(&["--recover=0123456789abcdef"])).contains("names 0123"));
    let (server, caller, _) = start(&data, &services.and(&[&first]));
    caller.expect(&rows);
    caller.write(&values(1, 3));
    rows.extend(values(1, 3));
    services.stop(server);

    // The flag has acted, so it does not make a wrong lock service the right one.
    let (mut stale, old_caller, _) = start(&data, &services.and(&[&first]));
    old_caller.expect(&rows);
    let _old_locks = std::mem::replace(&mut services.locks, start_locks());
    let data = folder.path().join("b");
    let second = advised(&refusal(&data, &services.and(&[&first])));
    assert_ne!(second, first);

    // A server that was not stopped acknowledges no write after the recovery.
    let (_server, caller, _) = start(&data, &services.and(&[&second]));
    let late = old_caller.client.execute(write_request(&values(1, 4)));
    let exit = std::thread::scope(|scope| {
        let exit = scope.spawn(|| stale.wait_for_exit());
        let answered = old_caller.runtime.block_on(late);
        assert_ne!(answered, Ok(bigtable_rows::Response::Mutated(vec![Ok(())])));
        exit.join().unwrap()
    });
    assert!(exit.code == Some(3) && exit.stderr.contains("GFS has no directory"), "{exit}");
    caller.expect(&rows);
}

#[test]
fn a_member_with_another_root_serves_no_database_of_its_own() {
    let (services, folder) = (Services::start(), tempfile::tempdir().unwrap());
    let (_server, _, peers) = start(&folder.path().join("a"), &services.flags());
    let flags = services.and(&["--root=/mistyped", &format!("--join={peers}")]);
    assert!(refusal(&folder.path().join("b"), &flags).contains("those of the other servers"));
}

#[test]
fn a_server_that_stops_writes_its_watermark_before_it_gives_up_its_lock() {
    let (services, folder) = (Services::start(), tempfile::tempdir().unwrap());
    let (server, caller, _) = start(folder.path(), &services.flags());
    caller.create(&[]);
    caller.write(&values(1, 1));
    let revision = || {
        let mut keys = services.keys().kvs.into_iter();
        let key = keys.find(|it| String::from_utf8_lossy(&it.key).contains("watermarks/logs/"))?;
        Some(key.mod_revision)
    };
    let periodic = testkit::wait_for("the first watermark", revision);
    services.stop(server);
    assert!(revision() > Some(periodic));
}
