//! Runs named steps, and prints a table of their results and times.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};

/// The results of the steps that have run.
#[derive(Default)]
pub struct Steps {
    results: Vec<(String, Duration, bool)>,
}

impl Steps {
    /// Runs a step. A failure is printed, and fails [`Steps::finish`].
    pub fn run(&mut self, name: &str, step: impl FnOnce() -> Result<()>) {
        println!("== {name}");
        let began = Instant::now();
        let result = step();
        if let Err(error) = &result {
            println!("error: {error:#}");
        }
        println!("== {name}: {}, {}\n", verdict(result.is_ok()), minutes(began.elapsed()));
        self.results.push((name.into(), began.elapsed(), result.is_ok()));
    }

    /// Returns whether a step has failed.
    fn has_failed(&self) -> bool {
        self.results.iter().any(|(_, _, is_ok)| !is_ok)
    }

    /// Prints the table. Fails if a step has failed.
    pub fn finish(self) -> Result<()> {
        let total = ("in all".into(), self.results.iter().map(|it| it.1).sum(), !self.has_failed());
        for (name, time, is_ok) in self.results.iter().chain([&total]) {
            println!("{name:24}{:>12}  {}", minutes(*time), verdict(*is_ok));
        }
        let failed: Vec<&str> = self.results.iter().filter(|it| !it.2).map(|it| &*it.0).collect();
        ensure!(failed.is_empty(), "these steps failed: {}", failed.join(", "));
        Ok(())
    }
}

/// Returns the items that have the wanted names, in the order of `all`. No name means all items.
pub fn choose<'a, T>(
    all: &'a [T],
    name: impl Fn(&T) -> &str,
    wanted: &[String],
) -> Result<Vec<&'a T>> {
    let names: Vec<&str> = all.iter().map(&name).collect();
    if let Some(unknown) = wanted.iter().find(|wanted| !names.contains(&wanted.as_str())) {
        bail!("there is no `{unknown}`. Choose from: {}", names.join(", "));
    }
    let is_wanted = |item: &&T| wanted.is_empty() || wanted.iter().any(|it| it == name(item));
    Ok(all.iter().filter(is_wanted).collect())
}

/// Returns a list of names and their descriptions, for a help text.
pub fn help_list<'a>(title: &str, rows: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let rows = rows.into_iter().map(|(name, about)| format!("  {name:14}{about}\n"));
    format!("{title}:\n{}\n", rows.collect::<String>())
}

fn verdict(is_ok: bool) -> &'static str {
    if is_ok { "ok" } else { "FAILED" }
}

/// Returns a time as people read it.
pub fn minutes(time: Duration) -> String {
    match time.as_secs() {
        0..60 => format!("{:.1} s", time.as_secs_f64()),
        seconds => format!("{} min {:02} s", seconds / 60, seconds % 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_step_fails_the_run_even_if_later_ones_pass() {
        let mut steps = Steps::default();
        steps.run("first", || bail!("no"));
        steps.run("second", || Ok(()));
        assert_eq!(steps.finish().unwrap_err().to_string(), "these steps failed: first");
    }

    #[test]
    fn an_unknown_name_is_refused() {
        let chosen = |names: [&str; 2]| choose(&["a", "b", "c"], |it| it, &names.map(String::from));
        assert_eq!(chosen(["c", "a"]).unwrap(), [&"a", &"c"]);
        let error = chosen(["a", "d"]).unwrap_err().to_string();
        assert_eq!(error, "there is no `d`. Choose from: a, b, c");
    }
}
