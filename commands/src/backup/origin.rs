//! The name of a cluster that has none but its addresses.

use archive::Origin;

/// Returns the origin of the servers at these addresses. Every machine has the same loopback, so
/// its name is a part of such an address.
pub fn origin_at(addresses: &[impl ToString]) -> Origin {
    let mut addresses = Vec::from_iter(addresses.iter().map(ToString::to_string));
    addresses.sort();
    let mut name = addresses.join(",");
    if ["127.", "[::1]", "localhost:"].iter().any(|loopback| name.starts_with(loopback)) {
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        name = format!("{name} on {}", host.trim());
    }
    Origin { cluster: Some(name), ..Origin::default() }
}
