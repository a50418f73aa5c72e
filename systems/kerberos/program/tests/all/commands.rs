//! The commands of administrators.

use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::thread;

use kerberos::{code, keytab};
use testkit::Cluster;

use crate::support::{PROGRAM, QUICK, Site, key, run};

/// The question for the realm, and the login.
const OPENING_REQUESTS: usize = 2;

fn read_frame(stream: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).unwrap();
    let mut message = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut message).unwrap();
    [&length[..], &message].concat()
}

#[test]
fn principals_are_added_exported_listed_and_removed() {
    let site = Site(Cluster::new(PROGRAM, 1));
    site.run(0, &format!("add alice@SYNOD.TEST --password -pw {QUICK}")).unwrap();
    site.run(0, "add host/www --admin").unwrap();
    for line in
        ["keytab host/www keys", "rekey host/www", "keytab host/www keys", "keytab alice keys"]
    {
        site.run(0, line).unwrap();
    }
    let file = site.folder().join("keys");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let (entries, _) = keytab::decode(&fs::read(&file).unwrap()).unwrap();
    assert_eq!(Vec::from_iter(entries.iter().map(|it| it.version)), [1, 1, 1, 1, 2, 2, 2, 2, 1]);
    assert_eq!(entries[8].key, key("alice", "-pw"));
    assert!(site.log_in(0, "alice", entries[8].key).is_ok());
    assert_eq!(site.log_in(0, "host/www", entries[0].key).err(), Some(code::PREAUTH_FAILED));

    site.run(0, "keytab alice own").unwrap();
    fs::write(site.folder().join("text"), "0123456789abcdef".repeat(4)).unwrap();
    for (line, text) in [
        ("add alice", "alice exists already"),
        ("add bob@OTHER", "has the realm SYNOD.TEST"),
        ("add bob --password=", "a password has 1 to"),
        ("keytab bob keys", "no principal is named bob"),
        ("keytab alice text", "is no keytab"),
        ("list --keytab own", "only an administrator"),
        ("list --master-key-file text", "needs the credential"),
    ] {
        let why = site.run(0, line).unwrap_err();
        assert!(why.contains(text), "{line}: {why}");
    }
    assert!(site.run(0, "list").unwrap().contains("alice@SYNOD.TEST"));
    site.run(0, "remove alice --keytab keys").unwrap();
    let listed = site.run(0, "list --json").unwrap();
    assert!(listed.lines().count() == 5 && !listed.contains("alice"), "{listed}");
    let configuration = fs::read_to_string(site.0.data().join("krb5.conf")).unwrap();
    assert!(configuration.contains(&format!("kdc = {}\n", site.0.endpoint(0))));
}

#[test]
fn an_account_is_closed_and_audited_and_moves_through_a_dump() {
    let site = Site(Cluster::new(PROGRAM, 1));
    let log_in = |site: &Site| site.log_in(0, "alice", key("alice", "secret")).err();
    site.run(0, &format!("add alice --password secret {QUICK}")).unwrap();
    site.run(0, "modify alice --expires 2001-02-03").unwrap();
    assert_eq!(log_in(&site), Some(code::NAME_EXP));
    let audit = fs::read_to_string(site.0.node_data(0).join("audit.jsonl")).unwrap();
    let parts = ["127.0.0.1", "alice@SYNOD.TEST", "has expired"];
    assert!(audit.lines().any(|line| parts.iter().all(|it| line.contains(it))), "{audit}");
    fs::write(site.folder().join("password"), "master\r\n").unwrap();
    site.run(0, "export dump --mit-password-file password").unwrap();
    let import = "import dump --mit-password-file password";
    assert!(site.run(0, import).unwrap_err().contains("--overwrite"));
    site.run(0, "modify alice --expires never").unwrap();
    assert_eq!(log_in(&site), None);
    site.run(0, &format!("{import} --overwrite")).unwrap();
    assert!(site.run(0, "list --json").unwrap().contains("2001-02-03T00:00:00Z"));
    assert!(site.run(0, "modify alice --policy none").unwrap_err().contains("no policy is named"));

    let dump = fs::read_to_string(site.folder().join("dump")).unwrap();
    fs::write(site.folder().join("dump"), dump.replace('\n', " \r\n")).unwrap();
    site.run(0, &format!("{import} --check")).unwrap();
    fs::write(site.folder().join("dump"), dump + "policy\tstaff\t0\t0\t8\t2\t3\t0").unwrap();
    assert!(site.run(0, &format!("{import} --check")).unwrap_err().contains("incomplete"));
}

/// A node closes an idle connection, as while a busy machine stretches a password.
#[test]
fn a_command_survives_the_end_of_its_connection() {
    let site = Site(Cluster::new(PROGRAM, 1));
    site.run(0, "list").unwrap();
    fs::copy(site.0.data().join("master.key"), site.folder().join("key")).unwrap();
    for (name, loses_response) in [("alice", false), ("bob", true)] {
        let relay = TcpListener::bind("127.0.0.1:0").unwrap();
        let flags = format!("--master-key-file key --endpoints {}", relay.local_addr().unwrap());
        let mut node = TcpStream::connect(site.0.endpoint(0)).unwrap();
        thread::spawn(move || {
            let mut forward = |client: &mut TcpStream| {
                node.write_all(&read_frame(client)).unwrap();
                read_frame(&mut node)
            };
            let (mut client, _) = relay.accept().unwrap();
            for _ in 0..OPENING_REQUESTS {
                let response = forward(&mut client);
                client.write_all(&response).unwrap();
            }
            if loses_response {
                forward(&mut client);
            }
            drop(client);
            let (mut client, _) = relay.accept().unwrap();
            let response = forward(&mut client);
            client.write_all(&response).unwrap();
        });
        run(&site.folder(), &format!("add {name} --password secret {QUICK} {flags}")).unwrap();
        assert!(site.log_in(0, name, key(name, "secret")).is_ok());
    }
}

#[test]
fn a_backup_and_a_dump_are_one_instant() {
    let site = Site(Cluster::new(PROGRAM, 1));
    site.run(0, "list").unwrap();
    fs::copy(site.0.data().join("master.key"), site.folder().join("key")).unwrap();
    fs::write(site.folder().join("password"), "master").unwrap();
    // The new name is the last of all, so a later page of the live database has it.
    let run_and_add = |line: &str, name: &str| {
        let relay = TcpListener::bind("127.0.0.1:0").unwrap();
        let line =
            format!("{line} --master-key-file key --endpoints {}", relay.local_addr().unwrap());
        let folder = site.folder();
        let command = thread::spawn(move || run(&folder, &line));
        let mut node = TcpStream::connect(site.0.endpoint(0)).unwrap();
        let (mut client, _) = relay.accept().unwrap();
        let mut requests = 0;
        while client.peek(&mut [0]).is_ok_and(|length| length > 0) {
            node.write_all(&read_frame(&mut client)).unwrap();
            let response = read_frame(&mut node);
            requests += 1;
            if requests == OPENING_REQUESTS + 1 {
                site.run(0, &format!("add {name}")).unwrap();
            }
            client.write_all(&response).unwrap();
        }
        command.join().unwrap().unwrap()
    };
    let calm = site.run(0, "backup saved").unwrap();
    assert_eq!(run_and_add("backup saved --replace", "yves"), calm);
    run_and_add("export dump --mit-password-file password", "zoe");
    let dump = fs::read_to_string(site.folder().join("dump")).unwrap();
    assert!(dump.contains("yves@") && !dump.contains("zoe@"), "{dump}");
}

#[test]
fn a_keytab_keeps_its_mode_and_no_other_file_gets_its_keys() {
    let site = Site(Cluster::new(PROGRAM, 1));
    let [keys, other] = ["keys", "other"].map(|name| site.folder().join(name));
    fs::write(&other, "text").unwrap();
    symlink(&other, site.folder().join("keys.new")).unwrap();
    site.run(0, "add host/www").unwrap();
    site.run(0, "keytab host/www keys").unwrap();
    let is_untouched = fs::read(&other).unwrap() == b"text";
    fs::set_permissions(&keys, fs::Permissions::from_mode(0o640)).unwrap();
    site.run(0, "rekey host/www").unwrap();
    site.run(0, "keytab host/www keys").unwrap();
    let mode = fs::metadata(&keys).unwrap().permissions().mode() & 0o777;
    assert_eq!((is_untouched, mode), (true, 0o640));
}

/// Another user can put a key at the path of a removed cluster under `/tmp`, and take its port.
#[test]
fn a_command_uses_only_the_master_key_that_up_has_announced() {
    let site = Site(Cluster::new(PROGRAM, 1));
    site.run(0, "list").unwrap();
    let key = site.0.data().join("master.key");
    let links = format!("/tmp/synod-kerberos-{}", fs::metadata(&key).unwrap().uid());
    let mut all = fs::read_dir(&links).unwrap().map(|entry| entry.unwrap().path());
    let link = all.find(|link| fs::read_link(link).is_ok_and(|it| it == key)).unwrap();
    fs::rename(link, format!("{links}/{}-of-another-key", site.0.base_port())).unwrap();
    assert!(site.run(0, "list").unwrap_err().contains("needs the credential"));
}

#[test]
fn up_keeps_a_krb5_conf_that_a_user_has_changed() {
    let mut cluster = Cluster::new(PROGRAM, 1);
    let [first, second, third] =
        ["krb5.conf", "krb5-2.conf", "krb5-3.conf"].map(|name| cluster.data().join(name));
    let changed = fs::read_to_string(&first).unwrap() + "[domain_realm]\n";
    fs::write(&first, &changed).unwrap();
    for _ in 0..2 {
        cluster.stop();
        cluster.start().unwrap();
    }
    assert_eq!(fs::read_to_string(first).unwrap(), changed);
    assert!(second.exists() && !third.exists());
}
