//! The port for clients and for the shuffle.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use mapreduce::interface::Reply;
use mapreduce::master::check_size;
use node::request_queue::lock;

use crate::driver::Jobs;
use crate::net::connection::Dialer;
use crate::net::wire::{GfsAccount, MasterCall, Request};
use crate::task::shuffle;

/// What the connections of a node share.
pub struct Port {
    pub dialer: Option<Dialer>,
    pub gfs: GfsAccount,
    pub master: MasterCall,
    pub jobs: Jobs,
}

impl Port {
    /// Serves one connection on the calling thread, until it ends.
    pub fn serve(&self, mut socket: TcpStream) -> io::Result<()> {
        let Some(dialer) = &self.dialer else {
            socket.write_all(&login::refusal("it has no --token-file"))?;
            // A close with unread input could discard the reason.
            socket.set_read_timeout(Some(Duration::from_secs(1)))?;
            return socket.read_exact(&mut [0; 40]);
        };
        let remote = socket.peer_addr()?;
        let mut connection = dialer.accept(socket, &self.gfs).inspect_err(|error| {
            if error.kind() == ErrorKind::PermissionDenied {
                tracing::info!(event = "refused", "refused the client {remote}: {error}");
            }
        })?;
        loop {
            match connection.receive()? {
                Request::Fetch { maps, partition } => {
                    for map in maps {
                        let job = lock(&self.jobs).get(&map.job).cloned();
                        shuffle::serve(job.as_deref(), map, partition, &mut connection)?;
                    }
                }
                request => connection.send(&self.answer(request))?,
            }
        }
    }

    fn answer(&self, request: Request) -> Result<Reply, String> {
        // The master refuses it too, but only after it has passed through the log.
        if let Request::Submit(submission) = &request
            && let Err(why) = check_size(submission)
        {
            return Ok(Reply::Refused(why));
        }
        (self.master)(request.into_operation().ok_or("it is no request to the master")?)
    }
}
