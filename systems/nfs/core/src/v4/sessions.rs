//! Clients and sessions (RFC 8881 §2.4, §2.10).
//!
//! Every SEQUENCE renews a lease. A gateway passes one renewal in each interval on to GFS, which
//! adds that interval to the lease. So a client keeps its state for a whole lease after each call.

use alloc::format;
use alloc::vec::Vec;
use core::hash::Hasher;

use bytes::Bytes;
use gfs_names::inodes::Outcome;
use gfs_names::inodes::sharing::{self, Answer, Host, Limits, Request, SessionKey};

use super::callbacks::BackChannel;
use super::slots::{BACK_CHANNEL_BIT, MAX_CACHED};
use super::{Compound, Context, Step, Stepped, done, outcome};
use crate::exports::bits;
use crate::gateway::Effect;
use crate::ids::NOBODY;
use crate::requests::Plan;
use crate::results::Results;
use crate::settings::MAX_TRANSFER;
use crate::wire::v4::*;

/// The most that a session gets. Its slots are the calls that one connection can have in progress.
const MAX_LIMITS: Limits = Limits {
    slots: 32,
    operations: 64,
    request_bytes: MAX_TRANSFER + 4096,
    response_bytes: MAX_TRANSFER + 4096,
};

/// The least bytes of a request or a response, which a SEQUENCE needs.
const MIN_BYTES: u32 = 128;

/// The other channels that a BIND_CONN_TO_SESSION can ask for or get (§18.34.1).
const BACK_CHANNEL: u32 = 2;
const BOTH_CHANNELS: u32 = 3;
const FORE_OR_BOTH: u32 = 3;
const BACK_OR_BOTH: u32 = 7;

/// The flags that a client may set in EXCHANGE_ID (§18.35.1).
const CLIENT_FLAGS: u32 = UPDATES_CLIENT | 0x0007_0107;

impl Compound {
    pub(super) fn exchange_id(&self, it: &ExchangeIdArguments, cx: &mut Context<'_>) -> Stepped {
        if it.flags & !CLIENT_FLAGS != 0 || !matches!(it.protection, Protection::Case0(_)) {
            return Err(Status::Invalid);
        }
        let host = Host { address: bits(self.client.ip()), name: it.name.clone() };
        let lease = cx.settings.lease.as_millis().try_into().unwrap_or(u32::MAX);
        let is_update = it.flags & UPDATES_CLIENT != 0;
        let (boot, uid) = (it.boot, self.uid());
        self.share(Request::IdentifyAs { host, boot, lease, is_update, uid }, cx)
    }

    pub(super) fn create_session(
        &self,
        it: &CreateSessionArguments,
        cx: &mut Context<'_>,
    ) -> Stepped {
        let Channel { request_bytes, response_bytes, operations, slots, .. } = it.fore;
        if request_bytes.min(response_bytes) < MIN_BYTES || operations.min(slots) == 0 {
            return Err(Status::TooSmall);
        }
        let limits = Limits {
            slots: slots.min(MAX_LIMITS.slots),
            operations: operations.min(MAX_LIMITS.operations),
            request_bytes: request_bytes.min(MAX_LIMITS.request_bytes),
            response_bytes: response_bytes.min(MAX_LIMITS.response_bytes),
        };
        let session = sharing::SessionId { client: it.client, number: it.sequence };
        let mark = if self.back_channel(it).is_some() { BACK_CHANNEL_BIT } else { 0 };
        let secret = secret(session, cx) & !BACK_CHANNEL_BIT | mark;
        let (uid, gateway) = (self.uid(), cx.gateway);
        self.share(Request::CreateSessionAs { id: session, limits, uid, secret, gateway }, cx)
    }

    /// Checks that a session exists. Any connection may use its fore channel.
    pub(super) fn bind(&self, it: &Binding, cx: &mut Context<'_>) -> Stepped {
        if !matches!(it.channels, FORE_CHANNEL | BACK_CHANNEL | FORE_OR_BOTH | BACK_OR_BOTH) {
            return Err(Status::Invalid);
        }
        self.renew(it.session.into(), cx)
    }

    pub(super) fn sequence(&mut self, it: &SequenceArguments, cx: &mut Context<'_>) -> Stepped {
        // Any host can name a session, and its sequence number would refuse those of the owner.
        self.check_host(cx)?;
        if cx.sessions.needs_renewal(it, cx.now) {
            return self.renew(it.session.into(), cx);
        }
        self.take_slot(it, cx)
    }

    pub(super) fn destroy_session(&self, session: SessionId, cx: &mut Context<'_>) -> Stepped {
        let key = SessionKey::from(session);
        // §18.37.3: no operation may follow the end of its own session.
        let is_last = self.results.len() + 1 == self.head.count as usize;
        if !is_last && self.slot.as_ref().is_some_and(|slot| slot.key == key) {
            return Err(Status::NotOnlyOperation);
        }
        self.share(Request::EndSession(key), cx)
    }

    pub(super) fn destroy_client(&self, client: u64, cx: &mut Context<'_>) -> Stepped {
        self.check_host(cx)?;
        if cx.deferrals.has_opens(client) {
            return Err(Status::ClientBusy);
        }
        self.share(Request::DestroyClient(client), cx)
    }

    pub(super) fn complete_reclaim(&self, is_partial: bool, cx: &mut Context<'_>) -> Stepped {
        if is_partial {
            return self.cursor().and_then(|_| done(&()));
        }
        self.share(Request::CompleteReclaim(self.client_id()), cx)
    }

    pub(super) fn conclude_session(
        &mut self,
        operation: &Operation,
        results: &Results<'_>,
        cx: &mut Context<'_>,
    ) -> Stepped {
        let Outcome::Shared(answer) = outcome(results)? else { return Err(Status::ServerFault) };
        match (operation, answer) {
            (Operation::ExchangeId(_), &Answer::Client { next, is_confirmed, volume }) => {
                // All gateways of a file system are one server (§2.10.4, §2.10.5).
                let server = Bytes::from(format!("synod-{volume:016x}"));
                done(&ExchangedId {
                    client: next.client,
                    sequence: next.number,
                    flags: HAS_NO_PNFS | if is_confirmed { IS_CONFIRMED } else { 0 },
                    protection: 0,
                    server_minor_id: 0,
                    server_major_id: server.clone(),
                    server_scope: server,
                    implementation: Vec::new(),
                })
            }
            (Operation::CreateSession(it), Answer::Resumed(resumed)) => {
                let created = created(it, resumed.secret, resumed.limits);
                if let Some(channel) = self.back_channel(it) {
                    cx.callbacks.connect(created.session, channel, cx.now);
                }
                done(&created)
            }
            (Operation::BindConnToSession(it), _) => self.conclude_binding(it, cx),
            (Operation::DestroySession(session), _) => {
                cx.sessions.forget((*session).into());
                cx.callbacks.forget(*session, cx.now);
                done(&())
            }
            (Operation::Sequence(it), &Answer::Resumed(resumed)) => {
                cx.sessions.note(resumed, self.arrived, cx.settings.max_entries);
                self.take_slot(it, cx)
            }
            _ => Err(Status::ServerFault),
        }
    }

    /// Moves the callbacks of a session to this connection. If the gateway cannot call the session,
    /// a client that waits for a lock learns that from its SEQUENCE.
    fn conclude_binding(&self, it: &Binding, cx: &mut Context<'_>) -> Stepped {
        let is_bound =
            it.channels != FORE_CHANNEL && cx.callbacks.bind(it.session, self.client, cx.now);
        let channels = match it.channels {
            FORE_OR_BOTH if !is_bound => FORE_CHANNEL,
            FORE_OR_BOTH | BACK_OR_BOTH => BOTH_CHANNELS,
            only => only,
        };
        done(&Binding { session: it.session, channels, uses_rdma: false })
    }

    fn renew(&self, key: SessionKey, cx: &mut Context<'_>) -> Stepped {
        self.share(Request::Resume(key, cx.gateway), cx)
    }

    fn back_channel(&self, it: &CreateSessionArguments) -> Option<BackChannel> {
        BackChannel::new(it, self.client, self.head.minor_version)
    }

    fn uid(&self) -> u32 {
        self.user.as_ref().map_or(NOBODY, |user| user.uid)
    }

    /// Returns the client of the session.
    pub(super) fn client_id(&self) -> u64 {
        self.slot.as_ref().expect("`decode` admits the operation only in a session.").session.client
    }

    /// Makes a request that is about no file. A host that no export lists gets no state in GFS.
    pub(super) fn share(&self, request: Request, cx: &mut Context<'_>) -> Stepped {
        self.check_host(cx)?;
        Ok(Step::Ask(Plan::without_file(self.request_id(), request)))
    }

    fn check_host(&self, cx: &mut Context<'_>) -> Result<(), Status> {
        if let Err(why) = cx.settings.exports.check_client(self.client) {
            cx.effects.push(Effect::Warn(format!("{} may not mount: {why}", self.client)));
            return Err(Status::Denied);
        }
        Ok(())
    }
}

/// Returns the secret of a new session. SipHash is a pseudorandom function, so no secret tells
/// anything about another.
#[allow(deprecated)] // The hasher that replaces it takes no key, and needs `std`.
fn secret(session: sharing::SessionId, cx: &Context<'_>) -> u64 {
    let [first, second] = cx.settings.session_key;
    let mut hasher = core::hash::SipHasher::new_with_keys(first, second);
    hasher.write(&session.address().to_be_bytes());
    hasher.finish()
}

fn created(it: &CreateSessionArguments, secret: u64, limits: Limits) -> CreatedSession {
    let Limits { slots, operations, request_bytes, response_bytes } = limits;
    let fore = Channel {
        padding: 0,
        request_bytes,
        response_bytes,
        cached_bytes: it.fore.cached_bytes.min(response_bytes).min(MAX_CACHED),
        operations,
        slots,
        rdma_depth: Vec::new(),
    };
    let session = SessionId::with_secret(it.client, secret);
    let back = Channel { padding: 0, rdma_depth: Vec::new(), ..it.back };
    let flags = if secret & BACK_CHANNEL_BIT == 0 { 0 } else { HAS_BACK_CHANNEL };
    CreatedSession { session, sequence: it.sequence, flags, fore, back }
}
