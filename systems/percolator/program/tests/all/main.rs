//! Tests of the program, on a server with Bigtable's reference model. They form one program.

mod commands;
mod copies;
mod library;
mod probes;
mod support;
mod workers;
