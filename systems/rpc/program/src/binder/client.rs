//! The client of `bench` and `chaos`. The registered programs are a set of numbers.

use std::io;
use std::net::SocketAddr;

use commands::system::{Call, CallError, Client};
use histories::ModelName;
use model::Random;
use rpc_runtime::binder::wire::{Mapping, port_mapper};
use rpc_runtime::{Cause, tasks};
use serde_json::Value;

/// The first program, from the range for transient ones, and the number of programs.
const FIRST: u32 = 0x5359_0000;
const PROGRAMS: u64 = 16;

pub struct Connection(tasks::Client);

impl Client for Connection {
    const MODEL: ModelName = ModelName::Set;
    const WRITES: &[&str] = &["add", "remove"];
    const READS: &[&str] = &["contains"];

    fn draw(operation: &'static str, _: u64, random: &mut Random) -> Call {
        Call { operation, key: None, value: random.below(PROGRAMS).into() }
    }

    async fn connect(node: SocketAddr) -> io::Result<Connection> {
        tasks::Client::connect(node).await.map(Connection)
    }

    async fn call(&mut self, call: &Call) -> Result<Value, CallError> {
        let program = FIRST + call.value.as_u64().unwrap_or_default() as u32;
        let mapping = Mapping { program, version: 1, protocol: 6, port: 9 };
        let result = match call.operation {
            "add" => self.0.call(&port_mapper::SET, &mapping).await,
            "remove" => self.0.call(&port_mapper::UNSET, &mapping).await,
            _ => self.0.call(&port_mapper::GET_PORT, &mapping).await.map(|port| port != 0),
        };
        match result {
            Ok(is_there) if call.operation == "contains" => Ok(is_there.into()),
            Ok(true) => Ok(call.value.clone()),
            Ok(false) => Err(CallError::Invalid(format!("{} {program} fails", call.operation))),
            Err(error @ rpc_runtime::CallError::Unknown(Cause::Unreachable)) => {
                Err(io::Error::other(error).into())
            }
            Err(error) => Err(CallError::Refused(error.to_string())),
        }
    }
}
