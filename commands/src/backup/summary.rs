//! The result of a backup, of its check, or of a restore.

use std::path::Path;

use archive::Origin;
use serde_json::{Map, Value};

use crate::failure::{Failure, UNKNOWN};
use crate::print::{print_json, print_line, print_notice};

/// What a command has saved, checked or restored.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// The text for people.
    pub text: String,
    /// What the backup may lack. An archive keeps these lines, and its restore repeats them.
    pub warnings: Vec<String>,
    /// What the command has left out, although it has run to its end. The command then fails.
    pub omission: Option<String>,
    fields: Map<String, Value>,
}

impl Summary {
    /// Returns a summary with this text, which usually names the contents: "7 keys".
    pub fn new(text: impl Into<String>) -> Summary {
        Summary { text: text.into(), ..Summary::default() }
    }

    /// Adds a field to the JSON.
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Summary {
        self.fields.insert(name.into(), value.into());
        self
    }

    /// Names the cluster of a backup, so that a repository can refuse another one.
    pub fn with_origin(self, origin: &Origin) -> Summary {
        self.with("origin", serde_json::json!(origin))
    }

    /// Adds warnings.
    pub fn warn(mut self, warnings: impl IntoIterator<Item = String>) -> Summary {
        self.warnings.extend(warnings);
        self
    }

    /// Replaces the text with a sentence that is made from it.
    pub fn worded(self, sentence: impl FnOnce(&str) -> String) -> Summary {
        Summary { text: sentence(&self.text), ..self }
    }

    /// Turns the contents into the sentence that ends a backup.
    pub fn saved_in(self, file: &Path) -> Summary {
        self.worded(|contents| format!("{} has {contents}.", file.display()))
    }

    /// Turns the contents into the sentence that ends a check.
    pub fn intact(self) -> Summary {
        self.worded(|contents| format!("The backup is intact. It has {contents}."))
    }

    /// Prints the warnings on standard error, and then the result.
    ///
    /// # Errors
    /// Fails if something was left out.
    pub fn print(self, system: &str, file: &Path, as_json: bool) -> Result<(), Failure> {
        for warning in &self.warnings {
            print_notice(format_args!("WARNING about the backup: {warning}"));
        }
        if !as_json {
            print_line(self.text);
            return self.omission.map_or(Ok(()), |why| Err(Failure::new(why)));
        }
        let is_complete = self.omission.is_none();
        print_json(&self.into_fields(system, &file.to_string_lossy()))?;
        if is_complete { Ok(()) } else { Err(Failure::verdict(UNKNOWN)) }
    }

    /// Returns the moment of the backup's state, if its system has said that.
    pub(crate) fn time(&self) -> Option<archive::Moment> {
        self.fields.get("time")?.as_str()?.parse().ok()
    }

    /// Returns the cluster of the backup, if its system has named that.
    pub(crate) fn origin(&self) -> Option<Origin> {
        serde_json::from_value(self.fields.get("origin")?.clone()).ok()
    }

    /// Returns the fields of its JSON.
    pub(crate) fn into_fields(self, system: &str, file: &str) -> Map<String, Value> {
        let Summary { warnings, omission, mut fields, .. } = self;
        fields.insert("system".into(), system.into());
        fields.insert("file".into(), file.into());
        fields.insert("warnings".into(), warnings.into());
        fields.extend(omission.map(|why| ("error".into(), why.into())));
        fields
    }
}
