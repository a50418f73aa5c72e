//! Reads, replays and writes the text of stories.

use std::fmt::{self, Display, Write};
use std::path::Path;

use super::command::{
    abbreviation_notice, jump_size, node_and_rest, read, request, show, split_word,
};
use super::names::{NodeNames, is_names, read_names};
use super::stage::{Stage, StepError};
use super::step::Step;
use crate::any::AnySubject;
use crate::trace::Trace;

/// The first command of a story, which names its subject.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoryHeader {
    /// The subject's name.
    pub subject: String,
    /// The number of nodes.
    pub nodes: usize,
    /// Whether every node flushes after every command.
    pub auto_flush: bool,
    /// The variant of the subject, as names and values: `mutant=early-vote`, `proposals=2`. A stage
    /// uses the subject that it is given; these values are for the caller that chooses the subject.
    pub variant: Vec<(String, String)>,
}

impl Display for StoryHeader {
    /// Writes the command.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "nodes {} {}", self.subject, self.nodes)?;
        f.write_str(if self.auto_flush { " auto-flush" } else { "" })?;
        self.variant.iter().try_for_each(|(name, value)| write!(f, " {name}={value}"))
    }
}

/// An error in a story, with its line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoryError {
    /// The line, counted from 1; 0 for the story as a whole.
    pub line: usize,
    /// The error, in a sentence or two.
    pub what: String,
}

impl Display for StoryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.what)
    }
}

impl std::error::Error for StoryError {}

/// Reads the first command of a story, so that the caller can choose the subject.
///
/// # Errors
/// Returns an error if the first command is not `nodes <protocol> <count> [auto-flush]
/// [<name>=<value> ...]`.
pub fn header(text: &str) -> Result<StoryHeader, StoryError> {
    let commands = text.lines().enumerate().filter(|(_, line)| !is_comment(line));
    let (at, line) = commands.into_iter().next().ok_or_else(|| StoryError {
        line: 0,
        what: "A story begins with `nodes <protocol> <count>`.".to_string(),
    })?;
    let words: Vec<&str> = line.split_whitespace().collect();
    let wrong = || StoryError {
        line: at + 1,
        what: format!(
            "A story begins with `nodes <protocol> <count> [auto-flush] [<name>=<value> ...]`, \
             not `{line}`."
        ),
    };
    // The name of the subject may have several words, as in `nodes two phase commit 3`.
    let name = words.iter().skip(2).take_while(|word| word.parse::<usize>().is_err()).count() + 1;
    let (subject, count, rest) = match words.split_at_checked(1 + name) {
        Some((["nodes", subject @ ..], [count, rest @ ..])) => (subject.join(" "), count, rest),
        _ => return Err(wrong()),
    };
    let (auto_flush, rest) = match rest {
        ["auto-flush", rest @ ..] => (true, rest),
        rest => (false, rest),
    };
    let pair = |word: &&str| {
        let (name, value) = word.split_once('=')?;
        Some((name.to_string(), value.to_string()))
    };
    let variant = rest.iter().map(pair).collect::<Option<_>>().ok_or_else(wrong)?;
    // The caller that chooses the subject checks whether the subject supports this number.
    let nodes = count.parse().map_err(|_| wrong())?;
    Ok(StoryHeader { subject, nodes, auto_flush, variant })
}

/// Returns the story with another first command.
pub fn with_header(text: &str, header: &StoryHeader) -> String {
    let mut is_replaced = false;
    let lines = text.lines().map(|line| match is_replaced || is_comment(line) {
        true => line.to_string() + "\n",
        false => {
            is_replaced = true;
            format!("{header}\n")
        }
    });
    lines.collect()
}

/// Replays a story: performs its commands, and returns its text with their current effects.
///
/// A story can make any request of a [form](super::request_forms) that its subject accepts. With
/// `draw <seed> <numbers>`, it gets exactly those that the run of this seed draws for them.
///
/// A story consists of blocks. Each block has commands, one per line, a line `---`, the effects of
/// the commands, one per line, and an empty line. Lines that begin with `#` are comments.
///
/// # Errors
/// Returns an error if a command is unknown or impossible; the error lists what is possible.
pub fn replay(subject: &AnySubject, text: &str) -> Result<String, StoryError> {
    let mut script = Script::new(subject, text)?;
    let mut replayed = String::new();
    let mut commands_since_effects = false;
    let mut in_effects = false;
    for (at, line) in text.lines().enumerate() {
        if in_effects && !line.trim().is_empty() {
            continue;
        }
        if line.trim() == "---" {
            script.close_block(&mut replayed);
            (in_effects, commands_since_effects) = (true, false);
            continue;
        }
        in_effects = false;
        replayed.push_str(line.trim_end());
        replayed.push('\n');
        if !is_comment(line) {
            script.perform_line(at + 1, line)?;
            commands_since_effects = true;
        }
    }
    if commands_since_effects {
        script.close_block(&mut replayed);
    }
    Ok(replayed)
}

/// Performs a story; returns the resulting stage, and the violation if there was one.
///
/// # Errors
/// Returns the same errors as [`replay`].
pub fn perform<'a>(
    subject: &'a AnySubject,
    text: &str,
) -> Result<(Stage<'a>, Option<StepError>), StoryError> {
    follow(subject, text, &mut |_| {})
}

/// Does the same as [`perform`], and calls `each` with the stage after each command.
///
/// # Errors
/// Returns the same errors as [`replay`].
pub fn follow<'a>(
    subject: &'a AnySubject,
    text: &str,
    each: &mut dyn FnMut(&Stage<'a>),
) -> Result<(Stage<'a>, Option<StepError>), StoryError> {
    let mut script = Script::new(subject, text)?;
    let names = follow_script(&mut script, text, each)?;
    let empty = || StoryError { line: 0, what: "The story is empty.".to_string() };
    let mut stage = script.stage.ok_or_else(empty)?;
    stage.names = names;
    Ok((stage, script.error))
}

/// Returns a notice for each command that is possible, but probably not meant: a request that its
/// node ignores, a delivery out of order where the protocol assumes FIFO links, or a name that ends
/// inside a word.
///
/// # Errors
/// Returns the same errors as [`replay`].
pub fn notices(subject: &AnySubject, text: &str) -> Result<Vec<String>, StoryError> {
    let mut script = Script { notices: Some(Vec::new()), ..Script::new(subject, text)? };
    follow_script(&mut script, text, &mut |_| {})?;
    Ok(script.notices.unwrap_or_default())
}

/// Performs the commands of a story with their narration; returns the names of its nodes.
fn follow_script<'a>(
    script: &mut Script<'a>,
    text: &str,
    each: &mut dyn FnMut(&Stage<'a>),
) -> Result<Vec<String>, StoryError> {
    let mut in_effects = false;
    let mut names = Vec::new();
    for (at, line) in text.lines().enumerate() {
        in_effects = line.trim() == "---" || in_effects && !line.trim().is_empty();
        if is_names(line) {
            names = read_names(line, script.subject.nodes())
                .map_err(|what| StoryError { line: at + 1, what })?;
        } else if !in_effects && is_comment(line) {
            script.read_comment(line);
        } else if !in_effects {
            script.perform_line(at + 1, line)?;
            script.stage.iter().for_each(&mut *each);
        }
    }
    // A last comment concludes the story.
    script.narrate(script.stage.as_ref().map_or(0, Stage::events));
    Ok(names)
}

/// Returns the trace of a story.
///
/// # Errors
/// Returns the same errors as [`replay`].
pub fn trace(subject: &AnySubject, text: &str) -> Result<Trace, StoryError> {
    perform(subject, text).map(|(stage, _)| stage.trace())
}

/// Checks that the effects written in a story are the current effects of its commands.
///
/// # Errors
/// Returns the same errors as [`replay`], and an error for the first line that differs.
pub fn check(subject: &AnySubject, text: &str) -> Result<(), StoryError> {
    difference(text, &replay(subject, text)?).map_or(Ok(()), Err)
}

/// Returns the first line in which a story differs from `now`, the text that [`replay`] returns for
/// it.
pub fn difference(text: &str, now: &str) -> Option<StoryError> {
    let mut expected = text.lines().map(str::trim_end);
    let mut actual = now.lines();
    let mut line = 0;
    loop {
        line += 1;
        let (expected, actual) = match (expected.next(), actual.next()) {
            (None, None) => return None,
            pair => (pair.0.unwrap_or("(nothing)"), pair.1.unwrap_or("(nothing)")),
        };
        if expected != actual {
            let what = format!("The story expects `{expected}`, but the replay gives `{actual}`.");
            return Some(StoryError { line, what });
        }
    }
}

/// Checks the story in a file, for tests. With `SYNOD_BLESS=1` in the environment, it rewrites the
/// file with the current effects of the commands.
///
/// # Panics
/// Panics if the file cannot be read or written, or if the story differs from its replay.
pub fn golden(subject: &AnySubject, file: impl AsRef<Path>) {
    let file = file.as_ref();
    let text = std::fs::read_to_string(file)
        .unwrap_or_else(|error| panic!("{} cannot be read: {error}", file.display()));
    if std::env::var_os("SYNOD_BLESS").is_some_and(|value| value == "1") {
        let now = replay(subject, &text).unwrap_or_else(|e| panic!("{}: {e}", file.display()));
        std::fs::write(file, now)
            .unwrap_or_else(|error| panic!("{} cannot be written: {error}", file.display()));
    } else if let Err(error) = check(subject, &text) {
        panic!("{}: {error} (set SYNOD_BLESS=1 to update the story)", file.display());
    }
}

fn is_comment(line: &str) -> bool {
    line.trim().is_empty() || line.trim_start().starts_with('#')
}

/// A story that is being replayed.
struct Script<'a> {
    subject: &'a AnySubject,
    header: StoryHeader,
    /// `None` before the command `nodes`.
    stage: Option<Stage<'a>>,
    /// The effects of the current block so far.
    effects: Vec<String>,
    /// The seeds and numbers of random requests that the story may name.
    drawn: Vec<(u64, u64)>,
    /// The number of requests so far.
    requests: u64,
    /// The violation, if any.
    error: Option<StepError>,
    /// The last comment, as narration of the next command.
    comment: String,
    names: NodeNames,
    /// The notices so far, if the caller wants them.
    notices: Option<Vec<String>>,
}

impl<'a> Script<'a> {
    /// Creates the replay of a story, before its first command.
    fn new(subject: &'a AnySubject, text: &str) -> Result<Self, StoryError> {
        let header = header(text)?;
        if header.subject != subject.name() || header.nodes != subject.nodes() {
            let (name, nodes) = (subject.name(), subject.nodes());
            let what = format!("This is not a story of {nodes} nodes of {name}.");
            return Err(StoryError { line: 1, what });
        }
        Ok(Script {
            subject,
            header,
            stage: None,
            effects: Vec::new(),
            drawn: Vec::new(),
            requests: 0,
            error: None,
            comment: String::new(),
            names: NodeNames::of(subject, text),
            notices: None,
        })
    }

    fn close_block(&mut self, text: &mut String) {
        text.push_str("---\n");
        if self.effects.is_empty() {
            text.push_str("ok\n");
        }
        for line in self.effects.drain(..) {
            text.push_str(&line);
            text.push('\n');
        }
    }

    /// Adds a line to the comment before the next command. An empty line between two comments
    /// begins a new paragraph.
    fn read_comment(&mut self, line: &str) {
        let text = line.trim().trim_start_matches('#').trim();
        if text.is_empty() && !self.comment.is_empty() {
            self.comment.truncate(self.comment.trim_end().len());
            self.comment.push('\n');
        } else if !text.is_empty() {
            self.comment.push_str(text);
            self.comment.push(' ');
        }
    }

    /// Makes the last comment the narration of the events from this index on.
    fn narrate(&mut self, event: usize) {
        let comment = std::mem::take(&mut self.comment);
        if let Some(stage) = self.stage.as_mut().filter(|_| !comment.trim().is_empty()) {
            stage.narrate(event, comment.trim().to_string());
        }
    }

    fn perform_line(&mut self, number: usize, line: &str) -> Result<(), StoryError> {
        self.perform_command(number, line.trim()).map_err(|what| StoryError { line: number, what })
    }

    fn perform_command(&mut self, number: usize, line: &str) -> Result<(), String> {
        if let Some(events) = self.stage.as_ref().map(Stage::events) {
            self.narrate(events);
        }
        let Some(stage) = &mut self.stage else {
            return self.start_stage();
        };
        let (command, rest) = split_word(line);
        let rest = &self.names.replace_operands(command, rest)?;
        if command == "show" {
            let shown = show(stage, rest)?;
            self.effects.extend(shown.lines().map(str::to_string));
            return Ok(());
        }
        if command == "jump" || command == "drift" {
            let (node, text) = node_and_rest(rest)?;
            return stage.disturb_clocks(node, line, |clocks| match command {
                "drift" => clocks.set_drift(text),
                _ => clocks.jump(text.starts_with('-'), jump_size(text)?),
            });
        }
        if command == "draw" {
            self.drawn.extend(numbers(rest)?);
            return Ok(());
        }
        self.requests += u64::from(command == "request");
        let read_step = |rest: &str| match command {
            "request" => {
                let (node, text) = node_and_rest(rest)?;
                let fresh = FRESH_NUMBERS + self.requests;
                let request = request(self.subject, &self.drawn, node, text, fresh)?;
                Ok(Step::Request { node, request })
            }
            _ => read(stage, command, rest),
        };
        // A name in a request or a message can also be a value, so the text is tried as it is.
        let step = read_step(rest).or_else(|why| match self.names.replace_all(rest) {
            numbered if numbered == *rest => Err(why),
            numbered => read_step(&numbered).map_err(|_| why),
        })?;
        if let Some(notices) = &mut self.notices {
            let abbreviation = abbreviation_notice(&format!("{command} {rest}"), &step);
            for notice in abbreviation.into_iter().chain(stage.notice(&step)) {
                notices.push(format!("line {number}: {notice}"));
            }
        }
        let result = stage.apply(&step);
        stage.check_choices().map_err(|why| format!("`{line}` cannot happen: {why}."))?;
        match result {
            Ok(lines) => self.effects.extend(lines),
            Err(StepError::Impossible(why)) => {
                return Err(format!("`{line}` cannot happen: {why}."));
            }
            Err(violation) => {
                self.effects.extend(stage.lines());
                self.effects.push(violation.to_string());
                self.error = Some(violation);
            }
        }
        Ok(())
    }

    fn start_stage(&mut self) -> Result<(), String> {
        match Stage::new(self.subject, self.header.auto_flush) {
            Ok((stage, lines)) => {
                self.stage = Some(stage);
                self.narrate(0);
                self.effects.extend(lines);
                Ok(())
            }
            Err(error) => Err(format!("The nodes cannot start: {error}.")),
        }
    }
}

/// Reads a seed and the numbers after it.
fn numbers(rest: &str) -> Result<Vec<(u64, u64)>, String> {
    let numbers: Result<Vec<u64>, _> = rest.split_whitespace().map(str::parse).collect();
    match numbers.as_deref() {
        Ok([seed, counts @ ..]) => Ok(counts.iter().map(|count| (*seed, *count)).collect()),
        _ => Err(format!("`draw` takes a seed and the numbers of requests, not `{rest}`.")),
    }
}

/// The requests of a story are numbered from here on, above the values of offered requests.
const FRESH_NUMBERS: u64 = 1000;

/// Returns the text of a story from its steps, such as those of a counterexample, ready to be
/// replayed and kept.
pub fn text(header: &StoryHeader, comment: &str, steps: &[Step]) -> String {
    let mut text: String = comment.lines().map(|line| format!("# {line}\n")).collect();
    let _ = writeln!(text, "{header}");
    for step in steps {
        let _ = writeln!(text, "{step}");
    }
    text
}
