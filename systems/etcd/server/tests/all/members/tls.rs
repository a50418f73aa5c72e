//! Clients and members that speak TLS.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use api::etcd::etcdserverpb::cluster_client::ClusterClient;
use api::etcd::etcdserverpb::kv_client::KvClient;
use api::etcd::etcdserverpb::{MemberAddRequest, MemberPromoteRequest, PutRequest, RangeRequest};
use node::Event;
use node::tls::{Credentials, Tls, TlsFiles};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use replica::joiner::{Intent, Refusal};
use server::{Config, JoinVia, open_channel};
use startup::PlaceError;
use tonic::Status;

use super::node::{Node, TIMEOUT, addresses, config, join, runtime, urls};

/// The size of a value that needs several records of TLS and several writes to a socket.
const LARGE: usize = 1 << 20;

/// An authority whose certificates some nodes trust.
struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    fn new() -> Authority {
        let mut parameters = CertificateParams::new([]).expect("There are no names.");
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("A key can be generated.");
        Authority(CertifiedIssuer::self_signed(parameters, key).expect("It can be signed."))
    }

    /// Writes a new certificate for this machine into a folder.
    fn certify(&self, folder: &Path) -> TlsFiles {
        let key = KeyPair::generate().expect("A key can be generated.");
        let parameters = CertificateParams::new(["127.0.0.1".to_owned()]).expect("It is a name.");
        let certificate = parameters.signed_by(&key, &self.0).expect("It can be signed.");
        let write = |name, content: String| -> PathBuf {
            let file = folder.join(name);
            std::fs::create_dir_all(folder).expect("A folder can be created.");
            std::fs::write(&file, content).expect("A file can be written.");
            file
        };
        TlsFiles {
            certificate: write("node.crt", certificate.pem()),
            key: write("node.key", key.serialize_pem()),
            trusted: Some(write("authority.crt", self.0.pem())),
            requires_certificates: true,
            is_self_signed: false,
        }
    }
}

fn load(files: TlsFiles) -> Tls {
    let credentials = Arc::new(Credentials::load(files).expect("The files are valid."));
    Tls { clients: Some(credentials.clone()), peers: Some(credentials) }
}

/// Reads a key with other credentials than those of the node.
fn read_as(tls: &Tls, node: &Node) -> Result<i64, Status> {
    runtime().block_on(async {
        let channel = open_channel(tls, &tls.client_url(&node.own.clients), TIMEOUT);
        let channel = channel.expect("The address is valid.");
        let request = RangeRequest { key: "large".into(), ..RangeRequest::default() };
        let range = KvClient::new(channel).range(request).await;
        range.map(|response| response.into_inner().count)
    })
}

/// Members and clients need a certificate, which can be replaced while they run.
#[test]
fn members_and_clients_identify_themselves() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let (authority, other) = (Authority::new(), Authority::new());
    let folder = data.path().join("identity");
    let tls = load(authority.certify(&folder));
    let first = config(&[addresses()], 0, data.path());
    let first = Node::start(Config { tls: tls.clone(), ..first });
    let second = Node::join(&first, addresses(), &data.path().join("n1"));
    second.wait_for_members(&[0, 1]);
    let request =
        PutRequest { key: "large".into(), value: vec![7; LARGE].into(), ..<_>::default() };
    let mut kv = KvClient::new(runtime.block_on(async { second.channel() }));
    for _ in 0..10 {
        runtime.block_on(kv.put(request.clone())).expect("The write succeeds.");
    }
    assert!(first.has(&runtime, "large"));

    let stranger = load(other.certify(&data.path().join("stranger")));
    for refused in [&stranger, &Tls::default()] {
        assert!(read_as(refused, &first).is_err());
        let folder = data.path().join("n2");
        let joined = join(&first, &addresses(), &folder, refused.clone());
        assert!(matches!(joined, Err(PlaceError::Refused(Refusal::NotAccepted(_)))), "{joined:?}");
    }

    other.certify(&folder);
    assert_eq!(read_as(&stranger, &first).expect("The new certificate is trusted."), 1);
    first.stop().and(second.stop()).expect("The nodes stop without an error.");
}

/// Neither node has a certificate that the other accepts on its port for clients.
#[test]
fn an_added_member_needs_only_the_certificates_for_peers() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let certify = |authority: &Authority, name| load(authority.certify(&data.path().join(name)));
    let peers = certify(&Authority::new(), "peers").peers;
    let with_peers = |name| Tls { peers: peers.clone(), ..certify(&Authority::new(), name) };
    let first = config(&[addresses()], 0, data.path());
    let first = Node::start(Config { tls: with_peers("first"), ..first });
    let own = addresses();
    let [url, contact] = [&own, &first.own].map(|node| vec![format!("https://{}", node.peers)]);
    let mut cluster = ClusterClient::new(runtime.block_on(async { first.channel() }));
    let request = MemberAddRequest { peer_ur_ls: url.clone(), is_learner: true };
    let added = runtime.block_on(cluster.member_add(request)).expect("The member is added.");
    let id = added.into_inner().member.expect("The response names it.").id;

    let usual = Config {
        name: Some("b".into()),
        urls: urls(&own),
        tls: with_peers("second"),
        ..Config::new(data.path().join("n1"))
    };
    let claim = Intent::Claim { own: url, others: contact };
    let place = server::find_place(&usual, claim, &JoinVia::default());
    let second = Node::start(Config { place: place.expect("It gets its place."), ..usual });
    second.wait_for(|event| matches!(event, Event::Ready));
    second.put(&runtime, "key");
    runtime.block_on(cluster.member_promote(MemberPromoteRequest { id })).expect("It may vote.");
    first.stop().and(second.stop()).expect("The nodes stop without an error.");
}

/// Nodes that make their own certificates encrypt what they send, and cannot check each other.
#[test]
fn members_make_their_own_certificates() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let make = |folder: &str| {
        let files = TlsFiles::self_signed(&data.path().join(folder), vec!["127.0.0.1".into()]);
        files.expect("The folder can be written.")
    };
    let tls = load(make("first"));
    let first = Node::start(Config { tls, ..config(&[addresses()], 0, data.path()) });
    let (own, folder) = (addresses(), data.path().join("n1"));
    let joined = join(&first, &own, &folder, load(make("second")));
    let second = Node::start(joined.expect("The cluster accepts the node."));
    second.wait_for_members(&[0, 1]);
    second.put(&runtime, "key");
    assert!(first.has(&runtime, "key"));
    assert!(read_as(&Tls::default(), &first).is_err(), "Only TLS is accepted.");
    let before = std::fs::read(make("first").certificate).expect("The certificate exists.");
    let after = std::fs::read(make("first").certificate).expect("The certificate exists.");
    assert_eq!(before, after, "A node keeps its certificate.");
    first.stop().and(second.stop()).expect("The nodes stop without an error.");
}
