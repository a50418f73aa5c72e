//! Breaks the text of a view into lines as PostgreSQL does. It changes only spaces between tokens.

use spanner_syntax::token_length;

/// The keywords that begin a line, each with its indentation.
const CLAUSES: [(&str, usize); 11] = [
    ("select", 1),
    ("from", 3),
    ("where", 2),
    ("group", 2),
    ("having", 1),
    ("order", 2),
    ("offset", 1),
    ("limit", 1),
    ("union", 0),
    ("intersect", 0),
    ("except", 0),
];
const JOIN_WORDS: [&str; 7] = ["join", "left", "right", "full", "inner", "outer", "cross"];
const JOIN_INDENTATION: usize = 5;
const ITEM_INDENTATION: usize = 4;

/// Gives each clause, output and join of the outermost query its own line.
pub fn arrange(text: &str) -> String {
    let mut result = String::new();
    let mut rest = text;
    let mut depth = 0_usize;
    let mut clause = "";
    let mut previous = String::new();
    while let length @ 1.. = token_length(rest) {
        let (spaced, after) = rest.split_at(length);
        let token = spaced.trim_ascii_start();
        let word = token.to_ascii_lowercase();
        let is_join = |it: &str| JOIN_WORDS.contains(&it);
        let indentation = match CLAUSES.iter().find(|it| it.0 == word) {
            _ if depth > 0 || matches!(&*previous, "." | "as") => None,
            Some(("from", _)) if previous == "distinct" => None,
            Some((keyword, indentation)) => {
                clause = keyword;
                Some(*indentation)
            }
            None if previous == "," && matches!(clause, "select" | "from") => {
                Some(ITEM_INDENTATION)
            }
            None if clause == "from" && is_join(&word) && !is_join(&previous) => {
                Some(JOIN_INDENTATION)
            }
            None => None,
        };
        match indentation {
            Some(width) if !previous.is_empty() => result += &format!("\n{:width$}{token}", ""),
            _ => result += spaced,
        }
        match token {
            "(" | "[" => depth += 1,
            ")" | "]" => depth = depth.saturating_sub(1),
            _ => {}
        }
        previous = word;
        rest = after;
    }
    result + rest
}
