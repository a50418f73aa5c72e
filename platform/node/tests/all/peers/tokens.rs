//! Peers that prove a token, and the withdrawal of credentials.

use net::Token;
use node::peers::{Access, PeerEvent};
use node::tls::{Credentials, TlsFiles};

use super::TestCluster;

/// The token of a node, and whether it allows peers without one.
const SETTINGS: [(Option<&str>, bool); 5] =
    [(None, true), (Some("a"), true), (Some("a"), false), (Some("b"), true), (Some("b"), false)];

#[test]
fn two_nodes_talk_only_if_they_share_a_token_or_neither_requires_one() {
    for (one, other) in SETTINGS.into_iter().flat_map(|one| SETTINGS.map(|other| (one, other))) {
        let mut cluster = TestCluster::new(2);
        for (index, (token, allows_no_token)) in [one, other].into_iter().enumerate() {
            let access =
                Access { token: token.map(Token::fixed), allows_no_token, ..Access::default() };
            cluster.start(index);
            cluster.node(index).use_access(access);
        }
        let refusals = |cluster: &TestCluster| {
            let lost = cluster.events.iter().filter(|it| matches!(it, PeerEvent::Disconnected(..)));
            lost.filter(|it| it.to_string().contains("--peer-token-file")).count()
        };
        cluster.until("frames arrive, or both nodes report a refusal", |cluster| {
            cluster.send(0, 1, b"there");
            cluster.send(1, 0, b"back");
            refusals(cluster) >= 2 || cluster.received.iter().all(|frames| !frames.is_empty())
        });
        let should_talk = one.0 == other.0 || (one.1 && other.1);
        for frames in &cluster.received {
            assert_eq!(!frames.is_empty(), should_talk, "{one:?} and {other:?}");
        }
    }
}

#[test]
fn a_withdrawn_token_ends_the_connections_of_its_holders() {
    let [old, new] = ["0a", "1b"].map(|digits| digits.repeat(16));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("{old}\n{new}")).unwrap();
    let tokens = [Token::open(file.path()).unwrap(), Token::fixed(&old), Token::fixed(&new)];
    let mut cluster = TestCluster::new(3);
    for (index, token) in tokens.into_iter().enumerate() {
        let access = Access { token: Some(token), ..Access::default() };
        cluster.start(index);
        cluster.node(index).use_access(access);
    }
    cluster.until("both tokens are admitted", |cluster| talks_to(cluster, &[1, 2]));
    std::fs::write(&file, new).unwrap();
    cluster.until("only the new token is", |cluster| talks_to(cluster, &[2]));
}

#[test]
fn a_withdrawn_certificate_ends_the_connections_of_its_holder() {
    let folder = tempfile::tempdir().unwrap();
    let all = ["a", "b", "c"].map(|name| {
        TlsFiles::self_signed(&folder.path().join(name), vec!["127.0.0.1".into()]).unwrap()
    });
    let certificates = all.each_ref().map(|files| std::fs::read(&files.certificate).unwrap());
    let trusted = folder.path().join("trusted");
    std::fs::write(&trusted, certificates.concat()).unwrap();
    let mut cluster = TestCluster::new(3);
    for (index, mut files) in all.into_iter().enumerate() {
        files.trusted = Some(trusted.clone());
        files.requires_certificates = true;
        files.is_self_signed = false;
        cluster.start(index);
        cluster.node(index).use_tls(Credentials::load(files).unwrap().into());
    }
    cluster.until("all are admitted", |cluster| talks_to(cluster, &[1, 2]));
    std::fs::write(&trusted, certificates[..2].concat()).unwrap();
    cluster.until("the last one is not", |cluster| talks_to(cluster, &[1]));
}

/// Returns whether the first node has connections to and from exactly these peers.
fn talks_to(cluster: &mut TestCluster, peers: &[u16]) -> bool {
    let node = cluster.node(0);
    let connected = Vec::from_iter(node.connected().map(|peer| peer.0));
    connected == peers && node.counters().accepted == peers.len()
}
