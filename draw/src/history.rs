//! Recorded histories: operations as bars, one row per process.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use crate::colours;
use crate::history_arrows::{BarArrow, Outline, draw_arrow};
use crate::options::Options;
use crate::text::{columns, escape, length, shorten};

/// One operation of a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bar {
    /// The process that called it.
    pub process: String,
    /// When it was called, as a time or a position.
    pub start: u64,
    /// When it returned; `None` if it is indefinite, so it may take effect at any later time or
    /// never.
    pub end: Option<u64>,
    /// What was called and what it returned, in a short line.
    pub text: String,
    /// Whether it is part of the conflict that makes the history incorrect.
    pub conflict: bool,
    /// More text, which appears when the reader points at the bar.
    pub note: String,
}

const NAMES_AT: f64 = 16.0;
const ROW: f64 = 34.0;
/// The height of a row with room for arrows, and that of the line that explains one.
const TALL_ROW: f64 = 92.0;
const LINE: f64 = 18.0;
const HEIGHT: f64 = 22.0;
const TOP: f64 = 54.0;
/// The width of a letter of a name, and of a smaller one in a bar.
const LETTER: f64 = 7.3;
const SMALL_LETTER: f64 = 6.4;

/// The maximum number of distinct times with columns of full width (12,000 units). In a longer
/// history, columns are narrower.
const MAX_COLUMNS: usize = 400;
const COLUMN: f64 = 30.0;

/// A short history has wider columns, up to this total width.
const SCREEN: f64 = 960.0;

/// Returns a history as one SVG element. Successive times have equal distances, because only their
/// order decides whether a history is linearizable (Herlihy and Wing 1990). A process has more than
/// one row if it has called another operation after an indefinite one. The bar of an indefinite
/// operation is open on the right; those in conflict have a thick coloured border.
pub fn history(title: &str, bars: &[Bar], options: &Options) -> String {
    history_with_arrows(title, bars, &[], options)
}

/// Returns a [`history`] with numbered arrows between its bars, and their explanations.
///
/// # Panics
/// Panics if an arrow names no bar.
pub fn history_with_arrows(
    title: &str,
    bars: &[Bar],
    arrows: &[BarArrow],
    options: &Options,
) -> String {
    let rows = rows(bars);
    let pitch = if arrows.is_empty() { ROW } else { TALL_ROW };
    let top = |row: usize| TOP + (pitch - ROW) / 2.0 + row as f64 * pitch;
    let names = bars.iter().map(|bar| columns(&bar.process).min(24)).max().unwrap_or(0);
    let left = NAMES_AT + names as f64 * LETTER + 18.0;
    let times = TimeAxis::of(bars, left);
    let count = rows.iter().map(|row| row.1 + 1).max().unwrap_or(1);
    let longest = arrows.iter().map(|arrow| columns(&arrow.text)).max().unwrap_or(0);
    let width = (times.right + 40.0).max(520.0).max(56.0 + longest as f64 * SMALL_LETTER);
    let bottom = TOP + count as f64 * pitch;
    let height = bottom + arrows.len() as f64 * LINE + 44.0;
    let mut out = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"history\" role=\"img\" \
         viewBox=\"0 0 {w} {h}\" width=\"{w}\" height=\"{h}\">\
         <title>{title}</title>{style}{own}\n<rect class=\"background\" width=\"{w}\" \
         height=\"{h}\"/>\n<text class=\"title\" x=\"16\" y=\"28\">{title}</text>\n",
        w = length(width),
        h = length(height),
        title = escape(title),
        style = colours::style(options, ".history"),
        own = bar_style(options, !arrows.is_empty()),
    );
    let mut named: BTreeSet<&str> = BTreeSet::new();
    for (bar, &(_, row)) in bars.iter().zip(&rows) {
        if named.insert(&bar.process) {
            let (y, x) = (length(top(row) + HEIGHT / 2.0 + 4.0), NAMES_AT);
            let name = escape(&shorten(&bar.process, 24));
            let rule = length(top(row) - (pitch - HEIGHT) / 2.0);
            let _ = writeln!(
                out,
                "<path class=\"rule\" d=\"M16 {rule}H{}\"/>\
                 <text class=\"bold\" x=\"{x}\" y=\"{y}\">{name}</text>",
                length(width - 16.0)
            );
        }
    }
    let mut outlines = Vec::new();
    for (number, (bar, &(_, row))) in bars.iter().zip(&rows).enumerate() {
        let left = times.x(bar.start);
        let right = bar.end.map_or(width - 16.0, |end| times.x(end)).max(left + 4.0);
        outlines.push(Outline { left, right, top: top(row), bottom: top(row) + HEIGHT });
        out.push_str(&draw_bar(number, bar, outlines[number]));
    }
    out.push_str(&draw_arrows(arrows, &outlines, bottom));
    out.push_str(&legend(bars, height - 18.0));
    out.push_str("</svg>\n");
    out
}

fn bar_style(options: &Options, has_arrows: bool) -> String {
    let rules = |colours: &colours::Colours| {
        let mut rules = format!(
            ".history .bar{{fill:{};stroke:{}}}.history .conflict{{stroke:{};stroke-width:2.5}}\
             .history .open{{stroke-dasharray:4 3}}",
            colours.band, colours.message, colours.error
        );
        if has_arrows {
            let _ = write!(
                rules,
                ".history .constraint{{fill:none;stroke:{0};stroke-width:1.5}}\
                 .history .tip{{fill:{0};stroke:none}}",
                colours.error
            );
        }
        rules
    };
    let (light, dark) = (rules(&colours::LIGHT), rules(&colours::DARK));
    match options.theme {
        crate::Theme::Light => format!("<style>{light}</style>"),
        crate::Theme::Dark => format!("<style>{dark}</style>"),
        crate::Theme::Auto => {
            format!("<style>{light}@media (prefers-color-scheme:dark){{{dark}}}</style>")
        }
    }
}

/// Draws the arrows, and their explanations below `bottom`.
fn draw_arrows(arrows: &[BarArrow], outlines: &[Outline], bottom: f64) -> String {
    let mut out = String::new();
    for (number, arrow) in (1..).zip(arrows) {
        out.push_str(&draw_arrow(number, outlines[arrow.from], outlines[arrow.to]));
        let (y, text) = (length(bottom + number as f64 * LINE), escape(&arrow.text));
        let _ = writeln!(out, "<text class=\"small\" x=\"16\" y=\"{y}\">{number}. {text}</text>");
    }
    out
}

fn draw_bar(number: usize, bar: &Bar, outline: Outline) -> String {
    let Outline { left: from, right: to, top, .. } = outline;
    let mut class = String::from("bar");
    if bar.conflict {
        class.push_str(" conflict");
    }
    if bar.end.is_none() {
        class.push_str(" open");
    }
    let (x, y, bottom) = (length(from), length(top), length(top + HEIGHT));
    let shape = match bar.end {
        Some(_) => format!("M{x} {y}H{to}V{bottom}H{x}Z", to = length(to)),
        None => format!("M{to} {y}H{x}V{bottom}H{to}", to = length(to)),
    };
    let limit = ((to - from - 10.0) / SMALL_LETTER).max(0.0) as usize;
    let text = if limit >= 2 { escape(&shorten_call(&bar.text, limit)) } else { String::new() };
    let end = bar.end.map_or("indefinite".to_string(), |end| end.to_string());
    let title = format!("{}: {} ({} to {end}) {}", bar.process, bar.text, bar.start, bar.note);
    format!(
        "<g data-operation=\"{number}\"><title>{title}</title><path class=\"{class}\" \
         d=\"{shape}\"/><text class=\"small\" x=\"{x}\" y=\"{y}\">{text}</text></g>\n",
        title = escape(title.trim()),
        x = length(from + 5.0),
        y = length(top + HEIGHT / 2.0 + 4.0),
    )
}

/// Shortens the text of an operation to this many columns. The call is shortened before the result,
/// because readers look for the result.
fn shorten_call(text: &str, limit: usize) -> String {
    let Some((call, result)) = text.split_once(" returned ").filter(|_| columns(text) > limit)
    else {
        return shorten(text, limit);
    };
    let result = format!("→ {result}");
    match limit.checked_sub(columns(&result) + 1) {
        Some(room) if room >= 1 => format!("{} {result}", shorten(call, room)),
        _ => shorten(&result, limit),
    }
}

fn legend(bars: &[Bar], y: f64) -> String {
    let mut entries = vec![("bar", "operation, from call to return")];
    if bars.iter().any(|bar| bar.end.is_none()) {
        entries.push(("bar open", "indefinite operation"));
    }
    if bars.iter().any(|bar| bar.conflict) {
        entries.push(("bar conflict", "in conflict"));
    }
    let mut out = String::from("<g class=\"legend\">");
    let mut x = 16.0;
    for (class, label) in entries {
        let (at, top, baseline, label_at) =
            (length(x), length(y - 11.0), length(y), length(x + 30.0));
        let _ = write!(
            out,
            "<path class=\"{class}\" d=\"M{at} {top}h22v14h-22Z\"/>\
             <text class=\"muted small\" x=\"{label_at}\" y=\"{baseline}\">{label}</text>"
        );
        x += 56.0 + label.len() as f64 * LETTER * 0.88;
    }
    out.push_str("</g>\n");
    out
}

/// Returns the names of all processes, shorter names first, so that 10 follows 9.
pub(crate) fn processes(bars: &[Bar]) -> Vec<&str> {
    let mut processes: Vec<&str> = bars.iter().map(|bar| bar.process.as_str()).collect();
    processes.sort_unstable_by_key(|name| (name.len(), *name));
    processes.dedup();
    processes
}

/// Returns the index of the process and the row of each bar. Of the rows of its process, a bar gets
/// the first free one.
fn rows(bars: &[Bar]) -> Vec<(usize, usize)> {
    let processes = processes(bars);
    let mut order: Vec<usize> = (0..bars.len()).collect();
    order.sort_by_key(|&bar| bars[bar].start);
    let mut levels: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    let mut placed = vec![(0, 0); bars.len()];
    for index in order {
        let bar = &bars[index];
        let key = (bar.process.len(), bar.process.as_str());
        let process = processes.partition_point(|name| (name.len(), *name) < key);
        let busy = levels.entry(&bar.process).or_default();
        let level = busy.iter().position(|until| *until <= bar.start).unwrap_or_else(|| {
            busy.push(0);
            busy.len() - 1
        });
        busy[level] = bar.end.unwrap_or(u64::MAX);
        placed[index] = (process, level);
    }
    let mut first = 0;
    let mut begins = Vec::new();
    for name in &processes {
        begins.push(first);
        first += levels[name].len();
    }
    placed.into_iter().map(|(process, level)| (process, begins[process] + level)).collect()
}

/// The positions of times.
struct TimeAxis {
    times: Vec<u64>,
    left: f64,
    right: f64,
    column: f64,
}

impl TimeAxis {
    /// Columns are as wide as the longest text, if the history then fits into `SCREEN`.
    fn of(bars: &[Bar], left: f64) -> TimeAxis {
        let mut times: Vec<u64> =
            bars.iter().flat_map(|bar| [Some(bar.start), bar.end]).flatten().collect();
        times.sort_unstable();
        times.dedup();
        let text = bars.iter().map(|bar| columns(&bar.text)).max().unwrap_or(0) as f64 * LETTER;
        let count = times.len().max(1) as f64;
        let column = (text + 14.0).min(SCREEN / count).max(COLUMN);
        let column = column.min(MAX_COLUMNS as f64 * COLUMN / count);
        let right = left + times.len().saturating_sub(1) as f64 * column;
        TimeAxis { times, left, right, column }
    }

    fn x(&self, at: u64) -> f64 {
        self.left + self.times.partition_point(|time| *time < at) as f64 * self.column
    }
}

#[cfg(test)]
mod tests {
    use super::shorten_call;

    #[test]
    fn the_call_is_shortened_before_the_result() {
        let short = |limit| shorten_call("dequeue returned 17", limit);
        let expected = [
            (19, "dequeue returned 17"),
            (18, "dequeue → 17"),
            (12, "dequeue → 17"),
            (9, "deq… → 17"),
            (5, "→ 17"),
            (4, "→ 17"),
            (3, "→ …"),
        ];
        for (limit, text) in expected {
            assert_eq!(short(limit), text, "{limit}");
        }
        assert_eq!(shorten_call("write 17", 5), "writ…");
    }
}
