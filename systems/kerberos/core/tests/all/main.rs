//! Tests of the core. They form one program, which is linked once.

mod clocks;
mod database;
mod formats;
mod logins;
mod management;
mod support;
mod tickets;

pinned::tests!(kerberos::lab::entries());
