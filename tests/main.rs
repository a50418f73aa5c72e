//! Tests of the program: real clients, real processes, real faults. They form one program, which is
//! linked once.

mod chaos;
mod cli_errors;
mod cluster;
mod commands;
mod crashes;
mod etcd_client;
mod hostile_clients;
mod large_store;
mod services;
mod settings;
mod watches;
