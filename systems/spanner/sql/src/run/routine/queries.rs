//! Runs the expressions and the SQL of a routine, written or computed.

use spanner_syntax::ast::Statement;
use spanner_syntax::ast::program::{FragmentId, Source};
use spanner_values::{Error, Result, Type, Value, fail};

use super::activation::Activation;
use super::nested::{Nested, Outcome, Wanted};
use crate::bind::without_position;
use crate::catalog::Declared;
use crate::run::Context;

/// The context of an error stops growing at this many bytes, as it would in a deep recursion.
const MAX_CONTEXT_BYTES: usize = 8 << 10;

impl Context {
    /// Returns the value of an expression, and its type.
    pub(super) async fn value_of(
        &mut self,
        activation: &mut Activation,
        id: FragmentId,
    ) -> Result<(Value, Type)> {
        let plan = self.fragment_plan(activation, id);
        activation.has_collated_record |= plan.as_ref().is_ok_and(|it| it.has_collated_record);
        if let Ok(plan) = plan
            && let (Some(expr), Some(row_type)) = (&plan.value, &plan.row_type)
        {
            self.renew_snapshot();
            std::mem::swap(&mut self.frame.parameters, &mut activation.values);
            let values = self.evaluate(std::slice::from_ref(expr), &[]).await;
            std::mem::swap(&mut self.frame.parameters, &mut activation.values);
            return Ok((values?.remove(0), row_type.fields[0].ty));
        }
        let mut outcome = Box::pin(self.run_fragment(activation, id, Wanted::Rows(2))).await?;
        let Some([column]) = outcome.row_type.as_ref().map(|it| &it.fields[..]) else {
            fail!(SYNTAX, "the query of an expression must return one column");
        };
        if outcome.rows.len() > 1 {
            fail!(CARDINALITY, "query returned more than one row");
        }
        Ok((outcome.rows.pop().and_then(|mut row| row.pop()).into(), column.ty))
    }

    /// Returns the value of an expression as a type.
    pub(super) async fn value_as(
        &mut self,
        activation: &mut Activation,
        id: FragmentId,
        ty: Type,
    ) -> Result<Value> {
        let (value, own) = self.value_of(activation, id).await?;
        if own == ty { Ok(value) } else { self.coerce(value, own, &Declared::of(ty)).await }
    }

    /// Returns the text of an expression's value, unless that is NULL.
    pub(super) async fn text_of(
        &mut self,
        activation: &mut Activation,
        id: FragmentId,
    ) -> Result<Option<String>> {
        let (value, ty) = self.value_of(activation, id).await?;
        Ok(if value.is_null() { None } else { Some(ty.output(&value, &self.environment)) })
    }

    pub(super) async fn run_source(
        &mut self,
        activation: &mut Activation,
        source: &Source,
        wanted: Wanted,
    ) -> Result<Outcome> {
        match source {
            Source::Written(id) => Box::pin(self.run_fragment(activation, *id, wanted)).await,
            Source::Computed(text, values) => {
                Box::pin(self.run_computed(activation, *text, values, wanted)).await
            }
        }
    }

    /// Runs a statement that must be a query.
    pub(super) async fn query_rows(
        &mut self,
        activation: &mut Activation,
        source: &Source,
        wanted: Wanted,
    ) -> Result<Outcome> {
        let outcome = self.run_source(activation, source, wanted).await?;
        if outcome.row_type.is_none() {
            fail!(CURSOR_DEFINITION, "cannot open a statement that returns no rows as a cursor");
        }
        Ok(outcome)
    }

    pub(super) async fn run_fragment(
        &mut self,
        activation: &Activation,
        id: FragmentId,
        wanted: Wanted,
    ) -> Result<Outcome> {
        let fragment = &activation.instance.program.fragments[id];
        let locate = |error| in_statement(error, &fragment.text);
        let statement = fragment.statement.as_ref().map_err(|it| locate(it.clone()))?;
        let parameters = activation.values.clone();
        let nested = Nested { statement, parameters, tables: &activation.tables, wanted };
        self.run_nested(nested, &|it| it.fragment_plan(activation, id)).await.map_err(locate)
    }

    /// Runs EXECUTE. Its outcome is that of the last statement.
    async fn run_computed(
        &mut self,
        activation: &mut Activation,
        text: FragmentId,
        values: &[FragmentId],
        wanted: Wanted,
    ) -> Result<Outcome> {
        let Some(text) = self.text_of(activation, text).await? else {
            fail!(NULL_NOT_ALLOWED, "query string argument of EXECUTE is null");
        };
        let mut parameters = Vec::new();
        let mut types = Vec::new();
        for id in values {
            let (value, ty) = self.value_of(activation, *id).await?;
            parameters.push(value);
            types.push(ty);
        }
        let locate = |error| in_statement(error, &text);
        let statements = match activation.instance.is_lenient {
            true => spanner_syntax::parse_with_types(&text).map_err(locate)?,
            false => spanner_syntax::parse_strictly(&text).map_err(locate)?,
        };
        let mut variables = activation.variables(None);
        variables.types = types.iter().copied().map(Declared::of).collect();
        variables.parameters = types.len();
        let mut outcome = Outcome::empty(self);
        for ((statement, bare_types), number) in statements.iter().zip(1..) {
            let names = self.current_names();
            let reparsed;
            let mut statement = statement;
            if !names.hides_the_same(bare_types, &[]) {
                reparsed = spanner_syntax::parse_among(&text, number - 1, &names.hidden_types());
                statement = reparsed.as_ref().map_err(|error| locate(error.clone()))?;
            }
            // Unlike a written query, a computed one always runs to its end.
            let wanted = match wanted {
                _ if number < statements.len() => Wanted::Nothing,
                Wanted::Rows(_) => Wanted::Rows(usize::MAX),
                Wanted::Nothing | Wanted::Fetched => wanted,
            };
            let parameters = parameters.clone();
            let nested = Nested { statement, parameters, tables: &activation.tables, wanted };
            let planner = |it: &mut Context| it.nested_plan(statement, variables.clone());
            outcome = self.run_nested(nested, &planner).await.map_err(locate)?;
            self.tick(1).await?;
        }
        Ok(outcome)
    }
}

/// Returns whether a statement changes rows.
pub fn is_change(statement: &Statement) -> bool {
    matches!(statement, Statement::Change(_))
}

/// Adds a line to the context of an error.
pub fn with_context(mut error: Error, line: impl FnOnce() -> String) -> Error {
    match &mut error.context {
        Some(context) if context.len() >= MAX_CONTEXT_BYTES => {}
        Some(context) => *context += &format!("\n{}", line()),
        None => error.context = Some(line()),
    }
    without_position(error)
}

fn in_statement(error: Error, text: &str) -> Error {
    let shown = &text[..text.floor_char_boundary(MAX_CONTEXT_BYTES)];
    with_context(error, || format!("SQL statement \"{shown}\""))
}
