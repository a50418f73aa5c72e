//! Keeps the functions that indexes and generated columns call from changing their results.

use std::cell::LazyCell;
use std::sync::Arc;

use spanner_values::{Error, Expr, Result, Volatility, quote_name};

use crate::bind::inlined_body;
use crate::catalog::{Catalog, Index, Key, Namespace, Routine, Table};
use crate::run::Context;

impl Context {
    /// Fails if a definition has changed the result of a function that an index or a generated
    /// column uses.
    pub(super) fn check_inlined_routines(&self, before: &Arc<Catalog>) -> Result<()> {
        let names = self.namespace().stored();
        let before = Namespace::of_stored_texts(before, names.scope.database);
        let is_candidate = |it: &Routine| it.declared_volatility() == Volatility::Immutable;
        // Most tables have no call, so each definition passes over them at most once.
        let callers =
            LazyCell::new(|| Vec::from_iter(names.tables().filter(|it| may_compute_with(it, "("))));
        for (object, _) in before.routines().filter(|(_, it)| is_candidate(it)) {
            let Some(current) = names.catalog.object(object.oid) else { continue };
            let call = quote_name(&current.name) + "(";
            for table in callers.iter().filter(|it| may_compute_with(it, &call)) {
                if inlined_body(&before, object) == inlined_body(&names, current) {
                    break;
                }
                let rules = self.bind(|it| it.rules(table))?;
                let of_indexes =
                    rules.indexes.iter().flat_map(|it| it.keys.iter().chain(&it.predicate));
                let mut exprs = of_indexes.chain(rules.generated.iter().map(|it| &it.1));
                let is_call =
                    &mut |it: &Expr| matches!(it, Expr::Routine(call, _) if call.oid == object.oid);
                if exprs.any(|it| it.contains(is_call)) {
                    let feature = format!("this change of the function {}", object.name);
                    let hint = format!(
                        "Drop the index or the generated column of \"{}\" that calls it first.",
                        table.name
                    );
                    return Err(Error::unsupported(feature).with_hint(hint));
                }
            }
        }
        Ok(())
    }
}

/// Returns whether an index or a generated column of a table has the text of a call.
fn may_compute_with(table: &Table, call: &str) -> bool {
    let has_call = |text: &String| text.contains(call);
    let is_in_index = |index: &Index| {
        index.predicate.as_ref().is_some_and(has_call)
            || index.keys.iter().any(|it| matches!(&it.0, Key::Expression(text) if has_call(text)))
    };
    table.indexes.iter().any(is_in_index)
        || table.live_columns().any(|(_, it)| it.is_generated && it.default.iter().any(has_call))
}
