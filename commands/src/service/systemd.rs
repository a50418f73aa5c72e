//! Messages to systemd, for units with `Type=notify`: see sd_notify(3).

use std::ffi::OsString;
use std::io;
#[cfg(target_os = "linux")]
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// The service manager that has started this process, if it waits for messages.
#[derive(Clone)]
pub struct Systemd {
    socket: Option<OsString>,
}

/// Follows the events of a node up to the moment at which etcd reports that it is ready.
#[derive(Default)]
pub struct Readiness {
    has_state: bool,
    has_leader: bool,
    is_reported: bool,
}

impl Systemd {
    /// Returns the service manager that the environment names. A process that runs for a parent
    /// has inherited the name, and leaves the messages to the parent.
    pub fn from_environment(has_parent: bool) -> Systemd {
        let socket = std::env::var_os("NOTIFY_SOCKET");
        Systemd { socket: socket.filter(|socket| !socket.is_empty() && !has_parent) }
    }

    /// Reports that clients are served, so that dependent units can start.
    pub fn report_ready(&self) -> io::Result<()> {
        self.send("READY=1")
    }

    /// Reports that the process is about to exit.
    pub fn report_stopping(&self) {
        // The manager notices the exit in any case; ignore the error.
        let _ = self.send("STOPPING=1");
    }

    fn send(&self, message: &str) -> io::Result<()> {
        let Some(name) = &self.socket else { return Ok(()) };
        let address = match name.as_bytes() {
            #[cfg(target_os = "linux")]
            [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
            _ => SocketAddr::from_pathname(name)?,
        };
        let socket = UnixDatagram::unbound()?;
        // A manager that reads nothing must not keep the node from stopping.
        socket.set_write_timeout(Some(Duration::from_secs(1)))?;
        socket.send_to_addr(message.as_bytes(), &address).map(drop)
    }
}

impl Readiness {
    /// Notes that the node has its state.
    pub fn set_has_state(&mut self) {
        self.has_state = true;
    }

    /// Notes whether the node knows a leader.
    pub fn set_has_leader(&mut self, has_leader: bool) {
        self.has_leader = has_leader;
    }

    /// Returns true once, as soon as the node has its state and knows a leader. A node without a
    /// majority is not ready, so a rolling restart waits for it.
    pub fn becomes_ready(&mut self) -> bool {
        self.has_state && self.has_leader && !std::mem::replace(&mut self.is_reported, true)
    }
}
