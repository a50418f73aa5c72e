//! The client of `bench` and `chaos`.
//!
//! | operation | calls |
//! |---|---|
//! | `add` | CREATE, an unstable WRITE of the number, COMMIT, and a RENAME to that number |
//! | `contains` | LOOKUP of a number, and a READ that checks the bytes |
//! | `getattr`, `mkdir` | one call |
//! | `read`, `write` | 4 KiB of the connection's own file. A write is stable |

use std::io;
use std::net::SocketAddr;
use std::sync::LazyLock;

use bytes::Bytes;
use commands::system::{Call, CallError, Client};
use histories::ModelName;
use model::Random;
use nfs::wire::*;
use rpc_runtime::{AuthSys, Credential, Procedure, tasks};
use serde_json::Value;

use crate::stubs::{mount_v3, nfs_v3};

/// The bytes of `read` and `write`.
const PAGE: Bytes = Bytes::from_static(&[b'x'; 4096]);

/// The number of recent calls that `contains` asks about.
const RECENT: u64 = 40;

/// The directory of this process.
static DIRECTORY: LazyLock<String> = LazyLock::new(|| format!("synod-load-{:016x}", unique()));

/// A connection to a gateway.
pub struct Connection {
    client: tasks::Client,
    directory: FileHandle,
    /// A file that no other connection uses, once it has one.
    file: Option<FileHandle>,
}

impl Client for Connection {
    const MODEL: ModelName = ModelName::Set;
    const WRITES: &[&str] = &["add"];
    const READS: &[&str] = &["contains"];
    const UNCHECKED: &[&str] = &["getattr", "mkdir", "read", "write"];

    fn draw(operation: &'static str, number: u64, random: &mut Random) -> Call {
        let reach = if random.chance(1, 2) { RECENT } else { number.max(1) };
        let back = if operation == "contains" { random.below(reach) } else { 0 };
        Call { operation, key: None, value: number.saturating_sub(back).into() }
    }

    async fn connect(address: SocketAddr) -> io::Result<Connection> {
        let mut client = tasks::Client::connect(address).await?;
        let root = AuthSys { stamp: 0, machine: "synod".into(), uid: 0, gid: 0, gids: Vec::new() };
        client.credential = Credential::Sys(root);
        let mut connection = Connection { client, directory: Bytes::new(), file: None };
        connection.mount().await.map_err(|error| match error {
            CallError::Broken(error) => error,
            CallError::Refused(why) | CallError::Invalid(why) => io::Error::other(why),
        })?;
        Ok(connection)
    }

    async fn call(&mut self, call: &Call) -> Result<Value, CallError> {
        let number = call.value.as_u64().unwrap_or_default();
        match call.operation {
            "add" => return self.add(number).await.map(|()| call.value.clone()),
            "contains" => return self.contains(number).await.map(Value::from),
            "getattr" => match self.send(&nfs_v3::GETATTR, &self.directory.clone()).await? {
                GetattrResult::Ok(_) => {}
                GetattrResult::Default(status) => return Err(failure("GETATTR", status)),
            },
            "mkdir" => _ = self.mkdir(format!("{:016x}", unique())).await?,
            operation => {
                let is_new = self.file.is_none();
                let file = match self.file.clone() {
                    Some(file) => file,
                    None => self.create(format!("{:016x}", unique())).await?,
                };
                self.file = Some(file.clone());
                if operation == "write" || is_new {
                    self.write(&file, PAGE, Stability::FileSync).await?;
                } else {
                    self.read(file).await?;
                }
            }
        }
        Ok(Value::Null)
    }
}

impl Connection {
    async fn mount(&mut self) -> Result<(), CallError> {
        self.directory = match self.send(&mount_v3::MNT, &"/".into()).await? {
            MountResult::Ok(mounted) => mounted.directory,
            MountResult::Default(status) => {
                return Err(CallError::Refused(format!(
                    "root needs the export /, but gets {status:?}"
                )));
            }
        };
        if self.look_up(DIRECTORY.clone()).await?.is_none() {
            // Another connection may be first.
            _ = self.mkdir(DIRECTORY.clone()).await;
        }
        let missing = || CallError::Refused("root cannot make a directory in /".into());
        self.directory = self.look_up(DIRECTORY.clone()).await?.ok_or_else(missing)?;
        Ok(())
    }

    async fn add(&mut self, number: u64) -> Result<(), CallError> {
        let temporary = format!("{number}.{:016x}", unique());
        let file = self.create(temporary.clone()).await?;
        let written = self.write(&file, number.to_string().into(), Stability::Unstable).await?;
        match self.send(&nfs_v3::COMMIT, &Span { file, offset: 0, count: 0 }).await? {
            CommitResult::Ok(committed) if committed.verifier == written => {}
            _ => return Err(CallError::Refused("the gateway has lost a write".into())),
        }
        let (from, to) = (self.place(temporary), self.place(number.to_string()));
        match self.send(&nfs_v3::RENAME, &RenameArguments { from, to }).await?.status {
            Status::Ok => Ok(()),
            status => Err(failure("RENAME", status)),
        }
    }

    async fn contains(&mut self, number: u64) -> Result<bool, CallError> {
        let Some(file) = self.look_up(number.to_string()).await? else { return Ok(false) };
        match self.read(file).await? {
            bytes if bytes == number.to_string() => Ok(true),
            bytes => Err(CallError::Invalid(format!("the committed file {number} has {bytes:?}"))),
        }
    }

    async fn look_up(&mut self, name: String) -> Result<Option<FileHandle>, CallError> {
        match self.send(&nfs_v3::LOOKUP, &self.place(name)).await? {
            LookupResult::Ok(found) => Ok(Some(found.file)),
            LookupResult::Default(Status::NotFound, _) => Ok(None),
            LookupResult::Default(status, _) => Err(failure("LOOKUP", status)),
        }
    }

    async fn create(&mut self, name: String) -> Result<FileHandle, CallError> {
        let (place, how) = (self.place(name), How::Guarded(NewAttributes::default()));
        created("CREATE", self.send(&nfs_v3::CREATE, &CreateArguments { place, how }).await?)
    }

    async fn mkdir(&mut self, name: String) -> Result<FileHandle, CallError> {
        let (place, attributes) = (self.place(name), NewAttributes::default());
        created("MKDIR", self.send(&nfs_v3::MKDIR, &MkdirArguments { place, attributes }).await?)
    }

    async fn write(
        &mut self,
        file: &FileHandle,
        data: Bytes,
        stability: Stability,
    ) -> Result<Verifier, CallError> {
        let span = Span { file: file.clone(), offset: 0, count: data.len() as u32 };
        match self.send(&nfs_v3::WRITE, &WriteArguments { span, stability, data }).await? {
            WriteResult::Ok(written) => Ok(written.verifier),
            WriteResult::Default(status, _) => Err(failure("WRITE", status)),
        }
    }

    async fn read(&mut self, file: FileHandle) -> Result<Bytes, CallError> {
        match self.send(&nfs_v3::READ, &Span { file, offset: 0, count: PAGE.len() as u32 }).await? {
            ReadResult::Ok(content) => Ok(content.data),
            ReadResult::Default(status, _) => Err(failure("READ", status)),
        }
    }

    async fn send<A, R>(
        &mut self,
        procedure: &Procedure<A, R>,
        arguments: &A,
    ) -> Result<R, CallError> {
        let result = self.client.call(procedure, arguments).await;
        result.map_err(|error| CallError::Broken(io::Error::other(error.to_string())))
    }

    fn place(&self, name: String) -> Place {
        Place { directory: self.directory.clone(), name: name.into() }
    }
}

fn created(procedure: &str, result: CreateResult) -> Result<FileHandle, CallError> {
    match result {
        CreateResult::Ok(created) => Ok(created.file.map(|file| *file).unwrap_or_default()),
        CreateResult::Default(status, _) => Err(failure(procedure, status)),
    }
}

/// Tells an outage from an error. All names are new and no file is removed, so any other status
/// means that a call has run twice, or that a handle has not lasted.
fn failure(procedure: &str, status: Status) -> CallError {
    let text = format!("{procedure} returns {status:?}");
    match status {
        Status::TryLater | Status::Io | Status::NoSpace => CallError::Refused(text),
        _ => CallError::Invalid(text),
    }
}

fn unique() -> u64 {
    getrandom::u64().expect("The operating system has random numbers.")
}
