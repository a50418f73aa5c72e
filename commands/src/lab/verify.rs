//! `synod verify`: checks recorded histories.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use histories::properties::{Property, PropertyOptions};
use histories::transactions::{ExpectedIsolation, IsolationModel, Workload};
use histories::{Expectation, Judgement, Level, Limits, ModelName, Verifier};
use serde::Serialize;

use crate::failure::{Failure, VIOLATION, conclude};
use crate::file;
use crate::lab::built_in::SAMPLES;
use crate::lab::history_picture::HistoryPicture;
use crate::print::{print_json, print_line, print_notice};

/// The histories to check, and what to check them against.
#[derive(Args)]
#[command(after_help = "\
FILE is what a test recorded: Jepsen's history.edn, history.txt or jepsen.log, or JSON with an event
on each line. If every value is a pair [key value], as jepsen.independent writes it, each key has a
verdict of its own.

FILE may also be an exercise, with a line such as `P1: W(x)1 R(y)0` for each process. It needs no
flags: the report says which consistency models it meets.

Choose the model by what was tested:

  synod verify history.edn --model cas-register --initial 0       reads, writes, compare-and-set
  synod verify history.edn --model queue                          enqueue, dequeue, drain
  synod verify history.edn --model mutex                          a lock that any client may release
  synod verify history.edn --model list-append                    transactions, as for Elle
  synod verify history.edn --model rw-register --isolation snapshot-isolation,causal
  synod verify history.edn --model bank --total 100               transfers between accounts
  synod verify history.edn --model set-full --level linearizable  adds, and reads of the whole set
  synod verify store/*/history.edn --model register --level sequential,causal

The exit code is 0 if every history satisfies every level, 1 if one is violated, and otherwise 2: an
answer is unknown, no operation succeeded, or a file is not a history of the model.
docs/lab/verify.md explains the reports.
")]
pub struct Verify {
    /// The histories. Use - for standard input. In `synod`, they can also be built-in samples, such
    /// as sample/stale-read: see `synod samples`
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// What was tested. An object: register, cas-register, multi-register, kv, queue, stack, set,
    /// counter, lock, mutex or revisions (a store like etcd). Transactions: list-append or
    /// rw-register. A property of Jepsen's workloads: bank, long-fork, set-full, comments or
    /// sequential
    #[arg(long, value_parser = parse_subject)]
    model: Option<Subject>,
    /// The consistency levels of an object, separated by commas: linearizable (the default),
    /// sequential, causal, causal-convergence, weak-causal, pram, read-your-writes,
    /// monotonic-reads, monotonic-writes, writes-follow-reads or convergence. Example: --level
    /// sequential,pram
    #[arg(long, value_delimiter = ',')]
    level: Vec<Level>,
    /// The isolation levels of transactions, separated by commas, by any name that Elle knows. The
    /// default is strict-serializable. Example: --isolation serializable,read-atomic
    #[arg(long, value_delimiter = ',')]
    isolation: Vec<ExpectedIsolation>,
    /// The value of every register before the first write, such as 0 [default: nil]
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    initial: Option<String>,
    /// The total of all balances of a bank, such as 100 [default: that of the first read]
    #[arg(long, value_name = "AMOUNT", allow_hyphen_values = true)]
    total: Option<i64>,
    /// Allow negative balances in a bank
    #[arg(long)]
    negative_balances: bool,
    /// Draw the history of an object to this file (.html or .svg), with conflicting operations
    /// marked. Example: --diagram history.svg
    #[arg(long, value_name = "FILE")]
    diagram: Option<PathBuf>,
    /// Time limit in seconds for each verdict; if it is reached, the answer is unknown
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Memory limit in MiB; if it is reached, the answer is unknown
    #[arg(long, default_value_t = 2048)]
    memory: usize,
    /// Check all keys together, although the model says that they are independent
    #[arg(long)]
    together: bool,
    /// Print one line of JSON for each verdict
    #[arg(long)]
    json: bool,
}

/// The most operations on a page: about 1 MB, at 50 bytes each.
const PAGE_BARS: usize = 20_000;

/// The models that an exercise asks about. Each implies the later ones.
const HIERARCHY: [Level; 4] = [Level::Linearizable, Level::Sequential, Level::Causal, Level::Pram];

/// A report with its warnings, and with its file if there are several.
#[derive(Serialize)]
struct InFile<'a, R> {
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<&'a str>,
    #[serde(flatten)]
    report: &'a R,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

/// A file that could not be checked, among several.
#[derive(Serialize)]
struct Unchecked<'a> {
    file: &'a str,
    error: String,
}

impl Verify {
    /// Checks every history and prints the results. The exit code is 0 if all levels hold, 1 if one
    /// is violated, and 2 if an answer is unknown.
    pub fn run(self) -> Result<(), Failure> {
        self.validate()?;
        let mut worst = Ok(());
        let (mut valid, mut violated, mut unknown) = (0, 0, 0);
        for path in &self.files {
            let result = match self.verify(path) {
                Err(failure) if self.files.len() > 1 && !failure.is_silent() => {
                    self.report_unchecked(path, &failure)?;
                    Err(Failure::verdict(failure.code))
                }
                result => result,
            };
            match &result {
                Ok(()) => valid += 1,
                Err(failure) if failure.code == VIOLATION => violated += 1,
                Err(_) => unknown += 1,
            }
            worst = worse(worst, result);
        }
        let files = self.files.len();
        if files > 1 && !self.json {
            print_line(format_args!(
                "{files} histories: {valid} valid, {violated} violated, {unknown} unknown"
            ));
        }
        worst
    }

    fn verify(&self, path: &Path) -> Result<(), Failure> {
        let text = SAMPLES.read(path)?;
        let has_page = self.diagram.as_deref().is_some_and(|file| !is_svg(file));
        let limits = Limits {
            memory: self.memory.saturating_mul(1 << 20),
            time: Some(Duration::from_secs(self.seconds)),
            split_by_key: !self.together,
            bars: if has_page { PAGE_BARS } else { Limits::default().bars },
            ..Limits::default()
        };
        let verifier = Verifier::new(&text);
        if self.model.is_none() && !verifier.is_textbook() {
            return Err(file::fail(
                path,
                "--model is required, such as --model register. --help lists all",
            ));
        }
        let result = self.check(path, &verifier, &limits);
        if !self.json {
            for warning in verifier.warnings() {
                print_notice(format_args!("{}: warning: {warning}", file::name(path)));
            }
        }
        result
    }

    fn check(&self, path: &Path, verifier: &Verifier, limits: &Limits) -> Result<(), Failure> {
        let name = file::name(path);
        let fail = |error| file::fail(path, error);
        match self.model() {
            Subject::Object(model) => self.check_object(path, model, verifier, limits),
            Subject::Transactions(workload) => {
                let strict = [IsolationModel::STRICT_SERIALIZABLE.into()];
                let expected =
                    if self.isolation.is_empty() { &strict[..] } else { &self.isolation };
                let reports = verifier.check_transactions(workload, expected, limits);
                self.print(&name, verifier, &reports.map_err(fail)?)
            }
            Subject::Property(property) => {
                let options = PropertyOptions {
                    total: self.total,
                    allows_negative_balances: self.negative_balances,
                    forbids_stale_reads: !self.level.is_empty(),
                };
                self.print(
                    &name,
                    verifier,
                    &verifier.check_property(property, options).map_err(fail)?,
                )
            }
        }
    }

    fn model(&self) -> Subject {
        self.model.unwrap_or(Subject::Object(ModelName::Register))
    }

    /// Checks the given levels. For an exercise without any, finds the strongest that holds.
    fn check_object(
        &self,
        path: &Path,
        model: ModelName,
        verifier: &Verifier,
        limits: &Limits,
    ) -> Result<(), Failure> {
        let name = file::name(path);
        let seeks_strongest = self.level.is_empty() && verifier.is_textbook();
        let levels = match &self.level[..] {
            [] if seeks_strongest => &HIERARCHY[..],
            [] => &[Level::Linearizable],
            given => given,
        };
        let mut worst = Ok(());
        let mut has_drawn_cycle = false;
        for (index, &level) in levels.iter().enumerate() {
            let expectation = Expectation { model, level, initial: self.initial.as_deref() };
            let reports = match verifier.check_object(expectation, limits) {
                Ok(reports) => reports,
                // The violation of an earlier level remains the exit code.
                Err(error) => {
                    let code = worst.err().map_or(0, |failure: Failure| failure.code);
                    return conclude(code, Err(file::fail(path, error)));
                }
            };
            let answer = self.print(&name, verifier, &reports);
            let holds = answer.is_ok();
            let mut picture = HistoryPicture::of(reports.worst());
            if verifier.is_textbook() {
                let lines = if holds {
                    picture.number_order()
                } else {
                    picture.add_cycle(level, &verifier.refuting_cycle(expectation))
                };
                if !self.json {
                    lines.into_iter().for_each(print_line);
                }
            }
            // Without an order to show, the last cycle says the most.
            if !has_drawn_cycle || picture.has_order() || picture.has_cycle() {
                has_drawn_cycle = picture.has_cycle();
                worst = worse(worst, self.draw(&name, &picture, answer));
            } else {
                worst = worse(worst, answer);
            }
            if seeks_strongest && holds {
                if !self.json {
                    let met = Vec::from_iter(levels[index..].iter().map(|level| level.name()));
                    print_line(format_args!("The history meets {}.", met.join(", ")));
                }
                break;
            }
        }
        worst
    }

    /// Prints a report, after the name of the file if there are several. Returns an error with the
    /// exit code, unless that is 0.
    fn print(
        &self,
        file: &str,
        verifier: &Verifier,
        report: &impl Judgement,
    ) -> Result<(), Failure> {
        let file = (self.files.len() > 1).then_some(file);
        match (self.json, file) {
            (true, _) => print_json(&InFile { file, report, warnings: verifier.warnings() })?,
            (false, Some(file)) => print_line(format_args!("{file}: {report}")),
            (false, None) => print_line(report),
        }
        match report.exit_code() {
            0 => Ok(()),
            code => Err(Failure::verdict(code)),
        }
    }

    fn report_unchecked(&self, path: &Path, failure: &Failure) -> Result<(), Failure> {
        if self.json {
            return print_json(&Unchecked { file: &file::name(path), error: failure.to_string() });
        }
        print_notice(failure);
        Ok(())
    }

    /// Rejects flags that would be ignored, and a diagram that could not be written, before the
    /// check starts.
    fn validate(&self) -> Result<(), Failure> {
        use ModelName::{CasRegister, MultiRegister, Register};
        let is_object = matches!(self.model(), Subject::Object(_));
        let is_register =
            matches!(self.model(), Subject::Object(Register | CasRegister | MultiRegister));
        let is_bank = matches!(self.model(), Subject::Property(Property::Bank));
        let is_strict_set = matches!(self.model(), Subject::Property(Property::SetFull))
            && self.level == [Level::Linearizable];
        let rules = [
            (
                !self.isolation.is_empty() && !matches!(self.model(), Subject::Transactions(_)),
                "--isolation is for transactions; use --level for an object",
            ),
            (
                !self.level.is_empty() && !is_object && !is_strict_set,
                "--level is for objects, and for set-full if it is linearizable; use --isolation \
                 for transactions",
            ),
            (
                self.diagram.is_some() && !is_object,
                "--diagram is for objects; other histories cannot be drawn",
            ),
            (
                self.files.iter().filter(|path| file::is_standard_input(path)).count() > 1,
                "standard input can be read only once",
            ),
            (self.together && !is_object, "--together is for objects; others are checked together"),
            (self.initial.is_some() && !is_register, "--initial is for registers"),
            (
                (self.total.is_some() || self.negative_balances) && !is_bank,
                "--total and --negative-balances are for --model bank",
            ),
            (
                self.diagram.is_some() && (self.files.len() > 1 || self.level.len() > 1),
                "--diagram draws one history of one level",
            ),
            (
                self.diagram.iter().any(|file| !is_svg(file) && extension(file) != Some("html")),
                "the file name for --diagram must end in .html or .svg",
            ),
        ];
        match rules.into_iter().find(|(is_broken, _)| *is_broken) {
            Some((_, why)) => Err(Failure::new(why)),
            None => file::can_write_all([self.diagram.as_deref()]),
        }
    }

    /// Draws the history. If that fails, a verdict other than success still determines the exit
    /// code.
    fn draw(
        &self,
        name: &str,
        picture: &HistoryPicture,
        answer: Result<(), Failure>,
    ) -> Result<(), Failure> {
        let Some(file) = &self.diagram else {
            return answer;
        };
        let written =
            file::write(file, if is_svg(file) { picture.svg(name) } else { picture.page(name) });
        if let (Err(_), Err(failure)) = (&answer, &written) {
            print_notice(failure);
        }
        answer.and(written)
    }
}

/// Returns the result that decides the exit code: a violation, or else the first error.
fn worse(first: Result<(), Failure>, second: Result<(), Failure>) -> Result<(), Failure> {
    match (&first, &second) {
        (Err(failure), _) if failure.code == VIOLATION => first,
        (_, Err(failure)) if failure.code == VIOLATION => second,
        _ => first.and(second),
    }
}

fn extension(file: &Path) -> Option<&str> {
    file.extension()?.to_str()
}

fn is_svg(file: &Path) -> bool {
    extension(file) == Some("svg")
}

/// The kind of system that the history was recorded from.
#[derive(Clone, Copy)]
enum Subject {
    Object(ModelName),
    Transactions(Workload),
    Property(Property),
}

fn parse_subject(name: &str) -> Result<Subject, String> {
    if let Some(workload) = Workload::ALL.into_iter().find(|workload| workload.name() == name) {
        return Ok(Subject::Transactions(workload));
    }
    if let Some(property) = Property::ALL.into_iter().find(|property| property.name() == name) {
        return Ok(Subject::Property(property));
    }
    let transactions = Workload::ALL.map(Workload::name).join(", ");
    let properties = Property::ALL.map(Property::name).join(", ");
    name.parse().map(Subject::Object).map_err(|error| {
        format!("{error}; for transactions: {transactions}; for properties: {properties}")
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Program {
        #[command(flatten)]
        verify: Verify,
    }

    fn rejection(flags: &str) -> Option<String> {
        let words = ["verify", "-", "--model"].into_iter().chain(flags.split(' '));
        let program = Program::try_parse_from(words).expect("the flags are known");
        program.verify.validate().err().map(|failure| failure.to_string())
    }

    #[test]
    fn flags_that_would_be_ignored_are_rejected() {
        for (flags, why) in [
            ("list-append --level causal", "--level is for objects"),
            ("set-full --level causal", "--level is for objects"),
            ("list-append --diagram x.html", "--diagram is for objects"),
            ("rw-register --together", "--together is for objects"),
            ("register --isolation serializable", "--isolation is for transactions"),
            ("queue --initial 0", "--initial is for registers"),
            ("register --total 100", "are for --model bank"),
            ("register --level causal,pram --diagram x.svg", "one history of one level"),
            ("register --diagram x.foo", "must end in .html or .svg"),
            ("register --diagram /there/is/no/such/x.svg", "there is no directory"),
        ] {
            let rejection = rejection(flags);
            assert!(rejection.as_ref().is_some_and(|text| text.contains(why)), "{rejection:?}");
        }
        for flags in [
            "register --level causal --diagram x.svg",
            "list-append --isolation PL-3,read-atomic",
            "kv --together",
            "bank --total 100 --negative-balances",
            "set-full --level linearizable",
            "cas-register --initial -1",
        ] {
            assert_eq!(rejection(flags), None);
        }
    }

    #[test]
    fn a_violation_decides_the_exit_code() {
        let code = |codes: &[u8]| {
            let results = codes.iter().map(|&code| match code {
                0 => Ok(()),
                code => Err(Failure::verdict(code)),
            });
            results.fold(Ok(()), worse).map_or_else(|failure| failure.code, |()| 0)
        };
        assert_eq!([code(&[0, 0]), code(&[0, 2]), code(&[2, 1, 0]), code(&[1, 2])], [0, 2, 1, 1]);
    }
}
