//! The client of `bench` and `chaos`. It uses the keys of services as registers.
//!
//! `put` gives a service a key that follows from the value. `get` asks for a ticket to that
//! service, and finds the value whose key decrypts it. A ticket in an old key is a stale read.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{LazyLock, Mutex};

use commands::system::{Call, CallError, Client};
use histories::ModelName;
use kerberos::acceptor::open_ticket;
use kerberos::admin::{NewKeys, Request};
use kerberos::client::Credential;
use kerberos::code;
use kerberos::crypto::{Entropy, Key, KeyKind};
use kerberos::principal::{Rights, ticket_service};
use model::Random;
use node::request_queue::lock;
use serde_json::Value;

use super::MASTER_KEY_VARIABLE;
use super::surroundings::OWN_MASTER_KEY;
use crate::cli::Credentials;
use crate::remote::{Error, Link, Session};
use crate::secrets::entropy;

/// The number of services.
const SERVICES: u64 = 8;

/// The secret of this process, from which the names and keys of its services follow.
static SECRET: LazyLock<Entropy> = LazyLock::new(entropy);

/// The values that any client has begun to put, for each service.
static VALUES: Mutex<BTreeMap<String, Vec<String>>> = Mutex::new(BTreeMap::new());

/// An administrator at one node, with a ticket-granting ticket.
pub struct Workload(Session, Credential);

impl Client for Workload {
    const MODEL: ModelName = ModelName::Kv;
    const WRITES: &[&str] = &["put"];
    const READS: &[&str] = &["get"];
    const UNCHECKED: &[&str] = &["login", "add"];

    fn draw(operation: &'static str, number: u64, random: &mut Random) -> Call {
        let value = (operation == "put").then(|| number.to_string());
        Call { operation, key: Some(random.below(SERVICES).to_string()), value: value.into() }
    }

    async fn connect(node: SocketAddr) -> io::Result<Workload> {
        let named = || std::env::var_os(MASTER_KEY_VARIABLE).map(PathBuf::from);
        let master_key_file = OWN_MASTER_KEY.get().cloned().or_else(named);
        let credentials = Credentials { master_key_file, keytab: None };
        let mut session =
            credentials.log_in(Link::stream(node).await?).await.map_err(io::Error::other)?;
        let tickets = session.log_in(&ticket_service(&session.client.realm)).await;
        Ok(Workload(session, tickets.map_err(|error| io::Error::other(error.to_string()))?))
    }

    async fn call(&mut self, call: &Call) -> Result<Value, CallError> {
        let Workload(session, tickets) = self;
        let run = SECRET.clone().number();
        let name = format!("synod-bench/{run:08x}-{}", call.key.as_deref().unwrap_or_default());
        match (call.operation, call.value.as_str()) {
            ("login", _) => _ = session.log_in(&ticket_service(&session.client.realm)).await?,
            ("add", _) => {
                let keys = KeyKind::ALL.map(|kind| session.client.entropy.key(kind)).into();
                let name =
                    format!("{name}-{:x}", u64::from_be_bytes(session.client.entropy.bytes()));
                let new = NewKeys { keys, has_password: false };
                session.administer(&Request::Add(name, new, Rights::default())).await?;
            }
            (_, Some(value)) => put(session, name, value).await?,
            (_, None) => {
                let ticket = match session.ask(&name, tickets).await {
                    Err(Error::Protocol(it)) if it.code == code::S_PRINCIPAL_UNKNOWN => {
                        return Ok("".into());
                    }
                    other => other?.ticket,
                };
                let values = lock(&VALUES);
                let mut latest_first = values.get(&name).into_iter().flatten().rev();
                let value = latest_first.find(|it| open_ticket(&ticket, &[key(it)]).is_ok());
                let unknown = || CallError::Invalid(format!("a ticket in no key of {name}"));
                return value.map(|value| value.as_str().into()).ok_or_else(unknown);
            }
        }
        Ok(call.value.clone())
    }
}

async fn put(session: &mut Session, name: String, value: &str) -> Result<(), Error> {
    lock(&VALUES).entry(name.clone()).or_default().push(value.into());
    let new = NewKeys { keys: vec![key(value)], has_password: false };
    let set = Request::SetKeys(name.clone(), new.clone());
    // The service may be new, and another client may add it first.
    for request in [&set, &Request::Add(name, new, Rights::default())] {
        match session.administer(request).await {
            Err(Error::Denied(_)) => {}
            other => return other.map(drop),
        }
    }
    session.administer(&set).await.map(drop)
}

fn key(value: &str) -> Key {
    SECRET.child(&[value.as_bytes()]).key(KeyKind::Aes256Sha1)
}
