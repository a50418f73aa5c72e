//! The authentication service (RFC 4120, 3.1): a client proves its key, and gets a first ticket.
//!
//! The node reads the client and the service, and makes every check that needs no password. It then
//! tries the client's key on the timestamp, and logs the result. Only the reply of the log decides
//! the response, so no error tells a guesser more than the lockout allows.
//!
//! That takes one round of consensus, because the node reads its own [replica](Source). If the
//! replica lags, or the answer would log nothing, the login begins again with linearizable reads.
//!
//! A right and a wrong password take the same steps up to the log. Otherwise the right one among
//! many concurrent guesses would overtake the wrong ones, and arrive before their lock.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use gss::{Refusal, code};
use replica::Operation;

use super::issue::{Issue, LoginReply, no_common_kind, session_kind};
use super::source::Source;
use super::terms::{Limits, Terms};
use super::trust::TRANSITED;
use super::{Kdc, Request, Step, fast, grant, out_of_order, standing};
use super::{display_name, unknown_client, unknown_service};
use crate::Mutant;
use crate::account::Account;
use crate::account::attribute::PWCHANGE_SERVICE;
use crate::crypto::{Key, KeyKind, digest, usage};
use crate::database::{Command, Identity, Outcome, Penalty, Proof, Reply};
use crate::extensions::{self, ArmoredRequest, empty_item};
use crate::messages::{
    ApRequest, Der, Encoded, Encrypted, KdcRequest, KeyRecipe, Name, Preauthentication,
    RequestBody, Time, Timestamp, Typed, flag, padata,
};
use crate::password_policy::PasswordPolicy;
use crate::principal::{
    ADMIN_SERVICE, IMPORTED, PASSWORD_SERVICE, Principal, is_admin_alias, is_management,
    stored_name,
};

/// A login in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Login {
    pub body: RequestBody,
    items: Vec<Preauthentication>,
    phase: Phase,
    source: Source,
    /// Whether the name of the service has turned out to stand for [`ADMIN_SERVICE`].
    has_alias: bool,
}

/// The reply for which a login waits.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    /// It reads the key of the armor's ticket. The armor covers the encoded body.
    Armor(Box<(ArmoredRequest, ApRequest, Encoded)>),
    /// It reads the client and the service.
    Principals,
    /// It reads the client's policy, which says how to count a wrong password.
    Policy(Box<Attempt>),
    /// It logs a wrong password.
    Wrong(Refusal),
    /// It logs the proof of this key.
    Right(Box<Parties>, Key),
}

/// A password that the node has tried, and has not logged yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Attempt {
    parties: Parties,
    verdict: Verdict,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Verdict {
    Right(Key, Proof),
    Wrong(Guess),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Guess {
    has_password: bool,
    digest: u64,
    refusal: Refusal,
}

/// The records that the node has read for the client and the service.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Parties {
    client: Identity,
    account: Account,
    limits: Limits,
    may_delegate: bool,
    service_key: (Key, Option<u32>),
    session_kind: KeyKind,
}

impl Login {
    pub fn new(
        kdc: &Kdc,
        message: KdcRequest,
        body: RequestBody,
        mut source: Source,
    ) -> Result<Login, Refusal> {
        let items = message.preauthentication.unwrap_or_default();
        let mut phase = Phase::Principals;
        if let Some(armored) = fast::find(&items)? {
            let armor = armored.armor.as_ref().filter(|it| it.kind == fast::TICKET_ARMOR);
            let presented = armor.and_then(|armor| ApRequest::decode(&armor.value));
            let presented = presented.filter(|it| grant::grants_tickets(kdc, &it.ticket));
            let text = "the armor must be a ticket-granting ticket for this realm";
            let presented = presented.ok_or_else(|| Refusal::new(code::PREAUTH_FAILED, text))?;
            phase = Phase::Armor(Box::new((armored, presented, message.body)));
        } else if Preauthentication::find(Some(&items), padata::ENC_TIMESTAMP).is_none() {
            // A request without a proof logs nothing.
            source = Source::Majority;
        }
        Ok(Login { body, items, phase, source, has_alias: false })
    }

    /// Returns whether it rests on records that may be stale, and so must not be answered.
    pub fn is_tentative(&self) -> bool {
        self.source != Source::Majority
    }

    pub fn read(&mut self, kdc: &Kdc, request: &mut Request) -> Result<Step, Refusal> {
        let describe = |name: &Option<Name>| name.as_ref().map(|it| display_name(it, &kdc.realm));
        request.event.client = describe(&self.body.client);
        request.event.subject = describe(&self.body.service);
        if let Phase::Armor(armor) = &self.phase {
            return Ok(self.source.read([grant::issuer_of(kdc, &armor.1.ticket)]));
        }
        let (client, service) = self.names()?;
        Ok(self.source.read([stored_name(client), self.stored_service(service)]))
    }

    pub fn advance(&mut self, kdc: &Kdc, it: &mut Request, reply: Reply) -> Result<Step, Refusal> {
        match (core::mem::replace(&mut self.phase, Phase::Principals), reply) {
            (Phase::Armor(armor), reply) => {
                let (armored, presented, covered) = *armor;
                let [issuer] = self.source.records(reply)?;
                let name = grant::issuer_of(kdc, &presented.ticket);
                let issuer = issuer.ok_or_else(unknown_service)?;
                let ticket = grant::open(kdc, &presented.ticket, &name, &issuer)?;
                let accepted = kdc.acceptor(it, usage::AUTHENTICATOR).accept(&presented, ticket)?;
                let inner = fast::unwrap(&armored, &accepted, &covered.0)?;
                it.armor = Some(inner.armor);
                self.body = inner.body;
                self.items = inner.items;
                kdc.check_realm(&self.body)?;
                self.read(kdc, it)
            }
            (Phase::Principals, reply) => {
                let [client, service] = self.source.records(reply)?;
                let client = client.ok_or_else(unknown_client)?;
                // An alias may be as long as a request, so it stays out of the log's conditions.
                if service.is_none()
                    && !self.is_tentative()
                    && is_admin_alias(&self.stored_service(self.names()?.1))
                {
                    self.has_alias = true;
                    return self.read(kdc, it);
                }
                self.judge(kdc, it, &client, &service.ok_or_else(unknown_service)?)
            }
            (Phase::Policy(attempt), reply) => {
                let [stored] = self.source.records(reply)?;
                self.log(kdc, it, *attempt, stored)
            }
            (phase, Reply::Outcome(outcome, time)) => {
                if outcome != Outcome::Conflict {
                    // The log has confirmed the records.
                    self.source = Source::Majority;
                }
                match (phase, outcome) {
                    // The password has changed since the read, so a wrong one may now be right.
                    (_, Outcome::Outdated) => self.read(kdc, it),
                    (Phase::Wrong(refusal), Outcome::Done) => Err(refusal),
                    (Phase::Right(parties, key), Outcome::Done) => {
                        self.respond(kdc, it, &parties, key, time)
                    }
                    _ => Err(outcome.refusal()),
                }
            }
            _ => Err(out_of_order()),
        }
    }

    fn names(&self) -> Result<(&Name, &Name), Refusal> {
        let client = self.body.client.as_ref().ok_or_else(unknown_client)?;
        Ok((client, self.body.service.as_ref().ok_or_else(unknown_service)?))
    }

    fn stored_service(&self, service: &Name) -> String {
        if self.has_alias { ADMIN_SERVICE.into() } else { stored_name(service) }
    }

    /// Makes the checks that need no password. Returns the client's keys too.
    fn examine(
        &self,
        kdc: &Kdc,
        client: &Principal,
        service: &Principal,
        now: i64,
    ) -> Result<(Parties, Vec<Key>), Refusal> {
        let (name, service_name) = self.names()?;
        let name = stored_name(name);
        let service_name = self.stored_service(service_name);
        if client.is_locked(now) {
            return Err(Outcome::Locked.refusal());
        }
        let (keys, account) = kdc.account(&name, client)?;
        let (service_keys, service_account) = kdc.account(&service_name, service)?;
        let changes_password =
            service_name == PASSWORD_SERVICE || service_account.has(PWCHANGE_SERVICE);
        standing::check_login(&account, changes_password, now)?;
        standing::check_service(&service_account, now)?;
        standing::check_key_of_service(&service_name, service, &service_account)?;
        let limits = Limits::new(&kdc.policy, &account, &service_account);
        Terms::of_login(&self.body, &limits, is_management(&service_name), now)?;
        let session_kind = session_kind(&self.body, &service_keys, &service_account)?;
        let parties = Parties {
            client: Identity::of(&name, client),
            account,
            limits,
            may_delegate: !service_account.delegates_to.is_empty(),
            service_key: (service_keys[0], Some(service.version)),
            session_kind,
        };
        Ok((parties, keys))
    }

    fn judge(
        &mut self,
        kdc: &Kdc,
        request: &Request,
        client: &Principal,
        service: &Principal,
    ) -> Result<Step, Refusal> {
        let now = request.arrival.now.seconds;
        let (parties, keys) = self.examine(kdc, client, service, now)?;
        let key_of = |&kind: &i64| keys.iter().find(|key| key.kind() as i64 == kind).copied();
        let first = self.body.key_kinds.iter().find_map(key_of).ok_or_else(no_common_kind)?;
        if kdc.mutant == Some(Mutant::NoPreauthentication) {
            return self.respond(kdc, request, &parties, first, now);
        }
        let refuse = |code, text| {
            let details = Some(self.methods(kdc, request, &parties, &keys).encode().into());
            Refusal { details, ..Refusal::new(code, text) }
        };
        let challenge = request.armor.as_ref().zip(self.find(padata::ENCRYPTED_CHALLENGE));
        let Some(item) = challenge.map(|(_, item)| item).or(self.find(padata::ENC_TIMESTAMP))
        else {
            let text = "prove the password with an encrypted timestamp";
            return Err(refuse(code::PREAUTH_REQUIRED, text));
        };
        let encrypted =
            Encrypted::decode(item).ok_or_else(|| Refusal::malformed("the timestamp"))?;
        let wrong = || refuse(code::PREAUTH_FAILED, "the password is wrong");
        let opened = match challenge {
            // A challenge has the type of the armor, so any of the keys may have made it.
            Some((armor, _)) => keys.iter().find_map(|key| {
                let usage = extensions::usage::CLIENT_CHALLENGE;
                Some((*key, armor.challenge_key(key).decrypt(usage, &encrypted)?))
            }),
            // A client may try a type before it has asked for them. That is no guess.
            None => {
                let key = key_of(&encrypted.kind).ok_or_else(wrong)?;
                key.decrypt(usage::TIMESTAMP, &encrypted).map(|plain| (key, plain))
            }
        };
        let verdict = if let Some((key, plain)) = opened
            && let Some(Timestamp { time, .. }) = Timestamp::decode(&plain)
        {
            Verdict::Right(key, Proof::new(&encrypted, time, &request.digest, now))
        } else {
            Verdict::Wrong(Guess {
                has_password: client.has_password,
                digest: u64::from_be_bytes(digest(&encrypted.cipher)),
                refusal: wrong(),
            })
        };
        let attempt = Attempt { parties, verdict };
        let Some(policy) = &attempt.parties.account.policy else {
            return self.log(kdc, request, attempt, None);
        };
        let step = self.source.read([PasswordPolicy::record_of(policy)]);
        self.phase = Phase::Policy(Box::new(attempt));
        Ok(step)
    }

    /// Logs an attempt. `policy` is the record of the client's policy, if it has one.
    fn log(
        &mut self,
        kdc: &Kdc,
        request: &Request,
        Attempt { parties, verdict }: Attempt,
        policy: Option<Principal>,
    ) -> Result<Step, Refusal> {
        let client = parties.client.clone();
        match verdict {
            Verdict::Right(key, proof) => {
                let command = match self.source.conditions() {
                    Some(conditions) => Command::LoginIf(conditions, client, proof),
                    None => Command::Login(client, proof),
                };
                self.phase = Phase::Right(Box::new(parties), key);
                Ok(Step::Execute(Operation::Update(command)))
            }
            Verdict::Wrong(guess) => {
                let policy = parties.account.policy.as_ref().zip(policy);
                let policy = policy.map(|(name, it)| kdc.password_policy(name, &it)).transpose();
                let policy = policy.map_err(|fault| Refusal::new(code::GENERIC, fault.text))?;
                self.count(kdc, request, client, guess, policy.and_then(|policy| policy.penalty()))
            }
        }
    }

    /// Logs a wrong password, by the rule of the client's policy or else by the node's.
    fn count(
        &mut self,
        kdc: &Kdc,
        request: &Request,
        client: Identity,
        Guess { has_password, digest: guess, refusal }: Guess,
        penalty: Option<Penalty>,
    ) -> Result<Step, Refusal> {
        let now = request.arrival.now.seconds;
        let lockout = kdc.policy.lockout;
        let command = match (penalty, self.source.conditions()) {
            // An import may have taken a password for random keys, so a policy holds as in MIT.
            _ if !has_password && client.id != IMPORTED => return Err(refusal),
            (None, _) if !has_password || lockout.failures == 0 => return Err(refusal),
            (penalty, Some(conditions)) => {
                let penalty = penalty.unwrap_or(lockout.into());
                Command::PenalizeIf { conditions, client, guess, now, penalty }
            }
            (Some(penalty), None) => Command::Penalize { client, guess, now, penalty },
            (None, None) => Command::Fail { client, guess, now, lockout },
        };
        self.phase = Phase::Wrong(refusal);
        Ok(Step::Execute(Operation::Update(command)))
    }

    /// Returns the response to a request that first arrived at this time.
    fn respond(
        &self,
        kdc: &Kdc,
        request: &Request,
        parties: &Parties,
        key: Key,
        time: i64,
    ) -> Result<Step, Refusal> {
        let (client, service) = self.names()?;
        let stored_service = self.stored_service(service);
        let is_for_management = is_management(&stored_service);
        let mut terms = Terms::of_login(&self.body, &parties.limits, is_for_management, time)?;
        if self.find(padata::REQ_ENC_PA_REP).is_some() {
            terms.flags |= flag::ENC_PA_REP;
        }
        let ends = [parties.account.expires, parties.account.password_expires];
        let login = LoginReply {
            service: stored_service,
            recipe: recipes(kdc, parties, [key.kind()]),
            expiry: ends.into_iter().filter(|&end| end != 0).min().map(|end| Time(end.into())),
            has_challenge: self.find(padata::ENCRYPTED_CHALLENGE).is_some(),
        };
        let issue = Issue {
            body: &self.body,
            client,
            client_realm: &kdc.realm,
            identity: Some(&parties.client),
            transited: Typed { kind: TRANSITED, value: Bytes::new() },
            service,
            terms,
            addresses: self.body.addresses.clone(),
            authorization: Vec::new(),
            may_delegate: parties.may_delegate,
            session_kind: parties.session_kind,
            service_key: parties.service_key,
            reply_key: (key, usage::AS_REPLY),
            login: Some(login),
        };
        Ok(Step::Respond(issue.respond(kdc, request)))
    }

    /// Returns the items that tell the client how to prove its password.
    fn methods(
        &self,
        kdc: &Kdc,
        request: &Request,
        parties: &Parties,
        keys: &[Key],
    ) -> Vec<Preauthentication> {
        let place = |kind: KeyKind| self.body.key_kinds.iter().position(|&it| it == kind as i64);
        let mut kinds =
            Vec::from_iter(keys.iter().map(Key::kind).filter(|&it| place(it).is_some()));
        kinds.sort_by_key(|&kind| place(kind));
        let is_armored = request.armor.is_some();
        let proof = if is_armored { padata::ENCRYPTED_CHALLENGE } else { padata::ENC_TIMESTAMP };
        Vec::from([recipes(kdc, parties, kinds), empty_item(proof), empty_item(padata::FX_FAST)])
    }

    fn find(&self, kind: i64) -> Option<&Bytes> {
        Preauthentication::find(Some(&self.items), kind)
    }
}

fn recipes(kdc: &Kdc, of: &Parties, kinds: impl IntoIterator<Item = KeyKind>) -> Preauthentication {
    let recipe = |kind| KeyRecipe {
        kind: kind as i64,
        salt: Some(of.account.salt(kind, &kdc.realm, &of.client.name)),
    };
    Preauthentication::new(padata::ETYPE_INFO2, &Vec::from_iter(kinds.into_iter().map(recipe)))
}
