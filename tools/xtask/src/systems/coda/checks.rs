//! Programs that know nothing of Coda, on mounts whose servers and processes come and go.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Result, ensure};

use super::site::{PROJECT, Site};
use crate::install::debian;
use crate::system::Check;

pub const CHECKS: &[Check] = &[
    Check {
        name: "offline",
        about: "git and make without servers, and a second client afterwards",
        run: offline,
    },
    Check {
        name: "pushes",
        about: "two offline clients push into one bare repository, which stays whole",
        run: pushes,
    },
    Check {
        name: "kills",
        about: "three mounts that are killed and disconnected lose no closed file",
        run: kills,
    },
];

/// Git without the settings of this machine, and without work in the background.
const GIT: &str = "export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
    git() {
        command git -c user.name=test -c user.email=test@example.invalid \
            -c maintenance.auto=0 \"$@\"
    }";

/// The number of turns of each mount in `kills`.
const TURNS: u64 = 8;

fn offline(program: &Path) -> Result<()> {
    debian("git", "git").and(debian("make", "make")).and(debian("cc", "gcc"))?;
    let mut site = Site::start(program)?;
    site.mount("a", "").and_then(|()| site.mount("b", ""))?;
    let first = "cd b; project 3; git init -q --template=; git add .; git commit -qm first";
    site.shell(&format!("{GIT}\n{PROJECT}\n{first}"))?;
    site.sync("b a")?;
    site.shell("coda hoard a")?;
    site.stop_servers()?;
    let work = "cd a; sed -i /return/s/h1/h7/ src/f2.c; make -s
        git commit -qam second; git gc -q; ./program";
    ensure!(site.shell(&format!("{GIT}\n{work}"))? == "9", "the offline build is wrong");
    site.start_servers()?;
    site.sync("a b")?;
    let look = "diff -r a b; cd b; git fsck --strict; git diff --exit-code; make -q
        git log --format=%s; ./program";
    let seen = site.shell(&format!("{GIT}\n{look}"))?;
    ensure!(seen == "second\nfirst\n9", "the second client sees: {seen}");
    let status = site.shell("coda status b --json")?;
    ensure!(status.contains("\"conflict_count\":0"), "there are conflicts: {status}");
    Ok(())
}

/// Both sides make the same directories in `objects`, and one equal object.
fn pushes(program: &Path) -> Result<()> {
    debian("git", "git")?;
    let mut site = Site::start(program)?;
    site.mount("a", "").and_then(|()| site.mount("b", ""))?;
    site.shell(&format!("{GIT}\ngit init -q --bare --template= -b a a/shared.git"))?;
    site.sync("a b")?;
    let work = "coda hoard a b; coda disconnect a; coda disconnect b
        for side in a b; do (
            git init -q --template= -b $side work-$side; cd work-$side; echo both > common
            for n in $(seq 30); do echo $side $n > $n; done
            git add .; git commit -qm $side; git push -q ../$side/shared.git $side
        ) done";
    site.shell(&format!("{GIT}\n{work}"))?;
    site.sync("a b a")?;
    let look = "diff -r a b; cd a/shared.git; git fsck --strict; git log --format=%s a b | sort";
    let seen = site.shell(&format!("{GIT}\n{look}"))?;
    ensure!(seen == "a\nb", "the repository has: {seen}");
    let status = site.shell("coda status a --json")?;
    ensure!(status.contains("\"conflict_count\":0"), "there are conflicts: {status}");
    Ok(())
}

/// Each turn writes a file of its own, and appends to one that all share. No line may be lost.
fn kills(program: &Path) -> Result<()> {
    let (mut site, names) = (Site::start(program)?, ["a", "b", "c"]);
    names.iter().try_for_each(|name| site.mount(name, ""))?;
    site.shell("echo first > a/shared; coda hoard a b c")?;
    site.sync("a b c")?;
    let mut lines = BTreeSet::new();
    for (turn, name) in (0..3 * TURNS).zip(names.iter().cycle()) {
        site.shell(&format!(
            "cd {name}; mkdir d{turn}; echo own{turn} > {name}; mv {name} d{turn}/f"
        ))?;
        lines.insert(format!("own{turn}"));
        // A disconnected client may know of a version that it has not downloaded.
        lines.extend(site.shell(&format!("echo line{turn} >> {name}/shared; echo line{turn}")));
        match turn % 5 {
            0 | 2 => site.mount(name, "")?,
            1 => _ = site.shell(&format!("coda disconnect {name}"))?,
            _ => site.sync(name)?,
        }
    }
    site.sync("a b c a b")?;
    let kept = site.shell("diff -r a b; diff -r a c; cat a/shared* a/d*/f")?;
    let lost = Vec::from_iter(lines.iter().filter(|it| kept.lines().all(|line| line != *it)));
    ensure!(lost.is_empty(), "these lines are lost: {lost:?}");
    let (copies, status) = (site.shell("ls a | grep conflict")?, site.shell("coda status c")?);
    ensure!(copies.lines().all(|copy| status.contains(copy)), "{copies} are not all in: {status}");
    Ok(())
}
