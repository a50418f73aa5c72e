//! The store on simulated servers that are replaced.

use exhibit::Settings;
use simulator::trace::Trace;

/// The number of events at the end of the run that are examined.
const LAST_EVENTS: usize = 100;

/// Three founders and 200 replacements use the numbers up to 202, or more if some are skipped.
#[test]
fn two_hundred_replacements_in_a_row_use_numbers_above_two_hundred() {
    let runs = crate::find("store-members").and_then(|entry| entry.runs()).unwrap();
    let parameters = [("replacements", "200"), ("founders", "3")];
    let parameters = parameters.map(|(name, value)| (name.into(), value.into())).into();
    let settings = Settings { parameters, ..Settings::default() };
    let plan = runs.plan(&settings, 3).unwrap();
    let outcome = runs.replay(&settings, &plan, 16, LAST_EVENTS).unwrap();
    assert_eq!((outcome.violation, outcome.undecided), (None, None));
    // A message between members ends with their numbers, as in `(m201 to m202)`.
    let lines = outcome.trace.iter().flat_map(Trace::lines);
    let senders = lines.filter_map(|line| line.split_once("(m")?.1.split_once(' ')?.0.parse().ok());
    let highest: Option<u16> = senders.max();
    assert!(highest >= Some(202), "{highest:?}");
}
