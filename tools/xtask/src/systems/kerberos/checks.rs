//! MIT's clients and the JDK's, with the `krb5.conf` that `up` writes.

use std::fs;
use std::net::TcpListener;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::realm::{ENCTYPES, Realm, SERVICE, refuses, shows};
use super::{logins, services, site};
use crate::install;
use crate::process::{Run, command};
use crate::system::Check;
use crate::workspace::root;

pub const CHECKS: &[Check] = &[
    Check { name: "mit", about: "kinit, kvno, kpasswd, gss-client and gss-server", run: mit },
    Check {
        name: "java",
        about: "the JDK's logins and GSS-API, with every type of key",
        run: java,
    },
    Check { name: "move", about: "a realm moves from MIT's KDC and back", run: site::move_realm },
    Check { name: "kadmin", about: "kadmin, with policies and a kadm5.acl", run: site::administer },
    Check {
        name: "delegation",
        about: "FAST, S4U2Self and S4U2Proxy",
        run: site::armor_and_delegate,
    },
    Check { name: "trust", about: "tickets to and from a realm of MIT's KDC", run: site::trust },
    Check {
        name: "services",
        about: "psql to Spanner, and curl to WebHDFS",
        run: services::log_in,
    },
    Check { name: "openssh", about: "ssh logs in to sshd with GSS-API", run: logins::openssh },
    Check { name: "postgres", about: "psql logs in to PostgreSQL", run: logins::postgres },
    Check { name: "chaos", about: "real processes under faults, while keys change", run: chaos },
];

fn mit(program: &Path) -> Result<()> {
    let realm = &Realm::of_synod(program, 3, |_| {})?;
    realm.administer("add alice --password secret")?;
    for enctype in ENCTYPES {
        realm.set_defaults(&format!("default_tkt_enctypes = {enctype}"))?;
        realm.typing("kinit -f -l 1h -r 2h alice", &["secret"])?.read()?;
        shows(realm.client(&format!("kvno -k keytab {SERVICE}"))?, "kvno = 1, keytab entry valid")?;
        shows(realm.client("klist -e")?, &format!("(skey, tkt): {enctype}"))?;
    }
    realm.set_defaults("default_tkt_enctypes = camellia256-cts-cmac arcfour-hmac")?;
    refuses(realm.typing("kinit alice", &["secret"])?, "no support for encryption type")?;
    realm.set_defaults("udp_preference_limit = 1")?;
    realm.client("kinit -R")?.read()?;
    authenticate_mutually(realm)?;
    realm.set_defaults("")?;
    realm.administer(&format!("rekey {SERVICE}"))?;
    refuses(realm.client(&format!("kinit -k {SERVICE}"))?, "Preauthentication failed")?;
    realm.administer(&format!("keytab {SERVICE} keytab"))?;
    realm.client(&format!("kinit -k -c other {SERVICE}"))?.read()?;
    realm.client(&format!("kvno --u2u other {SERVICE}"))?.read()?;
    refuses(realm.client("kvno nothing")?, "not found in Kerberos database")?;

    realm.administer(&format!("add bob --password old --enctypes {}", ENCTYPES[0]))?;
    shows(realm.typing("kpasswd bob", &["old", "new", "new"])?, "Password changed")?;
    realm.typing("kinit bob", &["new"])?.read()?;
    for _ in 0..9 {
        refuses(realm.typing("kinit bob", &["old"])?, "Password incorrect")?;
    }
    // A copy of the tenth guess may find the lock that the original has caused.
    refuses(realm.typing("kinit bob", &["old"])?, "")?;
    refuses(realm.typing("kinit bob", &["new"])?, "credentials have been revoked")
}

/// `gss-server` would listen on every interface, so it gets a connection as from inetd.
fn authenticate_mutually(realm: &Realm) -> Result<()> {
    let (listener, log) = (TcpListener::bind("127.0.0.1:0")?, realm.folder.path().join("client"));
    listener.set_nonblocking(true)?;
    let port = listener.local_addr()?.port();
    let mut client =
        realm.client(&format!("gss-client -port {port} -d 127.0.0.1 host@localhost hi"))?;
    let mut client = client.stdout(fs::File::create(&log)?).start()?;
    let (connection, _) = client.wait_for(Duration::from_secs(60), || Ok(listener.accept()?))?;
    connection.set_nonblocking(false)?;
    let mut server = realm.client("gss-server -inetd -logfile server host@localhost")?;
    server.stdin(Stdio::from(OwnedFd::from(connection))).capture()?;
    drop(server);
    let (status, said) = (client.child.wait()?, fs::read_to_string(log)?);
    let signs =
        ["\"alice@SYNOD.TEST\" to", "GSS_C_MUTUAL_FLAG", "GSS_C_DELEG_FLAG", "Signature verified"];
    ensure!(status.success() && signs.iter().all(|it| said.contains(it)), "gss-client: {said}");
    Ok(())
}

/// Every response is too large for a datagram, so the client must turn to TCP.
fn java(program: &Path) -> Result<()> {
    let realm = Realm::of_synod(program, 1, |up| _ = up.arg("--max-datagram=400"))?;
    realm.administer(&format!("add alice --password secret --enctypes {}", ENCTYPES[0]))?;
    let services = ENCTYPES.map(|enctype| format!("service/{enctype}"));
    for (service, enctype) in services.iter().zip(ENCTYPES) {
        realm.administer(&format!("add {service} --enctypes {enctype}"))?;
        realm.administer(&format!("keytab {service} keytab"))?;
    }
    let printed = fs::read_to_string(realm.folder.path().join("krb5.conf"))?;
    let more = "[libdefaults]\nforwardable = true\nrenew_lifetime = 2d\n";
    fs::write(realm.folder.path().join("java.conf"), printed.replace("[libdefaults]\n", more))?;
    install::jdk("javac")?;
    let options = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.security.krb5.conf=java.conf";
    let mut java = realm.confined(Path::new("java"), options);
    java.args(["--source", "25"]).arg(root().join("systems/kerberos/conformance/synod/Login.java"));
    java.args(["alice", "secret", "keytab"]).args(services).run()
}

fn chaos(program: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    command(program, "chaos --seed 6 --history").arg(folder.path().join("history.jsonl")).run()
}
