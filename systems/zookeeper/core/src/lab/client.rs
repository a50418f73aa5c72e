//! The state of one simulated client.

use std::collections::{BTreeSet, VecDeque};

use model::{NodeId, Random};
use simulator::timed::MILLIS;

use super::port::{Port, Reconfig};
use super::{FOREIGN_ZXID, REGISTERS};
use crate::acl::Identity;
use crate::database::Handshake;
use crate::path::CONFIG;
use crate::request::{ANY_VERSION, Create, Lifetime, Read, Request, Write};
use crate::response::{Outcome, SessionId, Zxid};
use crate::server::{ConnectionId, Greeting};

/// The pause before a client connects again.
const BACKOFF: u64 = 20 * MILLIS;

#[derive(Default)]
pub struct Client {
    pub timeout: u32,
    pub session: SessionId,
    pub seen: Zxid,
    /// The version of the last znode that it has read.
    pub version: i32,
    pub watches: BTreeSet<String>,
    pub link: Option<Link>,
    /// The time at which it next pings, gives up or connects. It has none while it is idle.
    pub wakes_at: Option<u64>,
}

/// The connection of a client.
pub struct Link {
    pub node: NodeId,
    pub id: ConnectionId,
    pub is_open: bool,
    /// The time of the last response.
    pub heard: u64,
    /// The calls without a response, each with the znode for which it leaves a watch.
    pub calls: VecDeque<(u64, Option<String>)>,
    pub port: Port,
}

/// Changes a greeting so that it must not get the client's session: one bit of its password is
/// wrong, or it asks for a new session after a transaction that may not exist.
pub fn stranger(mut greeting: Greeting, random: &mut Random) -> Greeting {
    let handshake = &mut greeting.handshake;
    if handshake.session != 0 && random.chance(2, 3) {
        handshake.password[random.below(16) as usize] ^= 1 << random.below(8);
    } else {
        handshake.session = 0;
        handshake.seen = if random.chance(1, 2) { FOREIGN_ZXID } else { handshake.seen + 2 };
    }
    greeting
}

impl Client {
    /// Draws the first message of the client with this number.
    pub fn greeting(&self, number: u8, timeout: u32, random: &mut Random) -> Greeting {
        let Client { session, seen, .. } = *self;
        Greeting {
            handshake: Handshake { session, password: [number; 16], timeout, seen },
            identity: Identity {
                address: Some([10, 0, number % 2, number].into()),
                logins: vec![],
            },
            can_be_read_only: random.chance(3, 4),
        }
    }

    /// Draws a request. No other one has this name.
    pub fn draw(&self, name: String, random: &mut Random) -> Request {
        let path = REGISTERS[random.below(REGISTERS.len() as u64) as usize].to_string();
        let data = Some(name.clone().into());
        match random.below(16) {
            0 => Write::Create(Create::new(path, data)).into(),
            1..5 => Write::SetData(path, data, ANY_VERSION).into(),
            5 => Write::SetData(path, data, self.version).into(),
            6 => {
                let create = Create::new(format!("/e{name}"), None);
                Write::Create(Create { lifetime: Lifetime::Ephemeral, ..create }).into()
            }
            7 | 8 => Request::Sync,
            9 | 10 => Request::Read(Read::GetChildren("/".into(), false)),
            number => Request::Read(Read::GetData(path, number > 12)),
        }
    }

    pub fn fire_watch(&mut self, path: &str) {
        self.watches.remove(path);
        if let Some(link) = &mut self.link {
            link.port.watches_config &= path != CONFIG;
        }
    }

    pub fn reconfig(&self) -> Option<&Reconfig> {
        self.link.as_ref()?.port.reconfig.as_ref()
    }

    pub fn reconfigures_at(&self, node: NodeId) -> bool {
        self.reconfig().is_some() && self.link.as_ref().is_some_and(|link| link.node == node)
    }

    /// Returns the time at which the witnesses of its `reconfig` are asked.
    pub fn polls_at(&self) -> Option<u64> {
        self.reconfig()?.polls_at
    }

    /// Takes and checks the response to its `reconfig`. An error adds its call to `refused`.
    pub fn end_reconfig(
        &mut self,
        now: u64,
        zxid: Zxid,
        outcome: &Outcome,
        refused: &mut Vec<u64>,
    ) -> Result<(), String> {
        let link = self.link.as_mut().expect("A response comes over a connection.");
        let reconfig = link.port.reconfig.take().expect("A response has a request.");
        link.port.respond();
        link.heard = now;
        if zxid < std::mem::replace(&mut self.seen, zxid) {
            return Err(format!("The response to the reconfig of c{} has an old zxid.", link.id));
        }
        if outcome.is_err() {
            refused.extend(reconfig.begun);
        }
        link.port.check_response(&reconfig, outcome)
    }

    pub fn forget_session(&mut self) {
        *self = Client { timeout: self.timeout, ..Client::default() };
    }

    pub fn lose_link(&mut self, now: u64) {
        self.link = None;
        self.wakes_at = self.wakes_at.and(Some(now + BACKOFF));
    }
}
