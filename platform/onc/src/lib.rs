//! The wire format of ONC RPC (RFC 5531), which RPC, NFS and Kerberos speak. A [`record`] on a
//! stream holds one [`message`], whose values are encoded in [`xdr`].
#![no_std]
extern crate alloc;

pub mod message;
pub mod record;
pub mod xdr;
