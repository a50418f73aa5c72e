//! Keeps strangers from posing as members where clients must log in, but the nodes have neither a
//! token nor certificates. The members then prove the secret of the logins to each other.
//!
//! A rightful member may be unable to: it has switched to a token, or its copy of the file differs
//! while an operator replaces the copies one by one. So a node admits callers without a proof while
//! it knows of such a member. It does not believe a caller about that. It learns it on its own
//! connection to the address that the cluster lists for the member.
//!
//! A stranger who listens at the address of a stopped member could thus open the port. So a system
//! whose members always share the secret *seals* the port, once all of them have proven it.
//!
//! Workers prove nothing: a node has no lasting connection to them, on which it could learn what
//! they can do.

use model::NodeId;

use super::Peers;
use super::access::{Access, Fingerprint};
use super::format::CloseReason;
use super::inbound::InboundConnection;
use super::outbound::PeerSecret;
use super::proof::NO_SECRET;
use crate::{atomic_file, private};

/// The state of the logins at the last look.
#[derive(Debug, Default)]
pub(super) struct LoginState {
    secret: Option<Fingerprint>,
    /// The member for whose sake the port was open.
    open_for: Option<NodeId>,
    is_sealed: bool,
    mark: Mark,
}

/// The state of the file that keeps the seal over a restart.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Mark {
    #[default]
    Missing,
    /// The node has logged that it cannot create it.
    Failing,
    Saved,
}

impl LoginState {
    pub fn new(access: &Access) -> LoginState {
        LoginState {
            secret: access.login_fingerprint(),
            open_for: None,
            is_sealed: access.is_sealed(),
            mark: if access.is_sealed() { Mark::Saved } else { Mark::Missing },
        }
    }
}

impl Peers {
    /// Returns whether this node and a peer prove the secret of the logins to each other.
    pub(super) fn proves_logins_to(&self, peer: NodeId) -> bool {
        // Sealed members need the proof until they have certificates too.
        let is_switching = self.access.login_mark.is_some() && self.access.allows_no_tls;
        (self.relies_on_logins() || is_switching) && !self.is_on_demand(peer)
    }

    /// Returns whether every member has to prove the secret of the logins now.
    pub(super) fn demands_logins(&self) -> bool {
        self.relies_on_logins() && self.member_without_secret().is_none()
    }

    /// Returns whether this node refuses to talk to a member that does not prove the secret.
    pub(super) fn is_sealed(&self) -> bool {
        // In the last round of a switch to certificates, those that have finished prove no secret.
        self.logins.is_sealed && self.relies_on_logins() && !self.access.allows_no_tls
    }

    /// Ends the connections whose handshakes are out of date, and logs when the port opens.
    pub(super) fn review_logins(&mut self) {
        if !self.relies_on_logins() {
            return;
        }
        self.seal_if_proven();
        self.save_seal();
        let open_for = self.member_without_secret();
        if std::mem::replace(&mut self.logins.open_for, open_for) != open_for {
            log_change(open_for);
        }
        if open_for.is_none() {
            // These lead to callers that the open port has admitted, and that no list has.
            let is_listed = |peer| self.routes.iter().any(|(listed, _)| *listed == peer);
            self.outbound.retain(|it| !it.secret.is_lacking() || is_listed(it.peer));
            return self.close_unproven();
        }
        // After a change of this node's copy, the handshakes that have failed may succeed.
        let secret = self.access.login_fingerprint();
        let has_changed = std::mem::replace(&mut self.logins.secret, secret) != secret;
        if has_changed {
            self.close_unproven();
        }
        let reason = CloseReason::Io("a file of logins has changed".into());
        for index in 0..self.outbound.len() {
            let connection = &mut self.outbound[index];
            if connection.secret != PeerSecret::Other {
                continue;
            }
            if std::mem::take(&mut connection.was_denied) {
                // The peer refuses this node until a new handshake of its own has failed.
                let peer = Some(connection.peer);
                let is_stale = |caller: &InboundConnection| caller.peer == peer && caller.is_proven;
                let stale = self.inbound.iter().position(|it| it.as_ref().is_some_and(is_stale));
                if let Some(stale) = stale {
                    self.close(stale, reason.clone());
                }
            } else if has_changed {
                self.disconnect(index, reason.clone());
            }
        }
    }

    fn seal_if_proven(&mut self) {
        let has_proven = |peer: NodeId| {
            let mut own = self.outbound.iter().filter(|it| it.peer == peer);
            own.any(|it| it.is_connected() && it.secret == PeerSecret::Same)
        };
        let are_all_proven = self.routes.iter().all(|(peer, _)| has_proven(*peer));
        let may_seal = self.access.login_mark.is_some() && !self.routes.is_empty();
        if self.logins.is_sealed || !may_seal || !are_all_proven {
            return;
        }
        self.logins.is_sealed = true;
        let is_sealed = self.is_sealed();
        self.outbound.iter_mut().for_each(|it| it.requires_logins = is_sealed && it.proves_logins);
    }

    /// Creates the mark: one sync in the life of a data folder. The next look repeats a failure.
    fn save_seal(&mut self) {
        let Some(mark) = &self.access.login_mark else { return };
        if !self.logins.is_sealed || self.logins.mark == Mark::Saved {
            return;
        }
        match private::create(mark).and_then(|_| atomic_file::sync_name(mark)) {
            Ok(()) => self.logins.mark = Mark::Saved,
            Err(error) if self.logins.mark == Mark::Missing => {
                tracing::warn!(event = "peer-port", "cannot create {}: {error}", mark.display());
                self.logins.mark = Mark::Failing;
            }
            Err(_) => {}
        }
    }

    fn relies_on_logins(&self) -> bool {
        let has_certificates =
            self.credentials.as_ref().is_some_and(|it| it.requires_certificates());
        self.access.login_secret.is_some() && self.access.token.is_none() && !has_certificates
    }

    /// Returns a listed member that could not prove the secret when this node last reached it.
    fn member_without_secret(&self) -> Option<NodeId> {
        if self.is_sealed() {
            return None;
        }
        let lacking = self.outbound.iter().filter(|connection| connection.secret.is_lacking());
        let is_listed = |peer: &NodeId| self.routes.iter().any(|(listed, _)| listed == peer);
        lacking.map(|connection| connection.peer).find(is_listed)
    }

    fn close_unproven(&mut self) {
        for index in 0..self.inbound.len() {
            if let Some(InboundConnection { peer: Some(peer), is_proven: false, .. }) =
                self.inbound[index]
                && self.proves_logins_to(peer)
            {
                self.close(index, CloseReason::Io(NO_SECRET.into()));
            }
        }
    }
}

fn log_change(open_for: Option<NodeId>) {
    match open_for {
        Some(member) => tracing::warn!(
            event = "peer-port",
            "{member} does not prove this node's file of logins, so anybody who reaches the peer \
             port can pose as a member. Make the files identical, or finish the switch to \
             --peer-token-file"
        ),
        None => tracing::info!(event = "peer-port", "members must prove the file of logins again"),
    }
}
