//! The life of a node of any system, from the moment at which it has its place.

use std::pin::Pin;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;

use node::{Error, Event};
use served::Exit;
use startup::PlacedNode;

use super::hold::HoldFlag;
use super::log::{Log, LogFlags, Outputs};
use super::stop::watch_for_stop;
use super::systemd::{Readiness, Systemd};
use super::{export, memory};
use crate::failure::Failure;

/// A future that ends when the node is asked to stop.
pub type StopRequest = Pin<Box<dyn Future<Output = ()>>>;

/// A node that is about to start, with what its flags say about its process.
pub struct Launch<'a> {
    /// The node.
    pub node: &'a PlacedNode,
    /// Whether it has `--force-new-cluster`. A copy may then go on beside its original.
    pub is_forced: bool,
    /// Whether it has members through which it can join again.
    pub can_rejoin: bool,
    /// Whether it is ready only while it knows a leader.
    pub needs_leader: bool,
    /// The collector of its spans.
    pub spans: Option<spans::Settings>,
    /// The form of its log.
    pub log: &'a LogFlags,
    /// The files of its log.
    pub outputs: Outputs,
    /// The settings that may be mistakes.
    pub warnings: Vec<String>,
    /// Whether it stops when standard input ends.
    pub with_parent: bool,
}

/// The way in which a node has ended.
pub enum End {
    /// It was asked to stop, or was removed. A service manager must not start it again.
    Stopped,
    /// It has lost its data. Its program finds a new place, and starts again.
    MustRejoin,
    /// It has failed.
    Failed(Error),
}

impl Launch<'_> {
    /// Runs the node. `serve` reports the node's events, and returns when the node has ended.
    ///
    /// # Errors
    /// Fails if the directory is the copy of a running node, or if the process cannot be set up.
    pub fn run(
        self,
        serve: impl FnOnce(Sender<Event>, StopRequest) -> Result<(), Error>,
    ) -> Result<End, Failure> {
        let Launch { node, needs_leader, with_parent, .. } = self;
        if !self.is_forced {
            node.check_is_no_copy().map_err(|error| Failure::new(error.to_string()))?;
        }
        let exporter = export::start(self.spans)?;
        let log = Log::start(node.place.node, self.log, self.outputs);
        HoldFlag { hold_upgrade: node.config.holds_upgrade }.log();
        for text in &self.warnings {
            tracing::warn!(event = "setting", "{text}");
        }

        let systemd = Systemd::from_environment(with_parent);
        let stop = stop_request(with_parent, systemd.clone())?;
        let (sender, events) = mpsc::channel();
        let served = thread::scope(|scope| {
            scope.spawn(move || report(&events, node, &systemd, needs_leader));
            serve(sender, stop)
        });

        let end = match served {
            Ok(()) => End::Stopped,
            Err(error @ Error::Exit(Exit::Removed)) => {
                tracing::warn!(event = "removed", "{error}");
                End::Stopped
            }
            Err(error) if self.can_rejoin && has_lost_data(&error) => {
                tracing::warn!("{error}. This node joins again as a new member");
                End::MustRejoin
            }
            Err(error) => End::Failed(error),
        };
        drop(exporter);
        log.finish();
        Ok(end)
    }
}

/// Returns the failure with this text for a node that has ended with an error. Its exit code tells
/// a service manager whether another start can help.
pub fn failure(error: &Error, text: String) -> Failure {
    // A second cluster may have been restored on purpose, so only an operator can give it up.
    let is_second = matches!(error, Error::Exit(Exit::FoundedTwice { .. }));
    if has_lost_data(error) || is_second { Failure::damaged(text) } else { Failure::new(text) }
}

/// Returns whether the node can only go on as a new member, which gets everything from the others.
fn has_lost_data(error: &Error) -> bool {
    matches!(error, Error::Exit(Exit::LostData { .. }))
        || matches!(error, Error::Log(log) if log.damaged_file().is_some())
}

fn stop_request(with_parent: bool, systemd: Systemd) -> Result<StopRequest, Failure> {
    let stop = watch_for_stop(with_parent)?;
    Ok(Box::pin(async move {
        // An error means that the sender was dropped, which also requests a stop.
        _ = stop.await;
        systemd.report_stopping();
    }))
}

/// Logs the events of the node until it stops, and returns free memory between them.
fn report(events: &Receiver<Event>, node: &PlacedNode, systemd: &Systemd, needs_leader: bool) {
    let mut readiness = Readiness::default();
    readiness.set_has_leader(!needs_leader);
    loop {
        let event = match events.recv_timeout(memory::RELEASE_INTERVAL) {
            Ok(event) => event,
            Err(RecvTimeoutError::Timeout) => {
                memory::release();
                continue;
            }
            Err(RecvTimeoutError::Disconnected) => return,
        };
        event.log();
        match event {
            Event::Recovered(_) => {
                // After a start that has failed, the next one must look for an original again.
                node.note_address();
                memory::use_small_pages();
            }
            Event::Ready => readiness.set_has_state(),
            Event::Leader { leader, .. } => readiness.set_has_leader(leader.is_some()),
            _ => {}
        }
        if readiness.becomes_ready()
            && let Err(error) = systemd.report_ready()
        {
            tracing::warn!("cannot tell systemd that this node is ready: {error}");
        }
    }
}
