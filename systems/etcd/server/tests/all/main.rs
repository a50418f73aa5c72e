//! Tests of the server. They form one program, which is linked once.

mod folders;
mod members;
mod serve;
mod users;
mod versions;
mod wire;
