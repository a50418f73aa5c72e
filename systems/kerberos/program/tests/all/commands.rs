//! The commands of administrators.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use kerberos::{code, keytab};
use testkit::Cluster;

use crate::support::{PROGRAM, QUICK, Site, key};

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
