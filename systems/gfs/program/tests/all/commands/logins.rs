//! Tokens, certificates and TLS.

use std::fs;
use std::io::Write;

use gfs_client::{Client, Config};
use node::tls::Credentials;
use rcgen::{CertificateParams, DnType, KeyPair};

use super::{SMALL_CHUNKS, Shell, noise, wait_until};

#[test]
fn commands_log_in_with_a_token() {
    let files = tempfile::tempdir().unwrap();
    let users = files.path().join("users");
    fs::write(&users, "admin::a+token&with=signs\n").unwrap();
    let it = Shell::with(1, &[&format!("--users-file={}", users.display())]);
    fs::write(it.path("token"), "a+token&with=signs\n").unwrap();
    it.refuses("ls", "Log in with --token-file");
    it.ok("mkdir /private --token-file token");
    assert!(it.ok("ls --token-file token").contains(" admin "));
    assert!(!it.console("/files").contains("private"));
}

#[test]
fn commands_log_in_with_a_certificate() {
    let files = tempfile::tempdir().unwrap();
    let (mut params, key) =
        (CertificateParams::new(["127.0.0.1".into()]).unwrap(), KeyPair::generate());
    params.distinguished_name.push(DnType::CommonName, "admin");
    let (key, path) = (key.unwrap(), |name: &str| files.path().join(name).display().to_string());
    fs::write(path("cert"), params.self_signed(&key).unwrap().pem()).unwrap();
    fs::write(path("key"), key.serialize_pem()).unwrap();
    let flags = [("trusted-ca", "cert"), ("cert", "cert"), ("key", "key")];
    let flags = flags.map(|(flag, name)| format!("--{flag}-file={}", path(name)));
    let [trusted, cert, key] = flags.each_ref().map(String::as_str);
    let it = Shell::with(1, &[trusted, cert, key, "--trust-user-name"]);
    it.refuses("ls", "TLS");
    it.refuses(&format!("ls {}", flags[0]), "certificate");
    let (bytes, login) = (noise(1_100_000), flags.join(" "));
    assert_eq!(it.pipe(&format!("put - /file {login}"), &bytes).2, "");
    assert!(it.pipe(&format!("get /file - {login}"), b"").1 == bytes);
    assert!(!it.console("/files").contains("path=%2Ffile"));
}

#[test]
fn a_removed_ca_ends_the_connections_of_its_clients() {
    let files = tempfile::tempdir().unwrap();
    let path = |name: &str| files.path().join(name);
    let [kept, removed] = ["kept", "removed"].map(|name| {
        let key = KeyPair::generate().unwrap();
        let mut fields = CertificateParams::new(["127.0.0.1".into()]).unwrap();
        fields.distinguished_name.push(DnType::CommonName, "admin");
        fields.distinguished_name.push(DnType::OrganizationName, name);
        let certificate = fields.self_signed(&key).unwrap().pem();
        fs::write(path(name), key.serialize_pem() + &certificate).unwrap();
        certificate
    });
    fs::write(path("trusted"), kept.clone() + &removed).unwrap();
    let flags = [("trusted-ca", "trusted"), ("cert", "kept"), ("key", "kept")];
    let flags = flags.map(|(flag, name)| format!("--{flag}-file={}", path(name).display()));
    let it = Shell::with(1, &flags.each_ref().map(String::as_str));
    let [staying, leaving] = ["kept", "removed"].map(|name| {
        let tls =
            Credentials::for_client(Some(path("kept")), Some((path(name), path(name))), false);
        let tls = Some(tls.unwrap().client());
        Client::new(Config { tls, ..Config::new(it.endpoints()) }).unwrap()
    });
    let [mut staying_upload, leaving_upload] =
        [(&staying, "/kept"), (&leaving, "/removed")].map(|(client, file)| {
            let mut upload = client.create(file, SMALL_CHUNKS).unwrap();
            upload.write_all(&noise(2 << 20)).unwrap();
            // A file with a stream refuses every other change.
            wait_until("the stream", || client.truncate(file, 0).is_err());
            upload
        });

    fs::write(path("draft"), kept).unwrap();
    fs::rename(path("draft"), path("trusted")).unwrap();
    wait_until("the end of the stream", || staying.truncate("/removed", 0).is_ok());
    assert!(leaving_upload.close().is_err());
    staying_upload.write_all(b"more").unwrap();
    staying_upload.close().unwrap();
    assert_eq!(staying.status("/kept").unwrap().length, (2 << 20) + 4);
}
