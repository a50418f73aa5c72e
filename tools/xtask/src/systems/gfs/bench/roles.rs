//! The cost of a chunkserver without a seat as its cluster grows: in real processes, and in the
//! core alone.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use super::Add;
use super::target::Target;
use crate::measure::{Contender, Round};
use crate::process::{Run, command};

const SEATED: usize = 3;
const PROCESSES: [usize; 4] = [6, 10, 30, 100];
const SIMULATED: [u16; 3] = [10, 100, 1000];

/// The files that each chunkserver writes. So each holds as many replicas in any cluster.
const FILES_PER_SERVER: usize = 2;

/// The time after the last write in which the leases end, and idle connections close.
const SETTLE_TIME: Duration = Duration::from_secs(25);

const MEASURED: Duration = Duration::from_secs(5);

pub fn measure(round: &Round, contender: &Contender, add: Add<'_>) -> Result<()> {
    for processes in PROCESSES {
        let point = format!("{processes} processes");
        if round.size.includes(&point) {
            measure_processes(contender, processes, &mut |figure, value| {
                add(&point, figure, value)
            })?;
        }
    }
    for workers in SIMULATED {
        let point = format!("{workers} simulated");
        if !round.size.includes(&point) {
            continue;
        }
        let output =
            command("cargo", &format!("bench -q -p gfs --bench gfs_roles -- {workers}")).read()?;
        for line in output.lines() {
            let (figure, value) = line.split_once(": ").context("a line has no figure")?;
            add(&point, figure, value.parse()?);
        }
    }
    Ok(())
}

fn measure_processes(
    contender: &Contender,
    processes: usize,
    add: &mut dyn FnMut(&str, f64),
) -> Result<()> {
    let count = processes - SEATED;
    let mut target = Target::with_workers(&contender.program, SEATED as u16, count as u16, None)?;
    for file in 0..FILES_PER_SERVER * processes {
        target.write(file, 1).and_then(|()| target.read(file, 1))?;
    }
    let mut sent_after = |time| {
        target.process.keep_running(time)?;
        let now = Instant::now();
        anyhow::Ok((now, target.metric(SEATED..processes, "synod_peer_sent_messages_total")?))
    };
    let ((began, before), (ended, after)) = (sent_after(SETTLE_TIME)?, sent_after(MEASURED)?);
    let rate = (after - before) / (ended - began).as_secs_f64();
    let each = |name| anyhow::Ok(target.metric(SEATED..processes, name)? / count as f64);
    add("messages/s from a chunkserver", rate / count as f64);
    add("MiB of a chunkserver", each("process_resident_memory_bytes")? / f64::from(1 << 20));
    add("open files of a chunkserver", each("process_open_fds")?);
    Ok(())
}
