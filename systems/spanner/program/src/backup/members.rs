//! Makes a call at the first of several nodes that answers.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use commands::failure::Failure;
use commands::system::{Contact, Operator};
use node::Address;

use super::calls::{Call, Reply};
use super::facts::Facts;
use super::steps::Failed;
use super::{repeat, slices};
use crate::flags::Spanner;

/// The time after which the next endpoint gets a call too. A frozen node would take 10 s to fail.
const HEDGE_DELAY: Duration = Duration::from_secs(2);

/// Some members of a cluster.
pub struct Members {
    contacts: Vec<Arc<Contact>>,
    /// The place of the contact that has answered last.
    preferred: AtomicUsize,
}

impl Members {
    pub fn new(endpoints: &[Address], operator: &Operator) -> Result<Members, Failure> {
        assert!(!endpoints.is_empty(), "The flag has a default.");
        let contact = |it: &Address| operator.contact::<Spanner>(Some(it.clone())).map(Arc::new);
        let contacts = endpoints.iter().map(contact).collect::<Result<_, _>>()?;
        Ok(Members { contacts, preferred: AtomicUsize::new(0) })
    }

    /// Returns the first reply of any endpoint.
    pub fn call(&self, call: &Arc<Call>) -> Result<Reply, Failed> {
        let call = call.clone();
        self.ask(move |contact| slices::call(contact, &call))
    }

    /// Returns the facts that any endpoint knows.
    pub fn facts(&self) -> Result<Facts, Failed> {
        self.ask(slices::facts)
    }

    fn ask<T: Send + 'static>(
        &self,
        question: impl Fn(&Contact) -> Result<T, Failed> + Clone + Send + 'static,
    ) -> Result<T, Failed> {
        let (sender, results) = mpsc::channel();
        let count = self.contacts.len();
        let first = self.preferred.load(Ordering::Relaxed);
        let mut untried = (first..first + count).map(|place| place % count);
        let mut reasons = Vec::new();
        let mut is_final = false;
        while reasons.len() < count {
            if let Some(place) = untried.next() {
                let contact = self.contacts[place].clone();
                let question = question.clone();
                let sender = sender.clone();
                std::thread::spawn(move || _ = sender.send((place, question(&contact))));
            }
            let Ok((place, result)) = results.recv_timeout(HEDGE_DELAY) else { continue };
            is_final |= matches!(result, Err(Failed::ForGood(_)));
            match result {
                Ok(reply) => {
                    self.preferred.store(place, Ordering::Relaxed);
                    return Ok(reply);
                }
                Err(why) => reasons.push(format!("{}: {why}", self.contacts[place].address)),
            }
        }
        let why = reasons.join("; ");
        Err(if is_final { Failed::ForGood(why) } else { Failed::ForNow(why) })
    }

    /// Repeats a call for a while, because its failure would lose the work of earlier ones.
    pub fn insist(&self, call: Call) -> io::Result<Reply> {
        let call = Arc::new(call);
        repeat(|| self.call(&call))
    }
}
