//! The clients of all workloads but Kafka's.

use std::collections::BTreeSet;

use model::Random;
use serde_json::{Value as Json, json};

use super::checker::{self, set_fields};
use super::config::Config;
use super::kafka::KafkaClients;
use super::keys::KeyPool;
use super::operation::{Clients, Operation};
use super::options::Options;
use super::report::{Finding, Percentiles};
use crate::Workload;

/// How many clients of lin-kv share a register. More would make its history hard to check.
const CLIENTS_PER_REGISTER: usize = 10;

/// The number of requests after which a new register replaces an old one.
const REQUESTS_PER_REGISTER: u64 = 64;

/// How many different values registers hold, as in Maelstrom.
const VALUES: u64 = 5;

/// Returns the clients of a test.
pub(super) fn clients<'t>(config: &'t Config, options: &'t Options) -> Box<dyn Clients + 't> {
    let random = Random::child(config.seed, "clients");
    let keys = KeyPool::new(options);
    if config.workload == Workload::Kafka {
        return Box::new(KafkaClients::new(keys, random));
    }
    let registers = options.clients(config).div_ceil(CLIENTS_PER_REGISTER) as u64;
    Box::new(SimpleClients {
        config,
        options,
        random,
        keys,
        registers: (0..registers).map(Register::new).collect(),
        last_number: None,
        finished: BTreeSet::new(),
    })
}

/// Clients that remember nothing from one request to the next.
struct SimpleClients<'t> {
    config: &'t Config,
    options: &'t Options,
    random: Random,
    keys: KeyPool,
    /// The registers of lin-kv that are in use.
    registers: Vec<Register>,
    /// The last element or payload.
    last_number: Option<u64>,
    /// The clients whose final read has succeeded.
    finished: BTreeSet<u64>,
}

/// A key of lin-kv.
struct Register {
    key: u64,
    requests: u64,
    /// The value of the last write that succeeded.
    value: Option<u64>,
}

impl Register {
    fn new(key: u64) -> Register {
        Register { key, requests: 0, value: None }
    }
}

impl SimpleClients<'_> {
    /// Returns 0, 1, 2 and so on.
    fn next_number(&mut self) -> u64 {
        *self.last_number.insert(self.last_number.map_or(0, |last| last + 1))
    }

    /// Returns a read, a write or a compare-and-set, in Maelstrom's ratio of 3 to 1 to 2.
    fn register_request(&mut self) -> Json {
        let count = self.registers.len() as u64;
        let register = &mut self.registers[self.random.below(count) as usize];
        if register.requests == REQUESTS_PER_REGISTER {
            *register = Register::new(register.key + count);
        }
        register.requests += 1;
        let (key, value) = (register.key, self.random.below(VALUES));
        match self.random.below(6) {
            0..3 => json!({ "type": "read", "key": key }),
            3..5 if self.config.cas => {
                // Some comparison must succeed even in a short test, so half expect a likely value.
                let likely = register.value.filter(|_| self.random.chance(1, 2));
                let from = likely.unwrap_or_else(|| self.random.below(VALUES));
                json!({ "type": "cas", "key": key, "from": from, "to": value })
            }
            _ => json!({ "type": "write", "key": key, "value": value }),
        }
    }

    fn transaction(&mut self, write: &str) -> Json {
        let count = 1 + self.random.below(self.options.max_operations);
        let operation = |_| match self.random.chance(1, 2) {
            true => json!(["r", self.keys.read(&mut self.random), null]),
            false => {
                let (key, value) = self.keys.write(&mut self.random);
                json!([write, key, value])
            }
        };
        json!({ "type": "txn", "txn": (0..count).map(operation).collect::<Json>() })
    }
}

impl Clients for SimpleClients<'_> {
    fn next_request(&mut self, _: u64) -> Json {
        match self.config.workload {
            Workload::Echo => {
                json!({ "type": "echo", "echo": format!("Please echo {}", self.next_number()) })
            }
            Workload::UniqueIds => json!({ "type": "generate" }),
            Workload::Broadcast if self.random.chance(1, 2) => {
                json!({ "type": "broadcast", "message": self.next_number() })
            }
            Workload::GSet if self.random.chance(1, 2) => {
                json!({ "type": "add", "element": self.next_number() })
            }
            Workload::GCounter if self.random.chance(1, 3) => {
                json!({ "type": "add", "delta": self.random.below(5) })
            }
            Workload::PnCounter if self.random.chance(1, 2) => {
                json!({ "type": "add", "delta": self.random.below(10) as i64 - 5 })
            }
            Workload::Broadcast | Workload::GSet | Workload::GCounter | Workload::PnCounter => {
                json!({ "type": "read" })
            }
            Workload::LinKv => self.register_request(),
            Workload::TxnListAppend => self.transaction("append"),
            Workload::TxnRwRegister => self.transaction("w"),
            Workload::Kafka => unreachable!("KafkaClients send these requests."),
        }
    }

    fn handle_outcome(&mut self, operation: &Operation) -> Option<Json> {
        let request = &operation.request;
        if operation.is_ok() && request.is_final {
            self.finished.insert(request.client);
        }
        if operation.is_ok()
            && let Some(value) = request.body.get("value").or(request.body.get("to"))
            && let Some(register) = self.registers.iter_mut().find(|r| request.body["key"] == r.key)
        {
            register.value = value.as_u64();
        }
        None
    }

    fn final_request(&mut self, client: u64) -> Option<Json> {
        (!self.finished.contains(&client)).then(|| json!({ "type": "read" }))
    }

    fn check(&self, operations: &[Operation], _: bool) -> Vec<Finding> {
        checker::check(self.config, self.options, operations)
    }

    fn propagation_times(&self, operations: &[Operation]) -> Option<Percentiles> {
        let fields = set_fields(self.config.workload)?;
        Some(checker::propagation_times(operations, fields))
    }
}
