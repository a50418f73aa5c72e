//! The part of C's preprocessor that interface files use: comments, `#include`, macros without
//! parameters, and conditions.
//!
//! A line that begins with `%` is C, which `rpcgen` copies into its output. Two kinds of such lines
//! define names that the interface may use, so they are read: `%#define` of a number, and
//! `%#include` of the header of an interface file in the same folder.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use crate::error::{Error, Place};
use crate::expression;
use crate::tokens::{Token, first_word, split};

/// The depth to which includes and macros may be nested. Real files need three.
const MAX_NESTING: usize = 32;

/// The number of tokens and lines in all: a hundred times those of NFS version 4.
const MAX_TOKENS: usize = 1_000_000;

/// The result of preprocessing.
#[derive(Default)]
pub struct Source {
    /// The tokens. The last one is [`Token::End`].
    pub tokens: Vec<(Token, Place)>,
    /// The bodies of the macros in `%#define`.
    pub c_constants: BTreeMap<String, Vec<Token>>,
    pub files: Vec<PathBuf>,
}

/// Reads a file with all that it includes. `RPC_HDR` and `RPC_XDR` are defined.
pub fn run(file: &Path, read: &dyn Fn(&Path) -> io::Result<String>) -> Result<Source, Error> {
    let macros = ["RPC_HDR", "RPC_XDR"].map(|name| (name.into(), [Token::Number(1)].into())).into();
    let mut preprocessor = Preprocessor { read, macros, source: Source::default(), work: 0 };
    let end = preprocessor.include(file, &Place { file: file.into(), line: 0 }, 0)?;
    preprocessor.source.tokens.push((Token::End, end));
    Ok(preprocessor.source)
}

struct Preprocessor<'a> {
    read: &'a dyn Fn(&Path) -> io::Result<String>,
    macros: BTreeMap<String, Rc<[Token]>>,
    source: Source,
    /// The number of tokens and lines so far.
    work: usize,
}

/// An `#if` that has not ended.
struct Condition {
    place: Place,
    is_active: bool,
    /// Whether no further branch may become active.
    is_decided: bool,
}

impl Preprocessor<'_> {
    /// Reads a file, and returns its last line.
    fn include(&mut self, file: &Path, from: &Place, depth: usize) -> Result<Place, Error> {
        if depth > MAX_NESTING {
            return from.fail(format!("includes are nested deeper than {MAX_NESTING}"));
        }
        let text = (self.read)(file)
            .or_else(|error| from.fail(format!("cannot read {}: {error}", file.display())))?;
        self.source.files.push(file.into());
        let mut place = Place { file: file.into(), line: 1 };
        let mut conditions: Vec<Condition> = Vec::new();
        for (number, line) in logical_lines(text.trim_start_matches('\u{feff}'), &place)? {
            place.line = number;
            self.count(&place)?;
            let is_active = conditions.last().is_none_or(|it| it.is_active);
            if let Some(directive) = line.trim_start().strip_prefix('#') {
                let (name, rest) = first_word(directive.trim_start());
                if !self.branch(name, rest, &mut conditions, &place)? && is_active {
                    self.directive(name, rest, &place, depth)?;
                }
            } else if !is_active {
            } else if let Some(code) = line.trim_start().strip_prefix('%') {
                self.read_c(code, &place, depth)?;
            } else {
                let tokens = self.expand(&split(&line, &place)?, &mut Vec::new(), &place)?;
                self.source.tokens.extend(tokens.into_iter().map(|it| (it, place.clone())));
            }
        }
        conditions.last().map_or(Ok(place), |open| open.place.fail("this #if has no #endif"))
    }

    /// Handles a directive of a condition. Returns whether it was one.
    fn branch(
        &mut self,
        name: &str,
        rest: &str,
        conditions: &mut Vec<Condition>,
        place: &Place,
    ) -> Result<bool, Error> {
        if matches!(name, "if" | "ifdef" | "ifndef") {
            let is_decided = conditions.last().is_some_and(|outer| !outer.is_active);
            conditions.push(Condition { place: place.clone(), is_active: false, is_decided });
        } else if !matches!(name, "elif" | "else" | "endif") {
            return Ok(false);
        }
        let Some(open) = conditions.last_mut() else {
            return place.fail(format!("this #{name} has no #if"));
        };
        let is_defined = self.macros.contains_key(first_word(rest.trim_start()).0);
        open.is_active = !open.is_decided
            && match name {
                "ifdef" => is_defined,
                "ifndef" => !is_defined,
                "if" | "elif" => self.evaluate(&split(rest, place)?, place)?,
                _ => true,
            };
        open.is_decided |= open.is_active;
        if name == "endif" {
            conditions.pop();
        }
        Ok(true)
    }

    /// Evaluates a condition. As in C, a name that is no macro counts as 0.
    fn evaluate(&mut self, mut rest: &[Token], place: &Place) -> Result<bool, Error> {
        use Token::{Number, Sign, Word};
        let mut tokens = Vec::new();
        while let Some(token) = rest.split_off_first() {
            if let [Word(name), after @ ..] | [Sign('('), Word(name), Sign(')'), after @ ..] = rest
                && matches!(token, Word(word) if word == "defined")
            {
                tokens.push(Number(self.macros.contains_key(name).into()));
                rest = after;
            } else {
                tokens.push(token.clone());
            }
        }
        let tokens = self.expand(&tokens, &mut Vec::new(), place)?;
        Ok(expression::evaluate(&tokens, place, &mut |_| Ok(0))? != 0)
    }

    fn directive(
        &mut self,
        name: &str,
        rest: &str,
        place: &Place,
        depth: usize,
    ) -> Result<(), Error> {
        let (word, body) = first_word(rest.trim_start());
        match name {
            "define" if word.is_empty() || body.starts_with('(') => {
                return place.fail("#define takes a name without parameters");
            }
            "define" => _ = self.macros.insert(word.into(), split(body, place)?.into()),
            "undef" => _ = self.macros.remove(word),
            "include" => {
                _ = self.include(&place.file.with_file_name(named(rest)), place, depth + 1)?
            }
            "error" => return place.fail(format!("#error{rest}")),
            // These say nothing about the interface.
            "pragma" | "ident" | "warning" | "" => {}
            _ => return place.fail(format!("#{name} is not supported")),
        }
        Ok(())
    }

    fn read_c(&mut self, code: &str, place: &Place, depth: usize) -> Result<(), Error> {
        let Some(directive) = code.trim_start().strip_prefix('#') else { return Ok(()) };
        match first_word(directive.trim_start()) {
            ("define", rest) => {
                let (name, body) = first_word(rest.trim_start());
                // The body may be any C. It matters only if the interface uses it as a number.
                let body = split(body, place).unwrap_or_default();
                self.source.c_constants.insert(name.into(), body);
            }
            ("include", rest) => {
                let header = Path::new(named(rest)).file_name().unwrap_or_default();
                let file = place.file.with_file_name(header).with_extension("x");
                if !self.source.files.contains(&file) && (self.read)(&file).is_ok() {
                    self.include(&file, place, depth + 1)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Replaces macros. As in C, one that is `open` is not replaced inside itself.
    fn expand(
        &mut self,
        tokens: &[Token],
        open: &mut Vec<String>,
        place: &Place,
    ) -> Result<Vec<Token>, Error> {
        if open.len() > MAX_NESTING {
            return place.fail(format!("macros are nested deeper than {MAX_NESTING}"));
        }
        let mut expanded = Vec::new();
        for token in tokens {
            self.count(place)?;
            if let Token::Word(word) = token
                && let Some(body) = self.macros.get(word).filter(|_| !open.contains(word)).cloned()
            {
                open.push(word.clone());
                expanded.extend(self.expand(&body, open, place)?);
                open.pop();
            } else {
                expanded.push(token.clone());
            }
        }
        Ok(expanded)
    }

    fn count(&mut self, place: &Place) -> Result<(), Error> {
        self.work += 1;
        if self.work > MAX_TOKENS {
            return place.fail(format!("an interface has at most {MAX_TOKENS} tokens and lines"));
        }
        Ok(())
    }
}

/// Returns the file that an `#include` names.
fn named(rest: &str) -> &str {
    rest.trim().trim_matches(['"', '<', '>'])
}

/// Returns the lines with their numbers, without comments, and joined where one ends with `\`.
fn logical_lines(text: &str, file: &Place) -> Result<Vec<(usize, String)>, Error> {
    let mut lines: Vec<(usize, String)> = Vec::new();
    let (mut comment_start, mut is_continued) = (None, false);
    for (number, line) in (1..).zip(text.lines()) {
        let (mut code, mut is_quoted) = (String::new(), false);
        let mut characters = line.chars().peekable();
        while let Some(character) = characters.next() {
            if comment_start.is_some() {
                if character == '*' && characters.next_if_eq(&'/').is_some() {
                    comment_start = None;
                    code.push(' ');
                }
            } else if character == '/' && !is_quoted && characters.next_if_eq(&'*').is_some() {
                comment_start = Some(number);
            } else if character == '/' && !is_quoted && characters.peek() == Some(&'/') {
                break;
            } else {
                is_quoted ^= character == '"';
                code.push(character);
            }
        }
        let continues = code.ends_with('\\');
        code.truncate(code.len() - usize::from(continues));
        match lines.last_mut() {
            Some((_, last)) if is_continued => last.push_str(&code),
            // The rest of a line of C stays C, also after a comment of several lines.
            _ if line.starts_with('%') && !code.starts_with('%') => {
                lines.push((number, format!("%{code}")));
            }
            _ => lines.push((number, code)),
        }
        is_continued = continues;
    }
    match comment_start {
        Some(line) => Place { line, ..file.clone() }.fail("this comment has no end"),
        None => Ok(lines),
    }
}
