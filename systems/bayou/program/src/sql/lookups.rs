//! Finds the lookups of a statement: the values that it gives for all parts of some unique key.
//!
//! It follows them through joins, inline rows, foreign keys, views and triggers. SQLite computes
//! the values.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::Connection;

use super::connection::own;
use super::equalities::{self, Equality, Role, Target, Values};
use super::fragment::{Fragment, Source, Term};
use super::inline_rows::{InlineRows, InlineValues};
use super::joined_keys::{Change, JoinedKey};
use super::lexer::Kind;
use super::sandbox::{Sandbox, Stop};
use super::table::{Table, Tables, quote};
use super::unique_key::{KeyKind, UniqueKey};
use super::value::{Parameters, Value};
use crate::encoding::digest;

/// The lookups for one key in one statement. A write of 1 MiB lists fewer values; only lists for
/// several parts of a key multiply to more.
const MAX_LOOKUPS: usize = 500_000;

/// In a longer chain such as `(a = 1 AND b = 2) OR (a = 3 AND b = 4)`, a conjunction with a whole
/// key is not combined with the others. That keeps the number of lookups linear.
const MAX_MIXED_CONJUNCTIONS: usize = 16;

/// The views and triggers through which a value is followed. They can form a circle.
const MAX_DEPTH: usize = 4;

/// A condition that finds at most one row.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lookup {
    pub table: String,
    pub key: UniqueKey,
    /// SQL with the parameters `@0`, `@1` and so on.
    pub condition: String,
    /// Whether a subquery gives a part of the key.
    pub has_subquery: bool,
    pub purpose: Purpose,
}

/// What a statement does with the row that it finds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// It is lost without the row.
    Update,
    /// It replaces or updates the row, or else inserts one.
    Upsert,
    Other,
}

/// The values for each condition.
pub type Lookups = BTreeMap<Lookup, BTreeSet<Vec<Value>>>;

/// The views, the triggers and the conflict clauses of a database.
pub struct Catalog {
    /// The type, the table and the SQL of each.
    entries: Vec<(String, String, String)>,
}

pub struct Finder<'a> {
    pub connection: &'a Connection,
    pub sandbox: &'a mut Sandbox,
    pub tables: &'a Tables,
    pub catalog: &'a Catalog,
    pub parameters: &'a Parameters,
    pub inline: &'a InlineRows<'a>,
    pub lookups: Lookups,
    pub joined: BTreeSet<JoinedKey>,
    /// The statements of the triggers that may fire, each with digests of those that fire it.
    pub triggered: BTreeMap<String, BTreeSet<u32>>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Operand {
    Constant(Value),
    Subquery(String),
    /// It stands for constants. Those of one source come from the same row.
    Inline(InlineValues),
}

/// The operands that one row of an equality has for the parts of a key.
type Partial = Vec<Option<Operand>>;

/// A statement, with the equalities that hold in it.
struct Scope<'a> {
    statement: Fragment<'a>,
    equalities: Vec<Equality<'a>>,
}

impl Catalog {
    pub fn read(connection: &Connection) -> rusqlite::Result<Catalog> {
        let query = "SELECT type, lower(tbl_name), sql FROM sqlite_schema
            WHERE type IN ('view', 'trigger')
            OR (type = 'table' AND sql LIKE '%conflict%replace%')";
        let mut query = own(connection, query)?;
        let entries =
            query.query_map([], |row| row.try_into())?.collect::<rusqlite::Result<_>>()?;
        Ok(Catalog { entries })
    }

    fn find<'a>(&'a self, kind: &'a str, table: &'a str) -> impl Iterator<Item = &'a str> {
        let entries = self.entries.iter().filter(move |it| it.0 == kind && it.1 == table);
        entries.map(|(_, _, sql)| sql.as_str())
    }
}

impl Finder<'_> {
    pub fn find(&mut self, statement: Fragment<'_>) -> Result<(), Stop> {
        if self.inline.has_natural_join() {
            let why = "NATURAL JOIN hides the keys that the write names: join with ON or USING";
            return Err(Stop::Fails(why.into()));
        }
        self.visit(statement, Vec::new(), 0)
    }

    /// Adds the lookups of a statement, a view or a trigger, for which its user has `given` values.
    fn visit<'a>(
        &mut self,
        statement: Fragment<'a>,
        given: Vec<Equality<'a>>,
        depth: usize,
    ) -> Result<(), Stop> {
        let target = Target::of(statement);
        let mut scope = Scope { statement, equalities: given };
        scope.equalities.extend(equalities::find(statement));
        if let Some(target) = &target {
            scope.equalities.push(self.new_rows(target)?);
        }
        scope.follow_joins();
        let names = statement.tokens().iter().filter(|it| it.is_name()).map(|it| it.name());
        let names = BTreeSet::from_iter(names.chain(target.iter().map(|it| it.table.clone())));
        for table in names.iter().filter_map(|name| self.tables.get(name)) {
            let verb = target.iter().find(|it| it.table == table.name).map(|it| it.verb);
            self.visit_table(&scope, &names, table, verb, depth == 0)?;
        }
        if depth == MAX_DEPTH {
            return Ok(());
        }
        let catalog = self.catalog;
        for sql in names.iter().flat_map(|name| catalog.find("view", name)) {
            let view = Source::new(sql);
            let query = view.all().after(view.all().find(&["AS"]));
            self.visit(query, scope.seen_by_view(view.all(), query), depth + 1)?;
        }
        let Some(target) = target else { return Ok(()) };
        for sql in catalog.find("trigger", &target.table) {
            let trigger = Source::new(sql);
            let all = trigger.all();
            let event = all.find(&["INSERT", "UPDATE", "DELETE"]);
            if !all.has_at(event, &[target.verb]) && !scope.overwrites() {
                continue;
            }
            let cause = digest(&statement.text());
            for action in all.after(all.find(&["BEGIN"])).split(";") {
                if self.triggered.entry(action.text().into()).or_default().insert(cause) {
                    self.visit(action, scope.seen_by_trigger(), depth + 1)?;
                }
            }
        }
        Ok(())
    }

    /// Returns the rows of an insertion as an equality.
    fn new_rows<'a>(&self, target: &Target<'a>) -> Result<Equality<'a>, Stop> {
        let mut all = self.tables.get(&target.table).map(|it| it.columns.clone());
        if all.is_none() && target.verb == "INSERT" {
            let mut query = own(self.connection, "SELECT lower(name) FROM pragma_table_info(?)")?;
            all = query.query_map([&target.table], |row| row.get(0))?.map(Result::ok).collect();
        }
        let all = all.unwrap_or_default();
        let term =
            |column: &String| Term { qualifier: Some(target.table.clone()), text: column.clone() };
        let terms = target.columns_among(&all).iter().map(term).map(Some).collect();
        let values = match target.query {
            Some(query) if target.rows.is_empty() => Values::Query(query),
            Some(query) if target.from.is_some() && self.inline.is_inline(query)? => {
                Values::Query(query)
            }
            _ => Values::Rows(target.rows.clone()),
        };
        Ok(Equality { role: Role::Assignment, conjunction: 0, terms, values })
    }

    fn visit_table(
        &mut self,
        scope: &Scope<'_>,
        names: &BTreeSet<String>,
        table: &Table,
        verb: Option<&str>,
        is_direct: bool,
    ) -> Result<(), Stop> {
        let replaces = self.catalog.find("table", &table.name).next().is_some();
        let overwrites = verb.is_some() && (replaces || scope.overwrites());
        let mut own = scope.about(table);
        for reference in table.foreign_keys(self.connection, self.tables)? {
            let parent = reference.parent;
            let translate = |term: &Term| {
                let at = reference.from.iter().position(|it| *it == term.text)?;
                Some(Term { qualifier: None, text: reference.to[at].clone() })
            };
            let equalities = rename(&own, translate);
            for key in parent.keys(self.connection)? {
                self.add(parent, key, &equalities, Purpose::Other)?;
            }
        }
        // A new value that some row has already fails the statement, unless that replaces the row.
        own.retain(|it| it.role != Role::Assignment || overwrites);
        let purpose = match verb {
            Some("UPDATE") if is_direct => Purpose::Update,
            Some("INSERT") if overwrites => Purpose::Upsert,
            _ => Purpose::Other,
        };
        let Finder { connection, tables, .. } = *self;
        let statement = scope.statement;
        let change = Change { connection, tables, table, statement, names, equalities: &own };
        for key in table.keys(connection)? {
            self.add(table, key, &own, purpose)?;
            if verb.is_some() && change.joins(key)? {
                let has_view =
                    names.iter().any(|it| self.catalog.find("view", it).next().is_some());
                let is_rowid = key.kind == KeyKind::Primary && table.is_keyed_by_rowid();
                self.joined.insert(JoinedKey {
                    table: table.name.clone(),
                    key: key.clone(),
                    is_upsert: purpose == Purpose::Upsert,
                    is_plain_number: is_rowid && !has_view && !change.reads_rowids()?,
                });
            }
        }
        Ok(())
    }

    /// Adds the lookups that give each part of a key, or each column in its expressions.
    fn add(
        &mut self,
        table: &Table,
        key: &UniqueKey,
        equalities: &[Equality<'_>],
        purpose: Purpose,
    ) -> Result<(), Stop> {
        for terms in key.spellings() {
            let mut all = Vec::new();
            for operands in self.combine(&terms, equalities)? {
                all.extend(self.expand(operands)?);
                check_count(all.len())?;
            }
            for operands in all {
                let mut values = Vec::new();
                let mut texts = BTreeMap::new();
                for (term, operand) in terms.iter().zip(operands) {
                    texts.insert(term.as_str(), operand.into_sql(&mut values));
                }
                // Subqueries alone select whichever row. The key then counts as joined.
                if values.is_empty() {
                    continue;
                }
                let lookup = Lookup {
                    table: table.name.clone(),
                    key: key.clone(),
                    condition: condition(key, &texts),
                    has_subquery: values.len() < terms.len(),
                    purpose,
                };
                self.lookups.entry(lookup).or_default().insert(values);
            }
        }
        Ok(())
    }

    /// Returns all ways in which some equalities together give a value for each term.
    fn combine(
        &mut self,
        terms: &[&String],
        equalities: &[Equality<'_>],
    ) -> Result<Vec<Vec<Operand>>, Stop> {
        if !terms.iter().all(|term| equalities.iter().any(|it| it.place(term).is_some())) {
            return Ok(Vec::new());
        }
        let mut conjunctions = BTreeMap::<usize, BTreeSet<Partial>>::new();
        for equality in equalities {
            let places = Vec::from_iter(terms.iter().map(|term| equality.place(term)));
            if places.iter().any(Option::is_some) {
                let rows = self.evaluate(equality, &places)?;
                conjunctions.entry(equality.conjunction).or_default().extend(rows);
            }
        }
        let is_long_chain = conjunctions.len() > MAX_MIXED_CONJUNCTIONS;
        let mut all = Vec::new();
        let mut mixed = BTreeSet::new();
        for rows in conjunctions.into_values() {
            let own = if is_long_chain { complete(&rows, terms.len())? } else { Vec::new() };
            if own.is_empty() {
                mixed.extend(rows);
            }
            all.extend(own);
        }
        all.extend(complete(&mixed, terms.len())?);
        Ok(all)
    }

    /// Replaces the inline values among the operands of a key with each of their rows.
    fn expand(&mut self, operands: Vec<Operand>) -> Result<Vec<Vec<Operand>>, Stop> {
        let mut sources = BTreeMap::<&str, (Vec<usize>, Vec<&str>)>::new();
        for (at, operand) in operands.iter().enumerate() {
            if let Operand::Inline(InlineValues { source, expression }) = operand {
                let (places, expressions) = sources.entry(source).or_default();
                places.push(at);
                expressions.push(expression);
            }
        }
        if sources.is_empty() {
            return Ok(vec![operands]);
        }
        let mut all = vec![operands.clone()];
        for (source, (places, expressions)) in sources {
            let rows = match self.query(&self.inline.select(source, &expressions)) {
                // An expression can fail for rows that its statement skips. Its key is joined.
                Err(Stop::Fails(_)) => Vec::new(),
                rows => rows?,
            };
            check_count(all.len() * rows.len())?;
            for mut partial in std::mem::take(&mut all) {
                for row in &rows {
                    for (at, value) in places.iter().zip(row) {
                        partial[*at] = Operand::Constant(value.clone());
                    }
                    all.push(partial.clone());
                }
            }
        }
        Ok(all)
    }

    /// Returns the operands at these places in each row of an equality.
    fn evaluate(
        &mut self,
        equality: &Equality<'_>,
        places: &[Option<usize>],
    ) -> Result<Vec<Partial>, Stop> {
        let width = equality.terms.len();
        let results;
        let rows = match &equality.values {
            Values::Rows(rows) => rows,
            Values::Query(query) => {
                if (query.is_query() && !reads_tables(*query)) || self.inline.is_inline(*query)? {
                    let column = |at| Operand::Inline(InlineValues::of_query(*query, width, at));
                    return Ok(vec![places.iter().map(|place| place.map(column)).collect()]);
                }
                results = equalities::results(*query);
                &results
            }
        };
        let mut all = Vec::new();
        for row in rows.iter().filter(|row| row.len() == width) {
            let mut operands = Vec::new();
            for place in places {
                operands.push(match (place, &equality.values) {
                    (None, _) => None,
                    (Some(at), Values::Rows(_)) => self.operand(row[*at])?,
                    (Some(at), Values::Query(_)) => self.result(row[*at])?,
                });
            }
            all.push(operands);
        }
        Ok(all)
    }

    /// Returns the value of an expression, unless it depends on a row of a table.
    fn operand(&mut self, expression: Fragment<'_>) -> Result<Option<Operand>, Stop> {
        if let Some(operand) = self.literal(expression) {
            return Ok(Some(operand));
        }
        let query = format!("SELECT ({})", expression.text());
        let has_source = reads_tables(expression);
        if !has_source
            && expression.column().is_none()
            && let Some(value) = self.query(&query)?.into_iter().flatten().next()
        {
            return Ok(Some(Operand::Constant(value)));
        }
        if let Some(values) = self.inline.resolve(expression)? {
            return Ok(Some(Operand::Inline(values)));
        }
        let is_uncorrelated =
            has_source && self.sandbox.prepare(self.connection, &query, self.parameters).is_ok();
        Ok(is_uncorrelated.then(|| Operand::Subquery(expression.text().into())))
    }

    /// Returns the values of one result of a query that also reads tables, if they come from none.
    fn result(&self, expression: Fragment<'_>) -> Result<Option<Operand>, Stop> {
        Ok(match self.literal(expression) {
            None => self.inline.resolve(expression)?.map(Operand::Inline),
            literal => literal,
        })
    }

    fn literal(&self, expression: Fragment<'_>) -> Option<Operand> {
        let value = match expression.tokens() {
            [it] if it.kind == Kind::String => Value::Text(it.text.replace("''", "'").into()),
            [it] if it.kind == Kind::Parameter => self.parameters.get(&it.text[1..])?.clone(),
            [it] if it.kind == Kind::Word => Value::Integer(it.text.parse().ok()?),
            _ => return None,
        };
        Some(Operand::Constant(value))
    }

    fn query(&mut self, sql: &str) -> Result<Vec<Vec<Value>>, Stop> {
        let sql = format!("{sql} LIMIT {}", MAX_LOOKUPS + 1);
        Ok(self.sandbox.query(self.connection, &sql, &[], self.parameters)?.unwrap_or_default())
    }
}

impl Operand {
    /// Returns the SQL for it. A constant becomes the next parameter.
    fn into_sql(self, values: &mut Vec<Value>) -> String {
        match self {
            Operand::Subquery(query) => format!("({query})"),
            Operand::Inline(_) => unreachable!("Its constants have replaced it."),
            Operand::Constant(value) => {
                values.push(value);
                format!("@{}", values.len() - 1)
            }
        }
    }
}

impl<'a> Scope<'a> {
    /// Returns whether the statement replaces or updates a row that has one of its new keys.
    fn overwrites(&self) -> bool {
        self.statement.tokens().windows(2).any(|pair| {
            (pair[0].is("REPLACE") && !pair[1].is("("))
                || (pair[0].is("DO") && pair[1].is("UPDATE"))
        })
    }

    /// Gives a column the values of the one that it equals, as in `a.id = b.a AND b.a = 7`.
    fn follow_joins(&mut self) {
        let mut links = BTreeMap::new();
        for Equality { role, terms, values, .. } in &self.equalities {
            let Values::Rows(rows) = values else { continue };
            for (term, value) in rows.iter().flat_map(|row| terms.iter().zip(row)) {
                if let (Some(term), Some(column)) = (term, value.column()) {
                    links.entry((column, term.clone())).or_insert(*role);
                }
            }
        }
        let mut derived = Vec::new();
        for ((from, to), role) in links {
            let is_same = |it: &Term| {
                it.text == from.text
                    && (it.qualifier == from.qualifier
                        || it.qualifier.is_none()
                        || from.qualifier.is_none())
            };
            let mut found = rename(&self.equalities, |it| is_same(it).then(|| to.clone()));
            // The link itself would equate the column with itself.
            found.retain(|it| match &it.values {
                Values::Rows(rows) if rows.len() == 1 => {
                    rows[0].iter().all(|value| value.column().as_ref() != Some(&to))
                }
                _ => true,
            });
            derived.extend(found.into_iter().map(|it| Equality { role, ..it }));
        }
        self.equalities.extend(derived);
    }

    /// Returns the equalities that may be about a table, with its own names for the columns.
    fn about(&self, table: &Table) -> Vec<Equality<'a>> {
        let terms = self.equalities.iter().flat_map(|it| it.terms.iter().flatten());
        let mut qualifiers = BTreeSet::from_iter(terms.flat_map(|it| &it.qualifier));
        qualifiers.retain(|it| equalities::is_name_of(self.statement, &table.name, it));
        rename(&self.equalities, |term| {
            let is_own = term.qualifier.as_ref().is_none_or(|it| qualifiers.contains(it));
            is_own.then(|| Term { qualifier: None, text: table.column_for(&term.text) })
        })
    }

    /// Returns the equalities in the terms of a view's query.
    fn seen_by_view(&self, view: Fragment<'_>, query: Fragment<'_>) -> Vec<Equality<'a>> {
        let listed = view.until(&["AS"]).first_group().split(",");
        let results = query.after(query.find(&["SELECT"])).until(&["FROM"]).split(",");
        let mut terms = BTreeMap::new();
        let mut has_star = false;
        for (at, result) in results.into_iter().enumerate() {
            has_star |= result.text().ends_with('*');
            let name = listed.get(at).unwrap_or(&result).tokens().last().map(|it| it.name());
            terms.extend(name.zip(result.until(&["AS"]).since(&["DISTINCT"]).term()));
        }
        rename(&self.equalities, |term| {
            let same = has_star.then(|| Term { qualifier: None, text: term.text.clone() });
            terms.get(&term.text).cloned().or(same)
        })
    }

    /// Returns the equalities as those of a trigger's rows `new` and `old`.
    fn seen_by_trigger(&self) -> Vec<Equality<'a>> {
        let as_row =
            |row: &str, term: &Term| Term { qualifier: Some(row.into()), text: term.text.clone() };
        let mut all = rename(&self.equalities, |term| Some(as_row("old", term)));
        all.retain(|it| it.role != Role::Assignment);
        all.extend(rename(&self.equalities, |term| Some(as_row("new", term))));
        all
    }
}

/// Returns all ways in which some rows together have an operand for each of `width` parts.
fn complete(rows: &BTreeSet<Partial>, width: usize) -> Result<Vec<Vec<Operand>>, Stop> {
    let mut combinations = BTreeSet::from([vec![None; width]]);
    for at in 0..width {
        let open = Vec::from_iter(combinations.extract_if(.., |it| it[at].is_none()));
        let fitting = Vec::from_iter(rows.iter().filter(|row| row[at].is_some()));
        check_count(open.len() * fitting.len())?;
        for partial in &open {
            for row in &fitting {
                let both = partial.iter().zip(*row);
                combinations
                    .insert(both.map(|(a, b)| a.as_ref().or(b.as_ref()).cloned()).collect());
            }
        }
    }
    Ok(combinations.into_iter().filter_map(|it| it.into_iter().collect()).collect())
}

fn check_count(lookups: usize) -> Result<(), Stop> {
    if lookups > MAX_LOOKUPS {
        let why = "the write names too many keys: split it, or send it to the primary";
        return Err(Stop::Fails(why.into()));
    }
    Ok(())
}

/// Returns the equalities of which some term has a translation, with only those terms.
fn rename<'a>(
    equalities: &[Equality<'a>],
    translate: impl Fn(&Term) -> Option<Term>,
) -> Vec<Equality<'a>> {
    let mut renamed = Vec::new();
    for Equality { role, conjunction, terms, values } in equalities {
        let terms = Vec::from_iter(terms.iter().map(|it| it.as_ref().and_then(&translate)));
        if terms.iter().any(Option::is_some) {
            renamed.push(Equality {
                role: *role,
                conjunction: *conjunction,
                terms,
                values: values.clone(),
            });
        }
    }
    renamed
}

fn reads_tables(expression: Fragment<'_>) -> bool {
    expression.tokens().windows(2).any(|pair| {
        pair[0].is_any(&["FROM", "JOIN"]) && !pair[1].is_any(&["(", "json_each", "json_tree"])
    })
}

/// Returns the SQL that compares each part of a key, given the SQL for its term or its columns.
pub fn condition(key: &UniqueKey, operands: &BTreeMap<&str, String>) -> String {
    let mut tests = Vec::new();
    for part in &key.parts {
        let left = part.expression.clone().unwrap_or_else(|| quote(&part.term));
        let right = operands.get(part.term.as_str()).cloned().unwrap_or_else(|| {
            let columns =
                operands.iter().map(|(column, sql)| format!("{sql} AS {}", quote(column)));
            format!("(SELECT {left} FROM (SELECT {}))", Vec::from_iter(columns).join(", "))
        });
        tests.push(format!("({left}) = {right} COLLATE {}", part.collation));
    }
    tests.extend(key.filter.iter().map(|filter| format!("({filter})")));
    tests.join(" AND ")
}
