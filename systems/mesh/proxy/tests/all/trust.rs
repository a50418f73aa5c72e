//! Open connections whose certificates lose their trust.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use mesh_proxy::{Direction, Protocol, Route, Settings, Trust, identity};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tokio_rustls::rustls::pki_types::UnixTime;

use crate::support::{End, GET, Instance, Proxy, settings};

const UPGRADE: &str = "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: a\r\n\r\n";

/// A tunnel, an upgrade and a stream, each with its request and the beginning of its response.
const KINDS: [(Protocol, &str, &str); 3] = [
    (Protocol::Tcp, GET, "~"),
    (Protocol::Http, UPGRADE, "HTTP/1.1 101 Yes\r\nUpgrade: a\r\n\r\n~"),
    (Protocol::Http, GET, "HTTP/1.0 200 OK\r\n\r\n~"),
];

/// A call from `front` to `shop` that is open, through the proxies of both.
struct Call {
    client: End,
    server: End,
    /// That of the caller, and that of the callee.
    trusts: [Trust; 2],
    _proxies: [Proxy; 2],
}

impl Call {
    async fn open([front, shop]: &[PathBuf; 2], kind: (Protocol, &str, &str)) -> Call {
        let (protocol, request, response) = kind;
        let load = |directory: &Path| Some(identity::load(directory, &[]).unwrap().1);
        let trusts = [Trust::default(), Trust::default()];
        let instance = Instance::new();
        let trust = Some(trusts[1].clone());
        let inbound = Settings { direction: Direction::Inbound, trust, ..settings(protocol) };
        let callee = Proxy::of(vec![Route::new(inbound, &[instance.address])], load(shop));
        let trust = Some(trusts[0].clone());
        let outbound = Settings { tls: load(front), trust, ..settings(protocol) };
        let caller = Proxy::new(outbound, &[callee.address]);
        let mut client = caller.send(request).await;
        let (mut server, _) = instance.receive("\r\n\r\n").await;
        server.send(response).await;
        client.until("~").await;
        Call { client, server, trusts, _proxies: [caller, callee] }
    }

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
        let mut call = Call::open(&directories, kind).await;
        let trust = call.trusts[side].clone();
        let review = |text: &str| {
            fs::write(&files[side], text).unwrap();
            trust.review(&files[side], UnixTime::now());
        };
        let own = &authorities[side];
        let only_needed = format!("\u{feff}\n\u{feff}{}", authorities[1 - side]);
        for text in [&both, own, &only_needed, &only_needed, "", "", own] {
            review(text);
            call.assert_is_open().await;
        }
        review(own);
        call.assert_is_cut().await;
    }
}

#[tokio::test]
async fn a_call_ends_with_the_first_certificate_of_a_chain_that_expires() {
    let start_of = |year| {
        let seconds = rcgen::date_time_ymd(year, 1, 1).unix_timestamp();
        UnixTime::since_unix_epoch(Duration::from_secs(seconds.try_into().unwrap()))
    };
    let ends = [[3000, 4000, 4000], [4000, 3000, 4000], [4000, 4000, 3000]];
    for (kind, ends) in KINDS.into_iter().zip(ends) {
        let root = tempfile::tempdir().unwrap();
        let directories = issue_chains(root.path(), ends);
        for side in [0, 1] {
            let mut call = Call::open(&directories, kind).await;
            let file = directories[side].join("ca.pem");
            call.trusts[side].review(&file, start_of(3000));
            call.assert_is_open().await;
            call.trusts[side].review(&file, start_of(3001));
            call.assert_is_cut().await;
        }
    }
}

/// Issues certificates for `front` and `shop`. `ends` are the years in which the root, the
/// intermediate authority and those certificates expire.
fn issue_chains(parent: &Path, ends: [i32; 3]) -> [PathBuf; 2] {
    let parameters = |name: &str, level: usize| {
        let mut parameters = CertificateParams::new([format!("{name}.mesh.internal")]).unwrap();
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.not_after = rcgen::date_time_ymd(ends[level], 1, 1);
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
        fs::create_dir(&directory).unwrap();
        // Some editors add a byte-order mark.
        let chain = format!("\u{feff}{}{}", own.pem(), middle.pem());
        fs::write(directory.join("cert.pem"), chain).unwrap();
        fs::write(directory.join("key.pem"), key.serialize_pem()).unwrap();
        fs::write(directory.join("ca.pem"), root.pem()).unwrap();
        directory
    })
}
