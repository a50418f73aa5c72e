//! GROUP BY, whose ROLLUP, CUBE and GROUPING SETS become one list of sets.

use spanner_values::{Result, fail};

use crate::ast::{Expr, Select};
use crate::parser::Parser;

/// PostgreSQL's limits on the sets of a query, and on the elements of a CUBE.
const MAX_SETS: usize = 4096;
const MAX_CUBE_ELEMENTS: usize = 12;

/// The most keys of a query with several sets, which bounds their memory to some 50 MB.
const MAX_KEYS: usize = 1664;

/// The places of some keys in their list.
type Set = Vec<usize>;

impl Parser<'_> {
    /// Parses what follows GROUP BY.
    pub fn group_by(&mut self, select: &mut Select) -> Result<()> {
        select.has_distinct_sets = !self.eat("all") && self.eat("distinct");
        let mut sets = vec![Set::new()];
        loop {
            let choices = self.grouping_element(&mut select.groups)?;
            check_size(sets.len() * choices.len(), &select.groups)?;
            if let [only] = &choices[..] {
                sets.iter_mut().for_each(|set| set.extend(only));
            } else {
                let extended =
                    |set: &Set| Vec::from_iter(choices.iter().map(|it| [&set[..], it].concat()));
                sets = sets.iter().flat_map(extended).collect();
            }
            if !self.eat(",") {
                break;
            }
        }
        if sets.len() > 1 || select.groups.is_empty() {
            select.grouping_sets = Some(sets);
        }
        Ok(())
    }

    /// Parses one element, appends its keys, and returns its sets.
    fn grouping_element(&mut self, keys: &mut Vec<Expr>) -> Result<Vec<Set>> {
        if self.eat("( )") {
            Ok(vec![Set::new()])
        } else if self.is("rollup (") && self.eat("rollup") {
            let parts = self.enclosed(|it| it.list(|it| it.grouping_keys(keys)))?;
            check_size(parts.len() + 1, keys)?;
            Ok((0..=parts.len()).rev().map(|count| parts[..count].concat()).collect())
        } else if self.is("cube (") && self.eat("cube") {
            let parts = self.enclosed(|it| it.list(|it| it.grouping_keys(keys)))?;
            if parts.len() > MAX_CUBE_ELEMENTS {
                fail!(TOO_MANY_COLUMNS, "CUBE is limited to {MAX_CUBE_ELEMENTS} elements");
            }
            check_size(1 << parts.len(), keys)?;
            let subset = |bits: usize| {
                let chosen = parts.iter().enumerate().filter(|(index, _)| bits >> index & 1 == 1);
                chosen.flat_map(|(_, part)| part).copied().collect()
            };
            Ok((0..1 << parts.len()).rev().map(subset).collect())
        } else if self.eat("grouping sets") {
            let mut sets = Vec::new();
            let mut add = |parser: &mut Self| {
                sets.extend(parser.nested(|it| it.grouping_element(keys))?);
                check_size(sets.len(), keys)
            };
            self.enclosed(|it| it.list(&mut add))?;
            Ok(sets)
        } else {
            Ok(vec![self.grouping_keys(keys)?])
        }
    }

    /// Parses a key, or several in parentheses.
    fn grouping_keys(&mut self, keys: &mut Vec<Expr>) -> Result<Set> {
        let first = keys.len();
        let is_enclosed = self.is("(");
        match self.expr()? {
            Expr::Row(items) if is_enclosed => keys.extend(items),
            key => keys.push(key),
        }
        Ok((first..keys.len()).collect())
    }
}

fn check_size(sets: usize, keys: &[Expr]) -> Result<()> {
    if sets > MAX_SETS {
        fail!(TOO_COMPLEX, "too many grouping sets present (maximum {MAX_SETS})");
    } else if keys.len() > MAX_KEYS && sets > 1 {
        fail!(TOO_MANY_COLUMNS, "grouping sets can have at most {MAX_KEYS} keys");
    }
    Ok(())
}
