//! `synod list`: lists the protocols and specifications, or describes one.

use clap::Args;
use exhibit::{Entry, Parameter, Settings, course_names};
use serde_json::{Map, Value, json};
use simulator::story::{RequestForm, request_forms};

use crate::failure::Failure;
use crate::lab::external::{self, ExternalProtocol};
use crate::name::command;
use crate::print::{print_json, print_line, print_notice};

/// What to list, and how.
#[derive(Args)]
pub struct List {
    /// Show everything about this protocol
    #[arg(conflicts_with = "markdown")]
    pub(super) protocol: Option<String>,
    /// Print JSON, one object per line
    #[arg(long)]
    json: bool,
    /// Print the page CANON.md
    #[arg(long, conflicts_with = "json")]
    markdown: bool,
    /// Leave out the protocols of other installed systems
    #[arg(long, conflicts_with_all = ["protocol", "markdown"])]
    built_in: bool,
}

impl List {
    pub(super) fn is_overview(&self) -> bool {
        self.protocol.is_none() && !self.json && !self.markdown && !self.built_in
    }

    /// Prints all protocols, or everything about one.
    pub fn run(self) -> Result<(), Failure> {
        if self.markdown {
            print_line((exhibit::canon_table() + &external_table()).trim_end());
            return Ok(());
        }
        if let Some(name) = &self.protocol {
            let entry = exhibit::find(name).map_err(Failure::new)?;
            match self.json {
                true => print_json(&entry_as_json(entry))?,
                false => describe(entry),
            }
            return Ok(());
        }
        for entry in exhibit::registry() {
            match self.json {
                true => print_json(&entry_as_json(entry))?,
                false => print_line(format_args!("{:<24} {}", entry.card.name, entry.card.what)),
            }
        }
        if !self.built_in {
            let installed = external::all().iter().filter(|protocol| protocol.is_installed());
            installed.for_each(|protocol| self.print_external(protocol));
        }
        Ok(())
    }

    /// Prints the row of an external protocol. A program of another version may lack it, which
    /// does not end the list.
    fn print_external(&self, protocol: &ExternalProtocol) {
        let ExternalProtocol { name, what, .. } = *protocol;
        if !self.json {
            return print_line(format_args!("{name:<24} {what}"));
        }
        match protocol.query::<Map<String, Value>>(&["list", name], None) {
            Ok(mut entry) => {
                entry.insert("program".to_string(), protocol.program().into());
                print_line(Value::Object(entry));
            }
            Err(why) => print_notice(format_args!("{name} is left out: {why}")),
        }
    }
}

/// Returns the section of CANON.md for the external protocols, whether or not they are installed.
fn external_table() -> String {
    if external::all().is_empty() {
        return String::new();
    }
    let mut page = String::from(
        "\n## The systems\n\n\
         These protocols are in the programs of their systems. Once a program is installed, \
         `synod list NAME` shows the\nsystem model and the mutants, and the other commands take \
         the name too.\n\n\
         | protocol | what it is | source | program |\n|---|---|---|---|\n",
    );
    for ExternalProtocol { system, name, what, source } in external::all() {
        let program = format!("[`synod-{system}`](docs/systems/{system}.md)");
        page.push_str(&format!("| `{name}` | {what} | {source} | {program} |\n"));
    }
    page
}

/// Returns the commands that work on an entry.
fn commands(entry: &Entry) -> Vec<&'static str> {
    let can_run = entry.runs.is_some();
    let has_theory =
        entry.runs.as_ref().is_some_and(|runs| !(runs.theory)(entry.card.nodes).is_empty());
    let all = [
        ("check", entry.is_explored()),
        ("sim", can_run),
        ("trace", can_run),
        ("story", can_run),
        ("explore", can_run),
        ("run", can_run),
        ("theory", has_theory),
    ];
    all.iter().filter(|(_, applies)| *applies).map(|(command, _)| *command).collect()
}

/// Returns the forms of the requests that a story of this entry can make.
fn requests(entry: &Entry) -> Vec<RequestForm> {
    let subject = entry.runs().and_then(|runs| runs.subject(&Settings::default()));
    subject.map(|subject| request_forms(&subject)).unwrap_or_default()
}

fn entry_as_json(entry: &Entry) -> Value {
    let card = &entry.card;
    let parameters = entry.parameters();
    let parameters: Vec<_> = parameters
        .iter()
        .map(|parameter| {
            json!({
                "name": parameter.name, "what": parameter.what, "value": parameter.value,
                "drawn": parameter.drawn,
            })
        })
        .collect();
    json!({
        "name": card.name, "what": card.what, "family": card.family, "file": card.file,
        "source": card.source, "model": entry.model(card.nodes), "nodes": card.nodes,
        "sizes": [card.sizes.0, card.sizes.1], "commands": commands(entry),
        "mutants": (entry.mutants)(), "parameters": parameters, "needs": entry.needs,
        "companions": entry.companions(), "other_names": course_names(card.name),
        "requests": requests(entry),
    })
}

fn describe(entry: &Entry) {
    let card = &entry.card;
    print_line(format_args!("{}: {}", card.name, card.what));
    let (least, most) = card.sizes;
    let sizes = format!("{least} to {most} {}, usually {}", entry.counted, card.nodes);
    let needs = match entry.needs {
        [] => String::new(),
        needs => {
            let (all, first) = (needs.join(", "), needs[0]);
            format!("{all} (see it break: {} {} --without {first})", command("sim"), card.name)
        }
    };
    let parameters: Vec<String> = entry.parameters().iter().map(Parameter::to_string).collect();
    let requests: Vec<String> = requests(entry).iter().map(RequestForm::to_string).collect();
    let rows = [
        ("also", course_names(card.name).join(", ")),
        ("family", card.family.to_string()),
        ("source", card.source.to_string()),
        ("file", card.file.to_string()),
        ("assumes", entry.model(card.nodes)),
        ("needs", needs),
        ("sizes", sizes),
        ("commands", commands(entry).join(", ")),
        ("sim adds", entry.companions().join(", ")),
        ("mutants", (entry.mutants)().join(", ")),
        ("requests", requests.join("\n            ")),
        ("--set", parameters.join("\n            ")),
    ];
    for (label, text) in rows.iter().filter(|(_, text)| !text.is_empty()) {
        print_line(format_args!("  {label:<9} {text}"));
    }
}
