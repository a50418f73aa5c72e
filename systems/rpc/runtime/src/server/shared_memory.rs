//! Serves LRPC.

use std::fs::{self, Permissions};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::listener::{Listener, Stop, TICK};
use super::{Answer, Origin, Server};
use crate::Transport;
use crate::local::Channel;

/// The time in which a client must pass its memory.
const BINDING_TIMEOUT: Duration = Duration::from_secs(10);

const ADDRESS: SocketAddr = SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0));

impl Server {
    /// Serves calls through shared memory. Clients bind at the Unix socket `path`, which only this
    /// user may open. It replaces the socket of a server that has died.
    ///
    /// # Errors
    /// Fails if the path is in use, or if this is not Linux.
    pub fn listen_local(&self, path: impl AsRef<Path>) -> io::Result<Listener> {
        if cfg!(not(target_os = "linux")) {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "LRPC needs Linux"));
        }
        let path = path.as_ref();
        if fs::symlink_metadata(path).is_ok_and(|it| it.file_type().is_socket())
            && UnixStream::connect(path)
                .is_err_and(|it| it.kind() == io::ErrorKind::ConnectionRefused)
        {
            fs::remove_file(path)?;
        }
        let (socket, server) = (UnixListener::bind(path)?, self.clone());
        fs::set_permissions(path, Permissions::from_mode(0o600))?;
        let (mut listener, path) = (Listener::new(Transport::Local, ADDRESS), path.to_owned());
        listener.wake = Some(Box::new(move || {
            let is_woken = UnixStream::connect(&path).is_ok();
            _ = fs::remove_file(path);
            is_woken
        }));
        listener.accept(move || socket.accept(), move |it, stop| server.serve_local(it.0, stop))?;
        Ok(listener)
    }

    fn serve_local(&self, socket: UnixStream, stop: &Stop) -> io::Result<()> {
        let mut channel = Channel::bind(socket, BINDING_TIMEOUT, TICK)?;
        let origin = Origin {
            is_closed: Some(Arc::new(channel.watch())),
            lender: Some(channel.lender().clone()),
            ..Origin::new(ADDRESS, Transport::Local)
        };
        while !stop.is_set() {
            let Some(message) = channel.receive()? else { continue };
            let Answer::Reply(reply) = self.answer(message, &origin) else { break };
            channel.send(&reply);
        }
        Ok(())
    }
}
