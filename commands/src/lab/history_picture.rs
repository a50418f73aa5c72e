//! The picture of a checked history, with the order or the cycle that proves its verdict.

use draw::{Bar, BarArrow, Options};
use histories::{Constraint, Drawing, Level, Report};

/// Operations as bars, and arrows between them.
pub struct HistoryPicture {
    drawing: Drawing,
    verdict: String,
    /// The level that the arrows refute.
    refuted: Option<Level>,
    arrows: Vec<BarArrow>,
}

impl HistoryPicture {
    pub fn of(report: &Report) -> HistoryPicture {
        let verdict = match &report.violation {
            Some(violation) => violation.facts.join(" "),
            None => report.verdict.to_string(),
        };
        HistoryPicture {
            drawing: report.drawing.clone(),
            verdict,
            refuted: None,
            arrows: Vec::new(),
        }
    }

    pub fn has_order(&self) -> bool {
        self.drawing.bars.iter().any(|bar| bar.order.is_some())
    }

    pub fn has_cycle(&self) -> bool {
        self.refuted.is_some()
    }

    /// Numbers the bars by the order that proves the level, if it has one. Returns it as lines.
    pub fn number_order(&mut self) -> Vec<String> {
        let mut bars = Vec::from_iter(&mut self.drawing.bars);
        bars.sort_by_key(|bar| bar.order);
        let mut lines = Vec::new();
        for bar in bars {
            let Some(place) = bar.order.map(|index| index + 1) else { continue };
            lines.push(format!("  {place}. {}: {}", bar.client(), bar.text));
            bar.text = format!("{place}. {}", bar.text);
        }
        lines
    }

    /// Marks the operations of a cycle, if all of them are drawn. Returns it as lines.
    pub fn add_cycle(&mut self, level: Level, cycle: &[Constraint]) -> Vec<String> {
        let bars = &mut self.drawing.bars;
        let index = |operation| bars.iter().position(|bar| bar.operation == operation);
        let name = |index: usize| format!("{}: {}", bars[index].client(), bars[index].text);
        let mut arrows = Vec::new();
        for Constraint { first, second, reason, .. } in cycle {
            let (Some(from), Some(to)) = (index(*first), index(*second)) else { return Vec::new() };
            arrows.push(BarArrow::new(
                from,
                to,
                format!("{} → {} ({reason})", name(from), name(to)),
            ));
        }
        if arrows.is_empty() {
            return Vec::new();
        }
        for (index, bar) in bars.iter_mut().enumerate() {
            bar.conflict = arrows.iter().any(|arrow| arrow.from == index);
        }
        let mut lines = vec!["Each of these must come before the next, in a cycle:".to_string()];
        lines.extend(arrows.iter().map(|arrow| format!("  {}", arrow.text)));
        let steps = Vec::from_iter(arrows.iter().map(|arrow| arrow.text.as_str())).join("; ");
        self.verdict = format!("Not {}. {} {steps}.", level.name(), lines[0]);
        self.refuted = Some(level);
        self.arrows = arrows;
        lines
    }

    pub fn svg(&self, name: &str) -> String {
        draw::history_with_arrows(
            &self.title(name),
            &self.bars(),
            &self.arrows,
            &Options::default(),
        )
    }

    /// Returns a page. Its caption has the cycle as text.
    pub fn page(&self, name: &str) -> String {
        draw::history_page(&self.title(name), &self.verdict, &self.bars(), &Options::default())
    }

    fn title(&self, name: &str) -> String {
        match (self.drawing.omitted, self.refuted) {
            (0, None) => name.to_owned(),
            (0, Some(level)) => format!("{name} is not {}", level.name()),
            (omitted, _) => format!("{name} ({omitted} more operations are not drawn)"),
        }
    }

    fn bars(&self) -> Vec<Bar> {
        let bar = |bar: &histories::Bar| Bar {
            process: format!("client {}", bar.client()),
            start: bar.called,
            end: bar.returned,
            text: bar.text.clone(),
            conflict: bar.conflict,
            note: format!("operation {}", bar.operation),
        };
        self.drawing.bars.iter().map(bar).collect()
    }
}
