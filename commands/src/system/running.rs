//! A node that runs: its event loop, and its ports for clients, peers and operators.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::mpsc::Sender;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use node::admin::{self, Admin, Content, Description};
use node::{Config, Error, Event, Handle, LimitedPort};
use served::Exit;
use startup::{PROTOCOL_QUESTION, PlacedNode};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::definition::{Replication, System};
use super::moves::Moves;
use super::{preset, release, security};
use crate::service::launch::StopRequest;

/// The time for which a new connection waits until the node is ready: that of a request.
const READY_TIMEOUT: Duration = Duration::from_secs(7);

/// The time that a refused client has to read the reason.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);

/// The number of refused connections that stay open for that time. Further ones are only closed.
const MAX_REFUSALS: usize = 64;

/// The time that clients have to receive their last responses when the node stops.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(100);

type NodeOf<S> = Handle<<<S as System>::Replication as Replication>::Process>;

type StateOf<S> = <<S as System>::Replication as Replication>::State;

/// Everything that a node needs to start.
pub struct Setup<'a> {
    pub node: &'a PlacedNode,
    /// The addresses of the client port, the main one first.
    pub clients: Vec<SocketAddr>,
    pub admin: SocketAddr,
    pub console_password: Option<net::Token>,
    pub max_clients: usize,
}

impl Setup<'_> {
    /// Runs the node until it has been asked to stop and has done so, or until it fails.
    pub fn run<S: System>(
        self,
        system: &S,
        events: Sender<Event>,
        stop: StopRequest,
    ) -> Result<(), Error> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.map_err(Error::System)?.block_on(self.serve(system, events, stop))
    }

    async fn serve<S: System>(
        self,
        system: &S,
        events: Sender<Event>,
        stop: StopRequest,
    ) -> Result<(), Error> {
        let PlacedNode { place, own, config, contacts, .. } = self.node;
        let admin = self.admin;
        let client_port = self.open_client_port()?;
        let admin_port = LimitedPort::open(admin, admin::MAX_CONNECTIONS).map_err(|error| {
            Error::Config(format!("cannot open the admin port {admin}: {error}"))
        })?;
        let replication = system.replication();
        let node = node::start(config.clone(), || replication.process(place, own, config), events)?;
        let handle = node.handle();
        handle.status().set_counters(S::COUNTERS);
        self.log_ports();
        let (cluster, me, needs_leader) = (place.cluster, place.node, S::Replication::NEEDS_LEADER);
        let description = Description { system: S::NAME, cluster, me, needs_leader };
        let moves = Moves::new(handle.status(), handle.detours(), config, own, contacts);
        let stopping = async {
            stop.await;
            handle.stop();
            std::future::pending().await
        };
        let state = replication.state(handle.clone(), own, config);
        S::Replication::note_max_clients(self.max_clients, &state);
        let mut serving = Box::pin(serve_clients(system, client_port, &handle, &state));
        let console =
            Admin::new(description, handle.clone(), self.content(system, &handle, &state));
        let answering =
            node::housekeeping(answer_questions(system, config, &handle, &state, &moves, &console));
        let ended = tokio::select! {
            ended = node.run() => ended,
            never = node::housekeeping(moves.search()) => match never {},
            never = &mut serving => match never {},
            never = answering => match never {},
            never = console.clone().serve(admin_port) => match never {},
            ended = stopping => ended,
        };
        let _ = timeout(SHUTDOWN_TIMEOUT, serving).await;
        // The state may hold a lock for which other nodes wait.
        drop(state);
        if matches!(ended, Ok(()) | Err(Error::Exit(Exit::Removed))) {
            console.announce_stop().await;
        }
        ended
    }

    fn open_client_port(&self) -> Result<LimitedPort, Error> {
        let address = self.clients[0];
        let mut port = LimitedPort::open(address, self.max_clients)
            .map_err(|source| Error::Listen { address, source })?;
        for &address in &self.clients[1..] {
            port.add(address).map_err(|source| Error::Listen { address, source })?;
        }
        Ok(port)
    }

    fn log_ports(&self) {
        let clients = Vec::from_iter(self.clients.iter().map(ToString::to_string));
        let peer_ports = self.node.config.listen.iter().filter_map(|url| url.address());
        let peer_ports = Vec::from_iter(peer_ports.map(ToString::to_string)).join(",");
        tracing::info!(
            event = "listening",
            pid = std::process::id(),
            clients = clients[0],
            peers = self.node.own.peers.join(","),
            peer_ports,
            admin = self.admin.to_string(),
            "listening for clients on {}, for peers on {peer_ports}, and for operators on \
             http://{}",
            clients.join(","),
            self.admin
        );
    }

    /// Returns what the system shows in the console.
    fn content<S: System>(&self, system: &S, node: &NodeOf<S>, state: &StateOf<S>) -> Content {
        let full_page = system.full_page(node, state);
        let has_page = full_page.is_some();
        let page =
            if self.console_password.is_some() { full_page } else { system.page(node, state) };
        let mut content = Content {
            profile: S::CONSOLE,
            hides_pages: has_page && page.is_none(),
            pages: Vec::from_iter(page),
            password: self.console_password.clone(),
            config: Some(self.node.config.clone()),
            ..Content::default()
        };
        system.extend_console(&mut content, node, state);
        content
    }
}

/// Accepts clients and serves them on this thread, forever.
async fn serve_clients<S: System>(
    system: &S,
    port: LimitedPort,
    node: &NodeOf<S>,
    state: &StateOf<S>,
) -> Infallible {
    let serve = |stream, permit| async move {
        if S::SERVES_BEFORE_READY || timeout(READY_TIMEOUT, node.ready()).await.is_ok() {
            // A client may leave at any time, so an error of its connection is no event.
            _ = system.serve(stream, state).await;
        } else {
            refuse(system, stream, "this node is not ready: try another one", state).await;
        }
        drop(permit);
    };
    let (mut clients, mut refused) = (FuturesUnordered::new(), FuturesUnordered::new());
    loop {
        tokio::select! {
            accepted = port.accept() => match accepted {
                (stream, Some(permit)) => clients.push(serve(stream, permit)),
                (stream, None) if refused.len() < MAX_REFUSALS => {
                    let reason = "this node has as many clients as --max-clients allows";
                    refused.push(refuse(system, stream, reason, state));
                }
                _ => {}
            },
            Some(()) = clients.next() => {}
            Some(()) = refused.next() => {}
        }
    }
}

async fn refuse<S: System>(system: &S, stream: TcpStream, reason: &str, state: &StateOf<S>) {
    let say = async {
        let Some(mut stream) = system.refuse(stream, reason, state).await else { return Ok(()) };
        stream.write_all(&S::refusal(reason)).await?;
        net::linger(stream, REFUSAL_TIMEOUT).await;
        std::io::Result::Ok(())
    };
    let _ = timeout(REFUSAL_TIMEOUT, say).await;
}

/// Answers the questions of nodes that join and of operators, forever. The port for peers limits
/// how many are open.
async fn answer_questions<S: System>(
    system: &S,
    config: &Config,
    node: &NodeOf<S>,
    state: &StateOf<S>,
    moves: &Moves<'_>,
    console: &Admin<<S::Replication as Replication>::Process>,
) -> Infallible {
    let mut open = FuturesUnordered::new();
    loop {
        tokio::select! {
            question = node.next_question() => open.push(async move {
                if question.bytes == PROTOCOL_QUESTION {
                    return question.answer(S::Replication::PROTOCOL.to_string().as_bytes());
                }
                if question.bytes == preset::QUESTION {
                    return question.answer(preset::answer(&config.data));
                }
                if question.bytes == release::QUESTION {
                    return question.answer(&release::answer());
                }
                let Some(question) = security::admit(system, question) else { return };
                let Some(question) = console.adopt(question).await else { return };
                let Some(question) = S::Replication::adopt(question, state) else { return };
                let Some(question) = moves.adopt(question) else { return };
                let answer = S::Replication::answer(&question.bytes, config, node).await;
                question.answer(&answer);
            }),
            Some(()) = open.next() => {}
        }
    }
}
