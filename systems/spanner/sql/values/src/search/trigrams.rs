//! The trigrams of the extension `pg_trgm`: all runs of three characters in the words of a text,
//! in lower case, with two spaces before each word and one after it.

use std::collections::HashMap;

use super::{Similarity, Steps, is_letter_or_digit};
use crate::Result;
use crate::hex::hex;
use crate::value::lower_case;

/// Three characters of ASCII, or else PostgreSQL's hash of the three. Indexes store it.
pub(crate) type Trigram = [u8; 3];

/// The reflected polynomial of CRC-32.
const POLYNOMIAL: u32 = 0xedb8_8320;

/// Returns the different trigrams of a text in their order.
pub(crate) fn of_text(text: &str) -> Vec<Trigram> {
    distinct(words(text).flatten().collect())
}

/// Returns trigrams that every text has if it matches a pattern of LIKE or ILIKE.
pub(crate) fn of_pattern(pattern: &str) -> Vec<Trigram> {
    let mut all = Vec::new();
    let mut run = vec![' '; 2];
    let mut rest = lower_case(pattern).chain([' ']);
    while let Some(next) = rest.next() {
        let literal = if next == '\\' { rest.next().unwrap_or('%') } else { next };
        if is_letter_or_digit(literal) {
            run.push(literal);
            continue;
        }
        let is_wildcard = next == '%' || next == '_';
        if !is_wildcard && run.last().is_some_and(|it| *it != ' ') {
            run.push(' ');
        }
        all.extend(run.windows(3).map(trigram));
        run = if is_wildcard { Vec::new() } else { vec![' '; 2] };
    }
    distinct(all)
}

/// Returns a trigram as `show_trgm` does.
pub(crate) fn show(trigram: &Trigram) -> String {
    if trigram.iter().all(|it| it.is_ascii_alphanumeric() || *it == b' ') {
        trigram.map(char::from).iter().collect()
    } else {
        format!("0x{}", hex(trigram))
    }
}

/// Returns the share of the trigrams that a text has in common with another, or with a part of it.
pub(crate) fn similarity(measure: Similarity, text: &str, other: &str) -> Result<f32> {
    let own = of_text(text);
    if measure != Similarity::Whole {
        return best_part(&own, other, measure == Similarity::StrictWord);
    }
    let others = of_text(other);
    let common = others.iter().filter(|it| has(&own, it)).count();
    Ok(Overlap { common, distinct: others.len() }.similarity(&own))
}

/// The numbers of the different trigrams of a part, and of those that the sought text has too.
#[derive(Clone, Copy, Default)]
struct Overlap {
    distinct: usize,
    common: usize,
}

impl Overlap {
    fn similarity(self, sought: &[Trigram]) -> f32 {
        self.common as f32 / (sought.len() + self.distinct - self.common).max(1) as f32
    }
}

/// Moves the end of a part through a text, and its start wherever that raises the similarity. As
/// in PostgreSQL, the start never moves back, so the result may miss the best part.
fn best_part(sought: &[Trigram], text: &str, has_whole_words: bool) -> Result<f32> {
    struct Item {
        is_common: bool,
        may_begin: bool,
        /// Whether its trigram occurs again, up to the end of the part.
        is_repeated: bool,
    }
    let steps = Steps::default();
    let mut items: Vec<Item> = Vec::new();
    let mut last_places = HashMap::new();
    let mut start = 0;
    let mut overlap = Overlap::default();
    let mut best = 0f32;
    for word in words(text) {
        for (index, trigram) in word.iter().enumerate() {
            let is_common = has(sought, trigram);
            if items.is_empty() && !is_common && !has_whole_words {
                continue;
            }
            match last_places.insert(*trigram, items.len()) {
                Some(place) if place >= start => items[place].is_repeated = true,
                _ => {
                    overlap.distinct += 1;
                    overlap.common += usize::from(is_common);
                }
            }
            let may_begin = !has_whole_words || index == 0;
            items.push(Item { is_common, may_begin, is_repeated: false });
            if if has_whole_words { index + 1 < word.len() } else { !is_common } {
                continue;
            }
            steps.take(items.len() - start)?;
            let mut shorter = overlap;
            for (place, item) in items.iter().enumerate().skip(start) {
                if item.may_begin && shorter.similarity(sought) > overlap.similarity(sought) {
                    overlap = shorter;
                    start = place;
                }
                shorter.distinct -= usize::from(!item.is_repeated);
                shorter.common -= usize::from(!item.is_repeated && item.is_common);
            }
            best = best.max(overlap.similarity(sought));
        }
    }
    Ok(best)
}

/// Returns the trigrams of each word.
fn words(text: &str) -> impl Iterator<Item = Vec<Trigram>> {
    let mut rest = lower_case(text);
    std::iter::from_fn(move || {
        let mut word = vec![' ', ' ', rest.find(|it| is_letter_or_digit(*it))?];
        word.extend(rest.by_ref().take_while(|it| is_letter_or_digit(*it)).chain([' ']));
        Some(word.windows(3).map(trigram).collect())
    })
}

fn trigram(characters: &[char]) -> Trigram {
    if characters.iter().all(char::is_ascii) {
        return [0, 1, 2].map(|index| characters[index] as u8);
    }
    // This variant of CRC-32 shifts to the left, but has the table of the one that shifts right.
    let entry = |byte: u32| (0..8).fold(byte, |it, _| it >> 1 ^ (POLYNOMIAL * (it & 1)));
    let add = |sum: u32, byte: u8| entry(sum >> 24 ^ u32::from(byte)) ^ sum << 8;
    let [a, b, c, _] = (!String::from_iter(characters).bytes().fold(!0, add)).to_le_bytes();
    [a, b, c]
}

/// PostgreSQL orders trigrams by signed bytes.
fn order(trigram: &Trigram) -> [i8; 3] {
    trigram.map(u8::cast_signed)
}

fn distinct(mut all: Vec<Trigram>) -> Vec<Trigram> {
    all.sort_unstable_by_key(order);
    all.dedup();
    all
}

fn has(all: &[Trigram], trigram: &Trigram) -> bool {
    all.binary_search_by_key(&order(trigram), order).is_ok()
}
