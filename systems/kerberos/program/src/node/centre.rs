//! A running node: it carries out the steps that the KDC asks for.

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use bytes::Bytes;
use commands::system::ReplicatedState;
use kerberos::Now;
use kerberos::acl::Acl;
use kerberos::audit::Event;
use kerberos::crypto::digest;
use kerberos::database::{Command, Database, Query};
use kerberos::envelope::SET_PASSWORD;
use kerberos::kdc::kadmin::Connection;
use kerberos::kdc::{Arrival, BackupSource, Derivation, Input, Kdc, Policy, Step};
use model::NodeId;
use net::Reloading;
use node::request_queue::lock;
use node::responses::{self, Outcome};
use node::{Config, Gate, Histogram};
use replica::Operation;
use tokio::sync::{Semaphore, SetOnce};
use tokio::time::timeout;

use super::audit_log::AuditLog;
use super::flags::{AclText, Settings};
use crate::secrets::now;

/// The time for which a request waits until a new node has compared its realm with the cluster's.
const START_TIMEOUT: Duration = Duration::from_secs(7);

/// The number of new passwords that may wait for their keys: a few seconds of work for one thread.
const MAX_DERIVATIONS: usize = 128;

/// A running node.
pub struct Centre {
    pub me: NodeId,
    pub realm: String,
    /// The latencies of the requests of clients. Each takes any number of calls of the database.
    pub durations: Arc<Histogram>,
    /// The file through which a test moves the clock.
    gate: Option<Arc<Gate>>,
    pub database: ReplicatedState<Database>,
    /// It is set once the database has this node's realm and master key.
    pub is_founded: SetOnce<()>,
    /// The members that have other rules than this node.
    pub differing: Mutex<Vec<NodeId>>,
    /// It is set once the KDC has the ACLs of those members.
    pub has_compared: SetOnce<()>,
    /// A digest of the rules that need a restart.
    fixed_rules: [u8; 32],
    kdc: Mutex<Kdc>,
    acl: Option<AclFile>,
    audit_log: Mutex<AuditLog>,
    derivations: Semaphore,
    /// One thread stretches passwords, so that they cannot starve the logins.
    deriving: Semaphore,
}

struct AclFile {
    file: Arc<Reloading<AclText>>,
    /// The content that the KDC has. A deleted file permits nothing.
    applied: Mutex<Option<Arc<AclText>>>,
}

impl Centre {
    pub fn new(
        settings: &Settings,
        database: ReplicatedState<Database>,
        config: &Config,
    ) -> Result<Centre, String> {
        let files = &settings.files;
        let mut kdc = Kdc::new(&settings.realm, files.master.clone(), settings.policy, None);
        if let Some(next) = &files.next_master {
            kdc.set_next_master_key(next.clone());
        }
        kdc.set_dictionary(files.dictionary.lines().map(str::trim));
        kdc.set_trust_paths(settings.trust_paths.clone());
        // The ACL permits nothing until it is compared with those of the other members.
        kdc.set_other_acls(vec![Acl::default()]);
        let Policy { max_life, max_renewable_life, lockout, .. } = settings.policy;
        let words = Vec::from_iter(files.dictionary.lines().map(str::trim));
        let rules = format!(
            "{max_life} {max_renewable_life} {lockout:?} {:?} {words:?}",
            settings.trust_paths
        );
        Ok(Centre {
            differing: Mutex::default(),
            has_compared: SetOnce::new(),
            fixed_rules: digest(rules.as_bytes()),
            me: config.me,
            realm: settings.realm.clone(),
            durations: Arc::default(),
            gate: config.gate.clone(),
            database,
            is_founded: SetOnce::new(),
            kdc: Mutex::new(kdc),
            acl: files.acl.clone().map(|file| AclFile { file, applied: Mutex::new(None) }),
            audit_log: Mutex::new(AuditLog::open(settings.audit_log.as_deref(), &config.data)?),
            derivations: Semaphore::new(MAX_DERIVATIONS),
            deriving: Semaphore::new(1),
        })
    }

    pub fn kdc(&self) -> MutexGuard<'_, Kdc> {
        lock(&self.kdc)
    }

    /// Returns the content of `--acl-file`, if the node has that flag.
    pub fn acl(&self) -> Option<Arc<AclText>> {
        self.acl.as_ref().map(|acl| acl.file.get_unless_deleted().unwrap_or_default())
    }

    /// Returns a digest of an ACL and of the other settings that decide what a client may do.
    pub fn digest_of_rules(&self, acl: &Acl) -> [u8; 32] {
        digest(format!("{:?} {acl:?}", self.fixed_rules).as_bytes())
    }

    /// Returns the time of day at this node.
    pub fn clock(&self) -> Now {
        const NANOSECONDS_PER_SECOND: i64 = 1_000_000_000;
        let mut time = now();
        time.seconds += self.gate.as_deref().map_or(0, Gate::clock_offset) / NANOSECONDS_PER_SECOND;
        time
    }

    /// Returns whether the audit log loses its entries.
    pub fn is_audit_failing(&self) -> bool {
        lock(&self.audit_log).is_failing()
    }

    /// Returns the response to a request, if it gets one.
    pub async fn respond(
        &self,
        request: Bytes,
        arrival: Arrival,
        backup: &mut BackupSource,
    ) -> Option<Vec<u8>> {
        let began = Instant::now();
        // Only this request needs the ACL. Its version follows its length (RFC 3244).
        let sets_password = request.get(2..4) == Some(&SET_PASSWORD.to_be_bytes()[..]);
        if sets_password && self.acl.is_some() {
            _ = timeout(START_TIMEOUT, self.has_compared.wait()).await;
        }
        self.apply_acl();
        let (mut exchange, mut step) = self.kdc().begin(request, arrival);
        let mut has_failed = false;
        loop {
            match self.perform(step).await {
                ControlFlow::Continue(input) => {
                    has_failed |= matches!(input, Input::Unavailable(_));
                    step = self.kdc().advance_with(&mut exchange, input, backup)
                }
                ControlFlow::Break(response) => {
                    self.audit(exchange.event());
                    if response.is_some() {
                        count_response(exchange.event(), has_failed);
                        self.durations.add(began.elapsed());
                    }
                    return response;
                }
            }
        }
    }

    /// Returns the reply to a message of `kadmin`, unless its connection must end.
    pub async fn call(&self, client: &mut Connection, message: Bytes, now: i64) -> Option<Vec<u8>> {
        let began = Instant::now();
        if let Some(acl) = &self.acl {
            _ = timeout(START_TIMEOUT, self.has_compared.wait()).await;
            acl.file.refresh();
        }
        self.apply_acl();
        let mut step = client.begin(&self.kdc(), message, now);
        let mut has_failed = false;
        loop {
            match self.perform(step).await {
                ControlFlow::Continue(input) => {
                    has_failed |= matches!(input, Input::Unavailable(_));
                    step = client.advance(&self.kdc(), input);
                }
                ControlFlow::Break(reply) => {
                    self.audit(client.event());
                    if reply.is_some() {
                        count_response(client.event(), has_failed);
                        self.durations.add(began.elapsed());
                    }
                    return reply;
                }
            }
        }
    }

    async fn perform(&self, step: Step) -> ControlFlow<Option<Vec<u8>>, Input> {
        ControlFlow::Continue(match step {
            Step::Respond(response) => return ControlFlow::Break(Some(response)),
            Step::Ignore => return ControlFlow::Break(None),
            Step::Execute(_) if !self.has_started().await => {
                Input::Unavailable("this node has not reached a majority yet".into())
            }
            Step::Execute(operation) => self.execute(operation).await,
            Step::Derive(derivation) => self.derive(derivation).await,
        })
    }

    /// Executes an operation. A full disk stops only new principals, so that logins go on.
    async fn execute(&self, operation: Operation<Command, Query>) -> Input {
        if matches!(&operation, Operation::Update(command) if command.may_add())
            && let Err(why) = self.database.check_room()
        {
            return Input::Unavailable(why.to_string());
        }
        match self.database.execute(operation).await {
            Ok(reply) => Input::Reply(reply),
            Err(error) => Input::Unavailable(error.to_string()),
        }
    }

    async fn has_started(&self) -> bool {
        self.is_founded.initialized()
            || timeout(START_TIMEOUT, self.is_founded.wait()).await.is_ok()
    }

    async fn derive(&self, derivation: Derivation) -> Input {
        let Ok(_place) = self.derivations.try_acquire() else {
            return Input::Unavailable("too many passwords are being changed".into());
        };
        let _turn = self.deriving.acquire().await;
        let keys = tokio::task::spawn_blocking(move || derivation.run()).await;
        keys.map_or_else(|error| Input::Unavailable(error.to_string()), Input::Keys)
    }

    fn apply_acl(&self) {
        let Some(AclFile { file, applied }) = &self.acl else { return };
        let current = file.get_unless_deleted();
        let mut applied = lock(applied);
        if current.as_ref().map(Arc::as_ptr) != applied.as_ref().map(Arc::as_ptr) {
            self.kdc().set_acl(current.as_ref().map(|it| it.acl.clone()).unwrap_or_default());
            *applied = current;
        }
    }

    fn audit(&self, event: Option<&Event>) {
        if let Some(event) = event {
            lock(&self.audit_log).write(event);
        }
    }
}

/// Counts a response. `has_failed` says whether its request found the database unavailable.
fn count_response(event: Option<&Event>, has_failed: bool) {
    let outcome = if has_failed {
        Outcome::Failed
    } else if event.is_some_and(|event| event.refusal.is_some()) {
        Outcome::Rejected
    } else {
        Outcome::Ok
    };
    responses::count(event.map_or(responses::OTHER, |event| event.action), outcome);
}
