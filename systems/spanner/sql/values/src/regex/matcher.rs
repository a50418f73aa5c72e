//! Finds PostgreSQL's match of any pattern, in two steps.
//!
//! The first step computes the places at which a part can end, from those at which it can begin.
//! There a back reference stands for any text. The second step divides a match among the parts by
//! their preferences, which sets the groups and tests the back references.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::rc::Rc;

use super::tree::{Anchor, Count, Part, Shape, Tree, UNBOUNDED};
use crate::size::check_size;
use crate::{Result, fail};

/// All searches in one text may test this many places, which takes a few seconds.
const MAX_STEPS: usize = 1 << 26;

/// Offsets between characters, in ascending order.
type Places = Vec<usize>;

pub(super) struct Matcher<'a> {
    tree: &'a Tree,
    text: &'a str,
    needs_groups: bool,
    /// The bytes of the match, and then those of each group.
    groups: Vec<Option<Range<usize>>>,
    /// The places at which each part of a lookbehind can end, by the part's address.
    lookbehinds: HashMap<usize, Places>,
    steps: usize,
}

impl<'a> Matcher<'a> {
    pub fn new(tree: &'a Tree, text: &'a str, needs_groups: bool) -> Matcher<'a> {
        Matcher { tree, text, needs_groups, groups: vec![], lookbehinds: HashMap::new(), steps: 0 }
    }

    /// Returns the bytes of the first match at or after a place, and those of its groups.
    pub fn find(&mut self, first: usize) -> Result<Option<Vec<Option<Range<usize>>>>> {
        let (root, text) = (&self.tree.root, self.text);
        // A search that has become expensive tests once whether any later place can match.
        let mut patience = Some(self.steps + text.len());
        for start in places(text, first..text.len()) {
            for end in self.preferred_ends(root, start..text.len())? {
                self.groups = vec![None; 1 + self.tree.groups];
                self.groups[0] = Some(start..end);
                let is_whole_enough = !self.needs_groups && !root.traits.has_reference;
                if is_whole_enough || self.divide(root, start..end)? {
                    self.groups.truncate(if self.needs_groups { usize::MAX } else { 1 });
                    return Ok(Some(std::mem::take(&mut self.groups)));
                }
            }
            if patience.take_if(|limit| self.steps > *limit).is_some() {
                let starts = self.all_places(start..text.len())?;
                if self.ends(root, starts, text.len())?.is_empty() {
                    break;
                }
            }
        }
        Ok(None)
    }

    /// Returns the places up to a limit at which a part ends if it begins at any of some places.
    fn ends(&mut self, part: &Part, starts: Places, limit: usize) -> Result<Places> {
        let Some(first) = starts.first().copied() else { return Ok(starts) };
        self.spend(starts.len())?;
        let text = self.text;
        let advance = |test: &dyn Fn(&str) -> bool| {
            let spans = starts.iter().map(|it| *it..text.ceil_char_boundary(it + 1));
            let spans = spans.filter(|it| it.start < limit && test(&text[it.clone()]));
            spans.map(|it| it.end).collect()
        };
        Ok(match &part.shape {
            Shape::Literal(wanted) => advance(&|it| it.starts_with(*wanted)),
            Shape::Class(class) => advance(&|it| class.is_match(it)),
            Shape::AsciiCaseless { class, is_negated } => advance(&|it| {
                let lower = class.is_match(&it.to_ascii_lowercase());
                let upper = class.is_match(&it.to_ascii_uppercase());
                if *is_negated { lower && upper } else { lower || upper }
            }),
            Shape::Sequence(parts) => self.sequence_ends(parts, starts, limit)?,
            Shape::Choice(branches) => {
                let mut ends = BTreeSet::new();
                for branch in branches {
                    ends.extend(self.ends(branch, starts.clone(), limit)?);
                }
                Vec::from_iter(ends)
            }
            Shape::Repeat(inner, count) => self.repeat_ends(inner, *count, starts, limit)?,
            Shape::Group(_, inner) => self.ends(inner, starts, limit)?,
            Shape::Reference(..) => self.all_places(first..limit)?,
            constraint => {
                let mut kept = Vec::new();
                for place in starts {
                    if self.holds(constraint, place)? {
                        kept.push(place);
                    }
                }
                kept
            }
        })
    }

    fn sequence_ends(
        &mut self,
        parts: &[Rc<Part>],
        starts: Places,
        limit: usize,
    ) -> Result<Places> {
        parts.iter().try_fold(starts, |starts, part| self.ends(part, starts, limit))
    }

    fn repeat_ends(
        &mut self,
        part: &Part,
        count: Count,
        mut newest: Places,
        limit: usize,
    ) -> Result<Places> {
        for _ in 0..count.least {
            newest = self.ends(part, newest, limit)?;
        }
        let mut all = BTreeSet::from_iter(newest.iter().copied());
        for _ in count.least..count.most {
            newest = self.ends(part, newest, limit)?;
            newest.retain(|it| all.insert(*it));
            check_size(2 * size_of::<usize>() * all.len())?;
            if newest.is_empty() {
                break;
            }
        }
        Ok(Vec::from_iter(all))
    }

    fn holds(&mut self, constraint: &Shape, place: usize) -> Result<bool> {
        let (before, after) = self.text.split_at(place);
        Ok(match constraint {
            Shape::Anchor(Anchor::TextStart) => before.is_empty(),
            Shape::Anchor(Anchor::TextEnd) => after.is_empty(),
            Shape::Anchor(Anchor::LineStart) => before.is_empty() || before.ends_with('\n'),
            Shape::Anchor(Anchor::LineEnd) => after.is_empty() || after.starts_with('\n'),
            Shape::Boundary(letter, word) => {
                let previous = &before[before.floor_char_boundary(place.saturating_sub(1))..];
                let next = &after[..after.ceil_char_boundary(1)];
                match (word.is_match(previous), word.is_match(next)) {
                    (false, true) => matches!(letter, 'y' | 'm'),
                    (true, false) => matches!(letter, 'y' | 'M'),
                    _ => *letter == 'Y',
                }
            }
            Shape::Lookaround { part, is_behind: false, is_negated } => {
                self.ends(part, vec![place], self.text.len())?.is_empty() == *is_negated
            }
            Shape::Lookaround { part, is_behind: true, is_negated } => {
                let address = std::ptr::from_ref::<Part>(part).addr();
                if !self.lookbehinds.contains_key(&address) {
                    let starts = self.all_places(0..self.text.len())?;
                    let ends = self.ends(part, starts, self.text.len())?;
                    self.lookbehinds.insert(address, ends);
                }
                self.lookbehinds[&address].binary_search(&place).is_ok() != *is_negated
            }
            _ => unreachable!("The other shapes take characters."),
        })
    }

    /// Returns the ends within a span of a part that begins at its start, the best one first.
    fn preferred_ends(&mut self, part: &Part, span: Range<usize>) -> Result<Vec<usize>> {
        let mut ends = self.ends(part, vec![span.start], span.end)?;
        if part.traits.is_lazy != Some(true) {
            ends.reverse();
        }
        Ok(ends)
    }

    /// Sets the groups of a part that covers a span. Returns false if a back reference differs.
    fn divide(&mut self, part: &Part, span: Range<usize>) -> Result<bool> {
        if !part.traits.has_group && !part.traits.has_reference {
            return Ok(true);
        }
        match &part.shape {
            Shape::Sequence(parts) => self.divide_sequence(parts, span),
            Shape::Choice(branches) => {
                for branch in branches {
                    if self.covers(branch, &span)? && self.divide(branch, span.clone())? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            Shape::Repeat(inner, count) => match self.last_repetition(inner, count.most, span)? {
                Some(last) => self.divide(inner, last),
                None => Ok(true),
            },
            Shape::Group(number, inner) => {
                let is_match = self.divide(inner, span.clone())?;
                if is_match {
                    self.groups[*number] = Some(span);
                }
                Ok(is_match)
            }
            Shape::Reference(number, count) => self.repeats_group(*number, *count, span),
            _ => Ok(true),
        }
    }

    fn divide_sequence(&mut self, parts: &[Rc<Part>], span: Range<usize>) -> Result<bool> {
        let Some((first, rest)) = parts.split_first() else { return Ok(true) };
        let saved = self.groups.clone();
        for middle in self.preferred_ends(first, span.clone())? {
            let own = span.start..middle;
            // The test of a back reference is cheap, and rules out nearly every place.
            if matches!(first.shape, Shape::Reference(..)) && !self.divide(first, own.clone())? {
                continue;
            }
            let fits = self.sequence_ends(rest, vec![middle], span.end)?.last() == Some(&span.end);
            if fits && self.divide(first, own)? && self.divide_sequence(rest, middle..span.end)? {
                return Ok(true);
            }
            self.groups.clone_from(&saved);
        }
        Ok(false)
    }

    /// Divides a span into repetitions that are not empty, and returns the last. An empty span is
    /// one repetition of a greedy part that covers it.
    fn last_repetition(
        &mut self,
        part: &Part,
        most: usize,
        span: Range<usize>,
    ) -> Result<Option<Range<usize>>> {
        if span.is_empty() {
            let is_repeated = part.traits.is_lazy != Some(true) && self.covers(part, &span)?;
            return Ok(is_repeated.then_some(span));
        }
        // A search in depth. Each entry is a repetition, and how many more may follow it.
        let mut pending = vec![(span.start..span.start, most)];
        let mut tried = BTreeSet::new();
        while let Some((last, more)) = pending.pop() {
            if last.end == span.end {
                return Ok(Some(last));
            } else if more == 0 || !tried.insert((last.end, more)) {
                continue;
            }
            let more = if more == UNBOUNDED { UNBOUNDED } else { more - 1 };
            let ends = self.preferred_ends(part, last.end..span.end)?.into_iter().rev();
            pending.extend(ends.filter(|end| *end > last.end).map(|end| (last.end..end, more)));
            check_size(size_of_val(&pending[..]))?;
        }
        Ok(None)
    }

    fn repeats_group(&mut self, number: usize, count: Count, span: Range<usize>) -> Result<bool> {
        let Some(group) = self.groups[number].clone() else { return Ok(false) };
        self.spend(1 + (group.len() + span.len()) / 64)?;
        let (unit, text) = (&self.text[group], &self.text[span]);
        if unit.is_empty() {
            return Ok(text.is_empty());
        }
        let (unit_length, length) = (unit.chars().count(), text.chars().count());
        let is_equal = |(a, b): (char, char)| {
            if self.tree.flags.ignores_only_ascii_case() {
                return a.eq_ignore_ascii_case(&b);
            }
            a == b || self.tree.flags.ignores_case && a.to_lowercase().eq(b.to_lowercase())
        };
        Ok(length % unit_length == 0
            && (count.least..=count.most).contains(&(length / unit_length))
            && text.chars().zip(unit.chars().cycle()).all(is_equal))
    }

    fn covers(&mut self, part: &Part, span: &Range<usize>) -> Result<bool> {
        Ok(self.ends(part, vec![span.start], span.end)?.last() == Some(&span.end))
    }

    fn all_places(&mut self, span: Range<usize>) -> Result<Places> {
        check_size(size_of::<usize>() * span.len())?;
        self.spend(span.len())?;
        Ok(places(self.text, span).collect())
    }

    fn spend(&mut self, steps: usize) -> Result<()> {
        self.steps += steps;
        if self.steps > MAX_STEPS {
            fail!(TOO_COMPLEX, "the regular expression needs more than {MAX_STEPS} steps");
        }
        Ok(())
    }
}

/// Returns the places within a span, with both its ends.
fn places(text: &str, span: Range<usize>) -> impl Iterator<Item = usize> {
    (span.start..=span.end).filter(|it| text.is_char_boundary(*it))
}
