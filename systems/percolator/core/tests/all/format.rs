//! The stored format. The sample has a line for each cell: table, row, family, qualifier, timestamp
//! and value, with bytes in hexadecimal digits after an `x`.

use bigtable_rows::{Mutation, Request, RowMutation};
use percolator::Error;
use percolator::layout::Write;
use percolator::observer::{Observer, ObserverListing};
use percolator::worker::{Finding, Observation, Search};

use crate::support::{bigtable, commit, read, read_at};

#[test]
fn the_cells_of_format_1_are_served() {
    let mut bigtable = bigtable();
    for line in include_str!("../samples/v1.cells").lines() {
        let words = Vec::from_iter(line.split(' '));
        let bytes = |index: usize| {
            let byte = |at| u8::from_str_radix(&words[index][at..at + 2], 16).unwrap();
            Vec::from_iter((1..words[index].len()).step_by(2).map(byte))
        };
        let mutations =
            vec![Mutation::set(words[2], bytes(3), words[4].parse().unwrap(), bytes(5))];
        let entries = vec![RowMutation { key: bytes(1).into(), mutations }];
        let request = Request::MutateRows { table: words[0].into(), entries };
        bigtable.tables.execute(&request, 0).unwrap();
    }
    // One dead client has committed its primary, and the other one has not.
    assert_eq!(read(&mut bigtable), "t/a/x=2 t/b/x=1 u/c/x=3 u/d/x=3");
    assert_eq!(read_at(&mut bigtable, percolator::Timestamp(3)), Err(Error::TooOld));
    let observer = Observer::new("copy", "t", "x").unwrap();
    assert_eq!(bigtable.run(ObserverListing::default()).unwrap()[0].observer, observer);
    assert_eq!(bigtable.run(Search::new(&observer, 0)).unwrap().len(), 2);
    let [a, b] = ["a", "b"].map(|row| bigtable.run(Observation::new(observer.clone(), row.into())));
    assert!(matches!((a, b), (Ok(Finding::Unchanged), Ok(Finding::Changed(..)))));
    assert_eq!(bigtable.run(Search::new(&observer, 0)).unwrap(), ["b"]);
    assert!(commit(&mut bigtable, "t/a/x=4").0 > 12);
}

#[test]
fn a_later_format_is_refused() {
    let error = Write::decode(&[2, 0, 0, 0, 0, 0, 0, 0, 1, 0]).unwrap_err();
    assert_eq!(
        error.to_string(),
        "A cell has format 2, and this client reads format 1. Upgrade it."
    );
}
