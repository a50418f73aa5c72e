//! `bench --record`: writes a benchmark's table into its system's page on performance.

use std::fs;
use std::ops::Range;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};

use crate::measure::Samples;
use crate::process::{Run, command};
use crate::workspace::{read, write};

/// A machine is quiet if other work takes at most this share of its cores.
const QUIET_SHARE: f64 = 0.1;

/// The columns of `/proc/stat` for idle cores, and for cores that wait for the disk.
const IDLE_COLUMNS: Range<usize> = 3..5;

/// The column for steal time, in which the host has run other virtual machines.
const STOLEN_COLUMN: usize = 7;

/// A section of a page: a benchmark's command, and then its caption and its table, if it has them.
pub struct Section {
    page: String,
    /// The words with which the command begins.
    command: String,
}

impl Section {
    /// Finds the section, so that a missing one is noticed before the measurement.
    pub fn find(system: &str, benchmark: &str) -> Result<Section> {
        let page = format!("docs/systems/{system}/performance.md");
        let section = Section { page, command: format!("cargo xtask bench {system} {benchmark}") };
        section.replaced(&read(&section.page)?, "")?;
        Ok(section)
    }

    /// Replaces the section with the figures of `program`, measured with these flags.
    pub fn record(
        &self,
        flags: &str,
        rounds: u16,
        program: &Path,
        samples: &Samples,
    ) -> Result<()> {
        let (commit, machine) = (commit(program)?, machine()?);
        let caption = format!("*Medians of {rounds} rounds; `{commit}` on {machine}.*");
        let text = format!("    {}{flags}\n\n{caption}\n\n{}", self.command, samples.compact());
        write(&self.page, &self.replaced(&read(&self.page)?, text.trim_end())?)?;
        println!("changed: {}. Update the summary in docs/performance.md too.", self.page);
        Ok(())
    }

    fn replaced(&self, page: &str, text: &str) -> Result<String> {
        let is_command = |paragraph: &str| {
            let flags = paragraph.trim_start().strip_prefix(&self.command);
            flags.is_some_and(|flags| flags.is_empty() || flags.starts_with(" --"))
        };
        let mut paragraphs = Vec::from_iter(page.trim_end().split("\n\n"));
        let Some(start) = paragraphs.iter().position(|it| is_command(it)) else {
            bail!("{} needs the line `{}`", self.page, self.command);
        };
        let first_letter = |offset: usize| paragraphs.get(start + offset)?.chars().next();
        let length = match (first_letter(1), first_letter(2)) {
            (Some('*'), Some('|')) => 3,
            (Some('*' | '|'), _) => {
                bail!("in {}, `{}` needs a *caption* and then a table", self.page, self.command)
            }
            _ => 1,
        };
        paragraphs.splice(start..start + length, [text]);
        Ok(paragraphs.join("\n\n") + "\n")
    }
}

/// Watches the cores for a second, and fails if other work uses them.
pub fn ensure_quiet() -> Result<()> {
    let before = Ticks::now()?;
    command("sleep", "1").read()?;
    let after = Ticks::now()?;
    let share = 1.0 - (after.idle - before.idle) / (after.all - before.all);
    ensure!(
        share <= QUIET_SHARE,
        "other work uses {:.0} % of the cores: stop it, or leave out --record",
        100.0 * share
    );
    Ok(())
}

/// The time of all cores since the machine's start.
pub struct Ticks {
    all: f64,
    idle: f64,
    stolen: f64,
}

impl Ticks {
    /// Fails if the steal time between these two readings is high.
    pub fn ensure_undisturbed(&self, later: &Ticks) -> Result<()> {
        let share = (later.stolen - self.stolen) / (later.all - self.all);
        ensure!(
            share <= QUIET_SHARE,
            "steal time was {:.0} %, so nothing is recorded: try again when the host is less busy",
            100.0 * share
        );
        Ok(())
    }

    pub fn now() -> Result<Ticks> {
        let statistics = fs::read_to_string("/proc/stat")?;
        let columns = statistics.lines().next().unwrap_or_default().split_whitespace().skip(1);
        let columns = columns.map(str::parse).collect::<Result<Vec<f64>, _>>()?;
        let idle = columns.get(IDLE_COLUMNS).context("/proc/stat has too few columns")?;
        let stolen = columns.get(STOLEN_COLUMN).copied().unwrap_or_default();
        Ok(Ticks { all: columns.iter().sum(), idle: idle.iter().sum(), stolen })
    }
}

fn commit(program: &Path) -> Result<String> {
    let version = command(program, "--version").read()?;
    let hash = version.lines().find_map(|line| line.strip_prefix("commit: ")?.get(..8));
    Ok(hash.context("the program knows no commit: build it in a Git checkout")?.into())
}

fn machine() -> Result<String> {
    let processors = fs::read_to_string("/proc/cpuinfo")?;
    let model = processors.lines().find_map(|line| line.strip_prefix("model name\t: "));
    let model = model.unwrap_or(std::env::consts::ARCH).replace("(R)", "");
    let cores = std::thread::available_parallelism()?;
    Ok(format!("{cores} cores of {}", model.trim_end_matches(" Processor")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::RELIABLE_ROUNDS;
    use crate::systems::SYSTEMS;

    #[test]
    fn only_the_command_its_caption_and_its_table_are_replaced() {
        let section = Section { page: "page".into(), command: "bench a put".into() };
        let other = "    bench a puts\n\n*Other.*\n\n| 1 |";
        let page = format!("# A\n\n{other}\n\n    bench a put --mib 1\n\n*Old.*\n\n| 2 |\n| 3 |\n");
        let replace = |page: &str| section.replaced(page, "new");
        assert_eq!(replace(&page).unwrap(), format!("# A\n\n{other}\n\nnew\n"));
        assert_eq!(
            replace(&(page + "\nWhy.\n")).unwrap(),
            format!("# A\n\n{other}\n\nnew\n\nWhy.\n")
        );
        assert!(replace("    bench a put\n\n*Old.*\n\nA reason.\n\n| 2 |\n").is_err());
    }

    #[test]
    fn a_round_with_much_steal_time_is_refused() {
        let before = Ticks { all: 1000.0, idle: 500.0, stolen: 400.0 };
        let after = |stolen| Ticks { all: 1100.0, idle: 500.0, stolen };
        assert!(before.ensure_undisturbed(&after(405.0)).is_ok());
        assert!(before.ensure_undisturbed(&after(430.0)).is_err());
    }

    #[test]
    fn a_command_without_figures_gets_them() {
        let section = Section { page: "page".into(), command: "bench a put".into() };
        let replace = |page: &str| section.replaced(page, "new");
        assert_eq!(replace("    bench a put\n").unwrap(), "new\n");
        assert_eq!(replace("    bench a put\n\nWhy.\n").unwrap(), "new\n\nWhy.\n");
        assert!(replace("    bench a put\n\n| 2 |\n").is_err());
        assert!(replace("    bench a get\n").is_err());
    }

    #[test]
    fn every_table_of_the_pages_is_recorded_or_comes_from_the_simulator() {
        let caption = regex_lite::Regex::new(r"^\*Medians of (\d+) rounds; `\w{8}` on ").unwrap();
        for system in SYSTEMS {
            let page = read(format!("docs/systems/{}/performance.md", system.name)).unwrap();
            let theory = format!("    {} theory ", system.package);
            for section in page.split("\n## ").filter(|it| !it.contains(&theory)) {
                let paragraphs = Vec::from_iter(section.split("\n\n"));
                for (at, table) in paragraphs.iter().enumerate() {
                    if table.starts_with('|') {
                        let rounds = caption.captures(paragraphs[at - 1]).expect(table);
                        assert!(rounds[1].parse::<u32>().unwrap() >= RELIABLE_ROUNDS, "{table}");
                        assert!(paragraphs[at - 2].starts_with("    cargo xtask bench"), "{table}");
                    }
                }
            }
        }
    }

    #[test]
    fn every_command_of_the_pages_names_one_benchmark_that_can_be_recorded() {
        for system in SYSTEMS {
            let page = read(format!("docs/systems/{}/performance.md", system.name)).unwrap();
            let prefix = format!("    cargo xtask bench {}", system.name);
            for words in page.lines().filter_map(|line| line.strip_prefix(&prefix)) {
                let name = words.split(" --").next().unwrap().trim();
                assert!(system.benchmarks.iter().any(|it| it.name == name), "{prefix}{words}");
                Section::find(system.name, name).unwrap();
            }
        }
    }
}
