//! The patterns of `listprincs` and `listpols`: `*`, `?`, `[a-z]`, and `\` before a plain letter.

use alloc::vec::Vec;

/// The maximum length of a pattern in bytes. A match costs at most its length times the name's.
pub const MAX_PATTERN: u32 = 1024;

/// Returns whether a pattern matches a whole name.
pub fn matches(pattern: &str, name: &str) -> bool {
    let pattern = Vec::from_iter(pattern.chars());
    let name = Vec::from_iter(name.chars());
    let mut rest = &pattern[..];
    let mut at = 0;
    // The pattern after the latest star, and the place from which it has last been tried.
    let mut retry = None;
    while at < name.len() {
        if let ['*', after @ ..] = rest {
            rest = after;
            retry = Some((after, at));
        } else if let Some(after) = take(rest, name[at]) {
            rest = after;
            at += 1;
        } else if let Some((after, from)) = &mut retry {
            *from += 1;
            rest = *after;
            at = *from;
        } else {
            return false;
        }
    }
    rest.iter().all(|&letter| letter == '*')
}

/// Returns the pattern after its first item, if that matches a letter.
fn take(pattern: &[char], letter: char) -> Option<&[char]> {
    match pattern {
        ['?', rest @ ..] => Some(rest),
        ['[', rest @ ..] => {
            let (class, rest) = rest.split_at(rest.iter().position(|&it| it == ']')?);
            let positive = class.strip_prefix(&['^']).unwrap_or(class);
            let in_range = |it: &[char]| it[1] == '-' && (it[0]..=it[2]).contains(&letter);
            let is_listed = positive.contains(&letter) || positive.windows(3).any(in_range);
            (is_listed == (positive.len() == class.len())).then_some(&rest[1..])
        }
        ['\\', plain, rest @ ..] | [plain, rest @ ..] => (*plain == letter).then_some(rest),
        [] => None,
    }
}
