//! The key distribution centre of Kerberos 5, as a deterministic machine.
#![no_std]
