//! The flags of `synod serve` that limit the store and its requests, and set its intervals.

use std::time::Duration;

use api::etcd::Limits;
use clap::Args;
use server::{Config, DEFAULT_CHECKPOINT_BYTES, Retention, parse_duration};

/// The shortest interval of periodic work. etcd has the same for the progress of watches.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// The quota of a store without one: the largest that etcd's API can report.
const NO_QUOTA: u64 = i64::MAX as u64;

/// The limits and intervals. As in etcd, 0 is the default of most.
#[derive(Args)]
pub struct LimitFlags {
    /// The size of the store in bytes above which the node refuses to write keys. Reads, deletes
    /// and compactions go on. 0 is 2 GiB, and a negative number is no quota
    #[arg(long, value_name = "BYTES", default_value_t = 0)]
    quota_backend_bytes: i128,
    /// The number of bytes that the log grows before a checkpoint is written to shorten restarts. A
    /// large store waits longer, and a compaction can cause one earlier
    #[arg(long, value_name = "BYTES", default_value_t = DEFAULT_CHECKPOINT_BYTES,
        value_parser = clap::value_parser!(u64).range(4096..))]
    checkpoint_bytes: u64,
    /// The maximum size of a write in bytes, at most 10 MiB
    #[arg(long, value_name = "BYTES", default_value_t = Limits::USUAL.request_bytes,
        value_parser = |text: &str| limit(text, |limits| limits.request_bytes))]
    max_request_bytes: usize,
    /// The maximum number of operations in a transaction, at most 8192
    #[arg(long, value_name = "NUMBER", default_value_t = Limits::USUAL.txn_operations,
        value_parser = |text: &str| limit(text, |limits| limits.txn_operations))]
    max_txn_ops: usize,
    /// What --auto-compaction-retention counts
    #[arg(long, value_name = "MODE", default_value = "periodic",
        value_parser = ["periodic", "revision"])]
    auto_compaction_mode: String,
    /// How much of the history remains readable: a time like 30m, a number of hours, or a number of
    /// revisions. 0 keeps everything until a client compacts it
    #[arg(long, value_name = "RETENTION", default_value = "0", value_parser = amount)]
    auto_compaction_retention: Amount,
    /// The interval at which idle watchers that want it hear of the revision: 10m, 30s or 500ms
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = parse_duration)]
    watch_progress_notify_interval: Duration,
    /// The interval at which the leader compares the states of all members; 0 for never
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    corrupt_check_time: Duration,
    /// The seconds for which a token of a user is valid after its last use
    #[arg(long, value_name = "SECONDS", default_value_t = 300)]
    auth_token_ttl: u64,
}

/// The value of `--auto-compaction-retention`.
#[derive(Clone, Copy)]
enum Amount {
    /// Hours or revisions.
    Number(u64),
    Time(Duration),
}

impl LimitFlags {
    /// Returns the configuration with these limits. A limit of 0 leaves the one that it has.
    pub fn apply(&self, config: Config) -> Config {
        let interval = |given: Duration, zero| match given {
            Duration::ZERO => zero,
            given => given.max(MIN_INTERVAL),
        };
        Config {
            quota: match self.quota_backend_bytes {
                0 => config.quota,
                bytes => u64::try_from(bytes).map_or(NO_QUOTA, |bytes| bytes.min(NO_QUOTA)),
            },
            checkpoint_bytes: self.checkpoint_bytes,
            limits: Limits {
                request_bytes: self.max_request_bytes,
                txn_operations: self.max_txn_ops,
            },
            retention: self.retention(),
            watch_progress_interval: interval(
                self.watch_progress_notify_interval,
                config.watch_progress_interval,
            ),
            corrupt_check_interval: interval(self.corrupt_check_time, Duration::MAX),
            // 136 years are as good as more, and can be added to a time.
            auth_token_ttl: match self.auth_token_ttl {
                0 => config.auth_token_ttl,
                seconds => Duration::from_secs(seconds.min(u32::MAX.into())),
            },
            ..config
        }
    }

    /// Returns a sentence for each value that does not mean what it seems to.
    pub fn warnings(&self) -> Vec<String> {
        let kept = match self.auto_compaction_retention {
            Amount::Time(time) => time,
            Amount::Number(_) => Duration::ZERO,
        };
        let intervals = [
            ("watch-progress-notify-interval", self.watch_progress_notify_interval),
            ("corrupt-check-time", self.corrupt_check_time),
            ("auto-compaction-retention", kept),
        ];
        let short = intervals.iter().filter(|(_, time)| !time.is_zero() && *time < MIN_INTERVAL);
        let mut warnings: Vec<String> = short
            .map(|(flag, time)| format!("--{flag} is raised from {time:?} to {MIN_INTERVAL:?}"))
            .collect();
        if let Retention::Revisions(count) = self.retention()
            && !kept.is_zero()
        {
            warnings.push(format!(
                "--auto-compaction-retention is a time, but the mode is revision. As in etcd, its \
                 nanoseconds count, so {count} revisions are kept: give a number of revisions"
            ));
        }
        warnings
    }

    fn retention(&self) -> Retention {
        let revisions = |count: u128| Retention::Revisions(count.try_into().unwrap_or(i64::MAX));
        match (self.auto_compaction_retention, self.auto_compaction_mode == "revision") {
            (Amount::Number(0) | Amount::Time(Duration::ZERO), _) => Retention::Everything,
            (Amount::Number(count), true) => revisions(count.into()),
            (Amount::Time(time), true) => revisions(time.as_nanos()),
            (Amount::Number(hours), false) => {
                Retention::Time(Duration::from_secs(hours.saturating_mul(3600)))
            }
            (Amount::Time(time), false) => Retention::Time(time.max(MIN_INTERVAL)),
        }
    }
}

/// Parses one of the [`Limits`].
fn limit(text: &str, select: fn(Limits) -> usize) -> Result<usize, String> {
    let most = select(Limits::MAX);
    match text.parse() {
        Ok(0) => Ok(select(Limits::USUAL)),
        Ok(limit) if limit <= most => Ok(limit),
        _ => Err(format!("it must be between 0 and {most}, the most that Synod replicates")),
    }
}

fn amount(text: &str) -> Result<Amount, String> {
    text.parse().map(Amount::Number).or_else(|_| parse_duration(text).map(Amount::Time))
}
