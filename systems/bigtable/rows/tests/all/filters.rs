//! Filters, above all those that Google's emulator lacks.

use bigtable_rows::Filter::{self, *};
use bigtable_rows::{Cell, Code, Position, Read, Request, Row, RowSet, Scan, Selection, TimeRange};
use model::Random;

/// Returns a row from cells such as `AB2x`: family, qualifier, timestamp and value.
fn row(cells: &'static str) -> Row {
    let cells = cells.split(' ').map(|cell| Cell {
        family: cell[..1].into(),
        qualifier: cell[1..2].into(),
        timestamp: cell[2..3].parse().unwrap(),
        value: cell[3..].into(),
        label: None,
    });
    Row { key: "k".into(), cells: cells.collect() }
}

fn output(filter: &Filter, input: Row) -> String {
    let cells = filter.compile().unwrap().apply(input, 0).unwrap().cells;
    let show = |Cell { family, qualifier, timestamp, value, label }: &Cell| {
        let (qualifier, value) = (qualifier.escape_ascii(), value.escape_ascii());
        format!("{family}{qualifier}{timestamp}{value}{}", label.as_deref().unwrap_or(""))
    };
    Vec::from_iter(cells.iter().map(show)).join(" ")
}

#[test]
fn a_sink_bypasses_later_filters_as_in_googles_example() {
    let sunk = Chain(vec![Label("-foo".into()), Sink]);
    let both = Interleave(vec![PassAll, sunk]);
    let filter = Chain(vec![FamilyRegex("A".into()), both, QualifierRegex("B".into())]);
    assert_eq!(output(&filter, row("AA1w AB2x BB4z")), "AA1w-foo AB2x AB2x-foo");
}

#[test]
fn limits_count_duplicates_and_span_families() {
    let twice = |last| Chain(vec![Interleave(vec![PassAll, PassAll]), last]);
    for (filter, expected) in [
        (twice(CellsPerColumnLimit(3)), "Aa2x Aa2x Aa1y Ba1z Ba1z"),
        (twice(CellsPerRowOffset(3)), "Aa1y Ba1z Ba1z"),
        (CellsPerRowLimit(2), "Aa2x Aa1y"),
        (ValueBitmask("q".into()), "Aa1y"),
        (ValueBitmask("".into()), ""),
        (Filter::condition(Filter::family("B"), StripValue, BlockAll), "Aa2 Aa1 Ba1"),
        (Filter::condition(CellsPerRowOffset(3), PassAll, Filter::family("B")), "Ba1z"),
    ] {
        assert_eq!(output(&filter, row("Aa2x Aa1y Ba1z")), expected, "{filter:?}");
    }
}

#[test]
fn samples_have_their_probability_and_are_independent() {
    let count = |filter: Filter, seed| {
        let matcher = filter.compile().unwrap();
        let input = |key: u32| Row { key: key.to_string().into(), ..row("Aa1x") };
        let is_kept = |key: &u32| !matcher.apply(input(*key), seed).unwrap().cells.is_empty();
        Vec::from_iter((0..4_000).filter(is_kept))
    };
    let half = || RowSample(1 << 31);
    assert!((1_850..2_150).contains(&count(half(), 1).len()));
    assert!((880..1_120).contains(&count(Chain(vec![half(), half()]), 1).len()));
    assert_eq!(count(half(), 1), count(half(), 1));
    assert_ne!(count(half(), 1), count(half(), 2));
}

#[test]
fn filters_against_the_documentation_are_refused() {
    let nested = |depth| (0..depth).fold(StripValue, |inner, _| Chain(vec![inner]));
    assert!(nested(20).compile().is_ok());
    for filter in [
        nested(21),
        Chain(vec![Label("a".into()), Interleave(vec![Label("b".into())])]),
        Label("Upper".into()),
        Label("a".repeat(16).into()),
        Filter::condition(PassAll, Chain(vec![Sink]), PassAll),
        FamilyRegex("(?:a)".into()),
        CellsPerColumnLimit(0),
        ValueRegex("a".repeat(20_481).into()),
    ] {
        assert_eq!(filter.compile().map(drop).map_err(|it| it.code), Err(Code::InvalidArgument));
    }
}

#[test]
fn a_filter_cannot_multiply_cells_without_bound() {
    let doubling = Chain(vec![Interleave(vec![PassAll; 1_100]); 3]).compile().unwrap();
    assert_eq!(doubling.apply(row("Aa1x"), 0).unwrap_err().code, Code::FailedPrecondition);
}

fn random_filter(random: &mut Random, depth: u64) -> Filter {
    let kind = random.below(if depth == 0 { 14 } else { 24 });
    let mut nested = || random_filter(random, depth - 1);
    match kind {
        0 => Filter::family("A"),
        1 => Filter::column("B", b"a"),
        2 => QualifierRegex("b".into()),
        3 => CellsPerRowLimit(2),
        4 => CellsPerRowOffset(1),
        5 => CellsPerColumnLimit(1),
        6 => ValueRegex("x".into()),
        7 => Sink,
        8 => Filter::TimeRange(TimeRange::new(2, 3)),
        9 => CellsPerColumnLimit(2),
        10 => FamilyRegex("B|C".into()),
        11 => QualifierRegex("^b.*".into()),
        12 => StripValue,
        13 => RowSample(1 << 31),
        14..=19 => Chain(vec![nested(), nested()]),
        20..=22 => Interleave(vec![nested(), nested()]),
        _ => Filter::condition(nested(), nested(), nested()),
    }
}

#[test]
fn a_column_that_is_not_needed_does_not_change_the_output() {
    let (mut random, mut skipped) = (Random::new(1), 0);
    for _ in 0..3_000 {
        let filter = random_filter(&mut random, 3);
        let Ok(matcher) = filter.compile() else { continue };
        let whole = row("Aa2x Aa1y Ab1x Ba2y Ba1x Bb1y");
        let mut part = whole.clone();
        part.cells.retain(|cell| matcher.needs(&cell.family, &cell.qualifier));
        skipped += whole.cells.len() - part.cells.len();
        assert_eq!(output(&filter, part), output(&filter, whole), "{filter:?}");
    }
    assert!(skipped > 1_000);
}

/// Returns the cells of a row at which a selection arrives.
fn select(mut selection: Selection<'_>, whole: &Row) -> Row {
    for cells in whole.cells.chunk_by(|a, b| a.family == b.family) {
        let family = &cells[0].family;
        let mut next = selection.seek(family, &Position::column("".into()));
        for cell in cells {
            let position = Position::new(cell.qualifier.clone(), cell.timestamp);
            if next.as_ref().is_some_and(|next| *next <= position) {
                next = selection.seek(family, &position);
            }
            if next == Some(position) {
                selection.push(cell.clone());
            }
        }
    }
    selection.finish()
}

#[test]
fn a_cell_that_is_not_selected_does_not_change_the_output() {
    let (mut random, mut skipped) = (Random::new(1), 0);
    let whole = row("Aa3y Aa2x Aa1y Ab2y Ab1x Ba3x Ba2y Ba1x Bb3y Bb2x Bc1x Ca2y Cb2x");
    for _ in 0..10_000 {
        let filter = random_filter(&mut random, 3);
        let Ok(matcher) = filter.compile() else { continue };
        let expected = output(&filter, whole.clone());
        let part = select(matcher.select(whole.key.clone(), 0), &whole);
        skipped += whole.cells.len() - part.cells.len();
        assert_eq!(output(&filter, part), expected, "{filter:?}");
        let part = select(matcher.select(whole.key.clone(), 0).for_predicate(), &whole);
        assert_eq!(output(&filter, part).is_empty(), expected.is_empty(), "{filter:?}");
    }
    assert!(skipped > 30_000, "{skipped}");
}

#[test]
fn a_selection_stops_counting_if_a_filter_multiplies_cells() {
    let mut filters = vec![Interleave(vec![PassAll; 1_100]); 3];
    filters.push(CellsPerRowLimit(1));
    let (matcher, whole) = (Chain(filters).compile().unwrap(), row("Aa2x Aa1x"));
    assert_eq!(select(matcher.select(whole.key.clone(), 0), &whole), whole);
}

#[test]
fn a_filter_cannot_take_unbounded_time_for_a_row() {
    let mut large = row("Aa1x");
    large.cells[0].value = vec![b'x'; 1 << 20].into();
    let apply = |pattern: &'static str| {
        let matcher = ValueRegex(pattern.into()).compile().unwrap();
        matcher.apply(large.clone(), 0).map(|row| row.cells.len()).map_err(|it| it.code)
    };
    assert_eq!(apply("y.*a literal of any length.*"), Ok(0));
    assert_eq!(apply("y[xy]*x[xy]{1000}"), Err(Code::FailedPrecondition));

    // The choice of columns counts too, and the next row begins anew.
    let matcher = QualifierRegex("y[xy]*x[xy]{1000}".into()).compile().unwrap();
    assert!((0..40).any(|_| matcher.needs("A", &[b'x'; 16 << 10])));
    assert_eq!(matcher.apply(row("Aa1x"), 0).unwrap_err().code, Code::FailedPrecondition);
    assert!(matcher.apply(row("Aa1x"), 0).is_ok());
}

#[test]
fn a_page_ends_early_if_its_filter_has_many_branches() {
    let filter = Interleave(vec![BlockAll; 4_000]);
    let mut scan = Scan::new(&Read { filter, ..Read::new("t", RowSet::all()) }, 1 << 20).unwrap();
    assert!((0..200).any(|_| !scan.push(row("Aa1x")).unwrap()));
    assert!(scan.finish(None).resume.is_some());
}

#[test]
fn a_project_or_an_instance_may_be_called_tables() {
    let is_valid = |table: &str| {
        let (table, schema) = (table.into(), Default::default());
        Request::CreateTable { table, schema, splits: vec![] }.validate().is_ok()
    };
    assert!(is_valid("projects/tables/instances/tables/tables/t"));
    assert!(!is_valid("projects/p/instances/i/tables/a/tables/t"));
}
