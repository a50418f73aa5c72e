//! XDR, under the name that the code from `rpc-stubs` uses.
#![no_std]

pub use onc::xdr::*;
