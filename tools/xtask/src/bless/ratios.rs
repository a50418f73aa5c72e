//! Reads the speed ratios from the summary table of the page on performance.

use anyhow::{Context, Result, bail, ensure};

/// The first line of the table.
const HEADER: &str = "| system | baseline | workload | ratio | rounds |";

const FORM_OF_ROUNDS: &str = "the rounds must be whole numbers, as in `3` or `3 of 5 s`";

/// A row of the table.
#[derive(Debug, PartialEq)]
pub struct Comparison {
    pub system: String,
    pub baseline: String,
    pub ratios: Vec<Ratio>,
    pub rounds: u32,
    /// How long a round measures each rate, or `None` if it does a fixed amount of work.
    pub seconds: Option<u32>,
}

/// Synod's speed divided by the baseline's, for one kind of operation.
#[derive(Debug, PartialEq)]
pub struct Ratio {
    /// Its words in the table, such as `puts 4.1`.
    pub label: String,
    /// A finite number above 0.
    pub value: f64,
}

/// Returns the rows of the summary table. Fails if there is none, or if one cannot be read whole.
pub fn parse(page: &str) -> Result<Vec<Comparison>> {
    let table = page.lines().skip_while(|line| line.trim() != HEADER);
    let mut comparisons = Vec::new();
    for row in table.skip(2).take_while(|line| line.starts_with('|')) {
        comparisons.push(parse_row(row).with_context(|| format!("cannot read the row {row}"))?);
    }
    ensure!(!comparisons.is_empty(), "there is no table that begins with {HEADER}");
    Ok(comparisons)
}

fn parse_row(row: &str) -> Result<Comparison> {
    let cells = Vec::from_iter(row.trim().trim_matches('|').split('|').map(without_markup));
    let [system, baseline, _workload, ratios, rounds] = cells.as_slice() else {
        bail!("it needs the five cells of the header");
    };
    let (rounds, seconds) = match rounds.strip_suffix(" s").and_then(|it| it.split_once(" of ")) {
        Some((rounds, seconds)) => (rounds, Some(seconds.parse().context(FORM_OF_ROUNDS)?)),
        None => (rounds.as_str(), None),
    };
    Ok(Comparison {
        system: system.clone(),
        baseline: baseline.clone(),
        ratios: parse_ratios(ratios)?,
        rounds: rounds.parse().context(FORM_OF_ROUNDS)?,
        seconds,
    })
}

/// Reads a cell such as `puts 4.1, gets 4.8`. A part without digits is a remark on the one before.
fn parse_ratios(cell: &str) -> Result<Vec<Ratio>> {
    let mut ratios: Vec<Ratio> = Vec::new();
    for part in cell.split(", ").flat_map(|part| part.split("; ")) {
        let has_digits = part.contains(|c: char| c.is_ascii_digit());
        if !has_digits && let Some(previous) = ratios.last_mut() {
            previous.label += &format!(", {part}");
            continue;
        }
        let last_word = part.rsplit(' ').next().unwrap_or(part);
        let value = match last_word.parse::<f64>() {
            Ok(value) if value.is_finite() && value > 0.0 => value,
            _ => bail!("`{part}` must end with a ratio above 0, as `puts 4.1` does"),
        };
        ratios.push(Ratio { label: part.into(), value });
    }
    Ok(ratios)
}

/// Returns the text of a cell, without backticks and the targets of links.
fn without_markup(cell: &str) -> String {
    let link = regex_lite::Regex::new(r"\[([^\]]*)\]\([^)]*\)").expect("It is valid.");
    link.replace_all(cell.trim(), "$1").replace('`', "")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_cell(cell: &str) -> Result<Vec<Comparison>> {
        parse(&format!(
            "Text\n\n{HEADER}\n|---|\n| [A](a.md) | B 3.7 | C | {cell} | 3 of 2 s |\n\n| x |\n"
        ))
    }

    #[test]
    fn a_ratio_is_the_last_word_and_keeps_its_remark() {
        let ratios = [("64 clients 5.6", 5.6), ("SET 0.54, within the noise", 0.54)];
        let ratios = ratios.map(|(label, value)| Ratio { label: label.into(), value }).into();
        let row = Comparison {
            system: "A".into(),
            baseline: "B 3.7".into(),
            ratios,
            rounds: 3,
            seconds: Some(2),
        };
        assert_eq!(parse_cell("64 clients 5.6, `SET` 0.54, within the noise").unwrap(), [row]);
    }

    #[test]
    fn a_figure_that_cannot_be_read_is_refused_and_not_left_out() {
        for cell in ["", "fast", "puts 4.1, gets 0.5x", "puts 4,1", "puts 0", "puts inf", "1 | 2"] {
            assert!(parse_cell(cell).is_err(), "{cell}");
        }
        assert!(parse("# A page without the table\n").is_err());
    }
}
