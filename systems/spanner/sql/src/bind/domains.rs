//! Casts to domains. The result has the base type, and passes through a call that checks it.

use spanner_syntax::ast;
use spanner_values::{Expr, Result, Type, Value, overloads};

use super::Binder;
use crate::catalog::{Column, Object};
use crate::logical::Typed;

impl Binder<'_> {
    pub(super) fn domain_cast(&mut self, inner: &ast::Expr, object: &Object) -> Result<Typed> {
        let base = &object.domain().expect("The caller has found a domain.").base;
        if let ast::Expr::Parameter(place) = *inner
            && self.parameters.get(place).is_none_or(|it| *it == Type::Unknown)
        {
            self.declared_parameters.insert(place, object.oid);
        }
        let cast = ast::Expr::Cast(inner.clone().into(), (base.ty(), base.modifier));
        let value = self.expr(&cast)?;
        if base.collation.is_some() {
            self.derivation = base.derivation();
        }
        self.checked_by_domain(value, object)
    }

    /// Gives a parameter without a type the domain that its place asks for.
    pub(super) fn infer_domain(&mut self, value: &Typed, wanted: Option<u32>) {
        if let (Expr::Parameter(place), Type::Unknown) = (&value.expr, value.ty)
            && let Some(domain) = self.catalog.domain_oid(wanted)
        {
            self.declared_parameters.insert(*place, domain);
        }
    }

    /// Returns a value of a domain's base type that fails unless it obeys the domain's constraints.
    pub(super) fn checked_by_domain(&mut self, value: Typed, object: &Object) -> Result<Typed> {
        let Some(domain) = object.domain() else { return Ok(value) };
        self.has_user_types = true;

        let mut arguments = vec![
            value.expr.clone(),
            Expr::Constant(object.oid.into(), Type::Regtype),
            Expr::Constant(domain.base.is_not_null.into(), Type::Bool),
        ];
        // PostgreSQL tests the checks in the order of their names.
        let mut checks = Vec::from_iter(&domain.checks);
        checks.sort_by_key(|it| &it.name);
        for check in checks {
            let mut condition = self.stored(&domain.as_table(), &check.text)?.expr;
            for _ in condition.columns() {
                self.repeat(&value)?;
            }
            condition.substitute(&|_| value.expr.clone());
            arguments.extend([condition, Expr::Constant(Value::from(&check.name), Type::Text)]);
        }
        let expr = Expr::Call(&overloads("domain/check")[0], arguments);
        Ok(Typed { expr, declared: Some(object.oid), ..value })
    }

    /// Returns the column of a table or a view from which a field comes.
    pub(super) fn origin_column(&self, (oid, number): (u32, i16)) -> Option<&Column> {
        self.catalog.relations.get(&oid)?.columns().get(usize::try_from(number - 1).ok()?)
    }
}
