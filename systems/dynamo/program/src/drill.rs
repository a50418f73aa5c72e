//! The client of `drill`. Even records are ordinary keys, and odd ones are linearizable.

use std::io;
use std::net::SocketAddr;

use commands::drill::{Bank, RecordError, Records, Slots, Transfer};
use commands::system::{Client, KeyRecords};

use crate::client::Connection;
use dynamo_types::Reply;

/// A connection for each kind of key.
pub struct Keys {
    ordinary: Connection,
    linearizable: KeyRecords<Connection>,
}

impl Records for Keys {
    async fn open(node: SocketAddr) -> io::Result<Keys> {
        let ordinary = Connection::connect(node).await?;
        Ok(Keys { ordinary, linearizable: KeyRecords::open(node).await? })
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        if !number.is_multiple_of(2) {
            return self.linearizable.insert(number).await;
        }
        let key = number.to_string().into_bytes();
        self.ordinary.send(&[b"SET", &key, &key]);
        self.ordinary.reply().await?;
        Ok(())
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        if !number.is_multiple_of(2) {
            return self.linearizable.has(number).await;
        }
        let key = number.to_string().into_bytes();
        self.ordinary.send(&[b"GET", &key]);
        match self.ordinary.reply().await? {
            Reply::Null => Ok(false),
            Reply::Bulk(value) if value == key => Ok(true),
            other => Err(RecordError::Invalid(format!("{other} for a GET"))),
        }
    }
}

impl Slots for Connection {
    async fn open(node: SocketAddr) -> io::Result<Connection> {
        Connection::connect(node).await
    }

    async fn set(&mut self, slot: u64, value: Option<&str>) -> Result<(), RecordError> {
        match value {
            Some(value) => self.send(&[b"SET", &slot_key(slot), value.as_bytes()]),
            None => self.send(&[b"DEL", &slot_key(slot)]),
        }
        self.reply().await?;
        Ok(())
    }

    async fn get(&mut self, slot: u64) -> Result<Option<String>, RecordError> {
        self.send(&[b"GET", &slot_key(slot)]);
        match self.reply().await? {
            Reply::Null => Ok(None),
            Reply::Bulk(value) => Ok(Some(String::from_utf8_lossy(&value).into())),
            other => Err(RecordError::Invalid(format!("{other} for a GET"))),
        }
    }
}

/// A client whose transfers are transactions.
pub struct Accounts(Connection);

impl Records for Accounts {
    async fn open(node: SocketAddr) -> io::Result<Accounts> {
        Connection::connect(node).await.map(Accounts)
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let Transfer { from, to, amount, .. } = Transfer::of(number);
        let commands = [
            "MULTI".into(),
            format!("HINCRBY accounts {from} -{amount}"),
            format!("HINCRBY accounts {to} {amount}"),
            format!("SET transfer-{number} done"),
            "EXEC".into(),
        ];
        for command in &commands {
            self.0.send(&Vec::from_iter(command.split(' ').map(str::as_bytes)));
        }
        for _ in &commands {
            self.0.reply().await?;
        }
        Ok(())
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        self.0.send(&[b"EXISTS", format!("transfer-{number}").as_bytes()]);
        Ok(self.0.reply().await? == Reply::Integer(1))
    }
}

impl Bank for Accounts {
    async fn balance(&mut self, account: u64) -> Result<i64, RecordError> {
        self.0.send(&[b"HINCRBY", b"accounts", account.to_string().as_bytes(), b"0"]);
        match self.0.reply().await? {
            Reply::Integer(balance) => Ok(balance),
            other => Err(RecordError::Invalid(format!("{other} for a balance"))),
        }
    }

    async fn ruin(&mut self) -> Result<(), RecordError> {
        self.0.send(&[b"DEL", b"accounts"]);
        self.0.reply().await?;
        Ok(())
    }
}

fn slot_key(slot: u64) -> Vec<u8> {
    format!("slot-{slot}").into_bytes()
}
