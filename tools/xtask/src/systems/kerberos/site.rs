//! A site that moves from MIT's KDC, checked with MIT's own programs.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use super::realm::{ENCTYPES, Realm, SERVICE, refuses, shows};
use crate::process::Run;

/// The one type of key whose password is quick to stretch.
const QUICK: &str = "-e aes128-cts:normal";

const ACL: &str = "*/admin@SYNOD.TEST *e\nhelpdesk ci *@SYNOD.TEST\n";

/// Moves a realm here and back, with its passwords, keytabs, tickets and rules.
pub fn move_realm(program: &Path) -> Result<()> {
    let mit = &Realm::of_mit("")?;
    for words in [
        "addpol -minlength 6 -history 3 -maxfailure 2 users",
        "addprinc -pw first-one -policy users alice",
        "cpw -pw second-one alice",
        "addprinc -pw secret -e aes256-cts:special,aes128-cts:norealm bob",
        "renprinc -force bob robert",
        "addprinc -pw secret -allow_tix disabled",
        "addprinc -pw secret -expire yesterday expired",
    ] {
        mit.tool("kadmin.local", words)?.read()?;
    }
    mit.typing("kinit -r 2d alice", &["second-one"])?.read()?;
    mit.tool("kdb5_util", "dump realm.dump")?.read()?;
    let ours = &Realm::of_synod(program, 1, |_| {})?;
    for file in ["realm.dump", "stash", "keytab", "cache"] {
        fs::copy(mit.folder.path().join(file), ours.folder.path().join(file))?;
    }
    fs::write(ours.folder.path().join("password"), "master\n")?;
    ours.administer("import realm.dump --mit-password-file password --check")?;
    ours.administer("import realm.dump --mit-stash-file stash --overwrite")?;
    shows(ours.client(&format!("kvno -k keytab {SERVICE}"))?, "kvno = 2, keytab entry valid")?;
    ours.client("kinit -R")?.read()?;
    ours.client(&format!("kinit -k {SERVICE}"))?.read()?;
    let reused = ["second-one", "first-one", "first-one"];
    let said = ours.typing("kpasswd alice", &reused)?.capture()?.out;
    ensure!(said.contains("has been used before"), "kpasswd: {said}");
    ours.typing("kpasswd alice", &["second-one", "third-one", "third-one"])?.read()?;

    ours.administer("export back.dump --mit-stash-file stash")?;
    mit.tool("kdb5_util", "load")?.arg(ours.folder.path().join("back.dump")).read()?;
    for realm in [ours, mit] {
        realm.typing("kinit alice", &["third-one"])?.read()?;
        shows(realm.client(&format!("kvno -k keytab {SERVICE}"))?, "keytab entry valid")?;
        realm.typing("kinit robert", &["secret"])?.read()?;
        refuses(realm.typing("kinit disabled", &["secret"])?, "credentials have been revoked")?;
        refuses(realm.typing("kinit expired", &["secret"])?, "has expired")?;
        for _ in 0..2 {
            refuses(realm.typing("kinit alice", &["guess"])?, "")?;
        }
        refuses(realm.typing("kinit alice", &["third-one"])?, "credentials have been revoked")?;
    }
    Ok(())
}

/// Manages principals and policies with `kadmin`, under a `kadm5.acl`.
pub fn administer(program: &Path) -> Result<()> {
    let acl = tempfile::NamedTempFile::new()?;
    fs::write(&acl, ACL)?;
    let realm = &Realm::of_synod(program, 1, |up| _ = up.arg("--acl-file").arg(acl.path()))?;
    for name in ["boss/admin", "helpdesk"] {
        realm.administer(&format!("add {name}"))?;
        realm.administer(&format!("keytab {name} keytab"))?;
    }
    let kadmin = |name: &str, words: &str| realm.client(&format!("kadmin -k -p {name} {words}"));
    let boss = |words: &str| kadmin("boss/admin", words);
    boss("addpol -minlength 8 -minclasses 2 -history 2 -maxlife 30d default")?.read()?;
    shows(boss("getpol default")?, "Minimum password length: 8")?;
    refuses(boss(&format!("addprinc -pw short1 {QUICK} ann"))?, "Password is too short")?;
    boss(&format!("addprinc -pw password1 +needchange -maxlife 1h {QUICK} ann"))?.read()?;
    let changed = realm.typing("kinit ann", &["password1", "password2", "password2"])?;
    shows(changed, "Password expired")?;
    shows(boss("getprinc ann")?, "Maximum ticket life: 0 days 01:00:00")?;
    refuses(kadmin("helpdesk", "cpw -pw password1 ann")?, "Cannot reuse password")?;
    kadmin("helpdesk", "cpw -pw password3 ann")?.read()?;
    refuses(kadmin("helpdesk", "delprinc -force ann")?, "``delete'' privilege")?;
    refuses(kadmin("helpdesk", "getprinc boss/admin")?, "``get'' privilege")?;
    boss("renprinc -force ann anna")?.read()?;
    realm.typing("kinit anna", &["password3"])?.read()?;
    boss("modprinc -allow_tix anna")?.read()?;
    refuses(realm.client(&format!("kvno {SERVICE}"))?, "credentials have been revoked")?;

    boss("addprinc -randkey -clearpolicy web/localhost")?.read()?;
    boss("ktadd -k web web/localhost")?.read()?;
    boss("ktadd -k web -norandkey web/localhost")?.read()?;
    realm.client("kinit -k -t web web/localhost")?.read()?;
    boss("setstr web/localhost owner anna")?.read()?;
    shows(boss("getstrs web/localhost")?, "owner: anna")?;
    let listed = boss("listprincs */local*")?.read()?;
    ensure!(listed == "host/localhost@SYNOD.TEST\nweb/localhost@SYNOD.TEST\n", "{listed}");
    boss("addprinc -nokey -clearpolicy later")?.read()?;
    shows(boss("ktadd -k later later")?, "with kvno 1,")?;
    // Ambari logs in for the host that `krb5.conf` names.
    realm.client("kinit -k -c ambari -S kadmin/127.0.0.1 boss/admin")?.read()?;
    realm.client("kadmin -c ambari delprinc -force web/localhost")?.read()?;
    refuses(boss("getprinc web/localhost")?, "Principal does not exist")?;
    let audit = fs::read_to_string(realm.folder.path().join("n0/audit-changes.jsonl"))?;
    let removal = r#""action":"remove","client":"boss/admin@SYNOD.TEST","subject":"web/localhost"#;
    ensure!(audit.contains(removal), "the audit log lacks the removal:\n{audit}");
    Ok(())
}

/// Logs in with FAST, and lets a service act for its user.
pub fn armor_and_delegate(program: &Path) -> Result<()> {
    let realm = &Realm::of_synod(program, 1, |_| {})?;
    realm.administer("add alice --password secret --enctypes aes128-cts-hmac-sha1-96")?;
    for enctype in ENCTYPES {
        realm.set_defaults(&format!("default_tkt_enctypes = {enctype}"))?;
        realm.client(&format!("kinit -k -c armor {SERVICE}"))?.read()?;
        realm.set_defaults("")?;
        let mut login = realm.typing("kinit -T armor alice", &["secret"])?;
        login.env("KRB5_TRACE", "/dev/stdout");
        shows(login, "encrypted_challenge (138) (real) returned: 0/Success")?;
    }
    refuses(realm.typing("kinit -T armor alice", &["guess"])?, "Password incorrect")?;

    realm.administer("add db/localhost")?;
    realm.administer("keytab db/localhost keytab")?;
    let act = || {
        realm.client(&format!("kinit -k -f {SERVICE}"))?.read()?;
        realm.client("kvno -k keytab -I alice -P db/localhost")
    };
    for flags in ["--delegate-to db/localhost", "--delegate-for-anybody true"] {
        refuses(act()?, "KDC can't fulfill requested option")?;
        realm.administer(&format!("modify {SERVICE} {flags}"))?;
    }
    shows(act()?, "keytab entry valid")?;
    shows(realm.client("klist")?, "for client alice@SYNOD.TEST")
}

/// Trusts a realm of MIT's KDC, in both directions.
pub fn trust(program: &Path) -> Result<()> {
    let ours = &Realm::of_synod(program, 1, |_| {})?;
    let theirs = &Realm::of_mit_named("MIT.TEST", "")?;
    for name in ["krbtgt/MIT.TEST@SYNOD.TEST", "krbtgt/SYNOD.TEST@MIT.TEST"] {
        let flags = "--password shared --enctypes aes128-cts-hmac-sha1-96";
        ours.administer(&format!("add {name} {flags}"))?;
        theirs.tool("kadmin.local", &format!("addprinc -pw shared {QUICK} {name}"))?.read()?;
    }
    for (from, to, name) in [(ours, theirs, "MIT.TEST"), (theirs, ours, "SYNOD.TEST")] {
        from.set_defaults(&format!("[realms]\n{name} = {{\nkdc = 127.0.0.1:{}\n}}", to.ports[0]))?;
        fs::copy(to.folder.path().join("keytab"), from.folder.path().join("other"))?;
        from.client(&format!("kinit -k {SERVICE}"))?.read()?;
        shows(from.client(&format!("kvno -k other {SERVICE}@{name}"))?, "keytab entry valid")?;
    }
    ours.administer("modify krbtgt/SYNOD.TEST@MIT.TEST --disabled true")?;
    theirs.client(&format!("kinit -k {SERVICE}"))?.read()?;
    refuses(theirs.client(&format!("kvno {SERVICE}@SYNOD.TEST"))?, "not found in Kerberos database")
}
