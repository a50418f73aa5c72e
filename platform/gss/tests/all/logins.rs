//! Logins, and the messages after them. The systems' conformance checks use real clients.

use std::time::SystemTime;

use gss::crypto::{Entropy, KeyKind, digest};
use gss::keytab::{self, Entry};
use gss::sasl::{Exchange, Step};
use gss::{Acceptor, Initiator, Login, Principal, Service, UserNames, code};

const NOW: i64 = 1_700_000_000;

pub fn entropy(name: &str) -> Entropy {
    Entropy::new(digest(name.as_bytes()))
}

fn entry(name: &str, version: u32, kind: KeyKind) -> Entry {
    let key = entropy(&format!("{name} {version}")).key(kind);
    Entry { realm: "LAB".into(), name: name.into(), version, key }
}

fn web() -> Entry {
    entry("HTTP/www", 1, KeyKind::Aes256Sha1)
}

fn alice(service: &Entry, now: i64) -> Initiator {
    Initiator::without_kdc(&Principal::new("alice", "LAB"), service, now, entropy("alice"))
}

fn accept(acceptor: &mut Acceptor, token: &[u8], now: i64) -> Result<Login, i64> {
    acceptor.accept(token, now, &mut entropy("service").child(&[token])).map_err(|it| it.code)
}

#[test]
fn both_sides_prove_themselves_and_exchange_messages_once_and_in_order() {
    for kind in KeyKind::ALL {
        let service = entry("HTTP/www", 1, kind);
        let mut acceptor = Acceptor::new(vec![service.clone()], NOW);
        let mut client = alice(&service, NOW);
        for form in 0..3 {
            let token =
                if form == 2 { client.spnego_token(NOW) } else { client.token(NOW, form == 1) };
            let mut login = accept(&mut acceptor, &token, NOW).unwrap();
            assert_eq!(login.client.to_string(), "alice@LAB");
            assert_eq!(client.finish(b"").is_ok(), form == 0);
            let mut context = client.finish(&login.reply).unwrap();
            for is_sealed in [false, true] {
                let [first, second] = [b"one", b"two"].map(|it| context.wrap(it, is_sealed));
                assert_eq!(first.windows(3).any(|it| it == b"one"), !is_sealed);
                assert_eq!(context.unwrap(&first).unwrap_err().code, code::MODIFIED);
                assert_eq!(login.context.unwrap(&second).unwrap_err().code, code::BADORDER);
                assert_eq!(login.context.unwrap(&first), Ok((b"one".to_vec(), is_sealed)));
                assert_eq!(login.context.unwrap(&first).unwrap_err().code, code::BADORDER);
                // Windows rotates its tokens.
                let mut rotated = second.clone();
                rotated[7] = 12;
                rotated[16..].rotate_right(12);
                assert_eq!(login.context.unwrap(&rotated).unwrap().0, b"two");
            }
            let signature = login.context.sign(b"reply");
            assert!(context.verify(b"other", &signature).is_err());
            assert_eq!(context.verify(b"reply", &signature), Ok(()));
        }
    }
}

#[test]
fn a_token_is_accepted_once_and_only_in_its_time() {
    let mut acceptor = Acceptor::new(vec![web()], NOW);
    let mut client = alice(&web(), NOW);
    let first = client.token(NOW, true);
    assert!(accept(&mut acceptor, &first, NOW).is_ok());
    for (token, now, expected) in [
        (first.clone(), NOW + 300, Some(code::REPEAT)),
        (first.clone(), NOW + 301, Some(code::SKEW)),
        (client.token(NOW - 1, true), NOW, Some(code::SKEW)),
        (client.token(NOW + 400, true), NOW + 400, None),
        // The clock is set back, after the cache has forgotten the first token.
        (first, NOW + 10, Some(code::SKEW)),
        (client.token(NOW + 3600, true), NOW + 3600, Some(code::TKT_EXPIRED)),
        (alice(&web(), NOW + 900).token(NOW + 500, true), NOW + 500, Some(code::TKT_NYV)),
    ] {
        assert_eq!(accept(&mut acceptor, &token, now).err(), expected, "{}", now - NOW);
    }
}

#[test]
fn no_changed_or_cut_token_logs_in_as_another_client() {
    let service = entry("HTTP/www", 1, KeyKind::Aes128Sha1);
    let token = alice(&service, NOW).spnego_token(NOW);
    let mut acceptor = Acceptor::new(vec![service], NOW);
    let login = accept(&mut acceptor, &token, NOW).unwrap();
    let mut random = entropy("changes");
    for at in 0..token.len() {
        let mut changed = token.clone();
        changed[at] ^= random.bytes::<1>()[0].max(1);
        for input in [&changed[..], &token[..at]] {
            assert!(accept(&mut acceptor, input, NOW).is_err(), "byte {at}");
            let wrapped = [&[5, 4, changed[at] & 7][..], &input[input.len() / 2..]].concat();
            assert!(login.context.clone().unwrap(&wrapped).is_err());
        }
    }
}

#[test]
fn sasl_ends_with_the_identity_that_the_client_wants_and_offers_no_layer() {
    for (is_mutual, layer) in [(true, 1), (false, 1), (true, 4)] {
        let mut acceptor = Acceptor::new(vec![web()], NOW);
        let mut client = alice(&web(), NOW);
        let mut exchange = Exchange::default();
        let mut send = |message: &[u8]| {
            exchange.step(message, |token| acceptor.accept(token, NOW, &mut entropy("service")))
        };
        let Ok(Step::Challenge(first)) = send(&client.token(NOW, is_mutual)) else { panic!() };
        let mut context = client.finish(&first).unwrap();
        let offer = if is_mutual { send(b"").unwrap() } else { Step::Challenge(first) };
        let Step::Challenge(offer) = offer else { panic!("The offer comes first.") };
        assert_eq!(context.unwrap(&offer).unwrap().0, [1, 0, 0, 0]);
        match send(&context.wrap(&[layer, 0, 0, 0, b'b'], false)) {
            Ok(Step::Done { authorization, .. }) => assert_eq!((layer, &*authorization), (1, "b")),
            other => assert_eq!((layer, other.unwrap_err().code), (4, code::POLICY)),
        }
        assert!(send(b"").is_err());
    }
}

#[test]
fn only_plain_names_of_trusted_realms_are_users() {
    let service = Principal::new("HTTP/www", "LAB");
    let hadoop = UserNames::new(vec!["CORP".into()], true);
    for (name, realm, usual, in_hadoop) in [
        ("alice", "LAB", Some("alice"), Some("alice")),
        ("hdfs/node", "LAB", Some("hdfs/node"), Some("hdfs")),
        ("alice", "CORP", None, Some("alice")),
        ("alice", "OTHER", None, None),
        ("alice@CORP", "LAB", None, None),
        ("/x", "LAB", None, None),
    ] {
        let client = Principal::new(name, realm);
        assert_eq!(UserNames::default().user(&client, &service).as_deref(), usual);
        assert_eq!(hadoop.user(&client, &service).as_deref(), in_hadoop);
    }
    assert_eq!(Principal::new("a@b\n", "LAB").to_string(), "a\\@b\\n@LAB");
}

#[test]
fn a_service_takes_new_keys_from_its_file_and_only_its_own() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let write = |entries: &[&Entry]| {
        let mut bytes = keytab::EMPTY.to_vec();
        entries.iter().for_each(|entry| entry.append(0, &mut bytes));
        std::fs::write(&file, bytes).unwrap();
    };
    let [newer, other] = ["HTTP/www", "host/www"].map(|it| entry(it, 2, KeyKind::Aes128Sha1));
    write(&[&web(), &other]);
    assert!(Service::open(file.path(), Some("HTTP/www@CORP")).unwrap_err().contains("no AES key"));
    let service = Service::open(file.path(), Some("HTTP/www")).unwrap();
    let log_in = |entry: &Entry| {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64;
        service.accept(&alice(entry, now).token(now, true)).err().map(|it| it.code)
    };
    assert_eq!([log_in(&other), log_in(&newer)], [Some(code::NOT_US), Some(code::BADKEYVER)]);
    write(&[&web(), &newer]);
    assert_eq!(log_in(&newer), None);
}
