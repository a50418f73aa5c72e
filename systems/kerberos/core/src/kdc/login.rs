//! The authentication service (RFC 4120, 3.1): a client proves its key, and gets a first ticket.
//!
//! The node reads the client and the service, and makes every check that needs no password. It then
//! tries the client's key on the timestamp, and logs the result. Only the reply of the log decides
//! the response, so no error tells a guesser more than the lockout allows.
//!
//! It ignores the negotiation of FAST (RFC 6806, 11). Go's `gokrb5` rejects a response that takes
//! part in it and does not offer FAST.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use gss::ticket::SKEW;
use gss::{Refusal, code, require};
use replica::Operation;

use super::issue::{Issue, no_common_kind, session_kind};
use super::terms::Terms;
use super::{Kdc, Request, Step, get, out_of_order, principals, unknown_service};
use crate::Mutant;
use crate::crypto::{Key, KeyKind, digest, usage};
use crate::database::{Command, Identity, Outcome, Proof, Reply};
use crate::messages::{
    Der, Encrypted, KdcRequest, KeyRecipe, Name, Preauthentication, RequestBody, Timestamp, padata,
};
use crate::principal::{self, ADMIN_SERVICE, PASSWORD_SERVICE, Principal};

/// A login in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Login {
    pub body: RequestBody,
    client: Name,
    service: Name,
    timestamp: Option<Bytes>,
    /// It is there while a command is in flight.
    verdict: Option<Verdict>,
}

/// What the node has found.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Verdict {
    Wrong(Refusal),
    Right { client: Identity, key: Key, service_key: (Key, Option<u32>), session_kind: KeyKind },
}

impl Login {
    pub fn new(message: KdcRequest, body: RequestBody) -> Result<Login, Refusal> {
        let find = |kind| Preauthentication::find(message.preauthentication.as_deref(), kind);
        Ok(Login {
            client: body.client.clone().ok_or_else(unknown_client)?,
            service: body.service.clone().ok_or_else(unknown_service)?,
            body,
            timestamp: find(padata::ENC_TIMESTAMP).cloned(),
            verdict: None,
        })
    }

    pub fn read(&self) -> Step {
        get([self.client.text(), self.service.text()])
    }

    pub fn advance(&mut self, kdc: &Kdc, request: &Request, reply: Reply) -> Result<Step, Refusal> {
        let Some(verdict) = self.verdict.take() else {
            let [client, service] = principals(reply)?;
            let client = client.ok_or_else(unknown_client)?;
            return self.judge(kdc, request, &client, &service.ok_or_else(unknown_service)?);
        };
        let Reply::Outcome(outcome, time) = reply else { return Err(out_of_order()) };
        match outcome {
            Outcome::Done => self.respond(kdc, request, verdict, time),
            // The password has changed since the read, so a wrong one may now be right.
            Outcome::Outdated => Ok(self.read()),
            other => Err(refusal(other)),
        }
    }

    fn judge(
        &mut self,
        kdc: &Kdc,
        request: &Request,
        client: &Principal,
        service: &Principal,
    ) -> Result<Step, Refusal> {
        let (name, now) = (self.client.text(), request.arrival.now.seconds);
        if client.is_locked(now) {
            return Err(refusal(Outcome::Locked));
        }
        require(!service.rights.is_login_only, code::MUST_USE_USER2USER, LOGIN_ONLY)?;
        self.terms(kdc, now)?;
        let (keys, service_keys) =
            (kdc.keys(&name, client)?, kdc.keys(&self.service.text(), service)?);
        let key_of = |&kind: &i64| keys.iter().find(|key| key.kind() as i64 == kind).copied();
        let first = self.body.key_kinds.iter().find_map(key_of).ok_or_else(no_common_kind)?;
        let session_kind = session_kind(&self.body, &service_keys)?;
        let identity = Identity::of(&name, client);
        let service_key = (service_keys[0], Some(service.version));
        let right =
            |key| Verdict::Right { client: identity.clone(), key, service_key, session_kind };
        if kdc.mutant == Some(Mutant::NoPreauthentication) {
            return self.respond(kdc, request, right(first), now);
        }
        let Some(timestamp) = &self.timestamp else {
            let text = "prove the password with an encrypted timestamp";
            return Err(self.challenge(kdc, code::PREAUTH_REQUIRED, text, &keys));
        };
        let encrypted = Encrypted::decode(timestamp);
        let encrypted = encrypted.ok_or_else(|| Refusal::malformed("the timestamp"))?;
        let wrong = || self.challenge(kdc, code::PREAUTH_FAILED, "the password is wrong", &keys);
        // A client may try a type before it has asked for them. That is no guess.
        let key = key_of(&encrypted.kind).ok_or_else(wrong)?;
        let plain = key.decrypt(usage::TIMESTAMP, &encrypted);
        let lockout = kdc.policy.lockout;
        let (verdict, command) = match plain.and_then(|plain| Timestamp::decode(&plain)) {
            Some(Timestamp { time, .. }) => {
                let proof = Proof::new(&encrypted, time, &request.digest, now);
                (right(key), Command::Login(identity, proof))
            }
            None if lockout.failures == 0 || !client.has_password => return Err(wrong()),
            None => {
                let guess = u64::from_be_bytes(digest(&encrypted.cipher));
                (Verdict::Wrong(wrong()), Command::Fail { client: identity, guess, now, lockout })
            }
        };
        self.verdict = Some(verdict);
        Ok(Step::Execute(Operation::Update(command)))
    }

    /// Returns the response to a request that first arrived at this time.
    fn respond(
        &self,
        kdc: &Kdc,
        request: &Request,
        verdict: Verdict,
        time: i64,
    ) -> Result<Step, Refusal> {
        let (client, key, service_key, session_kind) = match verdict {
            Verdict::Wrong(refusal) => return Err(refusal),
            Verdict::Right { client, key, service_key, session_kind } => {
                (client, key, service_key, session_kind)
            }
        };
        let terms = self.terms(kdc, time)?;
        let issue = Issue {
            body: &self.body,
            client: &self.client,
            identity: &client,
            service: &self.service,
            terms,
            addresses: self.body.addresses.clone(),
            authorization: Vec::new(),
            session_kind,
            service_key,
            reply_key: (key, usage::AS_REPLY),
            login: Some((client.version, self.recipes(kdc, [key.kind()]))),
        };
        Ok(Step::Respond(issue.respond(kdc, request)))
    }

    fn terms(&self, kdc: &Kdc, now: i64) -> Result<Terms, Refusal> {
        let is_for_management = is_management(&self.service.text());
        Terms::of_login(&self.body, &kdc.policy, is_for_management, now)
    }

    /// Returns an error that tells the client how to prove its password.
    fn challenge(&self, kdc: &Kdc, code: i64, text: &str, keys: &[Key]) -> Refusal {
        let place = |kind: KeyKind| self.body.key_kinds.iter().position(|&it| it == kind as i64);
        let mut kinds =
            Vec::from_iter(keys.iter().map(Key::kind).filter(|&it| place(it).is_some()));
        kinds.sort_by_key(|&kind| place(kind));
        let timestamp = Preauthentication { kind: padata::ENC_TIMESTAMP, value: Bytes::new() };
        let methods = Vec::from([self.recipes(kdc, kinds), timestamp]);
        Refusal { details: Some(methods.encode().into()), ..Refusal::new(code, text) }
    }

    fn recipes(&self, kdc: &Kdc, kinds: impl IntoIterator<Item = KeyKind>) -> Preauthentication {
        let salt: String = principal::salt(&kdc.realm, &self.client.text());
        let recipe = |kind| KeyRecipe { kind: kind as i64, salt: Some(salt.clone()) };
        Preauthentication::new(padata::ETYPE_INFO2, &Vec::from_iter(kinds.into_iter().map(recipe)))
    }
}

/// The sentence for a request that names a user as its service.
pub const LOGIN_ONLY: &str = "this principal only logs in, and is no service";

/// Returns whether a service takes only tickets that come straight from a login.
pub fn is_management(service: &str) -> bool {
    service == PASSWORD_SERVICE || service == ADMIN_SERVICE
}

/// Returns the error for a proof that the database has not accepted.
pub fn refusal(outcome: Outcome) -> Refusal {
    let (code, text) = match outcome {
        Outcome::Locked => {
            (code::CLIENT_REVOKED, "too many wrong passwords: wait, or ask an administrator")
        }
        Outcome::Replay => (code::REPEAT, "the proof has been used in another request"),
        Outcome::Skew => (code::SKEW, SKEW),
        Outcome::Busy => (code::SVC_UNAVAILABLE, "the replay cache is full: try again later"),
        _ => return out_of_order(),
    };
    Refusal::new(code, text)
}

fn unknown_client() -> Refusal {
    Refusal::new(code::C_PRINCIPAL_UNKNOWN, "no client has this name")
}
