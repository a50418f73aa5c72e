//! The syntax of configuration files: TOML, or YAML as etcd has it, which includes JSON.

use std::collections::BTreeMap;

use toml::de::{DeTable, DeValue};
use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::TScalarStyle;

/// The deepest nesting of YAML that is read. etcd's own keys have three levels.
const MAX_DEPTH: usize = 8;

/// The bytes that the aliases of a YAML file may repeat: a thousand times a section with paths.
const MAX_REPEATED_BYTES: usize = 1 << 20;

/// The characters that web pages and word processors put in place of spaces and quotes.
const LOOKALIKES: [char; 5] = ['\u{a0}', '\u{2018}', '\u{2019}', '\u{201c}', '\u{201d}'];

/// The language of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Syntax {
    /// TOML.
    Toml,
    /// YAML, which includes JSON.
    Yaml,
}

/// A key with its value.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The key, after those of its sections and a dot for each.
    pub key: String,
    /// The line of the key, from 1.
    pub line: usize,
    /// The value as it is written, or the items of a list. A null value has none.
    pub values: Vec<String>,
}

/// What is wrong with a file, and in which line.
pub type SyntaxError = (usize, String);

/// Returns the entries of a file in their order. The content decides on the language, because the
/// files of etcd have all kinds of names.
///
/// # Errors
/// Returns what is wrong with the text.
pub fn parse(text: &str) -> Result<(Syntax, Vec<Entry>), SyntaxError> {
    let (syntax, entries) = parse_either(text).map_err(|error| {
        let mut lines = text.lines().map(|line| line.split('#').next().unwrap_or_default());
        let line = lines.position(|line| line.contains(LOOKALIKES));
        line.map_or(error, |index| lookalike(index + 1))
    })?;
    // YAML takes such quotes for a part of the value.
    let is_quoted = |value: &String| syntax == Syntax::Yaml && value.starts_with(LOOKALIKES);
    match entries.iter().find(|entry| entry.values.iter().any(is_quoted)) {
        Some(entry) => Err(lookalike(entry.line)),
        None => Ok((syntax, entries)),
    }
}

fn lookalike(line: usize) -> SyntaxError {
    (line, "there is a no-break space or a curly quote: type the plain one".into())
}

fn parse_either(text: &str) -> Result<(Syntax, Vec<Entry>), SyntaxError> {
    let mut entries = Vec::new();
    match DeTable::parse(text) {
        Ok(table) => {
            flatten_toml(text, "", table.get_ref(), &mut entries)?;
            entries.sort_by_key(|entry| entry.line);
            Ok((Syntax::Toml, entries))
        }
        Err(error) if looks_like_toml(text) => {
            let line = line_at(text, error.span().map_or(0, |span| span.start));
            let hint = match text.lines().nth(line - 1).unwrap_or_default().trim_start() {
                line if line.starts_with("ETCD_") => {
                    ". This looks like variables: load them with EnvironmentFile= or a shell"
                }
                line if line.contains('\\') => ". Put a text with backslashes in single quotes",
                _ => "",
            };
            Err((line, format!("this is not valid TOML: {}{hint}", error.message().trim_end())))
        }
        Err(_) => {
            flatten_yaml("", 1, YamlReader::read(text)?, &mut entries)?;
            Ok((Syntax::Yaml, entries))
        }
    }
}

/// Returns whether the first line that is no comment is a header or an assignment.
fn looks_like_toml(text: &str) -> bool {
    let mut lines = text.lines().map(str::trim);
    let first = lines.find(|line| !line.is_empty() && !line.starts_with('#')).unwrap_or_default();
    first.starts_with('[') || first.chars().find(|c| matches!(c, '=' | ':')) == Some('=')
}

fn line_at(text: &str, offset: usize) -> usize {
    text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1
}

fn join(section: &str, key: &str) -> String {
    if section.is_empty() { key.into() } else { format!("{section}.{key}") }
}

fn flatten_toml(
    text: &str,
    section: &str,
    table: &DeTable<'_>,
    entries: &mut Vec<Entry>,
) -> Result<(), SyntaxError> {
    for (key, value) in table {
        let (line, key) = (line_at(text, key.span().start), join(section, key.get_ref()));
        let values = match value.get_ref() {
            DeValue::Table(table) => {
                flatten_toml(text, &key, table, entries)?;
                continue;
            }
            DeValue::Array(items) => items.iter().map(|item| toml_text(item.get_ref())).collect(),
            value => toml_text(value).map(|text| vec![text]),
        };
        let values = values.ok_or_else(|| (line, not_plain(&key)))?;
        entries.push(Entry { key, line, values });
    }
    Ok(())
}

fn toml_text(value: &DeValue<'_>) -> Option<String> {
    match value {
        DeValue::String(text) => Some(text.to_string()),
        DeValue::Integer(number) => {
            Some(i128::from_str_radix(number.as_str(), number.radix()).ok()?.to_string())
        }
        DeValue::Float(number) => Some(number.as_str().into()),
        DeValue::Boolean(value) => Some(value.to_string()),
        _ => None,
    }
}

fn not_plain(key: &str) -> String {
    format!("{key} must be a text, a number, true or false, or a list of texts")
}

/// A value in YAML. Scalars stay as they are written, so `name: 007` and `proxy: off` are texts.
#[derive(Clone)]
enum Node {
    Null,
    Scalar(String),
    Sequence(Vec<Node>),
    /// The keys with their lines and values.
    Mapping(Vec<(String, usize, Node)>),
}

impl Node {
    /// Returns about how many bytes a copy takes.
    fn size(&self) -> usize {
        size_of::<Node>()
            + match self {
                Node::Null => 0,
                Node::Scalar(text) => text.len(),
                Node::Sequence(items) => items.iter().map(Node::size).sum(),
                Node::Mapping(pairs) => {
                    pairs.iter().map(|(key, _, value)| key.len() + value.size()).sum()
                }
            }
    }
}

/// Builds nodes from the events of the parser. The library's own nodes have no lines.
struct YamlReader<'t> {
    parser: Parser<std::str::Chars<'t>>,
    anchors: BTreeMap<usize, Node>,
    repeated_bytes: usize,
    /// The line of the last event.
    line: usize,
}

impl YamlReader<'_> {
    /// Returns the only document of a text.
    fn read(text: &str) -> Result<Node, SyntaxError> {
        let (parser, anchors) = (Parser::new_from_str(text), BTreeMap::new());
        let mut reader = YamlReader { parser, anchors, repeated_bytes: 0, line: 1 };
        let mut document = Node::Null;
        loop {
            let event = match reader.next()? {
                Event::StreamEnd => return Ok(document),
                Event::StreamStart | Event::DocumentStart | Event::DocumentEnd => continue,
                event => event,
            };
            let line = reader.line;
            match (&document, reader.node(event, 0)?) {
                (_, Node::Null) => {}
                (Node::Null, node) => document = node,
                _ => return Err((line, "a second document begins: remove the ---".into())),
            }
        }
    }

    fn next(&mut self) -> Result<Event, SyntaxError> {
        let (event, marker) = self.parser.next_token().map_err(|error| {
            (error.marker().line(), format!("this is not valid YAML: {}", error.info()))
        })?;
        self.line = marker.line();
        Ok(event)
    }

    /// Reads the node that begins with an event.
    fn node(&mut self, event: Event, depth: usize) -> Result<Node, SyntaxError> {
        if depth > MAX_DEPTH {
            return Err((self.line, format!("a file has at most {MAX_DEPTH} levels")));
        }
        let (node, anchor) = match event {
            Event::Scalar(text, TScalarStyle::Plain, anchor, _)
                if ["", "~", "null", "Null", "NULL"].contains(&text.as_str()) =>
            {
                (Node::Null, anchor)
            }
            // A block of text ends with a line break.
            Event::Scalar(text, TScalarStyle::Literal | TScalarStyle::Folded, anchor, _) => {
                (Node::Scalar(text.trim_end().into()), anchor)
            }
            Event::Scalar(text, _, anchor, _) => (Node::Scalar(text), anchor),
            Event::SequenceStart(anchor, _) => (self.sequence(depth)?, anchor),
            Event::MappingStart(anchor, _) => (self.mapping(depth)?, anchor),
            Event::Alias(anchor) => {
                let node = self.anchors.get(&anchor);
                let node = node.ok_or((self.line, "an alias is inside its own anchor".into()))?;
                self.repeated_bytes += node.size();
                if self.repeated_bytes > MAX_REPEATED_BYTES {
                    return Err((self.line, "the aliases repeat more than 1 MiB".into()));
                }
                (node.clone(), 0)
            }
            _ => return Err((self.line, "a value is missing".into())),
        };
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn sequence(&mut self, depth: usize) -> Result<Node, SyntaxError> {
        let mut items = Vec::new();
        loop {
            match self.next()? {
                Event::SequenceEnd => return Ok(Node::Sequence(items)),
                event => items.push(self.node(event, depth + 1)?),
            }
        }
    }

    fn mapping(&mut self, depth: usize) -> Result<Node, SyntaxError> {
        let (mut pairs, mut merged) = (Vec::new(), Vec::new());
        loop {
            let key = match self.next()? {
                Event::MappingEnd => break,
                Event::Scalar(key, ..) => key,
                _ => return Err((self.line, "a key must be a name".into())),
            };
            let (line, event) = (self.line, self.next()?);
            match self.node(event, depth + 1)? {
                Node::Mapping(others) if key == "<<" => merged.extend(others),
                value => pairs.push((key, line, value)),
            }
        }
        merged.retain(|(key, ..)| pairs.iter().all(|(own, ..)| own != key));
        merged.extend(pairs);
        Ok(Node::Mapping(merged))
    }
}

fn flatten_yaml(
    key: &str,
    line: usize,
    node: Node,
    entries: &mut Vec<Entry>,
) -> Result<(), SyntaxError> {
    let values = match node {
        Node::Mapping(pairs) => {
            return pairs.into_iter().try_for_each(|(inner, line, value)| {
                flatten_yaml(&join(key, &inner), line, value, entries)
            });
        }
        Node::Null if key.is_empty() => return Ok(()),
        _ if key.is_empty() => {
            return Err((line, "expected lines like name = \"a\" (TOML) or name: a (YAML)".into()));
        }
        Node::Null => Vec::new(),
        Node::Scalar(text) => vec![text],
        Node::Sequence(items) => {
            let texts = items.into_iter().filter_map(|item| match item {
                Node::Null => None,
                Node::Scalar(text) => Some(Ok(text)),
                _ => Some(Err((line, not_plain(key)))),
            });
            texts.collect::<Result<_, _>>()?
        }
    };
    entries.push(Entry { key: key.into(), line, values });
    Ok(())
}
