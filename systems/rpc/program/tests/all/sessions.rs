//! Sessions of several clients, and the leases of their running calls.

use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;

use rpc::message::{Call, SESSION_PROGRAM, Session, Stamp};
use rpc_runtime::{
    AuthError, CallError, Caller, Cause, Client, Limits, Listener, Refusal, Semantics, Server,
    Service,
};
use testkit::{DEADLINE, wait_for};
use xdr::{Bytes, Encoded};

const PROGRAM: u32 = 7;
const WAIT: u32 = 1;
const REFUSE: u32 = 2;

/// Starts a server. A call of `WAIT` outputs its caller, and runs until the sender is dropped.
fn listen(limits: Limits) -> (Listener, Receiver<(Caller, Sender<()>)>) {
    let (output, callers) = mpsc::channel();
    let service = Service::new(PROGRAM, 1, move |caller, _| {
        if caller.procedure == WAIT {
            let (end, ended) = mpsc::channel();
            output.send((caller.clone(), end)).unwrap();
            _ = ended.recv();
        }
        let refusal = Refusal::Auth(AuthError::RejectedCredential);
        if caller.procedure == REFUSE { Err(refusal) } else { Ok(Encoded::default()) }
    });
    let server = Server::with_limits(vec![service], limits).unwrap();
    (server.listen_tcp(crate::loopback()).unwrap(), callers)
}

fn call(server: SocketAddr, procedure: u32) -> Result<Bytes, CallError> {
    Client::tcp(server).with_timeout(2 * DEADLINE).call_encoded(
        PROGRAM,
        1,
        procedure,
        &Encoded::default(),
    )
}

fn open(server: SocketAddr, session: Session) -> Session {
    let mut client = Client::tcp(server).with_semantics(Semantics::Maybe);
    let result = client.call_encoded(SESSION_PROGRAM, 1, 1, &xdr::encode(&session).unwrap());
    xdr::decode(result.unwrap()).unwrap()
}

/// Sends the session's first call on a new connection.
fn send_copy(server: SocketAddr, session: Session, lease: u32) -> TcpStream {
    let stamp = Some(Stamp { session, sequence: 1, lease });
    let call = Call { program: PROGRAM, procedure: WAIT, stamp, ..Call::open(1) };
    let message = call.encode(&Encoded::default()).unwrap().to_vec();
    let mut stream = TcpStream::connect(server).unwrap();
    stream.write_all(&[&rpc::record::mark(message.len())[..], &message].concat()).unwrap();
    stream
}

#[test]
fn other_clients_do_not_turn_a_running_call_into_an_orphan() {
    let default = Limits::default();
    for limits in [Limits { sessions: 2, ..default }, Limits { reply_bytes: 300, ..default }] {
        let (server, callers) = listen(limits);
        let address = server.address();
        let long = thread::spawn(move || call(address, WAIT));
        let (caller, end) = callers.recv_timeout(DEADLINE).unwrap();
        (0..5).for_each(|_| _ = call(address, 0).unwrap());
        assert!(!caller.is_orphan(), "{limits:?}");
        drop(end);
        long.join().unwrap().unwrap();
    }
}

#[test]
fn a_repeated_call_is_an_orphan_when_its_last_connection_closes() {
    let (server, callers) = listen(Limits::default());
    let session = open(server.address(), Session::default());
    let first = send_copy(server.address(), session, u32::MAX);
    let (caller, _end) = callers.recv_timeout(DEADLINE).unwrap();
    drop(first);
    wait_for("an orphan", || caller.is_orphan().then_some(()));
    let second = send_copy(server.address(), session, u32::MAX);
    wait_for("a new lease", || (!caller.is_orphan()).then_some(()));
    drop(second);
    wait_for("an orphan again", || caller.is_orphan().then_some(()));
}

#[test]
fn a_copy_that_waits_on_an_open_connection_does_not_renew_its_lease_for_ever() {
    let (server, callers) = listen(Limits::default());
    let session = open(server.address(), Session::default());
    let _copies = [(); 2].map(|()| send_copy(server.address(), session, 1000));
    let (caller, _end) = callers.recv_timeout(DEADLINE).unwrap();
    wait_for("an orphan", || caller.is_orphan().then_some(()));
}

#[test]
fn a_session_does_not_reveal_the_next_one() {
    let (server, _) = listen(Limits::default());
    let [own, other] = [(); 2].map(|()| open(server.address(), Session::default()));
    assert_eq!(open(server.address(), other), other);
    let guessed = Session { number: other.number, ..own };
    assert_ne!(open(server.address(), guessed).number, other.number);
}

#[test]
fn a_procedure_that_rejects_a_credential_does_not_end_the_session() {
    let (server, _) = listen(Limits::default());
    let refused = Cause::Refused(Refusal::Auth(AuthError::Failed));
    assert_eq!(call(server.address(), REFUSE), Err(CallError::NotExecuted(refused)));
}
