//! Finds the nodes that cannot run a plan, so that its job is refused before it starts.
//!
//! The master cannot tell: idle workers do not report to it, and those of earlier releases name no
//! version. So each node is asked.

use std::io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
use std::time::Duration;
use std::{io, thread};

use super::connection::Dialer;
use super::wire::Request;
use crate::plan::FIRST_FORMAT;

/// The time after which a node counts as stopped. The client waits 10 s for all of them.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The number of nodes that are asked at once.
const THREADS: usize = 64;

/// The number of nodes that a refusal names.
const NAMED: usize = 5;

/// Fails if one of these nodes runs, and does not confirm that it knows a format of plans.
pub fn check(dialer: &Dialer, addresses: &[String], format: u8) -> Result<(), String> {
    let share = addresses.len().div_ceil(THREADS).max(1);
    let find = |addresses: &[String]| {
        let mut outdated = addresses.to_vec();
        // A node that stops also closes its connection, but it accepts no second one.
        outdated.retain(|it| (0..2).all(|_| ask(dialer, it).is_ok_and(|known| known < format)));
        outdated
    };
    let outdated: Vec<String> = thread::scope(|scope| {
        let threads = Vec::from_iter(addresses.chunks(share).map(|it| scope.spawn(|| find(it))));
        threads.into_iter().flat_map(|it| it.join().expect("A question cannot panic.")).collect()
    });
    if outdated.is_empty() {
        return Ok(());
    }
    let more = if outdated.len() > NAMED { " and others" } else { "" };
    Err(format!(
        "the job needs plan format {format}, and an earlier release runs at {}{more}: upgrade all \
         nodes first, without --hold-upgrade",
        outdated[..outdated.len().min(NAMED)].join(", ")
    ))
}

/// Returns the latest format that a node is known to run.
fn ask(dialer: &Dialer, address: &str) -> io::Result<u8> {
    let (mut connection, _) = dialer.connect(address, TIMEOUT)?;
    connection.send(&Request::PlanFormat)?;
    connection.receive().or_else(|error| match error.kind() {
        UnexpectedEof | ConnectionReset | ConnectionAborted | BrokenPipe => Ok(FIRST_FORMAT),
        _ => Err(error),
    })
}
