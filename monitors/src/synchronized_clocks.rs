//! Physical clocks that are synchronized.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Moment, NodeId, NodeSet};

use super::Monitor;

/// The guarantees of clock synchronization (Cristian 1989; Gusella and Zatti 1989; RFC 5905).
///
/// Safety:
/// - *Accuracy*: at the moment of a reading, the common clock shows a time within the error of the
///   reading. If the common clock is no node's clock, one time satisfies all readings.
/// - *No creation*: a node returns a reading only if its client has requested one.
///
/// Liveness:
/// - *Termination*: every reading requested at a correct node is returned eventually.
/// - *Precision*: once faults have healed, the error of readings is eventually below a bound.
///
/// The common clock runs as fast as that of `n0`, and is ahead of it by an unknown time. Each
/// reading limits this time. So the monitor needs no clock that is right, only a view of that of
/// `n0`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SynchronizedClocks {
    /// For each adjustment of the common clock, the least and the greatest time by which it can be
    /// ahead of the clock of `n0`, in nanoseconds.
    ahead: BTreeMap<u64, (i64, i64)>,
    /// Whether the common clock is that of `n0`, which nobody adjusts.
    has_server: bool,
    /// What the clock of `n0` shows at the next indication, if that is known.
    reference: Option<Moment>,
    /// The number of readings that were requested at each node and not yet returned.
    requested: BTreeMap<NodeId, u32>,
    /// The bound of the errors after faults.
    precision: Duration,
    /// The error of the last reading of each node since faults have healed; `None` before.
    errors: Option<BTreeMap<NodeId, Duration>>,
}

/// The difference that is ignored. Simulated clocks are exact to a nanosecond for each change of
/// their rate.
const RESOLUTION: i64 = 1_000;

impl SynchronizedClocks {
    /// Creates a monitor for nodes that follow the clock of `n0`. After faults, errors are below
    /// `precision`.
    pub fn to_server(precision: Duration) -> SynchronizedClocks {
        let ahead = BTreeMap::from([(0, (0, 0))]);
        SynchronizedClocks {
            ahead,
            has_server: true,
            ..SynchronizedClocks::to_each_other(precision)
        }
    }

    /// Creates a monitor for nodes that adjust their clocks to each other.
    pub fn to_each_other(precision: Duration) -> SynchronizedClocks {
        SynchronizedClocks {
            ahead: BTreeMap::new(),
            has_server: false,
            reference: None,
            requested: BTreeMap::new(),
            precision,
            errors: None,
        }
    }
}

/// For protocols whose indications hold the time, its error, and how often the common clock had
/// been adjusted.
impl<Request, Indication> Monitor<Request, Indication> for SynchronizedClocks
where
    Indication: Clone + Into<(Moment, Duration, u64)>,
{
    fn requested(&mut self, node: NodeId, _: &Request) {
        *self.requested.entry(node).or_default() += 1;
    }

    fn clocks(&mut self, clocks: &dyn Fn(NodeId) -> Moment) {
        self.reference = Some(clocks(NodeId(0)));
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        match self.requested.get_mut(&node) {
            Some(requested) if *requested > 0 => *requested -= 1,
            _ => return Err(format!("{node} returns a reading that was not requested.")),
        }
        let (time, error, adjustment) = indication.clone().into();
        if self.has_server && adjustment > 0 {
            return Err(format!("{node} reads an adjusted clock instead of that of the server."));
        }
        if let Some(errors) = &mut self.errors {
            errors.insert(node, error);
        }
        // Each state of an exploration has a monitor, so it forgets the time.
        let Some(reference) = self.reference.take() else { return Ok(()) };
        let ahead = time.0.wrapping_sub(reference.0).cast_signed();
        let error = i64::try_from(error.as_nanos()).unwrap_or(i64::MAX).saturating_add(RESOLUTION);
        let (least, greatest) = (ahead.saturating_sub(error), ahead.saturating_add(error));
        let known = self.ahead.entry(adjustment).or_insert((i64::MIN, i64::MAX));
        if least > known.1 || greatest < known.0 {
            let distance = if least > known.1 { ahead - known.1 } else { known.0 - ahead };
            return Err(format!(
                "{node} reads {time} with an error of at most {:?}, but is wrong by {:?}.",
                Duration::from_nanos((error - RESOLUTION).unsigned_abs()),
                Duration::from_nanos(distance.unsigned_abs())
            ));
        }
        *known = (known.0.max(least), known.1.min(greatest));
        Ok(())
    }

    fn crashed(&mut self, node: NodeId) {
        self.requested.remove(&node);
    }

    fn healed(&mut self) {
        self.errors = Some(BTreeMap::new());
    }

    /// A reading that was requested during the faults may have a large error, and no better one
    /// follows.
    fn quiet(&mut self) {
        self.errors = None;
    }

    fn check_liveness(&self, correct: NodeSet) -> Result<(), String> {
        for node in correct.iter() {
            if self.requested.get(&node).is_some_and(|&requested| requested > 0) {
                return Err(format!("{node} has not returned a reading that was requested."));
            }
            let error = self.errors.as_ref().and_then(|errors| errors.get(&node));
            if let Some(error) = error.filter(|error| **error > self.precision) {
                return Err(format!(
                    "The last reading of {node} has an error of up to {error:?}, more than {:?}.",
                    self.precision
                ));
            }
        }
        Ok(())
    }
}
