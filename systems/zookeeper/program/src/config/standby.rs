//! A server that `reconfig` has removed. As in ZooKeeper, its process goes on, because operators
//! promote an observer by removing it and adding it again.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::thread;
use std::time::Duration;

use commands::failure::Failure;
use commands::print::print_notice;
use commands::service::stop::watch_for_stop;
use zookeeper::dynamic_file::Update;
use zookeeper::reconfiguration::line;

use super::Settings;
use super::placement::{INTERVAL, Placement};
use super::servers::Servers;

/// The time that a probe has to send its word.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Waits until the server is added again, and then replaces this process by one that joins. Returns
/// if it is asked to stop.
pub fn run(
    settings: &Settings,
    servers: &Servers,
    mut placement: Placement,
) -> Result<(), Failure> {
    let mut stop = watch_for_stop(settings.has_flag("with-parent"))?;
    let caller = settings.caller()?;
    let Some(own) = servers.own() else { return Ok(()) };
    let old = format!("server.{}={}:{}", servers.id, own.peers, own.election);
    update_file(settings, &Update::new(servers.id, &old, ""));
    let words = settings.flag_value("four-letter-words").unwrap_or_default();
    if let Some(address) = servers.ports.plain_interface(&placement.host())
        && words.contains("ruok")
        && let Err(error) = answer_probes(address)
    {
        print_notice(format_args!("Cannot answer `ruok` on {address}: {error}."));
    }
    print_notice("This server was removed, and serves no clients until `reconfig` adds it again.");
    while stop.try_recv().is_err() {
        placement.ask(&caller);
        if let Some(new) = placement.announcement().and_then(|(number, it)| line(number, it)) {
            update_file(settings, &Update::new(servers.id, "", &new));
            placement.set_log_aside()?;
            let Err(failure) = settings.launch.start_again(&["--join"]);
            return Err(failure);
        }
        thread::park_timeout(INTERVAL);
    }
    Ok(())
}

fn update_file(settings: &Settings, update: &Update<'_>) {
    if let Some(Err(failure)) = settings.launch.dynamic_file.as_ref().map(|it| it.write(update)) {
        print_notice(failure);
    }
}

/// Answers `ruok` for as long as this process runs, so that no probe restarts it.
fn answer_probes(address: SocketAddr) -> io::Result<()> {
    let listener = net::bind::port(address, &[])?;
    listener.set_nonblocking(false)?;
    let serve = move || {
        for stream in listener.incoming() {
            // A client may leave at any time, so an error of its connection is no event.
            _ = stream.and_then(answer);
        }
    };
    thread::Builder::new().spawn(serve).map(drop)
}

fn answer(mut stream: TcpStream) -> io::Result<()> {
    let mut word = [0; 4];
    stream.set_read_timeout(Some(PROBE_TIMEOUT))?;
    stream.read_exact(&mut word)?;
    if &word == b"ruok" {
        stream.write_all(b"imok")?;
        stream.shutdown(Shutdown::Write)?;
        // An unread end of the line would reset the connection.
        io::copy(&mut stream.take(2), &mut io::sink())?;
    }
    Ok(())
}
