//! Translates the procedures of the port mapper and of rpcbind into commands and queries.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use commands::system::ReplicatedState;
use replica::Operation;
use rpc::binder::{
    Binder, Key, ONLY_THIS_ADDRESS, PROGRAM, Query, Registration, Removal, Reply, choose,
    from_universal, to_universal,
};
use rpc_runtime::binder::network;
use rpc_runtime::binder::wire::{
    AddressItem, Binding, BindingItem, Mapping, MappingItem, Netbuf, PortMapperCall, RpcbindCall,
    port_mapper, rpcbind,
};
use rpc_runtime::{Caller, Refusal, Transport};
use spans::responses;
use xdr::{Decoder, Encoded, Text};

use super::changes::{self, Locks};
use super::transport_address;

pub const SERVED: &[(u32, u32)] = &[(PROGRAM, 2), (PROGRAM, 3), (PROGRAM, 4)];

/// The port mapper's numbers for its two networks.
const PROTOCOLS: [(u32, &str); 2] = [(6, "tcp"), (17, "udp")];

/// One node of the binder.
pub struct Node {
    pub state: ReplicatedState<Binder>,
    /// The machine whose registrations it takes.
    pub host: IpAddr,
    pub listen: SocketAddr,
    pub locks: Locks,
}

/// The place at which a call has arrived.
#[derive(Clone, Copy)]
pub enum Arrival {
    /// This address, which may be unspecified.
    Network(IpAddr),
    /// The Unix socket, whose peer the kernel names.
    Socket { user: u32 },
}

type Outcome<T = Encoded> = Result<T, Refusal>;

impl Node {
    /// Executes a call, and counts its outcome.
    pub async fn call(&self, caller: &Caller, arrival: Arrival, arguments: Bytes) -> Outcome {
        let result = self.execute(caller, arrival, arguments).await;
        let outcome = match result {
            Ok(_) => responses::Outcome::Ok,
            Err(Refusal::SystemError) => responses::Outcome::Failed,
            Err(_) => responses::Outcome::Rejected,
        };
        responses::count("call", outcome);
        result
    }

    async fn execute(&self, caller: &Caller, arrival: Arrival, arguments: Bytes) -> Outcome {
        let input = &mut Decoder::new(arguments);
        match (caller.version, caller.procedure) {
            (_, 0) => Ok(Encoded::default()),
            (2, number) => {
                self.port_mapper(caller, arrival, known(PortMapperCall::decode(number, input))?)
                    .await
            }
            (3, 9..) => Err(Refusal::ProcedureUnavailable),
            (_, number) => {
                self.rpcbind(caller, arrival, known(RpcbindCall::decode(number, input))?).await
            }
        }
    }

    async fn port_mapper(
        &self,
        caller: &Caller,
        arrival: Arrival,
        call: PortMapperCall,
    ) -> Outcome {
        let key = |it: Mapping, network: &str| self.key(it.program, it.version, network);
        let named = |it: Mapping| PROTOCOLS.iter().find(|(number, _)| *number == it.protocol);
        match call {
            PortMapperCall::Set(it) => {
                let (Some((_, network)), Ok(port)) = (named(it), u16::try_from(it.port)) else {
                    return port_mapper::SET.reply(&false);
                };
                let address = to_universal((Ipv4Addr::UNSPECIFIED, port).into());
                let new = Registration { key: key(it, network), address, owner: "unknown".into() };
                port_mapper::SET.reply(&self.set(caller, arrival, new).await?)
            }
            PortMapperCall::Unset(it) => {
                let tcp = self.unset(caller, arrival, key(it, "tcp"), None).await?;
                let udp = self.unset(caller, arrival, key(it, "udp"), None).await?;
                port_mapper::UNSET.reply(&(tcp && udp))
            }
            PortMapperCall::GetPort(it) => {
                // A port says nothing about another machine.
                let found = self.own(Query::Program(it.program)).await?;
                let server = named(it).and_then(|(_, network)| choose(&found, &key(it, network)));
                let port = server.and_then(Registration::socket).map_or(0, |it| it.port());
                port_mapper::GET_PORT.reply(&port.into())
            }
            PortMapperCall::Dump => {
                let item = |it: &Registration| {
                    let Key { program, version, ref network, .. } = it.key;
                    let &(protocol, _) = PROTOCOLS.iter().find(|(_, name)| name == network)?;
                    let port = it.socket()?.port().into();
                    Some(MappingItem { mapping: Mapping { program, version, protocol, port } })
                };
                port_mapper::DUMP
                    .reply(&self.own(Query::All).await?.iter().filter_map(item).collect())
            }
        }
    }

    async fn rpcbind(&self, caller: &Caller, arrival: Arrival, call: RpcbindCall) -> Outcome {
        let key = |it: &Binding| Ok(self.key(it.program, it.version, &string(&it.network)?));
        match call {
            RpcbindCall::Set(it) => {
                let (key, address, owner) = (key(&it)?, string(&it.address)?, string(&it.owner)?);
                let new = Registration { key, address, owner };
                rpcbind::SET.reply(&self.set(caller, arrival, new).await?)
            }
            RpcbindCall::Unset(it) => {
                let is_conditional = it.owner.as_str() == Some(ONLY_THIS_ADDRESS);
                let address = if is_conditional { Some(string(&it.address)?) } else { None };
                rpcbind::UNSET.reply(&self.unset(caller, arrival, key(&it)?, address).await?)
            }
            RpcbindCall::GetAddress(ref it) | RpcbindCall::GetVersionAddress(ref it) => {
                // RFC 1833 §2.2.1: the network is that of the call, whatever the argument says. No
                // server has a Unix socket, and the C library asks there about the others.
                let key = match arrival {
                    Arrival::Network(_) => {
                        self.key(it.program, it.version, network(caller.transport, caller.address))
                    }
                    Arrival::Socket { .. } => key(it)?,
                };
                let found = self.find(Query::Program(it.program)).await?;
                let takes_any_version = matches!(call, RpcbindCall::GetAddress(_));
                let server = choose(&found, &key)
                    .filter(|server| takes_any_version || server.key.version == it.version);
                let address = server.map(|server| self.address(server, arrival, it));
                rpcbind::GET_ADDRESS.reply(&address.unwrap_or_default())
            }
            RpcbindCall::GetAddressList(it) => {
                let mut found = self.find(Query::Program(it.program)).await?;
                let is_ipv4 = caller.address.ip().to_canonical().is_ipv4();
                found.retain(|server| {
                    server.key.version == it.version
                        && server.is_reachable_from(self.host)
                        && server.socket().is_some_and(|socket| socket.is_ipv4() == is_ipv4)
                });
                let item = |server| address_item(server, self.address(server, arrival, &it));
                rpcbind::GET_ADDRESS_LIST.reply(&found.iter().map(item).collect())
            }
            RpcbindCall::Dump => {
                rpcbind::DUMP.reply(&self.own(Query::All).await?.into_iter().map(binding).collect())
            }
            RpcbindCall::GetTime => {
                let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
                rpcbind::GET_TIME.reply(&(time.as_secs() as u32))
            }
            RpcbindCall::ToTransport(text) => {
                let address = text.as_str().and_then(from_universal);
                let bytes = Bytes::from(address.map(transport_address::encode).unwrap_or_default());
                rpcbind::TO_TRANSPORT.reply(&Netbuf { capacity: bytes.len() as u32, bytes })
            }
            RpcbindCall::ToUniversal(Netbuf { bytes, .. }) => {
                let address = transport_address::decode(&bytes).map(to_universal);
                rpcbind::TO_UNIVERSAL.reply(&address.unwrap_or_default().into())
            }
        }
    }

    async fn set(&self, caller: &Caller, arrival: Arrival, new: Registration) -> Outcome<bool> {
        let user = self.user(caller, arrival)?;
        changes::set(&self.state, &self.locks, user, new).await
    }

    async fn unset(
        &self,
        caller: &Caller,
        arrival: Arrival,
        key: Key,
        address: Option<String>,
    ) -> Outcome<bool> {
        let user = self.user(caller, arrival)?;
        changes::remove(&self.state, &self.locks, Removal::new(key, user, address)).await
    }

    /// Returns the user of a call. Fails if it may change nothing.
    fn user(&self, caller: &Caller, arrival: Arrival) -> Outcome<Option<u32>> {
        match arrival {
            Arrival::Network(ip) => changes::identify(caller, (ip, self.listen.port()).into()),
            Arrival::Socket { user } => Ok(Some(user)),
        }
    }

    /// Returns registrations of all machines, after those of this node itself.
    async fn find(&self, query: Query) -> Outcome<Vec<Registration>> {
        let mut found = Vec::new();
        if matches!(query, Query::All | Query::Program(PROGRAM)) {
            for transport in [Transport::Tcp, Transport::Udp] {
                found.extend(SERVED.iter().rev().map(|&(program, version)| Registration {
                    key: self.key(program, version, network(transport, self.listen)),
                    address: to_universal(self.listen),
                    owner: "superuser".into(),
                }));
            }
        }
        if query != Query::Program(PROGRAM) {
            let Ok(Reply::Found(stored)) = self.state.execute(Operation::Read(query)).await else {
                return Err(Refusal::SystemError);
            };
            found.extend(stored);
        }
        Ok(found)
    }

    /// Returns only those of this node's machine.
    async fn own(&self, query: Query) -> Outcome<Vec<Registration>> {
        Ok(self.find(query).await?.into_iter().filter(|it| it.key.host == self.host).collect())
    }

    /// Returns a server's address for a client. Its argument has the address that it has called.
    fn address(&self, server: &Registration, arrival: Arrival, argument: &Binding) -> Text {
        let reached = if let Arrival::Network(ip) = arrival { Some(ip) } else { None };
        let called = argument.address.as_str().and_then(from_universal).map(|it| it.ip());
        let known = [reached, called].into_iter().flatten().find(|it| !it.is_unspecified());
        server.address_for(self.host, known.unwrap_or(self.host)).into()
    }

    fn key(&self, program: u32, version: u32, network: &str) -> Key {
        Key { program, version, network: network.into(), host: self.host }
    }
}

/// Returns a decoded call. The indirect calls are unknown on purpose: they let anybody direct large
/// replies at a forged address, and reach servers as if from this machine.
fn known<T>(call: Option<Result<T, xdr::Error>>) -> Outcome<T> {
    call.ok_or(Refusal::ProcedureUnavailable)?.map_err(|_| Refusal::GarbageArguments)
}

fn string(text: &Text) -> Outcome<String> {
    text.as_str().map(String::from).ok_or(Refusal::GarbageArguments)
}

pub fn binding(Registration { key, address, owner }: Registration) -> BindingItem {
    let Key { program, version, network, .. } = key;
    let (network, address, owner) = (network.into(), address.into(), owner.into());
    BindingItem { binding: Binding { program, version, network, address, owner } }
}

fn address_item(server: &Registration, address: Text) -> AddressItem {
    let network = server.key.network.as_str();
    AddressItem {
        address,
        network: network.into(),
        semantics: if network.starts_with("udp") { 1 } else { 3 },
        family: if network.ends_with('6') { "inet6" } else { "inet" }.into(),
        protocol: network.trim_end_matches('6').into(),
    }
}
