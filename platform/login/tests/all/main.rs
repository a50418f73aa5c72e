//! Logins between ends whose files differ.

use std::io;
use std::net::TcpListener;
use std::time::{Duration, Instant};
use std::{fs, thread};

use login::{Connection, Login, Service, Token};
use node::tls::{Credentials, TlsFiles};

const SERVICE: Service = Service { magic: *b"testing1", program: "test", max_frame: 1024 };

fn read(content: &[u8]) -> Token {
    // The file must outlive its token.
    let (_, file) =
        tempfile::NamedTempFile::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap().keep().unwrap();
    fs::write(&file, content).unwrap();
    Token::read(&file).unwrap()
}

fn plain(token: &Token) -> Login {
    Login { service: &SERVICE, token: token.clone(), tls: None }
}

fn log_in(client: Login, server: Login) -> io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?.to_string();
    thread::spawn(move || listener.incoming().flatten().any(|it| server.accept(it, &()).is_ok()));
    client.connect::<()>(&address, Duration::from_secs(60)).map(drop)
}

/// Returns the client's and the server's end of a new connection.
fn connect(client: Login, server: Login) -> (Connection, Connection) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let accepted = thread::spawn(move || {
        listener.incoming().flatten().find_map(|it| server.accept(it, &()).ok()).unwrap()
    });
    let (connection, ()) = client.connect(&address, Duration::from_secs(60)).unwrap();
    (connection, accepted.join().unwrap())
}

fn deliver((client, server): &mut (Connection, Connection)) -> io::Result<u8> {
    client.send(&7_u8)?;
    server.receive()
}

fn wait_until(event: &str, mut has_happened: impl FnMut() -> bool) {
    let began = Instant::now();
    while !has_happened() {
        assert!(began.elapsed() < Duration::from_secs(60), "It waits in vain for {event}.");
        thread::park_timeout(Duration::from_millis(20));
    }
}

#[test]
fn a_file_from_windows_fits_a_clean_one_and_older_versions() {
    let clean = read(b"0123456789abcdef\n");
    let marked = read(b"\xef\xbb\xbf0123456789abcdef\r\n");
    // Older versions take the byte-order mark for a part of the key.
    let older = marked.forms().last().unwrap();
    let key =
        aws_lc_rs::hmac::Key::new(aws_lc_rs::hmac::HMAC_SHA256, b"\xef\xbb\xbf0123456789abcdef");
    assert_eq!(older.sign(7, b""), aws_lc_rs::hmac::sign(&key, &[7]).as_ref());
    for other in [&clean, &marked, &older] {
        log_in(plain(&marked), plain(other)).unwrap();
        log_in(plain(other), plain(&marked)).unwrap();
        assert!(marked.has_signed(7, b"plan", &other.sign(7, b"plan")));
    }
    let error = log_in(plain(&marked), plain(&read(&[0x80; 32]))).unwrap_err();
    assert_eq!(error.to_string(), "it has another token");
}

#[test]
fn a_port_with_authorities_demands_a_certificate_besides_the_token() {
    let directory = tempfile::tempdir().unwrap();
    let files = TlsFiles::self_signed(directory.path(), vec!["127.0.0.1".into()]).unwrap();
    let certificate = Some(files.certificate);
    let key = Some(files.key);
    let token = Token::ephemeral();
    let with = |tls: Result<_, String>| Login { tls: tls.unwrap(), ..plain(&token) };
    let server = with(Credentials::for_port(&certificate, &key, &certificate));
    let known = with(Credentials::for_caller(&certificate, &key, &certificate));
    log_in(known, server.clone()).unwrap();
    let error = log_in(with(Credentials::for_caller(&None, &None, &certificate)), server);
    assert_eq!(error.unwrap_err().to_string(), "it demands a certificate");
}

#[test]
fn a_token_is_replaced_without_a_restart_or_an_outage() {
    let [old, new] = ["0a", "1b"].map(|digits| digits.repeat(32));
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, format!("\u{feff}{old}\r\n{new}\r\n")).unwrap();
    let server = Token::read(file.path()).unwrap();
    let [old_client, new_client] = [&old, &new].map(|text| read(text.as_bytes()));
    for other in [&old_client, &new_client] {
        log_in(plain(other), plain(&server)).unwrap();
        log_in(plain(&server), plain(other)).unwrap();
    }
    let swapped = read(format!("{new}\n{old}\n").as_bytes());
    assert!(swapped.has_signed(7, b"plan", &server.sign(7, b"plan")));
    assert!(new_client.has_signed(7, b"plan", &swapped.sign(7, b"plan")));
    fs::write(&file, &new).unwrap();
    wait_until("the reload", || !server.has_signed(7, b"plan", &old_client.sign(7, b"plan")));
    log_in(plain(&new_client), plain(&server)).unwrap();

    let comment = "# the token of the cluster for production";
    let server = read(format!("{comment}\n{new}").as_bytes());
    log_in(plain(&read(comment.as_bytes())), plain(&server)).unwrap_err();
}

#[test]
fn a_server_whose_file_is_deleted_admits_nobody() {
    let secret = "0a".repeat(32);
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, &secret).unwrap();
    let token = Token::read(file.path()).unwrap();
    let client = token.forms().next().unwrap();
    let mut open = connect(plain(&client), plain(&token));
    file.close().unwrap();
    wait_until("a refusal", || log_in(plain(&client), plain(&token)).is_err());
    deliver(&mut open).expect_err("An open connection ends too.");
    log_in(plain(&token), plain(&client)).expect("A client may delete its copy once it runs.");
}

#[test]
fn only_the_connections_of_a_removed_token_end() {
    let [old, new] = ["0a", "1b"].map(|digits| digits.repeat(32));
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, format!("{old}\n{new}\n")).unwrap();
    let server = Token::read(file.path()).unwrap();
    let [old_client, new_client] = [&old, &new].map(|text| read(text.as_bytes()));
    let mut revoked = connect(plain(&old_client), plain(&server));
    let mut rightful = connect(plain(&new_client), plain(&server));
    assert_eq!(deliver(&mut revoked).unwrap(), 7);
    fs::write(&file, &new).unwrap();
    wait_until("the reload", || !server.has_signed(7, b"plan", &old_client.sign(7, b"plan")));
    assert_eq!(deliver(&mut revoked).unwrap_err().kind(), io::ErrorKind::PermissionDenied);
    revoked.1.send(&7_u8).expect_err("An earlier request gets no further response.");
    assert_eq!(deliver(&mut rightful).unwrap(), 7);
}

#[test]
fn a_client_logs_in_with_a_token_that_it_has_just_got() {
    let [old, new] = ["0a", "1b"].map(|digits| digits.repeat(32));
    let server = read(new.as_bytes());
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, old).unwrap();
    let client = Token::read(file.path()).unwrap();
    fs::write(&file, new).unwrap();
    log_in(plain(&client), plain(&server)).unwrap();
}

#[test]
fn a_connection_ends_when_its_authority_is_removed() {
    let [own, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [files, stranger] = [&own, &other]
        .map(|it| TlsFiles::self_signed(it.path(), vec!["127.0.0.1".into()]).unwrap());
    let trusted = own.path().join("trusted");
    fs::copy(&files.certificate, &trusted).unwrap();
    let (certificate, key) = (Some(files.certificate), Some(files.key));
    let token = Token::ephemeral();
    let with = |tls: Result<_, String>| Login { tls: tls.unwrap(), ..plain(&token) };
    let server = with(Credentials::for_port(&certificate, &key, &Some(trusted.clone())));
    let client = with(Credentials::for_caller(&certificate, &key, &certificate));
    let mut open = connect(client, server);
    assert_eq!(deliver(&mut open).unwrap(), 7);

    fs::copy(stranger.certificate, trusted).unwrap();
    wait_until("the end of the connection", || deliver(&mut open).is_err());
    assert_eq!(open.1.send(&7_u8).unwrap_err().to_string(), "its certificate is revoked");
}
