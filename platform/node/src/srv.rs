//! Looks SRV records up in DNS (RFC 2782), for `--discovery-srv`. The standard library resolves
//! only the addresses of hosts.

use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE};

use crate::address::Address;

const SYSTEM_FILE: &str = "/etc/resolv.conf";

const DNS_PORT: u16 = 53;

/// The name servers that a node asks, and how it asks them.
#[derive(Clone, Debug)]
pub struct NameServers {
    servers: Vec<SocketAddr>,
    /// The domains in which a name is searched, unless it ends with a dot.
    search: Vec<String>,
    /// The number of dots from which a name is first tried as it is.
    dots: usize,
    timeout: Duration,
    attempts: u32,
}

impl NameServers {
    /// Returns the name servers of this machine. Without a file, it is its own.
    pub fn of_system() -> NameServers {
        NameServers::parse(&fs::read(SYSTEM_FILE).unwrap_or_default())
    }

    /// Returns a single name server.
    pub fn at(server: SocketAddr) -> NameServers {
        NameServers { servers: vec![server], ..NameServers::parse(b"") }
    }

    fn parse(text: &[u8]) -> NameServers {
        // The C library skips the lines that it does not know, too.
        let (file, _) = resolv_conf::Config::parse_with_errors(text);
        let servers = file.get_nameservers_or_local().into_iter();
        NameServers {
            servers: servers.map(|server| SocketAddr::new(server.into(), DNS_PORT)).collect(),
            search: file.get_last_search_or_domain().cloned().collect(),
            dots: file.ndots as usize,
            timeout: Duration::from_secs(file.timeout.max(1).into()),
            attempts: file.attempts.max(1),
        }
    }

    /// Returns the hosts and ports of a service such as `_etcd-server._tcp.example.com`. There are
    /// none if the name does not exist.
    ///
    /// # Errors
    /// Fails if no name server says whether the name exists.
    pub fn look_up(&self, service: &str) -> Result<Vec<Address>, String> {
        let mut result = Ok(Vec::new());
        for name in self.candidates(service) {
            match self.ask_all(&name) {
                Ok(found) if found.is_empty() => {}
                Ok(found) => return Ok(found),
                Err(error) => result = Err(format!("cannot look {name} up: {error}")),
            }
        }
        result
    }

    /// Returns the full names that a name can mean, in the order of resolv.conf(5).
    fn candidates(&self, name: &str) -> Vec<String> {
        if let Some(full) = name.strip_suffix('.') {
            return vec![full.into()];
        }
        let domains = self.search.iter().map(|domain| domain.trim_end_matches('.'));
        let domains = domains.filter(|domain| !domain.is_empty());
        let mut names: Vec<String> = domains.map(|domain| format!("{name}.{domain}")).collect();
        let is_first = name.matches('.').count() >= self.dots;
        names.insert(if is_first { 0 } else { names.len() }, name.into());
        names
    }

    fn ask_all(&self, name: &str) -> Result<Vec<Address>, String> {
        let mut query = Packet::new_query(RandomState::new().hash_one(name) as u16);
        query.set_flags(PacketFlag::RECURSION_DESIRED);
        let name = Name::new(name).map_err(|_| "it is not a name of DNS")?;
        query.questions.push(Question::new(name, TYPE::SRV.into(), CLASS::IN.into(), false));
        let query = query.build_bytes_vec().map_err(|error| error.to_string())?;
        let mut failure = String::new();
        for server in (0..self.attempts).flat_map(|_| &self.servers) {
            match self.ask(*server, &query) {
                Ok(found) => return Ok(found),
                Err(error) => failure = format!("the name server {server} fails: {error}"),
            }
        }
        Err(failure)
    }

    fn ask(&self, server: SocketAddr, query: &[u8]) -> io::Result<Vec<Address>> {
        let mut response = self.ask_over_udp(server, query)?;
        // A truncated response may end within a record, so only its header is read.
        let is_truncated = simple_dns::header_buffer::has_flags(&response, PacketFlag::TRUNCATION);
        if is_truncated.map_err(io::Error::other)? {
            response = self.ask_over_tcp(server, query)?;
        }
        let response = Packet::parse(&response).map_err(io::Error::other)?;
        if !matches!(response.rcode(), RCODE::NoError | RCODE::NameError) {
            return Err(io::Error::other(format!("it responds with {:?}", response.rcode())));
        }
        let found = response.answers.iter().filter_map(|record| {
            let RData::SRV(record) = &record.rdata else { return None };
            let host = record.target.to_string().trim_end_matches('.').to_ascii_lowercase();
            // An empty target says that the service does not exist.
            (!host.is_empty()).then_some(Address { host, port: record.port })
        });
        Ok(found.collect())
    }

    fn ask_over_udp(&self, server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
        let any: IpAddr = match server {
            SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        let socket = UdpSocket::bind((any, 0))?;
        socket.connect(server)?;
        socket.set_read_timeout(Some(self.timeout))?;
        socket.send(query)?;
        let (mut response, deadline) = (vec![0; u16::MAX.into()], Instant::now() + self.timeout);
        while Instant::now() < deadline {
            match socket.recv(&mut response) {
                // A response begins with the id of its query.
                Ok(length) if response[..length].starts_with(&query[..2]) => {
                    response.truncate(length);
                    return Ok(response);
                }
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
                _ => {}
            }
        }
        Err(io::ErrorKind::TimedOut.into())
    }

    fn ask_over_tcp(&self, server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
        let mut socket = TcpStream::connect_timeout(&server, self.timeout)?;
        socket.set_read_timeout(Some(self.timeout))?;
        socket.write_all(&[&(query.len() as u16).to_be_bytes(), query].concat())?;
        let mut length = [0; 2];
        socket.read_exact(&mut length)?;
        let mut response = vec![0; u16::from_be_bytes(length).into()];
        socket.read_exact(&mut response)?;
        Ok(response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_few_dots_is_first_searched_in_the_domains() {
        let file =
            b"nameserver 127.0.0.9\nsearch a.test b.test.\noptions ndots:3 unknown\nnonsense";
        let servers = NameServers::parse(file);
        assert_eq!(servers.servers, [SocketAddr::from(([127, 0, 0, 9], 53))]);
        assert_eq!(servers.candidates("s.t.x"), ["s.t.x.a.test", "s.t.x.b.test", "s.t.x"]);
        assert_eq!(servers.candidates("s.t.x.y")[0], "s.t.x.y");
        assert_eq!(servers.candidates("s.t.x."), ["s.t.x"]);
    }
}
