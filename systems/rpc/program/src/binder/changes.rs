//! Adds and removes registrations for the users of this machine.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use commands::system::ReplicatedState;
use replica::Operation;
use rpc::binder::{Binder, Command, Query, Registration, Removal, Reply, may_register, owner};
use rpc_runtime::{AuthError, Caller, Refusal, Transport};
use tokio::sync::RwLock;
use tokio::time::timeout;

/// The number of locks that the programs share.
const LOCKS: usize = 32;

/// The longest wait for a lock, so that changes do not pile up while there is no leader.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// Keeps other changes of a program from coming between the check of its owner and its removal.
/// Only a cluster in format 1 needs that.
#[derive(Default)]
pub struct Locks([RwLock<()>; LOCKS]);

impl Locks {
    fn of(&self, program: u32) -> &RwLock<()> {
        &self.0[program as usize % LOCKS]
    }
}

/// Returns the user of a call that has arrived at `reached`. Fails if it may change nothing.
pub fn identify(caller: &Caller, reached: SocketAddr) -> Result<Option<u32>, Refusal> {
    if !may_register(caller.address.ip()) {
        return Err(Refusal::Auth(AuthError::TooWeak));
    }
    Ok(find_user(caller, reached))
}

/// Adds a registration for a user. Returns whether that has succeeded.
pub async fn set(
    state: &ReplicatedState<Binder>,
    locks: &Locks,
    user: Option<u32>,
    mut new: Registration,
) -> Result<bool, Refusal> {
    state.check_room().map_err(|_| Refusal::SystemError)?;
    new.owner = owner::assign(user, &new.owner);
    let lock = timeout(LOCK_TIMEOUT, locks.of(new.key.program).read()).await;
    let _shared = lock.map_err(|_| Refusal::SystemError)?;
    update(state, Command::Set(new)).await
}

/// Executes a removal. Returns whether it was allowed.
pub async fn remove(
    state: &ReplicatedState<Binder>,
    locks: &Locks,
    removal: Removal,
) -> Result<bool, Refusal> {
    // The format never goes back, so only a stale "no" needs the leader.
    for read in [Operation::LocalRead(Query::IsUpgraded), Operation::Read(Query::IsUpgraded)] {
        if state.execute(read).await.map_err(|_| Refusal::SystemError)? == Reply::Done(true) {
            return update(state, Command::Remove(removal)).await;
        }
    }
    let program = removal.key().program;
    let lock = timeout(LOCK_TIMEOUT, locks.of(program).write()).await;
    let _exclusive = lock.map_err(|_| Refusal::SystemError)?;
    let read = state.execute(Operation::Read(Query::Program(program))).await;
    let Ok(Reply::Found(found)) = read else { return Err(Refusal::SystemError) };
    let Some(keys) = removal.select(found) else { return Ok(false) };
    for key in keys {
        update(state, Command::Unset(key)).await?;
    }
    Ok(true)
}

async fn update(state: &ReplicatedState<Binder>, command: Command) -> Result<bool, Refusal> {
    let reply = state.execute(Operation::Update(command)).await;
    Ok(reply.map_err(|_| Refusal::SystemError)? == Reply::Done(true))
}

/// Returns the user who owns the caller's socket. A credential would only be a claim.
fn find_user(caller: &Caller, mut reached: SocketAddr) -> Option<u32> {
    if caller.transport == Transport::Tcp {
        return net::socket_owner::find(caller.address, reached).ok().flatten();
    }
    if reached.ip().is_unspecified() {
        reached.set_ip(match caller.address.ip().to_canonical() {
            IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
            loopback @ IpAddr::V6(_) => loopback,
        });
    }
    net::socket_owner::find_udp(caller.address, reached)
}
