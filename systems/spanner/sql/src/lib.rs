//! PostgreSQL's dialect of SQL, on a transactional map of keys to values.
#![allow(unused_variables, missing_docs)]
mod interface;

use std::sync::Arc;

use bytes::Bytes;
pub use interface::{Client, Column, Limits, Map, Message, Status, Task};
pub use spanner_values::{Error, Report, Result, code};

/// The stack that a thread needs to run sessions.
pub const STACK_BYTES: usize = 64 << 20;
/// The keys before this one hold the catalog.
pub const CATALOG_END: &[u8] = &[0, 0, 0, 1];

pub struct RowFilters;

impl spanner_keys::Filters for RowFilters {
    fn compile(program: &[u8]) -> impl FnMut(&Bytes, &Bytes) -> bool {
        |_, _| true
    }
}

#[derive(Default)]
pub struct MemoryMap {}

#[derive(Clone)]
pub struct Database;

impl Database {
    pub fn new(map: Arc<dyn Map>, limits: Limits) -> Self {
        todo!()
    }
    pub fn connect(&self, parameters: &[(String, String)]) -> Result<Session> {
        todo!()
    }
    pub fn begin(&self) -> spanner_keys::Transaction {
        todo!()
    }
    pub fn describe_key(&self, key: &[u8]) -> String {
        todo!()
    }
}

#[derive(Clone)]
pub struct Canceller;

impl Canceller {
    pub fn cancel(&self) {
        todo!()
    }
}

pub struct Session;

impl Session {
    pub async fn query(&mut self, text: &str, client: &mut dyn Client) -> Result<()> {
        todo!()
    }
    pub async fn parse(&mut self, name: &str, text: &str, types: &[u32]) -> Result<()> {
        todo!()
    }
    pub async fn bind(
        &mut self,
        portal: &str,
        statement: &str,
        formats: &[i16],
        values: &[Option<Bytes>],
        result_formats: &[i16],
    ) -> Result<()> {
        todo!()
    }
    pub fn describe_statement(&mut self, name: &str) -> Result<(Vec<u32>, Option<Vec<Column>>)> {
        todo!()
    }
    pub fn describe_portal(&mut self, name: &str) -> Result<Option<Vec<Column>>> {
        todo!()
    }
    pub async fn execute(
        &mut self,
        portal: &str,
        max_rows: u32,
        is_last: bool,
        client: &mut dyn Client,
    ) -> Result<()> {
        todo!()
    }
    pub fn close_statement(&mut self, name: &str) {
        todo!()
    }
    pub fn close_portal(&mut self, name: &str) {
        todo!()
    }
    pub async fn sync(&mut self) -> Result<()> {
        todo!()
    }
    pub fn fail(&mut self) {
        todo!()
    }
    pub fn status(&self) -> Status {
        todo!()
    }
    pub fn changed_parameters(&mut self) -> Vec<(&'static str, String)> {
        todo!()
    }
    pub fn canceller(&self) -> Canceller {
        todo!()
    }
    pub fn idle_timeout(&self) -> Option<std::time::Duration> {
        todo!()
    }
}
