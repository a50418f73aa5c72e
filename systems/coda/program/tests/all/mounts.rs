//! Programs on real mounts.

use std::fs;
use std::io::{self, Write};
use std::net::TcpStream;

use serde_json::json;
use testkit::{Running, wait_for};

use crate::support::{Site, has_fuse};

/// Writes through a mapping after its descriptor is closed. Python's own `mmap` keeps a copy open.
const MAPS: &str = r#"python3 -c '
import ctypes, os
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
file = os.open("a/mapped", os.O_RDWR)
page = libc.mmap(None, ctypes.c_size_t(4), 3, 1, file, ctypes.c_long(0))
os.close(file)
ctypes.memmove(page, b"late", 4)'"#;

#[test]
fn a_second_client_gets_callbacks_and_every_kind_of_change() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mounts = [site.mount("a", &[]), site.mount("b", &["--sync-on-close"])];
    site.shell("test ! -e b/f; echo first > a/f");
    for (change, expected) in
        [(":", "first\n"), ("echo again > a/f", "again\n"), ("echo more >> a/f", "again\nmore\n")]
    {
        site.shell(change);
        wait_for(expected, || {
            fs::read_to_string(site.path("b/f")).ok().filter(|it| it == expected)
        });
    }
    site.shell(&format!(
        "mkdir a/d; ln a/f a/d/hard; ln -s ../f a/d/soft; mkfifo a/d/pipe; chmod 640 a/f
         seq 700000 > large; cp -p large a/large; truncate -s 2 a/d/hard
         echo .... > a/mapped; {MAPS}
         exec 3<>a/gone; rm a/gone; echo kept >&3; grep -q kept /dev/fd/3
         mkfifo a/p; exec 4<>a/p; rm a/p; test -p /dev/fd/4
         mkfifo a/p a/q; exec 5<>a/p; mv a/q a/p; test -p /dev/fd/5; rm a/p"
    ));
    site.sync("a b");
    let list = |name| site.shell(&format!("cd {name}; find . -printf '%p %y %m %n %s %i %T@\\n'"));
    assert_eq!(list("a"), list("b"));
    assert_eq!(
        site.shell("cmp large b/large; cat b/d/soft b/mapped; ls b"),
        "aglate\nd\nf\nlarge\nmapped"
    );
    assert_eq!(
        site.shell("gfs put b/f /copy >/dev/null; gfs get /copy b/back >/dev/null; cat b/back"),
        "ag"
    );
}

#[test]
fn work_goes_on_without_servers_and_survives_a_kill() {
    if !has_fuse() {
        return;
    }
    let mut site = Site::new(1);
    let (mut a, _b) = (site.mount("a", &[]), site.mount("b", &[]));
    site.shell("mkdir b/src; echo one > b/src/kept; echo two > b/other");
    site.sync("b a");
    site.shell("coda hoard a/src; echo three > b/src/later");
    site.sync("b a");
    site.servers.kill(0);
    assert_eq!(site.shell("cat a/src/*"), "one\nthree");
    site.fails("cat a/other", "Network is down");
    site.fails("coda sync a --patience 0", "cannot sync with the servers");
    let status =
        wait_for("the outage", || Some(site.status("a")).filter(|it| it["state"] == "offline"));
    assert_eq!(status["misses"], json!(["other"]));
    let inode = site.shell(
        "echo new > a/src/new; echo more >> a/src/kept; echo t > a/t; rm a/t; stat -c %i a/src/new",
    );
    a.process = None;
    let mut a = site.mount("a", &[]);
    assert_eq!(site.shell("cat a/src/new"), "new");
    site.servers.restart(0).unwrap();
    wait_for("reintegration", || fs::read(site.path("b/src/new")).ok());
    // The log may have left in two transactions.
    site.sync("a b");
    assert_eq!(site.shell("cat b/src/kept; stat -c %i b/src/new"), format!("one\nmore\n{inode}"));
    a.process.take().unwrap().stop();
    assert_eq!(site.shell("ls -A a"), "");
}

#[test]
fn status_lists_a_conflict_and_repair_resolves_it() {
    if !has_fuse() {
        return;
    }
    let mut site = Site::new(3);
    let _mounts = [site.mount("a", &[]), site.mount("b", &[])];
    site.shell("echo base > a/f");
    site.sync("a b");
    site.servers.kill(0);
    site.shell("coda disconnect b; echo A > a/f; echo B > b/f; touch a/x b/y");
    site.sync("a b a");
    assert_eq!(site.shell("cd a; grep . f*; ls x y"), "f:B\nf.conflict-1:A\nx\ny");
    let conflict = &site.status("a")["conflicts"][0];
    assert_eq!((&conflict["path"], &conflict["copy"]), (&json!("f"), &json!("f.conflict-1")));
    site.fails("coda repair a/x --keep mine", "it has no conflict");
    assert_eq!(site.shell("coda repair a/f --keep mine; cat a/f*"), "repaired\nA");
    site.sync("a b");
    assert_eq!(site.shell("cat b/f*"), "A");
    site.shell("coda disconnect b; mkdir -m 755 a/n; mkdir -m 700 b/n; touch a/n/x b/n/y");
    site.sync("a b");
    assert!(site.shell("coda status b").contains("--keep merged"));
    assert_eq!(site.shell("coda repair b/n --keep merged; ls b/n*"), "repaired\nx\ny");
    assert_eq!(site.status("b")["conflict_count"], 0);
}

#[test]
fn a_small_cache_passes_more_than_it_holds_and_refuses_what_cannot_fit() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mount = site.mount("a", &["--cache-size=1M"]);
    site.shell(
        "seq 60000 > part; for n in 1 2 3 4 5; do cp part a/$n; done
         for n in 1 2 3 4 5; do cmp part a/$n; done",
    );
    site.sync("a a");
    let bytes: u64 = site.shell("cat a.cache/contents/* | wc -c").parse().unwrap();
    assert!((1..=1 << 20).contains(&bytes), "{bytes}");
    site.fails("truncate -s 2T a/huge", "File too large");
    site.fails("coda hoard a", "larger than the cache");
    site.fails("coda disconnect a; for n in 6 7 8 9; do cp part a/$n; done", "No space left");
    site.fails("coda mount a", "mounted already");
    site.fails("coda mount c --cache a.cache", "another mount uses it");
    site.fails("ln -s . here; coda mount here/c --cache here/c/cache", "outside the mount");
    site.fails("mkdir own; touch own/file; coda mount c --cache own", "it has other files");
    site.fails("touch own/lock own/control; coda mount c --cache own", "it has other files");
}

#[test]
fn an_unmount_keeps_the_writes_of_open_files_and_the_next_mount_waits_for_it() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let mut a = site.mount("a", &[]);
    // Another process writes, because a child of this one would close a copy of the descriptor.
    let program = "import os, signal, sys; file = os.open(sys.argv[1], os.O_CREAT | os.O_WRONLY); \
                   os.write(file, b'open'); print('written', flush=True); signal.pause()";
    let path = site.path("a/f").display().to_string();
    let mut writer = Running::spawn("python3", &["-c".into(), program.into(), path]);
    writer.wait_for("written");
    a.process.take().unwrap().stop();
    let lock = fs::File::open(site.path("a.cache/lock")).unwrap();
    lock.lock().unwrap();
    let mut next = site.begin_mount("a", &[]);
    next.process.as_mut().unwrap().wait_for("waiting");
    lock.unlock().unwrap();
    next.process.as_mut().unwrap().wait_for("mounted");
    assert_eq!(site.shell("cat a/f"), "open");
}

#[test]
fn fsync_and_a_close_that_writes_through_wait_for_the_servers_unless_they_are_gone() {
    if !has_fuse() {
        return;
    }
    let mut site = Site::new(1);
    let _mounts = [site.mount("a", &["--write-through"]), site.mount("b", &[])];
    let writes = [("a", "> a/f"), ("b", "| dd of=b/g bs=1M conv=fsync status=none")];
    for (mount, sink) in writes {
        // On a busy machine, the servers may seem gone for a moment.
        wait_for("a write that empties the log", || {
            let status = site.shell(&format!(
                "head -c 5M /dev/zero {sink}; coda disconnect {mount}; coda status {mount}"
            ));
            site.sync(mount);
            status.contains(" 0 changes").then_some(())
        });
    }
    site.servers.kill(0);
    for (_, sink) in writes {
        site.shell(&format!("echo offline {sink}"));
    }
    assert_eq!(site.shell("cat a/f b/g"), "offline\noffline");
}

#[test]
fn handles_keep_their_versions_and_equal_work_merges() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let _mounts = [site.mount("a", &[]), site.mount("b", &[])];
    let shell = |script: &str| {
        let settle = r#"for it in a b; do coda reconnect "$top/$it" --patience 50; done"#;
        site.shell(&format!("top=$PWD; settle() {{ {settle} >/dev/null; }}\n{script}"))
    };
    let readers = "put() { echo $1 > a/f; touch -d @$2 a/f; settle; }
        put first 1; exec 3<b/f; put 2 2; exec 4<b/f; put the-third 3
        stat -L -c '%s %Y' /dev/fd/3 /dev/fd/4 b/f; echo more >> b/f; cat b/f - <&3; cat <&4
        stat -L -c %i a/f b/f /dev/fd/3 /dev/fd/4 | uniq | wc -l; settle";
    assert_eq!(shell(readers), "6 1\n2 2\n10 3\nthe-third\nmore\nfirst\n2\n1");
    let lock = "echo 1 > a/lock; settle; flock b/lock sh -ec 'echo 2 > a/lock
        for it in a b; do \"$CODA\" sync $it --patience 50 >/dev/null; done
        flock -n b/lock echo granted || echo refused'";
    assert_eq!(shell(lock), "refused");
    let join = "coda disconnect b >/dev/null; mkdir a/n b/n; echo same | tee a/n/s > b/n/s
        touch a/n/x b/n/y; cd b/n; settle; touch z; ls; basename $(env pwd -P)";
    assert_eq!(shell(join), "s\nx\ny\nz\nn");
    assert_eq!(site.status("b")["conflict_count"], 0);
    let saves = "echo old | tee a/p > a/q; settle; cat b/p >/dev/null; read line < b/q
        echo new | tee a/p > a/q; settle; echo mine > b/t; mv b/t b/p; echo mine > b/q
        settle; cat b/p* b/q*";
    assert_eq!(shell(saves), "mine\nnew\nmine\nnew");
    // The shell is the editor, and other programs read the newer versions before it saves.
    let late_saves = "echo old | tee a/s1 a/s2 a/s3 a/s4 > a/s5; settle
        for it in b/s?; do read line < $it; done
        echo new | tee a/s1 a/s2 a/s3 a/s4 > a/s5; settle; cat b/s? >/dev/null
        echo mine > b/s1; echo mine 1<> b/s2; echo mine >> b/s3
        { read line; echo mine >&0; } <> b/s4; read line < b/s5; echo mine > b/s5
        settle; cd b; grep new s* | sed 's/-[0-9]*//'";
    let redirection = "echo old > a/r; settle; exec 3> a/r; settle; cat b/r
        exec 3>&-; settle; wc -c < b/r";
    assert_eq!(
        [shell(late_saves), shell(redirection)],
        ["s1.conflict:new\ns2.conflict:new\ns3:new\ns4:new", "old\n0"]
    );
}

#[test]
fn a_server_that_starts_on_a_full_gfs_says_so_and_takes_removals() {
    if !has_fuse() {
        return;
    }
    let mut site = Site::new(1);
    let _mounts = ["a", "b"].map(|name| site.mount(name, &[]));
    // These files are too large to be attachments, so they need GFS.
    site.shell("seq 2000 > a/old");
    site.sync("a b");
    let make_room = site.gfs.restart_on_full_disk(0);
    wait_for("a GFS without room", || (!site.try_shell("gfs mkdir -p /any").0).then_some(()));
    site.servers.kill(0);
    site.servers.restart(0).unwrap();
    site.sync("a b");

    site.shell("seq 3000 > a/new");
    wait_for("the refusal of a full volume", || {
        site.status("a")["reason"].as_str()?.contains("the volume is full").then_some(())
    });
    assert_eq!(site.shell("tail -1 b/old; rm b/old"), "2000");
    site.sync("b");
    make_room();
    site.sync("a b");
    assert_eq!(site.shell("ls a; tail -1 b/new"), "new\n3000");
}

#[test]
fn the_probes_of_a_mount_follow_its_servers() {
    if !has_fuse() {
        return;
    }
    let (mut site, port) = (Site::new(1), testkit::free_ports(1));
    let _mount = site.mount("a", &[&format!("--admin=127.0.0.1:{port}")]);
    let expect = |path: &str, text: &str| {
        wait_for(&format!("{text} at {path}"), || {
            let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
            write!(stream, "GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").unwrap();
            io::read_to_string(stream).unwrap().contains(text).then_some(())
        })
    };
    expect("/health", "200 OK");
    site.servers.kill(0);
    site.shell("echo a > a/file");
    expect("/health", "the mount is offline");
    expect("/readyz", "200 OK");
    expect("/metrics", "synod_healthy 0");
    site.servers.restart(0).unwrap();
    expect("/health", "200 OK");
    expect("/metrics", "synod_coda_unsent_changes 0");
    site.shell("coda disconnect a");
    expect("/health", "503");
}

#[test]
fn a_mount_with_a_removed_token_keeps_its_changes_until_it_gets_the_new_one() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    site.shell("cp token own");
    let _a = site.mount("a", &["--token-file", site.path("own").to_str().unwrap()]);
    site.shell("echo before > a/f");
    site.sync("a");
    site.shell("echo the next secret of this test > next; mv next token");
    wait_for("the reload", || site.try_shell("coda backup file").0.then_some(()));
    site.shell("echo after > a/f");
    site.fails("coda reconnect a --patience 1", "another token");
    let _b = site.mount("b", &[]);
    assert_eq!(site.shell("cat b/f"), "before");
    site.shell("cp token own");
    site.sync("a b");
    assert_eq!(site.shell("cat b/f"), "after");
}
