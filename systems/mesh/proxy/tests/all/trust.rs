//! Open connections whose certificates lose their trust.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use mesh_proxy::{Direction, Protocol, Route, Settings, Trust, identity};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::support::{End, GET, Instance, Proxy, settings, soon};

const UPGRADE: &str = "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: a\r\n\r\n";

/// Valid PEM around something that is no certificate.
const INVALID: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

/// A tunnel, an upgrade and a stream, each with its request and the beginning of its response.
const KINDS: [Kind; 3] = [
    (Protocol::Tcp, GET, "~"),
    (Protocol::Http, UPGRADE, "HTTP/1.1 101 Yes\r\nUpgrade: a\r\n\r\n~"),
    (Protocol::Http, GET, "HTTP/1.0 200 OK\r\n\r\n~"),
];

type Kind = (Protocol, &'static str, &'static str);

/// The proxies of `front` and `shop`, and an instance of `shop`.
struct Pair {
    kind: Kind,
    caller: Proxy,
    _callee: Proxy,
    instance: Instance,
    /// That of the caller, and that of the callee.
    trusts: [Trust; 2],
}

/// A call from `front` to `shop` that is open.
struct Call {
    client: End,
    server: End,
}

impl Pair {
    fn start([front, shop]: &[PathBuf; 2], kind: Kind) -> Pair {
        let load = |directory: &Path| Some(identity::load(directory, &[]).unwrap().1);
        let trusts = [Trust::default(), Trust::default()];
        let instance = Instance::new();
        let trust = Some(trusts[1].clone());
        let inbound = Settings { direction: Direction::Inbound, trust, ..settings(kind.0) };
        let callee = Proxy::of(vec![Route::new(inbound, &[instance.address])], load(shop));
        let trust = Some(trusts[0].clone());
        let outbound = Settings { tls: load(front), trust, ..settings(kind.0) };
        let caller = Proxy::new(outbound, &[callee.address]);
        Pair { kind, caller, _callee: callee, instance, trusts }
    }

    /// Opens a call, unless one of the proxies refuses it.
    async fn call(&self) -> Option<Call> {
        let (_, request, response) = self.kind;
        let mut client = self.caller.send(request).await;
        let (mut server, _) = tokio::select! {
            received = self.instance.receive("\r\n\r\n") => received,
            _ = client.reaches(b'\n') => return None,
        };
        server.send(response).await;
        client.until("~").await;
        Some(Call { client, server })
    }
}

impl Call {
    async fn assert_is_open(&mut self) {
        self.server.send("!").await;
        assert!(self.client.reaches(b'!').await);
    }

    async fn assert_is_cut(&mut self) {
        assert!(!self.client.reaches(b'!').await);
        assert!(!self.server.reaches(b'!').await);
    }
}

#[tokio::test]
async fn either_side_ends_a_call_once_the_authority_of_the_other_is_removed() {
    for (kind, side) in KINDS.into_iter().flat_map(|kind| [(kind, 0), (kind, 1)]) {
        // The two authorities have the same name, and differ in their keys.
        let root = tempfile::tempdir().unwrap();
        let directories = ["front", "shop"]
            .map(|name| identity::issue(&root.path().join(name), name, 1).unwrap());
        let files = directories.clone().map(|directory| directory.join("ca.pem"));
        let authorities = files.clone().map(|file| fs::read_to_string(file).unwrap());
        let both = authorities.concat();
        files.iter().for_each(|file| fs::write(file, &both).unwrap());
        let pair = Pair::start(&directories, kind);
        let mut call = pair.call().await.unwrap();
        let review = |text: &str| {
            fs::write(&files[side], text).unwrap();
            pair.trusts[side].review(&files[side]);
        };
        let own = &authorities[side];
        let only_needed = format!("\u{feff}\n\u{feff}{}", authorities[1 - side]);
        for text in ["", &both, own, &only_needed, &only_needed, "", "", INVALID, INVALID, own] {
            review(text);
            call.assert_is_open().await;
        }
        review(own);
        call.assert_is_cut().await;
    }
}

#[tokio::test]
async fn an_expired_certificate_keeps_its_open_calls_and_gets_no_new_connection() {
    let root = tempfile::tempdir().unwrap();
    let mut lifetime = Duration::from_secs(1);
    let (directories, pairs, calls) = loop {
        let directories = issue_chains(root.path(), lifetime);
        let pairs = KINDS.map(|kind| Pair::start(&directories, kind));
        let mut calls = Vec::new();
        for pair in &pairs {
            calls.extend(pair.call().await);
        }
        if calls.len() == pairs.len() {
            break (directories, pairs, calls);
        }
        // On a busy machine, the certificates may expire before the handshakes.
        lifetime *= 2;
    };
    for (pair, mut call) in pairs.iter().zip(calls) {
        soon(async {
            while pair.call().await.is_some() {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        })
        .await;
        for (trust, directory) in pair.trusts.iter().zip(&directories) {
            trust.review(&directory.join("ca.pem"));
        }
        call.assert_is_open().await;
    }
}

/// Issues certificates for `front` and `shop` through an intermediate authority. All three expire
/// after `lifetime`.
fn issue_chains(parent: &Path, lifetime: Duration) -> [PathBuf; 2] {
    let end = SystemTime::now() + lifetime;
    let parameters = |name: &str, level: usize| {
        let mut parameters = CertificateParams::new([format!("{name}.mesh.internal")]).unwrap();
        parameters.distinguished_name.push(DnType::CommonName, name);
        if level > 0 {
            parameters.not_after = end.into();
        }
        if level < 2 {
            parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        }
        parameters
    };
    let new_key = || KeyPair::generate().unwrap();
    let root = CertifiedIssuer::self_signed(parameters("root", 0), new_key()).unwrap();
    let middle = CertifiedIssuer::signed_by(parameters("middle", 1), new_key(), &root).unwrap();
    ["front", "shop"].map(|name| {
        let directory = parent.join(name);
        let key = new_key();
        let own = parameters(name, 2).signed_by(&key, &middle).unwrap();
        fs::create_dir_all(&directory).unwrap();
        // Some editors add a byte-order mark.
        let chain = format!("\u{feff}{}{}", own.pem(), middle.pem());
        fs::write(directory.join("cert.pem"), chain).unwrap();
        fs::write(directory.join("key.pem"), key.serialize_pem()).unwrap();
        fs::write(directory.join("ca.pem"), root.pem()).unwrap();
        directory
    })
}
