//! XDR, the encoding of ONC RPC.
#![no_std]
