//! Access control: who a client is, and what the list of a znode allows it.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::net::{IpAddr, Ipv4Addr};

use serde::{Deserialize, Serialize};

use crate::response::Error;

/// The permission to read the data and the children.
pub const READ: i32 = 1;
/// The permission to set the data.
pub const WRITE: i32 = 2;
/// The permission to create children.
pub const CREATE: i32 = 4;
/// The permission to delete children.
pub const DELETE: i32 = 8;
/// The permission to set the list.
pub const ADMIN: i32 = 16;
/// All permissions.
pub const ALL: i32 = 31;

/// The maximum number of entries in a list. Checks and the search for duplicates read all of them.
pub const MAX_ENTRIES: usize = 256;

/// The maximum size of the names in a list, in bytes: 64 for each entry. Every request that
/// concerns a znode decodes its list.
pub const MAX_NAME_BYTES: usize = 16 << 10;

/// Those to whom an entry applies.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Id {
    /// Every client: `world:anyone`.
    Anyone,
    /// The logins of the client that sets the list: the scheme `auth`. No znode stores it.
    Creator,
    /// A user with the hash of a password: `name:hash`.
    Digest(String),
    /// The clients at an address, or in a network: `10.0.0.0/8`.
    Ip(String),
    /// The subject of a certificate.
    X509(String),
    /// A user who has logged in through SASL.
    Sasl(String),
    /// A client that passes every check. No znode stores it.
    Super,
    /// A scheme that this server does not know. No znode stores it.
    Unknown,
}

/// An entry of an access control list.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Acl {
    /// The sum of the permissions.
    pub permissions: i32,
    /// Those who have them.
    pub id: Id,
}

/// What a node knows about a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Identity {
    /// The address from which it has connected.
    pub address: Option<IpAddr>,
    /// Its logins.
    pub logins: Vec<Id>,
}

impl Id {
    /// Returns the id with this scheme and name.
    pub fn new(scheme: &str, name: &str) -> Id {
        match scheme {
            "world" if name == "anyone" => Id::Anyone,
            "auth" => Id::Creator,
            "digest" => Id::Digest(name.into()),
            "ip" => Id::Ip(usual_network(name).unwrap_or_else(|| name.into())),
            "x509" => Id::X509(name.into()),
            "sasl" => Id::Sasl(name.into()),
            _ => Id::Unknown,
        }
    }

    /// Returns its scheme and its name.
    pub fn parts(&self) -> (&'static str, &str) {
        match self {
            Id::Anyone => ("world", "anyone"),
            Id::Creator => ("auth", ""),
            Id::Digest(name) => ("digest", name),
            Id::Ip(name) => ("ip", name),
            Id::X509(name) => ("x509", name),
            Id::Sasl(name) => ("sasl", name),
            Id::Super => ("super", ""),
            Id::Unknown => ("unknown", ""),
        }
    }

    fn can_be_stored(&self) -> bool {
        match self {
            Id::Anyone => true,
            Id::Digest(name) => name.trim_end_matches(':').split(':').count() == 2,
            Id::Ip(name) => network(name).is_some(),
            Id::X509(name) => name.is_empty() || name.contains('='),
            Id::Sasl(name) => !name.is_empty(),
            Id::Creator | Id::Super | Id::Unknown => false,
        }
    }
}

impl Acl {
    /// The entry that allows everything to everybody.
    pub const OPEN: Acl = Acl { permissions: ALL, id: Id::Anyone };

    /// Returns the entry as a client without [`ADMIN`] sees it: without the hash of a password.
    pub fn redacted(self) -> Acl {
        let Id::Digest(name) = &self.id else { return self };
        let user = name.split(':').next().unwrap_or_default();
        Acl { id: Id::Digest(user.to_string() + ":x"), ..self }
    }
}

impl Identity {
    /// Checks that a list gives this client one of these permissions. The empty list stands for
    /// [`Acl::OPEN`].
    ///
    /// # Errors
    /// Fails with [`Error::NoAuth`].
    pub fn check(&self, list: &[Acl], permissions: i32) -> Result<(), Error> {
        let allows = |entry: &Acl| entry.permissions & permissions != 0 && self.is(&entry.id);
        let is_allowed =
            list.is_empty() || list.iter().any(allows) || self.logins.contains(&Id::Super);
        is_allowed.then_some(()).ok_or(Error::NoAuth)
    }

    /// Returns the list that a znode stores if this client gives it this one: without duplicates,
    /// with the client's logins for [`Id::Creator`], and empty for [`Acl::OPEN`].
    ///
    /// # Errors
    /// Fails with [`Error::InvalidAcl`].
    pub fn resolve(&self, list: &[Acl]) -> Result<Vec<Acl>, Error> {
        if list == [Acl::OPEN] {
            return Ok(Vec::new());
        }
        if !(1..=MAX_ENTRIES).contains(&list.len()) {
            return Err(Error::InvalidAcl);
        }
        let mut resolved = Vec::new();
        for (index, Acl { permissions, id }) in list.iter().enumerate() {
            let ids = match id {
                _ if list[..index].contains(&list[index]) => continue,
                Id::Creator => &self.logins[..],
                id => core::slice::from_ref(id),
            };
            let before = resolved.len();
            let stored = ids.iter().filter(|id| id.can_be_stored()).cloned();
            resolved.extend(stored.map(|id| Acl { permissions: *permissions, id }));
            let bytes: usize = resolved.iter().map(|it| it.id.parts().1.len()).sum();
            if resolved.len() == before || resolved.len() > MAX_ENTRIES || bytes > MAX_NAME_BYTES {
                return Err(Error::InvalidAcl);
            }
        }
        Ok(resolved)
    }

    fn is(&self, id: &Id) -> bool {
        match id {
            Id::Anyone => true,
            Id::Ip(name) => self.address.zip(network(name)).is_some_and(|(own, (base, bits))| {
                own.is_ipv4() == base.is_ipv4()
                    && (aligned(own) ^ aligned(base)).leading_zeros() >= bits
            }),
            login => self.logins.contains(login),
        }
    }
}

/// Returns the usual text of an address or a network of IPv4. ZooKeeper reads each number as a
/// signed decimal one, so `010` and `+10` are ten, and `-0` is zero.
///
/// The text changes before it enters the log, so that every release gives a command one result.
fn usual_network(text: &str) -> Option<String> {
    let number = |part: &str| u8::try_from(part.parse::<i32>().ok()?).ok();
    let (address, bits) = text.split_once('/').map_or((text, None), |(a, bits)| (a, Some(bits)));
    let octets: Option<Vec<u8>> = address.split('.').map(number).collect();
    let address = Ipv4Addr::from(<[u8; 4]>::try_from(octets?).ok()?);
    Some(match bits {
        Some(bits) => format!("{address}/{}", number(bits)?),
        None => address.to_string(),
    })
}

/// Parses an address, or a network such as `10.0.0.0/8`, into an address and its leading bits.
fn network(text: &str) -> Option<(IpAddr, u32)> {
    let (address, bits) = text.split_once('/').map_or((text, None), |(a, bits)| (a, Some(bits)));
    let address: IpAddr = address.parse().ok()?;
    let width = if address.is_ipv4() { Ipv4Addr::BITS } else { u128::BITS };
    let bits = bits.map_or(Some(width), |bits| bits.parse().ok())?;
    (bits <= width).then_some((address, bits))
}

/// Returns the bits of an address, from the highest bit of the number on.
fn aligned(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => u128::from(address.to_bits()) << (u128::BITS - Ipv4Addr::BITS),
        IpAddr::V6(address) => address.to_bits(),
    }
}

impl Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (scheme, name) = self.parts();
        write!(f, "{scheme}:{name}")
    }
}

impl Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.id)?;
        let letters = [(CREATE, 'c'), (DELETE, 'd'), (READ, 'r'), (WRITE, 'w'), (ADMIN, 'a')];
        let mut given = letters.iter().filter(|(bit, _)| self.permissions & bit != 0);
        given.try_for_each(|(_, letter)| write!(f, "{letter}"))
    }
}
