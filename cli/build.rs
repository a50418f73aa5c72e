//! Embeds the lessons, stories and sample histories, so that an installed program has them without
//! this repository, and the names of the systems that the repository can build.

use std::path::{Path, PathBuf};
use std::{env, fs};

fn main() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let (lessons, stories) = (root.join("docs/lessons"), root.join("lab/stories"));
    let folders = files(&stories).into_iter().filter(|path| path.is_dir());
    let stories_found: Vec<PathBuf> = folders.flat_map(|folder| files(&folder)).collect();
    let samples = root.join("lab/samples");
    let code = table("LESSONS", "", &lessons, &files(&lessons))
        + &table("STORIES", "", &stories, &stories_found)
        + &table("SAMPLES", "sample", &samples, &files(&samples));
    let output = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR."));
    fs::write(output.join("texts.rs"), code).expect("The output folder can be written.");
    let code = format!(
        "/// The systems whose programs this repository has.\nconst SYSTEMS: &[&str] = &{:?};\n",
        systems(&root.join("Cargo.lock"))
    );
    fs::write(output.join("systems.rs"), code).expect("The output folder can be written.");
}

/// Returns each NAME for which the workspace has a package `synod-NAME`.
fn systems(lock_file: &Path) -> Vec<String> {
    println!("cargo::rerun-if-changed={}", lock_file.display());
    let packages = fs::read_to_string(lock_file).expect("The repository has a lock file.");
    let names = packages.lines().filter_map(|line| line.strip_prefix("name = \"synod-"));
    names.map(|name| name.trim_end_matches('"').to_string()).collect()
}

/// Returns the files and folders in a folder, sorted, and has Cargo watch it.
fn files(folder: &Path) -> Vec<PathBuf> {
    println!("cargo::rerun-if-changed={}", folder.display());
    let entries = fs::read_dir(folder).unwrap_or_else(|error| panic!("{folder:?}: {error}"));
    let mut paths: Vec<PathBuf> =
        entries.map(|entry| entry.expect("The folder can be read.").path()).collect();
    // The Finder of macOS and some editors leave hidden files, which are no texts.
    paths.retain(|path| !path.file_name().unwrap_or_default().to_string_lossy().starts_with('.'));
    paths.sort();
    paths
}

/// Returns a constant with the name and the content of each file. A name is the path from `root`
/// without its extension, below `group`.
fn table(name: &str, group: &str, root: &Path, files: &[PathBuf]) -> String {
    let row = |file: &PathBuf| {
        let path = Path::new(group).join(file.strip_prefix(root).expect("The file is in it."));
        format!("    ({:?}, include_str!({file:?})),\n", path.with_extension(""))
    };
    let rows: String = files.iter().map(row).collect();
    format!("pub const {name}: &[(&str, &str)] = &[\n{rows}];\n")
}
