//! The clients of `chaos`, and what they check.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use dapper::{TraceId, draft};
use model::Random;
use tokio::time::{sleep, timeout};

use super::Stop;
use super::nodes::{DISK_MIB, PATIENCE};
use crate::cli::read::items;
use crate::cli::shop::{self, Order, TRACE};
use crate::remote::Remote;
use crate::units::now;

/// The bytes that any collector must keep. Three segments of 256 KiB allow for a deletion, a
/// commit, and the writes of exports that a client had given up before.
const KEPT_BYTES: u64 = (DISK_MIB << 20) - (768 << 10);

/// The pause of a client between two traces, and before a retry.
const PAUSE: Duration = Duration::from_millis(20);

pub struct Workload {
    remotes: Vec<Remote>,
    /// The bytes of all exports so far. A block is smaller than its export.
    sent: Cell<u64>,
    /// The acknowledged traces that no collector may have deleted, each with `sent` at its start.
    kept: RefCell<VecDeque<(TraceId, u64)>>,
    traces: Cell<u64>,
    reads: Cell<u64>,
}

impl Workload {
    pub fn new(remotes: Vec<Remote>) -> Workload {
        let (sent, kept, traces, reads) = Default::default();
        Workload { remotes, sent, kept, traces, reads }
    }

    /// Returns the numbers of acknowledged traces and of checked reads.
    pub fn counts(&self) -> (u64, u64) {
        (self.traces.get(), self.reads.get())
    }

    /// Exports traces forever. Each service sends its spans to any collector.
    pub async fn export(&self, mut random: Random) -> Result<(), Stop> {
        loop {
            let (order, began) = ([Order::draw(&mut random, now(), 512)], self.sent.get());
            for service in 0..TRACE.len() / 2 {
                let export = Bytes::from(shop::export(&order, service, draft::export));
                loop {
                    self.sent.update(|sent| sent + export.len() as u64);
                    match self.any(&mut random).export(export.clone()).await {
                        Ok(()) => break,
                        Err(_) => sleep(PAUSE).await,
                    }
                }
            }
            self.traces.update(|traces| traces + 1);
            self.kept.borrow_mut().push_back((TraceId(order[0].id), began));
            self.kept.borrow_mut().retain(|(_, began)| self.is_kept(*began));
            sleep(PAUSE).await;
        }
    }

    /// Reads random traces forever.
    pub async fn read(&self, mut random: Random) -> Result<(), Stop> {
        loop {
            let at = random.below(self.kept.borrow().len().max(1) as u64) as usize;
            let trace = self.kept.borrow().get(at).copied();
            if let Some(trace) = trace {
                self.check(self.any(&mut random), trace).await?;
            }
            sleep(PAUSE).await;
        }
    }

    /// Waits until a further trace is acknowledged.
    pub async fn wait_for_progress(&self) -> Result<(), Stop> {
        let before = self.traces.get();
        let progress = async {
            while self.traces.get() == before {
                sleep(PAUSE).await;
            }
        };
        let why = "no trace is acknowledged after the faults have ended";
        timeout(PATIENCE, progress).await.map_err(|_| Stop::Violation(why.into()))
    }

    /// Reads every trace that must be kept. No fault may be left.
    pub async fn read_all(&self) -> Result<(), Stop> {
        for (trace, remote) in self.kept.take().into_iter().zip(self.remotes.iter().cycle()) {
            let remote = Remote { timeout: PATIENCE, ..remote.clone() };
            let read = async {
                while !self.check(&remote, trace).await? {
                    sleep(PAUSE).await;
                }
                Ok::<(), Stop>(())
            };
            let why = || format!("{} cannot be read after the faults have ended", trace.0);
            timeout(PATIENCE, read).await.map_err(|_| Stop::Violation(why()))??;
        }
        Ok(())
    }

    /// Reads a trace, and returns whether all collectors have answered.
    async fn check(&self, remote: &Remote, (id, began): (TraceId, u64)) -> Result<bool, Stop> {
        let (spans, warnings) = match remote.json(&format!("/api/traces/{id}")).await {
            Ok(json) => (items(&json["spans"]).count(), json["warnings"].to_string()),
            Err(why) if why.contains("No collector has") => (0, why),
            Err(_) => return Ok(false),
        };
        let is_complete = !warnings.contains("are missing:");
        let is_due = is_complete && self.is_kept(began);
        if spans > TRACE.len() || warnings.contains("damaged") || is_due && spans < TRACE.len() {
            return Err(Stop::Violation(format!("{id} has {spans} of 10 spans; {warnings}")));
        }
        self.reads.update(|reads| reads + u64::from(is_due));
        Ok(is_complete)
    }

    fn is_kept(&self, began: u64) -> bool {
        self.sent.get() - began < KEPT_BYTES
    }

    fn any(&self, random: &mut Random) -> &Remote {
        &self.remotes[random.below(self.remotes.len() as u64) as usize]
    }
}
