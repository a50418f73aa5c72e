//! Expressions other than calls.

mod records;
mod row_query;

use spanner_syntax::ast::{self, Expr as Syntax};
use spanner_values::{Comparison, Error, Expr, Result, Type, Value, error, fail};

use super::call::without_sets;
use super::declared::declared_array;
use super::query::Bound;
use super::types::{common_type, comparison, comparison_type};
use super::{Binder, Captured};
use crate::catalog::is_collatable;
use crate::logical::{Field, Subquery, SubqueryKind, Typed};

pub(super) use self::records::{fields_of, record};

impl Binder<'_> {
    pub fn expr(&mut self, expr: &Syntax) -> Result<Typed> {
        let (typed, collation) = self.apart(|it| it.deeper(|binder| binder.value(expr)))?;
        if is_collatable(typed.ty) || typed.ty == Type::Unknown {
            self.check_explicit_collation(collation)?;
        }
        self.derive(typed.ty, collation);
        Ok(typed)
    }

    /// Binds the condition of a clause that allows no aggregate.
    pub(super) fn filter(
        &mut self,
        expr: Option<&Syntax>,
        clause: &'static str,
    ) -> Result<Vec<Expr>> {
        self.level().clause = Some(clause);
        let condition = expr.map(|it| self.condition(it, clause)).transpose()?;
        let mut conjuncts = condition.map_or(Vec::new(), Expr::into_terms);
        conjuncts.sort_by_key(|it| !matches!(it, Expr::Constant(..)));
        Ok(conjuncts)
    }

    pub(super) fn condition(&mut self, expr: &Syntax, place: &str) -> Result<Expr> {
        let typed = self.expr(expr)?;
        self.require(typed, Type::Bool, place)
    }

    pub(super) fn exprs(&mut self, all: &[Syntax]) -> Result<Vec<Typed>> {
        all.iter().map(|it| self.operand(it)).collect()
    }

    /// Binds an operand, as which `t.*` is a whole row. In VALUES it would mean several columns.
    pub(super) fn operand(&mut self, expr: &Syntax) -> Result<Typed> {
        match expr {
            Syntax::Star(Some(table), _) => self.whole_row(table),
            _ => self.expr(expr),
        }
    }

    fn value(&mut self, expr: &Syntax) -> Result<Typed> {
        Ok(match expr {
            Syntax::Null => Typed::constant(Value::Null, Type::Unknown),
            Syntax::Bool(truth) => Typed::constant(*truth, Type::Bool),
            Syntax::String(text) => Typed::constant(text, Type::Unknown),
            Syntax::Literal(text, bytes) => {
                let string = Value::from(text);
                if let Some(literals) = &mut self.literals {
                    literals.add(&string, bytes);
                }
                Typed::constant(string, Type::Unknown)
            }
            Syntax::Bits(text) => {
                Typed::constant(Type::Bit.parse(text, self.environment)?, Type::Bit)
            }
            Syntax::Number(digits) => match digits.parse::<i64>() {
                Ok(small) if i32::try_from(small).is_ok() => Typed::constant(small, Type::Int4),
                Ok(large) => Typed::constant(large, Type::Int8),
                Err(_) => {
                    Typed::constant(Type::Numeric.parse(digits, self.environment)?, Type::Numeric)
                }
            },
            Syntax::Parameter(index) => self.parameter(*index),
            Syntax::Default => fail!(SYNTAX, "DEFAULT is not allowed in this context"),
            Syntax::Star(None, _) => fail!(SYNTAX, "syntax error at or near \"*\""),
            Syntax::Star(..) | Syntax::Fields(_) => {
                return Err(Error::unsupported("`.*` in this place"));
            }
            Syntax::Row(items) => self.row_constructor(items)?,
            Syntax::Column(table, name, position) => {
                let field = self.column_or_row(table.as_deref(), name, *position);
                let field = field.map_err(|it| it.at(*position))?;
                self.derivation = field.collation;
                field.value
            }
            Syntax::Collate(inner, name) => self.collate(inner, name)?,
            Syntax::Operator(symbol, operands, position) => {
                self.operator(symbol, operands).map_err(|it| it.at(*position))?
            }
            Syntax::Case(operand, branches, otherwise) => {
                self.case(operand.as_deref(), branches, otherwise)?
            }
            Syntax::Cast(inner, name) => self.written_cast(inner, *name)?,
            Syntax::UserCast(inner, ty) => self.user_cast(inner, ty)?,
            Syntax::Call(call) if call.name.name == "grouping" => self.grouping_call(call)?,
            Syntax::Call(call) => self.call(call)?,
            Syntax::Array(none) if none.is_empty() => {
                fail!(INDETERMINATE_TYPE, "cannot determine type of empty array")
            }
            Syntax::Array(elements) => {
                let (elements, element) =
                    self.exprs(elements).and_then(|all| self.unify(all, "ARRAY"))?;
                let ty = array_of(element.ty)?;
                let array = Typed::new(self.fold(Expr::Array(element.ty, elements), ty), ty);
                array.declared_as(declared_array(element.declared))
            }
            Syntax::Subscript(pair) => self.subscript(&pair[0], &pair[1])?,
            Syntax::Field(inner, name) => self.field(inner, name)?,
            Syntax::Subquery(query) => self.column_query(query, SubqueryKind::Scalar)?,
            Syntax::ArrayOf(query) => self.column_query(query, SubqueryKind::Array)?,
            _ => Typed::new(self.predicate(expr).map(|it| self.fold(it, Type::Bool))?, Type::Bool),
        })
    }

    /// Binds a cast to a built-in type. That of `ARRAY[...]` applies to each element.
    fn written_cast(&mut self, inner: &Syntax, (ty, modifier): (Type, i32)) -> Result<Typed> {
        let (elements, element) = match (inner, ty) {
            (_, Type::Array(Type::Any)) => {
                // A cast to `anyarray` leaves an array as it is.
                let typed = self.expr(inner)?;
                return match (typed.ty, inner) {
                    (Type::Array(_), _) => Ok(typed),
                    (_, Syntax::Null) => self.cast(typed, (Type::Array(&Type::Text), -1)),
                    (Type::Unknown, _) => Err(Error::unsupported("a value of type anyarray")),
                    (ty, _) => fail!(CANNOT_COERCE, "cannot cast type {ty} to anyarray"),
                };
            }
            (Syntax::Array(elements), Type::Array(element)) => (elements, *element),
            (Syntax::Array(_), Type::OidVector) => {
                return Err(Error::unsupported("this oidvector outside a comparison"));
            }
            _ => return self.expr(inner).and_then(|inner| self.cast(inner, (ty, modifier))),
        };
        let cast = |it| Ok(self.expr(it).and_then(|it| self.cast(it, (element, modifier)))?.expr);
        let array = Expr::Array(element, elements.iter().map(cast).collect::<Result<_>>()?);
        Ok(Typed::new(self.fold(array, ty), ty))
    }

    fn predicate(&mut self, expr: &Syntax) -> Result<Expr> {
        let mut conditions = |all: &[Syntax], place| {
            all.iter().map(|it| self.condition(it, place)).collect::<Result<_>>()
        };
        Ok(match expr {
            Syntax::And(operands) => Expr::And(conditions(operands, "AND")?),
            Syntax::Or(operands) => Expr::Or(conditions(operands, "OR")?),
            Syntax::Not(inner) => not(self.condition(inner, "NOT")?),
            Syntax::IsNull(inner, is_negated) => self.null_test(inner, *is_negated)?,
            Syntax::Is(inner, truth) => {
                let pair =
                    [self.condition(inner, "IS")?, Expr::Constant((*truth).into(), Type::Bool)];
                not(Expr::Distinct(pair.into()))
            }
            Syntax::Distinct(pair) => {
                let mut tests: Vec<_> = self
                    .pairs(Comparison::Equal, &pair[0], &pair[1])?
                    .into_iter()
                    .map(|it| Expr::Distinct(it.into()))
                    .collect();
                if tests.len() == 1 { tests.remove(0) } else { Expr::Or(tests) }
            }
            Syntax::Between(parts) => {
                let (low, _) = self
                    .apart(|it| it.comparison(Comparison::GreaterOrEqual, &parts[0], &parts[1]))?;
                Expr::And(vec![
                    low,
                    self.comparison(Comparison::LessOrEqual, &parts[0], &parts[2])?,
                ])
            }
            Syntax::In(left, list) => self.membership(left, list)?,
            Syntax::Quantified(symbol, is_all, pair) => {
                let Some(how) = comparison(symbol) else {
                    return self.like_any(symbol, *is_all, pair);
                };
                let any = self.any(if *is_all { how.negate() } else { how }, &pair[0], &pair[1])?;
                if *is_all { not(any) } else { any }
            }
            Syntax::Exists(query) => {
                let query = self.expression_query(query)?;
                self.add_subquery(query, SubqueryKind::Exists, Vec::new(), Vec::new())
            }
            _ => fail!(INTERNAL, "the expression is not a predicate"),
        })
    }

    /// Binds IS NULL or IS NOT NULL, which test each field of a record.
    fn null_test(&mut self, tested: &Syntax, is_negated: bool) -> Result<Expr> {
        let values = match tested {
            Syntax::Row(items) => self.row_items(items)?,
            _ => match self.expr(tested)? {
                record if record.ty.is_record() => {
                    let name = if is_negated { "record/is_not_null" } else { "record/is_null" };
                    return Ok(self.apply(name, vec![record])?.expr);
                }
                value => vec![value],
            },
        };
        let mut tests = Vec::new();
        for value in values {
            // A record within a row is tested as a whole, which a stored IS NULL cannot say.
            let test = if value.ty.is_record() {
                let count = self.apply("num_nulls", vec![value])?;
                self.compare(Comparison::Equal, count, Typed::constant(1, Type::Int4))?
            } else {
                Expr::IsNull(value.expr.into())
            };
            tests.push(if is_negated { not(test) } else { test });
        }
        Ok(all_of(tests))
    }

    /// Binds the test of a pattern with ANY or ALL of an array.
    fn like_any(&mut self, symbol: &str, is_all: bool, pair: &[Syntax; 2]) -> Result<Expr> {
        let refusal = || Error::unsupported(format!("{symbol} with ANY or ALL in this form"));
        if matches!(pair[1], Syntax::Subquery(_)) {
            return Err(refusal());
        }
        let mut operands = self.exprs(pair)?;
        let symbol = pattern_operator(symbol, &operands);
        if operands[0].ty == Type::Citext {
            operands[0] = self.cast(operands[0].clone(), (Type::Text, -1))?;
        }
        // All patterns pass a test if none passes the opposite one.
        let name = match (symbol.trim_start_matches('!'), symbol.starts_with('!') != is_all) {
            ("~~", false) => "like/any",
            ("~~", true) => "not_like/any",
            ("~~*", false) => "ilike/any",
            ("~~*", true) => "not_ilike/any",
            ("~", false) => "~/any",
            ("~", true) => "!~/any",
            ("~*", false) => "~*/any",
            ("~*", true) => "!~*/any",
            _ => return Err(refusal()),
        };
        let any = self.apply(name, operands).map_err(|_| refusal())?.expr;
        Ok(if is_all { not(any) } else { any })
    }

    fn operator(&mut self, symbol: &str, operands: &[Syntax]) -> Result<Typed> {
        if let (Some(how), [left, right]) = (comparison(symbol), operands) {
            return Ok(Typed::new(self.comparison(how, left, right)?, Type::Bool));
        } else if symbol == "=>" || symbol == "variadic" {
            return Err(Error::unsupported("a named or VARIADIC argument of this function"));
        }
        let mut operands = self.exprs(operands)?;
        let symbol = pattern_operator(symbol, &operands);
        let is_text = |it: &Typed| it.ty.category().0 == 'S' || it.ty == Type::Unknown;
        if let (Some(how), [left, right]) = (byte_comparison(symbol), &operands[..]) {
            if !is_text(left) || !is_text(right) {
                let (left, right) = (left.ty, right.ty);
                fail!(UNDEFINED_FUNCTION, "operator does not exist: {left} {symbol} {right}");
            }
            return Ok(Typed::new(self.compare(how, left.clone(), right.clone())?, Type::Bool));
        }
        let has_literal = operands.iter().any(|it| it.ty == Type::Unknown);
        let is_other = |it: &Typed| {
            let takes_literal =
                matches!(it.ty, Type::Jsonb | Type::TsVector | Type::TsQuery) || it.ty.is_bits();
            it.ty.element().is_some() || it.ty == Type::Bytea || takes_literal && has_literal
        };
        if symbol == "||" && operands.iter().any(is_text) && !operands.iter().any(is_other) {
            operands = operands
                .into_iter()
                .map(|it| self.cast(it, (Type::Text, -1)))
                .collect::<Result<_>>()?;
        } else if symbol == "||" && has_literal {
            // The literal is a string of bits too, and not an array of them.
            operands.iter_mut().filter(|it| it.ty == Type::Bit).for_each(|it| it.ty = Type::Varbit);
        }
        self.apply(symbol, operands)
    }

    /// Binds two values or rows, and converts each pair of columns to one type.
    fn pairs(&mut self, how: Comparison, left: &Syntax, right: &Syntax) -> Result<Vec<[Expr; 2]>> {
        let (left, right) = match (left, right) {
            (Syntax::Row(left), Syntax::Row(right)) => {
                (self.row_items(left)?, self.row_items(right)?)
            }
            (Syntax::Row(items), Syntax::Subquery(_)) if items.len() != 1 => {
                return Err(Error::unsupported("a subquery as a row"));
            }
            _ => {
                let [left, right] = self.operands(left, right)?;
                (vec![left], vec![right])
            }
        };
        if left.len() != right.len() {
            fail!(SYNTAX, "unequal number of entries in row expressions");
        } else if left.is_empty() {
            fail!(UNSUPPORTED, "cannot compare rows of zero length");
        }
        let pair = |(left, right): (Typed, Typed)| {
            let ty = comparison_type(left.ty, "=", right.ty)?;
            self.check_operand(how, &left)?;
            self.check_operand(how, &right)?;
            Ok([self.comparable(left, ty)?, self.comparable(right, ty)?])
        };
        left.into_iter().zip(right).map(pair).collect()
    }

    /// Binds the two sides of a comparison. In a stored text, a row of one column beside a scalar
    /// stands for that column.
    fn operands(&mut self, left: &Syntax, right: &Syntax) -> Result<[Typed; 2]> {
        let (row, column, other) = match (only_column(left), only_column(right)) {
            (Some(column), _) => (left, column, right),
            (None, Some(column)) => (right, column, left),
            (None, None) => return Ok([self.side(left)?, self.side(right)?]),
        };
        let is_query = std::ptr::eq(other, right) && matches!(other, Syntax::Subquery(_));
        let other = self.operand(other)?;
        let is_typed = other.ty != Type::Unknown;
        let is_row = !is_query && (other.ty.is_record() || is_typed && self.is_strict());
        let own = self.expr(if is_row { row } else { column })?;
        Ok(if std::ptr::eq(row, left) { [own, other] } else { [other, own] })
    }

    /// Binds one side of a comparison. Only this place accepts `ARRAY[x]::oidvector`, because its
    /// subscripts would begin at 1, unlike those of any other vector.
    fn side(&mut self, expr: &Syntax) -> Result<Typed> {
        match expr {
            Syntax::Cast(inner, (Type::OidVector, _))
                if !self.is_verbatim
                    && matches!(&**inner, Syntax::Array(all) if all.len() == 1) =>
            {
                let oids = self.written_cast(inner, (Type::Array(&Type::Oid), -1))?;
                Ok(Typed::new(oids.expr, Type::OidVector))
            }
            _ => self.operand(expr),
        }
    }

    fn comparison(&mut self, how: Comparison, left: &Syntax, right: &Syntax) -> Result<Expr> {
        if !matches!((left, right), (Syntax::Row(_), Syntax::Row(_) | Syntax::Subquery(_))) {
            let [left, right] = self.operands(left, right)?;
            return self.compare(how, left, right);
        }
        let pairs = self.pairs(how, left, right)?;
        let test = |how, pair: &[Expr; 2]| Expr::Compare(how, pair.clone().into());
        let equal = |pairs: &[[Expr; 2]]| {
            pairs.iter().map(|it| test(Comparison::Equal, it)).collect::<Vec<_>>()
        };
        let (strict, weak) = match how {
            Comparison::Equal => return Ok(all_of(equal(&pairs))),
            Comparison::NotEqual => return Ok(not(all_of(equal(&pairs)))),
            _ if pairs.len() > 32 => fail!(TOO_COMPLEX, "a row in an ordering may have 32 columns"),
            Comparison::Less | Comparison::LessOrEqual => {
                (Comparison::Less, Comparison::LessOrEqual)
            }
            _ => (Comparison::Greater, Comparison::GreaterOrEqual),
        };
        let decides = |(at, pair)| {
            let last = test(if at + 1 == pairs.len() { how } else { strict }, pair);
            all_of([equal(&pairs[..at]), vec![last]].concat())
        };
        // The first conjunct follows from the second, and lets an index begin at the right key.
        let whole = Expr::And(vec![
            test(weak, &pairs[0]),
            Expr::Or(pairs.iter().enumerate().map(decides).collect()),
        ]);
        Ok(self.repeat(&Typed::new(whole, Type::Bool))?.expr)
    }

    fn membership(&mut self, left: &Syntax, list: &[Syntax]) -> Result<Expr> {
        if let Syntax::Row(_) = left {
            return Ok(Expr::Or(
                list.iter()
                    .map(|it| self.comparison(Comparison::Equal, left, it))
                    .collect::<Result<_>>()?,
            ));
        }
        let mut left = self.expr(left)?;
        let mut items = self.exprs(list)?;
        self.infer_in_list(&mut left, &mut items)?;
        let common = common_type([left.ty].into_iter().chain(items.iter().map(|it| it.ty)), "IN");
        let is_simple = |ty: &Type| {
            items.len() > 1
                && !ty.is_record()
                && ty.array().is_some()
                && items.iter().all(|it| it.expr.columns().is_empty())
        };
        let Some(element) = common.ok().filter(is_simple) else {
            let tests = items.into_iter().map(|it| {
                self.repeat(&left).and_then(|left| self.compare(Comparison::Equal, left, it))
            });
            let mut tests = tests.collect::<Result<Vec<_>>>()?;
            // An index applies only to a bare comparison.
            return Ok(if tests.len() == 1 { tests.remove(0) } else { Expr::Or(tests) });
        };
        let ty = comparison_type(left.ty, "=", element)?;
        let convert =
            |it| self.convert(it, element).and_then(|it| self.convert(Typed::new(it, element), ty));
        let array = Expr::Array(ty, items.into_iter().map(convert).collect::<Result<_>>()?);
        let (is_sorted, array) = match self.fold(array, array_of(ty)?) {
            Expr::Constant(array, ty) => {
                let mut elements = array.elements().to_vec();
                elements.sort();
                (true, Expr::Constant(elements.into(), ty))
            }
            array => (false, array),
        };
        Ok(Expr::Any(Comparison::Equal, is_sorted, [self.comparable(left, ty)?, array].into()))
    }

    fn any(&mut self, how: Comparison, left: &Syntax, right: &Syntax) -> Result<Expr> {
        let query = match right {
            Syntax::Subquery(query) => Some(self.expression_query(query)?),
            _ => None,
        };
        let mut left = match left {
            Syntax::Row(items) if !items.is_empty() => self.row_items(items)?,
            _ => vec![self.expr(left)?],
        };
        left.iter().try_for_each(|it| self.check_operand(how, it))?;
        let Some(query) = query else {
            if left.len() != 1 {
                return Err(Error::unsupported("the comparison of a row with an array"));
            }
            let (left, right) = (left.remove(0), self.expr(right)?);
            self.check_operand(how, &right)?;
            let element = right.ty.element().or((right.ty == Type::Unknown).then_some(right.ty));
            let element = element.ok_or_else(|| {
                error!(WRONG_OBJECT, "op ANY/ALL (array) requires array on right side")
            })?;
            let ty = comparison_type(left.ty, how.symbol(), element)?;
            return Ok(Expr::Any(
                how,
                false,
                [self.comparable(left, ty)?, self.comparable(right, array_of(ty)?)?].into(),
            ));
        };
        if left.len() > 1 && how != Comparison::Equal {
            return Err(Error::unsupported("this comparison of a row with a subquery"));
        }
        let Bound { select, fields } = &query.bound;
        if fields.len() != left.len() {
            let amount = if fields.len() > left.len() { "many" } else { "few" };
            fail!(SYNTAX, "subquery has too {amount} columns");
        }
        let common = |(a, b): (&Typed, &Field)| comparison_type(a.ty, how.symbol(), b.value.ty);
        let types = left.iter().zip(fields).map(common).collect::<Result<Vec<_>>>()?;
        let mut conversions = Vec::new();
        let mut compared = Vec::new();
        for (index, &ty) in types.iter().enumerate() {
            let own = fields[index].value.ty;
            conversions.push(self.convert(Typed::new(Expr::Column(index), own), ty)?);
            compared.push(self.comparable(Typed::new(select.outputs[index].clone(), own), ty)?);
        }
        let kind = if left.len() > 1 { SubqueryKind::HasRow } else { SubqueryKind::Set };
        let mut subquery = self.add_subquery(query, kind, conversions, compared);
        self.check_operand(how, &Typed::new(subquery.clone(), types[0]))?;
        let mut left = left
            .into_iter()
            .zip(types)
            .map(|(it, ty)| self.comparable(it, ty))
            .collect::<Result<Vec<_>>>()?;
        if let (Expr::Subquery(_, arguments), SubqueryKind::HasRow) = (&mut subquery, kind) {
            arguments.append(&mut left);
            return Ok(subquery);
        }
        Ok(Expr::Any(how, true, [left.remove(0), subquery].into()))
    }

    fn column_query(&mut self, query: &ast::Query, kind: SubqueryKind) -> Result<Typed> {
        let mut query = self.expression_query(query)?;
        let fields = std::mem::take(&mut query.bound.fields);
        let expr = self.add_subquery(query, kind, Vec::new(), Vec::new());
        let [Field { value, collation, .. }] = &fields[..] else {
            fail!(SYNTAX, "subquery must return only one column")
        };
        self.derivation = collation.implicit();
        let mut typed = Typed { expr, ..*value };
        if kind == SubqueryKind::Array {
            typed.ty = array_of(value.ty)?;
            typed.declared = declared_array(value.declared);
        }
        Ok(typed)
    }

    /// Adds a subquery to the statement, and returns the expression that runs it.
    fn add_subquery(
        &mut self,
        query: Captured<Bound>,
        kind: SubqueryKind,
        conversions: Vec<Expr>,
        compared: Vec<Expr>,
    ) -> Expr {
        let (slots, arguments) = query.captures.into_iter().map(|it| (it.slot, it.value)).unzip();
        let compared_slots = compared.iter().map(|_| self.slot()).collect();
        self.subqueries.push(Subquery {
            kind,
            select: query.bound.select,
            conversions,
            slots,
            is_correlated: !query.outer_slots.is_empty(),
            compared,
            compared_slots,
            search: None,
        });
        Expr::Subquery(self.subqueries.len() - 1, arguments)
    }

    fn case(
        &mut self,
        operand: Option<&Syntax>,
        branches: &[(Syntax, Syntax)],
        otherwise: &Syntax,
    ) -> Result<Typed> {
        let bind = |it: &mut Self| operand.map(|operand| it.expr(operand)).transpose();
        let operand = self.apart(bind)?.0.map(|it| self.settle(it)).transpose()?;
        let (mut tests, mut results) = (Vec::new(), Vec::new());
        if self.has_released_order {
            results.push(self.expr(otherwise)?);
        }
        for (test, result) in branches {
            tests.push(match &operand {
                Some(operand) => {
                    let (left, right) = (self.repeat(operand)?, self.apart(|it| it.expr(test))?.0);
                    self.compare(Comparison::Equal, left, right)?
                }
                None => self.condition(test, "CASE/WHEN")?,
            });
            results.push(self.expr(result)?);
        }
        if !self.has_released_order {
            results.insert(0, self.expr(otherwise)?);
        }
        let (mut results, common) = self.unify(results, "CASE")?;
        let otherwise = results.remove(0);
        let parts = tests.into_iter().zip(results).flat_map(<[Expr; 2]>::from).chain([otherwise]);
        Ok(Typed { expr: without_sets(Expr::Case(parts.collect()))?, ..common })
    }
}

/// Returns the operator that ignores case in place of one that tests a `citext` with a pattern.
fn pattern_operator<'a>(symbol: &'a str, operands: &[Typed]) -> &'a str {
    let is_caseless = match operands {
        [Typed { ty: Type::Unknown, .. }, pattern] => pattern.ty.scalar() == Type::Citext,
        [text, _] => text.ty == Type::Citext,
        _ => false,
    };
    let mut caseless = ["~~*", "!~~*", "~*", "!~*"].into_iter();
    caseless.find(|it| is_caseless && it.strip_suffix('*') == Some(symbol)).unwrap_or(symbol)
}

/// Returns the comparison of an operator such as `~<~`. All strings sort by their bytes anyway.
fn byte_comparison(symbol: &str) -> Option<Comparison> {
    let how = comparison(symbol.strip_prefix('~')?.strip_suffix('~')?)?;
    (!matches!(how, Comparison::Equal | Comparison::NotEqual)).then_some(how)
}

fn only_column(row: &Syntax) -> Option<&Syntax> {
    match row {
        Syntax::Row(items) if matches!(items[..], [Syntax::Star(..)]) => None,
        Syntax::Row(items) if items.len() == 1 => items.first(),
        _ => None,
    }
}

fn not(expr: Expr) -> Expr {
    Expr::Not(expr.into())
}

fn all_of(conjuncts: Vec<Expr>) -> Expr {
    Expr::all_of(conjuncts).unwrap_or(Expr::Constant(true.into(), Type::Bool))
}

fn array_of(ty: Type) -> Result<Type> {
    ty.array().ok_or_else(|| Error::unsupported(format!("an array of {ty}")))
}
