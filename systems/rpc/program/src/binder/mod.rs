//! The binder as a served system.

mod changes;
mod client;
mod console;
mod datagrams;
mod ipv6_loopback;
mod procedures;
#[cfg(feature = "lab")]
mod reference;
mod salvage;
#[cfg(feature = "lab")]
mod simulation;
mod transport_address;
#[cfg(unix)]
mod unix_socket;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;

use commands::system::{DrillProfile, OverRaft, Replication, SetRecords, System, raise_format};
use node::{Address, Config, Handle, Protocol};
use procedures::{Arrival, Node, SERVED};
use replica::joiner::Place;
use replica::{Member, Operation, TakeoverReport};
use rpc::binder::{Binder, Command, FORMAT, Query, Reply, to_universal};
use rpc_runtime::{Caller, tasks};
pub use salvage::salvage;
use tokio::net::TcpStream;

/// The size of a call in bytes: a header with two credentials of 400, and a registration.
const MAX_CALL: usize = 4096;

/// The binder has no flags of its own.
#[derive(clap::Args)]
pub struct Flags {}

/// Raft, and beside it a socket for UDP.
pub struct WithDatagrams;

type Raft = OverRaft<Binder>;
type Process = <Raft as Replication>::Process;

impl System for Flags {
    const NAME: &str = "rpc";
    const ABOUT: &str = "Remote procedure calls: a generator of stubs, and a replicated binder";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const NUMBER: u8 = 9;
    const CONSOLE: node::admin::Profile = console::PROFILE;
    const PORT: u16 = 7111;
    const FORMATS: &[(&str, u64)] = &[("registrations", rpc::binder::FORMAT)];

    type Replication = WithDatagrams;
    type Client = client::Connection;

    fn replication(&self) -> WithDatagrams {
        WithDatagrams
    }

    async fn serve(&self, stream: TcpStream, node: &Arc<Node>) -> io::Result<()> {
        let arrival = Arrival::Network(stream.local_addr()?.ip().to_canonical());
        let dispatch =
            async |caller: &Caller, arguments| node.call(caller, arrival, arguments).await;
        tasks::serve_within(MAX_CALL, stream, SERVED, dispatch).await
    }

    fn page(&self, handle: &Handle<Process>, _: &Arc<Node>) -> Option<node::admin::Page> {
        Some(console::page(handle.clone()))
    }

    /// ONC RPC has no message that is not the reply to a call, so the connection only closes.
    fn refusal(_: &str) -> Vec<u8> {
        Vec::new()
    }

    fn drill() -> Option<DrillProfile> {
        Some(DrillProfile::new::<SetRecords<Self::Client>>().with_backups())
    }

    fn hints(&self, node: SocketAddr) -> Vec<String> {
        vec![
            format!("rpcinfo -T tcp -a {} 100000", to_universal(node)),
            format!("synod rpc example serve --binder {node} &"),
            format!("synod rpc example add 5 --binder {node}"),
        ]
    }

    /// `chaos` draws its plans from this one, so it is the binder.
    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        simulation::entry()
    }

    #[cfg(feature = "lab")]
    fn further_exhibits() -> &'static [exhibit::Entry] {
        const { &[rpc::lab::CALLS.with_companions(&["rpc-binder"])] }
    }
}

impl Replication for WithDatagrams {
    const PROTOCOL: Protocol = Raft::PROTOCOL;
    const NEEDS_LEADER: bool = true;
    const LIMITS_VOTERS: bool = true;

    type Process = Process;
    type State = Arc<Node>;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> Process {
        Raft::member(place, own, config)
    }

    fn take_over(process: &mut Process, is_repeated: bool) -> Result<TakeoverReport, String> {
        Raft::take_over(process, is_repeated)
    }

    fn state(&self, handle: Handle<Process>, own: &Member, config: &Config) -> Arc<Node> {
        let text = own.clients.concat();
        let address: Address = text.parse().expect("A member has one address for clients.");
        let listen = config.listen_for_clients(&address);
        let opened = host(&text).and_then(|host| Ok((host, datagrams::open(listen)?)));
        let (host, socket) = opened.unwrap_or_else(|error| {
            eprintln!("error: cannot serve UDP as {text}: {error}");
            std::process::exit(2)
        });
        let state = Raft::default().state(handle.clone(), own, config);
        let node = Arc::new(Node { state, host, listen, locks: changes::Locks::default() });
        tokio::spawn(datagrams::serve(socket, node.clone()));
        tokio::spawn(node::housekeeping(upgrade(node.clone(), handle)));
        ipv6_loopback::serve(&node);
        #[cfg(unix)]
        unix_socket::serve(&node);
        node
    }

    async fn answer(question: &[u8], config: &Config, handle: &Handle<Process>) -> Vec<u8> {
        Raft::answer(question, config, handle).await
    }
}

/// Returns once the cluster has the newest format.
async fn upgrade(node: Arc<Node>, handle: Handle<Process>) {
    let raise = || async {
        match node.state.execute(Operation::Read(Query::IsUpgraded)).await? {
            Reply::Done(true) => Ok(()),
            _ => node.state.execute(Operation::Update(Command::Upgrade)).await.map(drop),
        }
    };
    raise_format(&handle, FORMAT, raise).await;
}

/// Returns the machine of a node with this address. All of loopback is one machine.
fn host(address: &str) -> io::Result<IpAddr> {
    let ip = address.to_socket_addrs()?.map(|it| it.ip()).min().ok_or(io::ErrorKind::NotFound)?;
    Ok(if ip.is_loopback() { Ipv4Addr::LOCALHOST.into() } else { ip })
}
