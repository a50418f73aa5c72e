//! Sets of rows, beside a list of their keys.

use bigtable_rows::{ByteRange, RowSet};

const KEYS: [&[u8]; 6] = [b"", b"a", b"a\0", b"a\xff", b"b", b"\xff"];

fn all_ranges() -> Vec<ByteRange> {
    let ends = KEYS.map(|key| Some(key.into())).into_iter().chain([None]);
    let with_end = |end: Option<_>| KEYS.map(|it| ByteRange { start: it.into(), end: end.clone() });
    ends.flat_map(with_end).collect()
}

#[test]
fn unions_and_intersections_contain_the_right_keys() {
    let all = all_ranges();
    for (a, b) in all.iter().flat_map(|a| all.iter().map(move |b| (a, b))) {
        let set = RowSet::from_iter([a.clone(), b.clone()]);
        assert!(set.ranges().is_sorted_by(|x, y| x.end.as_ref().is_some_and(|it| *it <= y.start)));
        for within in all.iter().step_by(5) {
            let part = set.intersection(within);
            for key in KEYS {
                let expected = (a.contains(key) || b.contains(key)) && within.contains(key);
                assert_eq!(part.contains(key), expected, "{a} and {b} within {within}");
            }
        }
    }
}

#[test]
fn a_prefix_contains_the_keys_that_start_with_it() {
    for (prefix, key) in KEYS.iter().flat_map(|prefix| KEYS.map(|key| (prefix, key))) {
        assert_eq!(ByteRange::prefix(prefix).contains(key), key.starts_with(prefix));
        assert_eq!(ByteRange::single(prefix).contains(key), key == *prefix);
    }
}
