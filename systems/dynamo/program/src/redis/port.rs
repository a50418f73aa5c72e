//! The port for clients: it gives each connection a thread, and lets it through TLS.

use std::io;
use std::os::fd::AsRawFd;
use std::pin::pin;
use std::sync::Arc;

use commands::system::ClientThreads;
use node::Config;
use node::admin::Page;
use node::peers::Question;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use super::acl::logins;
use super::client::Client;
use super::cluster::Cluster;
use super::connection;
use super::departures::{Departures, Turn};
use super::front::{Front, Options};
use super::monitoring::page;
use super::registry::Socket;
use super::{peer_port, sentinel};

/// The usual stack of a main thread, so that a script nests equally deep on every thread.
const STACK_BYTES: usize = 8 << 20;

const UNKNOWN_USERS: &str = "-LOADING This node cannot read the users of its cluster yet. Try \
    again, or use another node.\r\n";

/// The port of a running node.
pub struct Port {
    front: Arc<Front>,
    config: Arc<Config>,
    threads: ClientThreads,
    /// A single thread needs none.
    departures: Option<Arc<Departures>>,
}

impl Port {
    /// Returns the port of a node without clients. It needs a current runtime.
    pub fn new(cluster: Cluster, options: Options, config: &Config) -> Port {
        let mut threads = options.threads;
        let mut departures = None;
        if threads > 1 {
            match Departures::new() {
                Ok(new) => departures = Some(Arc::new(new)),
                Err(why) => {
                    tracing::warn!("clients have only 1 of {threads} threads: {why}");
                    threads = 1;
                }
            }
        }
        let front = Arc::new(Front::new(cluster, options, config));
        tokio::spawn(sentinel::watch(Arc::downgrade(&front)));
        tokio::spawn(logins::close_revoked(Arc::downgrade(&front)));
        let config = Arc::new(config.clone());
        Port { front, config, threads: ClientThreads::start(threads, STACK_BYTES), departures }
    }

    /// Returns the page of the console about the commands of its clients.
    pub fn page(&self) -> Page {
        page::page(self.front.clone())
    }

    /// Takes a question at the peer port about which the users decide, and returns any other.
    pub fn adopt(&self, question: Question) -> Option<Question> {
        if !peer_port::depends_on_users(&question) {
            return Some(question);
        }
        tokio::spawn(peer_port::answer(question, self.front.clone(), self.config.clone()));
        None
    }

    /// Serves one connection until its client leaves.
    pub async fn serve(&self, stream: TcpStream) -> io::Result<()> {
        let front = self.front.clone();
        let id = front.number_connection();
        let turn = match &self.departures {
            Some(departures) => departures.watch(id, stream.as_raw_fd())?,
            None => Turn::default(),
        };
        let serve =
            move |stream| async move { turn.run(pin!(open(stream, id, &front, &turn))).await };
        self.threads.run(stream, serve).await
    }
}

async fn open(mut stream: TcpStream, id: u64, front: &Front, turn: &Turn) -> io::Result<()> {
    let remote = stream.peer_addr()?;
    let socket = Socket { remote, local: stream.local_addr()?, descriptor: stream.as_raw_fd() };
    let client = || Client::new(front, id, socket, turn);
    let Some(tls) = front.access.tls() else {
        let (reader, writer) = stream.split();
        return converse(front, client, reader, writer).await;
    };
    // The first command may arrive with the end of the handshake.
    turn.set_awaits_input(true);
    let accepted = Box::pin(tls.accept(stream)).await;
    turn.set_awaits_input(false);
    match accepted {
        Ok(stream) => {
            let revocation = tls.revocation(&stream);
            let (reader, writer) = tokio::io::split(stream);
            tokio::select! {
                biased;
                // It comes first, so that a busy client cannot starve it.
                () = revocation => {
                    front.log_refusal(remote, "its certificate is no longer valid");
                    Ok(())
                }
                served = Box::pin(converse(front, client, reader, writer)) => served,
            }
        }
        Err(why) => {
            front.log_refusal(remote, &why.to_string());
            Ok(())
        }
    }
}

/// Serves a client, once the node knows who may connect.
async fn converse<'a>(
    front: &Front,
    client: impl FnOnce() -> Client<'a>,
    reader: impl AsyncRead + Unpin,
    mut writer: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    if front.accounts.are_known().await {
        let client = client();
        let profile = client.profile.clone();
        return tokio::select! {
            biased;
            result = connection::serve(client, reader, writer) => result,
            () = profile.mailbox.aborted() => Ok(()),
        };
    }
    writer.write_all(UNKNOWN_USERS.as_bytes()).await?;
    writer.shutdown().await
}
