//! Tests of the server. They form one program, which is linked once.
//!
//! No test here starts a process. A new process briefly has a copy of every open file, so it would
//! keep the lock and the ports of a node that another test restarts.

mod backups;
mod folders;
mod members;
mod serve;
mod users;
mod versions;
mod wire;
