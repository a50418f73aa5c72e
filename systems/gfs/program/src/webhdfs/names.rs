//! The operations that need only the namespace.

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use gfs_names::{Change, Read, Reply, Status};
use serde_json::json;

use super::call::{Call, unexpected};
use super::error::Result;
use super::json::{self, Document, Format};
use super::response::{self, JSON, Response};
use super::syntax::Encoding;

pub async fn change(call: &Call, change: Change) -> Result<Response> {
    let snapshot = match &change {
        Change::CreateSnapshot(name) => Some(json::snapshot_path(&call.path, name)),
        Change::Purge => return purge(call).await,
        _ => None,
    };
    Ok(match (call.change(change).await?, snapshot) {
        (Reply::Done, Some(path)) => response::json(&json!({ "Path": path })),
        (Reply::Done, None) => response::empty(),
        (Reply::Boolean(result), _) => boolean(result),
        (Reply::Created(_), _) => boolean(true),
        (other, _) => return Err(unexpected(&other)),
    })
}

pub async fn read(call: &Call, read: Read, format: Format<'_>) -> Result<Response> {
    let value = match (call.read(read.clone()).await?, &read) {
        (Reply::Done, _) => return Ok(response::empty()),
        (Reply::Status(status), _) => {
            return Ok(response::json(&Document::FileStatus(format.status(&status))));
        }
        (Reply::Listing(batch, remaining_entries), _) => {
            let partial_listing = Box::new(format.listing(&batch));
            let listing = Document::DirectoryListing { partial_listing, remaining_entries };
            return Ok(response::json(&listing));
        }
        (Reply::Summary(summary), _) => json::content_summary(summary),
        (Reply::Acl(status, entries), _) => format.acl(&status, &entries),
        (Reply::Snapshots(all), _) => format.snapshots(&call.path, &all),
        (Reply::Snapshottable(all), _) => format.snapshottable(&all),
        (Reply::Differences(all), Read::Difference(from, to)) => {
            json::differences(&call.path, [from, to], &all)
        }
        (Reply::Deleted(all), _) => json::deleted(&all),
        (other, _) => return Err(unexpected(&other)),
    };
    Ok(response::json(&value))
}

/// Lists a whole directory. A large one is sent batch by batch, as the client reads it.
pub async fn list(call: Call, format: Format<'_>) -> Result<Response> {
    let (first, after) = batch(&call, String::new()).await?;
    let mut head = serde_json::to_vec(&format.listing(&first)).unwrap_or_default();
    if after.is_none() {
        return Ok(response::whole(JSON, head));
    }
    let end = Bytes::from(head.split_off(head.len() - "]}}".len()));
    let rest =
        stream::try_unfold((call, format.0.to_owned(), after), async |(call, owner, after)| {
            let Some(after) = after else { return Ok(None) };
            let (statuses, after) = batch(&call, after).await?;
            let mut text = Vec::new();
            for status in &statuses {
                text.push(b',');
                _ = serde_json::to_writer(&mut text, &Format(&owner).status(status));
            }
            Ok(Some((Bytes::from(text), (call, owner, after))))
        });
    let pieces = stream::iter([Ok(head.into())]).chain(rest).chain(stream::iter([Ok(end)]));
    Ok(response::streamed(JSON, pieces))
}

pub async fn quota_usage(call: &Call) -> Result<Response> {
    match call.read(Read::Summary).await? {
        Reply::Summary(summary) => Ok(response::json(&json::quota_usage(summary))),
        other => Err(unexpected(&other)),
    }
}

/// Returns extended attributes, or without an encoding only their names.
pub async fn xattrs(
    call: &Call,
    names: Vec<String>,
    encoding: Option<Encoding>,
) -> Result<Response> {
    let reply = call.read(Read::Xattrs(names)).await?;
    let Reply::Xattrs(all) = &reply else { return Err(unexpected(&reply)) };
    let Some(encoding) = encoding else {
        // HDFS sends this array as a text.
        let names = json!(Vec::from_iter(all.iter().map(|(name, _)| name))).to_string();
        return Ok(response::json(&json!({ "XAttrNames": names })));
    };
    let entry = |(name, value): &(String, Bytes)| {
        let value = (!value.is_empty()).then(|| encoding.encode(value));
        json!({ "name": name, "value": value })
    };
    Ok(response::json(&json!({ "XAttrs": Vec::from_iter(all.iter().map(entry)) })))
}

/// Returns the directories into which Hadoop's shell has moved deleted files.
pub async fn trash_roots(call: &Call, of_all_users: bool, format: Format<'_>) -> Result<Response> {
    let at = |path: String| Call { path, ..call.clone() };
    let mut users = if of_all_users { Vec::new() } else { vec![call.caller.user.clone()] };
    let mut after = of_all_users.then(String::new);
    while let Some(name) = after {
        let homes;
        (homes, after) =
            unless_missing(batch(&at("/user".into()), name).await)?.unwrap_or_default();
        users.extend(homes.into_iter().filter(Status::is_directory).map(|it| it.name));
    }
    let mut roots = Vec::new();
    for path in users.iter().map(|user| trash_root(user)) {
        let status = unless_missing(at(path.clone()).status(Read::Status).await)?;
        roots.extend(status.map(|status| format.trash_root(&path, &status)));
    }
    Ok(response::json(&json!({ "Paths": roots })))
}

pub fn home_directory(user: &str) -> String {
    format!("/user/{user}")
}

pub fn trash_root(user: &str) -> String {
    format!("{}/.Trash", home_directory(user))
}

pub fn boolean(result: bool) -> Response {
    response::whole(JSON, if result { r#"{"boolean":true}"# } else { r#"{"boolean":false}"# })
}

async fn purge(call: &Call) -> Result<Response> {
    let mut reply = call.change(Change::Purge).await?;
    while reply == Reply::Boolean(true) {
        reply = call.change(Change::Purge).await.map_err(|error| error.after_change())?;
    }
    Ok(boolean(true))
}

/// Returns the entries of a directory after a name, and the last name if more follow.
async fn batch(call: &Call, after: String) -> Result<(Vec<Status>, Option<String>)> {
    match call.read(Read::List(after)).await? {
        Reply::Listing(batch, remaining) => {
            let last = batch.last().filter(|_| remaining > 0).map(|last| last.name.clone());
            Ok((batch, last))
        }
        other => Err(unexpected(&other)),
    }
}

fn unless_missing<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.is_not_found() => Ok(None),
        result => result.map(Some),
    }
}
