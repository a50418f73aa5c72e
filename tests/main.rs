//! Tests of the program: real clients, real processes, real faults. They form one program, which is
//! linked once.

mod backups;
mod chaos;
mod cli_errors;
mod cluster;
mod commands;
mod crashes;
mod etcd_client;
mod first_release;
mod hostile_clients;
mod lab_input;
mod large_store;
mod maelstrom;
mod members;
mod services;
mod settings;
mod watches;
