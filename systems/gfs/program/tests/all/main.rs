//! Tests with real processes. They form one program, which is linked once.

mod commands;
mod durability;
mod orphans;
mod roles;
mod stories;
mod webhdfs;
