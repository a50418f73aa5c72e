//! The maps of memberlist's messages, with its names. Fields that an agent does not need are left
//! out, and skipped when they arrive.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use mesh::gossip::{Accusation, Entry, Member, Message, State};
use serde::{Deserialize, Serialize};

use super::Blob;

/// The lowest, the highest and the current version of memberlist, and of Serf. A member refuses a
/// group whose versions it does not understand, so an agent names those of Serf.
pub const VERSIONS: [u8; 6] = [2, 5, 2, 2, 5, 4];

/// The first byte of Serf's tags. Without it, the bytes are a role.
const TAGS: u8 = 255;

/// The maximum size of a name and of tags in bytes. The second is memberlist's.
const MAX_NAME: usize = 255;
const MAX_META: usize = 512;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Ping {
    pub seq_no: u32,
    #[serde(default)]
    pub node: String,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct IndirectPing {
    pub seq_no: u32,
    pub target: Blob,
    pub port: u16,
    pub node: String,
    #[serde(default)]
    pub nack: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Sequence {
    pub seq_no: u32,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Alive {
    incarnation: u32,
    node: String,
    addr: Blob,
    port: u16,
    meta: Blob,
    vsn: Blob,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Charge {
    incarnation: u32,
    node: String,
    #[serde(default)]
    from: String,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Header {
    pub nodes: usize,
    pub user_state_len: usize,
    #[serde(default)]
    pub join: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct NodeState {
    name: String,
    addr: Blob,
    port: u16,
    meta: Blob,
    incarnation: u32,
    state: u8,
    vsn: Blob,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Compressed {
    pub algo: u8,
    pub buf: Blob,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Refusal {
    pub error: String,
}

impl Alive {
    pub fn new(Member { name, address, meta, versions }: Member, incarnation: u32) -> Alive {
        let (addr, port) = split(address);
        Alive { incarnation, node: name, addr, port, meta: Some(meta), vsn: Some(versions) }
    }

    pub fn into_message(self) -> Result<Message, String> {
        let incarnation = self.incarnation;
        Ok(Message::Alive(self.into_member()?, incarnation))
    }

    fn into_member(self) -> Result<Member, String> {
        let (meta, versions) = (self.meta.unwrap_or_default(), self.vsn.unwrap_or_default());
        if meta.len() > MAX_META || ![0, VERSIONS.len()].contains(&versions.len()) {
            return Err(format!("a member has 6 versions and at most {MAX_META} bytes of tags"));
        }
        let address = join(self.addr, self.port)?;
        Ok(Member { name: check_name(self.node)?, address, meta, versions })
    }
}

impl From<Accusation> for Charge {
    fn from(Accusation { name, incarnation, from }: Accusation) -> Charge {
        Charge { incarnation, node: name, from }
    }
}

impl TryFrom<Charge> for Accusation {
    type Error = String;

    fn try_from(Charge { incarnation, node, from }: Charge) -> Result<Accusation, String> {
        Ok(Accusation { name: node, incarnation, from: check_name(from)? })
    }
}

impl From<&Entry> for NodeState {
    fn from(entry: &Entry) -> NodeState {
        let Alive { incarnation, node, addr, port, meta, vsn } =
            Alive::new(entry.member.clone(), entry.incarnation);
        NodeState { name: node, addr, port, meta, incarnation, state: entry.state as u8, vsn }
    }
}

impl TryFrom<NodeState> for Entry {
    type Error = String;

    fn try_from(it: NodeState) -> Result<Entry, String> {
        let NodeState { name, addr, port, meta, incarnation, state, vsn } = it;
        let states = [State::Alive, State::Suspected, State::Failed, State::Left];
        let state = *states.get(usize::from(state)).ok_or("a member has an unknown state")?;
        let member = Alive { incarnation, node: name, addr, port, meta, vsn }.into_member()?;
        Ok(Entry { member, incarnation, state })
    }
}

/// Returns the tags of a member as Serf reads them.
pub fn encode_tags(tags: &BTreeMap<&str, String>) -> Bytes {
    super::encode(TAGS, tags).into()
}

/// Returns the tags of a member. Those that cannot be read count as none.
pub fn decode_tags(meta: &[u8]) -> BTreeMap<String, String> {
    match meta {
        [] => BTreeMap::new(),
        [TAGS, rest @ ..] => super::read(&mut &*rest).unwrap_or_default(),
        role => [("role".into(), String::from_utf8_lossy(role).into())].into(),
    }
}

/// Returns an address as Go has it. Go reads IPv4 in 4 bytes or in 16, but memberlist takes the two
/// for different addresses, so each keeps its form.
pub fn split(address: SocketAddr) -> (Blob, u16) {
    let octets = match address.ip() {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    (Some(octets.into()), address.port())
}

pub fn join(ip: Blob, port: u16) -> Result<SocketAddr, String> {
    let ip = &ip.unwrap_or_default()[..];
    let short = <[u8; 4]>::try_from(ip).map(IpAddr::from);
    let ip = short.or(<[u8; 16]>::try_from(ip).map(IpAddr::from));
    Ok((ip.map_err(|_| "an address has 4 or 16 bytes")?, port).into())
}

fn check_name(name: String) -> Result<String, String> {
    match name.len() <= MAX_NAME && !name.contains(char::is_control) {
        true => Ok(name),
        false => Err(format!("a name has at most {MAX_NAME} bytes, and no control character")),
    }
}
