//! Tests of the acceptor and its cryptography. They form one program, which is linked once.

mod logins;
mod vectors;
