//! Finds the items of a path, depth first. That order decides which error a search meets first.

use std::cell::Cell;

use super::{Head, JsonPath, LAST_LEVEL, Method, Predicate, Step, Term, regex_flags};
use crate::regex::Pattern;
use crate::size::check_size;
use crate::{Comparison, Environment, Error, Jsonb, Numeric, Result, Type, error};

/// A search may visit this many items, which takes a few seconds.
const MAX_VISITS: usize = 1 << 26;

const INVALID_SUBSCRIPT: &str = "22033";
const NOT_NUMERIC: &str = "22036";
const SINGLETON_REQUIRED: &str = "22038";
const ARRAY_NOT_FOUND: &str = "22039";
const MEMBER_NOT_FOUND: &str = "2203A";
const NUMBER_NOT_FOUND: &str = "2203B";
const OBJECT_NOT_FOUND: &str = "2203C";

/// A search in one document.
pub(crate) struct Search<'a> {
    path: &'a JsonPath,
    root: &'a Jsonb,
    variables: &'a Jsonb,
    environment: &'a Environment,
    visits: Cell<usize>,
}

/// The items that a search has found, and the error that has ended it. A caller may ignore that.
pub(crate) struct Outcome {
    pub items: Vec<Jsonb>,
    pub error: Option<Error>,
}

/// The reason why a search ends early.
enum Stop {
    /// It needs only one item, and has found one.
    Found,
    /// The document does not fit the path. A condition then counts as unknown.
    Mismatch(Error),
    Fatal(Error),
}

/// The meanings that depend on the place in a path.
#[derive(Clone, Copy)]
struct Scope<'a> {
    current: &'a Jsonb,
    last_subscript: i64,
    /// Whether a missing member or element yields no item instead of an error.
    is_tolerant: bool,
}

#[derive(Default)]
struct Output {
    items: Vec<Jsonb>,
    needs_only_one: bool,
}

/// True, false or unknown.
type Truth = Option<bool>;

impl<'a> Search<'a> {
    pub fn new(
        path: &'a JsonPath,
        root: &'a Jsonb,
        variables: &'a Jsonb,
        environment: &'a Environment,
    ) -> Search<'a> {
        Search { path, root, variables, environment, visits: Cell::new(0) }
    }

    /// Runs the search. One in lax mode that needs only one item ends at the first.
    pub fn run(&self, needs_only_one: bool) -> Result<Outcome> {
        let scope = Scope { current: self.root, last_subscript: 0, is_tolerant: self.is_lax() };
        self.outcome(&self.path.root, scope, needs_only_one)
    }

    fn is_lax(&self) -> bool {
        !self.path.is_strict
    }

    fn outcome(&self, term: &Term, scope: Scope, needs_only_one: bool) -> Result<Outcome> {
        let mut out = Output { items: Vec::new(), needs_only_one: needs_only_one && self.is_lax() };
        let error = match self.term(term, scope, &mut out) {
            Ok(()) | Err(Stop::Found) => None,
            Err(Stop::Mismatch(error)) => Some(error),
            Err(Stop::Fatal(error)) => return Err(error),
        };
        Ok(Outcome { items: out.items, error })
    }

    fn term(&self, term: &Term, scope: Scope, out: &mut Output) -> Result<(), Stop> {
        let item = match &term.head {
            Head::Root => self.root.clone(),
            Head::Current => scope.current.clone(),
            Head::Last => integer(scope.last_subscript),
            Head::Literal(value) => value.clone(),
            Head::Variable(name) => self.variables.member(name).cloned().ok_or_else(|| {
                Stop::Fatal(error!(UNDEFINED_OBJECT, "there is no jsonpath variable \"{name}\""))
            })?,
            Head::Test(test) => self.test(test, scope)?.map_or(Jsonb::Null, Jsonb::Bool),
            Head::Arithmetic(symbol, pair) => self.arithmetic(*symbol, pair, scope)?,
            Head::Sign(symbol, operand) => {
                for item in self.operands(operand, scope)? {
                    let signed = match item {
                        Jsonb::Number(it) if *symbol == '-' => Jsonb::Number(it.negate().into()),
                        Jsonb::Number(_) => item,
                        _ if out.needs_only_one && term.steps.is_empty() => continue,
                        _ => return Err(mismatch(NUMBER_NOT_FOUND, "a sign needs a number")),
                    };
                    self.follow(&term.steps, &signed, scope, out)?;
                }
                return Ok(());
            }
        };
        self.follow(&term.steps, &item, scope, out)
    }

    /// Returns the items of a term. In lax mode, an array stands for its elements.
    fn operands(&self, term: &Term, scope: Scope) -> Result<Vec<Jsonb>, Stop> {
        let mut found = Output::default();
        self.term(term, scope, &mut found)?;
        if !self.is_lax() {
            return Ok(found.items);
        }
        let mut unwrapped = Output::default();
        for item in found.items.iter().flat_map(Jsonb::as_elements) {
            self.follow(&[], item, scope, &mut unwrapped)?;
        }
        Ok(unwrapped.items)
    }

    fn arithmetic(&self, symbol: char, pair: &[Term; 2], scope: Scope) -> Result<Jsonb, Stop> {
        let (left, right) = (self.operands(&pair[0], scope)?, self.operands(&pair[1], scope)?);
        let ([Jsonb::Number(left)], [Jsonb::Number(right)]) = (&left[..], &right[..]) else {
            return Err(mismatch(SINGLETON_REQUIRED, "each operand must be a single number"));
        };
        // The work of a product grows with the product of the sizes.
        self.visit(left.size() * right.size() / 64)?;
        let result = match symbol {
            '+' => left.add(right),
            '-' => left.add(&right.negate()),
            '*' => left.multiply(right),
            '/' => left.divide(right),
            _ => left.remainder(right),
        };
        Ok(Jsonb::Number(result.map_err(Stop::Mismatch)?.into()))
    }

    /// Applies steps to an item, and appends the results.
    fn follow(
        &self,
        steps: &[Step],
        item: &Jsonb,
        scope: Scope,
        out: &mut Output,
    ) -> Result<(), Stop> {
        self.visit(1)?;
        let Some((step, rest)) = steps.split_first() else {
            out.items.push(item.clone());
            check_size(size_of_val(&out.items[..])).map_err(Stop::Fatal)?;
            return if out.needs_only_one { Err(Stop::Found) } else { Ok(()) };
        };
        let takes_arrays = matches!(
            step,
            Step::AllElements
                | Step::Elements(_)
                | Step::Descendants(..)
                | Step::Method(Method::Type | Method::Size)
        );
        let items = if self.is_lax() && !takes_arrays {
            item.as_elements()
        } else {
            std::slice::from_ref(item)
        };
        self.visit(items.len())?;
        items.iter().try_for_each(|item| self.step(step, rest, item, scope, out))
    }

    fn step(
        &self,
        step: &Step,
        rest: &[Step],
        item: &Jsonb,
        scope: Scope,
        out: &mut Output,
    ) -> Result<(), Stop> {
        let mut next = |item: &Jsonb| self.follow(rest, item, scope, out);
        let is_array = matches!(item, Jsonb::Array(_)) || self.is_lax();
        match step {
            Step::Member(key) => match item.member(key) {
                Some(value) => next(value),
                None => scope.missing(MEMBER_NOT_FOUND, "the item is no object with this key"),
            },
            Step::AllMembers => match item {
                Jsonb::Object(members) => members.iter().try_for_each(|it| next(&it.1)),
                _ => scope.missing(OBJECT_NOT_FOUND, "the item is not an object"),
            },
            Step::AllElements | Step::Elements(_) | Step::Method(Method::Size) if !is_array => {
                scope.missing(ARRAY_NOT_FOUND, "the item is not an array")
            }
            Step::AllElements => item.as_elements().iter().try_for_each(next),
            Step::Elements(subscripts) => {
                let elements = item.as_elements();
                let scope = Scope { last_subscript: elements.len() as i64 - 1, ..scope };
                for (first, last) in subscripts {
                    let chosen = self.slice(elements, first, last.as_ref(), scope)?;
                    chosen.iter().try_for_each(|it| self.follow(rest, it, scope, out))?;
                }
                Ok(())
            }
            Step::Descendants(first, last) => {
                self.descend([*first, *last], rest, item, Scope { is_tolerant: true, ..scope }, out)
            }
            Step::Filter(condition) => {
                match self.test(condition, Scope { current: item, ..scope })? {
                    Some(true) => next(item),
                    _ => Ok(()),
                }
            }
            Step::Method(method) => next(&self.call(*method, item)?),
        }
    }

    fn slice<'e>(
        &self,
        elements: &'e [Jsonb],
        first: &Term,
        last: Option<&Term>,
        scope: Scope,
    ) -> Result<&'e [Jsonb], Stop> {
        let first = self.subscript(first, scope)?;
        let last = last.map_or(Ok(first), |it| self.subscript(it, scope))?;
        if first < 0 || first > last || last > scope.last_subscript {
            scope.missing(INVALID_SUBSCRIPT, "a subscript is out of bounds")?;
        }
        let end = (last + 1).clamp(0, elements.len() as i64);
        Ok(&elements[first.clamp(0, end) as usize..end as usize])
    }

    fn subscript(&self, term: &Term, scope: Scope) -> Result<i64, Stop> {
        let mut found = Output::default();
        self.term(term, scope, &mut found)?;
        if let [Jsonb::Number(number)] = &found.items[..]
            && let Some(subscript) = number.truncate(0).to_int()
            && i32::try_from(subscript).is_ok()
        {
            return Ok(subscript);
        }
        Err(mismatch(INVALID_SUBSCRIPT, "a subscript must be a single integer"))
    }

    /// Applies steps to each part of an item between two levels. `last to last` means the leaves.
    fn descend(
        &self,
        [first, last]: [u32; 2],
        steps: &[Step],
        item: &Jsonb,
        scope: Scope,
        out: &mut Output,
    ) -> Result<(), Stop> {
        let mut pending = vec![(0, item)];
        while let Some((level, part)) = pending.pop() {
            self.visit(1)?;
            let is_leaf = level > 0 && part.is_scalar();
            if level >= first || is_leaf && [first, last] == [LAST_LEVEL; 2] {
                self.follow(steps, part, scope, out)?;
            }
            if level < last {
                let parts = part.elements().iter().chain(part.members().iter().map(|it| &it.1));
                pending.extend(parts.rev().map(|it| (level + 1, it)));
            }
        }
        Ok(())
    }

    fn call(&self, method: Method, item: &Jsonb) -> Result<Jsonb, Stop> {
        let invalid = || mismatch(NOT_NUMERIC, "the method needs a number in its range");
        let float = |text: &str| match Type::Float8.parse(text, self.environment) {
            Ok(number) if number.float().is_finite() => Ok(number.float()),
            _ => Err(invalid()),
        };
        let number = match (method, item) {
            (Method::Type, _) => return Ok(Jsonb::String(item.kind().into())),
            (Method::Size, _) => return Ok(integer(item.as_elements().len() as i64)),
            (Method::Abs, Jsonb::Number(number)) if number.sign() < 0 => number.negate(),
            (Method::Abs, Jsonb::Number(_)) => return Ok(item.clone()),
            (Method::Floor, Jsonb::Number(number)) => number.floor(),
            (Method::Ceiling, Jsonb::Number(number)) => number.negate().floor().negate(),
            (Method::Double, Jsonb::Number(number)) => {
                return float(&number.to_string()).map(|_| item.clone());
            }
            (Method::Double, Jsonb::String(text)) => {
                Numeric::from_float(float(text)?, f64::DIGITS as usize)
            }
            _ => return Err(invalid()),
        };
        Ok(Jsonb::Number(number.into()))
    }

    fn test(&self, predicate: &Predicate, scope: Scope) -> Result<Truth, Stop> {
        match predicate {
            Predicate::And(pair) => self.connect(pair, false, scope),
            Predicate::Or(pair) => self.connect(pair, true, scope),
            Predicate::Not(inner) => Ok(self.test(inner, scope)?.map(|it| !it)),
            Predicate::IsUnknown(inner) => Ok(Some(self.test(inner, scope)?.is_none())),
            Predicate::Exists(term) => {
                let found = self.outcome(term, scope, true).map_err(Stop::Fatal)?;
                Ok(found.error.is_none().then_some(!found.items.is_empty()))
            }
            Predicate::Compare(how, [left, right]) => {
                let Some(left) = known(self.operands(left, scope))? else { return Ok(None) };
                let Some(right) = known(self.operands(right, scope))? else { return Ok(None) };
                let pairs = left.iter().flat_map(|a| right.iter().map(move |b| (a, b)));
                self.any(pairs.map(|(a, b)| Ok(compare(*how, a, b))))
            }
            Predicate::StartsWith([texts, start]) => {
                let Some(texts) = known(self.operands(texts, scope))? else { return Ok(None) };
                let start = self.outcome(start, scope, false).map_err(Stop::Fatal)?.items;
                self.any(texts.iter().map(|text| match (text, &start[..]) {
                    (Jsonb::String(text), [Jsonb::String(it)]) => Ok(Some(text.starts_with(&**it))),
                    _ => Ok(None),
                }))
            }
            Predicate::LikeRegex(texts, pattern, letters) => {
                let Some(texts) = known(self.operands(texts, scope))? else { return Ok(None) };
                let pattern =
                    Pattern::compile(pattern, regex_flags(letters)).map_err(Stop::Fatal)?;
                self.any(texts.iter().map(|text| {
                    let Jsonb::String(text) = text else { return Ok(None) };
                    self.visit(text.len() / 16)?;
                    pattern.is_match(text).map(Some).map_err(Stop::Fatal)
                }))
            }
        }
    }

    fn connect(&self, pair: &[Predicate; 2], decisive: bool, scope: Scope) -> Result<Truth, Stop> {
        let left = self.test(&pair[0], scope)?;
        if left == Some(decisive) {
            return Ok(left);
        }
        let right = self.test(&pair[1], scope)?;
        Ok(if right == Some(!decisive) { left } else { right })
    }

    /// Returns whether any test is true. In strict mode, an unknown one outweighs all others.
    fn any(&self, tests: impl Iterator<Item = Result<Truth, Stop>>) -> Result<Truth, Stop> {
        let decisive = self.is_lax().then_some(true);
        let mut result = Some(false);
        for truth in tests {
            self.visit(1)?;
            match truth? {
                truth if truth == decisive => return Ok(truth),
                Some(false) => {}
                truth => result = truth,
            }
        }
        Ok(result)
    }

    fn visit(&self, count: usize) -> Result<(), Stop> {
        self.visits.set(self.visits.get() + count);
        if self.visits.get() > MAX_VISITS {
            let error = error!(TOO_COMPLEX, "a jsonpath may visit at most {MAX_VISITS} items");
            return Err(Stop::Fatal(error));
        }
        Ok(())
    }
}

impl Scope<'_> {
    fn missing(self, code: &'static str, message: &str) -> Result<(), Stop> {
        if self.is_tolerant { Ok(()) } else { Err(mismatch(code, message)) }
    }
}

impl Outcome {
    /// Returns the truth that is the only item.
    pub fn truth(&self) -> Result<Truth> {
        match self.items[..] {
            [Jsonb::Bool(truth)] => Ok(Some(truth)),
            [Jsonb::Null] => Ok(None),
            _ => Err(Error::new(SINGLETON_REQUIRED, "the jsonpath must yield a single boolean")),
        }
    }
}

/// Returns the operands of a condition, or `None` if a mismatch makes it unknown.
fn known(operands: Result<Vec<Jsonb>, Stop>) -> Result<Option<Vec<Jsonb>>, Stop> {
    match operands {
        Err(Stop::Mismatch(_)) => Ok(None),
        other => other.map(Some),
    }
}

fn compare(how: Comparison, left: &Jsonb, right: &Jsonb) -> Truth {
    if left.kind() == right.kind() && left.is_scalar() {
        return Some(how.apply(&left.clone().into(), &right.clone().into()).is_true());
    }
    let has_null = matches!(left, Jsonb::Null) || matches!(right, Jsonb::Null);
    has_null.then_some(how == Comparison::NotEqual)
}

fn mismatch(code: &'static str, message: &str) -> Stop {
    Stop::Mismatch(Error::new(code, format!("jsonpath: {message}")))
}

fn integer(number: i64) -> Jsonb {
    Jsonb::Number(Numeric::new(number.into(), 0).into())
}
