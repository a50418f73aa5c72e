//! Lints Python, Go, Java and JavaScript.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Result, bail, ensure};

use crate::process::{Run, command};
use crate::workspace::{files, in_root, kept_folder, read, root};
use crate::{install, java};

/// The list of files that are older than the linters.
const EXCLUSIONS: &str = ".ci/unlinted";

const RUFF: &str = "0.17.8";
const MYPY: &str = "2.4.1";
const ESLINT: &[&str] = &["eslint@9.39.1", "@eslint/js@9.39.1", "globals@17.15.1"];

/// Runs each linter on its files. A linter without files is not installed.
pub fn run() -> Result<()> {
    let files = without_exclusions(files()?, &read(EXCLUSIONS)?)?;
    let with_ending = |endings: &[&str]| -> Vec<&str> {
        let has_ending = |file: &&str| endings.iter().any(|ending| file.ends_with(ending));
        files.iter().map(String::as_str).filter(has_ending).collect()
    };
    python(&with_ending(&[".py"]))?;
    go(&with_ending(&[".go"]))?;
    java::lint(&with_ending(&[".java"]))?;
    javascript(&with_ending(&[".js", ".mjs", ".cjs"]))
}

fn python(files: &[&str]) -> Result<()> {
    if !files.is_empty() {
        let ruff = install::python("ruff", RUFF)?;
        in_root(ruff, "check --quiet --no-cache --isolated").args(files).run()?;
    }
    // Scripts in different directories may have the same name, which one run of mypy refuses.
    for file in files.iter().filter(|file| !is_test(file)) {
        in_root(install::python("mypy", MYPY)?, "--disallow-untyped-defs --cache-dir")
            .arg(kept_folder("mypy-cache")?)
            .arg(file)
            .run()?;
    }
    Ok(())
}

fn go(files: &[&str]) -> Result<()> {
    if files.is_empty() {
        return Ok(());
    }
    let go = install::go()?;
    let differences = in_root("gofmt", "-d").args(files).read()?;
    ensure!(differences.is_empty(), "run gofmt -w:\n{differences}");
    let packages: BTreeSet<_> = files.iter().filter_map(|file| Path::new(file).parent()).collect();
    packages.iter().try_for_each(|it| command(&go, "vet .").current_dir(root().join(it)).run())
}

fn javascript(files: &[&str]) -> Result<()> {
    if files.is_empty() {
        return Ok(());
    }
    let modules = install::npm(ESLINT)?;
    in_root(modules.join(".bin/eslint"), "--max-warnings 0 --config .ci/eslint.config.cjs")
        .env("NODE_PATH", modules)
        .args(files)
        .run()
}

fn is_test(file: &str) -> bool {
    file.split('/')
        .any(|part| ["tests", "conformance"].contains(&part) || part.starts_with("test_"))
}

/// Removes the excluded files. Each line of the list is the end of a path, so that a directory can
/// move. It must match exactly one file, so that no new file hides behind an old name.
fn without_exclusions(mut files: Vec<String>, list: &str) -> Result<Vec<String>> {
    for ending in list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let matches: Vec<_> = files.extract_if(.., |it| Path::new(it).ends_with(ending)).collect();
        match matches.len() {
            1 => {}
            0 => bail!("{EXCLUSIONS} names {ending}, which is gone: correct or delete the line"),
            _ => bail!("{ending} in {EXCLUSIONS} matches {matches:?}: give more of its path"),
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exclusion_matches_exactly_one_file_wherever_its_folder_is() {
        let files = ["moved/console/page.js", "new/page.js", "new/myconsole/page.js"];
        let linted = |list| without_exclusions(files.map(String::from).into(), list);
        assert_eq!(linted("# Old.\nconsole/page.js\n").unwrap(), files[1..]);
        assert!(linted("page.js").unwrap_err().to_string().contains("give more of its path"));
        assert!(linted("app.js").unwrap_err().to_string().contains("is gone"));
    }
}
