//! The client of `drill`. A record is two rows in different ranges, which one transaction writes.

use std::io;
use std::net::SocketAddr;

use commands::drill::{RecordError, Records, Slots};
use commands::system::{Call, Client};
use serde_json::json;

use crate::client::Session;

const CREATE: &str = "CREATE TABLE IF NOT EXISTS synod_slots (id int PRIMARY KEY, value text)";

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

/// Returns the keys of a record. The client splits its table at 1.
fn rows(number: u64) -> [i64; 2] {
    [-(number as i64), number as i64]
}
