//! Statements that take a key from other rows: those of `WITH`, a subquery, JSON or a table.

use model::Random;

use super::schema::{Key, Row, Shape};

/// A table, and one other row with a key of that table.
pub struct Join<'a> {
    table: &'a str,
    filter: &'a str,
    /// The SQL before the statement's verb.
    prefix: String,
    /// The item of `FROM` that has the row.
    source: String,
    /// Each part of the key, with the expression that it must equal.
    pairs: Vec<(String, String)>,
    /// Whether the row is in a table. Its key then has a premise only if the write changes its row.
    is_stored: bool,
}

pub struct Change {
    pub sql: String,
    /// Whether the statement must fail if its row is gone.
    pub needs_row: bool,
}

impl<'a> Join<'a> {
    pub fn draw(random: &mut Random, table: &'a Shape, key: &Key, row: &Row) -> Join<'a> {
        let is_hidden = random.chance(1, 2);
        let kind = random.below(4);
        let mut values = Vec::new();
        let mut names = Vec::new();
        let mut aliases = Vec::new();
        let mut pairs = Vec::new();
        for (at, (form, column)) in key.parts.iter().enumerate() {
            let value = if is_hidden { hide(&row[column]) } else { row[column].clone() };
            let name = format!("k{at}");
            let operand = if kind == 0 { format!("(value ->> {at})") } else { name.clone() };
            let part = form.replace('#', &format!("{}.{column}", table.name));
            pairs.push((part, form.replace('#', &operand)));
            aliases.push(format!("{value} AS {name}"));
            values.push(value);
            names.push(name);
        }
        let (values, names) = (values.join(", "), names.join(", "));
        let (prefix, source) = match kind {
            0 => (String::new(), json_rows(&values)),
            1 => (format!("WITH given ({names}) AS (VALUES ({values})) "), "given".into()),
            2 => (String::new(), format!("(SELECT {})", aliases.join(", "))),
            _ => {
                let fill = format!("INSERT INTO staged ({names}) VALUES ({values})");
                (format!("DELETE FROM staged; {fill}; "), "staged".into())
            }
        };
        Join { table: &table.name, filter: key.filter, prefix, source, pairs, is_stored: kind == 3 }
    }

    /// Returns a statement that deletes or reads the row with the key, or sets its `note`.
    pub fn change(self, random: &mut Random, note: &str) -> Change {
        let Join { table, filter, prefix, source, pairs, is_stored } = self;
        let equalities = pairs.iter().map(|(part, operand)| format!("{part} = {operand}"));
        let on = Vec::from_iter(equalities).join(" AND ") + filter;
        let (parts, operands): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
        let (parts, query) =
            (parts.join(", "), format!("SELECT {} FROM {source}", operands.join(", ")));
        let sql = match random.below(if is_stored { 4 } else { 6 }) {
            0 => format!("UPDATE {table} SET note = '{note}' FROM {source} WHERE {on}"),
            1 => format!("DELETE FROM {table} WHERE ({parts}) IN ({query}){filter}"),
            2 => format!("DELETE FROM {table} WHERE ({parts}) = ({query}){filter}"),
            3 => format!("DELETE FROM {table} WHERE EXISTS (SELECT 1 FROM {source} WHERE {on})"),
            _ => format!("INSERT INTO journal SELECT tag FROM {source} JOIN {table} ON {on}"),
        };
        Change { needs_row: !is_stored && sql.starts_with("UPDATE"), sql: prefix + &sql }
    }
}

/// Returns a query that takes one row of `width` values from JSON.
pub fn select_from_json(values: &str, width: usize) -> String {
    let results = Vec::from_iter((0..width).map(|at| format!("value ->> {at}")));
    format!("SELECT {} FROM {} WHERE TRUE", results.join(", "), json_rows(values))
}

fn json_rows(values: &str) -> String {
    format!("json_each(json_array(json_array({values})))")
}

/// Returns an expression that has the value of a literal, and does not spell it.
fn hide(literal: &str) -> String {
    match (literal.parse::<i64>(), literal.as_bytes()) {
        (Ok(number), _) => format!("{} - 100", number + 100),
        (_, [b'\'', letter, b'\'']) => format!("char({letter})"),
        _ => literal.into(),
    }
}
