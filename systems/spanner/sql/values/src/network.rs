//! The addresses of networks: `inet`, `cidr` and `macaddr`.

use std::fmt::{self, Display};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::ops::Range;

use crate::hex::{hex, parse_hex};
use crate::{Error, Result, Type, Value, error, fail};

const V4_BITS: u8 = 32;
const V6_BITS: u8 = 128;
/// The families in the binary format.
const V4_FAMILY: u8 = 2;
const V6_FAMILY: u8 = 3;
/// The addresses of IPv6 whose text ends with one of IPv4, apart from the mapped ones.
const V4_COMPATIBLE: Range<u128> = 1 << 16..1 << 32;

/// An `inet` or a `cidr`.
///
/// Its value is bytes that have PostgreSQL's order: the width, the network's address, the length
/// of the prefix, and the whole address.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Inet {
    /// The bits of an address: 32 or 128.
    pub width: u8,
    /// The bits of the network, at most the width.
    pub prefix: u8,
    pub address: u128,
}

impl Inet {
    /// Reads the value of an `inet` or a `cidr`.
    pub fn of(value: &Value) -> Inet {
        let bytes = value.bytes();
        let width = if bytes.first() == Some(&V6_BITS) { V6_BITS } else { V4_BITS };
        let rest = bytes.get(1 + usize::from(width / 8)..).unwrap_or_default();
        let (prefix, address) = rest.split_first().unwrap_or((&0, &[]));
        Inet { width, prefix: width.min(*prefix), address: big_endian(address) }
    }

    /// Parses the text format of either type.
    pub fn parse(text: &str, ty: Type) -> Result<Inet> {
        if ty == Type::Cidr && text.to_ascii_lowercase().starts_with("0x") {
            return Err(Error::unsupported("a cidr in hexadecimal"));
        }
        let Some(inet) = parse_address(text, ty == Type::Cidr) else {
            fail!(INVALID_TEXT, "invalid input syntax for type {ty}: \"{text}\"")
        };
        if ty == Type::Cidr && inet != inet.network() {
            return Err(error!(INVALID_TEXT, "invalid cidr value: \"{text}\"")
                .with_detail("The address has bits after its prefix."));
        }
        Ok(inet)
    }

    /// Decodes the binary format of either type.
    pub fn parse_binary(bytes: &[u8], ty: Type) -> Option<Inet> {
        let (&[family, prefix, _, length], address) = bytes.split_first_chunk()?;
        let width = match (family, length) {
            (V4_FAMILY, 4) => V4_BITS,
            (V6_FAMILY, 16) => V6_BITS,
            _ => return None,
        };
        if prefix > width || address.len() != usize::from(length) {
            return None;
        }
        let inet = Inet { width, prefix, address: big_endian(address) };
        (ty == Type::Inet || inet == inet.network()).then_some(inet)
    }

    /// Appends the binary format of either type.
    pub fn write_binary(self, ty: Type, out: &mut Vec<u8>) {
        let family = if self.is_v6() { V6_FAMILY } else { V4_FAMILY };
        out.extend([family, self.prefix, u8::from(ty == Type::Cidr), self.width / 8]);
        out.extend(self.octets());
    }

    /// Returns the text format of either type. An `inet` of one host has no prefix.
    pub fn output(self, ty: Type) -> String {
        if ty == Type::Inet && self.prefix == self.width { self.host() } else { self.to_string() }
    }

    /// Returns the text of the address alone.
    pub fn host(self) -> String {
        let last_four = Ipv4Addr::from_bits(self.address as u32);
        if !self.is_v6() {
            last_four.to_string()
        } else if V4_COMPATIBLE.contains(&self.address) {
            format!("::{last_four}")
        } else {
            Ipv6Addr::from_bits(self.address).to_string()
        }
    }

    pub fn is_v6(self) -> bool {
        self.width == V6_BITS
    }

    /// Returns the bits of an address that follow the prefix.
    pub fn host_mask(self) -> u128 {
        u128::MAX.checked_shr(u32::from(V6_BITS - self.width + self.prefix)).unwrap_or(0)
    }

    /// Returns the highest address of the family.
    pub fn all_bits(self) -> u128 {
        u128::MAX >> (V6_BITS - self.width)
    }

    /// Clears the bits after the prefix.
    pub fn network(self) -> Inet {
        Inet { address: self.address & !self.host_mask(), ..self }
    }

    /// Returns whether its network contains or equals that of another address.
    pub fn covers(self, other: Inet) -> bool {
        self.prefix <= other.prefix
            && self.width == other.width
            && self.network() == Inet { prefix: self.prefix, ..other }.network()
    }

    pub fn octets(self) -> Vec<u8> {
        self.address.to_be_bytes()[usize::from((V6_BITS - self.width) / 8)..].to_vec()
    }
}

impl From<Inet> for Value {
    fn from(inet: Inet) -> Value {
        [vec![inet.width], inet.network().octets(), vec![inet.prefix], inet.octets()]
            .concat()
            .into()
    }
}

impl Display for Inet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.host(), self.prefix)
    }
}

/// Parses a `macaddr`, whose value is its six bytes.
pub(crate) fn parse_macaddr(text: &str) -> Result<Vec<u8>> {
    let trimmed = text.trim_ascii();
    let separator = trimmed.chars().find(|it| ":-.".contains(*it)).unwrap_or(':');
    let groups: Vec<&str> = trimmed.split(separator).collect();
    let lengths: Vec<usize> = groups.iter().map(|it| it.len()).collect();
    let digits = match (separator, &lengths[..]) {
        (':' | '-', [1 | 2, 1 | 2, 1 | 2, 1 | 2, 1 | 2, 1 | 2]) => {
            groups.iter().map(|group| format!("{group:0>2}")).collect()
        }
        (':' | '-', [6, 6] | [12]) | ('.' | '-', [4, 4, 4]) => groups.concat(),
        _ => String::new(),
    };
    match parse_hex(&digits) {
        Ok(bytes) if bytes.len() == 6 => Ok(bytes),
        _ => fail!(INVALID_TEXT, "invalid input syntax for type macaddr: \"{text}\""),
    }
}

pub(crate) fn format_macaddr(bytes: &[u8]) -> String {
    bytes.chunks(1).map(hex).collect::<Vec<_>>().join(":")
}

fn parse_address(text: &str, is_cidr: bool) -> Option<Inet> {
    let decimal = |part: &str| {
        if part.bytes().all(|it| it.is_ascii_digit()) { part.parse::<u8>().ok() } else { None }
    };
    let (address, prefix) = match text.split_once('/') {
        Some((address, prefix)) => (address, Some(decimal(prefix)?)),
        None => (text, None),
    };
    if address.contains(':') {
        let address = address.parse::<Ipv6Addr>().ok()?.to_bits();
        let prefix = prefix.unwrap_or(V6_BITS);
        return (prefix <= V6_BITS).then_some(Inet { width: V6_BITS, prefix, address });
    }
    let mut octets = address.splitn(4, '.').map(decimal).collect::<Option<Vec<u8>>>()?;
    let given = 8 * octets.len() as u8;
    let prefix = match prefix {
        Some(prefix) if prefix <= V4_BITS && (is_cidr || prefix < given + 8) => prefix,
        None if given == V4_BITS => V4_BITS,
        // Without a prefix, a short `cidr` has that of its address class.
        None if is_cidr => match octets[..] {
            [224] => 4,
            [0..128 | 224..240, ..] => given,
            [128..192, ..] => given.max(16),
            [192..224, ..] => given.max(24),
            _ => V4_BITS,
        },
        _ => return None,
    };
    octets.resize(4, 0);
    Some(Inet { width: V4_BITS, prefix, address: big_endian(&octets) })
}

fn big_endian(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |sum, byte| sum << 8 | u128::from(*byte))
}
