//! Tests of `synod-etcd` with real clients and real processes. They form one program, which is
//! linked once. Most of those that check histories are in `cli/tests`.

mod backups;
mod bench;
#[cfg(feature = "lab")]
mod chaos;
mod cluster;
#[cfg(feature = "lab")]
mod comparison;
mod directories;
mod engines;
mod etcd_client;
mod feed;
mod hostile_clients;
mod large_store;
mod members;
mod program;
#[cfg(feature = "lab")]
mod quorum;
mod services;
mod settings;
mod stops;
mod traces;
mod transport;
mod watches;
mod zab;

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-etcd");
