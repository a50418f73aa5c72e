//! A realm as RFC 4120 and the manual describe it. It shares no code with the KDC.

use std::collections::BTreeMap;

use model::Named;

use super::interface::{
    Account, Action, Call, DELAY, EXPIRY, Holder, LIFE, PLAIN, RENEWABLE_LIFE, Secret, Status,
    Task, Ticket, Wish,
};
use crate::database::MAX_SKEW;

/// The accounts at one moment.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Accounts {
    named: BTreeMap<Account, Record>,
    /// The principals that have the other name of an account.
    renamed: BTreeMap<Account, Record>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Record {
    /// The id of the request that has added the account. A name that is added again is another one.
    origin: u64,
    /// The key and its version.
    key: (Secret, i64),
    previous_key: Option<(Secret, i64)>,
    is_locked: bool,
    status: Status,
    may_delegate: bool,
}

/// A ticket, with the circumstances of its issue that its service cannot see.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Issued {
    pub ticket: Ticket,
    /// The origin of its holder's account. Carol has none.
    origin: Option<u64>,
    /// Whether its service can use it to act for its holder.
    is_evidence: bool,
}

impl Default for Accounts {
    fn default() -> Accounts {
        let named = Account::ALL.iter().map(|&it| (it, Record::new(0, Secret::Usual))).collect();
        let mut accounts = Accounts { named, renamed: BTreeMap::new() };
        accounts.perform(0, Task::AllowDelegation(true), &mut None);
        accounts
    }
}

impl Accounts {
    /// Carries out the task with this id. Returns whether it succeeds.
    pub fn perform(&mut self, id: u64, task: Task, backup: &mut Option<Accounts>) -> bool {
        let is_serving = self.named[&Account::Tickets].is_open(0);
        match task {
            Task::Add(account, _) if self.named.contains_key(&account) => return false,
            Task::Add(account, secret) => _ = self.named.insert(account, Record::new(id, secret)),
            Task::SetKey(account, secret) => {
                let Some(record) = self.named.get_mut(&account) else { return false };
                record.previous_key = Some(record.key);
                record.key = (secret, record.key.1 + 1);
                record.is_locked = false;
            }
            Task::Remove(Account::Tickets) => return false,
            Task::Remove(account) => return self.named.remove(&account).is_some(),
            Task::Guess => match self.named.get_mut(&Account::Alice) {
                Some(alice) if !alice.is_locked && alice.is_open(0) && is_serving => {
                    alice.is_locked = true
                }
                _ => return false,
            },
            Task::Unlock => match self.named.get_mut(&Account::Alice) {
                Some(alice) => alice.is_locked = false,
                None => return false,
            },
            Task::Set(account, status) => match self.named.get_mut(&account) {
                Some(record) => record.status = status,
                None => return false,
            },
            Task::AllowDelegation(is_allowed) => match self.named.get_mut(&Account::Web) {
                Some(web) => web.may_delegate = is_allowed,
                None => return false,
            },
            Task::Backup => *backup = Some(self.clone()),
            Task::Restore => {
                let Some(saved) = backup else { return false };
                for (&account, &record) in &saved.named {
                    self.named.insert(account, Record { is_locked: false, ..record });
                }
                self.renamed.extend(&saved.renamed);
            }
            Task::Kadmin(account, call) => return self.call(id, account, call),
        }
        true
    }

    fn call(&mut self, id: u64, account: Account, call: Call) -> bool {
        match call {
            Call::Set(status) => self.perform(id, Task::Set(account, status), &mut None),
            Call::Delete => self.perform(id, Task::Remove(account), &mut None),
            Call::PurgeKeys => {
                let Some(record) = self.named.get_mut(&account) else { return false };
                record.previous_key = None;
                true
            }
            _ if account == Account::Tickets => false,
            Call::SetPassword(secret) => {
                self.perform(id, Task::SetKey(account, secret), &mut None)
                    && self.call(id, account, Call::PurgeKeys)
            }
            Call::RenameAway => rename(id, account, &mut self.named, &mut self.renamed),
            Call::RenameBack => rename(id, account, &mut self.renamed, &mut self.named),
        }
    }

    /// Returns the ticket that a client gets, if any. [`delegate`](Accounts::delegate) answers
    /// [`Action::Delegate`].
    pub fn answer(&self, action: Action, presented: Option<Issued>, now: i64) -> Option<Issued> {
        match action {
            Action::Login { service, secret, wish } => {
                let alice = self.open(Account::Alice, now)?;
                let is_proved = !alice.is_locked && alice.key.0 == secret;
                is_proved.then(|| self.new_ticket(Holder::Alice, service, wish, now))?
            }
            Action::ServiceLogin(secret) => {
                let is_proved = self.open(Account::Web, now)?.key.0 == secret;
                is_proved.then(|| self.new_ticket(Holder::Web, Account::Tickets, PLAIN, now))?
            }
            Action::Visit { secret, wish } => {
                // Two realms number the versions of their key independently.
                let trust = self.open(Account::Trust, now)?;
                let mut keys = [Some(trust.key), trust.previous_key].into_iter().flatten();
                let is_proved = keys.any(|(known, _)| known == secret);
                is_proved.then(|| self.new_ticket(Holder::Carol, Account::Web, wish, now))?
            }
            _ => self.exchange(action, presented?, now),
        }
    }

    /// Returns the ticket that [`Account::Web`] gets for its client, if any. A node learns the
    /// client's name from the service's record, so it reads the client in a `later` state.
    pub fn delegate(
        &self,
        later: &Accounts,
        own: Issued,
        evidence: Issued,
        now: i64,
    ) -> Option<Issued> {
        let web = self.named.get(&Account::Web)?;
        let may_ask = self.accepts(own, now) && own.ticket.has_begun(now) && web.may_delegate;
        let is_proof = evidence.is_evidence
            && evidence.ticket.has_begun(now)
            && web.has_had(evidence.ticket.key);
        if !may_ask || !is_proof || !later.admits_holder(evidence, now) {
            return None;
        }
        let mut new = later.new_ticket(evidence.ticket.holder, Account::Db, PLAIN, now)?;
        new.ticket.end = new.ticket.end.min(own.ticket.end).min(evidence.ticket.end);
        (now < new.ticket.end).then_some(new)
    }

    fn exchange(&self, action: Action, presented: Issued, now: i64) -> Option<Issued> {
        if !self.accepts(presented, now) {
            return None;
        }
        let old = presented.ticket;
        let ticket = match action {
            // RFC 4120, 2.2 and 2.4.
            Action::Validate { .. } if old.is_invalid && old.start <= now => {
                Ticket { key: self.open(old.service, now)?.key, is_invalid: false, ..old }
            }
            // RFC 4120, 2.3 and 3.3.3.
            Action::Renew { .. } if old.has_begun(now) => {
                let end = old.renew_until?.min(now + old.end - old.start);
                Ticket { key: self.open(old.service, now)?.key, start: now, end, ..old }
            }
            Action::Ask { wish, .. } if old.has_begun(now) => {
                let mut new = self.new_ticket(old.holder, Account::Web, wish, now)?;
                new.ticket.end = new.ticket.end.min(old.end);
                new.ticket.renew_until = new.ticket.renew_until.min(old.renew_until);
                return (new.ticket.start < new.ticket.end).then_some(new);
            }
            _ => return None,
        };
        // Its service could have forged the old ticket, so the new one is no evidence.
        (now < ticket.end).then_some(Issued { ticket, is_evidence: false, ..presented })
    }

    /// Returns whether a ticket's key is known, it has not ended, and its holder may get another.
    fn accepts(&self, presented: Issued, now: i64) -> bool {
        let Ticket { service, key, end, .. } = presented.ticket;
        let opens = |it: &Record| it.key == key || service == Account::Tickets && it.has_had(key);
        self.named.get(&service).is_some_and(opens)
            && now < end
            && self.admits_holder(presented, now)
    }

    fn admits_holder(&self, presented: Issued, now: i64) -> bool {
        let record = self.open(presented.ticket.holder.account(), now);
        record.is_some_and(|it| presented.origin.is_none_or(|origin| origin == it.origin))
    }

    fn open(&self, account: Account, now: i64) -> Option<&Record> {
        self.named.get(&account).filter(|it| it.is_open(now))
    }

    /// Returns the longest ticket that the policy allows.
    fn new_ticket(&self, holder: Holder, service: Account, wish: Wish, now: i64) -> Option<Issued> {
        let record = self.open(service, now)?;
        let start = if wish.is_postdated { now + DELAY } else { now };
        let ticket = Ticket {
            holder,
            service,
            key: record.key,
            start,
            end: start + LIFE,
            renew_until: wish.is_renewable.then_some(start + RENEWABLE_LIFE),
            is_invalid: wish.is_postdated,
        };
        if holder == Holder::Carol {
            return Some(Issued { ticket, origin: None, is_evidence: false });
        }
        let origin = Some(self.named.get(&holder.account())?.origin);
        Some(Issued { ticket, origin, is_evidence: record.may_delegate })
    }
}

impl Holder {
    /// Returns the account that decides whether it gets tickets.
    fn account(self) -> Account {
        match self {
            Holder::Alice => Account::Alice,
            Holder::Web => Account::Web,
            Holder::Carol => Account::Trust,
        }
    }
}

impl Ticket {
    fn has_begun(&self, now: i64) -> bool {
        !self.is_invalid && self.start <= now + MAX_SKEW
    }
}

impl Record {
    fn new(origin: u64, secret: Secret) -> Record {
        Record {
            origin,
            key: (secret, 1),
            previous_key: None,
            is_locked: false,
            status: Status::Open,
            may_delegate: false,
        }
    }

    fn has_had(&self, key: (Secret, i64)) -> bool {
        self.key == key || self.previous_key == Some(key)
    }

    fn is_open(&self, now: i64) -> bool {
        self.status == Status::Open || self.status == Status::Expiring && now < EXPIRY
    }
}

/// Moves a record, unless it is locked or the name is taken. It keeps its keys and its status, but
/// not its tickets.
fn rename(
    id: u64,
    account: Account,
    from: &mut BTreeMap<Account, Record>,
    to: &mut BTreeMap<Account, Record>,
) -> bool {
    let Some(&record) = from.get(&account) else { return false };
    if record.is_locked || to.contains_key(&account) {
        return false;
    }
    from.remove(&account);
    to.insert(account, Record { origin: id, ..record });
    true
}
