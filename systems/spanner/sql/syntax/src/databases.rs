//! Names that begin with the current database, as in `shop.public.orders`.
//!
//! The tree has no place for a database. The session removes it from the text instead, so a stored
//! view survives the renaming of its database, and its restore into another one.

use std::collections::BTreeMap;

use crate::parser::{CurrentDatabase, Parser, whole};

/// Returns the statements with spaces in place of a database before their names, if they have it.
/// All other characters keep their positions.
pub fn without_database(text: &str, database: &str) -> Option<String> {
    let mut places = BTreeMap::new();
    // Any error comes again when the result is parsed.
    _ = whole(text, |parser| {
        parser.database = Some(CurrentDatabase { name: database.into(), places: BTreeMap::new() });
        let statements = parser.statements();
        places = parser.database.take().map(|it| it.places).unwrap_or_default();
        statements
    });
    if places.is_empty() {
        return None;
    }
    let mut result = String::new();
    let mut copied = 0;
    for (start, end) in places {
        result.push_str(&text[copied..start]);
        result.extend(text[start..end].chars().map(|_| ' '));
        copied = end;
    }
    Some(result + &text[copied..])
}

impl Parser<'_> {
    /// Skips the current database, if it is next and a name with this many parts follows it.
    pub(crate) fn skip_database(&mut self, parts: usize) {
        if self.database.is_none() || !(0..parts).all(|part| self.is_at(2 * part + 1, ".")) {
            return;
        }
        let first = self.next;
        let name = self.identifier();
        self.next = first + 2;
        // A reserved word can follow a dot, but cannot begin the name that remains.
        let can_begin_name = self.is_identifier();
        match &mut self.database {
            Some(database) if can_begin_name && name.is_ok_and(|it| it == database.name) => {
                database.places.insert(self.tokens[first].1.start, self.tokens[first + 1].1.end);
            }
            _ => self.next = first,
        }
    }
}
