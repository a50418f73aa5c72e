//! The client with which `bench` and `chaos` use a cluster. Each key is a znode below the root.
//!
//! | operation | requests |
//! |---|---|
//! | `put` | `setData` of a number, on one of few znodes |
//! | `get` | `sync` and `getData` on those, which is linearizable here |
//! | `set` | `setData` of 256 bytes, on one of 10,000 znodes |
//! | `read` | `getData` on those |
//! | `create` | `create` of a sequential, ephemeral znode with 256 bytes |

use std::io;
use std::net::SocketAddr;

use commands::drill::{RecordError, Slots};
use commands::system::{Call, CallError, Client};
use histories::ModelName;
use model::Random;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use zookeeper::acl::Acl;
use zookeeper::database::Handshake;
use zookeeper::request::ANY_VERSION;
use zookeeper::response::Error;

use crate::wire::jute::{Malformed, Reader, Writer};
use crate::wire::{Hello, code, opcode as op};

/// The number of keys. Few keys make clients contend, which a check of their history needs.
const KEYS: u64 = 8;

/// The number of znodes for a benchmark, and the bytes of each.
const BENCH_KEYS: u64 = 10_000;
const BENCH_BYTES: usize = 256;

/// The mode of a znode that is ephemeral and sequential.
const EPHEMERAL_SEQUENTIAL: i32 = 3;

/// The timeout of a session in milliseconds. The client sends no pings.
const TIMEOUT: u32 = 30_000;

/// The longest response that the client reads, in bytes.
const MAX_RESPONSE: u32 = 1 << 20;

/// A connection with its session.
pub struct Session {
    stream: BufReader<TcpStream>,
    /// The requests that are not written yet.
    unsent: Vec<u8>,
    last_sent: i32,
    last_answered: i32,
}

impl Client for Session {
    const MODEL: ModelName = ModelName::Kv;
    const WRITES: &[&str] = &["put"];
    const READS: &[&str] = &["get"];
    const UNCHECKED: &[&str] = &["set", "read", "create"];

    fn draw(operation: &'static str, number: u64, random: &mut Random) -> Call {
        let key = match operation {
            "put" | "get" => format!("/synod-{}", random.below(KEYS)),
            _ => format!("/synod-bench-{:04}", random.below(BENCH_KEYS)),
        };
        let value = (operation == "put").then(|| number.to_string());
        Call { operation, key: Some(key), value: value.into() }
    }

    async fn connect(node: SocketAddr) -> io::Result<Session> {
        let stream = BufReader::new(TcpStream::connect(node).await?);
        stream.get_ref().set_nodelay(true)?;
        let mut session = Session { stream, unsent: Vec::new(), last_sent: 0, last_answered: 0 };
        let handshake = Handshake { session: 0, password: [0; 16], timeout: TIMEOUT, seen: 0 };
        Hello { handshake, can_be_read_only: Some(false) }.encode(&mut session.unsent);
        session.next_frame().await?;
        Ok(session)
    }

    async fn call(&mut self, call: &Call) -> Result<Value, CallError> {
        let path = call.key.as_deref().unwrap_or_default();
        let data = call.value.as_str().map_or(&[b'x'; BENCH_BYTES][..], str::as_bytes);
        match call.operation {
            "get" => return self.get(path).await,
            "put" | "set" => return self.put(path, data).await.map(|()| call.value.clone()),
            "read" => self.send(op::GET_DATA, |it| it.text(path).bool(false)),
            _ => self.send(op::CREATE, |it| {
                it.text("/synod-job-")
                    .buffer(Some(data))
                    .acl(&[Acl::OPEN])
                    .int(EPHEMERAL_SEQUENTIAL)
            }),
        }
        self.response(Error::NoNode).await.map(|_| Value::Null)
    }
}

impl Slots for Session {
    async fn open(node: SocketAddr) -> io::Result<Session> {
        Session::connect(node).await
    }

    async fn set(&mut self, slot: u64, value: Option<&str>) -> Result<(), RecordError> {
        let path = format!("/slot-{slot}");
        if let Some(value) = value {
            return Ok(self.put(&path, value.as_bytes()).await?);
        }
        self.send(op::DELETE, |it| it.text(&path).int(ANY_VERSION));
        self.response(Error::NoNode).await?;
        Ok(())
    }

    async fn get(&mut self, slot: u64) -> Result<Option<String>, RecordError> {
        let value = Session::get(self, &format!("/slot-{slot}")).await?;
        Ok(value.as_str().filter(|text| !text.is_empty()).map(String::from))
    }
}

impl Session {
    async fn put(&mut self, path: &str, data: &[u8]) -> Result<(), CallError> {
        loop {
            self.send(op::SET_DATA, |it| it.text(path).buffer(Some(data)).int(ANY_VERSION));
            if self.response(Error::NoNode).await?.is_some() {
                return Ok(());
            }
            self.send(op::CREATE, |it| it.text(path).buffer(Some(data)).acl(&[Acl::OPEN]).int(0));
            if self.response(Error::NodeExists).await?.is_some() {
                return Ok(());
            }
        }
    }

    /// Reads after a `sync`, which makes the read linearizable.
    async fn get(&mut self, path: &str) -> Result<Value, CallError> {
        self.send(op::SYNC, |it| it.text(path));
        self.send(op::GET_DATA, |it| it.text(path).bool(false));
        self.response(Error::NoNode).await?;
        let Some(body) = self.response(Error::NoNode).await? else { return Ok("".into()) };
        Ok(Reader(&body).text().map_err(invalid)?.into())
    }

    fn send(
        &mut self,
        opcode: i32,
        body: impl for<'w, 'b> FnOnce(&'w mut Writer<'b>) -> &'w mut Writer<'b>,
    ) {
        self.last_sent = self.last_sent % i32::MAX + 1;
        Writer(&mut self.unsent).frame(|it| body(it.int(self.last_sent).int(opcode)));
    }

    /// Returns the body of the next response, or `None` if it has the expected error.
    async fn response(&mut self, expected: Error) -> Result<Option<Vec<u8>>, CallError> {
        let frame = self.next_frame().await?;
        let mut reader = Reader(&frame);
        let mut header = || Ok((reader.int()?, reader.long()?, reader.int()?));
        let (xid, _, error) = header().map_err(invalid)?;
        self.last_answered = self.last_answered % i32::MAX + 1;
        match error {
            _ if xid != self.last_answered => {
                Err(CallError::Invalid(format!("response {xid} instead of {}", self.last_answered)))
            }
            0 => Ok(Some(reader.0.to_vec())),
            _ if error == code(expected) => Ok(None),
            _ => Err(CallError::Refused(format!("ZooKeeper's error {error}"))),
        }
    }

    async fn next_frame(&mut self) -> io::Result<Vec<u8>> {
        self.stream.write_all(&std::mem::take(&mut self.unsent)).await?;
        let length = Some(self.stream.read_u32().await?).filter(|length| *length <= MAX_RESPONSE);
        let mut frame = vec![0; length.ok_or(io::ErrorKind::InvalidData)? as usize];
        self.stream.read_exact(&mut frame).await?;
        Ok(frame)
    }
}

fn invalid(_: Malformed) -> CallError {
    CallError::Invalid("a response that ends early".into())
}
