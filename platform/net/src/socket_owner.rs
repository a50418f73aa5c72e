//! Finds the user who owns a socket of this machine, on Linux.

use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use socket2::{Domain, Protocol, Socket, Type};

const ROOT: u32 = 0;

// The numbers of netlink(7) and sock_diag(7).
const AF_NETLINK: i32 = 16;
const NETLINK_SOCK_DIAG: i32 = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const TCP_ESTABLISHED: u8 = 1;

/// The bytes of an `nlmsghdr` and an `inet_diag_req_v2`.
const REQUEST_BYTES: u32 = 16 + 56;

// The offsets in a response, which is an `nlmsghdr` and an `inet_diag_msg`.
const TYPE_AT: usize = 4;
const STATE_AT: usize = 16 + 1;
const USER_AT: usize = 16 + 64;

/// Returns the owner of the TCP socket that is connected from `source` to `target`, if this machine
/// has it. A closed socket does not count, because the kernel attributes it to root.
///
/// # Errors
/// Fails if the system offers neither netlink nor `/proc/net`.
pub fn find(source: SocketAddr, target: SocketAddr) -> io::Result<Option<u32>> {
    let [source, target] = [source, target].map(canonical);
    // A backup opens thousands of connections, and the table grows with each. But a sandbox may
    // forbid netlink, and a kernel without the module reports every socket as missing.
    ask_kernel(Protocol::TCP, source, target).or_else(|_| search_table(source, target))
}

/// Returns whether root or the user of this process has opened a TCP connection, given its own
/// address and the caller's. Such a caller could read the files of the process anyway.
///
/// # Errors
/// Fails where [`find`] does.
pub fn is_root_or_self((own, caller): (SocketAddr, SocketAddr)) -> io::Result<bool> {
    let own_user = rustix::process::geteuid().as_raw();
    Ok(find(caller, own)?.is_some_and(|user| user == ROOT || user == own_user))
}

/// Returns the owner of the UDP socket at `source` that would receive a reply from `target`.
pub fn find_udp(source: SocketAddr, target: SocketAddr) -> Option<u32> {
    let [source, target] = [source, target].map(canonical);
    // For UDP, the kernel takes the addresses of a datagram that arrives at the socket.
    ask_kernel(Protocol::UDP, target, source).unwrap_or_else(|_| search_udp_table(source, target))
}

fn canonical(address: SocketAddr) -> SocketAddr {
    (address.ip().to_canonical(), address.port()).into()
}

fn ask_kernel(
    protocol: Protocol,
    source: SocketAddr,
    target: SocketAddr,
) -> io::Result<Option<u32>> {
    let mut request = Vec::from(REQUEST_BYTES.to_ne_bytes());
    request.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    request.extend(NLM_F_REQUEST.to_ne_bytes());
    request.extend([0; 8]); // No sequence number and no sender.
    request.push(i32::from(Domain::for_address(source)) as u8);
    request.push(i32::from(protocol) as u8);
    request.extend([0; 2]); // No extensions.
    request.extend([0xff; 4]); // Any state.
    request.extend(source.port().to_be_bytes());
    request.extend(target.port().to_be_bytes());
    for mut address in [octets(source), octets(target)] {
        address.resize(16, 0);
        request.extend(address);
    }
    request.extend([0; 4]); // Any interface.
    request.extend([0xff; 8]); // No cookie.
    assert_eq!(request.len(), REQUEST_BYTES as usize);

    let mut socket = Socket::new(AF_NETLINK.into(), Type::DGRAM, Some(NETLINK_SOCK_DIAG.into()))?;
    // The kernel responds before `send` returns.
    socket.set_nonblocking(true)?;
    socket.send(&request)?;
    let mut response = [0; USER_AT + size_of::<u32>()];
    socket.read_exact(&mut response)?;
    if !response[TYPE_AT..].starts_with(&SOCK_DIAG_BY_FAMILY.to_ne_bytes()) {
        return Err(ErrorKind::NotFound.into());
    }
    if protocol == Protocol::TCP && response[STATE_AT] != TCP_ESTABLISHED {
        return Ok(None);
    }
    Ok(response.last_chunk().copied().map(u32::from_ne_bytes))
}

fn search_table(source: SocketAddr, target: SocketAddr) -> io::Result<Option<u32>> {
    let table = File::open(if source.is_ipv4() { "/proc/net/tcp" } else { "/proc/net/tcp6" })?;
    let wanted = format!(": {} {} {TCP_ESTABLISHED:02X} ", in_table(source), in_table(target));
    for line in BufReader::new(table).lines() {
        if let Some((_, rest)) = line?.split_once(&wanted) {
            // The user follows the queues, the timer and the retransmissions.
            return Ok(rest.split_whitespace().nth(3).and_then(|user| user.parse().ok()));
        }
    }
    Ok(None)
}

/// Returns the owner of all sockets that could receive the reply, if they have the same one.
fn search_udp_table(source: SocketAddr, target: SocketAddr) -> Option<u32> {
    let (path, any) = match source {
        SocketAddr::V4(_) => ("/proc/net/udp", IpAddr::from(Ipv4Addr::UNSPECIFIED)),
        SocketAddr::V6(_) => ("/proc/net/udp6", IpAddr::from(Ipv6Addr::UNSPECIFIED)),
    };
    let locals = [source, (any, source.port()).into()].map(in_table);
    let remotes = [target, (any, 0).into()].map(in_table);
    let table = std::fs::read_to_string(path).ok()?;
    let mut owners = table.lines().filter_map(|line| {
        let fields = Vec::from_iter(line.split_whitespace());
        let [_, local, remote, _, _, _, _, user, ..] = fields[..] else { return None };
        let receives = locals.iter().any(|it| it == local) && remotes.iter().any(|it| it == remote);
        receives.then_some(user)
    });
    let first = owners.next()?;
    if owners.all(|other| other == first) { first.parse().ok() } else { None }
}

fn in_table(address: SocketAddr) -> String {
    let octets = octets(address);
    let words = octets.as_chunks().0.iter().map(|it| format!("{:08X}", u32::from_ne_bytes(*it)));
    format!("{}:{:04X}", String::from_iter(words), address.port())
}

fn octets(address: SocketAddr) -> Vec<u8> {
    match address.ip() {
        IpAddr::V4(ip) => ip.octets().into(),
        IpAddr::V6(ip) => ip.octets().into(),
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::net::{TcpListener, TcpStream, UdpSocket};

    use super::*;

    #[test]
    fn a_udp_socket_has_an_owner_without_netlink() {
        let me = Some(rustix::process::geteuid().as_raw());
        for address in ["127.0.0.1:0", "0.0.0.0:0"] {
            let socket = UdpSocket::bind(address).unwrap();
            let ports = [socket.local_addr().unwrap().port(), 1, 2];
            let [source, target, other] = ports.map(|it| (Ipv4Addr::LOCALHOST, it).into());
            let is_found = || (search_udp_table(source, target) == me).then_some(());
            testkit::wait_for("the owner", is_found);
            socket.connect(target).unwrap();
            testkit::wait_for("the owner of the connected socket", is_found);
            assert_eq!(search_udp_table(source, other), None);
        }
    }

    #[test]
    fn a_socket_has_an_owner_until_it_is_closed() {
        let listeners = [TcpListener::bind("127.0.0.1:0").unwrap()];
        for listener in listeners.into_iter().chain(TcpListener::bind("[::1]:0")) {
            let target = listener.local_addr().unwrap();
            let client = TcpStream::connect(target).unwrap();
            let (_server, source) = listener.accept().unwrap();
            let owners = || [find, search_table].map(|look| look(source, target).unwrap());
            let me = Some(rustix::process::geteuid().as_raw());
            // The table can skip a line while other sockets come and go.
            testkit::wait_for("the owner", || (owners() == [me; 2]).then_some(()));
            drop(client);
            assert_eq!(owners(), [None; 2]);
        }
    }
}
