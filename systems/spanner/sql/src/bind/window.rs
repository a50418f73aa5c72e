//! Calls with OVER, their frames, and the WINDOW clause.

use spanner_syntax::ast::{self, Frame, FrameBound, FrameUnits};
use spanner_values::{Body, Coercion, Error, Expr, Result, Type, error, fail};

use super::Binder;
use crate::logical::{SortKey, Typed, Window};

/// Until a query is complete, its calls with OVER have column numbers from here.
pub const FIRST_WINDOW: usize = usize::MAX / 4;

/// The keys of a window, whose columns count from a call's first input, and its frame.
struct Definition {
    keys: Vec<SortKey>,
    frame: Frame<Expr>,
    shifts: Option<[Expr; 2]>,
}

impl Binder<'_> {
    pub(super) fn window(&mut self, call: &ast::Call, over: &ast::Window) -> Result<Typed> {
        let Some(sets) = self.level().sets.take() else {
            fail!(WINDOWING, "window functions are not allowed here");
        };
        let arguments = self.row_arguments(call)?;
        let (function, mut inputs, result, declared) = self.overload(call, arguments)?;
        if !matches!(function.body, Body::Window | Body::Aggregate(_)) {
            fail!(
                WRONG_OBJECT,
                "OVER specified, but {} is not a window function nor an aggregate function",
                function.name
            );
        } else if call.is_distinct
            || !call.order.is_empty()
            || call.filter.is_some() && matches!(function.body, Body::Window)
        {
            return Err(Error::unsupported("DISTINCT, ORDER BY or FILTER in this call with OVER"));
        }
        let count = inputs.len();
        inputs.push(match &call.filter {
            Some(filter) => self.condition(filter, "FILTER")?,
            None => Expr::Constant(true.into(), Type::Bool),
        });
        let over = self.resolve_window(over)?;
        let Definition { keys, frame, shifts } =
            self.guessing(|it| it.window_definition(&over, &mut inputs))?;
        let partition_keys = over.partition.len();
        let window =
            Window { function, result, inputs, count, keys, partition_keys, frame, shifts };
        let level = self.level();
        let may_share = level.may_share(window.inputs[..=count].iter());
        let shared = level.windows.iter().position(|it| may_share && *it == window);
        let index = shared.unwrap_or(level.windows.len());
        if shared.is_none() {
            level.windows.push(window);
        }
        level.sets = Some(sets);
        level.operators += 1;
        Ok(Typed::new(Expr::Column(FIRST_WINDOW + index), result).declared_as(declared))
    }

    /// Notes the definitions of a WINDOW clause. Each call binds its own copy.
    pub(super) fn define_windows(&mut self, all: &[(String, ast::Window)]) -> Result<()> {
        for (name, window) in all {
            if self.level().named_windows.iter().any(|(known, _)| known == name) {
                fail!(WINDOWING, "window \"{name}\" is already defined");
            }
            let window = self.resolve_window(window)?;
            self.guessing(|it| it.window_definition(&window, &mut Vec::new()))?;
            self.level().named_windows.push((name.clone(), window));
        }
        Ok(())
    }

    /// Returns a window with the clauses of the one that it names.
    fn resolve_window(&mut self, window: &ast::Window) -> Result<ast::Window> {
        let Some(name) = &window.base else { return Ok(window.clone()) };
        let found = self.level().named_windows.iter().find(|(known, _)| known == name);
        let Some((_, base)) = found else {
            fail!(UNDEFINED_OBJECT, "window \"{name}\" does not exist");
        };
        if window.is_bare_name {
            return Ok(base.clone());
        } else if !window.partition.is_empty() {
            fail!(WINDOWING, "cannot override PARTITION BY clause of window \"{name}\"");
        } else if !window.order.is_empty() && !base.order.is_empty() {
            fail!(WINDOWING, "cannot override ORDER BY clause of window \"{name}\"");
        } else if base.frame.is_some() {
            fail!(WINDOWING, "cannot copy window \"{name}\" because it has a frame clause");
        }
        let order = [&base.order[..], &window.order].concat();
        Ok(ast::Window { partition: base.partition.clone(), order, base: None, ..window.clone() })
    }

    /// Binds a window, and appends its keys to the inputs of a call.
    fn window_definition(
        &mut self,
        over: &ast::Window,
        inputs: &mut Vec<Expr>,
    ) -> Result<Definition> {
        let sorted = over.order.iter().map(|key| Ok(self.apart(|it| it.expr(&key.expr))?.0));
        let sorted = sorted.collect::<Result<Vec<_>>>()?;
        let mut keys = Vec::new();
        for expr in &over.partition {
            let (key, _) = self.apart(|it| it.expr(expr))?;
            self.check_equality(key.ty)?;
            keys.push(SortKey {
                column: inputs.len(),
                is_descending: false,
                has_nulls_first: false,
            });
            inputs.push(key.expr);
        }
        let written = over.frame.clone().unwrap_or_default();
        let has_distance = written.units == FrameUnits::Range && written.offsets().next().is_some();
        if has_distance && over.order.len() != 1 {
            fail!(WINDOWING, "RANGE with an offset requires exactly one ORDER BY column");
        } else if written.units == FrameUnits::Groups && over.order.is_empty() {
            fail!(WINDOWING, "GROUPS mode requires an ORDER BY clause");
        }
        let mut measured = None;
        for (order, mut key) in over.order.iter().zip(sorted) {
            self.check_order(key.ty)?;
            self.check_collation(&key)?;
            if has_distance {
                if key.ty == Type::Date {
                    key = self.cast(key, (Type::Timestamp, -1))?;
                }
                measured = Some(key.ty);
            }
            keys.push(SortKey::new(inputs.len(), order));
            inputs.push(key.expr);
        }
        let [start, end] = &written.bounds;
        let bounds = [self.frame_bound(start, measured)?, self.frame_bound(end, measured)?];
        let frame = Frame { units: written.units, bounds, exclusion: written.exclusion };
        let mut shifts = None;
        if let Some(ty @ (Type::Timestamp | Type::TimestampTz)) = measured {
            let pair =
                [Typed::new(Expr::Column(0), ty), Typed::new(Expr::Column(1), Type::Interval)];
            shifts =
                Some([self.apply("+", pair.to_vec())?.expr, self.apply("-", pair.to_vec())?.expr]);
        }
        Ok(Definition { keys, frame, shifts })
    }

    /// Binds a bound. Its offset is a distance between keys of the `measured` type, or a count.
    fn frame_bound(
        &mut self,
        bound: &FrameBound<ast::Expr>,
        measured: Option<Type>,
    ) -> Result<FrameBound<Expr>> {
        let mut offset = |expr| {
            let clause = self.level().clause.replace("a window's frame");
            let mut offset = self.expr(expr)?;
            self.level().clause = clause;
            if !offset.expr.columns().is_empty() {
                fail!(COLUMN_REFERENCE, "the offset of a frame must not contain variables");
            }
            match measured {
                Some(key) => {
                    if key.is_integer() && offset.untyped_parameter().is_some() {
                        offset = self.cast(offset, (key, -1))?;
                    }
                    let ty = distance_type(key, offset.ty)?;
                    self.convert(offset, ty)
                }
                None => self.require(offset, Type::Int8, "a frame"),
            }
        };
        Ok(match bound {
            FrameBound::First => FrameBound::First,
            FrameBound::Preceding(expr) => FrameBound::Preceding(offset(expr)?),
            FrameBound::Current => FrameBound::Current,
            FrameBound::Following(expr) => FrameBound::Following(offset(expr)?),
            FrameBound::Last => FrameBound::Last,
        })
    }
}

/// Returns the type of the distance between two keys, to which an offset must convert.
fn distance_type(key: Type, offset: Type) -> Result<Type> {
    let distance = match key {
        _ if key.is_integer() => Some(Type::Int8),
        Type::Float4 | Type::Float8 => Some(Type::Float8),
        Type::Numeric => Some(Type::Numeric),
        Type::Time | Type::Timestamp | Type::TimestampTz | Type::Interval => Some(Type::Interval),
        _ => None,
    };
    distance.filter(|ty| offset.converts(*ty, Coercion::Implicit)).ok_or_else(|| {
        error!(UNSUPPORTED, "RANGE is not supported for column type {key} and offset type {offset}")
    })
}
