//! The ways in which a rule names its clients.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The clients of a rule.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Clients {
    Network(Network),
    /// The host with this name.
    Host(String),
    /// The hosts whose names match this pattern.
    Wildcard(String),
    /// The hosts of the netgroup with this name, which begins with `@`.
    Netgroup(String),
}

/// A range of addresses.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Network {
    pub form: Form,
    /// An address of IPv6, or one of IPv4 that is mapped to it.
    address: u128,
    /// The number of its bits that a client must share.
    pub prefix: u32,
}

/// The kinds of networks, in their order of precedence in exports(5).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Form {
    Host,
    Subnet,
    Everybody,
}

/// The answers of the name services, which the driver of a gateway asks.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Hosts {
    /// The addresses of each host name in the exports.
    pub addresses: BTreeMap<String, Vec<IpAddr>>,
    /// The host names in each netgroup. The empty one stands for any host.
    pub netgroups: BTreeMap<String, Vec<String>>,
    /// The names of each client, in lower case.
    pub names: BTreeMap<IpAddr, Vec<String>>,
    /// The hosts and netgroups that have no answer now. Their rules admit nobody, but still
    /// restrict the clients of their last answer above, or any client if they have had none.
    pub missing: BTreeSet<String>,
}

impl Clients {
    pub fn parse(text: &str) -> Option<Clients> {
        if let Some(network) = Network::parse(text) {
            return Some(Clients::Network(network));
        }
        if text.len() > 1 && text.starts_with('@') {
            return Some(Clients::Netgroup(text.into()));
        }
        // A name has a letter, and a pattern of numbers never matches one.
        let is_name = text.contains(|it: char| it.is_ascii_alphabetic())
            && text.chars().all(|it| it.is_ascii_alphanumeric() || "-._*?[]!^".contains(it))
            && text.matches('[').count() == text.matches(']').count()
            && !text.starts_with('-');
        let name = text.trim_end_matches('.').to_ascii_lowercase();
        match (is_name, text.contains(['*', '?', '['])) {
            (false, _) => None,
            (true, true) => Some(Clients::Wildcard(name)),
            (true, false) => Some(Clients::Host(name)),
        }
    }

    /// Returns the networks of a rule that names addresses or a host.
    pub fn networks(&self, hosts: &Hosts) -> Vec<Network> {
        match self {
            Clients::Network(network) => [*network].into(),
            Clients::Host(name) => {
                hosts.addresses.get(name).into_iter().flatten().copied().map(Network::of).collect()
            }
            Clients::Wildcard(_) | Clients::Netgroup(_) => Vec::new(),
        }
    }

    /// Returns whether the name services lack this host or netgroup.
    pub fn is_missing(&self, hosts: &Hosts) -> bool {
        matches!(self, Clients::Host(it) | Clients::Netgroup(it) if hosts.missing.contains(it))
    }

    /// Returns whether a missing host or netgroup may have been meant for a client.
    pub fn may_have(&self, client: IpAddr, hosts: &Hosts) -> bool {
        match self {
            Clients::Host(name) => {
                hosts.addresses.get(name).is_none_or(|all| all.contains(&client.to_canonical()))
            }
            Clients::Netgroup(name) => {
                !hosts.netgroups.contains_key(name) || self.has_by_name(client, hosts)
            }
            Clients::Network(_) | Clients::Wildcard(_) => false,
        }
    }

    /// Returns whether a pattern or a netgroup has a client.
    pub fn has_by_name(&self, client: IpAddr, hosts: &Hosts) -> bool {
        let client = client.to_canonical();
        let names = || hosts.names.get(&client).into_iter().flatten();
        match self {
            Clients::Wildcard(pattern) => {
                names().any(|it| matches(pattern.as_bytes(), it.as_bytes()))
            }
            Clients::Netgroup(group) => {
                hosts.netgroups.get(group).into_iter().flatten().any(|it| {
                    it.is_empty()
                        || it.parse() == Ok(client)
                        || names().any(|name| name.eq_ignore_ascii_case(it))
                })
            }
            Clients::Network(_) | Clients::Host(_) => false,
        }
    }
}

impl Network {
    /// All addresses of IPv4. They have a grant of their own, because `::/0` does not admit them.
    pub const IPV4: Network = Network {
        form: Form::Subnet,
        address: 0xffff << u32::BITS,
        prefix: u128::BITS - u32::BITS,
    };

    pub fn of(host: IpAddr) -> Network {
        Network { form: Form::Host, address: bits(host), prefix: u128::BITS }
    }

    /// Returns whether it has all addresses of another one. No network of IPv6 has one of IPv4.
    pub fn contains(self, other: Network) -> bool {
        self.form == Form::Everybody
            || (self.is_ipv4() == other.is_ipv4() && self.is_prefix_of(other))
    }

    pub fn is_prefix_of(self, other: Network) -> bool {
        (self.address ^ other.address).leading_zeros().min(other.prefix) >= self.prefix
    }

    fn parse(text: &str) -> Option<Network> {
        if text == "*" {
            return Some(Network { form: Form::Everybody, address: 0, prefix: 0 });
        }
        let Some((address, size)) = text.split_once('/') else {
            return Some(Network::of(text.parse().ok()?));
        };
        let address: IpAddr = address.parse().ok()?;
        let length = match size.parse::<Ipv4Addr>().map(u32::from) {
            Ok(mask) if address.is_ipv4() && mask.leading_ones() == mask.count_ones() => {
                mask.count_ones()
            }
            _ => size.parse().ok()?,
        };
        let width = if address.is_ipv4() { u32::BITS } else { u128::BITS };
        let prefix = u128::BITS - width.checked_sub(length)?;
        Some(Network { form: Form::Subnet, address: bits(address), prefix })
    }

    fn is_ipv4(self) -> bool {
        let is_mapped = Ipv6Addr::from(self.address).to_ipv4_mapped().is_some();
        is_mapped && self.prefix >= u128::BITS - u32::BITS
    }
}

/// Returns an address as one of IPv6.
pub fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().into(),
        IpAddr::V6(address) => address.into(),
    }
}

/// Returns whether a name matches a pattern with `*`, `?` and `[]`. They match dots too.
fn matches(mut pattern: &[u8], mut name: &[u8]) -> bool {
    // The pattern after the last star, and the rest of the name that this star has not taken.
    let mut retry = None;
    while let [letter, later @ ..] = name {
        if let [b'*', rest @ ..] = pattern {
            pattern = rest;
            retry = Some((rest, name));
        } else if let Some(rest) = match_one(pattern, *letter) {
            pattern = rest;
            name = later;
        } else if let Some((rest, [_, untaken @ ..])) = retry {
            pattern = rest;
            name = untaken;
            retry = Some((rest, untaken));
        } else {
            return false;
        }
    }
    pattern.iter().all(|it| *it == b'*')
}

/// Returns the rest of a pattern whose first element matches a letter.
fn match_one(pattern: &[u8], letter: u8) -> Option<&[u8]> {
    let (&first, rest) = pattern.split_first()?;
    if first != b'[' {
        return (first == b'?' || first == letter).then_some(rest);
    }
    let (class, rest) = rest.split_at(rest.iter().position(|it| *it == b']')?);
    let is_negated = matches!(class, [b'!' | b'^', ..]);
    let class = &class[usize::from(is_negated)..];
    let is_in_range = |it: &[u8]| it[1] == b'-' && (it[0]..=it[2]).contains(&letter);
    let is_listed = match letter {
        b'-' => class.first() == Some(&b'-') || class.last() == Some(&b'-'),
        _ => class.contains(&letter) || class.windows(3).any(is_in_range),
    };
    (is_listed != is_negated).then_some(&rest[1..])
}
