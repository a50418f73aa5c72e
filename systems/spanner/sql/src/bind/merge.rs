//! MERGE.

use spanner_syntax::ast::{self, Alias, MergeAction};
use spanner_values::{Error, Expr, Result, fail};

use super::Binder;
use super::destination::Destination;
use crate::logical::{Action, Merge, MergeClause, Query, Rules};

impl Binder<'_> {
    /// Binds the left join of the source with the target, and the clauses over its rows.
    pub(super) fn merge_action(
        &mut self,
        (to, rules): (&Destination, &Rules),
        alias: &Alias,
        merge: &ast::Merge,
        commands: &[char],
    ) -> Result<(Query, Action)> {
        if to.is_view() {
            return Err(Error::unsupported("MERGE into a view"));
        }
        let mut target = self.read_destination(to, alias, None)?;
        let source = self.without_target(|it| it.deeper(|it| it.item(&merge.source)))?;
        if self.level().tables.iter().filter(|it| it.alias == alias.name).count() > 1 {
            fail!(DUPLICATE_ALIAS, "name \"{}\" specified more than once", alias.name);
        }
        let predicates = self.filter(Some(&merge.condition), "JOIN conditions")?;
        let mut clauses = Vec::new();
        for clause in &merge.clauses {
            clauses.push(if clause.is_matched {
                self.merge_clause((to, rules), clause)?
            } else {
                self.without_target(|it| it.merge_clause((to, rules), clause))?
            });
        }
        let is_read = self.finish_destination(to, &mut target, None)?;
        let checks = self.mixed_checks(to, commands, is_read, false)?.into();
        let merge =
            Merge { predicates: [&target.predicates[..], &predicates].concat(), clauses, checks };
        let rows = self.wide_rows(vec![source.left_join(target, predicates)], Vec::new());
        Ok((rows, Action::Merge(merge)))
    }

    fn merge_clause(
        &mut self,
        (to, rules): (&Destination, &Rules),
        clause: &ast::MergeClause,
    ) -> Result<MergeClause> {
        let predicates = self.filter(clause.condition.as_ref(), "MERGE WHEN conditions")?;
        let action = match &clause.action {
            MergeAction::Nothing => None,
            MergeAction::Delete => Some(Action::Delete),
            MergeAction::Update(all) => Some(Action::Update(self.assignments((to, rules), all)?)),
            MergeAction::Insert { columns, overrides_identity, values } => {
                self.level().clause = Some("VALUES");
                let mut row: Vec<Expr> = rules.defaults.clone();
                let columns = to.inserted_columns(columns, values.len())?;
                let values = self.stored_row(rules, &columns, values, *overrides_identity)?;
                for (column, value) in columns.into_iter().zip(values) {
                    row[column] = value;
                }
                Some(Action::Insert(row, None))
            }
        };
        Ok(MergeClause { is_matched: clause.is_matched, predicates, action })
    }

    /// Binds something that does not see the first table.
    fn without_target<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let level = self.level();
        let target = level.tables.remove(0);
        let fields = Vec::from_iter(level.fields.drain(..target.fields.len()));
        let bound = bind(self)?;
        let level = self.level();
        level.tables.insert(0, target);
        level.fields.splice(..0, fields);
        Ok(bound)
    }
}
