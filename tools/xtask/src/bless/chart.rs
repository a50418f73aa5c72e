//! Draws the README's chart of speed ratios: a bar for each, to the left of 1 for a loss.
//!
//! The crate `draw` plots series over a linear axis, and needs the simulator to compile.

use anyhow::{Context, Result};

use super::ratios::{self, Comparison, Ratio};
use crate::measure::RELIABLE_ROUNDS;
use crate::workspace::{read, write};

const PAGE: &str = "docs/performance.md";
const CHART: &str = "docs/ratios.svg";

/// A shorter round can miss the checkpoints and compactions that its load causes.
const RELIABLE_SECONDS: u32 = 5;

// Lengths and positions, in pixels.
const WIDTH: usize = 960;
const MARGIN: usize = 16;
const BASELINE_COLUMN: usize = 116;
const ROWS_TOP: usize = 84;
const ROW_PADDING: usize = 4;
const BAR_HEIGHT: usize = 11;
const BAR_PITCH: usize = 14;
const FOOTER_HEIGHT: usize = 34;
/// The position of the ratio 1.
const PARITY: f64 = 710.0;
/// The length of the longest possible bar.
const REACH: f64 = 225.0;
const LABEL_GAP: f64 = 6.0;

const TITLE: &str = "Synod's speed divided by the baseline's, on two shared cores";

const STYLE: &str = "\
text{font:11.5px system-ui,-apple-system,'Segoe UI',Roboto,'DejaVu Sans',sans-serif;fill:#1b2027}
.title{font-size:15px;font-weight:600}.name{font-size:13px;font-weight:600}.muted{fill:#5c6672}
.stripe{fill:#f4f6f8}.tick{stroke:#dde2e8}.parity{stroke:#1b2027}
.win{fill:#2856c7;stroke:#2856c7}.loss{fill:#c75a14;stroke:#c75a14}.rough{fill-opacity:.3}";

/// Draws the chart again from the page.
pub fn update() -> Result<()> {
    write(CHART, &from_page()?)
}

fn from_page() -> Result<String> {
    let comparisons = ratios::parse(&read(PAGE)?).with_context(|| format!("in {PAGE}"))?;
    Ok(draw(&comparisons))
}

/// A logarithmic axis with 1 in its middle, so that a loss is as long as a win by the same factor.
struct Axis {
    /// The number of powers of two on each side of 1. It is at least 1.
    doublings: i32,
}

impl Axis {
    fn covering(comparisons: &[Comparison]) -> Axis {
        let ratios = comparisons.iter().flat_map(|comparison| &comparison.ratios);
        let widest = ratios.map(|ratio| ratio.value.log2().abs()).fold(1.0, f64::max);
        Axis { doublings: widest.ceil() as i32 }
    }

    fn position(&self, ratio: f64) -> f64 {
        (PARITY + REACH * ratio.log2() / f64::from(self.doublings)).round()
    }

    /// Returns a labelled vertical line at each power of two.
    fn draw(&self, bottom: usize) -> String {
        let mut svg = String::new();
        for exponent in -self.doublings..=self.doublings {
            let x = self.position(2f64.powi(exponent));
            let class = if exponent == 0 { "parity" } else { "tick" };
            let numerator = if exponent < 0 { "1/" } else { "" };
            let label = format!("{numerator}{}", 2f64.powi(exponent.abs()));
            svg += &format!("<path class=\"{class}\" d=\"M{x} {ROWS_TOP}V{bottom}\"/>\n");
            svg += &text("muted", "middle", x, ROWS_TOP - 8, &label);
        }
        svg
    }
}

fn draw(comparisons: &[Comparison]) -> String {
    let axis = Axis::covering(comparisons);
    let mut stripes = String::new();
    let mut rows = String::new();
    let mut top = ROWS_TOP;
    for (index, comparison) in comparisons.iter().enumerate() {
        let height = comparison.ratios.len() * BAR_PITCH + 2 * ROW_PADDING;
        if index % 2 == 0 {
            let size = format!("width=\"{WIDTH}\" height=\"{height}\"");
            stripes += &format!("<rect class=\"stripe\" y=\"{top}\" {size}/>\n");
        }
        let y = top + height / 2 + 4;
        rows += &text("name", "start", MARGIN as f64, y, &comparison.system);
        rows += &text("muted", "start", BASELINE_COLUMN as f64, y, &comparison.baseline);
        for (line, ratio) in comparison.ratios.iter().enumerate() {
            rows += &bar(&axis, ratio, is_rough(comparison), top + ROW_PADDING + line * BAR_PITCH);
        }
        top += height;
    }
    let mut captions = headings();
    if comparisons.iter().any(is_rough) {
        let note = format!(
            "A pale bar is rough: its rounds are shorter than {RELIABLE_SECONDS} s, \
             or fewer than {RELIABLE_ROUNDS}."
        );
        captions += &text("muted", "middle", PARITY, top + 22, &note);
    }
    let grid = axis.draw(top);
    let height = top + FOOTER_HEIGHT;
    let size = format!("width=\"{WIDTH}\" height=\"{height}\"");
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" \
         viewBox=\"0 0 {WIDTH} {height}\" {size}>\n\
         <title>{TITLE}</title>\n<style>\n{STYLE}\n</style>\n<rect {size} fill=\"#fff\"/>\n\
         {captions}{stripes}{grid}{rows}</svg>\n"
    )
}

fn is_rough(comparison: &Comparison) -> bool {
    comparison.rounds < RELIABLE_ROUNDS
        || comparison.seconds.is_some_and(|seconds| seconds < RELIABLE_SECONDS)
}

fn headings() -> String {
    [
        text("title", "start", MARGIN as f64, 28, TITLE),
        text("muted", "start", MARGIN as f64, ROWS_TOP - 8, "system"),
        text("muted", "start", BASELINE_COLUMN as f64, ROWS_TOP - 8, "baseline"),
        text("name", "middle", PARITY - REACH / 2.0, ROWS_TOP - 28, "Synod is slower"),
        text("name", "middle", PARITY + REACH / 2.0, ROWS_TOP - 28, "Synod is faster"),
    ]
    .concat()
}

/// Returns a bar, with its label on the empty side of the ratio 1.
fn bar(axis: &Axis, ratio: &Ratio, is_rough: bool, top: usize) -> String {
    let (outcome, anchor, label_x) = if ratio.value < 1.0 {
        ("loss", "start", PARITY + LABEL_GAP)
    } else {
        ("win", "end", PARITY - LABEL_GAP)
    };
    let shade = if is_rough { " rough" } else { "" };
    let end = axis.position(ratio.value);
    let outline = format!("M{PARITY} {}H{end}v{BAR_HEIGHT}H{PARITY}Z", top + 1);
    let label = text("label", anchor, label_x, top + BAR_HEIGHT, &ratio.label);
    format!("<path class=\"{outcome}{shade}\" d=\"{outline}\"/>\n{label}")
}

fn text(class: &str, anchor: &str, x: f64, y: usize, words: &str) -> String {
    let words = words.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    format!("<text class=\"{class}\" text-anchor=\"{anchor}\" x=\"{x}\" y=\"{y}\">{words}</text>\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chart_is_current() {
        let is_current = read(CHART).unwrap() == from_page().unwrap();
        assert!(is_current, "{CHART} differs from {PAGE}. Run: cargo xtask bless chart");
    }

    #[test]
    fn short_rounds_are_rough() {
        for (seconds, expected) in [(Some(4), true), (Some(5), false), (None, false)] {
            let row = Comparison {
                system: "A".into(),
                baseline: "B".into(),
                ratios: Vec::new(),
                rounds: 3,
                seconds,
            };
            assert_eq!(is_rough(&row), expected, "{seconds:?}");
        }
    }

    #[test]
    fn a_loss_mirrors_a_win_and_labels_stay_text() {
        let ratios = [4.0, 0.25].map(|value| Ratio { label: "a <b> & c".into(), value }).into();
        let svg = draw(&[Comparison {
            system: "A".into(),
            baseline: "B".into(),
            ratios,
            rounds: 2,
            seconds: None,
        }]);
        for (class, end) in [("win rough", PARITY + REACH), ("loss rough", PARITY - REACH)] {
            let bar = svg.lines().find(|line| line.contains(class)).unwrap();
            assert!(bar.contains(&format!("H{end}v")), "{bar}");
        }
        assert!(svg.contains(">a &lt;b&gt; &amp; c</text>"), "{svg}");
    }
}
