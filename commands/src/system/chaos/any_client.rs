//! A [`Client`] without its type, so that all systems share one copy of `chaos`.

use std::io;
use std::net::SocketAddr;

use futures_util::future::LocalBoxFuture;
use histories::{Level, ModelName};
use model::Random;
use serde_json::Value;

use crate::system::client::{Call, CallError, Client};

/// The constants and the functions of a [`Client`].
pub struct ClientKind {
    pub model: ModelName,
    pub level: Level,
    pub writes: &'static [&'static str],
    pub reads: &'static [&'static str],
    pub draw: fn(&'static str, u64, &mut Random) -> Call,
    pub connect: fn(SocketAddr) -> Connecting,
}

/// The connection of a [`Client`].
pub trait AnyClient {
    fn call<'a>(&'a mut self, call: &'a Call) -> LocalBoxFuture<'a, Result<Value, CallError>>;
}

type Connecting = LocalBoxFuture<'static, io::Result<Box<dyn AnyClient>>>;

impl ClientKind {
    pub fn of<C: Client>() -> ClientKind {
        ClientKind {
            model: C::MODEL,
            level: C::LEVEL,
            writes: C::WRITES,
            reads: C::READS,
            draw: C::draw,
            connect: |node| {
                Box::pin(async move { Ok(Box::new(C::connect(node).await?) as Box<dyn AnyClient>) })
            },
        }
    }
}

impl<C: Client> AnyClient for C {
    fn call<'a>(&'a mut self, call: &'a Call) -> LocalBoxFuture<'a, Result<Value, CallError>> {
        Box::pin(Client::call(self, call))
    }
}
