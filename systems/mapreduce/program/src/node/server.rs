//! The port for clients and for the shuffle.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use mapreduce::interface::Reply;
use mapreduce::master::check_size;
use node::health::Health;
use node::request_queue::lock;
use node::responses::{self, Outcome};

use crate::driver::Jobs;
use crate::net::connection::Dialer;
use crate::net::wire::{GfsAccount, MasterCall, Request};
use crate::plan;
use crate::task::shuffle;

/// What the connections of a node share.
pub struct Port {
    pub dialer: Option<Dialer>,
    pub gfs: GfsAccount,
    pub master: MasterCall,
    pub jobs: Jobs,
    pub health: Arc<Health>,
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
                Request::PlanFormat => connection.send(&plan::FORMAT)?,
                Request::CheckNodes(_) => connection.send(&Ok::<_, String>(Reply::Done))?,
                request => {
                    let operation = match request {
                        Request::Submit(_) => "submit",
                        Request::Kill(_) => "kill",
                        _ => "read",
                    };
                    let reply = self.answer(request);
                    let outcome = match reply {
                        Ok(Reply::Refused(_)) if self.health.check_room().is_err() => {
                            Outcome::Failed
                        }
                        Ok(Reply::Refused(_)) => Outcome::Rejected,
                        Ok(_) => Outcome::Ok,
                        Err(_) => Outcome::Failed,
                    };
                    responses::count(operation, outcome);
                    connection.send(&reply)?;
                }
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

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::sync::atomic::AtomicBool;
    use std::sync::atomic::Ordering::SeqCst;
    use std::thread;

    use super::*;
    use crate::net::remote::{Remote, TIMEOUT};
    use crate::net::token::Token;

    /// Serves each connection on a thread, and returns the address.
    fn listen(serve: impl Fn(TcpStream) + Send + Sync + 'static) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let serve = Arc::new(serve);
        thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let serve = serve.clone();
                thread::spawn(move || serve(socket));
            }
        });
        address
    }

    fn new_port(dialer: &Dialer) -> Port {
        Port {
            dialer: Some(dialer.clone()),
            gfs: GfsAccount::default(),
            health: Arc::default(),
            master: Arc::new(|_| Err("no master".into())),
            jobs: Jobs::default(),
        }
    }

    fn start_node(dialer: &Dialer) -> String {
        let port = new_port(dialer);
        listen(move |socket| _ = port.serve(socket))
    }

    #[test]
    fn only_a_client_with_the_new_token_outlasts_a_rotation() {
        static IS_RESTARTING: AtomicBool = AtomicBool::new(false);
        let [old, new] = ["0a", "1b"].map(|digits| digits.repeat(32));
        let directory = tempfile::tempdir().unwrap();
        let write = |name, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
        let dialer = |name| {
            write(name, &old);
            Dialer { token: Token::read(&directory.path().join(name)).unwrap(), tls: None }
        };
        let port = new_port(&dialer("node"));
        let node = listen(move |socket| {
            if !IS_RESTARTING.swap(false, SeqCst) {
                _ = port.serve(socket);
            }
        });
        let lagging = start_node(&dialer("lagging"));
        let mut rightful =
            Remote::connect(vec![node.clone(), lagging], dialer("rightful")).unwrap();
        let mut revoked = Remote::connect(vec![node.clone()], dialer("revoked")).unwrap();
        let call = |client: &mut Remote| client.call(&Request::CheckNodes(plan::FORMAT), || false);
        write("rightful", &new);
        write("node", &new);
        testkit::wait_for("the reload", || revoked.dialer.connect(&node, TIMEOUT).err());
        assert!(call(&mut revoked).is_err_and(|why| why.contains("another token")));
        // The lagging node refuses twice, before and after the other has missed a connection.
        IS_RESTARTING.store(true, SeqCst);
        assert_eq!(call(&mut rightful), Ok(Reply::Done));
    }
}
