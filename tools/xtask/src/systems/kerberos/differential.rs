//! Random requests of MIT's clients to MIT's KDC and to ours. Both must grant the same.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

use anyhow::{Result, ensure};
use regex_lite::Regex;

use super::realm::{Realm, SERVICE};
use crate::process::Run;
use crate::system::SuiteOptions;

const CASES: u64 = 300;

/// The choices of `kinit`, and then of the command after it.
const CHOICES: [&[&str]; 6] = [
    &["", "-l 10m", "-l 9h", "-l 30h", "-l 9d"],
    &["", "", "-r 5m", "-r 20h", "-r 3d", "-r 20d"],
    &["", "-f", "-p", "-f -p"],
    &["", "", "", "", "-s 2h"],
    &["", "", "", "", "-S host/localhost", "-S nothing"],
    &["kvno host/localhost", "kvno host/localhost", "kvno nothing", "kinit -R", "kinit -v"],
];

/// Runs the cases whose commands match `--run`.
pub fn run(program: &Path, options: &SuiteOptions) -> Result<()> {
    ensure!(options.packages.is_empty(), "this suite has no packages");
    let (realms, wanted) =
        ([Realm::of_synod(program, 3, |_| {})?, Realm::of_mit("")?], Regex::new(&options.run)?);
    let (mut count, mut differences) = (0, 0);
    let mut has_ticket = false;
    for case in (0..CASES).filter(|_| !options.build_only) {
        let words = CHOICES.map(|choices| {
            let mut hash = DefaultHasher::new();
            (case, choices).hash(&mut hash);
            choices[hash.finish() as usize % choices.len()]
        });
        let lines = [format!("kinit -k {} {SERVICE}", words[..5].join(" ")), words[5].into()];
        if !wanted.is_match(&lines.join("; ")) {
            continue;
        }
        let (ours, theirs) = (observe(&realms[0], &lines)?, observe(&realms[1], &lines)?);
        count += 1;
        has_ticket |= ours.len() > lines.len();
        if ours != theirs {
            differences += 1;
            println!("{}\n  synod: {ours:?}\n  mit:   {theirs:?}", lines.join("; "));
        }
    }
    println!("{count} cases, {differences} differences");
    ensure!(differences == 0, "the two KDCs differ");
    ensure!(options.build_only || count > 0, "no case has run: check --run");
    ensure!(options.build_only || options.run != "." || has_ticket, "no case has got a ticket");
    Ok(())
}

/// Returns the errors of the commands, and then the service, flags and times of each ticket.
fn observe(realm: &Realm, lines: &[String]) -> Result<Vec<String>> {
    realm.client("kdestroy")?.capture()?;
    let mut seen = Vec::new();
    for line in lines {
        seen.push(realm.client(line)?.capture()?.err);
    }
    let listed = realm.client("klist -f")?.capture()?.out;
    let item = Regex::new(r"\d\d/(\d\d)/\d\d (\d\d):(\d\d):(\d\d)|\S+@\S+|Flags: \w+")?;
    let mut first = None;
    for found in item.captures_iter(&listed) {
        let number = |group| found.get(group).and_then(|it| it.as_str().parse::<i64>().ok());
        let time = (2..5).try_fold(0, |sum, group| Some(60 * sum + number(group)?));
        seen.push(match number(1).zip(time) {
            // Every month counts as 31 days, for both KDCs alike.
            Some((day, time)) => {
                let (first_day, start) = *first.get_or_insert((day, time));
                let seconds = 86_400 * (day - first_day).rem_euclid(31) + time - start;
                format!("{} min", (seconds + 30) / 60)
            }
            // MIT keeps the flag INITIAL in a renewed ticket, against RFC 4120, 2.1.
            None if lines[1] == "kinit -R" => found[0].replace('I', ""),
            None => found[0].into(),
        });
    }
    Ok(seen)
}
