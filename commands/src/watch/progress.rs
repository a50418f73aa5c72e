//! The line that shows how far a long command is.

use std::fmt::Arguments;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::print::visible;

/// The number of updates of the line in a second, at most.
const UPDATES_PER_SECOND: u8 = 5;

/// A progress line on a terminal. Prints nothing elsewhere.
pub struct ProgressLine(ProgressBar);

impl ProgressLine {
    /// Returns an empty line.
    pub fn new() -> ProgressLine {
        let style = ProgressStyle::with_template("{wide_msg}").expect("The template is valid.");
        let target = ProgressDrawTarget::stderr_with_hz(UPDATES_PER_SECOND);
        ProgressLine(ProgressBar::with_draw_target(None, target).with_style(style))
    }

    /// Updates the line. A text that is wider than the terminal is cut.
    pub fn show(&mut self, text: Arguments<'_>) {
        if !self.0.is_hidden() {
            self.0.set_message(format!("{} (Ctrl-C stops)", visible(text)));
        }
    }

    /// Removes the line for good.
    pub fn clear(&mut self) {
        self.0.finish_and_clear();
    }
}

impl Default for ProgressLine {
    fn default() -> ProgressLine {
        ProgressLine::new()
    }
}
