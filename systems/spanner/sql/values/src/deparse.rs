//! Prints expressions as SQL. The catalog stores this text, so it must parse back.

use crate::{
    Collation, Environment, Expr, Origin, RoutineCall, Type, Value, quote_literal, quote_name,
};

/// Prints expressions over one row.
pub struct Deparser<'a> {
    /// Formats constants.
    pub environment: &'a Environment,
    /// The quoted names of the columns.
    pub columns: &'a [String],
}

impl Deparser<'_> {
    /// Returns the text of an expression, with parentheses around every operator.
    pub fn text(&self, expr: &Expr) -> String {
        let list = |separator: &str| {
            expr.arguments().iter().map(|it| self.text(it)).collect::<Vec<_>>().join(separator)
        };
        match expr {
            Expr::Constant(value, ty) => self.constant(value, *ty),
            Expr::Column(index) => self.columns.get(*index).cloned().unwrap_or(format!("#{index}")),
            Expr::Parameter(index) => format!("${}", index + 1),
            Expr::Outer(slot) => format!("outer{slot}"),
            Expr::Call(function, arguments) => self.call(function.name, arguments),
            Expr::Routine(call, arguments) => self.routine(call, arguments),
            Expr::Record(shape, _) => match shape.origin {
                Origin::Arguments => list(", "),
                Origin::Constructor => format!("ROW({})", list(", ")),
                // The text lacks the names of the fields. The parser refuses this form, so no
                // definition can hold it.
                _ => format!("(ROW({})).*", list(", ")),
            },
            Expr::Compare(how, pair) => format!("({})", self.comparison(pair, how.symbol(), "")),
            Expr::Any(how, _, pair) => {
                format!("({}))", self.comparison(pair, how.symbol(), "ANY ("))
            }
            Expr::Distinct(pair) => format!("({})", self.comparison(pair, "IS DISTINCT FROM", "")),
            Expr::And(_) => format!("({})", list(" AND ")),
            Expr::Or(_) => format!("({})", list(" OR ")),
            Expr::Not(inner) => match &**inner {
                Expr::IsNull(tested) => format!("({} IS NOT NULL)", self.text(tested)),
                _ => format!("(NOT {})", list("")),
            },
            Expr::IsNull(_) => format!("({} IS NULL)", list("")),
            Expr::Case(parts) => {
                let part = |pair: &[Expr]| match pair {
                    [test, result] => {
                        format!(" WHEN {} THEN {}", self.text(test), self.text(result))
                    }
                    _ => format!(" ELSE {}", self.text(&pair[0])),
                };
                format!("CASE{} END", parts.chunks(2).map(part).collect::<String>())
            }
            Expr::Coalesce(_) => format!("COALESCE({})", list(", ")),
            Expr::Array(ty, none) if none.is_empty() => format!("'{{}}'::{}[]", self.name(*ty)),
            Expr::Array(..) => format!("ARRAY[{}]", list(", ")),
            Expr::Cast(_, ty, _) => format!("({})::{}", list(""), self.name(*ty)),
            Expr::Fit(ty, modifier, true, _) => format!("({})::{}", list(""), ty.format(*modifier)),
            Expr::Fit(..) => list(""),
            Expr::Subquery(number, _) => format!("(SubPlan {})", number + 1),
        }
    }

    fn comparison(&self, [left, right]: &[Expr; 2], operator: &str, quantifier: &str) -> String {
        // A bare `ROW(...)` would be compared column by column, with other rules for NULL.
        let left = match left {
            Expr::Record(..) => format!("COALESCE({})", self.text(left)),
            _ => self.text(left),
        };
        format!("{left} {operator} {quantifier}{}", self.text(right))
    }

    fn call(&self, name: &str, arguments: &[Expr]) -> String {
        let texts: Vec<String> = arguments.iter().map(|it| self.text(it)).collect();
        let name = name.strip_suffix(Collation::ASCII_SUFFIX).unwrap_or(name);
        match (name, &texts[..]) {
            ("regex", [pattern]) => pattern.clone(),
            ("text/collate", [value, _]) if let Expr::Constant(collation, _) = &arguments[1] => {
                format!("({value} COLLATE {})", quote_name(collation.text()))
            }
            ("current_timestamp" | "current_date" | "current_time", [])
            | ("localtimestamp" | "localtime" | "current_user", []) => name.to_uppercase(),
            ("bit", [number, length]) if length.parse::<u32>().is_ok_and(|it| it > 0) => {
                format!("({number})::bit({length})")
            }
            ("domain/check", [value, ..]) if let Expr::Constant(oid, ty) = &arguments[1] => {
                format!("({value})::{}", ty.output(oid, self.environment))
            }
            ("array_element", [array, index]) => format!("({array})[{index}]"),
            ("array/slice", [array, low, high]) => format!("({array})[{low}:{high}]"),
            ("record/is_null", [record]) => format!("({record} IS NULL)"),
            ("record/is_not_null", [record]) => format!("({record} IS NOT NULL)"),
            (_, [left, right]) if let Some(words) = name.strip_suffix("/any") => {
                format!("({left} {} ANY ({right}))", words.replace('_', " ").to_uppercase())
            }
            _ if name.starts_with(char::is_alphabetic) => {
                format!("{}({})", quote_name(name), texts.join(", "))
            }
            (_, [only]) => format!("({name} {only})"),
            _ => format!("({})", texts.join(&format!(" {name} "))),
        }
    }

    fn routine(&self, call: &RoutineCall, arguments: &[Expr]) -> String {
        let name = self.environment.names.routine_name(call.oid).unwrap_or_default();
        let pairs = call.arguments.iter().zip(arguments);
        let texts = pairs.map(|(argument, expr)| argument.prefix.clone() + &self.text(expr));
        format!("{name}({})", Vec::from_iter(texts).join(", "))
    }

    fn name(&self, ty: Type) -> String {
        ty.format_in(-1, self.environment)
    }

    /// Returns a constant in the default styles, which every session reads alike.
    fn constant(&self, value: &Value, ty: Type) -> String {
        let environment = self.environment.with_default_styles();
        let text = ty.output(value, &environment);
        let is_unsigned = text.starts_with(|first: char| first.is_ascii_digit());
        match (value, ty) {
            (Value::Null, Type::Unknown) => "NULL".into(),
            (Value::Null, _) => format!("NULL::{}", self.name(ty)),
            (Value::Bool(truth), _) => truth.to_string(),
            (_, Type::Int4) if is_unsigned => text,
            (_, Type::Numeric) if is_unsigned && text.contains('.') => text,
            (_, Type::Unknown) => quote_literal(&text),
            _ => format!("{}::{}", quote_literal(&text), self.name(ty)),
        }
    }
}
