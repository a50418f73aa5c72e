//! The checks before every command of a connection, and the counting after it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use dynamo::connection::Hazard;
use dynamo_types::Reply;
use dynamo_types::commands::{Access, error};

use super::acl::denials::Incident;
use super::acl::rights::Denial;
use super::acl::scripts::denial_in;
use super::catalog::{self, Entry};
use super::client::{Client, ReplyMode};
use super::decoder::size;
use super::encoder::Version;
use super::mailbox::lock;
use super::publishing::Change;
use super::registry::Activity;
use super::table::{Known, look_up, quote};

/// Why a command does not run.
pub enum Refusal {
    Error(Reply),
    Denied(Denial),
}

impl Client<'_> {
    /// Returns the meaning of a command, if the connection may send it now. It changes nothing.
    pub fn admit(&self, words: &[Bytes]) -> Result<Known, Refusal> {
        let is_consistent = self.caller.front.cluster.is_consistent();
        let Some(entry) = catalog::find(words) else {
            let unknown = look_up(words, is_consistent).err();
            return Err(Refusal::Error(unknown.expect("The catalog has all commands.")));
        };
        let known = entry.meaning(words, is_consistent).map_err(Refusal::Error)?;
        let details = self.profile.details();
        if !matches!(known, Known::Own("auth" | "hello" | "quit" | "reset")) {
            if !self.is_authenticated {
                return Err(Refusal::Error(Reply::Error("NOAUTH Authentication required.".into())));
            }
            details.user.rights.check(entry, known, words).map_err(Refusal::Denied)?;
        }
        if self.version == Version::Resp2 && !details.topics.is_empty() && !suits_subscriber(entry)
        {
            return Err(Refusal::Error(error(format!(
                "Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET \
                 are allowed in this context",
                entry.name
            ))));
        }
        if !is_consistent
            && let Known::Keys(command) = known
            && let Some(hazard) = Hazard::of(command, words)
        {
            return Err(Refusal::Error(hazard.error()));
        }
        Ok(known)
    }

    /// Returns the meaning of a command that may run together with others, and get its reply.
    pub fn admit_in_group(&self, words: &[Bytes]) -> Option<Known> {
        if self.transaction.is_some() || self.reply_mode != ReplyMode::On {
            return None;
        }
        self.admit(words).ok()
    }

    /// Counts and logs a refusal, and returns its error.
    pub fn reject(&self, words: &[Bytes], refusal: Refusal) -> Reply {
        let error = match refusal {
            Refusal::Error(error) => error,
            Refusal::Denied(denial) => {
                let context = if self.transaction.is_some() { "multi" } else { "toplevel" };
                self.log_denial(&denial, context);
                denial.error()
            }
        };
        lock(&self.caller.front.statistics).count_rejection(catalog::find(words), &error);
        error
    }

    /// Counts a command that has run, given the time from its start to its reply.
    pub fn record(&self, words: &[Bytes], reply: &Reply, time: Duration) {
        let front = self.caller.front;
        let entry = catalog::find(words).expect("The command was admitted.");
        if matches!(reply, Reply::Error(text) if text.starts_with("OOM ")) {
            return lock(&front.statistics).count_rejection(Some(entry), reply);
        }
        front.monitors.show(entry, words, self.caller.database, &self.profile);
        let settings = lock(&front.settings);
        let is_tracked = settings.tracks_latency;
        let is_slow = settings.is_slow(time);
        drop(settings);
        let known = entry.meaning_in(front.cluster.is_consistent());
        let mut statistics = lock(&front.statistics);
        statistics.count_call(entry, reply, time, is_tracked);
        if let Some(Known::Keys(command)) = known
            && command.access == Access::Read
        {
            statistics.count_lookups(command.name, command.keys_of(words).count(), reply);
        }
        drop(statistics);
        if let Some((reason, object)) = denial_in(reply) {
            let user = Arc::clone(&self.profile.details().user);
            self.log_incident(reason, "lua", quote(object.as_bytes()), &user.name);
        }
        // The commands of a transaction are logged in its place.
        if is_slow && entry.command != "exec" {
            let length = lock(&front.settings).slow_log_length;
            let mut log = lock(&front.slow_log);
            log.add(entry, words, time, &self.profile);
            log.truncate(length);
        }
    }

    /// Shows others the state of the connection and its latest command. Returns the time.
    pub fn show_activity(&self, words: &[Bytes]) -> Instant {
        let front = self.caller.front;
        let time = Instant::now();
        // The size of a consistent node may be that of its checkpoint. It keeps its own peak.
        let data = if front.cluster.is_consistent() { 0 } else { front.cluster.status().size() };
        lock(&front.statistics).sample(time, data);
        self.profile.details().activity = Activity {
            time,
            command: catalog::find(words).map_or("NULL", |entry| &entry.name),
            command_bytes: size(words),
            database: self.caller.database,
            version: self.version,
            transaction: self.transaction.as_ref().map(|it| (it.commands.len(), it.bytes)),
        };
        time
    }

    /// Returns whether its client expects nothing but messages and their like.
    pub fn only_listens(&self) -> bool {
        self.version == Version::Resp2 && !self.profile.details().topics.is_empty()
    }

    pub fn log_denial(&self, denial: &Denial, context: &'static str) {
        let (reason, object) = denial.subject();
        let user = Arc::clone(&self.profile.details().user);
        self.log_incident(reason, context, object, &user.name);
    }

    pub fn log_incident(
        &self,
        reason: &'static str,
        context: &'static str,
        object: String,
        user: &[u8],
    ) {
        let front = self.caller.front;
        let incident = Incident { reason, context, object, user: quote(user) };
        let max_length = lock(&front.settings).denial_log_length;
        lock(&front.denials).add(incident, self.profile.line(), max_length);
    }
}

fn suits_subscriber(entry: &Entry) -> bool {
    matches!(entry.command, "ping" | "quit" | "reset") || Change::of(entry.command).is_some()
}
