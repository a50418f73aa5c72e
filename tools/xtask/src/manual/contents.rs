//! The site's table of contents. It follows the directories, so a new page needs no entry.
//!
//! The pages in the directory `NAME` are the sections of `NAME.md`. Pages stand in the order in
//! which their parent, or else the README, first links to them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use super::{links, reference};

const README: &str = "README.md";

/// A heading in the table of contents.
struct Part {
    title: &'static str,
    /// Its pages, and its directories of pages.
    paths: &'static [&'static str],
}

const PARTS: &[Part] = &[
    Part { title: "Run", paths: &["docs/install.md", "docs/operations.md", "CHANGELOG.md"] },
    Part { title: "Systems", paths: &["docs/systems"] },
    Part { title: "Learn", paths: &["docs/lessons.md", "CANON.md", "docs/glossary.md"] },
    Part { title: "The lab", paths: &["docs/lab"] },
    Part { title: "Evaluate", paths: &["docs/performance.md", "docs/testing.md"] },
    Part { title: "Contribute", paths: &["ARCHITECTURE.md", "STYLE.md", "docs/internals"] },
];

type Texts = BTreeMap<PathBuf, String>;

/// Returns mdBook's `SUMMARY.md`. Fails if a page has no place in it.
pub fn summary(pages: &Texts) -> Result<String> {
    let readme = Path::new(README);
    let mut summary = format!("[Synod]({README})\n");
    for part in PARTS {
        summary += &format!("\n# {}\n\n", part.title);
        for path in part.paths {
            summary += &entries(pages, readme, path.as_ref(), 0)?;
        }
    }
    summary += "\n# Reference\n\n- [Exact rules and rare limits]()\n";
    summary += &entries(pages, readme, reference::FOLDER.as_ref(), 1)?;
    for page in pages.keys().map(|page| page.display()) {
        ensure!(summary.contains(&format!("]({page})")), "add {page} to PARTS in {}", file!());
    }
    Ok(summary)
}

/// Lists the pages at or below a path, each with its sections.
fn entries(pages: &Texts, parent: &Path, below: &Path, depth: usize) -> Result<String> {
    let is_section = |page: &Path| {
        let folders = page.ancestors().skip(1);
        let mut inside = folders.filter(|folder| folder.starts_with(below) && *folder != below);
        inside.any(|folder| pages.contains_key(&folder.with_extension("md")))
    };
    let chapters = pages.keys().filter(|page| page.starts_with(below) && !is_section(page));
    let mut chapters = Vec::from_iter(chapters);
    if chapters.len() > 1 {
        let links = links::find(parent, &pages[parent]);
        chapters.sort_by_key(|page| links.iter().take_while(|it| it.target != **page).count());
    }
    let mut lines = String::new();
    for page in chapters {
        let title = pages[page].lines().find_map(|line| line.strip_prefix("# "));
        let title = title.with_context(|| format!("{} has no title", page.display()))?;
        lines += &format!("{}- [{title}]({})\n", "  ".repeat(depth), page.display());
        lines += &entries(pages, page, &page.with_extension(""), depth + 1)?;
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_follow_their_directories_and_links_and_none_is_left_out() {
        let pages = [
            (README, "[b](docs/systems/b.md)"),
            ("docs/systems/a.md", "# A"),
            ("docs/systems/b.md", "# B"),
            ("docs/systems/b/c.md", "# C"),
        ];
        let mut pages = Texts::from_iter(pages.map(|(path, text)| (path.into(), text.into())));
        let listed = summary(&pages).unwrap().replace("docs/systems/", "");
        assert!(listed.contains("\n\n- [B](b.md)\n  - [C](b/c.md)\n- [A](a.md)\n\n"), "{listed}");
        pages.insert("docs/new.md".into(), "# New".into());
        assert!(summary(&pages).unwrap_err().to_string().starts_with("add docs/new.md"));
    }
}
