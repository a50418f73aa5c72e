//! LIKE and regular expressions.

use std::cell::RefCell;
use std::rc::Rc;

use regex_automata::MatchKind;
use regex_automata::meta::Regex;
use regex_automata::util::syntax;

use super::Registry;
use super::strings::lower;
use crate::{Error, Result, Value, error, fail};

const TEST: &str = "text text: bool, bpchar text: bool, name text: bool";

pub(super) fn add(all: &mut Registry) {
    all.add("~~", TEST, |a, _| Ok(like(a[0].text(), a[1].text())?.into()));
    all.add("!~~", TEST, |a, _| Ok((!like(a[0].text(), a[1].text())?).into()));
    all.add("~~*", TEST, |a, _| Ok(like(&fold(&a[0]), &fold(&a[1]))?.into()));
    all.add("!~~*", TEST, |a, _| Ok((!like(&fold(&a[0]), &fold(&a[1]))?).into()));
    all.add("like_escape", "text text: text", |a, _| like_escape(a[0].text(), a[1].text()));
    all.add("~", TEST, |a, _| Ok(is_match(a, false)?.into()));
    all.add("!~", TEST, |a, _| Ok((!is_match(a, false)?).into()));
    all.add("~*", TEST, |a, _| Ok(is_match(a, true)?.into()));
    all.add("!~*", TEST, |a, _| Ok((!is_match(a, true)?).into()));
    const ANY: &str = "text _text: bool nullable, bpchar _text: bool nullable";
    all.add("like/any", ANY, |a, _| any(a, |text, pattern| like(text.text(), pattern.text())));
    all.add("not_like/any", ANY, |a, _| any(a, |text, it| Ok(!like(text.text(), it.text())?)));
    all.add("ilike/any", ANY, |a, _| any(a, |text, pattern| like(&fold(text), &fold(pattern))));
    all.add("not_ilike/any", ANY, |a, _| any(a, |text, it| Ok(!like(&fold(text), &fold(it))?)));
}

/// Returns the text with which every match of a LIKE pattern begins.
pub fn like_prefix(pattern: &str) -> &str {
    &pattern[..pattern.find(['%', '_', '\\']).unwrap_or(pattern.len())]
}

/// Returns whether a text passes a test with any pattern of an array.
fn any(arguments: &[Value], test: fn(&Value, &Value) -> Result<bool>) -> Result<Value> {
    let (text, patterns) = (&arguments[0], &arguments[1]);
    let mut result = if patterns.is_null() { Value::Null } else { false.into() };
    for pattern in patterns.elements() {
        if text.is_null() || pattern.is_null() {
            result = Value::Null;
        } else if test(text, pattern)? {
            return Ok(true.into());
        }
    }
    Ok(result)
}

fn fold(value: &Value) -> String {
    value.text().chars().map(lower).collect()
}

/// Matches a pattern. After a mismatch only the last `%` needs to take one more character.
fn like(text: &str, pattern: &str) -> Result<bool> {
    /// Backtracking takes at most the product of the lengths. This many steps take a second.
    const MAX_STEPS: usize = 1 << 28;
    let (mut text, mut pattern, mut retry) = (text.chars(), pattern.chars(), None);
    for _ in 0..MAX_STEPS {
        let is_same = match pattern.next() {
            Some('%') if pattern.as_str().is_empty() => return Ok(true),
            Some('%') => {
                retry = Some((text.clone(), pattern.clone()));
                continue;
            }
            None if text.as_str().is_empty() => return Ok(true),
            Some(_) if text.as_str().is_empty() => return Ok(false),
            None => false,
            Some('_') => text.next().is_some(),
            Some('\\') if pattern.as_str().is_empty() => {
                fail!(ESCAPE_SEQUENCE, "LIKE pattern must not end with escape character")
            }
            Some('\\') => text.next() == pattern.next(),
            expected => text.next() == expected,
        };
        if !is_same {
            let Some((start, rest)) = &mut retry else { return Ok(false) };
            start.next();
            (text, pattern) = (start.clone(), rest.clone());
        }
    }
    fail!(TOO_COMPLEX, "a LIKE pattern needs more than {MAX_STEPS} steps")
}

/// Rewrites a pattern so that its escape character is the backslash.
fn like_escape(pattern: &str, escape: &str) -> Result<Value> {
    if escape.chars().count() > 1 {
        fail!(ESCAPE_SEQUENCE, "invalid escape string");
    }
    let (mut text, mut rest) = (String::new(), pattern.chars());
    while let Some(it) = rest.next() {
        if escape.starts_with(it) {
            text.push('\\');
            text.extend(rest.next());
        } else {
            text.extend(std::iter::repeat_n(it, 1 + usize::from(it == '\\')));
        }
    }
    Ok(text.into())
}

fn is_match(arguments: &[Value], ignores_case: bool) -> Result<bool> {
    let regex = compiled(arguments[1].text(), ignores_case, MatchKind::LeftmostFirst)?;
    Ok(regex.is_match(arguments[0].text()))
}

/// Returns a compiled pattern. Each thread keeps the last few.
pub(super) fn compiled(pattern: &str, ignores_case: bool, kind: MatchKind) -> Result<Rc<Regex>> {
    type Entry = (String, (bool, MatchKind), Rc<Regex>);
    thread_local!(static RECENT: RefCell<Vec<Entry>> = RefCell::default());
    let options = (ignores_case, kind);
    RECENT.with_borrow_mut(|recent| {
        if let Some(found) = recent.iter().find(|it| it.0 == pattern && it.1 == options) {
            return Ok(found.2.clone());
        }
        recent.truncate(7);
        recent.insert(0, (pattern.into(), options, Rc::new(compile(pattern, ignores_case, kind)?)));
        Ok(recent[0].2.clone())
    })
}

/// Returns the library's form of a class of characters, if it differs. The classes are those of
/// PostgreSQL with the locale C.UTF-8, in which a no-break space is no space.
fn translate_class(class: &str) -> Option<String> {
    const SPACE: &str =
        r"\t-\r \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200A}\x{2028}\x{2029}\x{205F}\x{3000}";
    const ALPHANUMERIC: &str = r"\p{Alphabetic}\p{Nd}";
    const UNPRINTABLE: &str = r"\p{Cc}\p{Cn}\p{Zl}\p{Zp}";
    /// These letters, such as the digraph Dz, are both upper and lower case.
    const DIGRAPHS: &str = r"\x{1C5}\x{1C8}\x{1CB}\x{1F2}";
    Some(match class {
        r"\d" => "[0-9]".into(),
        r"\D" => "[^0-9]".into(),
        r"\s" | "[:space:]" => format!("[{SPACE}]"),
        r"\S" => format!("[^{SPACE}]"),
        r"\w" | "[:word:]" => format!("[{ALPHANUMERIC}_]"),
        r"\W" => format!("[^{ALPHANUMERIC}_]"),
        "[:alpha:]" => format!("[{ALPHANUMERIC}--0-9]"),
        "[:alnum:]" => format!("[{ALPHANUMERIC}]"),
        "[:upper:]" => r"[\p{Uppercase}\p{Lt}]".into(),
        "[:lower:]" => format!(r"[\p{{Lowercase}}{DIGRAPHS}]"),
        "[:cntrl:]" => r"\p{Cc}".into(),
        "[:print:]" => format!("[^{UNPRINTABLE}]"),
        "[:graph:]" => format!("[^{UNPRINTABLE}{SPACE}]"),
        "[:punct:]" => format!("[^{UNPRINTABLE}{SPACE}{ALPHANUMERIC}]"),
        _ => return None,
    })
}

/// Rewrites a pattern for the library, unless a part has no counterpart there.
fn translate(pattern: &str) -> Option<String> {
    let (mut text, mut rest, mut is_in_brackets) = (String::new(), pattern, false);
    while let Some(it) = rest.chars().next() {
        let next = rest.chars().nth(1);
        let length = match (it, next, is_in_brackets) {
            ('\\', Some('<' | '>'), _) => return None,
            ('\\', Some(next), _) if next.is_alphanumeric() && !"dDsSwWnrtfvA".contains(next) => {
                return None;
            }
            ('\\', Some(next), _) => 1 + next.len_utf8(),
            ('[', Some(':'), true) if !rest.starts_with("[:<") && !rest.starts_with("[:>") => {
                rest.find(":]")? + 2
            }
            // The library has operators on sets of characters.
            ('[', _, true)
            | ('&', Some('&'), true)
            | ('-', Some('-'), true)
            | ('~', Some('~'), true) => return None,
            ('[', _, false) => {
                ["[^]", "[]", "["].iter().find(|start| rest.starts_with(**start))?.len()
            }
            ('(', Some('?'), false) if !rest.starts_with("(?:") => return None,
            ('*', Some('*'), false) if text.is_empty() => return None,
            _ => it.len_utf8(),
        };
        let part;
        (part, rest) = rest.split_at(length);
        if part == "{" && !next.is_some_and(|next| next.is_ascii_digit()) {
            text.push('\\');
        }
        text += translate_class(part).as_deref().unwrap_or(part);
        is_in_brackets = it == '[' || is_in_brackets && it != ']';
    }
    Some(text)
}

fn compile(pattern: &str, ignores_case: bool, kind: MatchKind) -> Result<Regex> {
    let refusal = || Error::unsupported(format!("the regular expression \"{pattern}\""));
    let translated = translate(pattern).ok_or_else(refusal)?;
    let options = syntax::Config::new().case_insensitive(ignores_case).dot_matches_new_line(true);
    let built = Regex::builder()
        .configure(Regex::config().match_kind(kind))
        .syntax(options)
        .build(&translated);
    built.map_err(|_| error!(REGULAR_EXPRESSION, "invalid regular expression: \"{pattern}\""))
}
