//! `ts_headline`, which shows the parts of a text that match a query.
//!
//! It begins with *covers*: the shortest runs of tokens that match. It then stretches or cuts them
//! to the wanted number of words, such that they end with neither a short word nor a number.

use std::cmp::Reverse;
use std::ops::Range;

use super::matching::{Hit, matches_hits};
use super::query::{Query, Term};
use super::tokens::{Kind, Token, tokens};
use super::vector::Position;
use super::{Configuration, Steps};
use crate::size::check_size;
use crate::{Result, Type, error, fail};

/// A cover has at most this many tokens for each word of the headline, but may always have 100.
const COVER_TOKENS_PER_WORD: i64 = 10;
const LEAST_COVER_TOKENS: i64 = 100;

const TRUE_WORDS: [&str; 6] = ["1", "on", "t", "true", "y", "yes"];

pub(crate) struct Options {
    start: String,
    stop: String,
    delimiter: String,
    min_words: i64,
    max_words: i64,
    short_word: i64,
    max_fragments: i64,
    highlights_all: bool,
}

struct Piece<'a> {
    token: Token<'a>,
    /// The number of the term that it matches, as a word, and its place.
    hit: Option<(String, u16)>,
    /// Whether it repeats the piece before it, for another term with that lexeme.
    is_repeated: bool,
    is_shown: bool,
}

struct Headline<'a> {
    pieces: Vec<Piece<'a>>,
    options: &'a Options,
    steps: Steps,
}

impl Options {
    /// Parses a list such as `MaxWords=10, StartSel="<em>"`.
    pub fn parse(text: &str) -> Result<Options> {
        let mut options = Options {
            start: "<b>".into(),
            stop: "</b>".into(),
            delimiter: " ... ".into(),
            min_words: 15,
            max_words: 35,
            short_word: 3,
            max_fragments: 0,
            highlights_all: false,
        };
        let invalid = || error!(SYNTAX, "invalid parameter list format: \"{text}\"");
        let is_separator = |it: char| it == ',' || it.is_ascii_whitespace();
        let mut rest = text.trim_start_matches(is_separator);
        while !rest.is_empty() {
            let (name, after) = rest.split_once('=').ok_or_else(invalid)?;
            let after = after.trim_ascii_start();
            let (value, after) = match after.chars().next().ok_or_else(invalid)? {
                quote @ ('"' | '\'') => unquote(after, quote).ok_or_else(invalid)?,
                _ => {
                    let (value, after) = after.split_once(is_separator).unwrap_or((after, ""));
                    (value.into(), after)
                }
            };
            options.set(name.trim().trim_matches('"'), value)?;
            rest = after.trim_start_matches(is_separator);
        }
        let Options { min_words, max_words, short_word, max_fragments, .. } = options;
        let is_valid = (1..max_words).contains(&min_words) && short_word.min(max_fragments) >= 0;
        if !is_valid && !options.highlights_all {
            fail!(
                INVALID_PARAMETER,
                "a headline needs 0 < MinWords < MaxWords, and no negative option"
            );
        }
        Ok(options)
    }

    fn set(&mut self, name: &str, value: String) -> Result<()> {
        let invalid = |_| error!(INVALID_TEXT, "invalid {} for {name}: \"{value}\"", Type::Int4);
        let number = value.trim().parse::<i32>().map(i64::from).map_err(invalid);
        match &*name.to_ascii_lowercase() {
            "startsel" => self.start = value,
            "stopsel" => self.stop = value,
            "fragmentdelimiter" => self.delimiter = value,
            "minwords" => self.min_words = number?,
            "maxwords" => self.max_words = number?,
            "shortword" => self.short_word = number?,
            "maxfragments" => self.max_fragments = number?,
            "highlightall" => {
                self.highlights_all = TRUE_WORDS.iter().any(|it| value.eq_ignore_ascii_case(it))
            }
            _ => fail!(INVALID_PARAMETER, "unrecognized headline parameter: \"{name}\""),
        }
        Ok(())
    }
}

/// Splits a text after its first string, in which a quote is doubled.
fn unquote(mut rest: &str, quote: char) -> Option<(String, &str)> {
    let mut parts = Vec::new();
    while let Some(inner) = rest.strip_prefix(quote) {
        let part;
        (part, rest) = inner.split_once(quote)?;
        parts.push(part);
    }
    let value = parts.join(&quote.to_string());
    Some((if quote == '\'' { value.replace("\\\\", "\\") } else { value }, rest))
}

pub(crate) fn headline(
    configuration: Configuration,
    text: &str,
    query: Option<&Query>,
    options: &Options,
) -> Result<String> {
    let mut headline = Headline { pieces: Vec::new(), options, steps: Steps::default() };
    headline.read(configuration, text, &query.map(Query::terms).unwrap_or_default())?;
    let is_whole = options.highlights_all && options.max_fragments == 0;
    let covers = match query {
        Some(query) if !is_whole => headline.covers(query)?,
        _ => Vec::new(),
    };
    if is_whole {
        headline.show(0..headline.pieces.len());
    } else if covers.is_empty() {
        headline.show(0..headline.end_of_words(0..headline.pieces.len(), options.min_words));
    } else if options.max_fragments == 0 {
        headline.show_best(covers)?;
    } else {
        headline.show_fragments(covers)?;
    }
    headline.text()
}

impl Piece<'_> {
    /// Returns 1 if it counts as a word. A URL and a compound count by their parts.
    fn words(&self) -> i64 {
        (!matches!(self.token.kind, Kind::Blank | Kind::Tag | Kind::Url | Kind::Compound)).into()
    }

    fn is_hit(&self) -> bool {
        self.hit.is_some() && !self.is_repeated
    }
}

impl<'a> Headline<'a> {
    fn read(&mut self, configuration: Configuration, text: &'a str, terms: &[&Term]) -> Result<()> {
        let mut place = 0;
        for token in tokens(text) {
            let token = token?;
            let has_position = token.kind.has_position();
            place += usize::from(has_position);
            let lexeme = if has_position { configuration.lexeme(token) } else { None };
            self.steps.take(terms.len())?;
            let is_meant = |term: &Term| lexeme.as_ref().is_some_and(|it| term.accepts_word(it));
            let mut is_repeated = false;
            for number in (0..terms.len()).filter(|it| is_meant(terms[*it])) {
                let hit = Some((number.to_string(), Position::at(place).place));
                self.pieces.push(Piece { token, hit, is_repeated, is_shown: false });
                is_repeated = true;
            }
            if !is_repeated {
                self.pieces.push(Piece { token, hit: None, is_repeated, is_shown: false });
            }
            check_size(self.pieces.len() * size_of::<Piece>())?;
        }
        Ok(())
    }

    /// Returns the shortest cover that begins at each hit.
    fn covers(&self, query: &Query) -> Result<Vec<Range<usize>>> {
        let Options { max_words, max_fragments, .. } = self.options;
        let longest = (max_words * COVER_TOKENS_PER_WORD).max(LEAST_COVER_TOKENS);
        let longest = longest.saturating_mul(*max_fragments.max(&1)) as usize;
        let mut query = query.clone();
        query.number_terms(&mut 0);
        let mut indexes = Vec::new();
        let mut hits = Vec::new();
        for (index, piece) in self.pieces.iter().enumerate() {
            if let Some((word, place)) = &piece.hit {
                indexes.push(index);
                hits.push(Hit { word, place: *place, weight: 0 });
            }
        }
        let mut covers = Vec::new();
        for first in 0..hits.len() {
            for last in (first..hits.len()).take_while(|it| indexes[*it] - indexes[first] < longest)
            {
                if matches_hits(&hits[first..=last], &query, &self.steps)? {
                    covers.push(indexes[first]..indexes[last] + 1);
                    break;
                }
            }
        }
        Ok(covers)
    }

    /// Shows one run: the first that has its whole cover, the most hits, and a good end.
    fn show_best(&mut self, covers: Vec<Range<usize>>) -> Result<()> {
        let mut best = None;
        for cover in covers {
            let run = self.fitted(cover.clone());
            self.steps.take(run.len())?;
            let ends_well = !run.is_empty() && !self.is_bad_end(run.end - 1);
            let score = (run.end >= cover.end, self.hits(run.clone()), ends_well);
            if best.as_ref().is_none_or(|(highest, _)| score > *highest) {
                best = Some((score, run));
            }
        }
        best.into_iter().for_each(|(_, run)| self.show(run));
        Ok(())
    }

    /// Cuts a cover that has too many words, or stretches it: forwards, and then backwards.
    fn fitted(&self, cover: Range<usize>) -> Range<usize> {
        let Options { min_words, max_words, .. } = *self.options;
        let mut run = cover.start..self.end_of_words(cover.clone(), max_words);
        let mut words = self.words(run.clone());
        if words >= max_words {
            let mut last = run.end.min(cover.end - 1);
            while words > min_words && self.is_bad_end(last) {
                words -= self.pieces[last].words();
                run.end = last;
                last -= 1;
            }
            return run;
        }
        let is_done =
            |words, index| words >= max_words || words >= min_words && !self.is_bad_end(index);
        while run.end < self.pieces.len() && !is_done(words, run.end - 1) {
            words += self.pieces[run.end].words();
            run.end += 1;
        }
        if words < min_words {
            while run.start > 0 && !is_done(words, run.start) {
                run.start -= 1;
                words += self.pieces[run.start].words();
            }
        }
        run
    }

    /// Shows the fragments with the most hits in the fewest words that do not overlap.
    fn show_fragments(&mut self, covers: Vec<Range<usize>>) -> Result<()> {
        let mut fragments = Vec::new();
        for mut rest in covers {
            self.steps.take(rest.len())?;
            while !rest.is_empty() {
                let start = rest.clone().find(|it| self.pieces[*it].is_hit());
                let start = start.unwrap_or(rest.end - 1);
                let mut end = self.end_of_words(start..rest.end, self.options.max_words);
                let hits = self.hits(start..end);
                let mut words = self.words(start..end);
                if end + 1 < rest.end {
                    end += 1;
                    while end > start + 1 && !self.pieces[end - 1].is_hit() {
                        end -= 1;
                        words -= self.pieces[end].words();
                    }
                } else {
                    end = rest.end;
                }
                fragments.push((start..end, hits, words));
                check_size(size_of_val(&fragments[..]))?;
                rest.start = end;
            }
        }
        fragments.sort_by_key(|(_, hits, words)| (Reverse(*hits), *words));
        let mut left = self.options.max_fragments;
        for (run, _, words) in fragments {
            if left > 0 && !self.pieces[run.clone()].iter().any(|it| it.is_shown) {
                self.show(self.stretched(run, words));
                left -= 1;
            }
        }
        Ok(())
    }

    /// Adds words on both sides of a fragment, up to those that are shown already.
    fn stretched(&self, core: Range<usize>, mut words: i64) -> Range<usize> {
        let max_words = self.options.max_words;
        let is_free = |index: usize| self.pieces.get(index).is_some_and(|it| !it.is_shown);
        let mut run = core.clone();
        let halfway = words + (max_words - words) / 2;
        while words < halfway && run.start > 0 && is_free(run.start - 1) {
            run.start -= 1;
            words += self.pieces[run.start].words();
        }
        while run.start < core.start && self.is_bad_end(run.start) {
            words -= self.pieces[run.start].words();
            run.start += 1;
        }
        while words < max_words && is_free(run.end) {
            words += self.pieces[run.end].words();
            run.end += 1;
        }
        while run.end > core.end && self.is_bad_end(run.end - 1) {
            run.end -= 1;
        }
        run
    }

    fn text(&self) -> Result<String> {
        let Options { start, stop, delimiter, highlights_all, .. } = self.options;
        let mut text = String::new();
        let mut has_begun = false;
        let mut was_shown = false;
        for piece in self.pieces.iter().filter(|it| !it.is_repeated) {
            if piece.is_shown && !was_shown && std::mem::replace(&mut has_begun, true) {
                text.push_str(delimiter);
            }
            was_shown = piece.is_shown;
            match piece.token.kind {
                _ if !piece.is_shown => {}
                Kind::Url | Kind::Compound => {}
                Kind::Tag if !highlights_all => text.push(' '),
                _ if piece.is_hit() => text.extend([start, piece.token.text, stop]),
                _ => text.push_str(piece.token.text),
            }
            check_size(text.len())?;
        }
        Ok(text)
    }

    fn show(&mut self, run: Range<usize>) {
        self.pieces[run].iter_mut().for_each(|it| it.is_shown = true);
    }

    /// Returns the end of the first words of a run, or else of the run.
    fn end_of_words(&self, mut run: Range<usize>, mut count: i64) -> usize {
        while count > 0 && !run.is_empty() {
            count -= self.pieces[run.start].words();
            run.start += 1;
        }
        run.start
    }

    fn words(&self, run: Range<usize>) -> i64 {
        self.pieces[run].iter().map(Piece::words).sum()
    }

    fn hits(&self, run: Range<usize>) -> usize {
        self.pieces[run].iter().filter(|it| it.is_hit()).count()
    }

    fn is_bad_end(&self, index: usize) -> bool {
        let piece = &self.pieces[index];
        let is_short = piece.token.text.len() as i64 <= self.options.short_word;
        let is_word = piece.words() > 0 && !matches!(piece.token.kind, Kind::Number | Kind::Markup);
        (is_short || !is_word) && !piece.is_hit()
    }
}
