//! Connections of MapReduce's protocol.

use std::io;
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

pub use login::Connection;
use login::Login;
use node::tls::Credentials;

use super::token::Token;
use super::wire::{GfsAccount, SERVICE};

/// What opening and accepting a connection needs.
#[derive(Clone)]
pub struct Dialer {
    pub token: Token,
    pub tls: Option<Arc<Credentials>>,
}

impl Dialer {
    /// Connects and logs in, as [`Login::connect`] does. Returns the GFS of the node's worker.
    pub fn connect(
        &self,
        address: &str,
        timeout: Duration,
    ) -> io::Result<(Connection, GfsAccount)> {
        self.login().connect(address, timeout)
    }

    /// Lets a client log in.
    pub fn accept(&self, socket: TcpStream, gfs: &GfsAccount) -> io::Result<Connection> {
        self.login().accept(socket, gfs)
    }

    fn login(&self) -> Login {
        Login { service: &SERVICE, token: self.token.0.clone(), tls: self.tls.clone() }
    }
}
