//! The ranges of a running node, as the map that SQL calls.

use std::cell::RefCell;
use std::time::Duration;

use model::{Moment, NodeId};
use node::request_queue::RequestError;
use node::{Handle, Url};
use spanner::{Call, Reply, StoredNode};
use spanner_keys::{Refusal, Request, Response, Timestamp, TransactionNumber};
use spanner_sql::{Map, Task, TemporaryFiles};
use truetime::MachineTime;

use crate::access::Access;
use crate::machine_time::{error_bound, time_of_day};
use crate::questions::Asker;
use crate::scram::Verifier;
use crate::temporary_files::UnnamedFiles;

/// The time between two readings of the machine's time service: a fifth of their lease.
const READING_INTERVAL: Duration = Duration::from_millis(200);

/// The length of a password that is hashed with MD5: "md5" and 32 digits.
const MD5_PASSWORD_BYTES: usize = 35;

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A call of the generator takes about a microsecond, for this many bytes as for eight.
const RANDOM_BYTES: usize = 512;

/// The ranges, through the queue of the node's event loop.
pub struct Ranges {
    pub node: Handle<StoredNode>,
    pub me: NodeId,
    pub asker: Asker,
    pub files: UnnamedFiles,
    pub access: Access,
    pub retention: Duration,
}

impl Map for Ranges {
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>> {
        // The sessions limit the memory of their calls, so the queue need not.
        let submit =
            move |call| async move { self.node.call(call, 0).await.map_err(|it| it.to_string()) };
        Box::pin(spanner_bridge::call_node(self, request, submit))
    }

    fn abort(&self, number: TransactionNumber) {
        let (queue, call) = (self.node.queue().clone(), Call::from(Request::Abort(number)));
        // An abort that a full queue has refused must be repeated, or its locks would remain.
        self.node.queue().submit(call.clone(), 0, move |result| {
            if result == Err(RequestError::Overloaded) || result == Err(RequestError::TimedOut) {
                tokio::spawn(async move {
                    while queue.execute(call.clone(), 0).await.is_err() && !queue.is_stopping() {
                        tokio::time::sleep(RETRY_DELAY).await;
                    }
                });
            }
        });
    }

    fn now(&self) -> Timestamp {
        let own = Moment::ZERO + Duration::from_micros(time_of_day());
        let common = self.node.status().health().common_time(own);
        Timestamp(Duration::from_nanos(common.0).as_micros() as u64)
    }

    fn retention(&self) -> Duration {
        self.retention
    }

    fn lack_of_room(&self) -> Option<String> {
        self.node.status().health().check_room().err().map(|why| why.to_string())
    }

    fn is_upgrading(&self) -> bool {
        self.node.status().version() < served::Version::CURRENT
    }

    fn temporary_files(&self) -> Option<&dyn TemporaryFiles> {
        Some(&self.files)
    }

    fn password_verifier(&self, password: &str) -> Option<String> {
        let is_md5 = password.len() == MD5_PASSWORD_BYTES && password.starts_with("md5");
        match password.parse::<Verifier>() {
            Ok(verifier) => Some(verifier.to_string()),
            // Clients normalise other characters with the tables of SASLprep.
            Err(_) if is_md5 || !password.is_ascii() => None,
            Err(_) => Some(Verifier::new(password).to_string()),
        }
    }

    fn lists_user(&self, user: &str) -> bool {
        self.access.lists(user)
    }

    fn node(&self) -> u16 {
        self.me.0
    }

    fn peers(&self) -> Task<'_, Option<Vec<u16>>> {
        Box::pin(async {
            let members = self.node.report().await?.members;
            Some(members.iter().filter(|it| it.number != self.me).map(|it| it.number.0).collect())
        })
    }

    fn ask(&self, node: u16, question: Vec<u8>) -> Task<'_, Option<Vec<u8>>> {
        Box::pin(async move {
            let members = self.node.report().await?.members;
            let member = members.iter().find(|it| it.number == NodeId(node))?;
            let url: Url = member.peers.first()?.parse().ok()?;
            let asker = self.asker.clone();
            tokio::task::spawn_blocking(move || asker.ask(&url, question)).await.ok()?
        })
    }

    fn random(&self) -> u64 {
        random_number()
    }

    fn sleep(&self, time: Duration) -> Task<'_, ()> {
        match time {
            Duration::ZERO => Box::pin(tokio::task::yield_now()),
            _ => Box::pin(tokio::time::sleep(time)),
        }
    }
}

/// Passes the time of this machine to a node, until the node stops.
pub async fn pass_machine_time(node: Handle<StoredNode>) {
    let mut after = Moment::ZERO;
    while !node.queue().is_stopping() {
        // The node must assume that a reading is as old as the reply before it. So the second one
        // of a pair gives the narrow interval.
        for _ in 0..2 {
            // The time service can change its bound between the readings.
            let (before, micros, later) = (error_bound(), time_of_day(), error_bound());
            let error = before.zip(later).map(|(before, later)| before.max(later));
            let call = Call::Machine(MachineTime { after, micros, error });
            if let Ok(Reply::Moment(now)) = node.call(call, 0).await {
                after = now;
            }
        }
        tokio::time::sleep(READING_INTERVAL).await;
    }
}

/// Returns bits from the cryptographic generator, since salts and tokens are made of them.
fn random_number() -> u64 {
    thread_local! {
        static UNUSED: RefCell<Vec<[u8; 8]>> = const { RefCell::new(Vec::new()) };
    }
    UNUSED.with_borrow_mut(|unused| {
        if unused.is_empty() {
            unused.extend(crate::scram::random::<RANDOM_BYTES>().as_chunks::<8>().0);
        }
        u64::from_ne_bytes(unused.pop().expect("It was just filled."))
    })
}
