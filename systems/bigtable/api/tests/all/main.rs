//! The tests of the server and the client, on loopback.

mod administration;
mod client;
mod protocol;
mod round_trip;

use bigtable_api::{Client, ClientOptions, Options, Server, Store};
use bigtable_rows::{Mutation, Request, RowMutation, Schema};
use bytes::Bytes;
use tokio::net::TcpListener;

const TABLE: &str = "projects/p/instances/i/tables/t";

/// Starts a server, and returns its address.
async fn start(store: impl Store, options: Options) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, server) = (listener.local_addr().unwrap(), Server::new(store, options));
    tokio::spawn(async move { server.listen(listener).await });
    address.to_string()
}

fn client(endpoints: &[&str]) -> Client {
    let endpoints = endpoints.iter().map(|it| it.to_string()).collect();
    Client::new(ClientOptions { endpoints, ..ClientOptions::default() })
}

fn create() -> Request {
    let schema = Schema::with_families(&["f"]).unwrap();
    Request::CreateTable { table: TABLE.into(), schema, splits: vec!["g".into(), "p".into()] }
}

/// Returns a write of one value to the rows with the numbers up to `rows`.
fn fill(rows: u32, value: impl Into<Bytes>) -> Request {
    let mutations = vec![Mutation::set("f", "q", 0, value)];
    let key = |row: u32| Bytes::copy_from_slice(&row.to_be_bytes());
    let entries = (0..rows).map(|row| RowMutation { key: key(row), mutations: mutations.clone() });
    Request::MutateRows { table: TABLE.into(), entries: entries.collect() }
}
