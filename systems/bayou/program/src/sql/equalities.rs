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

const COMPOUNDS: [&str; 3] = ["UNION", "EXCEPT", "INTERSECT"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Condition,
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
}

/// Returns the comparisons and assignments of a statement.
pub fn find(statement: Fragment<'_>) -> Vec<Equality<'_>> {
    let mut assignments = BTreeSet::new();
    let mut found = Vec::new();
    let left_boundaries = [&BOUNDARIES[..], &["(", "CASE"]].concat();
    let right_boundaries = [&BOUNDARIES[..], &[")", "END"]].concat();
    for at in statement.start..statement.end {
        let rest = statement.after(at);
        if statement.has_at(at, &["SET"]) {
            let clause = rest.until(&["FROM", "WHERE", "ON", ";"]);
            assignments.extend(clause.split(",").iter().map(|it| it.find(&["="])));
        } else if statement.has_at(at, &["CASE"]) {
            let mut arms = rest.until(&["END"]).split("WHEN").into_iter();
            let terms = vec![arms.next().and_then(Fragment::term)];
            let values = Values::Rows(arms.map(|it| vec![it.until(&["THEN"])]).collect());
            found.push(Equality { role: Role::Condition, conjunction: at, terms, values });
        }
        let Some(length) = operator_length(statement, at) else { continue };
        let conjunction =
            statement.before(at).since(&["OR", "WHERE", "ON", ",", "(", "CASE"]).start;
        let left = statement.before(at).since(&left_boundaries);
        let right = statement.after(at + length - 1).until(&right_boundaries);
        let role = if assignments.contains(&at) { Role::Assignment } else { Role::Condition };
        let terms =
            |side: Fragment<'_>| Vec::from_iter(side.items().into_iter().map(Fragment::term));
        if statement.has_at(at + length - 1, &["IN"]) {
            found.push(Equality {
                role,
                conjunction,
                terms: terms(left),
                values: list(right.first_group()),
            });
            continue;
        }
        found.push(Equality {
            role,
            conjunction,
            terms: terms(left),
            values: Values::Rows(vec![right.items()]),
        });
        if role == Role::Condition {
            let values = Values::Rows(vec![left.items()]);
            found.push(Equality { role, conjunction, terms: terms(right), values });
        }
    }
    found.retain(|it| it.terms.iter().any(Option::is_some));
    found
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
        let mut target = Target { table, verb, columns: Vec::new(), rows: Vec::new(), from: None };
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
        let is_marked = body.begins_with(&["DISTINCT", "ALL"]);
        let body = if is_marked { body.after(body.start) } else { body };
        let results = body.until(&["FROM", "WHERE", "ON", "LIMIT"]);
        self.rows.push(results.split(",").into_iter().map(|it| it.until(&["AS"])).collect());
        self.from = body.has_at(results.end, &["FROM"]).then(|| body.after(results.end));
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

/// Returns the values between the parentheses after `IN`.
fn list(content: Fragment<'_>) -> Values<'_> {
    if content.is_query() {
        return Values::Query(content);
    }
    Values::Rows(content.split(",").into_iter().map(Fragment::items).collect())
}
