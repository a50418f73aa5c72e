//! Converts the Markdown of lessons to HTML.

use pulldown_cmark::{Event, Parser, Tag, TagEnd, html};

/// Returns text with the characters that HTML reserves as entities.
pub fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// Returns the HTML of a section.
pub fn to_html(text: &str) -> String {
    render(Parser::new(text))
}

/// Returns the HTML of text within a paragraph.
pub fn inline(text: &str) -> String {
    render(Parser::new(text).filter(|event| {
        !matches!(event, Event::Start(Tag::Paragraph) | Event::End(TagEnd::Paragraph))
    }))
}

fn render<'a>(events: impl Iterator<Item = Event<'a>>) -> String {
    // Lessons contain no HTML: angle brackets are a part of a formula or of a type.
    let events = events.map(|event| match event {
        Event::Html(text) | Event::InlineHtml(text) => Event::Text(text),
        event => event,
    });
    let mut page = String::new();
    html::push_html(&mut page, events);
    page
}
