//! Binds a whole statement.

use spanner_syntax::ast::{ExplainOptions, Statement};
use spanner_values::{Error, Result, Type, Volatility};

use super::Binder;
use crate::logical::{Field, Query, Typed, Work};

pub struct BoundStatement {
    pub work: Work<Query>,
    /// The columns of its result, if it returns rows.
    pub fields: Option<Vec<Field>>,
}

impl BoundStatement {
    pub fn direct(fields: Option<Vec<Field>>) -> BoundStatement {
        BoundStatement { work: Work::Direct, fields }
    }

    pub fn query(query: impl Into<Query>, fields: Vec<Field>) -> BoundStatement {
        BoundStatement { work: Work::Query(query.into()), fields: Some(fields) }
    }
}

impl Binder<'_> {
    pub fn statement(&mut self, statement: &Statement) -> Result<BoundStatement> {
        Ok(match statement {
            Statement::Query(query) => {
                let bound = self.settled_query(query)?;
                BoundStatement::query(bound.select, bound.fields)
            }
            Statement::CopyOut(query, _) => {
                let bound = self.settled_query(query)?;
                let work = Work::CopyOut(bound.select.into(), bound.fields);
                BoundStatement { work, fields: None }
            }
            Statement::ChangingQuery(query) => {
                self.changes.are_allowed = true;
                let bound = self.settled_query(query)?;
                self.refuse_system_tables()?;
                // An INSERT may meet no fence.
                self.footprint.reads_catalog = true;
                let changes = std::mem::take(&mut self.changes.all);
                let query = Query::WithChanges(Box::new(bound.select.into()), changes);
                BoundStatement::query(query, bound.fields)
            }
            Statement::Change(change) => {
                self.changes.are_allowed = true;
                let (mut change, fields) = self.change(change)?;
                change.with = std::mem::take(&mut self.changes.all);
                let fields = if fields.is_empty() { None } else { Some(fields) };
                BoundStatement { work: Work::Change(change.into()), fields }
            }
            Statement::Call(call) => {
                let (query, fields) = self.procedure_call(call)?;
                BoundStatement { work: Work::Query(query), fields }
            }
            Statement::Do(_) => {
                self.note_routine(Volatility::Volatile);
                BoundStatement::direct(None)
            }
            Statement::Explain(inner) => match &**inner {
                Statement::Explained(options, inner) => self.explain(inner, *options)?,
                _ => self.explain(inner, ExplainOptions::default())?,
            },
            _ => {
                let is_definition = matches!(statement, Statement::Define(..));
                self.footprint.takes_locks =
                    is_definition || matches!(statement, Statement::CopyIn(..));
                self.footprint.is_shared_write = is_definition;
                self.footprint.reads_catalog = !is_definition;
                BoundStatement::direct(None)
            }
        })
    }

    fn explain(&mut self, subject: &Statement, options: ExplainOptions) -> Result<BoundStatement> {
        let work = self.statement(subject)?.work;
        if !matches!(work, Work::Query(_) | Work::Change(_)) {
            return Err(Error::unsupported("EXPLAIN of this statement"));
        }
        self.footprint.reads_catalog = true;
        if options.analyzes {
            self.refuse_system_tables()?;
        } else {
            self.footprint.takes_locks = false;
            self.footprint.calls_routines = false;
        }
        let ty = if options.is_json { Type::Json } else { Type::Text };
        let field = Field::new("QUERY PLAN", Typed::constant("", ty));
        Ok(BoundStatement::query(Query::Explain(work.into(), options), vec![field]))
    }

    /// Fails if a plan of rows both changes tables and reads system tables. A transaction may run
    /// its queries of those again.
    fn refuse_system_tables(&self) -> Result<()> {
        if self.footprint.takes_locks && self.footprint.has_system_table {
            return Err(Error::unsupported("a system table in this statement"));
        }
        Ok(())
    }
}

pub fn text_field(name: &str) -> Field {
    Field::new(name, Typed::constant("", Type::Text))
}
