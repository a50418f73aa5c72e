//! Java's format for properties, in which `zoo.cfg` is written.

/// A setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Property {
    /// Its first line, or the variable that has it.
    pub origin: String,
    pub key: String,
    pub value: String,
}

/// Returns the settings in their order. A key ends at `=`, `:` or a space, and a backslash
/// continues a line or protects the next character.
pub fn parse(text: &str) -> Vec<Property> {
    let text = text.replace("\r\n", "\n");
    let mut lines = (1..).zip(text.split(['\n', '\r']).map(str::trim_start));
    let mut properties = Vec::new();
    while let Some((line, first)) = lines.next() {
        if first.trim().is_empty() || first.starts_with(['#', '!']) {
            continue;
        }
        let mut whole = first.to_string();
        while whole.chars().rev().take_while(|it| *it == '\\').count() % 2 == 1 {
            whole.pop();
            whole += lines.next().map_or("", |(_, next)| next);
        }
        let end = whole.find(|it: char| "=:".contains(it) || it.is_whitespace());
        let (key, rest) = whole.split_at(end.unwrap_or(whole.len()));
        let rest = rest.trim_start();
        let value = unescape(rest.strip_prefix(['=', ':']).unwrap_or(rest).trim());
        properties.push(Property { origin: format!("line {line}"), key: key.into(), value });
    }
    properties
}

fn unescape(text: &str) -> String {
    let (mut letters, mut plain) = (text.chars(), String::new());
    while let Some(letter) = letters.next() {
        plain.extend(match letter {
            '\\' => letters.next().and_then(|next| match next {
                't' => Some('\t'),
                'n' => Some('\n'),
                'u' => {
                    let digits = String::from_iter(letters.by_ref().take(4));
                    let code = u32::from_str_radix(&digits, 16).ok().and_then(char::from_u32);
                    code.or(Some(char::REPLACEMENT_CHARACTER))
                }
                other => Some(other),
            }),
            _ => Some(letter),
        });
    }
    plain
}
