//! Joins the reports of the shards of a campaign.

use crate::campaign::{MarkCount, Report, SEEDS_LISTED};
use crate::shard::Shard;
use crate::timed::FaultCounts;

impl Report {
    /// Joins the reports of all shards of a campaign. The result equals the report of the whole
    /// campaign, except that the other shards continue after the first failing run of one.
    /// `marks` are the subject's coverage marks.
    ///
    /// # Errors
    /// A shard is missing or reported twice, or the reports are of different campaigns.
    pub fn join(mut shards: Vec<Report>, marks: &[&str]) -> Result<Report, String> {
        shards.sort_by_key(|report| report.shard.index);
        let first = shards.first().ok_or("there is no report")?;
        let subject = first.subject.clone();
        if let Some(other) = shards.iter().find(|other| !other.is_same_campaign(first)) {
            let (one, two) = (first.campaign(), other.campaign());
            return Err(format!("the reports are of different campaigns: {one}; and {two}"));
        }
        let count = first.shard.count;
        for index in 0..count {
            let reports = shards.iter().filter(|report| report.shard.index == index).count();
            match reports {
                0 => {
                    return Err(format!(
                        "{subject}: the report of shard {index}/{count} is missing"
                    ));
                }
                1 => {}
                _ => {
                    return Err(format!(
                        "{subject}: there are {reports} reports of shard {index}/{count}"
                    ));
                }
            }
        }
        Ok(join_complete(shards, marks))
    }

    fn is_same_campaign(&self, other: &Report) -> bool {
        let campaign = |report: &Report| {
            (report.subject.clone(), report.nodes, report.sizes.clone(), report.variant.clone())
        };
        campaign(self) == campaign(other)
            && (self.seed, self.planned, self.shard.count)
                == (other.seed, other.planned, other.shard.count)
    }

    /// Returns what distinguishes the campaign from others, in words.
    fn campaign(&self) -> String {
        let Report { subject, nodes, seed, shard, variant, .. } = self;
        let runs = match self.planned {
            u64::MAX => "as many runs as time permits".to_string(),
            planned => format!("{planned} runs"),
        };
        let mut text =
            format!("{subject}, {nodes} nodes, {runs} from seed {seed}, {} shards", shard.count);
        let flags = variant.mutant.iter().map(|mutant| format!(", --mutant {mutant}"));
        let flags = flags.chain(variant.without.iter().map(|what| format!(", --without {what}")));
        let parameters = variant.parameters.iter();
        flags
            .chain(parameters.map(|(name, value)| format!(", --set {name}={value}")))
            .for_each(|flag| text.push_str(&flag));
        text
    }
}

/// Joins the reports of all shards, sorted by number.
fn join_complete(shards: Vec<Report>, marks: &[&str]) -> Report {
    let sum = |value: fn(&Report) -> u64| shards.iter().map(value).sum::<u64>();
    let seconds = |value: fn(&Report) -> f64| shards.iter().map(value).fold(0.0, f64::max);
    let begin = shards[0].seed;
    let seeds = |listed: fn(&Report) -> &Vec<u64>| {
        let mut seeds: Vec<u64> = shards.iter().flat_map(listed).copied().collect();
        seeds.sort_by_key(|seed| seed.wrapping_sub(begin));
        seeds.truncate(SEEDS_LISTED);
        seeds
    };
    let (wall_s, events) = (seconds(|report| report.wall_s), sum(|report| report.events));
    let simulated_s: f64 = shards.iter().map(|report| report.simulated_s).sum();
    let failures = shards.iter().filter_map(|report| report.first_failure.as_ref());
    let first_failure = failures.min_by_key(|failure| failure.seed.wrapping_sub(begin)).cloned();
    let faults = FaultCounts::default();
    let names = marks.iter().copied().chain(faults.each().map(|(name, _)| name));
    // A mark that the system model rules out is in no report.
    let counts = names.filter_map(|name| {
        let all = shards.iter().flat_map(|report| report.hit.iter().chain(&report.missed));
        let runs = all.filter(|mark| mark.name == name).map(|mark| mark.runs);
        runs.reduce(|a, b| a + b).map(|runs| MarkCount { name: name.to_string(), runs })
    });
    let (hit, missed) = counts.partition(|mark| mark.runs > 0);
    Report {
        shard: Shard::WHOLE,
        runs: sum(|report| report.runs),
        interrupted: shards.iter().any(|report| report.interrupted),
        failing_seeds: seeds(|report| &report.failing_seeds),
        failures: sum(|report| report.failures),
        undecided: sum(|report| report.undecided),
        undecided_seeds: seeds(|report| &report.undecided_seeds),
        first_failure,
        events,
        events_per_s: events as f64 / wall_s.max(1e-9),
        simulated_s,
        simulated_s_per_s: simulated_s / wall_s.max(1e-9),
        wall_s,
        hash: shards.iter().fold(0, |hash, report| hash.wrapping_add(report.hash)),
        hit,
        missed,
        ..shards[0].clone()
    }
}
