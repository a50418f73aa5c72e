//! Applies row policies to a statement.
//!
//! The conditions on existing rows become the first predicates of their table's scan, and a
//! *barrier* follows them. No rewrite rule or plan moves a predicate before the barrier out of the
//! scan, and a scan tests its predicates in order. So no expression of the statement meets a hidden
//! row. Indexes and replicas still narrow the scan by any predicate: they call no routine, and a
//! replica passes on a row for which a predicate fails with an error.

use spanner_syntax::ast::Alias;
use spanner_values::{Expr, Result, Type, error, fail};

use super::Binder;
use super::destination::Destination;
use crate::catalog::privilege::{DELETE, INSERT, SELECT, UPDATE};
use crate::catalog::{ALL_COMMANDS, EVERYONE, Policy, Properties, Table, View};
use crate::logical::predicates::{barrier, has_subquery};
use crate::logical::{FromItem, PolicyChecks, RowCheck};

const RECURSIVE_DEFINITION: &str = "42P17";

/// The row that a policy tests.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Tested {
    Existing,
    New,
}

/// The conditions of which a row must pass one: those of the permissive policies of a command, or
/// that of one restrictive policy.
#[derive(PartialEq)]
struct Alternatives<'a> {
    restrictive: Option<&'a str>,
    conditions: Vec<&'a str>,
}

impl Binder<'_> {
    /// Returns whether the statement must obey a table's policies. Fails if it must and may not.
    pub fn obeys_policies(&self, table: &Table) -> Result<bool> {
        let obeys = self.names.has_policies_for(self.role, table);
        if obeys && self.refuses_policies {
            let name = &table.name;
            fail!(
                PRIVILEGE,
                "query would be affected by row-level security policy for table \"{name}\""
            );
        }
        Ok(obeys)
    }

    /// Binds a stored condition over a row of its table. Its subqueries have the rights of a role.
    pub fn policy_expr(&mut self, table: &Table, role: u32, text: &str) -> Result<Expr> {
        let condition = spanner_syntax::parse_expression(text)?;
        let alias = Alias { name: table.name.clone(), columns: Vec::new() };
        let properties = Properties::new(0, role);
        let outer = std::mem::replace(&mut self.role, role);
        let bound = self.in_view(&View { properties, ..View::default() }, |binder| {
            binder.within(|binder| {
                binder.add_table(table, &alias)?;
                binder.level().clause = Some("policy expressions");
                binder.condition(&condition, "POLICY")
            })
        });
        self.role = outer;
        bound
    }

    /// Lets the scan of a table return only the rows that a role may use for all these commands.
    pub(super) fn hide_rows(
        &mut self,
        item: &mut FromItem,
        table: &Table,
        role: u32,
        commands: &[char],
    ) -> Result<()> {
        for check in self.row_checks(table, role, commands, Tested::Existing)? {
            item.predicates.extend(check.predicates);
        }
        for predicate in &mut item.predicates {
            predicate.substitute(&|column| Expr::Column(item.columns.start + column));
            predicate.columns().into_iter().for_each(|it| self.level().used[it] = true);
        }
        item.predicates.push(barrier());
        Ok(())
    }

    /// Returns the checks of a row that a command changes. It must also be visible if the statement
    /// reads its columns.
    pub(super) fn policy_checks(
        &mut self,
        to: &Destination,
        command: char,
        tested: Tested,
        is_read: bool,
    ) -> Result<Vec<RowCheck>> {
        let Some(role) = to.policy_role else { return Ok(Vec::new()) };
        let commands = if is_read { &[command, SELECT][..] } else { &[command] };
        self.row_checks(&to.table, role, commands, tested)
    }

    /// Returns the checks of ON CONFLICT or MERGE, which may run these commands.
    pub(super) fn mixed_checks(
        &mut self,
        to: &Destination,
        commands: &[char],
        is_read: bool,
        inserts_visibly: bool,
    ) -> Result<PolicyChecks> {
        let mut checks = |command, tested, is_read| {
            if commands.contains(&command) {
                self.policy_checks(to, command, tested, is_read)
            } else {
                Ok(Vec::new())
            }
        };
        Ok(PolicyChecks {
            insertion: checks(INSERT, Tested::New, inserts_visibly)?,
            before_update: checks(UPDATE, Tested::Existing, is_read)?,
            after_update: checks(UPDATE, Tested::New, is_read)?,
            deletion: checks(DELETE, Tested::Existing, false)?,
        })
    }

    fn row_checks(
        &mut self,
        table: &Table,
        role: u32,
        commands: &[char],
        tested: Tested,
    ) -> Result<Vec<RowCheck>> {
        // A policy may read its own table, if the policies for that read have no subquery.
        let entries = self.policy_tables.iter().filter(|it| **it == table.oid).count();
        let recursion = || {
            let message = format!("infinite recursion detected in policy for \"{}\"", table.name);
            spanner_values::Error::new(RECURSIVE_DEFINITION, message)
        };
        if entries > 1 {
            return Err(recursion());
        }
        self.policy_tables.push(table.oid);
        let all = self.alternatives(table, role, commands, tested);
        let checks = all.iter().map(|it| self.row_check(table, role, it, tested));
        let checks = checks.collect::<Result<Vec<_>>>();
        self.policy_tables.pop();
        let checks = checks?;
        if entries > 0 && checks.iter().flat_map(|it| &it.predicates).any(has_subquery) {
            return Err(recursion());
        }
        Ok(checks)
    }

    fn alternatives<'t>(
        &self,
        table: &'t Table,
        role: u32,
        commands: &[char],
        tested: Tested,
    ) -> Vec<Alternatives<'t>> {
        let roles = self.names.memberships(role, true);
        let mut all = Vec::new();
        for command in commands {
            let condition = |it: &'t Policy| match &it.check {
                Some(check) if tested == Tested::New && *command != SELECT => Some(check.as_str()),
                _ => it.using.as_deref(),
            };
            let applies = |it: &&Policy| {
                [*command, ALL_COMMANDS].contains(&it.command)
                    && it.roles.iter().any(|it| *it == EVERYONE || roles.contains(it))
            };
            let (permissive, restrictive): (Vec<_>, Vec<_>) =
                table.policies.iter().filter(applies).partition(|it| it.is_permissive);
            let conditions = permissive.into_iter().filter_map(condition).collect();
            let restrictions = restrictive.into_iter().filter_map(|it| {
                Some(Alternatives { restrictive: Some(&it.name), conditions: vec![condition(it)?] })
            });
            for next in
                [Alternatives { restrictive: None, conditions }].into_iter().chain(restrictions)
            {
                if !all.contains(&next) {
                    all.push(next);
                }
            }
        }
        all
    }

    fn row_check(
        &mut self,
        table: &Table,
        role: u32,
        alternatives: &Alternatives,
        tested: Tested,
    ) -> Result<RowCheck> {
        let bound = alternatives.conditions.iter().map(|it| self.policy_expr(table, role, it));
        let mut arms = bound.collect::<Result<Vec<_>>>()?;
        let condition = match arms.len() {
            0 => Expr::Constant(false.into(), Type::Bool),
            1 => arms.remove(0),
            _ => Expr::Or(arms),
        };
        let name = alternatives.restrictive.map_or(String::new(), |it| format!(" \"{it}\""));
        let clause = if tested == Tested::Existing { " (USING expression)" } else { "" };
        let error = error!(
            PRIVILEGE,
            "new row violates row-level security policy{name}{clause} for table \"{}\"", table.name
        );
        Ok(RowCheck { predicates: condition.into_terms(), error })
    }
}
