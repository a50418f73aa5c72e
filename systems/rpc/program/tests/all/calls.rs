//! Calls over all transports, with lost replies, restarts and killed processes.

use std::net::{SocketAddr, UdpSocket};
use std::thread;
use std::time::Duration;

use rpc::message::{Call, Reply};
use rpc_runtime::{CallError, Cause, Client, Limits, Listener, Refusal, Semantics, Server, tasks};
use synod_rpc::example::Counter;
use synod_rpc::example::stubs::{Delayed, Sum, Term, counter};
use testkit::{DEADLINE, Running, wait_for};
use xdr::Bytes;

use crate::loopback;

const FOREVER: Delayed = Delayed { value: 1, milliseconds: u32::MAX };

fn listen(limits: Limits) -> Listener {
    let server = Server::with_limits(vec![counter::service(Counter::default())], limits);
    server.unwrap().listen_udp(loopback()).unwrap()
}

fn add(client: &mut counter::Client, value: i64) -> Result<Sum, CallError> {
    client.add(&vec![Term { value }])
}

/// Adds 1 through a relay that loses the first reply to that call. It then calls `after_loss`, and
/// sends further messages to the address that this returns.
fn add_with_lost_reply(
    mut server: SocketAddr,
    semantics: Semantics,
    after_loss: impl FnOnce() -> SocketAddr,
) -> Result<Sum, CallError> {
    let (relay, back) =
        (UdpSocket::bind(loopback()).unwrap(), UdpSocket::bind(loopback()).unwrap());
    relay.set_read_timeout(Some(Duration::from_millis(10))).unwrap();
    back.set_read_timeout(Some(DEADLINE)).unwrap();
    let client = Client::udp(relay.local_addr().unwrap()).with_semantics(semantics);
    let caller = thread::spawn(|| add(&mut counter::Client(client.with_timeout(DEADLINE)), 1));
    let (mut buffer, mut after_loss) = ([0; 512], Some(after_loss));
    while !caller.is_finished() {
        let Ok((count, client)) = relay.recv_from(&mut buffer) else { continue };
        let (call, _) = Call::decode(buffer[..count].to_vec().into()).unwrap();
        back.send_to(&buffer[..count], server).unwrap();
        let count = back.recv(&mut buffer).unwrap();
        match after_loss.take_if(|_| !call.is_open()) {
            Some(after_loss) => server = after_loss(),
            None => _ = relay.send_to(&buffer[..count], client).unwrap(),
        }
    }
    caller.join().unwrap()
}

#[test]
fn a_repeated_call_is_executed_once_with_or_without_a_session() {
    for semantics in [Semantics::AtMostOnce, Semantics::AtLeastOnce] {
        let server = listen(Limits::default());
        let result = add_with_lost_reply(server.address(), semantics, || server.address());
        assert_eq!(result, Ok(Sum::Counted(1)));
    }
}

#[test]
fn a_call_whose_reply_was_evicted_is_not_executed_again() {
    let server = listen(Limits { reply_bytes: 0, ..Limits::default() });
    for (semantics, cause) in [
        (Semantics::AtMostOnce, Cause::SessionLost),
        (Semantics::AtLeastOnce, Cause::Refused(Refusal::SystemError)),
    ] {
        let result = add_with_lost_reply(server.address(), semantics, || server.address());
        assert_eq!(result, Err(CallError::Unknown(cause)));
    }
    let client = Client::udp(server.address()).with_semantics(Semantics::Maybe);
    assert_eq!(add(&mut counter::Client(client), 0), Ok(Sum::Counted(2)));
}

#[test]
fn a_new_incarnation_executes_only_calls_that_may_run_twice() {
    let (old, new) = (listen(Limits::default()), listen(Limits::default()));
    let call = |semantics| add_with_lost_reply(old.address(), semantics, || new.address());
    assert_eq!(call(Semantics::AtMostOnce), Err(CallError::Unknown(Cause::SessionLost)));
    assert_eq!(call(Semantics::AtLeastOnce), Ok(Sum::Counted(1)));
}

#[test]
#[cfg(target_os = "linux")]
fn every_transport_carries_calls_and_ends_the_orphan_of_a_killed_client() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("socket").display().to_string();
    let (_server, [tcp, udp]) = crate::serve(&format!("--local {path}"));
    let transports = [
        (Client::local(&path), format!("--local {path}"), 3 << 20),
        (Client::tcp(tcp), format!("--server {tcp}"), 3 << 20),
        (Client::udp(udp), format!("--server {udp} --udp"), 60_000),
    ];
    for (client, flags, size) in transports {
        let mut client = counter::Client(client);
        let payload = client.0.buffer(size + 1, |bytes| bytes[size / 2..].fill(9));
        assert!(client.echo(&payload) == Ok(payload));
        let huge = client.echo(&vec![0; 4 << 20].into());
        assert!(matches!(huge, Err(CallError::NotExecuted(Cause::TooLarge(_)))));
        let other = client.0.call_encoded(counter::PROGRAM, 2, 0, &Default::default());
        let mismatch = Cause::Refused(Refusal::VersionMismatch { low: 1, high: 1 });
        assert_eq!(other, Err(CallError::NotExecuted(mismatch)));

        let words = format!("example add 1 --delay 900000 --timeout 900000 {flags}");
        let words = Vec::from_iter(words.split(' ').map(String::from));
        let doomed = Running::spawn(crate::PROGRAM, &words);
        let mut watcher = counter::Client(Client::tcp(tcp));
        wait_for("the call", || (watcher.waiting() == Ok(1)).then_some(()));
        drop(doomed);
        wait_for("the end of the orphan", || (watcher.waiting() == Ok(0)).then_some(()));
        assert_eq!(add(&mut client, 0), Ok(Sum::Counted(0)));
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_killed_server_leaves_a_call_unknown_and_the_next_one_not_executed() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("socket").display().to_string();
    let (server, [tcp, _]) = crate::serve(&format!("--local {path}"));
    let (mut client, mut watcher) =
        (counter::Client(Client::local(&path)), counter::Client(Client::tcp(tcp)));
    thread::scope(|scope| {
        let call = scope.spawn(|| client.add_later(&FOREVER));
        wait_for("the call", || (watcher.waiting() == Ok(1)).then_some(()));
        drop(server);
        assert_eq!(call.join().unwrap(), Err(CallError::Unknown(Cause::Unreachable)));
    });
    // The kernel may close the listening socket after the connection.
    let refused = Err(CallError::NotExecuted(Cause::Unreachable));
    assert_eq!(add(&mut client, 1), refused);
    wait_for("the socket to close", || std::os::unix::net::UnixStream::connect(&path).err());
    let _server = crate::serve(&format!("--local {path}"));
    assert_eq!(add(&mut client, 1), Ok(Sum::Counted(1)));
}

#[test]
#[cfg(target_os = "linux")]
fn a_procedure_writes_each_result_into_the_same_shared_memory() {
    let (output, buffers) = std::sync::mpsc::channel();
    let service = rpc_runtime::Service::new(counter::PROGRAM, 1, move |caller, arguments| {
        let payload = counter::ECHO.arguments(arguments)?;
        let result = caller.buffer(payload.len(), |bytes| {
            // New memory of the heap would hold a zero.
            output.send(bytes[0]).unwrap();
            bytes.copy_from_slice(&payload);
        });
        // The shared memory is in use, so this one must not overwrite the result.
        caller.buffer(payload.len(), |bytes| bytes.fill(0));
        counter::ECHO.reply(&result)
    });
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("socket");
    let _listener = Server::new(vec![service]).unwrap().listen_local(&path).unwrap();
    let mut client = counter::Client(Client::local(path));
    for (byte, size) in [(1, 100_001), (2, 3), (3, 3 << 20)] {
        let payload = Bytes::from(vec![byte; size]);
        assert!(client.echo(&payload) == Ok(payload));
        assert_eq!(buffers.recv(), Ok(byte - 1));
    }
}

#[tokio::test]
async fn tasks_answer_a_pipeline_that_is_longer_than_their_window() {
    let listener = tokio::net::TcpListener::bind(loopback()).await.unwrap();
    let mut stream = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (mut sender, payload) = (stream.try_clone().unwrap(), Bytes::from(vec![5; 100_000]));
    let arguments = counter::ECHO.reply(&payload).unwrap();
    let expected = arguments.to_vec();
    thread::spawn(move || {
        for xid in 0..100 {
            let call = Call { program: 7, ..Call::open(xid) }.encode(&arguments).unwrap().to_vec();
            let record = [&rpc::record::mark(call.len())[..], &call].concat();
            std::io::Write::write_all(&mut sender, &record).unwrap();
        }
        sender.shutdown(std::net::Shutdown::Write).unwrap();
    });
    let reader = thread::spawn(move || {
        let mut all = Vec::new();
        std::io::Read::read_to_end(&mut stream, &mut all).map(|_| all).unwrap()
    });
    let echo = async |caller: &rpc_runtime::Caller, arguments| {
        tokio::time::sleep(Duration::from_millis(u64::from(caller.xid % 3))).await;
        counter::ECHO.reply(&counter::ECHO.arguments(arguments)?)
    };
    tasks::serve(listener.accept().await.unwrap().0, &[(7, 1)], echo).await.unwrap();
    let mut xids = Vec::new();
    for record in reader.join().unwrap().chunks(4 + 24 + expected.len()) {
        let reply = Reply::decode(record[4..].to_vec().into()).unwrap();
        assert!(reply.result.unwrap() == expected);
        xids.push(reply.xid);
    }
    xids.sort();
    assert_eq!(xids, Vec::from_iter(0..100));
}

#[tokio::test]
async fn a_reply_leaves_a_stream_that_buffers_it() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter, duplex};

    let ((mut client, server), payload) = (duplex(64), Bytes::from(vec![5; 1_000]));
    let arguments = counter::ECHO.reply(&payload).unwrap();
    let call = Call { program: 7, ..Call::open(1) }.encode(&arguments).unwrap().to_vec();
    let echo = async |_: &rpc_runtime::Caller, arguments| {
        counter::ECHO.reply(&counter::ECHO.arguments(arguments)?)
    };
    let serving = tasks::serve_stream(2_000, BufWriter::new(server), loopback(), &[(7, 1)], echo);
    let calling = async {
        client.write_all(&[&rpc::record::mark(call.len())[..], &call].concat()).await.unwrap();
        client.shutdown().await.unwrap();
        let mut record = Vec::new();
        client.read_to_end(&mut record).await.map(|_| record).unwrap()
    };
    let (served, record) = tokio::join!(serving, calling);
    served.unwrap();
    assert!(record.ends_with(&arguments.to_vec()), "Only {} bytes have left.", record.len());
}
