//! Executes a request to the KV service, from its message to that of the response.
//!
//! A large response needs a reservation of memory. If none is free, a read drops its reply, waits
//! for its turn, and is executed again. So any number of waiting reads hold almost no memory.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::etcd::{Error, Method};
use bytes::Bytes;
use replica::Operation;
use sha2::{Digest, Sha256};
use store::etcd::{Command, Error as StoreError, Etcd, Reply};
use tokio::time::timeout;
use tonic::Status;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue};

use crate::clients::auth::{Caller, depends_on_users};
use crate::clients::shared::EtcdService;
use crate::clients::shared::tasks::spawn;
use crate::clients::transport::grpc::{deadline_exceeded, until};
use crate::clients::transport::request_memory::SMALL_REQUEST;
use crate::clients::transport::response_memory::{Reservation, Reserved, SMALL_RESPONSE};
use crate::event_loop::ClientOperation;

/// The header with which a client can repeat a write safely.
pub static IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// The size in bytes from which another thread encodes a response. It takes about a millisecond.
const LARGE: usize = 1 << 20;

/// The size of the largest response in bytes, as in etcd.
const MAX_RESPONSE: usize = i32::MAX as usize;

/// The time that a node tries to catch up before it denies a request: enough for an election.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);

/// A request to the KV service without its message.
pub struct KvRequest {
    service: Arc<EtcdService>,
    method: Method,
    caller: Result<Caller, Error>,
    idempotency_key: Option<HeaderValue>,
    deadline: Option<Instant>,
}

impl KvRequest {
    /// Begins a request with these headers.
    pub fn new(
        service: Arc<EtcdService>,
        method: Method,
        headers: &HeaderMap,
        deadline: Option<Instant>,
    ) -> KvRequest {
        let idempotency_key = headers.get(&IDEMPOTENCY_KEY).filter(|key| !key.is_empty()).cloned();
        KvRequest { caller: service.caller(headers), service, method, idempotency_key, deadline }
    }

    /// Executes the request, and calls `respond` with the message of its response.
    pub fn execute(
        self,
        message: Bytes,
        respond: impl FnOnce(Result<Reserved, Status>) + Send + 'static,
    ) {
        let auth = self.service.status.auth_version();
        match self.operation(&message) {
            Ok(operation) => self.submit(operation, auth, message, respond),
            // The user or the permission may have been added a moment ago, through another node.
            Err(status) if depends_on_users(&status) => {
                spawn(async move {
                    _ = timeout(CATCH_UP_TIMEOUT, self.service.revision()).await;
                    match self.operation(&message) {
                        Ok(operation) => self.submit(operation, auth, message, respond),
                        Err(status) => respond(Err(status)),
                    }
                });
            }
            Err(status) => respond(Err(status)),
        }
    }

    /// Executes an operation that was authorized with this version of the users, or a later one.
    fn submit(
        self,
        operation: ClientOperation<Etcd>,
        auth: (bool, u64),
        message: Bytes,
        respond: impl FnOnce(Result<Reserved, Status>) + Send + 'static,
    ) {
        let is_update = matches!(operation, Operation::Update(_));
        // A read keeps its message while it waits.
        let bytes = if message.len() > SMALL_REQUEST { message.len() } else { 0 };
        self.service.clone().submit(operation, bytes, self.deadline, move |reply| {
            let reply = match reply {
                Ok(reply) => reply,
                Err(Error::TimedOut) if self.deadline.is_some_and(|at| at <= Instant::now()) => {
                    return respond(Err(deadline_exceeded()));
                }
                Err(error) => return respond(Err(error.into())),
            };
            // A node that lagged may have learned only now that the permission was revoked. The
            // store refuses such an update itself, but does not know the exact reason.
            if (!is_update || matches!(reply, Reply::Refused(_)))
                && auth != self.service.status.auth_version()
                && let Err(status) = self.operation(&message)
            {
                return respond(Err(status));
            }
            let bytes = reply.weight();
            if bytes <= SMALL_RESPONSE {
                return respond(self.encode(reply, None));
            }
            match self.service.memory.try_reserve(bytes) {
                Some(reserved) if bytes < LARGE => respond(self.encode(reply, Some(reserved))),
                reserved => {
                    let reply = (is_update || reserved.is_some()).then_some(reply);
                    spawn(async move {
                        let deadline = self.deadline;
                        let response = self.finish_large(&message, bytes, reply, reserved);
                        respond(until(deadline, response).await);
                    });
                }
            }
        });
    }

    /// Decodes and authorizes the request.
    fn operation(&self, message: &Bytes) -> Result<ClientOperation<Etcd>, Status> {
        let operation = self.method.operation(message.clone(), &self.service.config.limits)?;
        let caller = self.caller.as_ref().map_err(|error| *error)?;
        Ok(match (self.service.authorize(caller, operation)?, &self.idempotency_key) {
            (Operation::Update(command), Some(key)) => {
                // The key covers the user and the request, so no other request gets this reply.
                let mut hash = Sha256::new_with_prefix([self.method as u8]);
                let user = self.service.user_name(caller);
                for part in [user.as_bytes(), key.as_bytes(), message] {
                    hash.update((part.len() as u64).to_le_bytes());
                    hash.update(part);
                }
                let key = Bytes::copy_from_slice(&hash.finalize()[..16]);
                // A liar could otherwise use the key first, for another command.
                #[cfg(feature = "all-engines")]
                let key = match self.service.order().is_byzantine() {
                    true => store::byzantine::bind_key(&key, &command),
                    false => key,
                };
                Operation::Update(Command::Once { key, command: command.into() })
            }
            (operation, _) => operation,
        })
    }

    /// Waits for memory unless it is reserved, and reads again if the reply was dropped.
    async fn finish_large(
        self,
        message: &Bytes,
        bytes: usize,
        reply: Option<Reply>,
        reserved: Option<Reservation>,
    ) -> Result<Reserved, Status> {
        let reserved = match reserved {
            Some(reserved) => reserved,
            None => self.service.memory.reserve_in_time(bytes).await?,
        };
        let reply = match reply {
            Some(reply) => reply,
            None => self.service.read(self.operation(message)?).await?,
        };
        let workers = self.service.workers.clone();
        let encoded = workers.run(move || match reply.weight() <= MAX_RESPONSE {
            true => self.encode(reply, Some(reserved)),
            false => Err(Error::Refused(StoreError::ReplyTooLarge).into()),
        });
        encoded.await?
    }

    fn encode(&self, reply: Reply, reserved: Option<Reservation>) -> Result<Reserved, Status> {
        Ok(Reserved(self.method.response(self.service.header(), reply)?, reserved))
    }
}
