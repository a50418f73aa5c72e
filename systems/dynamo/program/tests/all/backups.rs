//! A backup has one moment of a consistent cluster, all users, and all siblings.

use std::path::Path;
use std::thread;

use crate::connection::Connection;
use crate::gauges::{ports, wait_for_gauges};
use crate::interchange::{CONSISTENT, restore, transfer};
use crate::{LEADERLESS, PROGRAM, Single, cluster};

fn back_up(file: &Path, node: &Single, flags: &[&str]) -> String {
    let (code, text) = transfer("backup", file, node, flags);
    assert!(code == 0, "{text}");
    text
}

#[test]
fn a_backup_of_a_consistent_cluster_has_each_moving_key_once() {
    let top = tempfile::tempdir().unwrap();
    let file = top.path().join("backup");
    let node = Single::with_usual_timers(&top.path().join("data"), CONSISTENT);
    let mut client = node.connect();
    (0..20).for_each(|job| client.expect(&[(&format!("set job{job} x"), "OK")]));
    client.expect(&[("eval \"for i = 1, 2000 do redis.call('set', i, i) end\" 0", "nil")]);
    let endpoints = format!("--endpoints=127.0.0.1:{}", node.port);
    thread::scope(|scope| {
        let backup = scope.spawn(|| crate::run(&["backup", file.to_str().unwrap(), &endpoints]));
        let mut job = 0;
        while !backup.is_finished() {
            (job..job + 20).for_each(|it| client.send(&format!("rename job{it} job{}", it + 20)));
            (0..20).for_each(|_| assert_eq!(client.receive(), "OK"));
            job += 20;
        }
    });
    restore(&file, &node);
    assert_eq!(client.ask("dbsize"), "2020");
    client.expect(&[("acl setuser ann on nopass ~a* +@all -acl", "OK"), ("auth ann x", "OK")]);
    client.expect(&[("dynamo.snapshot", "NOPERM"), ("dynamo.users", "NOPERM")]);
}

#[test]
fn a_state_from_a_repository_is_never_mixed_with_later_keys() {
    for mode in [CONSISTENT, LEADERLESS] {
        let top = tempfile::tempdir().unwrap();
        let node = Single::with_usual_timers(&top.path().join("data"), mode);
        let place = format!("--repository={}", top.path().join("place").display());
        let run =
            |verb| crate::run(&[verb, &place, &format!("--endpoints=127.0.0.1:{}", node.port)]);
        let mut client = node.connect();
        client.expect(&[("set earlier x", "OK")]);
        assert_eq!(crate::run(&["repository", "init", &place["--repository=".len()..]]).0, 0);
        assert_eq!(run("backup").0, 0);

        client.expect(&[("flushall", "OK")]);
        client.expect(&[("select 15", "OK"), ("set later x", "OK")]);
        let (code, text) = run("restore");
        assert!(code != 0 && text.contains("FLUSHALL"), "{text}");
        client.expect(&[("flushall", "OK")]);
        assert_eq!(run("restore").0, 0);
        node.connect().expect(&[("keys *", "[earlier]")]);
    }
}

#[test]
fn a_restore_overwrites_keys_only_with_a_flag() {
    for mode in [CONSISTENT, LEADERLESS] {
        let top = tempfile::tempdir().unwrap();
        let node = Single::with_usual_timers(&top.path().join("data"), mode);
        let mut client = node.connect();
        client.expect(&[("select 3", "OK")]);
        for format in ["synod", "rdb"] {
            let file = top.path().join(format);
            client.expect(&[("set balance 100", "OK")]);
            back_up(&file, &node, &["--format", format]);
            client.expect(&[("set balance 250", "OK"), ("set later x", "OK")]);
            let (code, text) = transfer("restore", &file, &node, &[]);
            assert!(code == 2 && text.contains("--replace"), "{text}");
            client.expect(&[("get balance", "250")]);
            assert_eq!(transfer("restore", &file, &node, &["--replace"]).0, 0);
            client.expect(&[("mget balance later", "[100 x]")]);
        }
    }
}

#[test]
fn a_backup_has_the_stored_password_of_default_but_not_that_of_the_flag() {
    for mode in [CONSISTENT, LEADERLESS] {
        let top = tempfile::tempdir().unwrap();
        let path = |name: &str| top.path().join(name);
        let flags = [mode, &["--requirepass=flag"]].concat();
        let node = Single::with_usual_timers(&path("data"), &flags);
        let mut client = node.connect();
        client.expect(&[("auth flag", "OK"), ("acl setuser zoe on >own ~* +@all", "OK")]);
        client.expect(&[("acl setuser default >root -acl|setuser", "OK")]);
        back_up(&path("live"), &node, &["--password=root"]);
        drop(node);
        testkit::back_up_directory(PROGRAM, &path("data"), &path("salvaged"), "");
        for file in [path("live"), path("salvaged")] {
            let node = Single::with_usual_timers(&file.with_extension("data"), mode);
            restore(&file, &node);
            let mut client = node.connect();
            client.expect(&[("ping", "NOAUTH"), ("auth flag", "WRONGPASS"), ("auth root", "OK")]);
            back_up(&file.with_extension("again"), &node, &["--user=zoe", "--password=own"]);
        }
    }
}

#[test]
fn a_restore_does_not_open_a_cluster_that_has_a_password() {
    let top = tempfile::tempdir().unwrap();
    let file = top.path().join("backup");
    let node = Single::start(&top.path().join("data"), &[]);
    node.connect().expect(&[("acl setuser default -keys", "OK")]);
    back_up(&file, &node, &[]);
    node.connect().expect(&[("acl setuser default >root +keys", "OK")]);
    assert_eq!(transfer("restore", &file, &node, &["--password=root"]).0, 0);
    node.connect().expect(&[("ping", "NOAUTH"), ("auth root", "OK"), ("keys *", "NOPERM")]);
    node.connect().expect(&[
        ("auth root", "OK"),
        ("acl setuser zoe on >own ~* +@all", "OK"),
        ("auth zoe own", "OK"),
        ("acl setuser default off nopass", "OK"),
    ]);
    assert_eq!(transfer("restore", &file, &node, &["--user=zoe", "--password=own"]).0, 0);
    node.connect().expect(&[("ping", "NOAUTH")]);
}

#[test]
fn a_backup_has_the_siblings_of_a_string() {
    let top = tempfile::tempdir().unwrap();
    let path = |name: &str| top.path().join(name);
    let node = Single::start(&path("data"), &[]);
    let mut client = node.connect();
    for value in ["a", "b", "c"] {
        client.expect(&[(&format!("dynamo.put cart '' {value}"), "OK")]);
    }
    client.expect(&[("expireat cart 9000000000", "1")]);
    back_up(&path("live"), &node, &[]);
    let export = back_up(&path("rdb"), &node, &["--format=rdb"]);
    drop(node);
    testkit::back_up_directory(PROGRAM, &path("data"), &path("salvaged"), "");
    let node = Single::start(&path("new"), &[]);
    let mut client = node.connect();
    for file in [path("live"), path("salvaged"), "tests/samples/v4.backup".into()] {
        restore(&file, &node);
        assert!(client.ask("dynamo.get cart").ends_with(" [c b a]]"), "{file:?}");
        client.expect(&[("get cart", "c"), ("expiretime cart", "9000000000")]);
    }
    assert!(export.contains("siblings"), "{export}");
    let node = Single::with_usual_timers(&path("consistent"), CONSISTENT);
    assert!(transfer("restore", &path("live"), &node, &[]).1.contains("siblings"));
    node.connect().expect(&[("get cart", "c")]);
}

#[test]
fn a_restore_gives_no_new_right_to_clients_without_a_password() {
    let top = tempfile::tempdir().unwrap();
    let file = top.path().join("backup");
    let node = Single::start(&top.path().join("data"), &[]);
    let mut client = node.connect();
    client.expect(&[("acl setuser zoe on >own ~* +@all", "OK"), ("auth zoe own", "OK")]);
    client.expect(&[("acl setuser default -keys", "OK")]);
    back_up(&file, &node, &[]);
    let restore = || transfer("restore", &file, &node, &["--user=zoe", "--password=own"]);

    client.expect(&[("acl setuser default -@all +ping", "OK")]);
    let (code, text) = restore();
    node.connect().expect(&[("ping", "PONG"), ("get a", "NOPERM")]);
    assert!(code == 0 && text.contains("keeps its present rights"), "{text}");

    client.expect(&[("acl setuser default +@all", "OK")]);
    for (code, text) in [restore(), restore()] {
        assert!(code == 0 && !text.contains("WARNING"), "{text}");
    }
    node.connect().expect(&[("get a", "nil"), ("keys *", "NOPERM")]);
}

#[test]
fn siblings_that_exceed_a_message_are_saved_at_every_node_and_restored() {
    let mut cluster = cluster(3, &[]);
    cluster.nodes().for_each(|node| Connection::new(&cluster, node).expect(&[("ping", "PONG")]));
    for node in cluster.nodes() {
        cluster.kill_all();
        cluster.restart(node).unwrap();
        let mut client = Connection::new(&cluster, node);
        client.expect(&[("dynamo.consistency r 1 w 1", "OK")]);
        client.wait_for(&format!("setrange big 22999999 {node}"), "23000000");
    }
    cluster.kill_all();
    cluster.start().unwrap();
    wait_for_gauges(&ports(&cluster), &[("suspected_members", 0)]);
    // The coordinator answers this only once it has all three values.
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("dynamo.consistency r 3", "OK")]);
    client.wait_for("strlen big", "23000000");
    client.expect(&[("expireat big 9000000000", "1")]);
    let top = tempfile::tempdir().unwrap();
    let target = Single::with_usual_timers(&top.path().join("data"), LEADERLESS);
    for node in cluster.nodes() {
        let file = top.path().join(node.to_string());
        let endpoints = format!("--endpoints={}", cluster.endpoint(node));
        let (code, text) = testkit::wait_for("the end of anti-entropy", || {
            let outcome = crate::run(&["backup", file.to_str().unwrap(), &endpoints]);
            Some(outcome).filter(|(_, text)| !text.contains("TRYAGAIN"))
        });
        assert!(code == 0 && text.contains("1 keys") && !text.contains("siblings"), "{text}");
        restore(&file, &target);
        let mut client = target.connect();
        assert!(client.ask("dynamo.get big").replace('\0', "").ends_with(" [2 1 0]]"));
        client.expect(&[("getrange big -1 -1", "2"), ("expiretime big", "9000000000")]);
    }
    restore_without_the_right_to_add_siblings(&top.path().join("0"), &target);
}

/// Checks that the key `big` still gets its latest value, and that the restore names it.
fn restore_without_the_right_to_add_siblings(file: &Path, target: &Single) {
    let mut client = target.connect();
    client.expect(&[("flushall", "OK"), ("acl setuser zoe on >own ~* +@all -dynamo.extend", "OK")]);
    let (code, text) = transfer("restore", file, target, &["--user=zoe", "--password=own"]);
    client.expect(&[("getrange big -1 -1", "2"), ("expiretime big", "9000000000")]);
    assert!(code == 2 && text.contains("lack their siblings") && text.contains("big"), "{text}");
}

#[test]
fn a_backup_with_a_stream_passes_its_verification() {
    let top = tempfile::tempdir().unwrap();
    let node = Single::with_usual_timers(&top.path().join("data"), CONSISTENT);
    node.connect().expect(&[("xadd events 1-1 a b", "1-1")]);
    let flags = format!("--endpoints=127.0.0.1:{}", node.port);
    testkit::check_pipe_and_repository(PROGRAM, &flags, ("keys", &1.into()));
}

#[test]
fn the_drill_undoes_a_mistake_in_a_consistent_cluster() {
    let installed = testkit::Installation::new(PROGRAM, "synod-dynamo");
    let (code, text) = installed.run(&["drill", "undo", "--writes=3"]);
    assert!(code == Some(0) && text.contains("1 passed"), "{text}");
}
