//! Defines row policies, and keeps their conditions valid when other objects change.

use std::sync::Arc;

use spanner_syntax::ast::{PolicyAction, PolicyClauses, PolicyDefinition};
use spanner_values::{Error, Result, code, fail};

use crate::bind::{
    StoredText, policy_condition, policy_query, spell_view, without_alias, without_position,
};
use crate::catalog::{EVERYONE, Namespace, Policy, SUPERUSER, Table, View, privilege};
use crate::run::{Context, SessionState};

impl Context {
    pub(super) async fn define_policy(&mut self, definition: &PolicyDefinition) -> Result<()> {
        let PolicyDefinition { name, action, .. } = definition;
        let is_optional = matches!(action, PolicyAction::Drop { is_optional: true });
        let table = match self.own_table(&definition.table) {
            Err(error) if error.code == code::UNDEFINED_TABLE && is_optional => {
                return self.skip(true, error.code, error.message.clone());
            }
            found => found?,
        };
        table.check_writable()?;
        self.exclude_table_locks(table.oid, false).await?;
        let mut all = table.policies.clone();
        match (action, all.iter().position(|it| it.name == *name)) {
            (PolicyAction::Create { is_permissive, command, clauses }, _) => {
                let mut policy = Policy {
                    oid: self.new_oid(),
                    name: name.clone(),
                    command: *command,
                    is_permissive: *is_permissive,
                    roles: vec![EVERYONE],
                    using: None,
                    check: None,
                    comment: None,
                };
                self.set_policy_clauses(&table, &mut policy, clauses)?;
                all.push(policy);
            }
            (_, None) => {
                let message =
                    format!("policy \"{name}\" for table \"{}\" does not exist", table.name);
                return self.skip(is_optional, code::UNDEFINED_OBJECT, message);
            }
            (PolicyAction::Alter(clauses), Some(place)) => {
                self.set_policy_clauses(&table, &mut all[place], clauses)?
            }
            (PolicyAction::Rename(new), Some(place)) => all[place].name.clone_from(new),
            (PolicyAction::Comment(text), Some(place)) => all[place].comment.clone_from(text),
            (PolicyAction::Drop { .. }, Some(place)) => _ = all.remove(place),
        }
        all.sort_by(|a, b| a.name.cmp(&b.name));
        if let Some([Policy { name, .. }, _]) = all.windows(2).find(|it| it[0].name == it[1].name) {
            fail!(
                DUPLICATE_OBJECT,
                "policy \"{name}\" for table \"{}\" already exists",
                table.name
            );
        }
        self.edit_table(table.oid, |it| it.policies = all).map(drop)
    }
}

impl SessionState {
    /// Rewrites the conditions of all policies after a change of names since `before`. The function
    /// gets each as a query.
    pub(super) fn rewrite_policies(
        &mut self,
        before: &Arc<Namespace>,
        rewrite: impl Fn(&View) -> Result<String>,
    ) -> Result<()> {
        let after = self.namespace().stored();
        for table in after.tables().filter(|it| !it.policies.is_empty()) {
            let old_name = &before.catalog.table(table.oid)?.name;
            let mut all = table.policies.clone();
            for policy in &mut all {
                let refusal = changed_policy("this change of a name that a policy uses", policy);
                for condition in policy.conditions_mut() {
                    let old = policy_query(before, table.oid, condition);
                    let mut new = View { text: rewrite(&old)?, ..View::default() };
                    if *old_name != table.name {
                        new.text =
                            without_alias(&after, &new, old_name, &table.name).unwrap_or_default();
                    }
                    let analysis = StoredText::View(&new).analyze(&after);
                    match policy_condition(&after, table.oid, &new.text) {
                        Some(text)
                            if analysis.is_valid
                                && analysis.columns
                                    == StoredText::View(&old).analyze(before).columns =>
                        {
                            *condition = text
                        }
                        _ => return Err(refusal),
                    }
                }
            }
            if all != table.policies {
                self.edit_table(table.oid, |it| it.policies = all)?;
            }
        }
        Ok(())
    }

    /// Drops the policies that depend on an object. The test gets each condition as a query.
    pub(super) fn drop_policies(
        &mut self,
        names: &Namespace,
        depends: impl Fn(&View) -> bool,
        object: &str,
        cascades: bool,
    ) -> Result<()> {
        for (table, policy) in find_policies(&self.namespace(), names, depends) {
            let dependent = format!("policy {} on table {}", policy.name, table.name);
            self.cascade(cascades, object, dependent)?;
            self.edit_table(table.oid, |it| it.policies.retain(|it| it.oid != policy.oid))?;
        }
        Ok(())
    }

    /// Refuses a change if a condition passes a test, which gets it as a query.
    pub(super) fn refuse_policies(
        &self,
        depends: impl Fn(&View) -> bool,
        change: &str,
    ) -> Result<()> {
        let stored = self.namespace().stored();
        match find_policies(&stored, &stored, depends).first() {
            Some((_, policy)) => Err(changed_policy(change, policy)),
            None => Ok(()),
        }
    }

    fn set_policy_clauses(
        &self,
        table: &Table,
        policy: &mut Policy,
        clauses: &PolicyClauses,
    ) -> Result<()> {
        use privilege::{DELETE, INSERT, SELECT};
        if clauses.check.is_some() && [SELECT, DELETE].contains(&policy.command) {
            fail!(SYNTAX, "WITH CHECK cannot be applied to SELECT or DELETE");
        } else if clauses.using.is_some() && policy.command == INSERT {
            fail!(SYNTAX, "only WITH CHECK expression allowed for INSERT");
        }
        match self.find_grantees(&clauses.roles)? {
            roles if roles.is_empty() => {}
            roles if roles.contains(&EVERYONE) => policy.roles = vec![EVERYONE],
            roles => policy.roles = roles,
        }
        let pairs = [(&mut policy.using, &clauses.using), (&mut policy.check, &clauses.check)];
        for (stored, written) in pairs {
            if let Some(text) = written {
                *stored = Some(self.stored_policy_text(table, text).map_err(without_position)?);
            }
        }
        Ok(())
    }

    /// Checks a condition, and returns it as it is stored.
    fn stored_policy_text(&self, table: &Table, text: &str) -> Result<String> {
        let names = self.namespace();
        let stored = names.stored();
        let view = self.bind_view(&[], &policy_query(&names, table.oid, text).text)?;
        let is_temporary =
            |oid| names.catalog.properties(oid).is_some_and(|it| names.catalog.is_temporary(it));
        if view.uses.iter().any(|it| is_temporary(it.0)) && !is_temporary(table.oid) {
            return Err(Error::unsupported("a temporary table in a policy of a permanent one"));
        }
        let condition = policy_condition(&stored, table.oid, &spell_view(&stored, &view));
        let condition =
            condition.ok_or_else(|| Error::unsupported("this condition in a policy"))?;
        self.bind(|binder| {
            binder.checks_views = false;
            binder.keeps_collate = false;
            binder.policy_expr(table, SUPERUSER, &condition)
        })?;
        Ok(condition)
    }
}

/// Returns the policies of `current` that have a condition whose query in `names` passes a test.
fn find_policies(
    current: &Namespace,
    names: &Namespace,
    test: impl Fn(&View) -> bool,
) -> Vec<(Arc<Table>, Policy)> {
    let mut found = Vec::new();
    for table in current.tables() {
        for policy in &table.policies {
            if policy.conditions().any(|it| test(&policy_query(names, table.oid, it))) {
                found.push((table.clone(), policy.clone()));
            }
        }
    }
    found
}

fn changed_policy(change: &str, policy: &Policy) -> Error {
    Error::unsupported(change).with_hint(format!("Drop the policy \"{}\" first.", policy.name))
}
