//! Stands for LRPC where memory cannot be sealed.

use std::io;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use bytes::Bytes;
use xdr::Encoded;

pub enum Channel {}

#[derive(Clone)]
pub enum Lender {}

impl Channel {
    pub fn bind(_: UnixStream, _: Duration, _: Duration) -> io::Result<Channel> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn send(&mut self, _: &Encoded) {}

    pub fn receive(&mut self) -> io::Result<Option<Bytes>> {
        match *self {}
    }

    pub fn watch(&self) -> fn() -> bool {
        match *self {}
    }

    pub fn lender(&self) -> &Lender {
        match *self {}
    }
}

impl Lender {
    pub fn lend<F>(&self, _: usize, _: F) -> Result<Bytes, F> {
        match *self {}
    }
}
