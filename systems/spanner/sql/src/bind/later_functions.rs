//! The built-in functions that release 4 lacked. A user may have written one of the same name,
//! and a call that meant the user's function keeps that meaning: in a lenient routine, and for a
//! function of an extension also in a view.

use spanner_values::{Type, is_in_postgres};

use crate::catalog::Routine;

const NAMES: &str = "aclexplode array_to_tsvector crypt gen_random_bytes gen_salt \
    get_current_ts_config numnode pg_index_column_has_property pg_last_xact_replay_timestamp \
    pg_lsn pg_relation_is_updatable pg_stat_get_live_tuples pg_timezone_abbrevs pg_timezone_names \
    pg_wal_lsn_diff phraseto_tsquery plainto_tsquery row_security_active setweight show_limit \
    show_trgm similarity strict_word_similarity strip to_tsquery to_tsvector ts_delete ts_filter \
    ts_headline ts_match_qv ts_match_vq ts_rank ts_rank_cd tsquery_and tsquery_not tsquery_or \
    tsquery_phrase tsvector_concat tsvector_to_array websearch_to_tsquery word_similarity";

/// Returns whether release 4 lacked the built-in function with this name.
pub(super) fn is_later(name: &str) -> bool {
    NAMES.split(' ').any(|it| it == name)
}

/// Returns whether a routine that accepts a call in such a text hides the built-in function.
pub(super) fn hides_built_in(name: &str, routine: &Routine, is_in_routine: bool) -> bool {
    let is_later_type = |oid: u32| [Type::TsVector.oid(), Type::TsQuery.oid()].contains(&oid);
    // A view needs no exception: it has the schema of each routine whose name is in `pg_catalog`.
    let may_hide = is_in_routine || !is_in_postgres(name);
    is_later(name) && may_hide && !routine.types().any(is_later_type)
}
