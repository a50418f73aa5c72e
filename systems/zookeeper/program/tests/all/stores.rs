//! Java's key stores. `keytool` and `openssl` have made the samples from `plain.pem`. Apart from
//! them, `authority.pem` has signed `version-1.pem`, a certificate of X.509 v1.

use std::fs;
use std::path::PathBuf;

use model::Random;
use synod_zookeeper::fuzzing;
use synod_zookeeper::keystore::{Purpose, to_pem};

use crate::client::eventually;
use crate::site::Site;

pub fn path(name: &str) -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "tests/samples/stores", name].iter().collect()
}

fn sample(name: &str) -> Vec<u8> {
    fs::read(path(name)).unwrap()
}

#[test]
fn every_type_of_store_gives_the_same_certificate_and_only_with_its_password() {
    let plain = String::from_utf8(sample("plain.pem")).unwrap();
    let certificate = &plain[plain.find("-----BEGIN CERT").unwrap()..];
    for name in
        ["keytool.jks", "keytool.p12", "openssl.p12", "legacy.p12", "unsigned.p12", "encrypted.pem"]
    {
        let read = |password| to_pem(&sample(name), password, Purpose::Identity);
        assert_eq!(read("secret").as_ref(), Ok(&plain), "{name}");
        assert!(read("Secret").is_err_and(|why| why.contains("password")), "{name}");
    }
    for name in ["trust.jks", "trust.p12"] {
        let read = |purpose| to_pem(&sample(name), "secret", purpose);
        assert_eq!(read(Purpose::Trust).as_deref(), Ok(certificate), "{name}");
        assert!(read(Purpose::Identity).is_err_and(|why| why.contains("no private key")));
    }
}

#[test]
fn no_damaged_store_causes_a_panic() {
    let mut random = Random::new(1);
    for name in ["keytool.jks", "trust.jks", "unsigned.p12", "encrypted.pem"] {
        let whole = [&[6], &sample(name)[..]].concat();
        for _ in 0..500 {
            let mut input = whole.clone();
            let place = 1 + random.below(whole.len() as u64 - 1) as usize;
            input[place] = random.below(256) as u8;
            fuzzing::decode(&input);
            fuzzing::decode(&whole[..place]);
        }
    }
}

#[test]
fn a_node_follows_its_store_and_keeps_the_last_good_one() {
    let mut site = Site::new();
    let store = site.folder.path().join("store");
    fs::copy(path("keytool.jks"), &store).unwrap();
    site.start_alone(&format!(
        "secureClientPort={}\nssl.clientAuth=none\nssl.keyStore.password=secret\n\
         ssl.keyStore.location={}\n",
        site.port(1) + 3,
        store.display()
    ));
    let converted = site.data(1).join("synod/keys/ssl.keyStore.pem");
    fs::copy(path("trust.jks"), &store).unwrap();
    site.server(1).wait_for("keeps the previous content");
    assert_eq!(fs::read(&converted).unwrap(), sample("plain.pem"));
    fs::remove_file(&converted).unwrap();
    fs::copy(path("legacy.p12"), &store).unwrap();
    assert_eq!(eventually(|| fs::read(&converted).ok()), sample("plain.pem"));
}

#[test]
fn joined_files_may_each_begin_with_a_byte_order_mark() {
    let plain = String::from_utf8(sample("plain.pem")).unwrap();
    let encrypted = String::from_utf8(sample("encrypted.pem")).unwrap();
    let joined = encrypted.replace("-----BEGIN", "\u{feff}-----BEGIN");
    assert_eq!(to_pem(joined.as_bytes(), "secret", Purpose::Identity), Ok(plain));
}
