//! The pages and examples of an installation, which has no source code.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::links::{self, Link};
use super::reference;
use crate::workspace::{copy, files, read, root, write};

/// The beginnings of the paths that are installed.
const DOCUMENTS: &[&str] = &[
    "README.md",
    "ARCHITECTURE.md",
    "CANON.md",
    "CHANGELOG.md",
    "STYLE.md",
    "LICENSE-",
    "docs/",
    "deploy/",
    "lab/stories/",
    "systems/zookeeper/stories/",
    "systems/dynamo/stories/",
    "systems/bayou/stories/",
    "systems/gfs/stories/",
    "systems/bigtable/stories/",
    "systems/spanner/stories/",
    "systems/tracing/stories/",
    "systems/mapreduce/stories/",
    "systems/mapreduce/examples/",
    "systems/mesh/stories/",
    "systems/percolator/stories/",
    "systems/percolator/examples/",
    "systems/rpc/stories/",
    "systems/rpc/example/",
    "systems/nfs/stories/",
    "systems/coda/stories/",
    "systems/kerberos/stories/",
];

/// This script builds the programs, which only works in the repository.
const BUILD_SCRIPT: &str = "deploy/build.sh";

/// The beginnings of the pages for users. A module that they link to gets a reference page.
const FOR_USERS: [&str; 3] = ["docs/lab/", "docs/operations", "docs/systems/"];

/// The installed manual. Its paths are those of the repository.
pub struct Pages {
    /// The Markdown of each page.
    pub texts: BTreeMap<PathBuf, String>,
    /// The pictures, examples and licences.
    attachments: Vec<PathBuf>,
}

impl Pages {
    /// Reads the manual, and replaces its links to files that are not installed.
    pub fn collect() -> Result<Pages> {
        let mut installed = files()?;
        installed.retain(|file| DOCUMENTS.iter().any(|start| file.starts_with(start)));
        installed.retain(|file| file != BUILD_SCRIPT);
        let is_installed = |path: &Path| installed.iter().any(|it| Path::new(it).starts_with(path));
        let mut pages = Pages { texts: BTreeMap::new(), attachments: Vec::new() };
        for file in &installed {
            if !file.ends_with(".md") {
                pages.attachments.push(file.into());
                continue;
            }
            let is_for_users = FOR_USERS.iter().any(|start| file.starts_with(start));
            let text = links::replace(file.as_ref(), &read(file)?, |link| {
                let is_rust = link.target.extension().is_some_and(|it| it == "rs");
                if is_installed(&link.target) {
                    Ok(link.markdown.into())
                } else if is_for_users && is_rust {
                    pages.add_reference(file.as_ref(), link)
                } else {
                    Ok(link.as_text())
                }
            })?;
            pages.texts.insert(file.into(), text);
        }
        Ok(pages)
    }

    /// Adds the reference page of a link's target, and returns a link to it from the page `from`.
    fn add_reference(&mut self, from: &Path, link: &Link<'_>) -> Result<String> {
        let path = reference::path_of(&link.target);
        let up = "../".repeat(from.components().count() - 1);
        let markdown = format!("[{}]({up}{})", link.text, path.display());
        self.texts.insert(path, reference::page(&link.target, &read(&link.target)?));
        Ok(markdown)
    }

    /// Writes all files to a directory.
    pub fn write(&self, to: &Path) -> Result<()> {
        for (path, text) in &self.texts {
            write(to.join(path), text)?;
        }
        self.attachments.iter().try_for_each(|path| copy(&root().join(path), &to.join(path)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_in_the_code_are_installed_as_pages() {
        let pages = Pages::collect().unwrap();
        let text = |path: &str| &pages.texts[Path::new(path)];
        let limits = "docs/reference/systems/gfs/names/limits.md";
        assert!(text("docs/systems/gfs/webhdfs.md").contains(&format!("](../../../{limits})")));
        assert!(text(limits).contains("| `MAX_PATH` | `8000` | The maximum length of a path"));
    }
}
