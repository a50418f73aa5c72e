//! Reads one command of a story.

use std::fmt::{Display, Write};
use std::time::Duration;

use model::{NodeId, NodeSet};

use super::request::{begins_with_words, compose, vary_offered};
use super::stage::Stage;
use super::state::Packet;
use super::step::{Step, parse_duration};
use crate::any::{AnySubject, AnyValue};
use crate::trace::whole_fields_of;

/// Returns the request that a text stands for; `drawn` lists the random requests that it may name,
/// and `fresh` is the number of a request that the story composes.
pub(super) fn request(
    subject: &AnySubject,
    drawn: &[(u64, u64)],
    node: NodeId,
    text: &str,
    fresh: u64,
) -> Result<AnyValue, String> {
    if node.index() >= subject.nodes() {
        return Err(format!("There is no {node}; the nodes are n0 to n{}.", subject.nodes() - 1));
    }
    let mut offered = subject.requests(node);
    offered.extend(drawn.iter().filter_map(|&(seed, count)| subject.request(seed, node, count)));
    let what = "requests that the protocol offers";
    let named = || offered.iter().filter(|it| begins_with_words(&it.to_string(), text));
    match named().next() {
        Some(_) if text.is_empty() || named().any(|it| it.to_string() == text) => {
            find_value(text, named(), what).cloned()
        }
        // A text that is a whole request does not stand for a longer one.
        Some(_) => vary_offered(subject, node, text)
            .map_or_else(|| find_value(text, named(), what).cloned(), Ok),
        None => compose(subject, node, text, fresh),
    }
}

/// Reads a command line other than a request as a step of this stage.
pub(super) fn read(stage: &Stage, command: &str, rest: &str) -> Result<Step, String> {
    let packet = || in_flight(stage, rest).map(|p| (p.from, p.to, p.message.clone()));
    Ok(match command {
        "deliver" => packet().map(|(from, to, message)| Step::Deliver { from, to, message })?,
        "drop" => packet().map(|(from, to, message)| Step::Drop { from, to, message })?,
        "duplicate" => packet().map(|(from, to, message)| Step::Duplicate { from, to, message })?,
        "forge" => {
            let (from, rest) = node_and_rest(rest)?;
            let (to, text) = node_and_rest(rest)?;
            let byzantine = stage.subject.byzantine();
            let forged = byzantine.contains(from).then(|| stage.subject.forgeries(from, to));
            let forged = forged.unwrap_or_default();
            let what = format!("messages that {from} may forge for {to}");
            let message = find_value(text, forged.iter(), &what)?.clone();
            Step::Forge { from, to, message }
        }
        "fire" => {
            let (node, text) = node_and_rest(rest)?;
            if let Some(why) = stage.why_not_up(node) {
                return Err(format!("No timer can fire: {why}."));
            }
            let timer = find_value(text, stage.timers(node), "timers that are set")?.clone();
            Step::Fire { node, timer }
        }
        "flush" => Step::Flush { node: node_only(rest)? },
        "sync" => Step::Sync { node: node_only(rest)? },
        "crash" => Step::Crash { node: node_only(rest)? },
        "restart" => Step::Restart { node: node_only(rest)? },
        "repair" => Step::Repair { node: node_only(rest)? },
        "choose" => {
            let answers = rest.split_whitespace().map(str::parse).collect::<Result<_, _>>();
            Step::Choose {
                answers: answers.map_err(|_| format!("`{rest}` is not a list of numbers."))?,
            }
        }
        "partition" => {
            let groups = rest.split('|').map(|group| {
                group.split_whitespace().map(node_only).collect::<Result<NodeSet, String>>()
            });
            let groups: Vec<NodeSet> = groups.collect::<Result<_, _>>()?;
            let nodes = stage.subject.nodes();
            let outside = groups.iter().flat_map(|group| group.iter()).find(|n| n.index() >= nodes);
            if let Some(node) = outside {
                return Err(format!("There is no {node}; the nodes are n0 to n{}.", nodes - 1));
            }
            Step::Partition { groups }
        }
        "heal" | "settle" if !rest.is_empty() && !rest.starts_with('#') => {
            return Err(format!("`{command}` acts on all nodes: leave out `{rest}`."));
        }
        "heal" => Step::Heal,
        "settle" => Step::Settle,
        "wait" => match parse_duration(rest) {
            Some(span) => Step::Wait { span },
            None => return Err(format!("`wait` takes a duration such as 5ms, not `{rest}`.")),
        },
        _ => {
            return Err(format!(
                "`{command}` is not a command; the commands are request, deliver, drop, \
                 duplicate, forge, fire, flush, sync, crash, restart, repair, choose, partition, \
                 heal, settle, wait, jump, drift, draw and show."
            ));
        }
    })
}

/// Returns a notice if a command ends inside a word of its step, as `Append` in `AppendReply`.
pub(super) fn abbreviation_notice(command: &str, step: &Step) -> Option<String> {
    let step = step.to_string();
    let command = Vec::from_iter(command.split_whitespace()).join(" ");
    let rest = step.strip_prefix(&command)?;
    let splits_word =
        command.ends_with(char::is_alphanumeric) && rest.starts_with(char::is_alphanumeric);
    splits_word.then(|| format!("`{command}` ends inside a word, and stands for `{step}`."))
}

/// Reads the size of a jump such as `-5s`, without its sign.
pub(super) fn jump_size(text: &str) -> Result<Duration, String> {
    let size = text.strip_prefix(['+', '-']).and_then(parse_duration);
    size.ok_or_else(|| format!("`jump` takes a duration with a sign, such as -5s, not `{text}`."))
}

fn in_flight<'s>(stage: &'s Stage, rest: &str) -> Result<&'s Packet, String> {
    let (from, rest) = node_and_rest(rest)?;
    let (to, text) = node_and_rest(rest)?;
    let packets: Vec<_> = stage.packets().iter().filter(|p| p.from == from && p.to == to).collect();
    let what = format!("messages in flight from {from} to {to}");
    let is_meant = |message: &AnyValue| begins_with_words(&message.to_string(), text);
    if !packets.iter().any(|packet| is_meant(&packet.message))
        && let Some((message, command)) = stage.held_back(from, to, &is_meant)
    {
        return Err(format!(
            "{from} has not sent `{message}` to {to} yet: the message waits for `{command} {from}`."
        ));
    }
    let message = find_value(text, packets.iter().map(|p| &p.message), &what)?;
    Ok(packets
        .iter()
        .find(|p| std::ptr::eq(&p.message, message))
        .expect("the message is one of these"))
}

/// Returns the value that a text stands for: the first whose `Display` equals the text, otherwise
/// the only one whose `Display` begins with it (or the first of several that look the same).
fn find_value<'v, T: Display + 'v>(
    text: &str,
    values: impl Iterator<Item = &'v T>,
    what: &str,
) -> Result<&'v T, String> {
    let shown: Vec<(String, &T)> = values.map(|value| (value.to_string(), value)).collect();
    if let Some((_, value)) = shown.iter().find(|(line, _)| line == text) {
        return Ok(value);
    }
    let mut begins = shown.iter().filter(|(line, _)| begins_with_words(line, text));
    if let Some((first, value)) = begins.next()
        && begins.all(|(line, _)| line == first)
    {
        return Ok(value);
    }
    let mut error = match (text, &shown[..]) {
        (_, []) => format!("There are no {what}."),
        ("", _) => format!("Name one of the {what}; there are:"),
        _ => format!("`{text}` is not one of the {what}; there are:"),
    };
    for (line, _) in &shown {
        let _ = write!(error, "\n  {line}");
    }
    Err(error)
}

pub(super) fn show(stage: &Stage, rest: &str) -> Result<String, String> {
    if !rest.is_empty() {
        let node = node_only(rest)?;
        let process = stage.process(node).ok_or_else(|| format!("there is no {node}"))?;
        let fields = whole_fields_of(process).into_iter();
        let line = |(name, value): (String, String)| {
            format!("{node} has {}: {value}\n", name.strip_prefix("has_").unwrap_or(&name))
        };
        return Ok(fields.map(line).collect());
    }
    let mut text = String::new();
    for node in NodeId::first(stage.subject.nodes()) {
        let state = if stage.is_up(node) { "up" } else { "down" };
        let _ = write!(text, "{node} {state}");
        if stage.frames(node) > 0 {
            let _ = write!(text, ", frames to sync: {}", stage.frames(node));
        }
        let timers: Vec<String> = stage.timers(node).map(|timer| timer.to_string()).collect();
        if !timers.is_empty() {
            let _ = write!(text, ", timers: {}", timers.join(", "));
        }
        text.push('\n');
    }
    for Packet { from, to, message, .. } in stage.packets() {
        let _ = writeln!(text, "in flight {from} {to} {message}");
    }
    Ok(text)
}

pub(super) fn split_word(text: &str) -> (&str, &str) {
    let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (first, rest.trim())
}

pub(super) fn node_and_rest(text: &str) -> Result<(NodeId, &str), String> {
    let (name, rest) = split_word(text);
    Ok((node_only(name)?, rest))
}

fn node_only(name: &str) -> Result<NodeId, String> {
    let number = name.strip_prefix('n').and_then(|number| number.parse().ok());
    number.map(NodeId).ok_or_else(|| format!("`{name}` is not the name of a node, such as n0."))
}
