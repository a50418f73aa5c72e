//! Runs a body in SQL. Its last statement gives the result.

use spanner_syntax::ast::Statement;
use spanner_values::{Coercion, Record, Result, Type, Value, error};

use super::activation::Activation;
use super::nested::Wanted;
use super::queries::with_context;
use super::steps::check_structure;
use crate::catalog::{Declared, RowType};
use crate::run::Context;

/// How the columns of the last statement make a result.
#[derive(Clone, Copy)]
enum Form {
    /// Its only column is the result.
    Value,
    /// They are the fields of the result.
    Fields,
}

impl Context {
    pub(super) async fn run_sql_body(&mut self, activation: &mut Activation) -> Result<()> {
        let instance = activation.instance.clone();
        let count = instance.program.fragments.len();
        let to = activation.result_type.clone();
        let mut last = None;
        for id in 0..count {
            let wanted = match instance.returns_set {
                _ if id + 1 < count || to.ty == Type::Void => Wanted::Nothing,
                true => Wanted::Rows(usize::MAX),
                false => Wanted::Rows(1),
            };
            let locate =
                |it| with_context(it, || format!("{} statement {}", instance.title, id + 1));
            last = Some(self.run_fragment(activation, id, wanted).await.map_err(locate)?);
        }
        if to.ty == Type::Void {
            return Ok(());
        }
        let from = last.as_ref().and_then(|it| it.row_type.clone());
        let form = form_of(from.as_deref(), &to)?;
        let (Some(from), Some(outcome)) = (from, &mut last) else { return Ok(()) };
        if !instance.returns_set {
            outcome.rows.truncate(1);
        }
        for mut row in std::mem::take(&mut outcome.rows) {
            let value: Value = match (form, &to.row) {
                (Form::Value, _) => {
                    check_record(&row[0], activation)?;
                    self.check_null(&row[0], from.fields[0].domain, &to).await?;
                    self.coerce(row.remove(0), from.fields[0].ty, &to).await?
                }
                (Form::Fields, Some(fields)) => self.coerce_row(row, &from, fields).await?,
                (Form::Fields, None) => Record::value(&from.shape, row)?,
            };
            activation.add_result(value)?;
            self.tick(1).await?;
        }
        Ok(())
    }

    /// Fails unless all statements of a body can be planned, and the last one fits the result.
    pub(super) fn check_sql_body(&mut self, activation: &Activation) -> Result<()> {
        let mut last = None;
        for (id, fragment) in activation.instance.program.fragments.iter().enumerate() {
            last = self.fragment_plan(activation, id)?.row_type.clone();
            if let Ok(Statement::Explain(_) | Statement::Call(_)) = fragment.statement {
                last = None;
            }
        }
        if activation.result_type.ty != Type::Void {
            form_of(last.as_deref(), &activation.result_type)?;
        }
        Ok(())
    }
}

/// Fails unless a record fits the result. Only the row type of a relation converts its fields.
fn check_record(value: &Value, activation: &Activation) -> Result<()> {
    let Activation { instance, result_type, .. } = activation;
    let (Value::Record(record), Some(row)) = (value, &result_type.row) else { return Ok(()) };
    let is_anonymous = instance.returns_outputs_as_row || result_type.ty == Type::Record;
    if is_anonymous || record.fields().len() != row.fields.len() {
        check_structure(record.shape().columns.iter().map(|it| it.1), row)?;
    }
    Ok(())
}

fn form_of(columns: Option<&RowType>, result: &Declared) -> Result<Form> {
    let converts = |from: &Declared, to: &Declared| {
        from.ty.converts(to.ty, Coercion::Assignment)
            || from.ty == Type::Record && to.ty.is_record()
    };
    let detail = match (columns.map(|it| &it.fields[..]), &result.row) {
        (None, _) => "Its last statement must return rows.",
        (Some([only]), Some(row))
            if let [field] = &row.fields[..]
                && field.ty.is_record()
                && converts(only, field) =>
        {
            return Ok(Form::Fields);
        }
        (Some([only]), _) if converts(only, result) => return Ok(Form::Value),
        (Some(_), None) if result.ty.is_record() => return Ok(Form::Fields),
        (Some(all), Some(row))
            if all.len() == row.fields.len()
                && all.iter().zip(&row.fields).all(|(from, to)| converts(from, to)) =>
        {
            return Ok(Form::Fields);
        }
        _ => "Its last statement returns other columns.",
    };
    let ty = result.ty;
    let error =
        error!(FUNCTION_DEFINITION, "return type mismatch in function declared to return {ty}");
    Err(error.with_detail(detail))
}
