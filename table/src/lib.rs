//! The tables that commands print: plain text without borders, one line for each row.
//!
//! A column has a minimum width, so that a table keeps its shape when it is printed again with
//! other figures. A longer cell widens the whole column.

use std::fmt::{self, Display};

use comfy_table::presets::NOTHING;
use comfy_table::{CellAlignment, ColumnConstraint, Width};
use unicode_width::UnicodeWidthStr;

/// A table with `N` columns. Its text has a line of titles, and ends with a line feed.
#[derive(Clone, Debug)]
pub struct Table<const N: usize> {
    columns: [Column; N],
    indent: u16,
    rows: Vec<Row>,
}

/// The title, minimum width and alignment of a column.
#[derive(Clone, Copy, Debug)]
pub struct Column {
    title: &'static str,
    width: u16,
    alignment: CellAlignment,
}

#[derive(Clone, Debug)]
struct Row {
    cells: Vec<String>,
    /// The text that takes the place of all cells after the first. It widens no column.
    remark: Option<String>,
}

impl Column {
    /// Returns a column of words, which are aligned on the left.
    pub const fn left(title: &'static str, width: u16) -> Column {
        Column { title, width, alignment: CellAlignment::Left }
    }

    /// Returns a column of figures, which are aligned on the right.
    pub const fn right(title: &'static str, width: u16) -> Column {
        Column { title, width, alignment: CellAlignment::Right }
    }
}

impl<const N: usize> Table<N> {
    /// Returns a table without rows.
    pub fn new(columns: [Column; N]) -> Table<N> {
        let cells = columns.iter().map(|column| column.title.to_string()).collect();
        Table { columns, indent: 0, rows: vec![Row { cells, remark: None }] }
    }

    /// Returns a table without rows whose lines begin with two spaces.
    pub fn indented(columns: [Column; N]) -> Table<N> {
        Table { indent: 2, ..Table::new(columns) }
    }

    /// Appends a row.
    pub fn push(&mut self, cells: [&dyn Display; N]) {
        self.rows.push(Row { cells: cells.map(one_line).into(), remark: None });
    }

    /// Appends a row that has a sentence after its first cell, which may be empty.
    pub fn push_remark(&mut self, first: &str, remark: impl Display) {
        self.rows.push(Row { cells: vec![one_line(&first)], remark: Some(one_line(&remark)) });
    }

    /// Returns the number of spaces before a column. Words need two to stand apart from a figure.
    fn gap(&self, index: usize) -> u16 {
        let Some(before) = index.checked_sub(1) else { return self.indent };
        match (self.columns[before].alignment, self.columns[index].alignment) {
            (CellAlignment::Right, CellAlignment::Left) => 2,
            _ => 1,
        }
    }
}

impl<const N: usize> Display for Table<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut table = comfy_table::Table::new();
        table.load_style(NOTHING).add_rows(self.rows.iter().map(|row| &row.cells));
        for (index, column) in table.column_iter_mut().enumerate() {
            let (Column { width, alignment, .. }, gap) = (self.columns[index], self.gap(index));
            column.set_padding((gap, 0));
            column.set_constraint(ColumnConstraint::LowerBoundary(Width::Fixed(gap + width)));
            column.set_cell_alignment(alignment);
        }
        let first = table.column_max_content_widths()[0].max(self.columns[0].width);
        let first = usize::from(first) + usize::from(self.indent);
        for (line, row) in table.lines().zip(&self.rows) {
            let line = line.trim_end();
            match &row.remark {
                None => writeln!(f, "{line}")?,
                Some(remark) => {
                    writeln!(
                        f,
                        "{line}{} {remark}",
                        " ".repeat(first.saturating_sub(line.width()))
                    )?;
                }
            }
        }
        Ok(())
    }
}

fn one_line(cell: &dyn Display) -> String {
    cell.to_string().replace(['\n', '\t'], " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLUMNS: [Column; 3] =
        [Column::left("member", 8), Column::right("keys", 6), Column::left("clients", 0)];

    fn lines(table: &Table<3>) -> Vec<String> {
        table.to_string().lines().map(String::from).collect()
    }

    #[test]
    fn short_cells_have_the_minimum_width() {
        let mut table = Table::indented(COLUMNS);
        table.push([&"n0", &12, &"a:1"]);
        table.push([&"n1", &"", &""]);
        assert_eq!(lines(&table), ["  member     keys  clients", "  n0           12  a:1", "  n1"]);
    }

    #[test]
    fn a_long_cell_widens_its_column_by_its_width_on_a_terminal() {
        let mut table = Table::new(COLUMNS);
        table.push([&"東京のノード", &1, &"a:1"]);
        table.push([&"Zu\u{308}rich", &12_345_678, &"b:2"]);
        let expected = [
            "member           keys  clients",
            "東京のノード        1  a:1",
            "Zu\u{308}rich       12345678  b:2",
        ];
        assert_eq!(lines(&table), expected);
    }

    #[test]
    fn a_remark_begins_at_the_second_column_and_every_row_takes_one_line() {
        let mut table = Table::new(COLUMNS);
        table.push_remark("東京", "does not respond");
        table.push([&"two\nlines", &1, &"a:1"]);
        table.push_remark("", "the disk is full");
        let expected = [
            "member      keys  clients",
            "東京      does not respond",
            "two lines      1  a:1",
            "          the disk is full",
        ];
        assert_eq!(lines(&table), expected);
    }
}
