//! Regular expressions with RE2's syntax, over bytes.
//!
//! Bigtable runs RE2 in its Latin-1 mode: a byte is a character. The syntax of the crate `regex`
//! differs in escapes (`\C`, `\Q`, `\012`, `\<`), in classes (`[a&&b]`, `[[]`) and in braces, so
//! this file parses RE2's, and leaves matching in linear time to `regex-automata`.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::WhichCaptures;
use regex_syntax::hir::{Class, ClassBytes, ClassBytesRange, Hir, HirKind, Look, Repetition};

use crate::row::Short;
use crate::{ByteRange, Error};

/// The largest count in `a{n,m}`, as in RE2.
const REPETITIONS: u32 = 1_000;
/// The depth of groups. Parsing and compiling recurse, and a thread may have only 2 MiB of stack.
const GROUP_DEPTH: usize = 50;
/// The letters of Latin-1 that have another case beyond it, such as `ÿ` and `Ÿ`.
const OTHER_CASES: [(u8, char); 7] = [
    (b'k', '\u{212a}'),
    (b's', '\u{17f}'),
    (0xb5, '\u{39c}'),
    (0xb5, '\u{3bc}'),
    (0xdf, '\u{1e9e}'),
    (0xe5, '\u{212b}'),
    (0xff, '\u{178}'),
];

/// An expression that matches whole strings.
#[derive(Clone, Debug)]
pub(crate) enum Pattern {
    /// Clients select a family or a column by an expression without operators.
    Literal(Box<[u8]>),
    /// An automaton, about how many of its states can be active at once, and a range that contains
    /// all matches.
    Automaton(Regex, usize, ByteRange),
}

impl Pattern {
    /// Compiles an expression, and subtracts its size from `memory`.
    pub fn new(text: &[u8], memory: &mut usize) -> Result<Pattern, Error> {
        if text.iter().all(|byte| !br"\.+*?()|[{^$".contains(byte)) {
            return Ok(Pattern::Literal(text.into()));
        }
        let refuse = |reason: &str| {
            Error::invalid(format!("The regular expression \"{}\" {reason}.", Short(text)))
        };
        let mut parser = Parser { rest: text, flags: Flags::default() };
        let tree = parser.alternation(0).map_err(refuse)?;
        if !parser.rest.is_empty() {
            return Err(refuse("has a ) without a ("));
        }
        if let HirKind::Literal(literal) = tree.kind() {
            return Ok(Pattern::Literal(literal.0.clone()));
        }
        let whole = Hir::concat(vec![Hir::look(Look::Start), tree, Hir::look(Look::End)]);
        let config = Regex::config()
            .utf8_empty(false)
            .which_captures(WhichCaptures::Implicit)
            .nfa_size_limit(Some(*memory))
            .hybrid_cache_capacity(64 << 10);
        let built = Regex::builder().configure(config).build_from_hir(&whole);
        let regex = built.map_err(|_| refuse("makes the filter too large"))?;
        *memory = memory.saturating_sub(regex.memory_usage());
        Ok(Pattern::Automaton(regex, width(&whole), ByteRange::prefix(prefix(&whole))))
    }

    pub fn matches(&self, text: &[u8]) -> bool {
        match self {
            Pattern::Literal(literal) => **literal == *text,
            Pattern::Automaton(regex, ..) => regex.is_match(text),
        }
    }

    /// Returns a range that contains all matches.
    pub fn range(&self) -> ByteRange {
        match self {
            Pattern::Literal(literal) => ByteRange::single(literal),
            Pattern::Automaton(.., range) => range.clone(),
        }
    }

    /// Returns the steps that a match counts for. They allow for an automaton that is too large
    /// for its cache, and then follows each active state for each byte.
    pub fn steps(&self, text: &[u8]) -> usize {
        match self {
            Pattern::Literal(_) => 0,
            Pattern::Automaton(_, width, _) => 4 + text.len().saturating_mul(*width) / 8,
        }
    }
}

/// Returns the literal with which a sequence begins, apart from assertions.
fn prefix(sequence: &Hir) -> &[u8] {
    let HirKind::Concat(parts) = sequence.kind() else { return &[] };
    match parts.iter().map(Hir::kind).find(|kind| !matches!(kind, HirKind::Look(_))) {
        Some(HirKind::Literal(literal)) => &literal.0,
        _ => &[],
    }
}

/// Returns the number of literals and classes on the longest path through an expression.
fn width(tree: &Hir) -> usize {
    match tree.kind() {
        HirKind::Concat(parts) => parts.iter().map(width).fold(0, usize::saturating_add),
        HirKind::Alternation(branches) => branches.iter().map(width).max().unwrap_or(0),
        HirKind::Repetition(Repetition { min, max, sub, .. }) => {
            width(sub).saturating_mul(max.unwrap_or(*min).max(1) as usize)
        }
        HirKind::Literal(_) | HirKind::Class(_) => 1,
        _ => 0,
    }
}

/// The result of parsing. An error completes "The regular expression …".
type Parsed<T> = Result<T, &'static str>;

#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    is_multiline: bool,
    dot_matches_newline: bool,
}

struct Parser<'a> {
    rest: &'a [u8],
    flags: Flags,
}

impl<'a> Parser<'a> {
    fn alternation(&mut self, depth: usize) -> Parsed<Hir> {
        if depth > GROUP_DEPTH {
            return Err("has more than 50 levels of groups");
        }
        let mut branches = vec![self.sequence(depth)?];
        while self.eat(b"|") {
            branches.push(self.sequence(depth)?);
        }
        Ok(Hir::alternation(branches))
    }

    fn sequence(&mut self, depth: usize) -> Parsed<Hir> {
        let (mut items, mut is_repeated) = (Vec::new(), false);
        while !matches!(self.rest, [] | [b'|' | b')', ..]) {
            if let Some((min, max)) = self.repetition()? {
                let last = items.pop().filter(|_| !is_repeated);
                let sub = Box::new(last.ok_or("has a repetition without an argument")?);
                // Greed does not change whether a whole string matches.
                self.eat(b"?");
                items.push(Hir::repetition(Repetition { min, max, greedy: true, sub }));
                is_repeated = true;
                continue;
            }
            let count = items.len();
            if self.eat(br"\Q") {
                while let Some(byte) = if self.eat(br"\E") { None } else { self.next() } {
                    items.push(self.literal(byte));
                }
            } else if self.eat(b"(") {
                items.extend(self.group(depth)?);
            } else {
                items.push(self.atom()?);
            }
            is_repeated &= items.len() == count;
        }
        Ok(Hir::concat(items))
    }

    /// Parses an operator of repetition. A brace that starts none is a literal.
    fn repetition(&mut self) -> Parsed<Option<(u32, Option<u32>)>> {
        let before = self.rest;
        let counts = match self.next() {
            Some(b'*') => Some((0, None)),
            Some(b'+') => Some((1, None)),
            Some(b'?') => Some((0, Some(1))),
            Some(b'{') => self.counts(),
            _ => None,
        };
        match counts {
            None => self.rest = before,
            Some((min, max)) if (min..=REPETITIONS).contains(&max.unwrap_or(min)) => {}
            Some(_) => return Err("has counts that descend or exceed 1000"),
        }
        Ok(counts)
    }

    fn counts(&mut self) -> Option<(u32, Option<u32>)> {
        let min = self.decimal()?;
        let max = match self.eat(b",") {
            true if self.rest.starts_with(b"}") => None,
            true => Some(self.decimal()?),
            false => Some(min),
        };
        self.eat(b"}").then_some((min, max))
    }

    fn decimal(&mut self) -> Option<u32> {
        if matches!(self.rest, [b'0', b'0'..=b'9', ..]) {
            return None;
        }
        self.number(10, 1, usize::MAX)
    }

    /// Parses `least` to `most` digits.
    fn number(&mut self, radix: u32, least: usize, most: usize) -> Option<u32> {
        let digits = self.rest.iter().take(most).map_while(|it| char::from(*it).to_digit(radix));
        let (count, value) = digits.fold((0, 0_u32), |(count, value), digit| {
            (count + 1, value.saturating_mul(radix).saturating_add(digit))
        });
        self.rest = &self.rest[count..];
        (count >= least).then_some(value)
    }

    /// Parses what follows `(`. A group that only sets flags is no expression.
    fn group(&mut self, depth: usize) -> Parsed<Option<Hir>> {
        let outer = self.flags;
        if self.eat(b"?P<") || self.eat(b"?<") {
            let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_';
            let name = self.until(b">").filter(|it| !it.is_empty() && it.iter().all(is_word));
            name.ok_or("has a group with an invalid name")?;
        } else if self.eat(b"?") && self.set_flags()? == b')' {
            return Ok(None);
        }
        let inner = self.alternation(depth + 1)?;
        self.flags = outer;
        if self.eat(b")") { Ok(Some(inner)) } else { Err("lacks a )") }
    }

    /// Parses flags, and returns the `:` or `)` that ends them.
    fn set_flags(&mut self) -> Parsed<u8> {
        let (mut is_set, mut may_end) = (true, true);
        loop {
            let byte = self.next();
            match byte {
                Some(b'i') => self.flags.ignores_case = is_set,
                Some(b'm') => self.flags.is_multiline = is_set,
                Some(b's') => self.flags.dot_matches_newline = is_set,
                Some(b'U') => {}
                Some(b'-') if is_set => is_set = false,
                Some(end @ (b':' | b')')) if may_end => return Ok(end),
                _ => return Err("has a kind of group or a flag that RE2 does not have"),
            }
            may_end = byte != Some(b'-');
        }
    }

    fn atom(&mut self) -> Parsed<Hir> {
        let Flags { is_multiline, dot_matches_newline, .. } = self.flags;
        let look = match self.rest {
            [b'^', ..] => Some((1, if is_multiline { Look::StartLF } else { Look::Start })),
            [b'$', ..] => Some((1, if is_multiline { Look::EndLF } else { Look::End })),
            [b'\\', b'A', ..] => Some((2, Look::Start)),
            [b'\\', b'z', ..] => Some((2, Look::End)),
            [b'\\', b'b', ..] => Some((2, Look::WordAscii)),
            [b'\\', b'B', ..] => Some((2, Look::WordAsciiNegate)),
            _ => None,
        };
        if let Some((length, look)) = look {
            self.rest = &self.rest[length..];
            return Ok(Hir::look(look));
        }
        let class = if self.eat(br"\C") || (dot_matches_newline && self.eat(b".")) {
            ranges(b"\0\xff")
        } else if self.eat(b".") {
            ranges(b"\0\x09\x0b\xff")
        } else if self.eat(b"[") {
            self.class()?
        } else if let Some(class) = self.escaped_class()? {
            class
        } else {
            let byte = self.byte()?;
            return Ok(self.literal(byte));
        };
        Ok(Hir::class(Class::Bytes(class)))
    }

    fn literal(&self, byte: u8) -> Hir {
        Hir::class(Class::Bytes(self.finish_class(ranges(&[byte, byte]), false)))
    }

    /// Parses what follows `[`.
    fn class(&mut self) -> Parsed<ClassBytes> {
        let (is_negated, mut class, mut is_first) = (self.eat(b"^"), ClassBytes::empty(), true);
        while is_first || !self.eat(b"]") {
            is_first = false;
            if let Some(named) = self.posix_class()? {
                class.union(&named);
            } else if let Some(named) = self.escaped_class()? {
                class.union(&named);
            } else {
                let first = self.byte()?;
                let is_range = !self.rest.starts_with(b"-]") && self.eat(b"-");
                let last = if is_range { self.byte()? } else { first };
                if last < first {
                    return Err("has a range of characters that descends");
                }
                class.push(ClassBytesRange::new(first, last));
            }
        }
        Ok(self.finish_class(class, is_negated))
    }

    fn posix_class(&mut self) -> Parsed<Option<ClassBytes>> {
        let before = self.rest;
        let Some(name) = (if self.eat(b"[:") { self.until(b":]") } else { None }) else {
            self.rest = before;
            return Ok(None);
        };
        let pairs: &[u8] = match name.strip_prefix(b"^").unwrap_or(name) {
            b"alnum" => b"09AZaz",
            b"alpha" => b"AZaz",
            b"ascii" => b"\0\x7f",
            b"blank" => b"\t\t  ",
            b"cntrl" => b"\0\x1f\x7f\x7f",
            b"digit" => b"09",
            b"graph" => b"!~",
            b"lower" => b"az",
            b"print" => b" ~",
            b"punct" => b"!/:@[`{~",
            b"space" => b"\t\r  ",
            b"upper" => b"AZ",
            b"word" => b"09AZaz__",
            b"xdigit" => b"09AFaf",
            _ => return Err("names an unknown class of characters"),
        };
        Ok(Some(self.finish_class(ranges(pairs), name.starts_with(b"^"))))
    }

    /// Parses `\d`, `\s`, `\w`, `\p` or one of their negations.
    fn escaped_class(&mut self) -> Parsed<Option<ClassBytes>> {
        let [b'\\', kind @ (b'd' | b'D' | b's' | b'S' | b'w' | b'W' | b'p' | b'P'), rest @ ..] =
            self.rest
        else {
            return Ok(None);
        };
        self.rest = rest;
        let mut is_negated = kind.is_ascii_uppercase();
        let class = match kind.to_ascii_lowercase() {
            b'd' => ranges(b"09"),
            b's' => ranges(b"\t\n\x0c\r  "),
            b'w' => ranges(b"09AZaz__"),
            _ => {
                let name = if self.eat(b"{") {
                    is_negated ^= self.eat(b"^");
                    self.until(b"}").map(<[u8]>::to_vec)
                } else {
                    self.next().map(|letter| vec![letter])
                };
                let class = name.and_then(|name| unicode_class(name, self.flags.ignores_case));
                class.ok_or("names an unknown class of characters")?
            }
        };
        Ok(Some(self.finish_class(class, is_negated)))
    }

    /// Parses a byte that stands for itself, or an escape of one.
    fn byte(&mut self) -> Parsed<u8> {
        const INVALID: &str = "has an escape that RE2 does not have, or one above \\xff";
        if !self.eat(b"\\") {
            return self.next().ok_or("lacks a ]");
        }
        let value = match self.rest {
            // A single digit other than 0 would be a backreference.
            [b'0', ..] | [b'1'..=b'7', b'0'..=b'7', ..] => self.number(8, 1, 3),
            _ => match self.next().ok_or(INVALID)? {
                b'x' if self.eat(b"{") => self.number(16, 1, usize::MAX).filter(|_| self.eat(b"}")),
                b'x' => self.number(16, 2, 2),
                b'a' => Some(7),
                b't' => Some(9),
                b'n' => Some(10),
                b'v' => Some(11),
                b'f' => Some(12),
                b'r' => Some(13),
                byte => (byte.is_ascii() && !byte.is_ascii_alphanumeric()).then_some(byte.into()),
            },
        };
        value.and_then(|value| value.try_into().ok()).ok_or(INVALID)
    }

    /// Adds the other case of each letter if case is ignored, and then negates.
    fn finish_class(&self, mut class: ClassBytes, is_negated: bool) -> ClassBytes {
        if self.flags.ignores_case {
            let mut letters = ranges(b"AZaz\xc0\xd6\xd8\xde\xe0\xf6\xf8\xfe");
            letters.intersect(&class);
            for range in letters.iter() {
                class.push(ClassBytesRange::new(range.start() ^ 0x20, range.end() ^ 0x20));
            }
        }
        if is_negated {
            class.negate();
        }
        class
    }

    fn next(&mut self) -> Option<u8> {
        self.rest.split_off_first().copied()
    }

    fn eat(&mut self, prefix: &[u8]) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    /// Consumes the bytes up to and with `end`, and returns those before it.
    fn until(&mut self, end: &[u8]) -> Option<&'a [u8]> {
        let at = self.rest.windows(end.len()).position(|window| window == end)?;
        let found = &self.rest[..at];
        self.rest = &self.rest[at + end.len()..];
        Some(found)
    }
}

/// Returns a class from the first and last byte of each range.
fn ranges(pairs: &[u8]) -> ClassBytes {
    ClassBytes::new(pairs.chunks(2).map(|pair| ClassBytesRange::new(pair[0], pair[1])))
}

/// Returns the characters of Latin-1 in a category or script of Unicode.
fn unicode_class(name: Vec<u8>, ignores_case: bool) -> Option<ClassBytes> {
    let is_name = name.iter().all(|byte| byte.is_ascii_alphabetic() || *byte == b'_');
    let name = String::from_utf8(name).ok().filter(|_| is_name)?;
    // A class of one character would become a literal, so two beyond Latin-1 are added.
    let tree = regex_syntax::parse(&format!(r"[\p{{{name}}}\u0100\u0101]")).ok()?;
    let HirKind::Class(Class::Unicode(class)) = tree.kind() else { return None };
    let own = class.iter().map_while(|range| {
        let last = range.end().try_into().unwrap_or(u8::MAX);
        Some(ClassBytesRange::new(range.start().try_into().ok()?, last))
    });
    let has = |letter: char| class.iter().any(|it| (it.start()..=it.end()).contains(&letter));
    let folded = OTHER_CASES.iter().filter(|(_, other)| ignores_case && has(*other));
    Some(ClassBytes::new(own.chain(folded.map(|(byte, _)| ClassBytesRange::new(*byte, *byte)))))
}
