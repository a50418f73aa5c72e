//! Writes a source file in which a number turns on each mutant at run time.

use std::ops::Range;

use crate::mutants::Mutant;

/// The function that tells whether a mutant is turned on. It is added to the crate `model`, on
/// which all protocols depend.
pub const FUNCTION: &str = r#"
/// Returns whether a mutant with a number from `first` to `last` is turned on.
#[doc(hidden)]
#[inline]
pub fn is_mutant_on(first: u32, last: u32) -> bool {
    extern crate std;
    use core::sync::atomic::{AtomicU32, Ordering::Relaxed};
    static ON: AtomicU32 = AtomicU32::new(u32::MAX);
    #[cold]
    fn read() -> u32 {
        let number = std::env::var("SYNOD_MUTANT").ok().and_then(|text| text.parse().ok());
        ON.store(number.unwrap_or(0), Relaxed);
        number.unwrap_or(0)
    }
    let on = ON.load(Relaxed);
    let on = if on == u32::MAX { read() } else { on };
    first <= on && on <= last
}
"#;

/// The environment variable that [`FUNCTION`] reads.
pub const VARIABLE: &str = "SYNOD_MUTANT";

/// A file with switches.
pub struct Switched {
    /// Its text.
    pub text: String,
    /// The bytes of this text that belong to each mutant, and to nothing else.
    pub own: Vec<(u32, Range<usize>)>,
    /// For each site, its bytes in this text and the numbers of its mutants.
    pub sites: Vec<(Range<usize>, Vec<u32>)>,
}

/// A site with its mutants. Sites are nested or disjoint, and an outer one comes first.
struct Site<'a> {
    range: Range<usize>,
    mutants: Vec<&'a Mutant>,
}

/// Adds a switch for each of these mutants of one file.
pub fn add(text: &str, mutants: &[&Mutant]) -> Switched {
    let mut sites: Vec<Site> = Vec::new();
    for mutant in mutants {
        match sites.last_mut() {
            Some(site) if site.range == mutant.site && site.mutants[0].with.is_some() => {
                site.mutants.push(mutant);
            }
            _ => sites.push(Site { range: mutant.site.clone(), mutants: vec![mutant] }),
        }
    }
    // Of two sites with the same bytes, the first is the outer one. A stable sort keeps them so.
    sites.sort_by_key(|site| (site.range.start, std::cmp::Reverse(site.range.end)));
    let mut switched = Switched { text: String::new(), own: Vec::new(), sites: Vec::new() };
    let mut copied = 0;
    let mut open: Vec<(usize, &Site)> = Vec::new();
    for site in &sites {
        switched.close(text, &mut copied, &mut open, site.range.start);
        switched.text.push_str(&text[copied..site.range.start]);
        copied = site.range.start;
        open.push((switched.text.len(), site));
        switched.open(&site.mutants);
    }
    switched.close(text, &mut copied, &mut open, text.len());
    switched.text.push_str(&text[copied..]);
    switched
}

impl Switched {
    /// Writes what comes before the original code of a site.
    fn open(&mut self, mutants: &[&Mutant]) {
        let (first, last) = (mutants[0].number, mutants[mutants.len() - 1].number);
        let begin = self.text.len();
        if mutants[0].with.is_some() {
            self.text.push('(');
        }
        self.text.push_str(&format!("if !::model::is_mutant_on({first}, {last}) {{ "));
        if mutants[0].with.is_none() {
            self.own.push((first, begin..self.text.len()));
        }
    }

    /// Closes the open sites that end at or before `end`. The original code stands first, so that
    /// the compiler takes its type as the right one.
    fn close(
        &mut self,
        text: &str,
        copied: &mut usize,
        open: &mut Vec<(usize, &Site)>,
        end: usize,
    ) {
        while let Some((begin, site)) = open.pop_if(|(_, site)| site.range.end <= end) {
            self.text.push_str(&text[*copied..site.range.end]);
            *copied = site.range.end;
            self.text.push_str(" }");
            let mut rest = &site.mutants[..];
            while let Some((Mutant { number, with: Some(with), .. }, later)) = rest.split_first() {
                self.text.push_str(" else ");
                if !later.is_empty() {
                    self.text.push_str(&format!("if ::model::is_mutant_on({number}, {number}) "));
                }
                self.text.push_str("{ ");
                let begin = self.text.len();
                self.text.push_str(with);
                self.own.push((*number, begin..self.text.len()));
                self.text.push_str(" }");
                rest = later;
            }
            if site.mutants[0].with.is_some() {
                self.text.push(')');
            }
            let numbers = site.mutants.iter().map(|mutant| mutant.number).collect();
            self.sites.push((begin..self.text.len(), numbers));
        }
    }
}
