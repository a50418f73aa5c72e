//! The names that a text may use, found without its grammar.

use crate::ast::Name;
use crate::lexer::{Lexer, Token};

/// PostgreSQL's limit.
const MAX_NAME_BYTES: usize = 63;

/// Returns each word and number of a text, with the word before its dot as its schema. It also
/// looks into strings, because of casts such as `'s'::regclass`.
pub fn possible_names(text: &str) -> Vec<Name> {
    let mut names = Vec::new();
    for string in add_words(text, &mut names) {
        add_words(&string, &mut names);
    }
    names
}

/// Returns the strings of the text.
fn add_words(text: &str, names: &mut Vec<Name>) -> Vec<String> {
    let mut lexer = Lexer { text, offset: 0 };
    let mut strings = Vec::new();
    let mut previous = None;
    let mut schema = None;
    while let Ok((token, _)) = lexer.next() {
        let mut word = match token {
            Token::End => break,
            Token::Word(word) | Token::Number(word) => word.to_ascii_lowercase(),
            Token::Quoted(word) => word,
            Token::Punctuation(".") => {
                schema = previous.take();
                continue;
            }
            other => {
                if let Token::String(string) = other {
                    strings.push(string);
                }
                schema = None;
                continue;
            }
        };
        word.truncate(word.floor_char_boundary(MAX_NAME_BYTES));
        previous = Some(word.clone());
        names.push(Name { schema: schema.take(), name: word, ..Name::default() });
    }
    strings
}
