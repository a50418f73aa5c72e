//! The keys of one node, and the format of their file.
//!
//! The file has `SYNODKEY`, the version 1 in four bytes, these fields in postcard's format, and the
//! CRC32C of all earlier bytes in four bytes. Both numbers are little-endian.
//!
//! - `node`: the number of this node.
//! - `scheme`: 0 for Ed25519, 1 for BLS.
//! - `secret`: 32 random bytes, from which its keys for signatures and MACs follow.
//! - `tls_key`: the key of its certificate: ECDSA with P-256, in PKCS #8.
//! - `members`: for each node in order, its public key and its self-signed certificate in DER.
//!
//! The *fingerprint* of a set is the first 16 bytes of the SHA-256 of `scheme` and `members`. A
//! node keeps it in its data directory, as hexadecimal text in `keys.fingerprint`. Once the node
//! has learned the members from its log, it refuses any other set.
//!
//! Every signature and MAC also covers the cluster ID, so it proves nothing in another cluster with
//! the same keys.

use std::fmt;
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use model::NodeId;
use node::Error;
use node::tls::{Ciphers, Credentials, Pins};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

const MAGIC: &[u8; 8] = b"SYNODKEY";
const VERSION: u32 = 1;

/// The most bytes that are read of a file. A member takes less than 1 KiB, and there are 64.
const MAX_BYTES: u64 = 1 << 20;

/// The way in which a quorum signs a statement. Its position is stored in files.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Scheme {
    /// A list of Ed25519 signatures, which is faster for a few nodes.
    #[default]
    Ed25519,
    /// One BLS signature, whose size does not depend on the number of nodes.
    Bls,
}

/// The secrets of one node, and what it knows of all members.
#[derive(Clone, Serialize, Deserialize)]
pub struct NodeKeys {
    pub(super) node: NodeId,
    pub(super) scheme: Scheme,
    pub(super) secret: [u8; 32],
    /// The key of this node's certificate, in PKCS #8.
    pub(super) tls_key: Vec<u8>,
    pub(super) members: Vec<MemberKeys>,
}

/// What every node knows of a member.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct MemberKeys {
    pub public: Vec<u8>,
    /// Its certificate for peers, in DER.
    pub certificate: Vec<u8>,
}

impl NodeKeys {
    /// Returns the file of a node in a folder that [`create_keys`](super::create_keys) has filled.
    pub fn file_in(folder: &Path, node: NodeId) -> PathBuf {
        folder.join(format!("{node}.keys"))
    }

    /// Reads a file.
    ///
    /// # Errors
    /// Fails if it is missing, damaged, of a later version, or no file of keys at all.
    pub fn load(file: &Path) -> Result<NodeKeys, Error> {
        let mut bytes = Vec::new();
        let read = File::open(file).and_then(|it| it.take(MAX_BYTES).read_to_end(&mut bytes));
        let keys = read.map_err(|error| error.to_string()).and_then(|_| NodeKeys::decode(&bytes));
        keys.map_err(|why| Error::Config(format!("cannot use the keys {}: {why}", file.display())))
    }

    /// Returns a warning if other users of this machine have any right to a file.
    pub fn warning(file: &Path) -> Option<String> {
        let (mode, file) = (file.metadata().ok()?.permissions().mode(), file.display());
        (mode & 0o007 != 0).then(|| {
            format!("other users may be able to read the secrets in {file}: run chmod 600 {file}")
        })
    }

    /// Returns the node that has these keys.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Returns the number of members.
    pub fn nodes(&self) -> usize {
        self.members.len()
    }

    /// Returns the way in which a quorum signs.
    pub fn scheme(&self) -> Scheme {
        self.scheme
    }

    /// Returns a digest of the public keys and certificates, which is the same for all members.
    pub fn fingerprint(&self) -> String {
        let mut bytes = Vec::new();
        node::encode(&(self.scheme, &self.members), &mut bytes);
        Sha256::digest(bytes)[..16].iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Returns this node's identity for its peers, for [`Tls::peers`](node::tls::Tls::peers).
    ///
    /// # Errors
    /// Fails if the key and the certificates do not fit together.
    pub fn credentials(&self, ciphers: Ciphers) -> Result<Credentials, Error> {
        Credentials::pinned(self.node, &self.tls_key, self.pins()?, ciphers)
    }

    /// Returns the certificates of the members.
    pub(crate) fn pins(&self) -> Result<Pins, Error> {
        Pins::new(self.members.iter().map(|member| member.certificate.clone()))
    }

    /// Returns the keys with which an engine signs, in a cluster with this number.
    #[cfg(feature = "all-engines")]
    pub(crate) fn for_engine(&self, cluster: u64) -> Result<signatures::Keys, Error> {
        use signatures::{Keys, PublicKey, SecretKey};
        let public =
            Vec::from_iter(self.members.iter().map(|it| PublicKey::from_bytes(&it.public)));
        let keys =
            Keys::new(self.node, self.scheme.into(), &SecretKey::from_bytes(self.secret), &public);
        let keys = keys.map_err(|why| Error::Config(format!("the keys are invalid: {why}")))?;
        Ok(keys.for_cluster(cluster))
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = [&MAGIC[..], &VERSION.to_le_bytes()].concat();
        node::encode(self, &mut bytes);
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Result<NodeKeys, String> {
        let damaged = || "the file is damaged. Restore it from a copy".to_string();
        let rest =
            bytes.strip_prefix(MAGIC).ok_or("the command `keys` has not written this file")?;
        let (rest, sum) = rest.split_last_chunk().ok_or_else(damaged)?;
        let (version, body) = rest.split_first_chunk().ok_or_else(damaged)?;
        if crc32c::crc32c(&bytes[..bytes.len() - sum.len()]) != u32::from_le_bytes(*sum) {
            return Err(damaged());
        }
        match u32::from_le_bytes(*version) {
            VERSION => postcard::from_bytes(body).map_err(|_| damaged()),
            later => Err(format!("it has the format {later} of a later version. Upgrade Synod")),
        }
    }
}

/// Shows no secret.
impl fmt::Debug for NodeKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the keys of {} in the set {}", self.node, self.fingerprint())
    }
}

impl Scheme {
    /// The names of all schemes.
    pub const NAMES: [&str; 2] = ["ed25519", "bls"];
}

impl fmt::Display for Scheme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Scheme::NAMES[*self as usize])
    }
}

impl FromStr for Scheme {
    type Err = String;

    fn from_str(text: &str) -> Result<Scheme, String> {
        let named = [Scheme::Ed25519, Scheme::Bls].into_iter().find(|it| it.to_string() == text);
        named.ok_or_else(|| format!("it must be one of {}", Scheme::NAMES.join(", ")))
    }
}

#[cfg(feature = "all-engines")]
impl From<Scheme> for signatures::Scheme {
    fn from(scheme: Scheme) -> signatures::Scheme {
        match scheme {
            Scheme::Ed25519 => signatures::Scheme::Ed25519,
            Scheme::Bls => signatures::Scheme::Bls,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> Vec<u8> {
        let secret = MemberKeys { public: vec![1; 32], certificate: vec![2; 9] };
        let (node, scheme, members) = (NodeId(1), Scheme::Bls, vec![secret; 4]);
        NodeKeys { node, scheme, secret: [3; 32], tls_key: vec![4; 5], members }.encode()
    }

    #[test]
    fn every_flipped_bit_and_every_cut_is_refused() {
        let bytes = sample();
        assert_eq!(NodeKeys::decode(&bytes).map(|keys| keys.encode()), Ok(bytes.clone()));
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(NodeKeys::decode(&flipped).is_err(), "bit {bit}");
            assert!(NodeKeys::decode(&bytes[..bit / 8]).is_err(), "{} bytes", bit / 8);
        }
    }

    #[test]
    fn a_later_version_is_not_taken_for_damage() {
        let mut bytes = [&MAGIC[..], &2u32.to_le_bytes(), b"anything"].concat();
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        assert!(NodeKeys::decode(&bytes).is_err_and(|why| why.contains("later version")));
    }
}
