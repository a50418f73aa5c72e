//! Finds what a statement equates: in its conditions, its assignments and its new rows.
//!
//! It ignores `OR` and `NOT`, so it may find too much. That only adds premises.

use std::collections::BTreeSet;

use super::fragment::{Fragment, Term};

/// The tokens at which an operand ends, on either side.
const BOUNDARIES: [&str; 35] = [
    ",",
    ";",
    "=",
    "!",
    "AND",
    "OR",
    "NOT",
    "IS",
    "IN",
    "LIKE",
    "GLOB",
    "ESCAPE",
    "WHEN",
    "THEN",
    "ELSE",
    "SELECT",
    "DISTINCT",
    "AS",
    "FROM",
    "JOIN",
    "LEFT",
    "INNER",
    "CROSS",
    "ON",
    "WHERE",
    "GROUP",
    "HAVING",
    "ORDER",
    "BY",
    "LIMIT",
    "UNION",
    "EXCEPT",
    "INTERSECT",
    "SET",
    "DO",
];

pub const COMPOUNDS: [&str; 3] = ["UNION", "EXCEPT", "INTERSECT"];

/// The tokens that negate an operator. Two of them, as in `IS NOT DISTINCT FROM`, do not.
const NEGATIONS: [&str; 4] = ["!", "<", "NOT", "DISTINCT"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Condition,
    /// A comparison by which the statement selects no row: a negated one, or one in an assignment.
    Test,
    /// The statement stores the values.
    Assignment,
}

/// Terms, and the values that a statement gives for them together.
#[derive(Clone)]
pub struct Equality<'a> {
    pub role: Role,
    /// The position at which its chain of `AND`s begins.
    pub conjunction: usize,
    pub terms: Vec<Option<Term>>,
    pub values: Values<'a>,
}

#[derive(Clone)]
pub enum Values<'a> {
    Rows(Vec<Vec<Fragment<'a>>>),
    /// A query, or the name of a table after `IN`.
    Query(Fragment<'a>),
}

/// What a statement does to which table.
pub struct Target<'a> {
    pub table: String,
    /// One of `INSERT`, `UPDATE` and `DELETE`.
    pub verb: &'static str,
    /// The columns that an insertion names.
    pub columns: Vec<String>,
    /// The rows after `VALUES`, or the results of a query. A compound query has none.
    pub rows: Vec<Vec<Fragment<'a>>>,
    /// What follows the `FROM` of that query.
    pub from: Option<Fragment<'a>>,
    /// The whole query.
    pub query: Option<Fragment<'a>>,
}

/// Returns the comparisons and assignments of a statement.
pub fn find(statement: Fragment<'_>) -> Vec<Equality<'_>> {
    let mut assignments = BTreeSet::new();
    let mut found = Vec::new();
    let left_boundaries = [&BOUNDARIES[..], &["(", "CASE"]].concat();
    let right_boundaries = [&BOUNDARIES[..], &[")", "END", "RIGHT", "FULL", "NATURAL"]].concat();
    // The position before which every comparison is a test.
    let mut end_of_tests = 0;
    for at in statement.start..statement.end {
        let rest = statement.after(at);
        let mut role = if at < end_of_tests { Role::Test } else { Role::Condition };
        if statement.has_at(at, &["SET"]) {
            let clause = rest.until(&["FROM", "WHERE", "ON", ";"]);
            assignments.extend(clause.split(",").iter().map(|it| it.find(&["="])));
            end_of_tests = clause.end;
        } else if statement.has_at(at, &["NOT"]) && rest.begins_with(&["EXISTS", "("]) {
            end_of_tests = end_of_tests.max(rest.until(&right_boundaries).end);
        } else if statement.has_at(at, &["CASE"]) {
            let mut arms = rest.until(&["END"]).split("WHEN").into_iter();
            let terms = vec![arms.next().and_then(Fragment::term)];
            let values = Values::Rows(arms.map(|it| vec![it.until(&["THEN"])]).collect());
            found.push(Equality { role, conjunction: at, terms, values });
        } else if statement.has_at(at, &["USING"]) {
            let columns = rest.first_group().split(",");
            found.push(Equality::of_rows(role, at, &columns, vec![columns.clone()]));
        } else if statement.has_at(at, &["AS"]) {
            found.extend(aliases(statement, at, &left_boundaries));
        }
        let Some(length) = operator_length(statement, at) else { continue };
        let conjunction =
            statement.before(at).since(&["OR", "WHERE", "ON", ",", "(", "CASE"]).start;
        let left = statement.before(at).since(&left_boundaries).items();
        let right = statement.after(at + length - 1).until(&right_boundaries);
        let negations = (at..at + length).filter(|at| statement.has_at(*at, &NEGATIONS));
        if assignments.contains(&at) {
            role = Role::Assignment;
        } else if negations.count() == 1 {
            role = Role::Test;
            end_of_tests = end_of_tests.max(right.end);
        }

        let is_list = statement.has_at(at + length - 1, &["IN"]);
        let query = right.unwrap();
        let is_table = is_list && !right.begins_with(&["("]);
        if is_table || (query.is_query() && (is_list || left.len() > 1)) {
            if left.iter().all(|it| it.is_constant()) {
                let as_terms =
                    |row: &Vec<_>| Equality::of_rows(role, conjunction, row, vec![left.clone()]);
                found.extend(results(query).iter().map(as_terms));
            }
            let terms = left.into_iter().map(Fragment::term).collect();
            found.push(Equality { role, conjunction, terms, values: Values::Query(query) });
            continue;
        }
        let rows = if is_list {
            right.first_group().split(",").into_iter().map(Fragment::items).collect()
        } else {
            vec![right.items()]
        };
        if role != Role::Assignment {
            for row in rows.iter().filter(|row| !row.iter().all(|it| it.is_constant())) {
                found.push(Equality::of_rows(role, conjunction, row, vec![left.clone()]));
            }
        }
        found.push(Equality::of_rows(role, conjunction, &left, rows));
    }
    found.retain(|it| it.terms.iter().any(Option::is_some));
    found
}

/// Returns the names that an `AS` gives to the results of a query: in `name AS who`, and in
/// `WITH v (who) AS (SELECT name ...)`. A value for such a name is one for its result.
fn aliases<'a>(statement: Fragment<'a>, at: usize, boundaries: &[&str]) -> Vec<Equality<'a>> {
    let (before, after) = (statement.before(at).since(boundaries), statement.after(at));
    let link = |results: &[_], names| Equality::of_rows(Role::Test, at, results, vec![names]);
    if !after.begins_with(&["(", "MATERIALIZED", "NOT"]) {
        return vec![link(&[before], vec![after.before(at + 2)])];
    }
    let names = before.first_group().split(",");
    results(after.first_group()).iter().map(|row| link(row, names.clone())).collect()
}

/// Returns the results of each `SELECT` of a query, without their names.
pub fn results(query: Fragment<'_>) -> Vec<Vec<Fragment<'_>>> {
    let mut rows = Vec::new();
    for select in query.split_at_any(&COMPOUNDS) {
        let mut body = select.after(select.find(&["SELECT"]));
        if body.begins_with(&["DISTINCT", "ALL"]) {
            body = body.after(body.start);
        }
        let results = body.until(&["FROM", "WHERE", "ON", "LIMIT"]).split(",");
        rows.push(results.into_iter().map(|it| it.until(&["AS"])).collect());
    }
    rows
}

impl<'a> Equality<'a> {
    fn of_rows(
        role: Role,
        conjunction: usize,
        terms: &[Fragment<'a>],
        rows: Vec<Vec<Fragment<'a>>>,
    ) -> Equality<'a> {
        let terms = terms.iter().map(|it| it.term()).collect();
        Equality { role, conjunction, terms, values: Values::Rows(rows) }
    }

    /// Returns the position of a term among its own.
    pub fn place(&self, term: &str) -> Option<usize> {
        self.terms.iter().position(|it| it.as_ref().is_some_and(|it| it.text == term))
    }
}

impl<'a> Target<'a> {
    pub fn of(statement: Fragment<'a>) -> Option<Target<'a>> {
        let start = statement.find(&["INSERT", "REPLACE", "UPDATE", "DELETE"]);
        let mut rest = statement.part(start..statement.end);
        let verb = if rest.begins_with(&["UPDATE"]) {
            rest = rest.after(start + if rest.has_at(start + 1, &["OR"]) { 2 } else { 0 });
            "UPDATE"
        } else if rest.begins_with(&["DELETE"]) {
            rest = rest.after(start + 1);
            "DELETE"
        } else {
            rest = rest.after(rest.find(&["INTO"]));
            "INSERT"
        };
        if rest.has_at(rest.start + 1, &["."]) {
            rest = rest.after(rest.start + 1);
        }
        let table = rest.tokens().first()?.name();
        let mut target =
            Target { table, verb, columns: Vec::new(), rows: Vec::new(), from: None, query: None };
        if verb == "INSERT" {
            target.read_rows(rest);
        }
        Some(target)
    }

    /// Returns the columns that the rows are for, in a table with these.
    pub fn columns_among<'b>(&'b self, all: &'b [String]) -> &'b [String] {
        if self.columns.is_empty() { all } else { &self.columns }
    }

    fn read_rows(&mut self, insertion: Fragment<'a>) {
        let head = insertion.until(&["VALUES", "SELECT", "WITH"]);
        let names = head.first_group().split(",").into_iter();
        self.columns.extend(names.filter_map(|it| it.tokens().first().map(|name| name.name())));
        let body = insertion.after(head.end);
        let conflict = body.find(&["CONFLICT"]);
        let end = if body.has_at(conflict - 1, &["ON"]) { conflict - 1 } else { body.end };
        let query = insertion.part(head.end..end);
        self.query = Some(query);
        if insertion.has_at(head.end, &["WITH"]) || body.find(&COMPOUNDS) < body.end {
            return;
        }
        if insertion.has_at(head.end, &["VALUES"]) {
            let rows = body.until(&["ON"]).split(",").into_iter();
            self.rows.extend(rows.map(|row| row.first_group().split(",")));
            // `DEFAULT VALUES` gives one row, of no column.
            self.rows.resize(self.rows.len().max(1), Vec::new());
            return;
        }
        self.rows = results(query);
        let end = body.find(&["FROM", "WHERE", "ON", "LIMIT"]);
        self.from = body.has_at(end, &["FROM"]).then(|| body.after(end));
    }
}

/// Returns whether a statement calls a table by this name or alias.
pub fn is_name_of(statement: Fragment<'_>, table: &str, qualifier: &str) -> bool {
    let tokens = statement.tokens();
    let mut uses = (0..tokens.len()).filter(|at| tokens[*at].text.eq_ignore_ascii_case(table));
    qualifier == table
        || uses.any(|at| {
            let alias = tokens[at + 1..].iter().find(|it| !it.is("AS"));
            alias.is_some_and(|it| it.name() == qualifier)
        })
}

/// Returns the number of tokens of the test for equality that begins at a position, if one does.
fn operator_length(statement: Fragment<'_>, at: usize) -> Option<usize> {
    const OPERATORS: [&[&str]; 14] = [
        &["=", "="],
        &["="],
        &["!", "="],
        &["<", ">"],
        &["IS", "NOT", "DISTINCT", "FROM"],
        &["IS", "DISTINCT", "FROM"],
        &["IS", "NOT"],
        &["IS"],
        &["NOT", "IN"],
        &["IN"],
        &["NOT", "LIKE"],
        &["LIKE"],
        &["NOT", "GLOB"],
        &["GLOB"],
    ];
    let is_first = statement.has_at(at, &["=", "!", "<", "IS", "NOT", "IN", "LIKE", "GLOB"]);
    if !is_first || statement.has_at(at.wrapping_sub(1), &["=", "!", "<", ">", "IS", "NOT"]) {
        return None;
    }
    let matches = |words: &&[&str]| (at..).zip(*words).all(|(at, it)| statement.has_at(at, &[it]));
    OPERATORS.into_iter().find(matches).map(<[&str]>::len)
}
