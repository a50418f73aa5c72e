//! `tsvector_update_trigger` and `tsvector_update_trigger_column`.
//!
//! Their arguments name the column to fill, a configuration or its column, and the columns of text.

use spanner_syntax::ast::Operation;
use spanner_values::{Expr, Result, Row, Type, Value, fail, overloads};

use super::{Event, Firing};
use crate::catalog::Trigger;
use crate::run::SessionState;
use crate::run::rows::pure;

impl SessionState {
    /// Returns the new row with its vector. An UPDATE that sets none of the texts keeps that.
    pub(super) fn fill_vector(&self, firing: Firing, event: Event) -> Result<Row> {
        let Firing { table, trigger, new, .. } = firing;
        let ([target, configuration, texts @ ..], Some(mut row)) = (&trigger.arguments[..], new)
        else {
            fail!(
                INVALID_PARAMETER,
                "trigger \"{}\" needs a new row, and three arguments",
                trigger.name
            );
        };
        let column = |name: &str, wanted: Type| {
            let place = table.column(name)?;
            let ty = table.columns[place].ty();
            if ty != wanted && !(wanted == Type::Text && ty.category().0 == 'S') {
                fail!(TYPE_MISMATCH, "column \"{name}\" is not of type {wanted}");
            }
            Ok(place)
        };
        let target = column(target, Type::TsVector)?;
        let configuration = if trigger.function == Trigger::VECTOR_UPDATE.oid {
            Type::Regconfig.parse(configuration, &self.environment)?
        } else {
            row[column(configuration, Type::Regconfig)?].clone()
        };
        if configuration.is_null() {
            fail!(NULL_NOT_ALLOWED, "the column of the configuration must not be null");
        }
        let texts = texts.iter().map(|it| column(it, Type::Text)).collect::<Result<Vec<_>>>()?;
        if event.operation == Operation::Insert || texts.iter().any(|it| event.columns.contains(it))
        {
            let texts = Value::from(Vec::from_iter(texts.iter().map(|it| row[*it].clone())));
            let call =
                Expr::Call(&overloads("to_tsvector/columns")[0], [0, 1].map(Expr::Column).into());
            row[target] = pure(&[call], &[configuration, texts], &self.environment)?.remove(0);
        }
        Ok(row)
    }
}
