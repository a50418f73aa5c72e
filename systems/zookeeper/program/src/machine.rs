//! The name and the addresses of this machine.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::{env, fs};

/// Returns the name of this machine.
pub fn host_name() -> String {
    let name = fs::read_to_string("/proc/sys/kernel/hostname").ok().or(env::var("HOSTNAME").ok());
    name.map_or("localhost".into(), |name| name.trim().into())
}

/// Returns whether this machine certainly lacks an address.
///
/// With Linux's `ip_nonlocal_bind`, every address looks local. A standalone server then needs
/// `--open-peer-port` for other machines too.
pub fn is_remote(mut address: SocketAddr) -> bool {
    address.set_port(0);
    UdpSocket::bind(address).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
}

/// Returns the address from which this machine would reach another one. It sends nothing.
pub fn address_towards(other: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr =
        if other.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(other).ok()?;
    socket.local_addr().ok().map(|own| own.ip())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn only_the_address_of_another_machine_is_remote() {
        assert!(!is_remote(([127, 0, 0, 2], 2888).into()));
        // With this setting, every address counts as local.
        let binds_any = fs::read("/proc/sys/net/ipv4/ip_nonlocal_bind").unwrap() == b"1\n";
        assert_eq!(is_remote(([203, 0, 113, 7], 2888).into()), !binds_any);
    }
}
