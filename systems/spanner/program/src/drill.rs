//! The client of `drill`. A record is two rows in different ranges, which one transaction writes.

use std::io;
use std::net::SocketAddr;

use commands::drill::{Bank, RecordError, Records, Slots, Transfer};
use commands::system::{Call, Client};
use serde_json::json;

use crate::client::Session;

const CREATE: &str = "CREATE TABLE IF NOT EXISTS synod_slots (id int PRIMARY KEY, value text)";

const CREATE_BANK: &str = "\
    CREATE TABLE IF NOT EXISTS synod_accounts (id int PRIMARY KEY, balance bigint); \
    CREATE TABLE IF NOT EXISTS synod_transfers (id bigint PRIMARY KEY)";

/// A client whose transfers change two tables.
pub struct Accounts(Session);

impl Records for Session {
    async fn open(node: SocketAddr) -> io::Result<Session> {
        Session::connect(node).await
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let value = json!(rows(number).map(|row| json!(["w", row, number])));
        self.call(&Call { operation: "read-write", key: None, value }).await?;
        Ok(())
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        let value = json!(rows(number).map(|row| json!(["r", row, null])));
        let steps = self.call(&Call { operation: "read-only", key: None, value }).await?;
        match [&steps[0], &steps[1]].map(|step| step[2].as_u64()) {
            [None, None] => Ok(false),
            values if values == [Some(number); 2] => Ok(true),
            _ => Err(RecordError::Invalid(format!("a part of a transaction, {steps}"))),
        }
    }
}

impl Slots for Session {
    async fn open(node: SocketAddr) -> io::Result<Session> {
        Session::connect(node).await
    }

    async fn set(&mut self, slot: u64, value: Option<&str>) -> Result<(), RecordError> {
        let statement = match value {
            Some(value) => format!(
                "INSERT INTO synod_slots VALUES ({slot}, '{value}') \
                 ON CONFLICT (id) DO UPDATE SET value = excluded.value"
            ),
            None => format!("DELETE FROM synod_slots WHERE id = {slot}"),
        };
        self.execute(&statement, CREATE).await?;
        Ok(())
    }

    async fn get(&mut self, slot: u64) -> Result<Option<String>, RecordError> {
        let select = format!("SELECT value FROM synod_slots WHERE id = {slot}");
        Ok(self.execute(&select, CREATE).await?)
    }
}

impl Records for Accounts {
    async fn open(node: SocketAddr) -> io::Result<Accounts> {
        Session::connect(node).await.map(Accounts)
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let Transfer { from, to, amount, .. } = Transfer::of(number);
        let transaction = format!(
            "INSERT INTO synod_accounts AS old VALUES ({from}, -{amount}), ({to}, {amount}) \
             ON CONFLICT (id) DO UPDATE SET balance = old.balance + excluded.balance; \
             INSERT INTO synod_transfers VALUES ({number})"
        );
        self.0.execute(&transaction, CREATE_BANK).await?;
        Ok(())
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        let select = format!("SELECT id FROM synod_transfers WHERE id = {number}");
        Ok(self.0.execute(&select, CREATE_BANK).await?.is_some())
    }
}

impl Bank for Accounts {
    async fn balance(&mut self, account: u64) -> Result<i64, RecordError> {
        let select = format!("SELECT balance FROM synod_accounts WHERE id = {account}");
        let Some(text) = self.0.execute(&select, CREATE_BANK).await? else { return Ok(0) };
        text.parse().map_err(|_| RecordError::Invalid(format!("the balance {text}")))
    }

    async fn ruin(&mut self) -> Result<(), RecordError> {
        self.0.execute("DROP TABLE IF EXISTS synod_accounts", CREATE_BANK).await?;
        Ok(())
    }
}

/// Returns the keys of a record. The client splits its table at 1.
fn rows(number: u64) -> [i64; 2] {
    [-(number as i64), number as i64]
}
