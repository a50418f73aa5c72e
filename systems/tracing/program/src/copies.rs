//! Sends the second copy of each export to a peer, which stores it like any other export.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Instant;

use bytes::Bytes;
use commands::print::print_notice;
use dapper::copies::Rota;
use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE};
use hyper::{Request, StatusCode};
use node::request_queue::lock;

use crate::cluster::{ASKER, PEER_TIMEOUT};
use crate::remote::{Connection, Remote};

/// The most idle connections to one peer.
const MAX_IDLE: usize = 8;

/// An export as its client has sent it, but without the framing of gRPC.
pub struct Export {
    pub path: &'static str,
    pub content_type: &'static str,
    pub encoding: &'static str,
    pub body: Bytes,
}

/// The sender of one collector's copies.
pub struct Copier {
    /// The zero of the rota's clock.
    started: Instant,
    rota: Mutex<Rota>,
    /// The peers that have turned out to be this collector.
    own_names: Mutex<BTreeSet<String>>,
    idle: Mutex<BTreeMap<String, Vec<Connection>>>,
}

impl Copier {
    pub fn new() -> Copier {
        let (rota, own_names, idle) = Default::default();
        Copier { started: Instant::now(), rota, own_names, idle }
    }

    /// Returns whether a peer has made the export durable, or there is no other collector.
    pub async fn copy(&self, export: &Export, identity: &str, mut peers: Vec<Remote>) -> bool {
        peers.retain(|peer| !lock(&self.own_names).contains(&peer.url.to_string()));
        let names = Vec::from_iter(peers.iter().map(|peer| peer.url.to_string()));
        let order = lock(&self.rota).next(&names, self.started.elapsed());
        let mut others = peers.len();
        let began = Instant::now();
        for place in order {
            let name = &names[place];
            match self.send(export, identity, &peers[place]).await {
                Ok(StatusCode::NO_CONTENT) => {
                    lock(&self.own_names).insert(name.clone());
                    others -= 1;
                }
                Ok(_) => {
                    lock(&self.rota).note_success(name);
                    return true;
                }
                Err(why) => {
                    if lock(&self.rota).note_failure(name, self.started.elapsed()) {
                        print_notice(format_args!(
                            "WARNING: a peer takes no copies of spans: {why}"
                        ));
                    }
                }
            }
            // An SDK gives up after 10 s.
            if began.elapsed() >= PEER_TIMEOUT {
                break;
            }
        }
        others == 0
    }

    async fn send(
        &self,
        export: &Export,
        identity: &str,
        peer: &Remote,
    ) -> Result<StatusCode, String> {
        let name = peer.url.to_string();
        let head = Request::post(export.path)
            .header(ASKER, identity)
            .header(CONTENT_TYPE, export.content_type)
            .header(CONTENT_ENCODING, export.encoding);
        let mut connection = lock(&self.idle).get_mut(&name).and_then(Vec::pop);
        let response = peer.fetch_over(&mut connection, head, export.body.clone()).await?;
        let mut idle = lock(&self.idle);
        let idle = idle.entry(name).or_default();
        if idle.len() < MAX_IDLE {
            idle.extend(connection);
        }
        Ok(peer.check(response)?.status())
    }
}
