//! The change of the master key, while the realm serves. Every member must hold both keys.
//!
//! One write makes the new key the realm's, so that no later write can use the old one. The records
//! are then encrypted anew, a page at a time. That of [`ROOT`] comes last: a node that can read it
//! with the new key needs no other. Any number of nodes may do this at once, and stop at any step.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use replica::Operation;

use super::{Kdc, out_of_order};
use crate::MasterKey;
use crate::account::Record;
use crate::crypto::Entropy;
use crate::database::{Command, Outcome, Query, Realm, Reply, Stamp, Update, Write};
use crate::principal::{Principal, ROOT};

/// One node's part in a change to its [next master key](Kdc::set_next_master_key).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Rotation {
    /// The last name of the pages that are done. It is `None` after the last page.
    done: Option<String>,
    /// The last name of the page whose write is in flight.
    writing: Option<String>,
    entropy: Entropy,
}

type Next = Option<Operation<Command, Query>>;

impl Rotation {
    /// Returns a rotation that has done nothing.
    pub fn new(entropy: Entropy) -> Rotation {
        Rotation { done: Some(String::new()), writing: None, entropy }
    }

    /// Returns the first operation, and the one after an operation that has got no reply.
    pub fn resume(&mut self) -> Operation<Command, Query> {
        self.writing = None;
        Operation::Read(Query::Snapshot(Vec::from([ROOT.into()])))
    }

    /// Takes a reply. Returns the next operation, or `None` once no record needs the old key.
    ///
    /// # Errors
    /// Returns why the change cannot go on.
    pub fn advance(&mut self, kdc: &Kdc, reply: Reply) -> Result<Next, String> {
        match reply {
            Reply::Snapshot(realm, root) => {
                let root = root.into_iter().flatten().next().ok_or_else(|| unreadable(ROOT))?;
                self.proceed(kdc, &realm, &root)
            }
            Reply::Page(page) => self.encrypt_page(kdc, page),
            Reply::Outcome(outcome, _) => {
                if outcome == Outcome::Done && self.writing.is_some() {
                    self.done = self.writing.take();
                }
                Ok(Some(self.resume()))
            }
            _ => Err(out_of_order().text),
        }
    }

    fn proceed(&mut self, kdc: &Kdc, realm: &Realm, root: &Principal) -> Result<Next, String> {
        let next = next_key(kdc);
        let mut write = Write { key_check: realm.key_check, ..Write::default() };
        if realm.format < 3 {
            return Err("the database does not have format 3 yet".into());
        } else if realm.key_check != next.check() {
            // A change that undoes an unfinished one would otherwise look complete at once.
            let marked =
                kdc.master_of(realm).and_then(|it| kdc.reseal(root, it, &mut self.entropy));
            write.conditions.push((ROOT.into(), Some(Stamp::of(root))));
            write.updates.push((ROOT.into(), Update::Amend(marked.map_err(|it| it.text)?)));
            write.next_key_check = Some(next.check());
        } else if next.can_open(root) {
            return Ok(None);
        } else if let Some(after) = &self.done {
            return Ok(Some(Operation::Read(Query::List(after.clone()))));
        } else {
            let mut record = Record::new(0);
            record.principal = Principal { version: root.version.wrapping_add(1), ..root.clone() };
            record.keys.push(next.root_key());
            let sealed = next.seal_record(ROOT, &record, &mut self.entropy);
            write.conditions.push((ROOT.into(), Some(Stamp::of(root))));
            write.updates.push((ROOT.into(), Update::Replace(sealed)));
        }
        Ok(Some(Operation::Update(Command::Write(write))))
    }

    fn encrypt_page(&mut self, kdc: &Kdc, page: Vec<(String, Principal)>) -> Result<Next, String> {
        let next = next_key(kdc);
        let last = page.last().map(|(name, _)| name.clone());
        let mut write = Write { key_check: next.check(), ..Write::default() };
        for (name, old) in page.into_iter().filter(|it| it.0 != ROOT && !next.can_open(&it.1)) {
            let new = kdc.reseal(&old, next, &mut self.entropy).map_err(|_| unreadable(&name))?;
            write.conditions.push((name.clone(), Some(Stamp::of(&old))));
            write.updates.push((name, Update::Amend(new)));
        }
        if write.updates.is_empty() {
            self.done = last;
            return Ok(Some(self.resume()));
        }
        self.writing = last;
        Ok(Some(Operation::Update(Command::Write(write))))
    }
}

fn next_key(kdc: &Kdc) -> &MasterKey {
    kdc.masters.last().expect("A node has a master key.")
}

fn unreadable(name: &str) -> String {
    format!("neither master key decrypts the record of {name}")
}
