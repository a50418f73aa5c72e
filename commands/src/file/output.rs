//! The files that a flag such as `--chart` or `--history` may replace: earlier output of its kind.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use super::{can_write, fail};
use crate::failure::Failure;

/// The number of bytes that show what a file is: 600 lines of comments before a story's header.
const BEGINNING: u64 = 64 << 10;

/// The bytes of a saved exploration after its first, which depends on the version of the format.
const CHECKPOINT_MAGIC: &[u8] = b"ynod\0ck";

/// A kind of file that commands write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Output {
    /// A chart or a diagram, in HTML or SVG, or the events of a diagram.
    Drawing,
    /// A history, in JSON lines.
    History,
    /// A plan or a failure of the simulator, in JSON.
    Plan,
    /// A story.
    Story,
    /// An exploration that can be resumed.
    Checkpoint,
}

impl Output {
    /// Checks the file of a flag, if it was given. Call this before the work begins.
    ///
    /// # Errors
    /// Fails if the file cannot be written, or if it has something other than output of this kind.
    pub fn check(self, file: Option<&Path>) -> Result<(), Failure> {
        let Some(file) = file else { return Ok(()) };
        can_write(file)?;
        check_replaceable(file, |beginning| self.describes(file, beginning), "Name another file")
    }

    fn describes(self, file: &Path, beginning: &[u8]) -> bool {
        let has_extension = |wanted| file.extension().is_some_and(|it| it == wanted);
        let text = String::from_utf8_lossy(beginning);
        let has_field = |name| text.starts_with('{') && text.contains(&format!("\"{name}\""));
        match self {
            Output::Drawing => {
                ["html", "svg", "shiviz"].into_iter().any(has_extension)
                    || text.starts_with('<')
                    || (has_field("clock") && has_field("events"))
            }
            Output::History => has_extension("jsonl") || has_field("process"),
            Output::Plan => has_field("seed") || has_field("conditions"),
            Output::Story => {
                has_extension("story") || text.lines().any(|line| line.starts_with("nodes "))
            }
            Output::Checkpoint => beginning[1..].starts_with(CHECKPOINT_MAGIC),
        }
    }
}

/// Checks a file whose name the command chooses, such as a page of a site. Earlier output has one
/// of `marks` near its beginning. Check all such files before the first is written.
///
/// # Errors
/// Fails if the file exists and has something else.
pub fn check_marked(file: &Path, marks: &[&str]) -> Result<(), Failure> {
    let has_mark = |beginning: &[u8]| {
        let text = String::from_utf8_lossy(beginning);
        marks.iter().any(|mark| text.contains(mark))
    };
    check_replaceable(file, has_mark, "Move it away, or write to another place")
}

fn check_replaceable(
    file: &Path,
    is_output: impl Fn(&[u8]) -> bool,
    advice: &str,
) -> Result<(), Failure> {
    // A pipe or a terminal loses nothing.
    if !file.is_file() {
        return Ok(());
    }
    let beginning = read_beginning(file).map_err(|error| fail(file, error))?;
    if beginning.trim_ascii().is_empty() || is_output(&beginning) {
        return Ok(());
    }
    Err(fail(file, format_args!("it exists, and is no earlier output of this kind. {advice}")))
}

/// Returns the first bytes of a file.
pub(super) fn read_beginning(file: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(file)?.take(BEGINNING).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_replaces_only_its_own() {
        let files = [
            (Output::Drawing, "<!doctype html>"),
            (Output::Drawing, r#"{"clock":"Nanoseconds","events":[]}"#),
            (Output::History, r#"{"process":0,"type":"invoke"}"#),
            (Output::Plan, r#"{ "seed": 1 }"#),
            (Output::Story, "# An election.\nnodes raft 3\n"),
            (Output::Checkpoint, "pynod\0ck"),
        ];
        let file = tempfile::NamedTempFile::new().unwrap();
        let replaces = |kind: Output, content: &str| {
            std::fs::write(&file, content).unwrap();
            kind.check(Some(file.path())).is_ok()
        };
        for (kind, _) in files {
            assert!(replaces(kind, ""));
            assert!(!replaces(kind, "0123456789abcdef"));
            assert!(!replaces(kind, r#"{"cluster":"c0ffee","nodes":3}"#));
            for (other, content) in files {
                assert_eq!(replaces(kind, content), kind == other, "{kind:?} over {other:?}");
            }
        }
    }
}
