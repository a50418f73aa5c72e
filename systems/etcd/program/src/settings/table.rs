//! Every flag of etcd 3.4 to 3.7, and what Synod does with it.
//!
//! A flag is ignored only if no client can miss its effect, and if the node is as secure and as
//! durable without it. `docs/systems/etcd/flags.md` is generated from this table.

use Verdict::{Gates, Ignored, Refused, Renamed, Supported};

use super::value::Kind::{self, Boolean, Duration, Integer, List, Path, Switch, Text};

/// What Synod does with a flag.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// `synod serve` has the flag.
    Supported,
    /// It is another name of this flag.
    Renamed(&'static str),
    /// It changes nothing, for this reason.
    Ignored(&'static str),
    /// It asks for something that Synod lacks, unless its value is empty, `false` or `off`.
    Refused(&'static str),
    /// Its value names the switches in [`FEATURE_GATES`].
    Gates,
}

/// The name of a flag without its dashes, the type of its value, and its verdict.
pub type Flag = (&'static str, Kind, Verdict);

const BBOLT: Verdict = Ignored("Synod keeps its data in memory and in a log, not in bbolt");
const CHECKPOINTS: Verdict =
    Ignored("Synod replaces its log by a checkpoint; see --checkpoint-bytes");
const COMPACTION: Verdict = Ignored("it paces writes to bbolt, and Synod compacts in memory");
const COMPARISON: Verdict =
    Ignored("the leader compares the members at the interval of --corrupt-check-time");
const LEASES: Verdict = Ignored("a lease keeps its remaining time when the leader changes");
const SLOW_REQUESTS: Verdict = Ignored("the durations of requests are in /metrics, not in the log");
const PEER_TIMEOUTS: Verdict = Ignored("the time limits of peers follow --election-timeout");
const DEFRAGMENTATION: Verdict = Ignored("Synod needs no defragmentation");
const NO_DISCOVERY: Verdict =
    Refused("Synod uses no discovery service; use --initial-cluster or --discovery-srv");
const DISCOVERY: Verdict = Ignored("it applies to a discovery service, and Synod uses none");
const NO_V2: Verdict = Refused("Synod serves only the API v3, as etcd does since 3.6");
const PROXY: Verdict = Ignored("it applies to the proxy of the API v2, which Synod lacks");
const OBSOLETE: Verdict = Ignored("etcd ignores it, too");
const NO_LOCAL_ADDRESS: Verdict =
    Refused("the routing table chooses the address from which a node connects to its peers");

/// The flags by topic.
pub const TOPICS: &[(&str, &[Flag])] = &[
    ("Member", MEMBER),
    ("Cluster", CLUSTER),
    ("Clients", CLIENTS),
    ("Security", SECURITY),
    ("Storage", STORAGE),
    ("Logs and metrics", LOGS),
    ("Discovery services", DISCOVERY_SERVICES),
    ("The API v2 and older flags", V2),
];

const MEMBER: &[Flag] = &[
    ("config-file", Path, Supported),
    ("name", Text, Supported),
    ("data-dir", Path, Renamed("data")),
    ("wal-dir", Path, Supported),
    ("listen-peer-urls", List, Supported),
    ("listen-client-urls", List, Supported),
    ("listen-client-http-urls", List, Supported),
    ("advertise-client-urls", List, Supported),
    ("socket-reuse-address", Boolean, Ignored("Synod always sets SO_REUSEADDR")),
    ("socket-reuse-port", Boolean, Refused("two nodes on one port would share its clients")),
    ("memory-mlock", Boolean, Refused("Synod does not lock its memory; use MemorySwapMax=0")),
    ("experimental-memory-mlock", Boolean, Renamed("memory-mlock")),
    ("feature-gates", List, Gates),
];

const CLUSTER: &[Flag] = &[
    ("initial-advertise-peer-urls", List, Supported),
    ("initial-cluster", List, Supported),
    ("initial-cluster-state", Text, Supported),
    ("initial-cluster-token", Text, Supported),
    ("discovery-srv", Text, Supported),
    ("discovery-srv-name", Text, Supported),
    ("force-new-cluster", Boolean, Supported),
    ("heartbeat-interval", Integer, Supported),
    ("election-timeout", Integer, Supported),
    (
        "initial-election-tick-advance",
        Boolean,
        Ignored("a node that starts campaigns early, and deposes no leader"),
    ),
    ("pre-vote", Boolean, Ignored("Raft always asks for pre-votes")),
    (
        "strict-reconfig-check",
        Boolean,
        Ignored("Synod always keeps a quorum when the members change"),
    ),
    ("max-learners", Integer, Supported),
    ("experimental-max-learners", Integer, Renamed("max-learners")),
    ("raft-read-timeout", Duration, PEER_TIMEOUTS),
    ("raft-write-timeout", Duration, PEER_TIMEOUTS),
    ("downgrade-check-time", Duration, Ignored("Synod has no downgrades to check")),
    ("experimental-downgrade-check-time", Duration, Renamed("downgrade-check-time")),
    ("next-cluster-version-compatible", Boolean, Ignored("Synod forms no cluster with etcd")),
    ("experimental-set-member-localaddr", Boolean, NO_LOCAL_ADDRESS),
    (
        "experimental-wait-cluster-ready-timeout",
        Duration,
        Ignored("a node opens its ports at once, and requests wait until it is ready"),
    ),
];

const CLIENTS: &[Flag] = &[
    ("max-request-bytes", Integer, Supported),
    ("max-txn-ops", Integer, Supported),
    ("max-concurrent-streams", Integer, Supported),
    ("grpc-keepalive-interval", Duration, Supported),
    ("grpc-keepalive-timeout", Duration, Supported),
    ("grpc-keepalive-min-time", Duration, Ignored("a client may ping at any interval")),
    ("enable-grpc-gateway", Boolean, Supported),
    ("watch-progress-notify-interval", Duration, Supported),
    (
        "experimental-watch-progress-notify-interval",
        Duration,
        Renamed("watch-progress-notify-interval"),
    ),
    ("experimental-enable-lease-checkpoint", Boolean, LEASES),
    ("experimental-enable-lease-checkpoint-persist", Boolean, LEASES),
];

const SECURITY: &[Flag] = &[
    ("cert-file", Path, Supported),
    ("key-file", Path, Supported),
    ("client-cert-file", Path, Supported),
    ("client-key-file", Path, Supported),
    ("trusted-ca-file", Path, Supported),
    ("client-cert-auth", Boolean, Supported),
    ("client-crl-file", Path, Supported),
    ("client-cert-allowed-hostname", List, Supported),
    // etcd has this setting only in its file.
    ("client-cert-allowed-cn", List, Supported),
    ("auto-tls", Boolean, Supported),
    ("peer-cert-file", Path, Supported),
    ("peer-key-file", Path, Supported),
    ("peer-client-cert-file", Path, Supported),
    ("peer-client-key-file", Path, Supported),
    ("peer-trusted-ca-file", Path, Supported),
    ("peer-client-cert-auth", Boolean, Supported),
    ("peer-crl-file", Path, Supported),
    ("peer-cert-allowed-cn", List, Supported),
    ("peer-cert-allowed-hostname", List, Supported),
    ("peer-auto-tls", Boolean, Supported),
    ("peer-skip-client-san-verification", Boolean, Supported),
    (
        "experimental-peer-skip-client-san-verification",
        Boolean,
        Renamed("peer-skip-client-san-verification"),
    ),
    ("self-signed-cert-validity", Integer, Supported),
    ("cipher-suites", List, Supported),
    ("tls-min-version", Text, Supported),
    ("tls-max-version", Text, Supported),
    ("cors", List, Supported),
    ("host-whitelist", List, Supported),
    ("auth-token", Text, Supported),
    ("auth-token-ttl", Integer, Supported),
    ("bcrypt-cost", Integer, Supported),
    ("ca-file", Path, Refused("etcd has replaced it by --trusted-ca-file")),
    ("peer-ca-file", Path, Refused("etcd has replaced it by --peer-trusted-ca-file")),
];

const STORAGE: &[Flag] = &[
    ("quota-backend-bytes", Integer, Supported),
    ("auto-compaction-mode", Text, Supported),
    ("auto-compaction-retention", Text, Supported),
    ("corrupt-check-time", Duration, Supported),
    ("experimental-corrupt-check-time", Duration, Renamed("corrupt-check-time")),
    ("experimental-initial-corrupt-check", Boolean, COMPARISON),
    ("experimental-compact-hash-check-enabled", Boolean, COMPARISON),
    ("compact-hash-check-time", Duration, COMPARISON),
    ("experimental-compact-hash-check-time", Duration, Renamed("compact-hash-check-time")),
    ("unsafe-no-fsync", Boolean, Refused("Synod acknowledges only writes that are on the disk")),
    ("snapshot-count", Integer, CHECKPOINTS),
    ("snapshot-catchup-entries", Integer, CHECKPOINTS),
    ("experimental-snapshot-catchup-entries", Integer, Renamed("snapshot-catchup-entries")),
    ("experimental-snapshot-catch-up-entries", Integer, Renamed("snapshot-catchup-entries")),
    ("max-snapshots", Integer, CHECKPOINTS),
    ("max-wals", Integer, CHECKPOINTS),
    ("backend-batch-interval", Duration, BBOLT),
    ("backend-batch-limit", Integer, BBOLT),
    ("backend-bbolt-freelist-type", Text, BBOLT),
    ("experimental-backend-bbolt-freelist-type", Text, Renamed("backend-bbolt-freelist-type")),
    ("compaction-batch-limit", Integer, COMPACTION),
    ("experimental-compaction-batch-limit", Integer, Renamed("compaction-batch-limit")),
    ("compaction-sleep-interval", Duration, COMPACTION),
    ("experimental-compaction-sleep-interval", Duration, Renamed("compaction-sleep-interval")),
    ("bootstrap-defrag-threshold-megabytes", Integer, DEFRAGMENTATION),
    (
        "experimental-bootstrap-defrag-threshold-megabytes",
        Integer,
        Renamed("bootstrap-defrag-threshold-megabytes"),
    ),
    ("experimental-stop-grpc-service-on-defrag", Boolean, DEFRAGMENTATION),
    ("experimental-txn-mode-write-with-shared-buffer", Boolean, BBOLT),
];

const LOGS: &[Flag] = &[
    ("log-level", Text, Supported),
    ("debug", Boolean, Supported),
    ("log-format", Text, Supported),
    ("log-outputs", List, Supported),
    ("log-output", List, Renamed("log-outputs")),
    ("logger", Text, Ignored("Synod has one logger; see --log-format")),
    ("log-package-levels", Text, Ignored("all events have the level of --log-level")),
    (
        "enable-log-rotation",
        Boolean,
        Refused("Synod does not rotate files; use the journal, or logrotate with copytruncate"),
    ),
    ("log-rotation-config-json", Text, Ignored("Synod does not rotate files")),
    ("warning-apply-duration", Duration, SLOW_REQUESTS),
    ("experimental-warning-apply-duration", Duration, Renamed("warning-apply-duration")),
    ("warning-unary-request-duration", Duration, SLOW_REQUESTS),
    (
        "experimental-warning-unary-request-duration",
        Duration,
        Renamed("warning-unary-request-duration"),
    ),
    ("listen-metrics-urls", List, Supported),
    ("metrics", Text, Ignored("Synod has one set of metrics")),
    ("enable-pprof", Boolean, Ignored("pprof profiles programs in Go; use perf")),
    ("enable-distributed-tracing", Boolean, Supported),
    ("distributed-tracing-address", Text, Supported),
    ("distributed-tracing-service-name", Text, Supported),
    ("distributed-tracing-instance-id", Text, Supported),
    ("distributed-tracing-sampling-rate", Integer, Supported),
    ("experimental-enable-distributed-tracing", Boolean, Renamed("enable-distributed-tracing")),
    ("experimental-distributed-tracing-address", Text, Renamed("distributed-tracing-address")),
    (
        "experimental-distributed-tracing-service-name",
        Text,
        Renamed("distributed-tracing-service-name"),
    ),
    (
        "experimental-distributed-tracing-instance-id",
        Text,
        Renamed("distributed-tracing-instance-id"),
    ),
    (
        "experimental-distributed-tracing-sampling-rate",
        Integer,
        Renamed("distributed-tracing-sampling-rate"),
    ),
];

const DISCOVERY_SERVICES: &[Flag] = &[
    ("discovery", Text, NO_DISCOVERY),
    ("discovery-endpoints", List, NO_DISCOVERY),
    ("discovery-token", Text, NO_DISCOVERY),
    ("discovery-fallback", Text, DISCOVERY),
    ("discovery-proxy", Text, DISCOVERY),
    ("discovery-dial-timeout", Duration, DISCOVERY),
    ("discovery-request-timeout", Duration, DISCOVERY),
    ("discovery-keepalive-time", Duration, DISCOVERY),
    ("discovery-keepalive-timeout", Duration, DISCOVERY),
    ("discovery-insecure-transport", Boolean, DISCOVERY),
    ("discovery-insecure-skip-tls-verify", Boolean, DISCOVERY),
    ("discovery-cert", Path, DISCOVERY),
    ("discovery-key", Path, DISCOVERY),
    ("discovery-cacert", Path, DISCOVERY),
    ("discovery-user", Text, DISCOVERY),
    ("discovery-password", Text, DISCOVERY),
];

const V2: &[Flag] = &[
    ("enable-v2", Boolean, NO_V2),
    ("experimental-enable-v2v3", Text, NO_V2),
    ("v2-deprecation", Text, Ignored("Synod has no store of the API v2")),
    ("proxy", Text, Refused("Synod has no proxy of the API v2; clients can call any member")),
    ("proxy-failure-wait", Integer, PROXY),
    ("proxy-refresh-interval", Integer, PROXY),
    ("proxy-dial-timeout", Integer, PROXY),
    ("proxy-write-timeout", Integer, PROXY),
    ("proxy-read-timeout", Integer, PROXY),
    ("cluster-active-size", Switch, OBSOLETE),
    ("cluster-remove-delay", Switch, OBSOLETE),
    ("cluster-sync-interval", Switch, OBSOLETE),
    ("config", Switch, Refused("the flag for a configuration file is --config-file")),
    ("force", Switch, OBSOLETE),
    ("max-result-buffer", Switch, OBSOLETE),
    ("max-retry-attempts", Switch, OBSOLETE),
    ("peer-heartbeat-interval", Switch, OBSOLETE),
    ("peer-election-timeout", Switch, OBSOLETE),
    ("retry-interval", Switch, OBSOLETE),
    ("snapshot", Switch, OBSOLETE),
    ("v", Switch, OBSOLETE),
    ("vv", Switch, OBSOLETE),
];

/// The switches of `--feature-gates`.
pub const FEATURE_GATES: &[(&str, Verdict)] = &[
    ("AllAlpha", Refused("it includes SetMemberLocalAddr; name the gates one by one")),
    ("AllBeta", Ignored("none of these gates changes anything in Synod")),
    ("CompactHashCheck", COMPARISON),
    ("FastLeaseKeepAlive", Ignored("Synod has one way to renew a lease")),
    ("InitialCorruptCheck", COMPARISON),
    ("LeaseCheckpoint", LEASES),
    ("LeaseCheckpointPersist", LEASES),
    ("PriorityRequest", Ignored("all requests have the same priority")),
    ("SetMemberLocalAddr", NO_LOCAL_ADDRESS),
    ("StopGRPCServiceOnDefrag", DEFRAGMENTATION),
    ("TxnModeWriteWithSharedBuffer", BBOLT),
];

/// The keys in sections of etcd's file, and their flags. A key that is not listed gets the prefix
/// in [`SECTIONS`].
pub const NESTED_KEYS: &[(&str, &str)] = &[
    ("client-transport-security.allowed-cn", "client-cert-allowed-cn"),
    ("client-transport-security.allowed-hostname", "client-cert-allowed-hostname"),
    ("peer-transport-security.allowed-cn", "peer-cert-allowed-cn"),
    ("peer-transport-security.allowed-hostname", "peer-cert-allowed-hostname"),
    ("discovery-config.auth.username", "discovery-user"),
];

/// The sections of etcd's file, and the prefix that makes a flag of one of their keys.
pub const SECTIONS: &[(&str, &str)] = &[
    ("client-transport-security", ""),
    ("peer-transport-security", "peer-"),
    ("socket-options", "socket-"),
    ("discovery-config.secure", "discovery-"),
    ("discovery-config.auth", "discovery-"),
    ("discovery-config", "discovery-"),
];

/// Returns all flags.
pub fn flags() -> impl Iterator<Item = &'static Flag> {
    TOPICS.iter().flat_map(|(_, flags)| flags.iter())
}

/// Returns the flag with this name.
pub fn find(name: &str) -> Option<&'static Flag> {
    flags().find(|flag| flag.0 == name)
}

/// Returns the name of a flag's environment variable.
pub fn variable(name: &str) -> String {
    format!("ETCD_{}", name.to_uppercase().replace('-', "_"))
}
