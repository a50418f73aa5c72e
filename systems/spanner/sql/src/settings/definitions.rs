//! The settings that a session has, with their defaults and the values that they take.

use std::collections::HashMap;
use std::sync::LazyLock;

use spanner_values::{Error, error};

/// A name in PostgreSQL's spelling, its default as SHOW prints it, and its values.
pub type Definition = (&'static str, &'static str, Kind);

/// The values that a setting takes.
#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    /// It cannot be changed.
    Fixed,
    /// It takes only its default. PostgreSQL has other values.
    Only,
    /// It takes one of these words.
    Word(&'static [&'static str]),
    Bool,
    Text,
    /// A whole number of some unit, between two bounds.
    Integer(Unit, i32, i32),
    /// A number that is not negative.
    Real,
    TimeZone,
    Isolation,
    /// One of the [`spanner_values::Styles`].
    Style,
    /// A list of schemas.
    Path,
    Encoding,
}

/// The unit of a number that names none.
#[derive(Clone, Copy, PartialEq)]
pub enum Unit {
    Count,
    Millisecond,
    Kilobyte,
    /// PostgreSQL's page of 8 kB.
    Page,
}

const TIMEOUT: Kind = Kind::Integer(Unit::Millisecond, 0, i32::MAX);
const POSITIVE: Kind = Kind::Integer(Unit::Count, 1, i32::MAX);
const WORKERS: Kind = Kind::Integer(Unit::Count, 0, 1024);
const COMMIT_LEVELS: &[&str] = &["local", "remote_write", "remote_apply", "on", "off"];
const PLAN_MODES: &[&str] = &["auto", "force_generic_plan", "force_custom_plan"];
const SEVERITIES: &[&str] = &[
    "debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "notice", "warning", "error",
];

/// The settings that ParameterStatus sends to the client.
pub const REPORTED: &[Definition] = &[
    ("application_name", "", Kind::Text),
    ("client_encoding", "UTF8", Kind::Encoding),
    ("DateStyle", "ISO, MDY", Kind::Style),
    ("default_transaction_read_only", "off", Kind::Bool),
    ("in_hot_standby", "off", Kind::Fixed),
    ("integer_datetimes", "on", Kind::Fixed),
    ("IntervalStyle", "postgres", Kind::Style),
    ("is_superuser", "on", Kind::Fixed),
    ("server_encoding", "UTF8", Kind::Fixed),
    ("server_version", "15.0", Kind::Fixed),
    ("session_authorization", "postgres", Kind::Text),
    ("standard_conforming_strings", "on", Kind::Only),
    ("TimeZone", "UTC", Kind::TimeZone),
];

/// The other settings that a session obeys.
const OBEYED: &[Definition] = &[
    ("array_nulls", "on", Kind::Only),
    ("backslash_quote", "safe_encoding", Kind::Only),
    ("bytea_output", "hex", Kind::Style),
    ("check_function_bodies", "on", Kind::Bool),
    ("client_min_messages", "notice", Kind::Word(SEVERITIES)),
    ("default_table_access_method", "heap", Kind::Only),
    ("default_tablespace", "", Kind::Only),
    ("default_text_search_config", "pg_catalog.english", Kind::Style),
    ("default_transaction_isolation", "serializable", Kind::Isolation),
    ("default_with_oids", "off", Kind::Only),
    ("extra_float_digits", "1", Kind::Style),
    ("idle_in_transaction_session_timeout", "0", TIMEOUT),
    ("idle_session_timeout", "0", TIMEOUT),
    ("lc_collate", "C.UTF-8", Kind::Fixed),
    ("lc_ctype", "C.UTF-8", Kind::Fixed),
    ("lc_messages", "C", Kind::Only),
    ("lc_monetary", "C", Kind::Only),
    ("lc_numeric", "C", Kind::Only),
    ("lc_time", "C", Kind::Only),
    ("lock_timeout", "0", TIMEOUT),
    ("max_connections", "100", Kind::Fixed),
    ("max_identifier_length", "63", Kind::Fixed),
    ("max_index_keys", "32", Kind::Fixed),
    ("max_prepared_transactions", "0", Kind::Fixed),
    ("pg_trgm.similarity_threshold", "0.3", Kind::Style),
    ("pg_trgm.strict_word_similarity_threshold", "0.5", Kind::Style),
    ("pg_trgm.word_similarity_threshold", "0.6", Kind::Style),
    ("quote_all_identifiers", "off", Kind::Only),
    ("role", "none", Kind::Text),
    ("search_path", "\"$user\", public", Kind::Path),
    ("server_version_num", "150000", Kind::Fixed),
    ("session_replication_role", "origin", Kind::Word(&["origin", "replica", "local"])),
    ("spanner.read_staleness", "0", TIMEOUT),
    ("statement_timeout", "0", TIMEOUT),
    ("temp_file_limit", "-1", Kind::Integer(Unit::Kilobyte, -1, i32::MAX)),
    ("temp_tablespaces", "", Kind::Only),
    ("transaction_isolation", "serializable", Kind::Isolation),
    ("transaction_read_only", "off", Kind::Bool),
    ("transaction_timeout", "0", Kind::Only),
    ("transform_null_equals", "off", Kind::Only),
    ("work_mem", "4MB", Kind::Integer(Unit::Kilobyte, 64, i32::MAX)),
];

/// The settings that can change no result here. They tune PostgreSQL's planner and its memory,
/// concern features that are refused, or allow less than a session always gets.
const WITHOUT_EFFECT: &[Definition] = &[
    ("autovacuum_naptime", "1min", Kind::Fixed),
    ("autovacuum_vacuum_scale_factor", "0.2", Kind::Fixed),
    ("autovacuum_vacuum_threshold", "50", Kind::Fixed),
    ("constraint_exclusion", "partition", Kind::Word(&["partition", "on", "off"])),
    ("cpu_index_tuple_cost", "0.005", Kind::Real),
    ("cpu_operator_cost", "0.0025", Kind::Real),
    ("cpu_tuple_cost", "0.01", Kind::Real),
    ("cursor_tuple_fraction", "0.1", Kind::Real),
    ("deadlock_timeout", "1s", Kind::Integer(Unit::Millisecond, 1, i32::MAX)),
    ("default_statistics_target", "100", Kind::Integer(Unit::Count, 1, 10_000)),
    ("default_toast_compression", "pglz", Kind::Word(&["pglz", "lz4"])),
    ("default_transaction_deferrable", "off", Kind::Bool),
    ("effective_cache_size", "4GB", Kind::Integer(Unit::Page, 1, i32::MAX)),
    ("effective_io_concurrency", "1", Kind::Integer(Unit::Count, 0, 1000)),
    ("enable_async_append", "on", Kind::Bool),
    ("enable_bitmapscan", "on", Kind::Bool),
    ("enable_gathermerge", "on", Kind::Bool),
    ("enable_hashagg", "on", Kind::Bool),
    ("enable_hashjoin", "on", Kind::Bool),
    ("enable_incremental_sort", "on", Kind::Bool),
    ("enable_indexonlyscan", "on", Kind::Bool),
    ("enable_indexscan", "on", Kind::Bool),
    ("enable_material", "on", Kind::Bool),
    ("enable_memoize", "on", Kind::Bool),
    ("enable_mergejoin", "on", Kind::Bool),
    ("enable_nestloop", "on", Kind::Bool),
    ("enable_parallel_append", "on", Kind::Bool),
    ("enable_parallel_hash", "on", Kind::Bool),
    ("enable_partition_pruning", "on", Kind::Bool),
    ("enable_partitionwise_aggregate", "off", Kind::Bool),
    ("enable_partitionwise_join", "off", Kind::Bool),
    ("enable_seqscan", "on", Kind::Bool),
    ("enable_sort", "on", Kind::Bool),
    ("enable_tidscan", "on", Kind::Bool),
    ("escape_string_warning", "on", Kind::Bool),
    ("from_collapse_limit", "8", POSITIVE),
    ("geqo", "on", Kind::Bool),
    ("geqo_threshold", "12", Kind::Integer(Unit::Count, 2, i32::MAX)),
    ("gin_pending_list_limit", "4MB", Kind::Integer(Unit::Kilobyte, 64, i32::MAX)),
    ("hash_mem_multiplier", "2", Kind::Real),
    ("jit", "off", Kind::Bool),
    ("jit_above_cost", "100000", Kind::Real),
    ("jit_optimize_above_cost", "500000", Kind::Real),
    ("join_collapse_limit", "8", POSITIVE),
    ("maintenance_work_mem", "64MB", Kind::Integer(Unit::Kilobyte, 1024, i32::MAX)),
    ("max_parallel_maintenance_workers", "2", WORKERS),
    ("max_parallel_workers", "8", WORKERS),
    ("max_parallel_workers_per_gather", "2", WORKERS),
    ("min_parallel_index_scan_size", "512kB", Kind::Integer(Unit::Page, 0, i32::MAX / 3)),
    ("min_parallel_table_scan_size", "8MB", Kind::Integer(Unit::Page, 0, i32::MAX / 3)),
    ("parallel_leader_participation", "on", Kind::Bool),
    ("parallel_setup_cost", "1000", Kind::Real),
    ("parallel_tuple_cost", "0.1", Kind::Real),
    ("plan_cache_mode", "auto", Kind::Word(PLAN_MODES)),
    ("random_page_cost", "4", Kind::Real),
    ("row_security", "on", Kind::Bool),
    ("seq_page_cost", "1", Kind::Real),
    ("synchronize_seqscans", "on", Kind::Bool),
    ("synchronous_commit", "on", Kind::Word(COMMIT_LEVELS)),
    ("temp_buffers", "8MB", Kind::Integer(Unit::Page, 100, i32::MAX / 2)),
    ("transaction_deferrable", "off", Kind::Bool),
    ("vacuum_cost_delay", "0", Kind::Integer(Unit::Millisecond, 0, 100)),
    ("xmlbinary", "base64", Kind::Word(&["base64", "hex"])),
    ("xmloption", "content", Kind::Word(&["content", "document"])),
];

/// The settings that `pg_settings` and SHOW ALL leave out. The last is one of PostgreSQL 17, whose
/// dumps begin by turning it off.
const HIDDEN: [&str; 5] =
    ["default_with_oids", "is_superuser", "role", "session_authorization", "transaction_timeout"];

/// Returns the setting with a name in lower case.
pub fn find(key: &str) -> Option<&'static Definition> {
    static BY_KEY: LazyLock<HashMap<String, &Definition>> =
        LazyLock::new(|| all().map(|it| (it.0.to_ascii_lowercase(), it)).collect());
    BY_KEY.get(key).copied()
}

/// Returns the settings that `pg_settings` lists, in the order of their names.
pub fn listed() -> Vec<&'static Definition> {
    let mut listed = Vec::from_iter(all().filter(|it| !HIDDEN.contains(&it.0)));
    listed.sort_by_cached_key(|it| it.0.to_ascii_lowercase());
    listed
}

/// Returns the error for a name without a definition.
pub fn unknown(name: &str) -> Error {
    // The names in `pg_settings` of PostgreSQL 15, and those that it hides.
    if include_str!("names.txt").split_whitespace().any(|it| it.eq_ignore_ascii_case(name)) {
        return Error::unsupported(format!("the setting \"{name}\""));
    }
    error!(UNDEFINED_OBJECT, "unrecognized configuration parameter \"{name}\"")
}

fn all() -> impl Iterator<Item = &'static Definition> {
    REPORTED.iter().chain(OBEYED).chain(WITHOUT_EFFECT)
}
