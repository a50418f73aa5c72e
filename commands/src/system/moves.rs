//! Finds members that have restarted at other addresses. [`AddressBook`] makes the decisions.

use std::cell::RefCell;
use std::convert::Infallible;
use std::thread;
use std::time::Duration;

use node::peers::Question;
use node::{Config, Detours, Status};
use replica::{AddressBook, Member};
use served::Peer;
use startup::{LOCAL_TIMEOUT, PeerClient};
use tokio::sync::oneshot;

/// The beginning of the question and of its answer. JSON follows.
pub(super) const PREFIX: &[u8] = b"addresses ";

/// The pause between two rounds. Members at their listed addresses connect within half of it.
const INTERVAL: Duration = Duration::from_secs(1);

/// The search of a running node for its peers.
pub struct Moves<'a> {
    status: &'a Status,
    detours: &'a Detours,
    client: PeerClient,
    book: RefCell<AddressBook>,
}

impl<'a> Moves<'a> {
    /// Prepares the search. `contacts` are the peer URLs of any members.
    pub fn new(
        status: &'a Status,
        detours: &'a Detours,
        config: &Config,
        own: &Member,
        contacts: &[String],
    ) -> Self {
        let own = Peer { member: config.me, urls: own.peers.clone() };
        let book = RefCell::new(AddressBook::new(config.cluster, own, contacts.to_vec()));
        let client = PeerClient::of(config);
        Moves { status, detours, client, book }
    }

    /// Asks the others whenever a connection is missing, forever.
    pub async fn search(&self) -> Infallible {
        loop {
            tokio::time::sleep(INTERVAL / 2).await;
            // The event loop counts its callers after this.
            self.with_book(|_| ());
            tokio::time::sleep(INTERVAL / 2).await;
            let callers = self.detours.callers();
            for url in self.with_book(|book| book.next_round(callers)) {
                let client = self.client.clone();
                let question = self.message();
                let (sender, answer) = oneshot::channel();
                // A blocking task of the runtime would delay the node's exit.
                let ask = move || _ = sender.send(client.exchange(&url, &question, LOCAL_TIMEOUT));
                _ = thread::Builder::new().spawn(ask); // The next round tries again.
                if let Ok(Ok(answer)) = answer.await {
                    self.learn(&answer);
                }
            }
        }
    }

    /// Answers the search of another node, and returns any other question.
    pub fn adopt(&self, question: Question) -> Option<Question> {
        if !question.bytes.starts_with(PREFIX) {
            return Some(question);
        }
        // A false address would receive the data of that member.
        if question.may_be_from_member() {
            self.learn(&question.bytes);
        }
        question.answer(&self.message());
        None
    }

    fn message(&self) -> Vec<u8> {
        let whereabouts = self.with_book(|book| book.whereabouts());
        [PREFIX, &serde_json::to_vec(&whereabouts).expect("Addresses are valid JSON.")].concat()
    }

    fn learn(&self, message: &[u8]) {
        if let Some(Ok(told)) = message.strip_prefix(PREFIX).map(serde_json::from_slice) {
            self.with_book(|book| book.learn(told));
        }
    }

    /// Brings the book up to date, uses it, and passes its detours to the event loop.
    fn with_book<T>(&self, run: impl FnOnce(&mut AddressBook) -> T) -> T {
        let detours = self.detours;
        let mut book = self.book.borrow_mut();
        book.follow(detours.listed(), self.status.connected());
        let result = run(&mut book);
        for (member, urls) in book.detours() {
            if detours.of(*member) != *urls {
                tracing::info!(event = "moved", "{member} has moved: trying {urls:?}");
            }
        }
        detours.replace(book.detours().clone());
        result
    }
}
