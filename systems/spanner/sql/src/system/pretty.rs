//! Leaves needless parentheses out of a stored expression, as PostgreSQL's `pretty` flag does.
//!
//! A stored text has parentheses around each operator and around the operand of each cast, and a
//! space on both sides of each operator. So one level of parentheses has one kind of operator.

/// A part of a text that is not inside parentheses.
#[derive(Clone, Copy, PartialEq)]
enum Piece<'a> {
    /// A name, a number, an operator or anything in quotes.
    Word(&'a str),
    /// A space, a comma or a bracket.
    Separator(&'a str),
    /// The text between two parentheses.
    Group(&'a str),
}

/// The outermost operation of a text.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Operation {
    Or,
    And,
    Not,
    /// A comparison with ANY or ALL.
    Quantified,
    Other,
    Sum,
    Product,
    /// A name, a constant, a call, a cast, or a list of such.
    Operand,
}

pub fn simplify(text: &str) -> String {
    let pieces = split(text);
    let outer = operation(&pieces);
    let mut result = String::new();
    for (place, piece) in pieces.iter().enumerate() {
        let inner = match piece {
            Piece::Word(text) | Piece::Separator(text) => {
                result += text;
                continue;
            }
            Piece::Group(inner) => inner,
        };
        let is_list = matches!(pieces[..place].last(), Some(Piece::Word(_)))
            || result.ends_with(" ANY ")
            || result.ends_with(" ALL ");
        let own = operation(&split(inner));
        let is_needed = match pieces.get(place + 1) {
            _ if is_list => true,
            Some(Piece::Word(_)) => own != Operation::Operand,
            Some(Piece::Separator("[")) => !matches!(split(inner)[..], [Piece::Word(_)]),
            _ if pieces.len() == 1 => false,
            _ => needs_parentheses(own, outer, place == 0),
        };
        let inner = simplify(inner);
        result += &if is_needed { format!("({inner})") } else { inner };
    }
    result
}

/// Returns whether a text is one call of a function.
pub fn is_call(text: &str) -> bool {
    matches!(split(text)[..], [Piece::Word(name), Piece::Group(_)] if !name.contains("::"))
}

/// Replaces a word wherever it stands by itself, or before a cast.
pub fn replace_word(text: &str, old: &str, new: &str) -> String {
    let replace = |piece| match piece {
        Piece::Word(word) => match word.strip_prefix(old) {
            Some(rest) if rest.is_empty() || rest.starts_with("::") => [new, rest].concat(),
            _ => word.into(),
        },
        Piece::Separator(text) => text.into(),
        Piece::Group(inner) => format!("({})", replace_word(inner, old, new)),
    };
    split(text).into_iter().map(replace).collect()
}

fn needs_parentheses(own: Operation, outer: Operation, is_first: bool) -> bool {
    use Operation::{And, Not, Operand, Or, Product, Quantified, Sum};
    match (own, outer) {
        (Operand, _) | (_, Operand) => false,
        (Quantified, _) | (Or | And | Not, Not) | (Or, And) => true,
        (_, Or | And | Not) | (Product, Sum) => false,
        (Sum, Sum) | (Product, Product) => !is_first,
        _ => true,
    }
}

fn operation(pieces: &[Piece]) -> Operation {
    if let [Piece::Group(inner)] = pieces {
        return operation(&split(inner));
    }
    let mut found = Operation::Operand;
    for piece in pieces {
        let own = match piece {
            Piece::Word("OR") => Operation::Or,
            Piece::Word("AND") => Operation::And,
            Piece::Word("NOT") if pieces[0] == *piece => Operation::Not,
            Piece::Word("ANY" | "ALL") => Operation::Quantified,
            Piece::Word("IS") => Operation::Other,
            Piece::Word("+" | "-") if pieces[0] != *piece => Operation::Sum,
            Piece::Word("*" | "/" | "%") => Operation::Product,
            Piece::Word(word) if word.starts_with(|it| "+-*/<>=~!@#%^&|`?".contains(it)) => {
                Operation::Other
            }
            _ => Operation::Operand,
        };
        if own < found {
            found = own;
        }
    }
    found
}

fn split(text: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let mut quote = None;
    let mut depth = 0_usize;
    let mut start = 0;
    for (at, letter) in text.char_indices() {
        match (quote, letter) {
            (Some(open), _) if open == letter => quote = None,
            (Some(_), _) => {}
            (None, '\'' | '"') => quote = Some(letter),
            (None, '(') if depth > 0 => depth += 1,
            (None, ')') if depth > 1 => depth -= 1,
            (None, ')') if depth == 1 => {
                pieces.push(Piece::Group(&text[start..at]));
                depth = 0;
                start = at + 1;
            }
            (None, '(' | ' ' | ',' | '[' | ']') if depth == 0 => {
                if start < at {
                    pieces.push(Piece::Word(&text[start..at]));
                }
                if letter == '(' {
                    depth = 1;
                } else {
                    pieces.push(Piece::Separator(&text[at..=at]));
                }
                start = at + 1;
            }
            _ => {}
        }
    }
    if start < text.len() {
        pieces.push(Piece::Word(&text[start..]));
    }
    pieces
}
