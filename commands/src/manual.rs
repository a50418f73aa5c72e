//! `manual`: turns the command lines into pages for `man`.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use clap::{Args, Command};
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};
use serde_json::json;

use crate::failure::Failure;
use crate::file;
use crate::print::print_line;

/// The title of the manual, which is in the header of every page.
const TITLE: &str = "Synod Manual";

/// Where to write the manual pages.
#[derive(Args)]
#[command(after_help = "\
The archive and the Debian package have these pages. After `cargo install`, write them yourself:

  synod manual ~/.local/share/man/man1
")]
pub struct Manual {
    /// The directory for the pages, which is created
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Print the number of pages as one line of JSON
    #[arg(long)]
    json: bool,
}

impl Manual {
    /// Writes a page for each of these programs, and for each of their commands.
    ///
    /// # Errors
    /// Fails if a page cannot be written, or if another file has its name.
    pub fn run(self, programs: Vec<Command>) -> Result<(), Failure> {
        let fail = |error| file::fail(&self.folder, format_args!("cannot be created: {error}"));
        std::fs::create_dir_all(&self.folder).map_err(fail)?;
        let mut pages = BTreeMap::new();
        // The page of the program synod-etcd comes first, and also serves `synod etcd`.
        for program in programs.into_iter().rev() {
            let mut program = program.disable_help_subcommand(true);
            program.build();
            self.add_pages(&program, &mut pages);
        }
        pages.keys().try_for_each(|path| file::check_marked(path, &[TITLE]))?;
        pages.iter().try_for_each(|(path, page)| file::write(path, page))?;
        let (pages, folder) = (pages.len(), &self.folder);
        match self.json {
            true => print_line(json!({ "pages": pages, "folder": folder.to_string_lossy() })),
            false => print_line(format_args!("{pages} pages in {}", folder.display())),
        }
        Ok(())
    }

    /// Adds the pages of a command and its subcommands, unless `pages` has their files already.
    fn add_pages(&self, command: &Command, pages: &mut BTreeMap<PathBuf, Vec<u8>>) {
        let name = command.get_display_name().unwrap_or(command.get_name());
        let page = || render(command, name).expect("Writing to memory succeeds.");
        pages.entry(self.folder.join(format!("{name}.1"))).or_insert_with(page);
        let visible = command.get_subcommands().filter(|it| !it.is_hide_set());
        visible.for_each(|it| self.add_pages(it, pages));
    }
}

fn render(command: &Command, name: &str) -> io::Result<Vec<u8>> {
    let man = Man::new(command.clone()).title(name.to_uppercase()).manual(TITLE);
    // The version takes the place of the date, so that a page is the same on every day.
    let man = man.source("Synod").date(env!("CARGO_PKG_VERSION"));
    let mut page = Vec::new();
    man.render_title(&mut page)?;
    man.render_name_section(&mut page)?;
    man.render_synopsis_section(&mut page)?;
    man.render_description_section(&mut page)?;
    man.render_options_section(&mut page)?;
    if command.has_subcommands() {
        man.render_subcommands_section(&mut page)?;
    }
    // The library would join the lines of the examples into one paragraph.
    if let Some(notes) = command.get_after_long_help().or(command.get_after_help()) {
        let mut section = Roff::new();
        section.control("SH", ["NOTES"]).control("nf", []);
        for line in notes.to_string().lines() {
            section.text([roman(line)]);
        }
        section.control("fi", []).to_writer(&mut page)?;
    }
    Ok(page)
}
