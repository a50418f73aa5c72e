//! The text of a statement that names a built-in type without a schema.
//!
//! The parser knows no catalog, and takes such a name for the built-in type. If the search path
//! finds a user's type or table first, the statement is parsed again.

use std::sync::Arc;

use spanner_syntax::ast::{Control, Statement};
use spanner_syntax::{parse_among, parse_strictly};
use spanner_values::{Result, Type};

use crate::catalog::Namespace;

#[derive(Clone)]
pub struct Source {
    text: Arc<str>,
    /// The place of the statement among those of the text.
    index: usize,
    /// Whether it is the statement within the PREPARE at that place.
    is_inner: bool,
    /// The built-in types whose names it has.
    named: Vec<Type>,
    /// The types that were hidden when it was parsed.
    hidden: Vec<Type>,
}

/// Parses statements, each with its source if it needs one.
pub fn parse_with_sources(text: &str) -> Result<Vec<(Statement, Option<Source>)>> {
    let mut shared = None;
    let mut all = Vec::new();
    for (index, (statement, named)) in parse_strictly(text)?.into_iter().enumerate() {
        let mut source = None;
        if !named.is_empty() {
            let text = Arc::clone(shared.get_or_insert_with(|| text.into()));
            source = Some(Source { text, index, is_inner: false, named, hidden: Vec::new() });
        }
        all.push((statement, source));
    }
    Ok(all)
}

impl Source {
    /// Returns the source of the statement within its PREPARE.
    pub fn inner(&self) -> Source {
        Source { is_inner: true, ..self.clone() }
    }

    /// Returns whether its names still mean what they meant to the parser.
    pub fn fits(&self, names: &Namespace) -> bool {
        names.hides_the_same(&self.named, &self.hidden)
    }

    /// Returns the statement that the text now means, unless that is the same.
    pub fn parse_again(&self, names: &Namespace) -> Result<Option<(Statement, Source)>> {
        if self.fits(names) {
            return Ok(None);
        }
        let hidden = names.hidden_types();
        let mut statement = parse_among(&self.text, self.index, &hidden)?;
        if self.is_inner
            && let Statement::Control(Control::Written(prepare, _)) = &statement
            && let Control::Prepare(.., inner) | Control::PrepareWithCasts(.., inner) = &**prepare
        {
            statement = Statement::clone(inner);
        }
        Ok(Some((statement, Source { hidden, ..self.clone() })))
    }
}
