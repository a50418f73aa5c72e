//! Bugs that somebody has written down in a list, as mutants.
//!
//! ```text
//! # A comment.
//! systems/rpc/core/src/client.rs: a late reply counts for the next call
//! - reply.xid == call.xid
//! + true
//! ```
//!
//! Without the `+` line, the `-` line is a statement that is removed. If the file has the code
//! several times, `FILE:LINE:` picks the first place from that line on.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::mutants::{Mutant, Name};
use crate::operators::Operator;

/// One entry of a list.
struct Bug<'a> {
    file: &'a str,
    /// The line at which the search for the old code begins, if the file has it several times.
    line: Option<usize>,
    title: &'a str,
    old: &'a str,
    /// The expression in place of the old one, or `None` if a statement is removed.
    new: Option<&'a str>,
}

/// Returns the mutants of a list. `source` returns the text of a file of the project.
///
/// # Errors
/// An entry is malformed, or does not name one place. The error begins with its line.
pub fn read(
    list: &str,
    target: &str,
    source: &dyn Fn(&str) -> Result<String, String>,
) -> Result<Vec<Mutant>, String> {
    let lines = (1..).zip(list.trim_start_matches('\u{feff}').lines().map(str::trim));
    let mut lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')).peekable();
    let mut mutants: Vec<Mutant> = Vec::new();
    while let Some((number, header)) = lines.next() {
        let mut code = |sign: char| {
            let (_, line) = lines.next_if(|(_, line)| line.starts_with(sign))?;
            Some(line[1..].trim())
        };
        let old = code('-');
        let new = code('+');
        let at_line = |why: String| format!("line {number}: {why}");
        let bug = Bug::parse(header, old, new).map_err(at_line)?;
        let text = source(bug.file).map_err(at_line)?;
        let mutant = bug.plant(&text, number, target).map_err(at_line)?;
        if let Some(other) = mutants.iter().find(|other| cross(other, &mutant)) {
            return Err(at_line(format!("it overlaps a part of the bug in line {}", other.number)));
        }
        mutants.push(mutant);
    }
    Ok(mutants)
}

/// Returns whether two sites overlap while neither contains the other.
fn cross(first: &Mutant, second: &Mutant) -> bool {
    let enters =
        |a: &Range<usize>, b: &Range<usize>| a.start < b.start && b.start < a.end && a.end < b.end;
    first.name.file == second.name.file
        && (enters(&first.site, &second.site) || enters(&second.site, &first.site))
}

impl<'a> Bug<'a> {
    fn parse(header: &'a str, old: Option<&'a str>, new: Option<&'a str>) -> Result<Self, String> {
        let (place, title) = header.split_once(": ").ok_or("expected `FILE: TITLE`")?;
        let (file, line) = match place.split_once(':') {
            Some((file, line)) => (file, Some(line.parse().map_err(|_| "expected `FILE:LINE`")?)),
            None => (place, None),
        };
        let old = old.ok_or("expected `- CODE` below it")?;
        match new {
            Some(new) => {
                for code in [old, new] {
                    syn::parse_str::<syn::Expr>(code)
                        .map_err(|_| format!("`{code}` is not an expression"))?;
                }
            }
            None => {
                syn::parse_str::<syn::Stmt>(old)
                    .map_err(|_| format!("`{old}` is not a statement, so it needs `+ CODE`"))?;
            }
        }
        Ok(Bug { file, line, title, old, new })
    }

    fn plant(&self, text: &str, number: u32, target: &str) -> Result<Mutant, String> {
        let Bug { file, old, new, .. } = *self;
        let line_of = |start: usize| text[..start].matches('\n').count() + 1;
        let starts = Vec::from_iter(text.match_indices(old).map(|(start, _)| start));
        let start = match (&starts[..], self.line) {
            ([], _) => None,
            ([only], _) => Some(*only),
            (_, Some(line)) => starts.iter().copied().find(|start| line_of(*start) >= line),
            (_, None) => {
                return Err(format!("{file} has `{old}` several times; write `FILE:LINE: TITLE`"));
            }
        };
        let start = start.ok_or_else(|| format!("`{old}` is not found in {file}"))?;
        let change = format!("{old} → {}", new.unwrap_or("removed"));
        Ok(Mutant {
            number,
            name: Name { file: file.to_string(), function: self.title.to_string(), change },
            line: line_of(start),
            operator: Operator::Planted,
            site: start..start + old.len(),
            with: new.map(String::from),
            targets: BTreeSet::from([target.to_string()]),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{Mutant, read};

    const CODE: &str = "fn f() {\n    if a < b + 1 { save(); }\n    save();\n}\n";

    fn plant(list: &str) -> Result<Vec<Mutant>, String> {
        read(list, "toy", &|_| Ok(CODE.to_string()))
    }

    #[test]
    fn a_list_replaces_expressions_and_removes_statements_however_it_is_saved() {
        let list = "f.rs: too early\n- b + 1\n+ b\n\n# The second.\nf.rs:3: unsaved\n- save();\n";
        for list in [list.to_string(), format!("\u{feff}{}", list.replace('\n', " \r\n"))] {
            let mutants = plant(&list).expect("The list is valid.");
            let found = mutants.iter().map(|m| (m.line, &CODE[m.site.clone()], m.with.as_deref()));
            assert_eq!(Vec::from_iter(found), [(2, "b + 1", Some("b")), (3, "save();", None)]);
        }
    }

    #[test]
    fn code_that_a_file_has_once_is_found_after_it_has_moved_up() {
        let mutants = plant("f.rs:4: too early\n- b + 1\n+ b").expect("The list is valid.");
        assert_eq!(mutants[0].line, 2);
    }

    #[test]
    fn an_entry_must_name_one_place() {
        for (list, reason) in [
            ("f.rs: x\n- save();", "several times"),
            ("f.rs: x\n- load();", "not found"),
            ("f.rs: x\n- a <\n+ a <=", "not an expression"),
            ("f.rs: x\n+ true", "expected `- CODE`"),
            ("f.rs: x\n- a < b\n+ a\nf.rs: y\n- b + 1\n+ b", "line 4: it overlaps"),
        ] {
            let error = plant(list).expect_err(list);
            assert!(error.contains(reason), "{error}");
        }
    }
}
