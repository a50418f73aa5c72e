//! What a replica does for an order that waits longer for silent peers while they are connected.

use core::fmt::{self, Debug};
use core::hash::{Hash, Hasher};
use core::time::Duration;

use model::order::Order;
use model::{Moment, NodeId, NodeSet, Out};
use protocols_order::zab::Zab;

use super::{Command, Replica};
use crate::{Machine, seat};

/// The methods of such an order. They follow from its type, so they are no part of a state.
#[derive(Clone)]
pub(super) struct PatientOrder<O: Order> {
    note_connections: fn(&mut O, NodeSet, &mut Out<O>),
    working_time: fn(&O, Moment) -> Moment,
}

impl<M: Machine> Replica<Zab<Command<M::Command>>, M> {
    /// Calls [`Zab::tolerate_silence`].
    pub(crate) fn tolerate_silence(&mut self, sync_limit: Duration, init_limit: Duration) {
        self.order.tolerate_silence(sync_limit, init_limit);
        self.patient = Some(PatientOrder {
            note_connections: Zab::note_connections,
            working_time: Zab::working_time,
        });
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Returns the time by which things expire. It is that of the node, less the time for which
    /// the order has waited for a silent leader or quorum instead of electing.
    pub fn working_time(&self, now: Moment) -> Moment {
        self.patient.as_ref().map_or(now, |patient| (patient.working_time)(&self.order, now))
    }

    /// Notes to which members this node is connected, and tells the order if it depends on that.
    pub(crate) fn note_connections(&mut self, members: &[NodeId], out: &mut Out<Self>) {
        let seats: NodeSet = members.iter().map(|member| seat(*member)).collect();
        let is_back = |node: NodeId| seats.contains(node) && !self.connected.contains(node);
        // Lost updates that fill the window would block all others until the retry timer fires.
        if self.leadership.leader.is_some_and(|leader| leader != self.me && is_back(leader))
            && self.updates.fills(self.limits.forward_window())
            && !self.is_distrusting()
        {
            self.updates.resend_all();
        }
        self.connected = seats;
        if let Some(PatientOrder { note_connections, .. }) = self.patient {
            self.with_order(out, |order, out| note_connections(order, seats, out));
        }
    }
}

impl<O: Order> PartialEq for PatientOrder<O> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<O: Order> Eq for PatientOrder<O> {}

impl<O: Order> Hash for PatientOrder<O> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<O: Order> Debug for PatientOrder<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
