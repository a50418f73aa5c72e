//! Quotes names and strings for SQL.

/// The keywords that cannot name a column.
const RESERVED: &str = " all analyse analyze and any array as asc asymmetric authorization binary \
    both case cast check collate collation column concurrently constraint create cross \
    current_catalog current_date current_role current_schema current_time current_timestamp \
    current_user default deferrable desc distinct do else end except false fetch for foreign \
    freeze from full grant group having ilike in initially inner intersect into is isnull join \
    lateral leading left like limit localtime localtimestamp natural not notnull null offset on \
    only or order outer overlaps placing primary references returning right select session_user \
    similar some symmetric table tablesample then to trailing true union unique user using \
    variadic verbose when where window with ";

/// The keywords that can name a column, and that PostgreSQL quotes all the same.
const QUOTED: &str = "between bigint bit boolean char character coalesce dec decimal exists \
    extract float greatest grouping inout int integer interval least national nchar none \
    normalize nullif numeric out overlay position precision real row setof smallint substring \
    time timestamp treat trim values varchar";

/// Returns whether a word in lower case is a keyword that cannot name a column.
pub fn is_reserved(word: &str) -> bool {
    static WORDS: std::sync::LazyLock<Vec<&str>> =
        std::sync::LazyLock::new(|| RESERVED.split_whitespace().collect());
    WORDS.binary_search(&word).is_ok()
}

/// Returns the keywords that need quotes as names.
pub(crate) fn keywords() -> impl Iterator<Item = &'static str> {
    RESERVED.split_whitespace().chain(QUOTED.split(' '))
}

/// Quotes a name if it needs quotes.
pub fn quote_name(name: &str) -> String {
    let is_plain = name.starts_with(|first| matches!(first, 'a'..='z' | '_'))
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
    if is_plain && !is_reserved(name) && !QUOTED.split(' ').any(|word| word == name) {
        return name.into();
    }
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes a string.
pub fn quote_literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
