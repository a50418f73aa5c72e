//! Recovers the replica from its log, and repairs a log that is damaged.
//!
//! Every sync ends with a frame that holds the replica's summary ([`model::Process::summary`]).
//! That frame begins with an empty list of records, so normal recovery skips it.

use std::sync::mpsc::Sender;

use model::order::Order;
use serde::Serialize;
use store::{Command, Machine, Replica};

use crate::config::Config;
use crate::event::NodeEvent;
use crate::event_loop::{encode, one_per_frame};
use crate::log::{DamagedLog, Identity, Log, LogError};
use crate::replay::replay;

/// An empty list in the format of the log.
const NO_RECORDS: &[u8] = &[0];

/// Appends the payload of a frame that holds a summary.
pub fn encode_summary(summary: &[impl Serialize], buffer: &mut Vec<u8>) {
    buffer.extend_from_slice(NO_RECORDS);
    encode(summary, buffer);
}

/// Opens the log, and returns it with the replica that it recovers. `order` must be new.
///
/// # Errors
/// Fails if the log cannot be opened, or is damaged beyond repair.
pub fn recover<M: Machine, O: Order<Command = Command<M::Command>>>(
    order: O,
    config: &Config,
    events: &Sender<NodeEvent>,
) -> Result<(Replica<O, M>, Log), LogError> {
    let identity = Identity { cluster: config.cluster, node: config.me.0, order: config.order };
    let open = |replica: &mut _| Log::open(&config.data, identity, |frame| replay(replica, frame));
    let empty = Replica::new(config.me, config.founders(), order);
    let mut replica = empty.clone();
    let (mut log, opened) = match open(&mut replica) {
        Ok(opened) => opened,
        Err(error) => {
            let Some(file) = error.damaged_file().map(ToOwned::to_owned) else { return Err(error) };
            let Some(damaged) = DamagedLog::open(&config.data, identity)? else {
                return Err(error);
            };
            if file.extension().is_some_and(|kind| kind == "checkpoint") {
                replica = empty.clone(); // A partial checkpoint is unusable.
            }
            let summary = damaged.last_frame().strip_prefix(NO_RECORDS);
            if summary.is_none_or(|summary| replay(&mut replica, summary).is_err()) {
                return Err(error);
            }
            let replaced = damaged.replace(one_per_frame(replica.checkpoint().records()));
            let kept = replaced.map_err(|cause| {
                tracing::warn!(event = "repairing", "cannot repair the log: {cause}");
                error
            })?;
            // The receiver may be gone; ignore the error.
            let _ = events.send(NodeEvent::Repairing { file, kept });
            replica = empty;
            open(&mut replica)?
        }
    };
    if let Some(gate) = &config.disk_gate {
        log.set_gate(gate.clone());
    }
    let _ = events.send(NodeEvent::Recovered(opened));
    Ok((replica, log))
}
