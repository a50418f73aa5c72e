//! A realm as RFC 4120 and the manual describe it. It shares no code with the KDC.

use std::collections::BTreeMap;

use model::Named;

use super::interface::{
    Account, Action, Call, DELAY, EXPIRY, LIFE, RENEWABLE_LIFE, Secret, Status, Task, Ticket, Wish,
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
}

impl Default for Accounts {
    fn default() -> Accounts {
        let named = Account::ALL.iter().map(|&it| (it, Record::new(0, Secret::Usual))).collect();
        Accounts { named, renamed: BTreeMap::new() }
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

    /// Returns the id of the request that has added today's Alice.
    pub fn alice(&self) -> Option<u64> {
        self.named.get(&Account::Alice).map(|it| it.origin)
    }

    /// Returns the ticket that Alice gets, if any. A presented ticket comes with the
    /// [`alice`](Accounts::alice) who has fetched it.
    pub fn answer(
        &self,
        action: Action,
        presented: Option<(Ticket, u64)>,
        now: i64,
    ) -> Option<Ticket> {
        let alice = self.named.get(&Account::Alice).filter(|it| it.is_open(now))?;
        if let Action::Login { service, secret, wish } = action {
            if alice.is_locked || alice.key.0 != secret {
                return None;
            }
            return self.new_ticket(service, wish, now);
        }
        let (old, holder) = presented?;
        let issuer = self.named.get(&old.service)?;
        let is_previous = old.service == Account::Tickets && issuer.previous_key == Some(old.key);
        if holder != alice.origin || (old.key != issuer.key && !is_previous) || now >= old.end {
            return None;
        }
        let is_valid = !old.is_invalid && old.start <= now + MAX_SKEW;
        if !matches!(action, Action::Ask { .. }) && !issuer.is_open(now) {
            return None;
        }
        match action {
            // RFC 4120, 2.2 and 2.4.
            Action::Validate { .. } if old.is_invalid && old.start <= now => {
                Some(Ticket { key: issuer.key, is_invalid: false, ..old })
            }
            // RFC 4120, 2.3 and 3.3.3.
            Action::Renew { .. } if is_valid => {
                let end = old.renew_until?.min(now + old.end - old.start);
                (now < end).then_some(Ticket { key: issuer.key, start: now, end, ..old })
            }
            Action::Ask { wish, .. } if is_valid => {
                let new = self.new_ticket(Account::Web, wish, now)?;
                let end = new.end.min(old.end);
                let renew_until = new.renew_until.min(old.renew_until);
                (new.start < end).then_some(Ticket { end, renew_until, ..new })
            }
            _ => None,
        }
    }

    /// Returns the longest ticket that the policy allows.
    fn new_ticket(&self, service: Account, wish: Wish, now: i64) -> Option<Ticket> {
        let start = if wish.is_postdated { now + DELAY } else { now };
        Some(Ticket {
            service,
            key: self.named.get(&service).filter(|it| it.is_open(now))?.key,
            start,
            end: start + LIFE,
            renew_until: wish.is_renewable.then_some(start + RENEWABLE_LIFE),
            is_invalid: wish.is_postdated,
        })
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
        }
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
