//! The state of one connection, and the commands that change it.

use std::sync::Arc;

use bytes::Bytes;
use dynamo_consistent::Watch;
use dynamo_types::Reply;
use dynamo_types::commands::{error, integer, is, syntax_error};

use super::access::Flags;
use super::acl::logins::{Login, needs_no_password};
use super::acl::user::{DEFAULT, User};
use super::caller::Caller;
use super::decoder::Words;
use super::departures::Turn;
use super::encoder::Version;
use super::front::Front;
use super::patience::Patience;
use super::registry::{Profile, Socket};
use super::snapshot::Pages;
use super::table::{Known, quote};

/// The version of Redis whose commands the server has. Libraries choose their commands by it.
pub const REDIS_VERSION: &str = "7.0.15";

/// The longest name of a client or of its library, in bytes.
const MAX_LABEL: usize = 1024;

/// A connection.
pub struct Client<'a> {
    pub caller: Caller<'a>,
    pub version: Version,
    pub is_authenticated: bool,
    /// Whether commands on different keys may run at the same time.
    pub overlaps: bool,
    /// The commands since `MULTI`.
    pub transaction: Option<Transaction>,
    /// The keys whose change aborts the next transaction.
    pub watches: Vec<Watch>,
    /// The rest of the snapshot that it reads.
    pub snapshot: Option<Pages>,
    /// The rest of the response to its last question about the log.
    pub journal: Option<Pages>,
    /// Whether it has said that its `SYNC` needs no later writes.
    pub wants_only_file: bool,
    /// Whether it has sent `CONFIG`, which no sentinel has.
    pub has_sent_config: bool,
    pub reply_mode: ReplyMode,
    /// Whether the current command gets no reply.
    pub is_muted: bool,
    pub profile: Arc<Profile>,
    pub flags: &'a Flags,
}

/// Which of the next commands get a reply.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ReplyMode {
    On,
    Off,
    /// All but the first.
    Skip,
}

/// The commands that wait for `EXEC`.
#[derive(Default)]
pub struct Transaction {
    pub commands: Vec<(Known, Words)>,
    pub bytes: usize,
    /// Whether a command was refused, so that none may run.
    pub has_failed: bool,
}

impl<'a> Client<'a> {
    pub fn new(front: &'a Front, id: u64, socket: Socket, turn: &'a Turn) -> Self {
        let flags = &front.access;
        let profile = front.accounts.register(id, socket);
        let user = profile.details().user.clone();
        let is_authenticated = user.is_on && needs_no_password(&user, flags);
        profile.details().login = is_authenticated.then(|| Login::new(None));
        Client {
            caller: Caller::new(front, Patience::new(id).into(), turn, profile.clone()),
            version: Version::Resp2,
            is_authenticated,
            overlaps: false,
            transaction: None,
            watches: Vec::new(),
            snapshot: None,
            journal: None,
            wants_only_file: false,
            has_sent_config: false,
            reply_mode: ReplyMode::On,
            is_muted: false,
            profile,
            flags,
        }
    }

    pub fn reset(&mut self) -> Reply {
        let front = self.caller.front;
        front.hub.leave(&self.profile);
        front.monitors.remove(self.profile.id);
        self.profile.details().is_monitor = false;
        let patience = self.caller.patience.clone();
        self.caller = Caller::new(front, patience, self.caller.turn, self.profile.clone());
        self.version = Version::Resp2;
        self.overlaps = false;
        self.transaction = None;
        self.watches.clear();
        self.snapshot = None;
        self.journal = None;
        self.reply_mode = ReplyMode::On;
        self.is_muted = false;
        let user = front.accounts.default_user();
        self.is_authenticated = user.is_on && needs_no_password(&user, self.flags);
        self.profile.details().name.clear();
        self.log_in(&user, self.is_authenticated.then(|| Login::new(None)));
        Reply::Status("RESET".into())
    }

    pub async fn authenticate(&mut self, arguments: &[Bytes]) -> Result<Reply, Reply> {
        let accounts = &self.caller.front.accounts;
        let is_consistent = self.caller.front.cluster.is_consistent();
        if is_consistent {
            accounts.catch_up().await;
        }
        let (name, password) = match arguments {
            [_] if needs_no_password(&accounts.default_user(), self.flags) => {
                return Err(error(
                    "AUTH <password> called without any password configured for the default \
                     user. Are you sure your configuration is correct?",
                ));
            }
            [password] => (DEFAULT.as_bytes(), password),
            [name, password] => (&name[..], password),
            _ => return Err(syntax_error()),
        };
        let admits = |user: &Arc<User>| {
            let is_flag = user.name == DEFAULT && self.flags.is_password(password);
            let is_right = is_flag || user.has_password(password);
            user.is_on && (is_right || needs_no_password(user, self.flags))
        };
        // Without a leader, a valid login does not wait for other nodes.
        if !is_consistent && !accounts.get(name).is_some_and(|user| admits(&user)) {
            accounts.catch_up().await;
        }
        let Some(user) = accounts.get(name).filter(admits) else {
            self.log_incident("auth", "toplevel", "AUTH".into(), name);
            let wrong = "WRONGPASS invalid username-password pair or user is disabled.";
            return Err(Reply::Error(wrong.into()));
        };
        self.log_in(&user, Some(Login::new(Some(password))));
        self.is_authenticated = true;
        Ok(Reply::ok())
    }

    fn log_in(&self, user: &Arc<User>, login: Option<Login>) {
        // The earlier login must not be checked against the new user.
        self.profile.details().login = None;
        self.caller.front.accounts.assign(&self.profile, user);
        self.profile.details().login = login;
    }

    pub async fn hello(&mut self, arguments: &[Bytes]) -> Result<Reply, Reply> {
        let version = match arguments.first().map(|it| integer(it)) {
            None => self.version,
            Some(Ok(2)) => Version::Resp2,
            Some(Ok(3)) => Version::Resp3,
            Some(Ok(_)) => return Err(Reply::Error("NOPROTO unsupported protocol version".into())),
            Some(Err(_)) => {
                return Err(error("Protocol version is not an integer or out of range"));
            }
        };
        let (mut options, mut name) = (arguments.get(1..).unwrap_or_default(), None);
        while let [option, rest @ ..] = options {
            options = match rest {
                [_, _, ..] if is(option, "auth") => {
                    self.authenticate(&rest[..2]).await.map(|_| &rest[2..])?
                }
                [text, rest @ ..] if is(option, "setname") => {
                    name = Some(label(text)?);
                    rest
                }
                _ => {
                    return Err(error(format!("Syntax error in HELLO option '{}'", quote(option))));
                }
            };
        }
        if !self.is_authenticated {
            let text = "NOAUTH Send AUTH first, or HELLO 3 AUTH default PASSWORD.";
            return Err(Reply::Error(text.into()));
        }
        self.version = version;
        if let Some(name) = name {
            self.profile.details().name = name;
        }
        let text = |text: &'static str| Reply::Bulk(text.into());
        Ok(Reply::Map(vec![
            (text("server"), text("redis")),
            (text("version"), text(REDIS_VERSION)),
            (text("proto"), Reply::Integer(version as i64)),
            (text("id"), Reply::Integer(self.profile.id as i64)),
            (text("mode"), text("standalone")),
            (text("role"), text("master")),
            (text("modules"), Reply::Array(Vec::new())),
        ]))
    }

    /// Executes `DYNAMO.PIPELINE`.
    pub fn pipeline(&mut self, arguments: &[Bytes]) -> Result<Reply, Reply> {
        self.overlaps = match arguments {
            [] => return Ok(Reply::Bulk(if self.overlaps { "overlap" } else { "ordered" }.into())),
            [word] if is(word, "overlap") => true,
            [word] if is(word, "ordered") => false,
            _ => return Err(error("DYNAMO.PIPELINE takes ORDERED or OVERLAP.")),
        };
        Ok(Reply::ok())
    }
}

impl Drop for Client<'_> {
    fn drop(&mut self) {
        self.profile.mailbox.close();
        self.caller.front.hub.leave(&self.profile);
        self.caller.front.monitors.remove(self.profile.id);
        self.caller.front.registry.remove(self.profile.id);
    }
}

/// Checks the name of a client or of its library.
pub fn label(text: &[u8]) -> Result<String, Reply> {
    if text.len() > MAX_LABEL {
        return Err(error(format!("Client names have at most {MAX_LABEL} bytes.")));
    } else if !text.iter().all(u8::is_ascii_graphic) {
        return Err(error("Client names cannot contain spaces, newlines or special characters."));
    }
    Ok(String::from_utf8_lossy(text).into())
}
