//! The network between the nodes: a proxy for every ordered pair of nodes, which can partition,
//! block and break its connections.
//!
//! A node sends on the connections that it opened and receives on those that it accepted
//! (`node::peers`). So a connection carries one direction, and each proxy has faults of
//! its own.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use model::{NodeId, Random};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::link_faults::{LinkFaults, LinkQuality};

/// How many bytes are forwarded at once. What a node sends together is usually shorter.
const CHUNK: usize = 64 << 10;

/// All proxies. Dropping this stops them.
#[derive(Debug)]
pub(super) struct Proxies {
    /// Runs the proxies.
    _runtime: Runtime,
    /// By sender, then by receiver. The diagonal is unused.
    links: Vec<Vec<Link>>,
    /// How many connections were broken on purpose.
    broken: Arc<AtomicU64>,
}

/// The link from one node to another.
#[derive(Debug)]
struct Link {
    address: SocketAddr,
    quality: watch::Sender<LinkQuality>,
    /// Announces each partition. A busy proxy may never see a short one in `quality`.
    partitions: watch::Sender<()>,
}

impl Proxies {
    /// Starts proxies between nodes that listen for their peers at these addresses.
    ///
    /// # Errors
    /// The system has no ports or threads left.
    pub(super) fn new(peers: &[SocketAddr], seed: u64) -> io::Result<Proxies> {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build()?;
        let broken = Arc::new(AtomicU64::new(0));
        let link = |from: usize, to: usize| -> io::Result<Link> {
            let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))?;
            let address = listener.local_addr()?;
            let (quality, receiver) = watch::channel(LinkQuality::default());
            let partitions = watch::Sender::new(());
            let proxy = Proxy {
                partitions: partitions.subscribe(),
                to: peers[to],
                quality: receiver,
                connections: Arc::default(),
                broken: broken.clone(),
                seed: Random::child(seed, &format!("link {from} {to}")).bits(),
            };
            runtime.spawn(proxy.serve(listener));
            Ok(Link { address, quality, partitions })
        };
        let nodes = peers.len();
        let links = (0..nodes).map(|from| (0..nodes).map(|to| link(from, to)).collect());
        let links = links.collect::<io::Result<_>>()?;
        Ok(Proxies { _runtime: runtime, links, broken })
    }

    /// Returns the address at which one node reaches another.
    pub(super) fn address(&self, from: NodeId, to: NodeId) -> SocketAddr {
        self.links[from.index()][to.index()].address
    }

    /// Changes the state of all links.
    pub(super) fn set_links(&self, faults: &LinkFaults) {
        for (from, links) in NodeId::first(self.links.len()).zip(&self.links) {
            for (link, quality) in links.iter().zip(faults.links_from(from)) {
                link.quality.send_replace(quality);
                if quality.is_partitioned {
                    link.partitions.send_replace(());
                }
            }
        }
    }

    /// Returns how many connections were broken on purpose.
    pub(super) fn broken_connections(&self) -> u64 {
        self.broken.load(Ordering::Relaxed)
    }
}

/// The proxy of one link.
#[derive(Clone)]
struct Proxy {
    to: SocketAddr,
    quality: watch::Receiver<LinkQuality>,
    partitions: watch::Receiver<()>,
    /// How many connections there have been.
    connections: Arc<AtomicU64>,
    broken: Arc<AtomicU64>,
    seed: u64,
}

impl Proxy {
    async fn serve(self, listener: TcpListener) {
        loop {
            // If a connection cannot be accepted, the node opens another.
            if let Ok((near, _)) = listener.accept().await {
                let number = self.connections.fetch_add(1, Ordering::Relaxed) + 1;
                tokio::spawn(self.clone().forward(near, number));
            }
        }
    }

    /// Forwards one connection until either side closes it or a fault breaks it. While the link is
    /// partitioned or blocked, a new connection waits, like one whose first packet is lost or late.
    async fn forward(mut self, mut near: TcpStream, number: u64) {
        let is_open = |quality: &LinkQuality| !quality.is_partitioned && !quality.is_blocked;
        // No partition can begin while the quality is borrowed.
        let forget_partitions = |_borrowed| self.partitions.mark_unchanged();
        let opened = self.quality.wait_for(is_open).await.map(forget_partitions).is_ok();
        // A connection that the node has given up must not displace its successor.
        if !opened || self.connections.load(Ordering::Relaxed) != number {
            return;
        }
        let Ok(mut far) = TcpStream::connect(self.to).await else { return };
        // Disables Nagle's algorithm, which would delay small frames. A failure costs only time.
        let _ = near.set_nodelay(true).and(far.set_nodelay(true));
        let mut random = Random::child(self.seed, &format!("connection {number}"));
        let is_broken = {
            let (near_read, near_write) = near.split();
            let (far_read, far_write) = far.split();
            tokio::select! {
                biased;
                partition = self.partitions.changed() => partition.is_ok(),
                broken = copy_frames(near_read, far_write, &mut self.quality, &mut random) => {
                    broken
                }
                () = copy_responses(far_read, near_write) => false,
            }
        };
        self.broken.fetch_add(u64::from(is_broken), Ordering::Relaxed);
    }
}

/// Copies what the sender sends. Returns true if a message is lost, so that the connection must
/// break: a stream cannot lose bytes in its middle.
async fn copy_frames(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    quality: &mut watch::Receiver<LinkQuality>,
    random: &mut Random,
) -> bool {
    let mut chunk = vec![0; CHUNK];
    loop {
        let Ok(count @ 1..) = from.read(&mut chunk).await else { return false };
        let Ok(now) = quality.wait_for(|quality| !quality.is_blocked).await.map(|now| *now) else {
            return false;
        };
        if random.chance(u64::from(now.loss_ppm.min(1_000_000)), 1_000_000) {
            return true;
        }
        if to.write_all(&chunk[..count]).await.is_err() {
            return false;
        }
    }
}

/// Copies the response to the sender's hello, which is all that the receiver sends.
async fn copy_responses(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>) {
    let mut chunk = [0; 512];
    while let Ok(count @ 1..) = from.read(&mut chunk).await {
        if to.write_all(&chunk[..count]).await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{ErrorKind, Read, Write};
    use std::net::{TcpListener, TcpStream};
    use std::time::Duration;

    use model::NodeSet;
    use simulator::timed::{Fault, SECONDS};

    use super::*;

    /// Opens a connection from one node to another, and sends a byte each way.
    fn connect(network: &Proxies, from: u16, to: u16, at: &TcpListener) -> (TcpStream, TcpStream) {
        let near = TcpStream::connect(network.address(NodeId(from), NodeId(to)));
        let mut near = near.expect("The proxy listens.");
        near.write_all(b"?").expect("The connection is open.");
        let mut far = at.accept().expect("The proxy connects.").0;
        assert_eq!(read(&mut far), Some(b'?'));
        far.write_all(b"!").expect("The connection is open.");
        assert_eq!(read(&mut near), Some(b'!'));
        (near, far)
    }

    /// Returns the next byte, or `None` when the connection is closed.
    fn read(stream: &mut TcpStream) -> Option<u8> {
        let mut byte = [0];
        match stream.read(&mut byte) {
            Ok(1) => Some(byte[0]),
            Ok(_) => None,
            Err(error) if error.kind() == ErrorKind::ConnectionReset => None,
            Err(error) => panic!("{error}"),
        }
    }

    /// A partition breaks open connections and holds back new ones, in one direction; a blocked
    /// link delays what is sent; losses break connections; and all faults end.
    #[test]
    fn each_direction_has_its_own_faults() {
        let nodes: Vec<TcpListener> =
            (0..2).map(|_| TcpListener::bind("127.0.0.1:0").expect("There are ports.")).collect();
        let peers: Vec<SocketAddr> =
            nodes.iter().map(|node| node.local_addr().expect("The node listens.")).collect();
        let network = Proxies::new(&peers, 1).expect("There are ports.");
        let mut faults = LinkFaults::none(2);
        let (from, to) = (NodeSet::from_iter([NodeId(0)]), NodeSet::from_iter([NodeId(1)]));
        let mut change = |fault: &Fault, begins| {
            faults.update(fault, begins);
            network.set_links(&faults);
        };

        let (mut sender_0, mut receiver_1) = connect(&network, 0, 1, &nodes[1]);
        let (mut sender_1, mut receiver_0) = connect(&network, 1, 0, &nodes[0]);
        let partition = Fault::Partition { from, to, both: false, span: SECONDS };
        // A byte that gets through by mistake may arrive too late to be seen, but not every time.
        for round in 1..=50 {
            change(&partition, true);
            assert_eq!((read(&mut sender_0), read(&mut receiver_1)), (None, None));
            let waiting = TcpStream::connect(network.address(NodeId(0), NodeId(1)));
            sender_0 = waiting.expect("The proxy listens.");
            sender_0.write_all(b"e").expect("The proxy accepts it.");
            sender_1.write_all(b"b").expect("The other direction is open.");
            assert_eq!(read(&mut receiver_0), Some(b'b'));
            nodes[1].set_nonblocking(true).expect("A socket can be non-blocking.");
            assert!(nodes[1].accept().is_err(), "nothing gets through a partition");
            nodes[1].set_nonblocking(false).expect("A socket can block.");
            change(&partition, false);
            receiver_1 = nodes[1].accept().expect("The waiting connection gets through.").0;
            assert_eq!(read(&mut receiver_1), Some(b'e'));
            assert_eq!(network.broken_connections(), round);
        }

        let block = Fault::Block { from, to, span: SECONDS };
        change(&block, true);
        sender_0.write_all(b"c").expect("The proxy accepts it.");
        sender_1.write_all(b"d").expect("The other direction is open.");
        assert_eq!(read(&mut receiver_0), Some(b'd'));
        receiver_1.set_nonblocking(true).expect("A socket can be non-blocking.");
        assert!(receiver_1.read(&mut [0]).is_err(), "nothing gets through a blocked link");
        receiver_1.set_nonblocking(false).expect("A socket can block.");
        change(&block, false);
        assert_eq!(read(&mut receiver_1), Some(b'c'));

        let packet_faults =
            Fault::PacketFaults { loss_ppm: 1_000_000, duplicate_ppm: 0, span: SECONDS };
        change(&packet_faults, true);
        sender_0.write_all(b"s").expect("The connection is open.");
        assert_eq!((read(&mut sender_0), read(&mut receiver_1)), (None, None));
        assert_eq!(network.broken_connections(), 51);
        change(&packet_faults, false);

        // A partition may be over before the proxy runs again.
        for round in 52..60 {
            let (mut sender, _receiver) = connect(&network, 0, 1, &nodes[1]);
            sender.set_read_timeout(Some(Duration::from_secs(60))).expect("It is not zero.");
            change(&partition, true);
            change(&partition, false);
            assert_eq!((read(&mut sender), network.broken_connections()), (None, round));
        }
    }
}
