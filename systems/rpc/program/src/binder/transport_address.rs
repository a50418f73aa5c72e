//! Transport addresses: the bytes of Linux's `sockaddr_in` and `sockaddr_in6`.

use std::net::SocketAddr;

const INET: [u8; 2] = 2u16.to_ne_bytes();
const INET6: [u8; 2] = 10u16.to_ne_bytes();

pub fn encode(address: SocketAddr) -> Vec<u8> {
    let port = address.port().to_be_bytes();
    match address {
        SocketAddr::V4(it) => [&INET[..], &port, &it.ip().octets(), &[0; 8]].concat(),
        SocketAddr::V6(it) => [&INET6[..], &port, &[0; 4], &it.ip().octets(), &[0; 4]].concat(),
    }
}

pub fn decode(bytes: &[u8]) -> Option<SocketAddr> {
    let (family, rest) = bytes.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let port = u16::from_be_bytes(*port);
    match *family {
        INET => Some((*rest.first_chunk::<4>()?, port).into()),
        INET6 => Some((*rest.get(4..)?.first_chunk::<16>()?, port).into()),
        _ => None,
    }
}
