//! Checks that code which uses the released crates still compiles.
//!
//! The code is generated from the release's documentation, with one line for each promise. The
//! compiler judges it, so an item may move to another crate, or become an alias, as long as its
//! users do not notice. Tools that compare two sets of documentation report that as a removal.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde_json::Value;

use super::probes::probes;
use super::release::{RELEASE, User, folder};
use crate::process::Run;
use crate::workspace::{read, root, write};

/// Compiles the probes against today's crates, and lists those that fail.
pub fn check() -> Result<()> {
    let probes = valid_probes()?;
    let broken = failures(&User::new("user", &root())?, &probes)?;
    for (probe, error) in &broken {
        println!("{}: {error}", probe.rsplit("// ").next().unwrap_or(probe));
    }
    let count = probes.lines().count();
    ensure!(broken.is_empty(), "{} of {count} uses of {RELEASE} no longer compile", broken.len());
    println!("All {count} uses of {RELEASE} still compile.");
    Ok(())
}

/// Returns the probes that compile against the release itself. The others name a type that a user
/// cannot name, or that the generator spells wrongly.
fn valid_probes() -> Result<String> {
    let (user, folder) = (User::of_release()?, folder()?);
    let page = |library: &String| user.target().join(format!("doc/{library}.json"));
    let missing: Vec<_> = user.libraries.iter().filter(|library| !page(library).exists()).collect();
    if !missing.is_empty() {
        user.cargo("doc --no-deps --lib")
            .args(missing.iter().flat_map(|library| ["-p", library]))
            .env("RUSTDOCFLAGS", "-Zunstable-options --output-format=json --cap-lints=allow")
            .run()?;
    }
    let crates = user.libraries.iter().map(|it| Ok(serde_json::from_str(&read(page(it))?)?));
    let all = probes(&crates.collect::<Result<Vec<Value>>>()?).join("\n");
    let [generated, valid, invalid] =
        ["all.rs", "valid.rs", "invalid.txt"].map(|it| folder.join(it));
    if read(&generated).ok().as_ref() != Some(&all) {
        let failed = failures(&user, &all)?;
        let rest: Vec<&str> = all.lines().filter(|probe| !failed.contains_key(probe)).collect();
        write(&valid, &rest.join("\n"))?;
        write(
            &invalid,
            &String::from_iter(failed.iter().map(|it| format!("{} {}\n", it.0, it.1))),
        )?;
        write(&generated, &all)?;
    }
    let (skipped, valid) = (read(&invalid)?.lines().count(), read(valid)?);
    println!("{skipped} uses do not compile against the release either: {}", invalid.display());
    ensure!(skipped * 20 < valid.lines().count(), "that is too many; has rustdoc's JSON changed?");
    Ok(valid)
}

/// Returns the probes that do not compile, each with its error. The compiler stops after a phase
/// with errors, so this removes the wrong probes and tries again.
fn failures<'a>(user: &User, probes: &'a str) -> Result<BTreeMap<&'a str, String>> {
    let (mut probes, mut failed) = (Vec::from_iter(probes.lines()), BTreeMap::new());
    loop {
        println!("Compiling {} uses in {}.", probes.len(), user.folder.display());
        write(
            user.folder.join("src/lib.rs"),
            &format!("#![allow(warnings)] {}", probes.join("\n")),
        )?;
        let result = user.cargo("check --quiet --message-format=json").capture()?;
        if result.status.success() {
            return Ok(failed);
        }
        let (before, mut others) = (probes.len(), String::new());
        for line in result.out.lines() {
            let line: Value = serde_json::from_str(line)?;
            let message = &line["message"];
            if message["level"] != "error" {
                continue;
            }
            others += message["rendered"].as_str().unwrap_or_default();
            let spans = message["spans"].as_array().into_iter().flatten();
            for span in
                spans.filter(|it| it["is_primary"] == true && it["file_name"] == "src/lib.rs")
            {
                let probe = span["line_start"].as_u64().and_then(|it| probes.get(it as usize - 1));
                let text = message["message"].as_str().unwrap_or_default().replace('\n', " ");
                // One message may list hundreds of unresolved imports.
                failed.extend(probe.map(|probe| (*probe, text.chars().take(160).collect())));
            }
        }
        probes.retain(|probe| !failed.contains_key(probe));
        ensure!(probes.len() < before, "the crates do not compile:\n{others}{}", result.err);
    }
}
