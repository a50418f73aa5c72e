//! Hadoop's files of properties, which `-conf` names.

use roxmltree::{Document, Node};

/// Returns the properties in a file, in their order.
pub fn parse(bytes: &[u8]) -> Result<Vec<(String, String)>, String> {
    let text = str::from_utf8(bytes).map_err(|_| "it is not UTF-8")?;
    let document = Document::parse(text).map_err(|error| error.to_string())?;
    let root = document.root_element();
    if !root.has_tag_name("configuration") {
        return Err("its root is not <configuration>".into());
    }
    let mut properties = Vec::new();
    for property in root.children().filter(Node::is_element) {
        if !property.has_tag_name("property") {
            return Err(format!("<{}> is not supported", property.tag_name().name()));
        }
        let name = field(property, "name").ok_or("a <property> has no <name>")?;
        // Hadoop takes an empty value for none.
        if let Some(value) = field(property, "value").filter(|value| !value.is_empty()) {
            properties.push((name.trim().into(), value));
        }
    }
    Ok(properties)
}

/// Returns the text of a child, or else of an attribute.
fn field(property: Node<'_, '_>, name: &str) -> Option<String> {
    let Some(child) = property.children().find(|child| child.has_tag_name(name)) else {
        return property.attribute(name).map(String::from);
    };
    Some(child.children().filter(Node::is_text).filter_map(|text| text.text()).collect())
}
