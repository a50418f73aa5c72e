//! Tests of the core. They form one program, which is linked once.

mod accounts;
mod clocks;
mod costs;
mod database;
mod formats;
mod logins;
mod management;
mod realms;
mod support;
mod tickets;

pinned::tests!(kerberos::lab::entries());
