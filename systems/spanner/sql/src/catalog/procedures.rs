//! The built-in functions that have a row in `pg_proc`, with the facts of PostgreSQL 15.
//!
//! Those are the functions that `pg_type` and `pg_am` name, and the scalar ones that Spanner has
//! and whose parameters have no names, modes or defaults.
//!
//! A line of `procedures.txt` has a name, an OID, four letters, the name of the function's source,
//! and the OIDs of the types of its result and its parameters. The letters are `provolatile`,
//! `proparallel`, `proisstrict` and `proleakproof`. The lines are sorted by name.
//! `conformance/catalog.py` compares them with PostgreSQL.

use std::sync::LazyLock;

use spanner_values::quote_name;

use super::Namespace;

pub static PROCEDURES: LazyLock<Vec<Procedure>> = LazyLock::new(|| {
    let all = Vec::from_iter(include_str!("procedures.txt").lines().map(Procedure::parse));
    assert!(all.is_sorted_by_key(|it| it.name), "A binary search finds the names.");
    all
});

/// The names that have one line, and further overloads in PostgreSQL.
const PARTLY_LISTED: &str = "\
    array_fill char format interval isempty json_build_array json_build_object \
    jsonb_build_array jsonb_build_object like_escape log10 lower_inc lower_inf lpad \
    quote_literal quote_nullable range_merge rpad upper_inc upper_inf varchar";

/// The types of their parameters and results that no `Type` names.
const PSEUDO_TYPES: [(u32, &str); 10] = [
    (269, "table_am_handler"),
    (325, "index_am_handler"),
    (2275, "cstring"),
    (2276, "\"any\""),
    (2277, "anyarray"),
    (2281, "internal"),
    (3500, "anyenum"),
    (3831, "anyrange"),
    (5077, "anycompatible"),
    (5078, "anycompatiblearray"),
];

pub struct Procedure {
    pub name: &'static str,
    pub oid: u32,
    pub volatility: &'static str,
    pub parallel: &'static str,
    pub is_strict: bool,
    pub is_leakproof: bool,
    pub source: &'static str,
    pub result: u32,
    pub parameters: Vec<u32>,
}

/// Returns the OID of the only function with a name.
pub fn procedure(name: &str) -> Option<u32> {
    match Procedure::named(name) {
        [only] if !PARTLY_LISTED.split(' ').any(|it| it == name) => Some(only.oid),
        _ => None,
    }
}

pub(super) fn pseudo_type_name(oid: u32) -> Option<&'static str> {
    PSEUDO_TYPES.iter().find(|(own, _)| *own == oid).map(|(_, name)| *name)
}

impl Procedure {
    pub fn named(name: &str) -> &'static [Procedure] {
        let rest = &PROCEDURES[PROCEDURES.partition_point(|it| it.name < name)..];
        &rest[..rest.partition_point(|it| it.name == name)]
    }

    pub fn with_oid(oid: u32) -> Option<&'static Procedure> {
        PROCEDURES.iter().find(|it| it.oid == oid)
    }

    /// Returns its name as `regproc` prints it.
    pub fn unique_name(&self) -> String {
        let schema = if procedure(self.name).is_some() { "" } else { "pg_catalog." };
        format!("{schema}{}", quote_name(self.name))
    }

    /// Returns its name with the types of its parameters, as `regprocedure` prints it.
    pub fn signature(&self, names: &Namespace) -> String {
        let type_name = |oid: &u32| match pseudo_type_name(*oid) {
            Some(name) => name.to_string(),
            None => names.data_type_name(*oid),
        };
        let types = Vec::from_iter(self.parameters.iter().map(type_name));
        format!("{}({})", quote_name(self.name), types.join(","))
    }

    fn parse(line: &'static str) -> Procedure {
        let words = Vec::from_iter(line.split(' '));
        let [name, oid, letters, source, result, parameters @ ..] = &words[..] else {
            panic!("A function has five facts before its parameters.")
        };
        let number = |word: &&str| word.parse().expect("It is an OID.");
        Procedure {
            name,
            oid: number(oid),
            volatility: &letters[..1],
            parallel: &letters[1..2],
            is_strict: &letters[2..3] == "t",
            is_leakproof: &letters[3..] == "t",
            source,
            result: number(result),
            parameters: parameters.iter().map(number).collect(),
        }
    }
}
