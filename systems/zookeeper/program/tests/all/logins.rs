//! The settings of `zoo.cfg` that decide who gets in.

use std::fs;
use std::time::SystemTime;

use gss::crypto::{Entropy, KeyKind};
use gss::keytab::{EMPTY, Entry};
use gss::{Initiator, Principal};
use synod_zookeeper::wire::jute::Reader;
use synod_zookeeper::wire::opcode as op;
use zookeeper::acl::{ALL, Acl, Id};

use crate::client::Client;
use crate::site::Site;

const NO_AUTH: i32 = -102;
const AUTH_FAILED: i32 = -115;

fn only_for(id: Id) -> [Acl; 1] {
    [Acl { permissions: ALL, id }]
}

fn service(seed: u8) -> Entry {
    let key = Entropy::new([seed; 32]).key(KeyKind::Aes256Sha1);
    Entry { realm: "LAB".into(), name: "zookeeper/host".into(), version: 1, key }
}

/// Logs in with a ticket that is written with the key of this service.
fn log_in(client: &mut Client, user: &Principal, service: &Entry) -> Result<(), i32> {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64;
    let seed = Entropy::new([client.handshake.session as u8; 32]);
    let mut initiator = Initiator::without_kdc(user, service, now, seed);
    let mut send = |token: &[u8]| {
        let body = client.call(op::SASL, |it| it.buffer(Some(token)))?;
        Ok::<_, i32>(Reader(&body).buffer().unwrap().unwrap_or_default().to_vec())
    };
    let offer = send(&initiator.token(now, false))?;
    let mut context = initiator.finish(b"").unwrap();
    context.unwrap(&offer).unwrap();
    send(&context.wrap(&[1, 0, 0, 0], false)).map(drop)
}

#[test]
fn a_ticket_gives_its_principal_and_a_foreign_realm_stays_in_it() {
    let mut site = Site::new();
    let [keytab, jaas] = ["keytab", "jaas"].map(|name| site.folder.path().join(name));
    let mut bytes = EMPTY.to_vec();
    service(1).append(0, &mut bytes);
    fs::write(&keytab, bytes).unwrap();
    let module = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true";
    let options = format!("keyTab={keytab:?} principal=\"zookeeper/host@LAB\"");
    fs::write(&jaas, format!("Server {{ {module} {options}; }};")).unwrap();
    let mut owner = site.start_alone(&format!(
        "java.security.auth.login.config={}\nkerberos.removeHostFromPrincipal=true\n\
         kerberos.removeRealmFromPrincipal=true\n",
        jaas.display()
    ));
    owner.create_with("/hbase", b"", &only_for(Id::Sasl("hbase".into())), 0).unwrap();
    for (realm, key, result) in
        [("LAB", 1, Ok(())), ("OTHER", 1, Err(NO_AUTH)), ("LAB", 2, Err(AUTH_FAILED))]
    {
        let mut client = site.client(1);
        let login = log_in(&mut client, &Principal::new("hbase/node", realm), &service(key));
        assert_eq!(login.and_then(|()| client.set("/hbase", b"")), result, "{realm} {key}");
    }
}

#[test]
fn only_the_word_yes_skips_the_checks() {
    let mut site = Site::new();
    let acl = only_for(Id::Sasl("nobody".into()));
    let mut client = site.start_alone("skipACL=true\n");
    client.create_with("/private", b"", &acl, 0).unwrap();
    assert_eq!(client.set("/private", b""), Err(NO_AUTH));
    assert_eq!(site.start_alone("skipACL=yes\n").set("/private", b""), Ok(()));
}
