//! The two services that change principals: one for passwords (RFC 3244), one for administrators.
//!
//! The node reads the service and opens the request. It then reads the client and the principal in
//! question. A change passes through the log with its authenticator, so it happens at most once,
//! however often and wherever the request arrives.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use gss::{Refusal, code, require};
use replica::Operation;

use super::issue::take_identity;
use super::{Derivation, Input, Kdc, MAX_REQUEST, Request, Stage, Step, TOO_LONG};
use super::{get, grant, login, out_of_order, principals, unknown_service};
use crate::acceptor::Accepted;
use crate::admin::{self, Description, NewKeys, Response};
use crate::crypto::{Entropy, Key, KeyKind, usage};
use crate::database::{Change, Command, Identity, MAX_PRINCIPALS, Outcome, Proof, Query, Reply};
use crate::envelope::{self, ADMINISTER, CHANGE_PASSWORD, SET_PASSWORD, result};
use crate::messages::{ApRequest, Der, PasswordChange};
use crate::principal::{self, ADMIN_SERVICE, PASSWORD_SERVICE, Principal, ROOT, is_built_in};

/// A request to one of the services, in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Management(Option<Session>);

/// A request whose client has proved itself.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Session {
    accepted: Accepted,
    subkey: Key,
    client: Identity,
    proof: Proof,
    task: Result<Task, Denial>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Task {
    Password(String, Bytes),
    Admin(admin::Request),
}

/// A result other than success, and its sentence. The client gets both encrypted.
type Denial = (u8, String);

/// The next step of a session, or the payload of its response.
enum Progress {
    Step(Step),
    Done(Response),
}

impl Management {
    pub fn begin(stage: &mut Stage, bytes: &[u8]) -> Result<Step, Refusal> {
        // A response has the same form as a request, and must get none itself.
        let Some((version, _, _)) = parts(bytes) else { return Ok(Step::Ignore) };
        *stage = Stage::Management(Management(None));
        require(bytes.len() <= MAX_REQUEST, code::FIELD_TOOLONG, TOO_LONG)?;
        let is_known = [CHANGE_PASSWORD, SET_PASSWORD, ADMINISTER].contains(&version);
        require(is_known, code::BAD_PVNO, "this version of the protocol is not supported")?;
        Ok(get([service(version).into()]))
    }

    pub fn advance(&mut self, kdc: &Kdc, request: &Request, input: Input) -> Result<Step, Refusal> {
        let (session, progress) = match (&mut self.0, input) {
            (Some(session), input) => {
                let progress = session.advance(kdc, request, input);
                (&*session, progress)
            }
            (empty, Input::Reply(reply)) => {
                let [service] = principals(reply)?;
                let service = service.ok_or_else(unknown_service)?;
                let session = &*empty.insert(Session::open(kdc, request, &service)?);
                let read = |task: &Task| get([session.client.name.clone(), task.subject().into()]);
                (session, session.task.as_ref().map(read).map(Progress::Step).map_err(Clone::clone))
            }
            _ => return Err(out_of_order()),
        };
        let (result, text) = match progress {
            Ok(Progress::Step(step)) => return Ok(step),
            Ok(Progress::Done(response)) => match session.task {
                Ok(Task::Admin(_)) => (result::SUCCESS, crate::pack(&response)),
                _ => (result::SUCCESS, Vec::new()),
            },
            Err((result, text)) => (result, text.into_bytes()),
        };
        Ok(Step::Respond(session.respond(kdc, request, [&[0, result], &text[..]].concat())))
    }
}

impl Session {
    fn open(kdc: &Kdc, request: &Request, record: &Principal) -> Result<Session, Refusal> {
        let (version, presented, private) = parts(&request.bytes).ok_or_else(out_of_order)?;
        let mut ticket = grant::open(kdc, &presented.ticket, service(version), record)?;
        let client = take_identity(&mut ticket)?;
        let accepted = kdc.acceptor(request, usage::AUTHENTICATOR).accept(&presented, ticket)?;
        let missing = || Refusal::new(code::GENERIC, "the authenticator needs a subkey");
        let subkey = accepted.subkey.ok_or_else(missing)?;
        let payload = envelope::open(&subkey, accepted.authenticator.sequence, private)?;
        let task = match version {
            CHANGE_PASSWORD => Some(Task::Password(client.name.clone(), payload)),
            SET_PASSWORD => PasswordChange::decode(&payload).map(|change| {
                let name = change.name.map_or(client.name.clone(), |name| name.text());
                let foreign = change.realm.filter(|realm| *realm != kdc.realm);
                Task::Password(
                    foreign.iter().fold(name, |name, it| name + "@" + it),
                    change.password,
                )
            }),
            _ => postcard::from_bytes(&payload).ok().map(Task::Admin),
        };
        let task = task.ok_or((result::MALFORMED, "the request is malformed".into()));
        let proof = accepted.proof(&presented, &request.digest, request.arrival.now.seconds);
        Ok(Session { accepted, subkey, client, proof, task })
    }

    fn advance(&self, kdc: &Kdc, request: &Request, input: Input) -> Result<Progress, Denial> {
        let task = self.task.as_ref().map_err(Clone::clone)?;
        let entropy = &mut kdc.sessions.child(&[&request.digest, b"change"]);
        match (input, task) {
            (Input::Reply(Reply::Outcome(Outcome::Done, _)), _) => {
                Ok(Progress::Done(Response::Done))
            }
            (Input::Reply(Reply::Outcome(outcome, _)), _) => Err(denial(outcome, task.subject())),
            (Input::Reply(Reply::Page(page)), Task::Admin(admin::Request::Backup(_))) => {
                let last = page.last().map(|(name, _)| name.clone()).unwrap_or_default();
                let entropy = &mut entropy.child(&[&crate::pack(&page)]);
                let sealed = kdc.master.seal_page(&kdc.realm, &page, entropy);
                Ok(Progress::Done(Response::Page(sealed, last, page.len() as u32)))
            }
            (Input::Reply(Reply::Page(page)), _) => self.describe(kdc, &page),
            (Input::Reply(reply), _) => {
                let [client, subject] = principals(reply).map_err(failure)?;
                let client = client.filter(|it| it.id == self.client.id);
                let client = client.ok_or_else(|| denial(Outcome::Outdated, ""))?;
                let is_own = matches!(task, Task::Password(name, _) if *name == self.client.name);
                if !is_own && !client.rights.is_admin {
                    return Err(denial(Outcome::Denied, ""));
                }
                let subject = subject.ok_or_else(|| denial(Outcome::Unknown, task.subject()));
                match task {
                    Task::Password(name, password) => derive(kdc, name, &subject?, password),
                    Task::Admin(request) => self.administer(kdc, request, subject, entropy),
                }
            }
            (Input::Keys(keys), Task::Password(name, _)) => {
                let (keys, name) = (kdc.master.seal(name, &keys, entropy), name.clone());
                Ok(self.log(match name == self.client.name {
                    true => Change::OwnKeys(keys),
                    false => Change::Keys { name, keys, has_password: true },
                }))
            }
            _ => Err(failure(out_of_order())),
        }
    }

    fn administer(
        &self,
        kdc: &Kdc,
        request: &admin::Request,
        subject: Result<Principal, Denial>,
        entropy: &mut Entropy,
    ) -> Result<Progress, Denial> {
        use admin::Request::{
            Add, Backup, Describe, Export, List, Remove, Restore, SetKeys, Unlock,
        };
        let change = match request.clone() {
            Add(name, new, rights) => {
                principal::check_name(&name).map_err(refused)?;
                let (id, keys) =
                    (u64::from_be_bytes(entropy.bytes()), seal(kdc, &name, &new, entropy)?);
                Change::Add(name, Principal::new(id, keys, new.has_password, rights))
            }
            SetKeys(name, new) if name == ROOT || is_built_in(&name) && new.has_password => {
                return Err(reserved(&name));
            }
            SetKeys(name, new) => {
                let keys = seal(kdc, &name, &new, entropy)?;
                Change::Keys { name, keys, has_password: new.has_password }
            }
            Remove(name) | Export(name) if is_built_in(&name) => return Err(reserved(&name)),
            Remove(name) => Change::Remove(name),
            Unlock(name) => Change::Unlock(name),
            Describe(name) => return self.describe(kdc, &[(name, subject?)]),
            Export(name) => {
                let subject = subject?;
                let keys = kdc.keys(&name, &subject).map_err(failure)?;
                return Ok(Progress::Done(Response::Keys(subject.version, keys)));
            }
            List(after) | Backup(after) => {
                return Ok(Progress::Step(Step::Execute(Operation::Read(Query::List(after)))));
            }
            Restore(sealed) => {
                let page = kdc.master.open_page(&sealed).filter(|(realm, _)| *realm == kdc.realm);
                let text = "the backup is of another realm or master key";
                let (_, mut page) = page.ok_or_else(|| refused(text.into()))?;
                // The restoring session depends on these two, and no long-lived ticket does.
                page.retain(|(name, _)| name != ROOT && name != ADMIN_SERVICE);
                Change::Restore(page)
            }
        };
        Ok(self.log(change))
    }

    fn describe(&self, kdc: &Kdc, page: &[(String, Principal)]) -> Result<Progress, Denial> {
        let describe = |(name, it): &(String, Principal)| {
            Ok(Description {
                name: name.clone(),
                version: it.version,
                kinds: kinds(kdc, name, it)?,
                has_password: it.has_password,
                rights: it.rights,
                is_locked: it.is_locked(self.proof.now.into()),
            })
        };
        let all = page.iter().map(describe).collect::<Result<_, Denial>>()?;
        Ok(Progress::Done(Response::Principals(all)))
    }

    fn log(&self, change: Change) -> Progress {
        let command = Command::Change(self.client.clone(), self.proof, change);
        Progress::Step(Step::Execute(Operation::Update(command)))
    }

    fn respond(&self, kdc: &Kdc, request: &Request, payload: Vec<u8>) -> Vec<u8> {
        let entropy = &mut kdc.sessions.child(&[&request.digest, &payload]);
        // Any number will do but the client's.
        let sequence = (self.accepted.authenticator.sequence.unwrap_or(0) & 0xffff) + 1;
        let first = self.accepted.reply(Some(sequence), entropy).encode();
        let server = request.arrival.server;
        let second = envelope::seal(&self.subkey, payload.into(), sequence, server, entropy);
        envelope::join(CHANGE_PASSWORD, &first, &second)
    }
}

impl Task {
    /// Returns the name of the principal in question, or none that exists.
    fn subject(&self) -> &str {
        use admin::Request::{Add, Describe, Export, Remove, SetKeys, Unlock};
        match self {
            Task::Password(name, _)
            | Task::Admin(Add(name, ..) | SetKeys(name, _) | Remove(name) | Unlock(name))
            | Task::Admin(Describe(name) | Export(name)) => name,
            Task::Admin(_) => "",
        }
    }
}

/// Adds what the clients of the password service read in an error: a result and a sentence.
pub fn with_result(refusal: Refusal) -> Refusal {
    let result = match refusal.code {
        code::BAD_PVNO => result::BAD_VERSION,
        code::SVC_UNAVAILABLE => result::HARD_ERROR,
        code::GENERIC | code::FIELD_TOOLONG => result::MALFORMED,
        _ => result::AUTH_ERROR,
    };
    let doubt = if result == result::HARD_ERROR { ". A change may still take effect" } else { "" };
    let text = refusal.text + doubt;
    Refusal { details: Some([&[0, result], text.as_bytes()].concat().into()), text, ..refusal }
}

fn parts(bytes: &[u8]) -> Option<(u16, ApRequest, &[u8])> {
    let (version, first, second) = envelope::split(bytes)?;
    Some((version, ApRequest::decode(first)?, second))
}

fn service(version: u16) -> &'static str {
    if version == ADMINISTER { ADMIN_SERVICE } else { PASSWORD_SERVICE }
}

/// Asks for the keys of a new password, of the types that the principal has.
fn derive(kdc: &Kdc, name: &str, it: &Principal, password: &Bytes) -> Result<Progress, Denial> {
    if is_built_in(name) {
        return Err(reserved(name));
    }
    principal::check_password(password).map_err(refused)?;
    let (salt, kinds) = (principal::salt(&kdc.realm, name), kinds(kdc, name, it)?);
    Ok(Progress::Step(Step::Derive(Derivation { password: password.clone(), salt, kinds })))
}

fn kinds(kdc: &Kdc, name: &str, principal: &Principal) -> Result<Vec<KeyKind>, Denial> {
    Ok(kdc.keys(name, principal).map_err(failure)?.iter().map(Key::kind).collect())
}

fn seal(kdc: &Kdc, name: &str, new: &NewKeys, entropy: &mut Entropy) -> Result<Bytes, Denial> {
    let count = |kind| new.keys.iter().filter(|key| key.kind() == kind).count();
    match !new.keys.is_empty() && KeyKind::ALL.into_iter().all(|kind| count(kind) <= 1) {
        true => Ok(kdc.master.seal(name, &new.keys, entropy)),
        false => Err(refused("a principal has at least one key, and no two of one type".into())),
    }
}

fn denial(outcome: Outcome, name: &str) -> Denial {
    match outcome {
        Outcome::Outdated => {
            (result::AUTH_ERROR, "the client has changed since its login: log in again".into())
        }
        Outcome::Denied => (result::ACCESS_DENIED, "only an administrator may do that".into()),
        Outcome::Exists => refused(format!("{name} exists already")),
        Outcome::Unknown => refused(format!("no principal is named {name}")),
        Outcome::Full => refused(format!("a realm has at most {MAX_PRINCIPALS} principals")),
        other => (result::AUTH_ERROR, login::refusal(other).text),
    }
}

fn refused(text: String) -> Denial {
    (result::SOFT_ERROR, text)
}

fn reserved(name: &str) -> Denial {
    refused(format!("{name} is reserved for the key distribution centre"))
}

fn failure(refusal: Refusal) -> Denial {
    (result::HARD_ERROR, refusal.text)
}
