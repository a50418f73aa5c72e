//! The report: which mutants survived, what caught the others, and the score.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use serde_json::json;

use crate::equivalent::{Equivalents, entry_of, shortened};
use crate::judge::{Catch, Tool};
use crate::mutants::{Mutant, Name};
use crate::results::Result;

/// The header of a table of scores, in Markdown.
pub const TABLE_HEADER: &str = "\
| target | mutants | equivalent | only speed | caught | survived | score |
|---|---|---|---|---|---|---|";

/// The results of a target, with all that a reader needs to understand them.
pub struct Report<'a> {
    /// The name of the target.
    pub target: &'a str,
    /// Its mutants that compile and were asked for.
    pub mutants: &'a [&'a Mutant],
    /// The number of mutants that do not compile.
    pub invalid: usize,
    /// The results so far.
    pub results: &'a BTreeMap<Name, Result>,
    /// The mutants that behave like the original.
    pub equivalents: &'a Equivalents,
    /// The processor time for each mutant, in seconds.
    pub seconds: f64,
    /// Whether to list the caught mutants too.
    pub shows_all: bool,
}

/// The results of a mutant so far.
enum Verdict<'a> {
    Caught(&'a Catch),
    Survived(&'a Result),
    Equivalent,
    OnlySpeed,
    /// It is listed as equivalent, but a command found a violation.
    WronglyListed(&'a Catch),
    NotJudged,
}

impl Report<'_> {
    fn verdict(&self, mutant: &Mutant) -> Verdict<'_> {
        let result = self.results.get(&mutant.name);
        match (
            result.and_then(|result| result.catch.as_ref()),
            self.equivalents.contains(&mutant.name),
        ) {
            (Some(catch), false) => Verdict::Caught(catch),
            (Some(catch), true) => Verdict::WronglyListed(catch),
            (None, true) if self.equivalents.affects_speed(&mutant.name) => Verdict::OnlySpeed,
            (None, true) => Verdict::Equivalent,
            (None, false) => result.map_or(Verdict::NotJudged, Verdict::Survived),
        }
    }

    fn count(&self, is_counted: impl Fn(&Verdict) -> bool) -> usize {
        self.mutants.iter().filter(|mutant| is_counted(&self.verdict(mutant))).count()
    }

    /// Returns the number of caught mutants, and of those that could be caught.
    pub fn score(&self) -> (usize, usize) {
        let caught = self.count(|v| matches!(v, Verdict::Caught(_) | Verdict::WronglyListed(_)));
        (caught, caught + self.count(|verdict| matches!(verdict, Verdict::Survived(_))))
    }

    /// Returns the report as a row below [`TABLE_HEADER`]. The score is rounded down.
    pub fn row(&self) -> String {
        let (target, mutants, (caught, of)) = (self.target, self.mutants.len(), self.score());
        let equivalent = self.count(|verdict| matches!(verdict, Verdict::Equivalent));
        let speed = self.count(|verdict| matches!(verdict, Verdict::OnlySpeed));
        let score = (100 * caught).checked_div(of).unwrap_or(100);
        let counts = [mutants, equivalent, speed, caught, of - caught].map(|n| n.to_string());
        format!("| `{target}` | {} | {score} % |", counts.join(" | "))
    }

    /// Returns the report as JSON.
    pub fn to_json(&self) -> serde_json::Value {
        let (caught, of) = self.score();
        let mutants = self.mutants.iter().map(|mutant| {
            let Name { file, function, change } = &mutant.name;
            let (verdict, catch, failure) = match self.verdict(mutant) {
                Verdict::Caught(catch) => ("caught", Some(catch), None),
                Verdict::WronglyListed(catch) => {
                    ("wrongly listed as equivalent", Some(catch), None)
                }
                Verdict::Survived(result) => ("survived", None, result.failure.as_ref()),
                Verdict::Equivalent => ("equivalent", None, None),
                Verdict::OnlySpeed => ("only affects speed", None, None),
                Verdict::NotJudged => ("not judged", None, None),
            };
            json!({
                "number": mutant.number, "file": file, "line": mutant.line, "function": function,
                "change": change, "operator": mutant.operator, "verdict": verdict,
                "catch": catch, "failure": failure,
            })
        });
        let mutants: Vec<_> = mutants.collect();
        json!({
            "target": self.target, "seconds": self.seconds, "caught": caught, "of": of,
            "invalid": self.invalid, "mutants": mutants,
        })
    }

    /// Writes the mutants that `is_listed` selects, by file and function.
    fn list(
        &self,
        f: &mut fmt::Formatter<'_>,
        is_listed: impl Fn(&Verdict) -> bool,
    ) -> fmt::Result {
        let mut last = None;
        for mutant in self.mutants {
            let verdict = self.verdict(mutant);
            if !is_listed(&verdict) {
                continue;
            }
            let Name { file, .. } = &mutant.name;
            if last.replace(file) != Some(file) {
                writeln!(f, "\n{file}")?;
            }
            let Mutant { number, line, .. } = mutant;
            let entry = entry_of(&mutant.name);
            writeln!(f, "{line:>5}  #{number:<5} {entry}{}", Remark(&verdict))?;
        }
        Ok(())
    }

    /// Writes how many mutants each group has, and how many of them were caught.
    fn table(
        &self,
        f: &mut fmt::Formatter<'_>,
        title: &str,
        group_of: impl Fn(&Mutant, &Verdict) -> Option<String>,
    ) -> fmt::Result {
        let mut groups: BTreeMap<String, (usize, usize)> = BTreeMap::new();
        for mutant in self.mutants {
            let verdict = self.verdict(mutant);
            if let Some(group) = group_of(mutant, &verdict) {
                let counts = groups.entry(group).or_default();
                counts.0 += usize::from(matches!(verdict, Verdict::Caught(_)));
                counts.1 += 1;
            }
        }
        let mut groups: Vec<_> = groups.into_iter().collect();
        groups.sort_by_key(|(_, (_, of))| std::cmp::Reverse(*of));
        writeln!(f, "\n{title}")?;
        for (group, (caught, of)) in groups {
            match caught == of {
                true => writeln!(f, "{of:>5}         {group}")?,
                false => writeln!(f, "{caught:>5} of {of:<4} {group}")?,
            }
        }
        Ok(())
    }
}

impl Display for Report<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.shows_all {
            self.list(f, |verdict| matches!(verdict, Verdict::Caught(_)))?;
        }
        let (caught, of) = self.score();
        if caught > 0 {
            self.table(f, "Caught by", |_, verdict| match verdict {
                Verdict::Caught(catch) => Some(format!("{}: {}", catch.tool, catch.property)),
                _ => None,
            })?;
        }
        if caught < of {
            self.table(f, "Caught, by kind of change", |mutant, verdict| match verdict {
                Verdict::Caught(_) | Verdict::Survived(_) => Some(mutant.operator.to_string()),
                _ => None,
            })?;
            writeln!(f, "\nSurvivors")?;
            self.list(f, |verdict| matches!(verdict, Verdict::Survived(_)))?;
        }
        if self.count(|verdict| matches!(verdict, Verdict::WronglyListed(_))) > 0 {
            writeln!(f, "\nListed as equivalent, but caught: delete these entries")?;
            self.list(f, |verdict| matches!(verdict, Verdict::WronglyListed(_)))?;
        }
        let outdated = self.equivalents.outdated(self.mutants);
        if !outdated.is_empty() {
            writeln!(f, "\nListed as equivalent, but no such mutant exists: delete these entries")?;
            outdated.iter().try_for_each(|entry| writeln!(f, "       {entry}"))?;
        }
        let share = if of == 0 { 100.0 } else { 100.0 * caught as f64 / of as f64 };
        let Report { target, seconds, invalid, .. } = self;
        write!(f, "\n{target}: {caught} of {of} mutants caught ({share:.1} %) within {seconds} s")?;
        let others = [
            (self.count(|verdict| matches!(verdict, Verdict::Equivalent)), "equivalent"),
            (self.count(|verdict| matches!(verdict, Verdict::OnlySpeed)), "only affect speed"),
            (*invalid, "did not compile"),
            (self.count(|verdict| matches!(verdict, Verdict::NotJudged)), "not judged yet"),
        ];
        let others = others.iter().filter(|(count, _)| *count > 0);
        others.into_iter().try_for_each(|(count, what)| write!(f, "; {count} {what}"))
    }
}

/// What a list says about a mutant after its change.
struct Remark<'a>(&'a Verdict<'a>);

impl Display for Remark<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Verdict::Caught(catch) | Verdict::WronglyListed(catch) => {
                write!(f, "\n              {catch}")
            }
            Verdict::Survived(Result { failure: Some(why), .. }) => {
                write!(f, "\n              {why}")
            }
            _ => Ok(()),
        }
    }
}

impl Display for Tool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Tool::Sim => "sim",
            Tool::Check => "check",
        })
    }
}

impl Display for Catch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Catch { tool, after, property, text } = self;
        let text = shortened(text);
        match tool {
            Tool::Sim => write!(f, "sim, run {after}: {property}: {text}"),
            Tool::Check => write!(f, "check, {after} steps: {property}: {text}"),
        }
    }
}
