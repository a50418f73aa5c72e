//! A subquery that gives values to several columns, as in `SET (a, b) = (SELECT ...)`.

use spanner_syntax::ast;
use spanner_values::{Expr, Origin, Result, Type, fail, overloads};

use super::record;
use crate::bind::Binder;
use crate::logical::{SubqueryKind, Typed};

impl Binder<'_> {
    /// Returns the columns of a subquery's only row. They share one plan, so they show one row.
    pub fn row_query(&mut self, query: &ast::Query, width: usize) -> Result<Vec<Typed>> {
        let query = self.expression_query(query)?;
        let fields = &query.bound.fields;
        if fields.len() != width {
            fail!(SYNTAX, "number of columns does not match number of values");
        }
        let types = Vec::from_iter(fields.iter().map(|it| it.value.ty));
        let column =
            |(place, ty): (_, &Type)| (String::new(), Typed::new(Expr::Column(place), *ty));
        let row = record(Origin::Constructor, types.iter().enumerate().map(column).collect());
        let subquery = self.add_subquery(query, SubqueryKind::Row, vec![row.expr], Vec::new());
        let field = |(place, ty): (usize, Type)| {
            let pair = vec![subquery.clone(), Expr::Constant(place.into(), Type::Int4)];
            Typed::new(Expr::Call(&overloads("record/field")[0], pair), ty)
        };
        Ok(types.into_iter().enumerate().map(field).collect())
    }
}
