//! A real collector of spans.

use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::{Running, free_ports, request_json};

/// One `synod-tracing serve`. It may not listen yet, but an exporter tries again until it does.
pub struct Collector {
    address: String,
    _process: Running,
    _data: TempDir,
}

impl Collector {
    /// Starts the collector that is beside a program, or else the one on the PATH.
    ///
    /// # Panics
    /// Panics if there is none.
    pub fn beside(program: impl AsRef<Path>) -> Collector {
        let beside = program.as_ref().with_file_name("synod-tracing");
        let program = if beside.exists() { beside } else { "synod-tracing".into() };
        let address = format!("127.0.0.1:{}", free_ports(1));
        let data = tempfile::tempdir().expect("The folder for temporary files is writable.");
        let own = [format!("--listen={address}"), format!("--data={}", data.path().display())];
        let words = [&["serve", "--json", "--with-parent"].map(String::from)[..], &own].concat();
        Collector { address, _process: Running::spawn(program, &words), _data: data }
    }

    /// Returns the flag with which a system sends its spans here.
    pub fn flag(&self) -> String {
        format!("--otlp-endpoint=http://{}", self.address)
    }

    /// Returns the spans of a recent trace in which a span with this name has a descendant whose
    /// field has a value, as in `("service", "gfs")`.
    pub fn find(&self, name: &str, (field, value): (&str, &str)) -> Option<Vec<Value>> {
        let get = |path: String| request_json(&self.address, &format!("GET /api/{path}"), &[], "");
        let found = get(format!("search?name={}", name.replace(' ', "+")))?;
        found["traces"].as_array()?.iter().find_map(|found| {
            let trace = get(format!("traces/{}", found["trace_id"].as_str()?))?;
            let spans = trace["spans"].as_array()?;
            let parent = |span: &&Value| spans.iter().find(|it| it["span_id"] == span["parent_id"]);
            let is_below =
                |span| std::iter::successors(Some(span), parent).any(|it| it["name"] == name);
            spans.iter().filter(|span| span[field] == value).any(is_below).then(|| spans.clone())
        })
    }
}
