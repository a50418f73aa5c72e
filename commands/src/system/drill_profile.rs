//! What `drill` must know about a system beyond the commands that all systems have.

use std::io;
use std::net::SocketAddr;
use std::num::NonZeroU64;

use serde_json::Value;

use super::client::{Call, CallError, Client};
use crate::drill::{
    Bank, BankConnector, Connector, Procedure, RecordError, Records, SlotConnector, Slots,
};

/// The ways in which operating a system differs from operating the others.
#[must_use]
pub struct DrillProfile {
    pub(super) connector: Connector,
    pub(super) slots: Option<SlotConnector>,
    pub(super) bank: Option<BankConnector>,
    pub(super) uncached_flags: Option<&'static [&'static str]>,
    /// A switch that the last release lacks, because it was its default.
    pub(super) former_default: Option<&'static str>,
    pub(super) exemptions: Vec<(Procedure, &'static str)>,
    pub(super) backup: Option<BackupPort>,
    pub(super) secret_flag: Option<&'static str>,
    pub(super) services: &'static [&'static str],
    pub(super) is_stateless: bool,
    pub(super) foreign_reserve: Option<NonZeroU64>,
    pub(super) has_members: bool,
    pub(super) has_costly_writes: bool,
}

/// The port at which `backup` and `restore` call a node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BackupPort {
    Clients,
    Peers,
}

/// The records of a client with `put` and `get`. Each is the key `PREFIX` and its number.
pub struct KeyRecords<C, const PREFIX: char = 'k'>(C);

/// The records of a client with `add` and `contains`.
pub struct SetRecords<C>(C);

impl DrillProfile {
    /// Returns the profile of a system without backups, whose client is `R`.
    pub fn new<R: Records>() -> DrillProfile {
        DrillProfile {
            connector: Connector::of::<R>(),
            slots: None,
            bank: None,
            uncached_flags: None,
            former_default: None,
            exemptions: Vec::new(),
            backup: None,
            secret_flag: None,
            services: &[],
            is_stateless: false,
            foreign_reserve: None,
            has_members: true,
            has_costly_writes: false,
        }
    }

    /// Names its client for large values.
    pub fn with_slots<S: Slots>(self) -> DrillProfile {
        DrillProfile { slots: Some(SlotConnector::of::<S>()), ..self }
    }

    /// Names its client for transfers, and so says that it has continuous backups.
    pub fn with_bank<B: Bank>(self) -> DrillProfile {
        DrillProfile { bank: Some(BankConnector::of::<B>()), ..self }
    }

    /// Names a switch that the last release lacks, because it was its default. Nodes of that
    /// release start without it.
    pub fn with_former_default(self, switch: &'static str) -> DrillProfile {
        DrillProfile { former_default: Some(switch), ..self }
    }

    /// Names the flags of `serve` with which it reads large values from its data files.
    pub fn with_data_files(self, uncached_flags: &'static [&'static str]) -> DrillProfile {
        DrillProfile { uncached_flags: Some(uncached_flags), ..self }
    }

    /// Says that it has `backup` and `restore`, and that their `--endpoints` are client addresses.
    pub fn with_backups(self) -> DrillProfile {
        DrillProfile { backup: Some(BackupPort::Clients), ..self }
    }

    /// Says that it has `backup` and `restore`, and that their `--endpoints` are peer addresses.
    pub fn with_peer_backups(self) -> DrillProfile {
        DrillProfile { backup: Some(BackupPort::Peers), ..self }
    }

    /// Names the flag of the nodes whose file an operator's commands need too.
    pub fn with_secret(self, flag: &'static str) -> DrillProfile {
        DrillProfile { secret_flag: Some(flag), ..self }
    }

    /// Names the systems that it stands on. Each name is a flag, and a directory of its
    /// [surroundings](super::System::surround).
    pub fn standing_on(self, services: &'static [&'static str]) -> DrillProfile {
        DrillProfile { services, ..self }
    }

    /// Says that the first system that it stands on has all its data.
    pub fn stateless(self) -> DrillProfile {
        assert!(!self.services.is_empty(), "A stateless system stands on another one.");
        DrillProfile { is_stateless: true, ..self }
    }

    /// Says that this other system keeps these bytes of its disks back from all ordinary writers,
    /// for the recovery of those above it. A drill fills them only so far.
    pub fn leaving_free(self, bytes: u64) -> DrillProfile {
        DrillProfile { foreign_reserve: NonZeroU64::new(bytes), ..self }
    }

    /// Says that its nodes do not know each other.
    pub fn without_members(self) -> DrillProfile {
        DrillProfile { has_members: false, ..self }
            .except(Procedure::WrongMembers, "its nodes have no list of members")
    }

    /// Says that a write costs so much that a drill makes only a few.
    pub fn with_costly_writes(self) -> DrillProfile {
        DrillProfile { has_costly_writes: true, ..self }
    }

    /// Says why a procedure does not apply.
    pub fn except(mut self, procedure: Procedure, why: &'static str) -> DrillProfile {
        self.exemptions.push((procedure, why));
        self
    }
}

impl<C: Client, const PREFIX: char> Records for KeyRecords<C, PREFIX> {
    async fn open(node: SocketAddr) -> io::Result<Self> {
        C::connect(node).await.map(KeyRecords)
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let key = Some(format!("{PREFIX}{number}"));
        self.0.call(&Call { operation: "put", key, value: number.to_string().into() }).await?;
        Ok(())
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        let key = Some(format!("{PREFIX}{number}"));
        let value = self.0.call(&Call { operation: "get", key, value: Value::Null }).await?;
        match value.as_str() {
            Some("") => Ok(false),
            Some(text) if text == number.to_string() => Ok(true),
            _ => Err(RecordError::Invalid(format!("the value {value}"))),
        }
    }
}

impl<C: Client> Records for SetRecords<C> {
    async fn open(node: SocketAddr) -> io::Result<Self> {
        C::connect(node).await.map(SetRecords)
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        self.0.call(&Call { operation: "add", key: None, value: number.into() }).await?;
        Ok(())
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        let call = Call { operation: "contains", key: None, value: number.into() };
        Ok(self.0.call(&call).await? == true)
    }
}

impl From<CallError> for RecordError {
    fn from(error: CallError) -> RecordError {
        match error {
            CallError::Refused(why) => RecordError::Refused(why),
            CallError::Broken(error) => error.into(),
            CallError::Invalid(what) => RecordError::Invalid(what),
        }
    }
}
