//! Tests of the program, with real processes. They form one program, which is linked once.

mod http;
mod joins;
mod keys;
mod limits;
mod lookups;
mod meaning;
mod parsers;
mod replicas;
mod reuse;
mod sessions;
mod sql;
mod stored;
mod workspace;
