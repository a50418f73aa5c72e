//! `CONFIG GET` and `CONFIG SET`: the settings of Redis that describe what a node does.

use std::time::Duration;

use bytes::Bytes;
use dynamo_consistent::Notifications;
use dynamo_types::Reply;
use dynamo_types::commands::{DATABASES, MAX_KEY_BYTES, error, integer, is, keyword, matches};

use crate::redis::limits::Limits;
use crate::redis::mailbox::MAX_MAIL_BYTES;
use crate::redis::table::quote;

/// The most entries of a log. Each has at most 5 KiB, so a log has at most 500 MiB.
const MAX_LOG_LENGTH: usize = 100_000;

const MAX_PERCENTILES: usize = 32;

/// The settings that a client can change. They hold at this node, until it stops.
#[derive(Clone)]
pub struct Settings {
    /// The microseconds from which a command is slow. With a negative number none is.
    slow_micros: i64,
    pub slow_log_length: usize,
    pub denial_log_length: usize,
    pub tracks_latency: bool,
    pub percentiles: Vec<f64>,
    /// A copy of the cluster's setting, if the cluster is consistent.
    pub notifications: Option<Notifications>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            slow_micros: 10_000,
            slow_log_length: 128,
            denial_log_length: 128,
            tracks_latency: true,
            percentiles: vec![50.0, 99.0, 99.9],
            notifications: None,
        }
    }
}

impl Settings {
    pub fn is_slow(&self, time: Duration) -> bool {
        u64::try_from(self.slow_micros).is_ok_and(|micros| time >= Duration::from_micros(micros))
    }

    /// Executes `CONFIG GET`.
    pub fn get(&self, limits: &Limits, patterns: &[Bytes]) -> Reply {
        let is_wanted = |name: &str| {
            patterns.iter().any(|pattern| matches(&pattern.to_ascii_lowercase(), name.as_bytes()))
        };
        let wanted = self.all(limits).into_iter().filter(|(name, _)| is_wanted(name));
        Reply::Map(
            wanted.map(|(name, it)| (Reply::Bulk(name.into()), Reply::Bulk(it.into()))).collect(),
        )
    }

    /// Executes `CONFIG SET`, which changes all these settings or none.
    pub fn set(&mut self, limits: &Limits, pairs: &[[Bytes; 2]]) -> Result<Reply, Reply> {
        let all = self.all(limits);
        let mut changed = self.clone();
        let mut seen = Vec::new();
        for [word, value] in pairs {
            let Some((name, current)) = all.iter().find(|(name, _)| is(word, name)) else {
                return Err(error(format!(
                    "Unknown option or number of arguments for CONFIG SET - '{}'",
                    quote(word)
                )));
            };
            let is_case_sensitive = *name == Notifications::NAME && !value.is_empty();
            let result = if seen.contains(&name) {
                Err("duplicate parameter")
            } else if value.eq_ignore_ascii_case(current.as_bytes()) && !is_case_sensitive {
                Ok(())
            } else {
                changed.change(name, value)
            };
            result.map_err(|why| {
                error(format!("CONFIG SET failed (possibly related to argument '{name}') - {why}"))
            })?;
            seen.push(name);
        }
        *self = changed;
        Ok(Reply::ok())
    }

    fn change(&mut self, name: &str, value: &[u8]) -> Result<(), &'static str> {
        let number = || integer(value).map_err(|_| "argument couldn't be parsed into an integer");
        let length = || match usize::try_from(number()?) {
            Ok(length @ ..=MAX_LOG_LENGTH) => Ok(length),
            _ => Err("argument must be between 0 and 100000 inclusive"),
        };
        match name {
            "slowlog-log-slower-than" => self.slow_micros = number()?,
            "slowlog-max-len" => self.slow_log_length = length()?,
            "acllog-max-len" => self.denial_log_length = length()?,
            "latency-tracking" => match keyword(value, &["yes", "no"]) {
                "" => return Err("argument must be 'yes' or 'no'"),
                word => self.tracks_latency = word == "yes",
            },
            "latency-tracking-info-percentiles" => {
                self.percentiles =
                    percentiles(value).ok_or("expected up to 32 numbers from 0 to 100")?;
            }
            Notifications::NAME if self.notifications.is_none() => {
                return Err("keyspace notifications are not supported with --leaderless");
            }
            Notifications::NAME => self.notifications = Some(Notifications::parse(value)?),
            _ => return Err("can't set immutable config: the flags of a node configure it"),
        }
        Ok(())
    }

    fn all(&self, limits: &Limits) -> Vec<(&'static str, String)> {
        let percentiles = Vec::from_iter(self.percentiles.iter().map(f64::to_string));
        vec![
            ("acl-pubsub-default", "resetchannels".into()),
            ("acllog-max-len", self.denial_log_length.to_string()),
            ("appendfsync", "always".into()),
            ("appendonly", "yes".into()),
            ("client-output-buffer-limit", format!("normal 0 0 0 pubsub {MAX_MAIL_BYTES} 0 0")),
            ("cluster-enabled", "no".into()),
            ("databases", DATABASES.to_string()),
            ("latency-monitor-threshold", "0".into()),
            ("latency-tracking", if self.tracks_latency { "yes" } else { "no" }.into()),
            ("latency-tracking-info-percentiles", percentiles.join(" ")),
            ("maxclients", limits.max_clients.to_string()),
            ("maxmemory", limits.max_bytes.to_string()),
            ("maxmemory-policy", limits.policy.to_string()),
            (Notifications::NAME, self.notifications.unwrap_or_default().to_string()),
            ("proto-max-bulk-len", MAX_KEY_BYTES.to_string()),
            ("save", String::new()),
            ("slowlog-log-slower-than", self.slow_micros.to_string()),
            ("slowlog-max-len", self.slow_log_length.to_string()),
            ("timeout", "0".into()),
        ]
    }
}

fn percentiles(text: &[u8]) -> Option<Vec<f64>> {
    let parse = |word: &str| word.parse().ok().filter(|it| (0.0..=100.0).contains(it));
    let all: Vec<f64> =
        str::from_utf8(text).ok()?.split_whitespace().map(parse).collect::<Option<_>>()?;
    if all.len() <= MAX_PERCENTILES { Some(all) } else { None }
}
