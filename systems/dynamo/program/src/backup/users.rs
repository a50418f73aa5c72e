//! Reads and writes the users of a running cluster, each as its line in `ACL LIST`.

use std::io;

use bytes::Bytes;
use dynamo_types::Text;

use super::cluster::{ask_if_allowed, strings};
use super::login::{Link, receive};

const DEFAULT: &[u8] = b"default";

/// The user `default` of a new cluster.
const USUAL_LINE: &str = "user default on nopass ~* &* +@all";

/// Returns the users that the cluster stores.
pub async fn read(link: &mut Link, warnings: &mut Vec<String>) -> io::Result<Vec<Bytes>> {
    if let Some(lines) = ask_if_allowed(link, &[b"DYNAMO.USERS"]).await? {
        return strings(&lines);
    }
    link.send(&[b"ACL", b"LIST"]);
    let lines = receive(link).await?;
    // This list has the password of `--requirepass` too. Once stored, it would outlast its flag.
    let (default, others): (Vec<_>, _) =
        strings(&lines)?.into_iter().partition(|line| name(line) == DEFAULT);
    if default != [USUAL_LINE] {
        let text = "it lacks the user `default`. Allow this user DYNAMO.USERS";
        warnings.push(text.into());
    }
    Ok(others)
}

/// Replaces users, and returns warnings. The user of the link comes last, because it may lose the
/// right to do so.
pub async fn write(
    link: &mut Link,
    own_name: &str,
    lines: &mut [Bytes],
) -> io::Result<Vec<String>> {
    let mut warnings = Vec::new();
    lines.sort_by_key(|line| name(line) == own_name.as_bytes());
    for line in lines {
        let mut rules = Vec::from_iter(words(line).skip(2));
        let mut resets: &[&[u8]] = &[b"reset"];
        if name(line) == DEFAULT && rules.contains(&&b"nopass"[..]) {
            // A flag may have protected the saved cluster, so this one stays as closed as it is.
            if is_open(line) && may_widen_default(link, line).await? {
                warnings.push(format!(
                    "the user `default` keeps its present rights, because clients without a \
                     password might gain some. ACL SETUSER can set the saved ones: {}",
                    String::from_utf8_lossy(line)
                ));
                continue;
            }
            rules.retain(|rule| rule != b"nopass" && rule != b"on");
            resets = &[b"resetkeys", b"resetchannels"];
        } else if is_open(line) {
            warnings.push(format!("the restored user {} needs no password", Text(name(line))));
        }
        link.send(&[&[&b"ACL"[..], b"SETUSER", name(line)], resets, &rules].concat());
        receive(link).await?;
    }
    Ok(warnings)
}

/// Returns whether the saved rights of `default` might give more to clients without a password.
async fn may_widen_default(link: &mut Link, saved: &Bytes) -> io::Result<bool> {
    let Some(lines) = ask_if_allowed(link, &[b"ACL", b"LIST"]).await? else { return Ok(true) };
    let present = strings(&lines)?.into_iter().find(|line| name(line) == DEFAULT);
    Ok(present.is_none_or(|line| is_open(&line) && line != USUAL_LINE && line != saved))
}

/// Returns whether a user logs in with any password.
fn is_open(line: &[u8]) -> bool {
    words(line).skip(2).take(2).eq([&b"on"[..], b"nopass"])
}

fn words(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    line.split(|byte| *byte == b' ')
}

fn name(line: &[u8]) -> &[u8] {
    words(line).nth(1).unwrap_or_default()
}
