//! A client that runs one critical section at a time, and repeats a call at the next gateway.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use model::{NodeId, Out};

use super::interface::{Indication, Message, Request, Step, Style, Timer};
use super::reader::Reader;
use super::{LEASE, Mutant, Node, now};
use crate::lab::CELL;
use crate::lab::compound::{
    Replies, compound, create_session_with_callbacks, exchange_id, sequence,
};
use crate::lab::identity::{ROOT, handle};
use crate::lab::interface::cells;
use crate::lab::session::bytes;
use crate::wire::nlm;
use crate::wire::v4::{self, *};

/// The time after which it repeats a call.
const TIMEOUT: Duration = Duration::from_millis(300);

/// The time that it spends in a section after its calls.
const SECTION: Range<Duration> = Duration::from_millis(1)..Duration::from_millis(400);

/// The numbers of calls that one start has.
const CALLS_PER_START: u32 = 100_000;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Client {
    /// Its number among the clients.
    machine: u16,
    gateways: u16,
    /// The gateway that it calls, counted from 0.
    gateway: u16,
    starts: u32,
    /// The number of machines that have died in its place. The next one has another name.
    deaths: u32,
    xid: u32,
    request: Option<Request>,
    /// The call in flight, its arguments, and the time of its first transmission.
    call: Option<(Step, Bytes, Duration)>,
    session: Option<SessionId>,
    sequence: u32,
    /// The time until which it relies on its lease.
    promised: Duration,
    open: Option<StateId>,
    lock: Option<StateId>,
    counter: u64,
    is_inside: bool,
    /// Whether its lock was refused, and it has not asked again.
    is_waiting: bool,
    reader: Reader,
    /// The step that follows its reclaim.
    interrupted: Option<Step>,
    mutant: Option<Mutant>,
}

impl Client {
    pub fn new(gateways: u16, machine: u16, mutant: Option<Mutant>) -> Client {
        Client { machine, gateways, gateway: machine % gateways, mutant, ..Client::default() }
    }

    pub fn is_inside(&self) -> bool {
        self.is_inside
    }

    pub fn start(&mut self, starts: u32, out: &mut Out<Node>) {
        self.starts = starts;
        self.xid = starts * CALLS_PER_START;
        if starts > 1 {
            self.send(
                Step::Notify,
                bytes(&nlm::Restart { host: "host".into(), boot: starts }),
                out,
            );
        }
    }

    pub fn begin(&mut self, request: Request, out: &mut Out<Node>) {
        if self.request.is_some() || self.call.is_some() {
            return;
        }
        self.request = Some(request);
        self.reader = Reader::new(format!("f{}", request.id));
        out.indicate(Indication::Begun(request));
        match (request.style, self.session) {
            (Style::Monitored, _) => self.go(Step::NlmLock, out),
            (_, None) => self.go(Step::ExchangeId, out),
            (_, Some(_)) => self.go(self.first_step(), out),
        }
    }

    pub fn time_out(&mut self, timer: Timer, out: &mut Out<Node>) {
        if timer == Timer::Poll {
            return self.stop_waiting(out);
        }
        if timer == Timer::Retry {
            self.gateway = (self.gateway + 1) % self.gateways;
            return self.transmit(out);
        }
        self.is_inside = false;
        out.indicate(Indication::Leaving);
        match self.request.map(|request| request.style) {
            Some(Style::Monitored) => self.go(Step::NlmUnlock, out),
            Some(Style::Reading) => self.go(Step::ReadOwn, out),
            Some(Style::Leased) => self.go(Step::Unlock, out),
            _ => {
                self.deaths += 1;
                self.give_up(out);
            }
        }
    }

    /// Asks for its lock again, if it waits for one.
    pub fn stop_waiting(&mut self, out: &mut Out<Node>) {
        if std::mem::take(&mut self.is_waiting) {
            out.cancel(Timer::Poll);
            self.go(Step::Lock, out);
        }
    }

    pub fn take(&mut self, xid: u32, result: Bytes, out: &mut Out<Node>) {
        // The gateway still runs an earlier copy. Its answer or the timer comes next.
        let is_v4 = |step| !matches!(step, Step::Notify | Step::NlmLock | Step::NlmUnlock);
        if self.call.as_ref().is_some_and(|(step, ..)| is_v4(*step))
            && Replies::new(result.clone()).status == Status::Delay
        {
            return;
        }
        let Some((step, _, sent)) = self.call.take_if(|_| xid == self.xid) else { return };
        out.cancel(Timer::Retry);
        let failure = match step {
            Step::Notify => return,
            Step::NlmLock | Step::NlmUnlock => match self.take_nlm(step, result, out) {
                Ok(()) => return,
                Err(status) => format!("{step} returns {status:?}"),
            },
            _ => match self.take_v4(step, Replies::new(result), sent, out) {
                Ok(()) => return,
                Err(Status::BadSession | Status::Expired) if now(out) < self.promised => {
                    "the lease has ended before its time".into()
                }
                Err(Status::BadSession | Status::Expired) => return self.give_up(out),
                Err(Status::LockDenied) => {
                    self.is_waiting = true;
                    return out.set(Timer::Poll, TIMEOUT..TIMEOUT);
                }
                // A late EXCHANGE_ID of an earlier start has replaced this one.
                Err(Status::StaleClient) => return self.go(Step::ExchangeId, out),
                Err(status) => format!("{step} returns {status:?}"),
            },
        };
        out.indicate(Indication::Failed(failure));
    }

    fn take_nlm(
        &mut self,
        step: Step,
        result: Bytes,
        out: &mut Out<Node>,
    ) -> Result<(), nlm::Status> {
        let status =
            xdr::decode(result).map_or(nlm::Status::Failed, |it: nlm::LockResult| it.status);
        match (step, status) {
            (Step::NlmLock, nlm::Status::GracePeriod) => self.go(step, out),
            (Step::NlmLock, nlm::Status::Granted) => {
                self.is_inside = true;
                out.indicate(Indication::Entered);
                out.set(Timer::Pause, SECTION);
            }
            (_, nlm::Status::Granted) => {
                out.indicate(Indication::Kept);
                self.request = None;
            }
            _ => return Err(status),
        }
        Ok(())
    }

    fn take_v4(
        &mut self,
        step: Step,
        mut replies: Replies,
        sent: Duration,
        out: &mut Out<Node>,
    ) -> Result<(), Status> {
        let mut flags = 0;
        if !matches!(step, Step::ExchangeId | Step::CreateSession) {
            flags = replies.take::<Sequenced>()?.flags;
            // The lab's clocks drift by up to a tenth each.
            self.promised = sent + 3 * LEASE / 4;
            replies.take::<()>()?;
        }
        if step == Step::CompleteReclaim {
            let next = self.interrupted.take().unwrap_or(self.first_step());
            self.go_on(next, out);
            return Ok(());
        }
        if is_of_reader(step) {
            return self.take_own(step, replies, flags, out);
        }
        self.take_of_section(step, replies, out)
    }

    /// Continues a reader. It reclaims its open between two steps.
    fn take_own(
        &mut self,
        step: Step,
        mut replies: Replies,
        flags: u32,
        out: &mut Out<Node>,
    ) -> Result<(), Status> {
        // A gateway may still show the flag after another one has taken the last reclaim.
        if (step, replies.status) == (Step::Reclaim, Status::NoGrace) {
            let next = self.interrupted.take().expect("A reclaim interrupts a step.");
            self.go_on(next, out);
            return Ok(());
        }
        // A timeout alone rarely moves it while the gateway has its open.
        if step == Step::OpenOwn && out.choose(2) == 1 {
            self.gateway = (self.gateway + 1) % self.gateways;
        }
        match self.reader.take(step, &mut replies)? {
            None => {
                out.indicate(Indication::Kept);
                self.request = None;
            }
            Some(next) if flags & MUST_RECLAIM != 0 && step != Step::Reclaim => {
                self.interrupted = Some(next);
                let reclaims = self.reader.is_open() && self.mutant != Some(Mutant::NoReclaim);
                self.go(if reclaims { Step::Reclaim } else { Step::CompleteReclaim }, out);
            }
            Some(next) => self.go_on(next, out),
        }
        Ok(())
    }

    /// Makes the call of a step. A reader pauses before its read.
    fn go_on(&mut self, step: Step, out: &mut Out<Node>) {
        if step == Step::ReadOwn { out.set(Timer::Pause, SECTION) } else { self.go(step, out) }
    }

    fn first_step(&self) -> Step {
        let is_reading = self.request.is_some_and(|request| request.style == Style::Reading);
        if is_reading { Step::Create } else { Step::Open }
    }

    fn take_of_section(
        &mut self,
        step: Step,
        mut replies: Replies,
        out: &mut Out<Node>,
    ) -> Result<(), Status> {
        match step {
            Step::ExchangeId => {
                let ExchangedId { client, sequence, .. } = replies.take()?;
                self.send(
                    Step::CreateSession,
                    compound(&[create_session_with_callbacks(client, sequence)]),
                    out,
                );
            }
            Step::CreateSession => {
                self.session = Some(replies.take::<CreatedSession>()?.session);
                self.sequence = 0;
                self.go(Step::CompleteReclaim, out);
            }
            Step::Open => {
                self.open = Some(replies.take::<Opened>()?.state);
                self.go(Step::Lock, out);
            }
            Step::Lock => {
                self.lock = Some(replies.take()?);
                self.is_inside = true;
                out.indicate(Indication::Entered);
                self.go(Step::Read, out);
            }
            Step::Read => {
                self.counter =
                    cells(&replies.take::<Content>()?.data).first().copied().unwrap_or(0);
                out.indicate(Indication::Read(self.counter));
                match self.request {
                    Some(Request { lock, style: Style::Dying, .. }) if lock.is_exclusive => {
                        self.go(Step::Write, out);
                        self.call = None;
                        out.set(Timer::Pause, SECTION);
                    }
                    Some(request) if request.lock.is_exclusive => self.go(Step::Write, out),
                    _ => out.set(Timer::Pause, SECTION),
                }
            }
            Step::Write => {
                replies.take::<Written>()?;
                out.indicate(Indication::Wrote(self.counter + 1));
                out.set(Timer::Pause, SECTION);
            }
            Step::Unlock => {
                replies.take::<StateId>()?;
                out.indicate(Indication::Kept);
                self.go(Step::Close, out);
            }
            _ => {
                replies.take::<StateId>()?;
                self.request = None;
            }
        }
        Ok(())
    }

    fn give_up(&mut self, out: &mut Out<Node>) {
        out.indicate(Indication::Lost);
        self.request = None;
        self.session = None;
        self.interrupted = None;
        self.promised = Duration::ZERO;
        self.is_inside = false;
    }

    /// Makes the call of a step of the section.
    fn go(&mut self, step: Step, out: &mut Out<Node>) {
        let Request { lock, .. } = self.request.expect("Only a section has steps.");
        let (offset, length) = (lock.span.first, lock.span.last - lock.span.first + 1);
        let (file, is_exclusive) = (handle(ROOT + 1), lock.is_exclusive);
        // Each start has other processes.
        let (process, range) = (self.starts as i32, nlm::Range { offset, length });
        let owner = Bytes::new();
        let lock = nlm::Lock { host: "host".into(), file: file.clone(), owner, process, range };
        let (cookie, boot) = (Bytes::new(), self.starts);
        let arguments = match (step, self.session) {
            (Step::NlmLock, _) => {
                let (waits, reclaims) = (true, false);
                bytes(&nlm::LockArguments { cookie, waits, is_exclusive, lock, reclaims, boot })
            }
            (Step::NlmUnlock, _) => bytes(&nlm::UnlockArguments { cookie, lock }),
            (_, None) => compound(&[exchange_id(&format!("host{}", self.deaths), self.verifier())]),
            (_, Some(session)) => {
                self.sequence += 1;
                let operations = if is_of_reader(step) {
                    self.reader.operations(step)
                } else {
                    let last = self.operation(step, v4::Range { offset, length }, is_exclusive);
                    vec![Operation::Putfh(FileHandle { bytes: file }), last]
                };
                compound(&[vec![sequence(session, self.sequence)], operations].concat())
            }
        };
        self.send(step, arguments, out);
    }

    /// Returns the number of this start, which on Linux is its time in nanoseconds. The lab's hosts
    /// share their names. With the same verifier too, they would be one client (RFC 8881 §2.4).
    fn verifier(&self) -> u64 {
        u64::from(self.machine) << u32::BITS | u64::from(self.starts)
    }

    fn operation(&self, step: Step, range: v4::Range, is_exclusive: bool) -> Operation {
        let owner = Owner { client: 0, name: "process".into() };
        let kind = if is_exclusive { LockKind::ExclusiveWait } else { LockKind::SharedWait };
        let open = || self.open.expect("A section begins with an OPEN.");
        let state = || self.lock.expect("A LOCK comes first.");
        let (offset, unused) = (range.offset * u64::from(CELL), 0);
        match step {
            Step::Open => {
                let (creation, claim) = (None, Claim::ByHandle);
                Operation::Open(OpenArguments {
                    unused,
                    access: 3,
                    deny: 0,
                    owner,
                    creation,
                    claim,
                })
            }
            Step::Lock => {
                let locker =
                    Locker::True(NewLocker { unused, open: open(), also_unused: 0, owner });
                Operation::Lock(LockArguments { kind, reclaims: false, range, locker })
            }
            Step::CompleteReclaim => Operation::ReclaimComplete(false),
            Step::Read => Operation::Read(ReadArguments { state: state(), offset, count: CELL }),
            Step::Write => {
                let (stability, data) = (Stability::FileSync, bytes(&(self.counter + 1)));
                Operation::Write(WriteArguments { state: state(), offset, stability, data })
            }
            Step::Unlock => {
                Operation::Locku(UnlockArguments { kind, unused, state: state(), range })
            }
            _ => Operation::Close(CloseArguments { unused, state: open() }),
        }
    }

    fn send(&mut self, step: Step, arguments: Bytes, out: &mut Out<Node>) {
        self.xid += 1;
        self.call = Some((step, arguments, now(out)));
        self.transmit(out);
    }

    fn transmit(&self, out: &mut Out<Node>) {
        let Some((step, arguments, _)) = self.call.clone() else { return };
        out.set(Timer::Retry, TIMEOUT..TIMEOUT);
        out.send_durable(NodeId(1 + self.gateway), Message::Call(step, self.xid, arguments));
    }
}

fn is_of_reader(step: Step) -> bool {
    use Step::{CloseOwn, Create, OpenOwn, ReadOwn, Reclaim, Remove};
    matches!(step, Create | OpenOwn | Remove | Reclaim | ReadOwn | CloseOwn)
}
