//! Asks all collectors. They share nothing but their addresses, and a silent one is a warning.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use dapper::fan_out::Answers;
use dapper::question::{Answer, Question};
use futures_util::future::join_all;
use hyper::{Request, Response, StatusCode};
use node::Url;
use serde::de::DeserializeOwned;

use crate::collector::{Collector, Status};
use crate::copies::{Copier, Export};
use crate::refusal::{Refusal, Result};
use crate::remote::Remote;

/// The paths at which a collector answers for itself alone. The number is the version of postcard's
/// encoding of their messages.
pub const QUESTION: &str = "/peer/1/question";
pub const STATUS: &str = "/peer/1/status";

/// The header with the identity of the collector that asks. All may have the same list of peers.
pub const ASKER: &str = "synod-collector";

/// The time that a peer has for an answer. The longest scan takes about a second.
pub const PEER_TIMEOUT: Duration = Duration::from_secs(5);

/// The peers of a collector. Each read holds the answers of all.
const MAX_PEERS: usize = 64;

/// The name of the collector that a client has reached.
const OWN_NAME: &str = "this collector";

/// What a peer has said, or why it has not.
type Outcome<T> = std::result::Result<T, String>;

/// A collector, and the others that it knows.
pub struct Cluster {
    pub own: Collector,
    /// A number that differs for each collector and each start.
    pub identity: String,
    peers: Peers,
    /// It is missing under `--single-copy`.
    copier: Option<Copier>,
}

/// The other collectors.
pub struct Peers {
    pub urls: Vec<Url>,
    /// A file with further ones, which is read for each request.
    pub file: Option<PathBuf>,
    /// The way to any of them, apart from its URL.
    pub template: Remote,
}

impl Cluster {
    pub fn new(own: Collector, peers: Peers, makes_copies: bool) -> Cluster {
        Cluster {
            own,
            identity: RandomState::new().hash_one(std::process::id()).to_string(),
            peers,
            copier: makes_copies.then(Copier::new),
        }
    }

    /// Gives a peer a copy of an export, or counts that none has taken it.
    pub async fn copy(&self, export: &Export) {
        let Some(copier) = &self.copier else { return };
        let is_safe = match self.peers.list() {
            Ok(peers) => copier.copy(export, &self.identity, peers).await,
            Err(_) => false,
        };
        self.own.uncopied.fetch_add((!is_safe).into(), Relaxed);
    }

    /// Asks each collector the question that belongs to its name, if there is one.
    pub async fn ask(&self, question: impl Fn(&str) -> Option<Question>) -> Result<Answers> {
        let ask = async |peer: Option<Remote>| {
            let name = peer.as_ref().map_or(OWN_NAME.into(), |peer| peer.url.to_string());
            let answer = match (question(&name)?, peer) {
                (question, None) => self.own.answer(question).await.map_err(|it| it.text),
                (question, Some(peer)) => self.ask_peer(&peer, &question).await.transpose()?,
            };
            Some((name, answer))
        };
        let all = [None].into_iter().chain(self.remotes()?.into_iter().map(Some));
        let mut found = Answers::default();
        let outcomes = join_all(Vec::from_iter(all.map(ask))).await;
        for (name, answer) in outcomes.into_iter().flatten() {
            found.record(name, answer);
        }
        Ok(found)
    }

    /// Returns the name of each collector, with its status or the reason why it has none.
    pub async fn statuses(&self) -> Result<Vec<(String, std::result::Result<Status, String>)>> {
        let ask = async |peer: Remote| {
            let status =
                self.call(&peer, STATUS, Vec::new()).await.and_then(|it| decode(&peer, it));
            Some((peer.url.to_string(), status.transpose()?))
        };
        let others = join_all(Vec::from_iter(self.remotes()?.into_iter().map(ask))).await;
        let own = (OWN_NAME.into(), Ok(self.own.status()));
        Ok([own].into_iter().chain(others.into_iter().flatten()).collect())
    }

    /// Returns the answer of a peer, or `None` if it is this collector.
    async fn ask_peer(&self, peer: &Remote, question: &Question) -> Outcome<Option<Answer>> {
        let question = postcard::to_vec(question).expect("A question has an encoding.");
        let response = self.call(peer, QUESTION, question).await?;
        if response.status() == StatusCode::BAD_REQUEST {
            return Err("it does not know this question: upgrade it".into());
        }
        decode(peer, response)
    }

    async fn call(&self, peer: &Remote, path: &str, body: Vec<u8>) -> Outcome<Response<Bytes>> {
        peer.fetch(Request::post(path).header(ASKER, &self.identity), Bytes::from(body)).await
    }

    fn remotes(&self) -> Result<Vec<Remote>> {
        self.peers.list().map_err(Refusal::unavailable)
    }
}

impl Peers {
    /// Returns each peer once.
    pub fn list(&self) -> std::result::Result<Vec<Remote>, String> {
        let listed = self.file.as_deref().map(read_urls).transpose()?.unwrap_or_default();
        let has_tls = self.template.tls.clients.is_some();
        let urls = self.urls.iter().chain(&listed).map(|url| url.or_tls(has_tls));
        let urls = BTreeMap::from_iter(urls.map(|url| (url.to_string(), url)));
        if urls.len() > MAX_PEERS {
            return Err(format!("A collector can have at most {MAX_PEERS} peers."));
        }
        if let Some(url) = urls.values().find(|url| has_tls && !url.is_secure()) {
            return Err(format!("The peer {url} has no TLS, but this collector has: write https."));
        }
        Ok(urls.into_values().map(|url| Remote { url, ..self.template.clone() }).collect())
    }
}

/// Returns the content of a peer's response, or `None` if that peer is this collector.
fn decode<T: DeserializeOwned>(peer: &Remote, response: Response<Bytes>) -> Outcome<Option<T>> {
    let response = peer.check(response)?;
    if response.status() == StatusCode::NO_CONTENT {
        return Ok(None);
    }
    postcard::from_bytes(response.body()).map(Some).map_err(|_| "it is no collector".into())
}

fn read_urls(file: &Path) -> std::result::Result<Vec<Url>, String> {
    let text = commands::file::read(file).map_err(|why| why.to_string())?;
    let lines = text.lines().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with('#'));
    lines.map(|line| line.parse().map_err(|why| format!("{}: {why}", file.display()))).collect()
}
