//! The binder: it resolves the names and types of a statement, and returns its logical plan.
//!
//! A *level* holds the names of one query. A subquery *captures* the values that it reads from an
//! enclosing level. The binder reads only the catalog, and knows no statistics and no costs.

mod aggregate_order;
mod body;
mod call;
mod change;
mod collations;
mod common_changes;
mod composites;
mod conditions;
mod declared;
mod derivation;
mod destination;
mod domains;
mod expression;
mod family;
mod from;
mod grouped_sets;
mod grouping;
mod inlining;
mod json_records;
mod later_functions;
mod literals;
mod locks;
mod matrices;
mod merge;
mod parameters;
mod policies;
mod policy_text;
mod query;
mod renaming;
mod routines;
mod rules;
mod select;
mod sequence_calls;
mod spelling;
mod strictness;
mod system;
mod system_views;
mod type_calls;
mod types;
mod user_types;
mod variables;
mod window;
mod work;

use std::collections::BTreeSet;
use std::sync::Arc;

use spanner_syntax::{MAX_DEPTH, ast};
use spanner_values::{Environment, Expr, Result, Type, error, fail};

use crate::catalog::{Catalog, Derivation, Namespace, Relation, Table, layout, privilege};
use crate::logical::predicates::is_volatile;
use crate::logical::{
    Aggregate, Capture, CommonQuery, Field, Footprint, LogicalPlan, Query, RelationUse, Subquery,
    Typed, Window, Work,
};

pub use body::{analyze_body, bind_body, heading, without_position};
pub use conditions::{condition_columns, condition_reads};
pub use declared::DeclaredParameters;
pub use derivation::without_collate;
pub use inlining::{inline_routines, inlined_body};
pub use literals::{Literals, check_stored_constant, neutral_environment};
pub use matrices::MatrixCalls;
pub use parameters::SecondUse;
pub use policy_text::{policy_condition, policy_query, show_policy, without_alias};
pub use renaming::{with_column_names, with_renamed_column, without_old_name};
pub use spelling::{Analysis, StoredText, show_expression, spell_view};
pub use strictness::check_column_name;
pub use type_calls::TypeCall;
pub use variables::Variables;
pub use work::{BoundStatement, text_field};

/// The most parts of one statement, with its views. BETWEEN and CASE repeat their operands.
const MAX_PARTS: usize = 4_000_000;

/// The columns that every table of PostgreSQL has.
const SYSTEM_COLUMNS: [&str; 6] = ["tableoid", "ctid", "xmin", "xmax", "cmin", "cmax"];

/// The names of one query.
#[derive(Default)]
struct Level {
    tables: Vec<AliasedTable>,
    /// The aliases of the functions whose row is one value and not a record.
    scalars: Vec<String>,
    /// The aliases of the functions whose rows have a composite type of a user, with that type.
    row_types: Vec<(String, Type)>,
    /// The aliases whose rows have the type of a relation, with the OID of that type.
    declared_rows: Vec<(String, u32)>,
    /// The aliases of the views whose columns have aliases too.
    renamed_views: Vec<String>,
    /// The aliases of the tables, each with its `tableoid`.
    table_oids: Vec<(String, Expr)>,
    /// The columns `ctid` and `xmax`, each with the alias of its table.
    system_columns: Vec<(String, Field)>,
    /// The fields that need no qualifier, in the order of `*`.
    fields: Vec<Field>,
    /// For each column of the wide row, whether an expression reads it.
    used: Vec<bool>,
    /// The columns of each table's primary key, and all its columns.
    keys: Vec<(Vec<usize>, std::ops::Range<usize>)>,
    /// The aliases of the subqueries and views with a column that is never NULL.
    present_rows: Vec<String>,
    aggregates: Vec<Aggregate>,
    windows: Vec<Window>,
    /// The definitions of its WINDOW clause.
    named_windows: Vec<(String, ast::Window)>,
    /// The arguments of each call of `grouping`.
    groupings: Vec<Vec<Expr>>,
    /// The number of its tables and windows, each of which makes the plan one level deeper.
    operators: usize,
    /// The clause that is being bound, if it allows no aggregate.
    clause: Option<&'static str>,
    /// Whether a key of ORDER BY or DISTINCT ON is being bound, which can repeat an output.
    is_in_key: bool,
    /// The calls that return rows, if the clause allows them and windows.
    sets: Option<Vec<Expr>>,
    /// The calls that return rows within GROUP BY, each with its column.
    grouped_sets: Vec<(Expr, usize)>,
    /// The slots through which the subquery that is being bound reads this query's row.
    captures: Vec<Capture>,
    /// The slots of this query and of enclosing ones that the same subquery reads.
    outer_slots: BTreeSet<usize>,
    common: Vec<CommonTable>,
    /// Whether its FROM names a recursion within that recursion.
    reads_recursion: bool,
    locks: Vec<ast::LockingClause>,
}

impl Level {
    fn table(&self, alias: &str) -> Option<&AliasedTable> {
        self.tables.iter().find(|it| it.alias == alias)
    }
}

struct AliasedTable {
    alias: String,
    fields: Vec<Field>,
}

#[derive(Clone)]
struct CommonTable {
    name: String,
    fields: Vec<Field>,
    query: Query,
    /// The slots of enclosing queries and recursions on which its rows depend.
    outer_slots: BTreeSet<usize>,
    references: usize,
    /// The depth of its plan.
    height: usize,
}

/// Something that is bound as a subquery.
struct Captured<T> {
    bound: T,
    /// The values that it takes from the current row.
    captures: Vec<Capture>,
    /// The slots outside itself on which it depends. With any, it is *correlated*.
    outer_slots: BTreeSet<usize>,
}

pub struct Binder<'a> {
    pub catalog: &'a Catalog,
    /// The namespace of the text that is being bound.
    pub names: Arc<Namespace>,
    /// The role whose privileges are checked. Within a view it is the view's owner.
    pub role: u32,
    /// Whether the owners of views need their privileges, as they do only in a statement.
    pub checks_views: bool,
    refuses_policies: bool,
    /// The tables whose policies are being bound.
    policy_tables: Vec<u32>,
    /// The origins of the fields that the text reads.
    pub read_columns: BTreeSet<(u32, i16)>,
    pub has_user_types: bool,
    /// Whether a new function of a user could take over one of its calls.
    pub has_open_call: bool,
    pub environment: &'a Environment,
    /// The types of the parameters, as far as they are known.
    pub parameters: Vec<Type>,
    /// The parameters of a statement whose types are domains or the rows of relations.
    pub declared_parameters: DeclaredParameters,
    /// The number of parameters that have values in a definition or a routine.
    given_parameters: usize,
    guesses: Vec<parameters::Guess>,
    /// Whether WHERE, SET and ELSE give types to parameters first, as in the releases.
    pub has_released_order: bool,
    /// The parameters that have a type which PostgreSQL would not have given them yet.
    early_parameters: Vec<usize>,
    pub second_uses: Vec<SecondUse>,
    pub type_calls: Vec<TypeCall>,
    pub subqueries: Vec<Subquery>,
    common: Vec<CommonQuery>,
    pub footprint: Footprint,
    /// The number of calls of volatile functions so far.
    volatile_calls: usize,
    /// The number of clauses such as FOR UPDATE so far.
    locking_clauses: usize,
    pub changes: common_changes::CommonChanges,
    /// Whether the plan has a constant that depends on the time or the time zone.
    pub is_transient: bool,
    /// Whether the choice of an index can depend on the literals of the statement.
    pub needs_literals: bool,
    /// The strings of the text that is being stored or changed.
    pub literals: Option<Literals>,
    /// The replacements in the text of a view that is being shown.
    spelling: Option<spelling::Spelling>,
    /// Whether casts and arrays of constants stay as written, for a text that clients will see.
    pub is_verbatim: bool,
    pub matrix_calls: MatrixCalls,
    /// Whether COLLATE stays in expressions, because they are to be printed.
    pub keeps_collate: bool,
    /// The collation of the current node's inputs so far.
    derivation: Derivation,
    /// Whether a record of the statement has a field whose collation is not the default.
    pub has_collated_record: bool,
    /// The collations and the declared types of the fields of the last `ROW(...)` or whole row.
    last_record: Vec<(Derivation, Option<u32>)>,
    /// Whether the stored expression of a table is being bound.
    is_in_table_text: bool,
    /// Whether any expression of a table's definition is being bound.
    is_over_table: bool,
    pub sequence_calls: sequence_calls::SequenceCalls,
    /// The names of the routine whose statement is being bound.
    pub variables: Option<Variables>,
    /// Whether the text belongs to a [lenient](crate::catalog::Routine::is_lenient) routine.
    pub is_lenient: bool,
    /// The queries of each WITH RECURSIVE that is being bound.
    recursive_names: Vec<String>,
    /// The locking clauses of enclosing queries that apply to the next query.
    inherited_locks: Vec<ast::LockingClause>,
    levels: Vec<Level>,
    /// The name of the view that is being bound.
    view: Option<String>,
    /// Within a view, the number of columns that each table had when it was created.
    widths: Vec<(u32, usize)>,
    depth: usize,
    /// The greatest depth of the plan within the part that is being bound.
    deepest: usize,
    parts: usize,
}

impl<'a> Binder<'a> {
    pub fn new(names: &'a Arc<Namespace>, environment: &'a Environment) -> Self {
        Binder {
            catalog: &names.catalog,
            names: names.clone(),
            role: names.scope.role,
            checks_views: !names.scope.is_stored,
            refuses_policies: names.scope.refuses_policies,
            policy_tables: Vec::new(),
            read_columns: BTreeSet::new(),
            has_user_types: false,
            has_open_call: false,
            environment,
            parameters: Vec::new(),
            declared_parameters: DeclaredParameters::new(),
            given_parameters: 0,
            guesses: Vec::new(),
            has_released_order: false,
            early_parameters: Vec::new(),
            second_uses: Vec::new(),
            type_calls: Vec::new(),
            subqueries: Vec::new(),
            common: Vec::new(),
            footprint: Footprint::default(),
            volatile_calls: 0,
            locking_clauses: 0,
            changes: Default::default(),
            is_transient: false,
            needs_literals: false,
            literals: None,
            spelling: None,
            is_verbatim: false,
            matrix_calls: MatrixCalls::default(),
            keeps_collate: false,
            derivation: Derivation::None,
            last_record: Vec::new(),
            has_collated_record: false,
            is_in_table_text: false,
            is_over_table: false,
            sequence_calls: Default::default(),
            variables: None,
            is_lenient: false,
            recursive_names: Vec::new(),
            inherited_locks: Vec::new(),
            deepest: 0,
            levels: vec![Level { clause: Some("this clause"), ..Level::default() }],
            view: None,
            widths: Vec::new(),
            depth: 0,
            parts: 0,
        }
    }

    /// Completes the logical plan of the statement that it has bound.
    pub fn finish(&mut self, work: Work<Query>) -> LogicalPlan {
        let subqueries = std::mem::take(&mut self.subqueries);
        LogicalPlan { work, subqueries, common: std::mem::take(&mut self.common) }
    }

    /// Returns whether the order of some calls matters, so that each row must pass all operators
    /// before the next one is computed.
    pub fn is_row_by_row(&self) -> bool {
        self.sequence_calls.is_ordered()
            || self.sequence_calls.takes_advisory_locks
            || self.footprint.calls_volatile_routine
    }

    /// Returns the greatest depth of the plans so far.
    pub fn plan_depth(&self) -> usize {
        self.deepest
    }

    /// Binds an expression of a table's definition, over a row of that table.
    pub fn over_table(&mut self, table: &Table, expr: &ast::Expr) -> Result<Typed> {
        self.derived_over_table(table, expr).map(|(typed, _)| typed)
    }

    fn derived_over_table(
        &mut self,
        table: &Table,
        expr: &ast::Expr,
    ) -> Result<(Typed, Derivation)> {
        let is_nested = std::mem::replace(&mut self.is_over_table, true);
        let bound = self.within(|binder| {
            binder
                .add_table(table, &ast::Alias { name: table.name.clone(), columns: Vec::new() })?;
            binder.apart(|it| it.expr(expr))
        });
        self.is_over_table = is_nested;
        let (typed, derivation) = bound?;
        if !self.subqueries.is_empty()
            && typed.expr.contains(&mut |it| matches!(it, Expr::Subquery(..)))
        {
            fail!(UNSUPPORTED, "cannot use subquery in the definition of a table");
        }
        Ok((typed, derivation))
    }

    /// Binds the stored text of such an expression.
    pub fn stored(&mut self, table: &Table, text: &str) -> Result<Typed> {
        let expr = spanner_syntax::parse_expression(text)?;
        // An index may use a column that is newer than the view which reads its table.
        let widths = std::mem::take(&mut self.widths);
        let is_nested = std::mem::replace(&mut self.is_in_table_text, true);
        let typed = self.in_stored_text(|it| it.over_table(table, &expr));
        self.is_in_table_text = is_nested;
        self.widths = widths;
        typed
    }

    /// Binds a text of the catalog, whose strings are not those of the statement.
    fn in_stored_text<T>(&mut self, bind: impl FnOnce(&mut Self) -> T) -> T {
        let literals = self.literals.take();
        let spelling = self.spelling.take();
        let read_columns = std::mem::take(&mut self.read_columns);
        let stored = self.names.stored();
        let names = std::mem::replace(&mut self.names, stored);
        let is_verbatim = std::mem::take(&mut self.is_verbatim);
        let variables = self.variables.take();
        let bound = bind(self);
        self.variables = variables;
        self.is_verbatim = is_verbatim;
        self.names = names;
        self.read_columns = read_columns;
        self.literals = literals;
        self.spelling = spelling;
        bound
    }

    /// Fails unless the statement may use a relation in this way.
    pub fn check_right(&self, relation: &Relation, privilege: char) -> Result<()> {
        self.names.check_relation(self.role, relation, &[privilege])
    }

    /// Fails unless the statement may read each table of which it has read a column. A change needs
    /// that right only if it does.
    pub fn check_reads(&self) -> Result<()> {
        let is_read = |it: &&Relation| self.read_columns.iter().any(|read| read.0 == it.oid());
        let mut read = self.footprint.relations.iter().filter(is_read);
        read.try_for_each(|it| self.check_right(it, privilege::SELECT))
    }

    fn level(&mut self) -> &mut Level {
        self.levels.last_mut().expect("The outermost level stays.")
    }

    /// Binds something with names of its own.
    fn within<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.levels.push(Level { clause: Some("this clause"), ..Level::default() });
        let result = self.apart(|it| it.measured(|it| it.deeper(bind)));
        let operators = self.levels.pop().map_or(0, |it| it.operators);
        let ((bound, height), _) = result?;
        self.descend(height + operators).map(|()| bound)
    }

    /// Binds something, and returns the depth of its plan with it.
    fn measured<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<(T, usize)> {
        let outer = std::mem::replace(&mut self.deepest, self.depth);
        let bound = bind(self)?;
        let height = self.deepest - self.depth;
        self.deepest = self.deepest.max(outer);
        Ok((bound, height))
    }

    /// Notes a plan of this depth at the current place. Running a plan recurses over it, and a
    /// chain of queries in WITH makes it deeper than its text.
    fn descend(&mut self, height: usize) -> Result<()> {
        self.deepest = self.deepest.max(self.depth + height);
        if self.deepest > 4 * MAX_DEPTH {
            fail!(TOO_COMPLEX, "the plan of the statement is too deep: divide the statement");
        }
        Ok(())
    }

    fn deeper<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        (self.depth, self.parts) = (self.depth + 1, self.parts + 1);
        if self.depth > 2 * MAX_DEPTH || self.parts > MAX_PARTS {
            fail!(TOO_COMPLEX, "the statement is too complex: divide it");
        }
        self.deepest = self.deepest.max(self.depth);
        let result = bind(self);
        self.depth -= 1;
        result
    }

    /// Copies an operand that the plan repeats, and counts its parts.
    fn repeat(&mut self, operand: &Typed) -> Result<Typed> {
        if is_volatile(&operand.expr) {
            return Err(spanner_values::Error::unsupported("a volatile operand in this place"));
        }
        operand.expr.contains(&mut |_| {
            self.parts += 1;
            false
        });
        self.deeper(|_| Ok(operand.clone()))
    }

    /// Binds a subquery.
    fn capturing<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<Captured<T>> {
        let bound = bind(self)?;
        let level = self.level();
        let captures = std::mem::take(&mut level.captures);
        Ok(Captured { bound, captures, outer_slots: std::mem::take(&mut level.outer_slots) })
    }

    fn note_use(&mut self, relation: &Relation) {
        if !self.footprint.relations.iter().any(|it| it.oid() == relation.oid()) {
            self.footprint.relations.push(relation.clone());
        }
        let used = RelationUse { relation: relation.oid(), role: self.role };
        if !self.footprint.uses.contains(&used) {
            self.footprint.uses.push(used);
        }
    }

    /// Returns how many of a relation's columns the statement may see, which a view limits.
    fn width_limit(&self, relation: u32) -> usize {
        self.widths.iter().find(|(oid, _)| *oid == relation).map_or(usize::MAX, |(_, width)| *width)
    }

    /// Finds a column in the innermost query that has it.
    fn table_column(&mut self, table: Option<&str>, name: &str, position: u32) -> Result<Field> {
        let (schema, table) = table.map(split_qualifier).unzip();
        let schema = schema.flatten();
        let innermost = self.levels.last().into_iter().flat_map(|it| &it.tables);
        let mut named = innermost.filter(|it| Some(&*it.alias) == table);
        let is_innermost =
            schema.is_none() || named.any(|it| self.is_in_schema(&it.fields, schema));
        if is_innermost && let Some(field) = self.table_oid(table, name) {
            return Ok(field);
        }
        let may_be_system =
            SYSTEM_COLUMNS.contains(&name) && (table.is_some() || !self.is_name_of_user(name));
        for depth in (0..self.levels.len()).rev() {
            let level = &self.levels[depth];
            let fields = match table.map(|table| level.table(table)) {
                Some(Some(table)) if self.is_in_schema(&table.fields, schema) => &table.fields,
                Some(_) => continue,
                None => &level.fields,
            };
            let mut found = fields.iter().filter(|field| field.name == name);
            match (found.next(), found.next(), table) {
                (Some(field), None, _) => {
                    let field = field.clone();
                    match table {
                        Some(table) => self.spell_renamed_column(position, depth, table, &field),
                        None => self.spell_column(position, depth, &field),
                    }
                    return Ok(self.reach(depth, field));
                }
                (Some(_), Some(_), _) => {
                    fail!(AMBIGUOUS_COLUMN, "column reference \"{name}\" is ambiguous")
                }
                (None, ..)
                    if may_be_system && let Some(field) = level.system_column(table, name)? =>
                {
                    return Ok(self.reach(depth, field));
                }
                (None, _, Some(table)) => {
                    return Err(self.no_column(name, &format!("{table}.{name}")));
                }
                (None, _, None) => {}
            }
        }
        if table.is_none() && self.levels.iter().any(|level| level.table(name).is_some()) {
            return Err(spanner_values::Error::unsupported("a whole row as a value"));
        }
        Err(match table {
            Some(table) => {
                error!(UNDEFINED_TABLE, "missing FROM-clause entry for table \"{table}\"")
            }
            None => self.no_column(name, &format!("\"{name}\"")),
        })
    }

    /// Returns the depth and the fields of the innermost table that a qualifier means.
    fn find_table(&mut self, qualifier: &str) -> Result<(usize, Vec<Field>)> {
        let (schema, name) = split_qualifier(qualifier);
        for (depth, level) in self.levels.iter().enumerate().rev() {
            if let Some(AliasedTable { fields, .. }) = level.table(name)
                && self.is_in_schema(fields, schema)
            {
                return Ok((depth, fields.clone()));
            }
        }
        if let Some(fields) = self.variables.as_mut().and_then(|it| it.fields(qualifier)) {
            return Ok((self.levels.len() - 1, fields?));
        }
        Err(error!(UNDEFINED_TABLE, "missing FROM-clause entry for table \"{name}\""))
    }

    /// Returns whether the table with these fields is in a schema, if a name has one.
    fn is_in_schema(&self, fields: &[Field], schema: Option<&str>) -> bool {
        let Some(schema) = schema else { return true };
        // Earlier releases have stored views with any of these schemas before any table.
        if self.names.scope.is_stored && ["pg_catalog", "information_schema"].contains(&schema) {
            return true;
        }
        let oid = fields.first().map_or(0, |it| it.origin.0);
        let mut own = self.catalog.relations.get(&oid).map(Relation::properties);
        if !self.names.scope.is_stored {
            own = own.or_else(|| Some(&layout::with_oid(oid)?.properties));
        }
        match own {
            Some(own) => self.names.schema(schema).is_some_and(|it| it.oid == own.schema),
            None => ["public", "pg_catalog", "information_schema"].contains(&schema),
        }
    }

    fn no_column(&self, name: &str, shown: &str) -> spanner_values::Error {
        if self.footprint.has_system_table || SYSTEM_COLUMNS.contains(&name) {
            return spanner_values::Error::unsupported(format!("the system's column {shown}"));
        }
        error!(UNDEFINED_COLUMN, "column {shown} does not exist")
    }

    /// Makes a field of the query at some depth readable in the innermost one.
    fn reach(&mut self, depth: usize, mut field: Field) -> Field {
        self.read_columns.insert(field.origin);
        let (innermost, level) = (self.levels.len() - 1, &mut self.levels[depth]);
        field.value.expr.columns().into_iter().for_each(|column| level.used[column] = true);
        if depth < innermost {
            let slot = self.footprint.slots;
            let value = std::mem::replace(&mut field.value.expr, Expr::Outer(slot));
            level.captures.push(Capture { slot, value });
            self.footprint.slots += 1;
            for level in &mut self.levels[depth..innermost] {
                level.outer_slots.insert(slot);
            }
        }
        field
    }
}

/// Returns the schema and the table in the qualifier of a column.
fn split_qualifier(qualifier: &str) -> (Option<&str>, &str) {
    match qualifier.split_once(ast::SCHEMA_SEPARATOR) {
        Some((schema, table)) => (Some(schema), table),
        None => (None, qualifier),
    }
}
